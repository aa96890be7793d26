"""The ways on which a message of the table travels. Each returns what the consumer gets.

Queues have names of their own in each run. In the results the stream is called `s` and the other queues `q` and `r`,
and a time within the run is `timestamp("now")`. Whatever all results of a way have in common is left out of them.
"""

import time
import uuid
from collections.abc import Callable
from contextlib import ExitStack, closing
from typing import Any
from urllib.parse import urlsplit

import amqp091
import amqp10
import stream
from values import Message, Typed, long, timestamp, uint

# The result when the broker closes a channel or connection in place of a confirm or a delivery.
FAILS: Message = {"fails": True}


class Trial(ExitStack):
    """A new stream, and the connections and queues of one row."""

    def __init__(self, uri: str, stream_address: str) -> None:
        super().__init__()
        self.uri, self.stream_address = urlsplit(uri), stream_address
        self.prefix = f"conversions.{uuid.uuid4().hex[:8]}."
        self.stream = self.prefix + "s"

    def amqp(self) -> amqp091.Client:
        return self.enter_context(closing(amqp091.Client(self.uri)))

    def stream_client(self) -> stream.Client:
        return self.enter_context(closing(stream.Client(self.stream_address, self.uri)))

    def declare(self, name: str, arguments: dict[str, Any]) -> str:
        client = self.amqp()
        client.declare(self.prefix + name, arguments)
        self.callback(client.delete, self.prefix + name)
        return self.prefix + name

    def run(self, way: Way, sent: Message) -> Message:
        # RabbitMQ's stream clients have to connect to the node that has the stream.
        local = {"x-queue-leader-locator": "client-local", "x-initial-cluster-size": long(1)}
        self.declare("s", {"x-queue-type": "stream", **local})
        try:
            got: Message = self.normalized(way(self, sent))
        except amqp091.Closed:
            return FAILS
        return got

    def normalized(self, value: Any) -> Any:
        match value:
            case str():
                return value.removeprefix(self.prefix)
            case Typed("timestamp", at) if any(abs(at / unit - time.time()) < 3600 for unit in (1, 1000)):
                return timestamp("now")
            case Typed(name, inner):
                return Typed(name, self.normalized(inner))
            case list():
                return list(map(self.normalized, value))
            case dict():
                return {name: self.normalized(item) for name, item in value.items()}
        return value

    def read_091(self) -> Message:
        message = self.amqp().read_stream(self.stream)
        return without(message, {"exchange": "", "routing_key": self.stream, "body": b"m", "headers": {}})

    def read_10(self) -> Message:
        message = amqp10.decode(self.stream_client().read(self.stream))
        message["annotations"] = without(message["annotations"], {"x-exchange": "", "x-routing-key": self.stream})
        usual = {"durable": False, "first_acquirer": True, "delivery_count": uint(0), "annotations": {}}
        return without(message, usual if {"value", "sequence"} & set(message) else usual | {"data": [b"m"]})

    def die_twice(self, sent: Message) -> None:
        """Publishes a message that is rejected in `q`, expires in `r`, and ends in the stream."""

        def quorum_queue(name: str, to: str, more: dict[str, Any]) -> str:
            dead_letters = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": to}
            return self.declare(name, {"x-queue-type": "quorum", **dead_letters, **more})

        queue = quorum_queue("q", quorum_queue("r", self.stream, {"x-message-ttl": long(1)}), {})
        client = self.amqp()
        client.bind(queue, "amq.direct", queue)
        client.publish("amq.direct", queue, sent)
        client.consume(queue, {})
        client.delivery()
        client.reject()


Way = Callable[[Trial, Message], Message]


def without(entries: Message, usual: Message) -> Message:
    """Leaves out the usual entries, and marks those of them that are missing."""
    kept = {name: value for name, value in entries.items() if name not in usual or usual[name] != value}
    return kept | {name: "missing" for name in usual if name not in entries}


def stream_to_091(trial: Trial, sent: Message) -> Message:
    trial.stream_client().publish(trial.stream, amqp10.encode(sent))
    return trial.read_091()


def stream_to_stream(trial: Trial, sent: Message) -> Message:
    client = trial.stream_client()
    client.publish(trial.stream, amqp10.encode(sent))
    return {"bytes": client.read(trial.stream)}


def amqp_091_to_stream(trial: Trial, sent: Message) -> Message:
    trial.amqp().publish("", trial.stream, sent)
    return trial.read_10()


def amqp_091_to_091(trial: Trial, sent: Message) -> Message:
    trial.amqp().publish("", trial.stream, sent)
    return trial.read_091()


def dead_letter_to_stream(trial: Trial, sent: Message) -> Message:
    trial.die_twice(sent)
    return trial.read_10()


def dead_letter_to_091(trial: Trial, sent: Message) -> Message:
    trial.die_twice(sent)
    return trial.read_091()
