"""Clients that work until their node is killed, and note what was confirmed and what was acknowledged."""

import contextlib
import itertools
import threading
from collections.abc import Callable, Iterator
from functools import partial
from typing import Any

import pika

from features import Filler
from harness import until
from nodes import LOAD, Nodes

PERSISTENT = pika.BasicProperties(delivery_mode=2)
# More than the workers can commit before the kill.
JOBS = 400


class Load(Filler):
    """Its ledger also has `transactions`: each of their jobs is in the input queue, or else in all output queues."""

    def __init__(self, nodes: Nodes, data_format: int, is_moving: bool) -> None:
        super().__init__(nodes, LOAD, data_format)
        self.ledger["transactions"] = []
        clients: list[Callable[[Any], Iterator[None]]] = []
        for group in 1, 2:
            self.declare(f"work{group}", group, queue_type="quorum").update(maybe=[], acknowledged=[])
            clients.append(partial(self.work, f"work{group}"))
        if data_format >= 2:
            self.declare("log", queue_type="stream").update(maybe=[], offsets={})
            clients.append(partial(self.work, "log"))
        for group in (1, 2) if is_moving else ():
            source, outputs = f"jobs{group}", [f"results{group}.1", f"results{group}.2"]
            self.declare(source, group).update(maybe=[], acknowledged=[])
            for target, queue in enumerate(outputs, 1):
                self.declare(queue, target)["maybe"] = []
            self.send(source, range(JOBS))
            self.expect(source, map(str, range(JOBS)))
            self.ledger["transactions"].append({"input": source, "outputs": outputs, "jobs": JOBS})
            clients.append(partial(self.transact, source, outputs))
        self.steps = [0] * len(clients)
        self.threads = [
            threading.Thread(target=self.run, args=(number, client(self.lasting_channel())), daemon=True)
            for number, client in enumerate(clients)
        ]
        for thread in self.threads:
            thread.start()

    def run(self, number: int, client: Iterator[None]) -> None:
        with contextlib.suppress(pika.exceptions.AMQPConnectionError):
            for _ in client:
                self.steps[number] += 1

    def go_on(self, steps: int) -> None:
        """Waits until each client has done this many more steps."""
        goals = [done + steps for done in self.steps]
        until(lambda: all(done >= goal for done, goal in zip(self.steps, goals, strict=True)), lambda: self.steps)

    def work(self, queue: str, channel: Any) -> Iterator[None]:
        record, taken = self.queues[queue], None
        for number in itertools.count():
            body = str(number)
            record["maybe"].append(body)
            channel.basic_publish("", queue, body, PERSISTENT)
            record["maybe"].remove(body)
            record["ready"].append({"body": body, "x-stream-offset": number} if "offsets" in record else body)
            # The queue answers a publish only after the channel's earlier acknowledgement.
            if taken:
                record["maybe"].remove(taken)
                record["acknowledged"].append(taken)
                taken = None
            if number % 2 and "offsets" not in record:
                record["maybe"].append(taken := record["ready"].pop(0))
                method, _, delivered = channel.basic_get(queue)
                assert delivered.decode() == taken
                channel.basic_ack(method.delivery_tag)
            yield

    def transact(self, source: str, outputs: list[str], confirming: Any) -> Iterator[None]:
        channel, records = confirming.connection.channel(), [self.queues[queue] for queue in (source, *outputs)]
        channel.tx_select()
        while True:
            job = records[0]["ready"].pop(0)
            for record in records:
                record["maybe"].append(job)
            method, _, body = channel.basic_get(source)
            assert body.decode() == job
            for queue in outputs:
                channel.basic_publish("", queue, job, PERSISTENT)
            channel.basic_ack(method.delivery_tag)
            channel.tx_commit()
            for record in records:
                record["maybe"].remove(job)
                record["acknowledged" if record is records[0] else "ready"].append(job)
            yield
