"""Seeded sequences of publishes, requeues, prefetch changes and closes on one queue, and what their client receives.

They avoid two differences of quorum queues. RabbitMQ redelivers messages in the order of their return, where Quorate
keeps that of publishing, so only one is returned at a time. And RabbitMQ 4.2 counts a nack in x-delivery-count, which
4.3 and Quorate do not, so headers are not compared.
"""

import random
from collections.abc import Iterator

import pika
from pika.spec import Basic, BasicProperties

Step = tuple[str, int]
WEIGHTS = {
    "publish": 3,
    "consume": 2,
    "cancel": 1,
    "qos": 2,
    "get": 2,
    "ack": 3,
    "ack-multiple": 1,
    "requeue": 3,
    "nack": 2,
    "discard": 1,
    "close": 1,
}


def steps(seed: int, count: int) -> Iterator[Step]:
    draw = random.Random(seed)
    for action in draw.choices(list(WEIGHTS), list(WEIGHTS.values()), k=count):
        yield action, draw.randrange(1000)


class Client:
    """Takes steps on one broker. It has at most one consumer, so that the order of its deliveries is determined."""

    def __init__(self, connection: pika.BlockingConnection, queue: str, is_classic: bool) -> None:
        self.connection, self.queue, self.is_classic = connection, queue, is_classic
        self.publisher = connection.channel()
        self.publisher.confirm_delivery()
        self.publisher.queue_declare(
            queue, durable=True, arguments={"x-queue-type": "classic" if is_classic else "quorum"}
        )
        self.channel = connection.channel()
        self.consumer: str | None = None
        self.held: list[int] = []
        self.published = 0
        self.returned = 0
        self.received: list[str] = []

    def state(self) -> tuple[list[str], int]:
        """Returns what it has received, and the number of ready messages."""
        ready = self.publisher.queue_declare(self.queue, passive=True).method.message_count
        assert ready is not None
        self.connection.process_data_events()
        return self.received, ready

    def take(self, step: Step) -> None:
        action, number = step
        returns = {"close": len(self.held), "requeue": 1, "nack": 1}.get(action, 0) if self.held else 0
        if not self.is_classic and self.returned + returns > 1:
            return
        self.returned += returns
        if action == "publish":
            # In a quorum queue, the effect of priorities depends on RabbitMQ's version.
            priority = [None, 0, 7][number % 3] if self.is_classic else None
            self.published += 1
            self.publisher.basic_publish("", self.queue, str(self.published), BasicProperties(priority=priority))
        elif action == "consume":
            self.consumer = self.consumer or self.channel.basic_consume(self.queue, self.receive)
        elif action == "qos":
            self.channel.basic_qos(prefetch_count=number % 4)
        elif action == "get":
            method, properties, body = self.channel.basic_get(self.queue)
            if method:
                assert properties is not None and body is not None
                self.receive(self.channel, method, properties, body)
        elif action in ("cancel", "close"):
            self.leave(action)
        elif self.held:
            self.settle(action, number % len(self.held))

    def leave(self, action: str) -> None:
        if self.consumer:
            self.channel.basic_cancel(self.consumer)
            self.consumer = None
        if action == "close":
            self.channel.close()
            self.channel, self.held = self.connection.channel(), []

    def settle(self, action: str, at: int) -> None:
        tag = self.held.pop(at)
        if action == "ack-multiple":
            del self.held[:at]
        if action.startswith("ack"):
            self.channel.basic_ack(tag, multiple=action == "ack-multiple")
        elif action == "nack":
            self.channel.basic_nack(tag)
        else:
            self.channel.basic_reject(tag, requeue=action == "requeue")

    def receive(self, _: object, method: Basic.Deliver | Basic.GetOk, properties: BasicProperties, body: bytes) -> None:
        assert method.delivery_tag is not None
        self.held.append(method.delivery_tag)
        self.returned -= method.redelivered
        headers = properties.headers if self.is_classic else None
        self.received.append(f"{body.decode()} redelivered={method.redelivered} {headers or ''}")
