"""Seeded AMQP traffic that moves each counter of queues, exchanges and channels."""

import contextlib
import random
from typing import Any

import pika

from harness import until

QUEUES = ["classic", "quorum"]


class Traffic:
    """One channel. Each queue is named after its type, and bound to the exchange `x` by its name and by `all`."""

    def __init__(self, channel: Any, seed: int) -> None:
        self.channel = channel
        self.chance = random.Random(seed)
        self.timestamp = 1_700_000_000
        channel.confirm_delivery()
        channel.exchange_declare("x", durable=True)
        for queue in QUEUES:
            channel.queue_declare(queue, durable=True, arguments={"x-queue-type": queue})
            channel.queue_bind(queue, "x", queue)
            channel.queue_bind(queue, "x", "all")
            channel.basic_get(queue)

    def run(self, steps: int) -> None:
        for _ in range(steps):
            if self.chance.random() < 0.7:
                self._publish(self.chance.choice([*QUEUES, "all", "unroutable"]))
            else:
                self._fetch(self.chance.choice(QUEUES))

    def hold(self, prefetch: int) -> None:
        """Adds a consumer to each queue, which fills its prefetch and acknowledges nothing."""
        received: list[object] = []
        self.channel.basic_qos(prefetch_count=prefetch)
        for _ in range(prefetch):
            self._publish("all")
        for queue in QUEUES:
            self.channel.basic_consume(queue, lambda *delivery: received.append(delivery), consumer_tag=queue)

        def is_full() -> bool:
            self.channel.connection.process_data_events()
            return len(received) == prefetch * len(QUEUES)

        until(is_full, "the deliveries")

    def _publish(self, key: str) -> None:
        self.timestamp += 1
        properties = pika.BasicProperties(delivery_mode=2, timestamp=self.timestamp)
        body = bytes(self.chance.randrange(200))
        with contextlib.suppress(pika.exceptions.UnroutableError):
            self.channel.basic_publish("x", key, body, properties, mandatory=self.chance.random() < 0.5)

    def _fetch(self, queue: str) -> None:
        outcome = self.chance.choice(["automatic", "ack", "requeue", "reject"])
        method, _, _ = self.channel.basic_get(queue, auto_ack=outcome == "automatic")
        if method is None or outcome == "automatic":
            return
        if outcome == "ack":
            self.channel.basic_ack(method.delivery_tag)
        else:
            self.channel.basic_reject(method.delivery_tag, requeue=outcome == "requeue")
