"""Publishers that record which messages were confirmed, and a check that the queues have them all."""

import contextlib
import itertools
import ssl
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pika

from harness import until
from hosts import Host

USER = {"name": "shop", "password": "s3cret \"'\\ é", "vhosts": ["shop"]}
# Between two messages of one publisher, so that the load leaves CPU for the hosts.
PAUSE_S = 0.01


def connect(host: Host) -> Any:
    tls = pika.SSLOptions(ssl.create_default_context(cafile="certs/ca.pem"), host.address)
    login = pika.PlainCredentials(USER["name"], USER["password"])
    return pika.BlockingConnection(pika.ConnectionParameters(host.address, 5671, "shop", login, ssl_options=tls))


class Load:
    """Each publisher has its own queue, begins at its own node, and moves to the next when a connection fails."""

    def __init__(self, hosts: list[Host]) -> None:
        self.hosts, self.stopped = hosts, threading.Event()
        self.confirmed: dict[str, list[bytes]] = {host.name: [] for host in hosts}
        self.interrupted: set[str] = set()
        self.longest_wait_s = 0.0

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        with ThreadPoolExecutor() as pool:
            publishers = [pool.submit(self.publish, first) for first in range(len(self.hosts))]
            try:
                self.await_confirms()
                yield
                self.await_confirms()
            finally:
                self.stopped.set()
                for publisher in publishers:
                    publisher.result()

    def await_confirms(self) -> None:
        before = {queue: len(bodies) for queue, bodies in self.confirmed.items()}
        until(lambda: all(len(self.confirmed[queue]) > count for queue, count in before.items()), "confirms")

    def publish(self, first: int) -> None:
        queue, numbers, last = self.hosts[first].name, itertools.count(), time.monotonic()
        for host in itertools.cycle(self.hosts[first:] + self.hosts[:first]):
            try:
                with connect(host) as connection:
                    channel = connection.channel()
                    channel.queue_declare(queue, durable=True)
                    channel.confirm_delivery()
                    while not self.stopped.wait(PAUSE_S):
                        body = b"%d" % next(numbers)
                        channel.basic_publish("", queue, body, pika.BasicProperties(delivery_mode=2), mandatory=True)
                        self.confirmed[queue].append(body)
                        self.longest_wait_s = max(self.longest_wait_s, time.monotonic() - last)
                        last = time.monotonic()
            except pika.exceptions.AMQPError, OSError:
                self.interrupted.add(host.name)
            if self.stopped.wait(PAUSE_S):
                return

    def count_lost(self) -> int:
        """Consumes the queues, and returns how many confirmed messages they lack."""
        lost = 0
        with connect(self.hosts[0]) as connection:
            for queue, bodies in self.confirmed.items():
                missing = set(bodies)
                for method, _, body in connection.channel().consume(queue, auto_ack=True, inactivity_timeout=10):
                    missing.discard(body)
                    if method is None or not missing:
                        break
                lost += len(missing)
        return lost
