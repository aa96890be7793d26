"""Publishers and consumers that record the confirmed and the received messages of each route."""

import contextlib
import itertools
import threading
from collections import defaultdict
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pika

from sites import Site


@contextlib.contextmanager
def repeating(step: Callable[[], object]) -> Iterator[None]:
    """Repeats a step in a thread, at least once. Its error is raised at the end of the block."""
    done = threading.Event()

    def run() -> None:
        step()
        while not done.wait(0.05):
            step()

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(run)
        try:
            yield
        finally:
            done.set()
            running.result()


class Ledger:
    """A route is a queue or an exchange. Each message has its route as its type."""

    def __init__(self) -> None:
        self.confirmed: dict[str, set[int]] = defaultdict(set)
        self.received: dict[str, set[int]] = defaultdict(set)
        self._numbers = itertools.count()

    @contextlib.contextmanager
    def publishing(self, site: Site, queues: list[str], exchange: str) -> Iterator[None]:
        def step() -> None:
            number = next(self._numbers)
            for route in [*queues, exchange]:
                address = (exchange, str(number)) if route == exchange else ("", route)
                properties = pika.BasicProperties(delivery_mode=2, type=route, priority=number % 8)
                with contextlib.suppress(pika.exceptions.NackError):
                    channel.basic_publish(*address, str(number), properties, mandatory=True)
                    self.confirmed[route].add(number)

        with site.channel() as channel:
            channel.confirm_delivery()
            with repeating(step):
                yield

    @contextlib.contextmanager
    def consuming(self, site: Site, queues: list[str], polled: str) -> Iterator[None]:
        def take(_: object, method: Any, properties: Any, body: bytes) -> None:
            self.received[properties.type].add(int(body))
            channel.basic_ack(method.delivery_tag)

        def step() -> None:
            channel.connection.process_data_events()
            while (message := channel.basic_get(polled))[0]:
                take(channel, *message)

        with site.channel() as channel:
            channel.basic_qos(prefetch_count=50)
            for queue in queues:
                channel.basic_consume(queue, take)
            with repeating(step):
                yield

    def missing(self) -> dict[str, int]:
        counts = {route: len(numbers - self.received[route]) for route, numbers in self.confirmed.items()}
        return {route: count for route, count in counts.items() if count}
