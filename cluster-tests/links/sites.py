"""A virtual host of its own for each test and broker, with a user for links."""

import contextlib
import time
import uuid
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple

import pika

from brokers import Broker
from harness import HOST, TIMEOUT_S, until

PASSWORD = "link-s3cret"
ALL_RIGHTS = {"configure": ".*", "write": ".*", "read": ".*"}


class Message(NamedTuple):
    number: int
    method: Any
    properties: Any
    size: int


def dashed(fields: dict[str, Any], prefix: str = "") -> dict[str, Any]:
    return {prefix + name.replace("_", "-"): value for name, value in fields.items()}


class Site:
    """The virtual host and its user have the same name. The body of each message is its number, padded with spaces."""

    def __init__(self, broker: Broker) -> None:
        self.broker, self.name = broker, "site-" + uuid.uuid4().hex[:8]
        self.local, self.login = f"amqp:///{self.name}", f"{self.name}:{PASSWORD}"
        self.create()

    def create(self) -> None:
        self.broker.api("PUT", f"vhosts/{self.name}", {})
        self.tag_user("")
        for user in "guest", self.name:
            self.broker.api("PUT", f"permissions/{self.name}/{user}", ALL_RIGHTS)

    def close(self) -> None:
        for kind in "vhosts", "users":
            self.broker.request("DELETE", f"{kind}/{self.name}")

    def tag_user(self, tags: str) -> None:
        self.broker.api("PUT", f"users/{self.name}", {"password": PASSWORD, "tags": tags})

    def uri(self, port: int | None = None) -> str:
        return f"amqp://{self.login}@{HOST}:{port or self.broker.amqp}/{self.name}"

    def get(self, kind: str) -> Any:
        return self.broker.api("GET", f"{kind}/{self.name}")

    @contextlib.contextmanager
    def channel(self) -> Iterator[Any]:
        with pika.BlockingConnection(
            pika.ConnectionParameters(HOST, self.broker.amqp, self.name, heartbeat=0)
        ) as connection:
            yield connection.channel()

    def queue(self, name: str, exchange: str = "", key: str = "#", **arguments: Any) -> None:
        with self.channel() as channel:
            channel.queue_declare(name, durable=True, arguments=dashed(arguments, "x-"))
            if exchange:
                channel.exchange_declare(exchange, "topic", durable=True)
                channel.queue_bind(name, exchange, key)

    def inspect(self, queue: str) -> Any:
        with self.channel() as channel:
            return channel.queue_declare(queue, passive=True).method

    def depth(self, queue: str) -> int:
        return int(self.inspect(queue).message_count)

    def send(self, key: str, numbers: Iterable[int], exchange: str = "", size: int = 0, **properties: Any) -> None:
        with self.channel() as channel:
            channel.tx_select()
            for number in numbers:
                body = str(number).ljust(size)
                channel.basic_publish(exchange, key, body, pika.BasicProperties(delivery_mode=2, **properties))
            channel.tx_commit()

    def take(self, queue: str, count: int, **arguments: Any) -> list[Message]:
        """Consumes until `count` different messages have come, and then until there is a pause."""
        received: list[Message] = []
        deadline = time.monotonic() + TIMEOUT_S
        with self.channel() as channel:
            channel.basic_qos(prefetch_count=1000)
            for method, properties, body in channel.consume(
                queue, arguments=dashed(arguments, "x-"), inactivity_timeout=0.3
            ):
                if method is not None:
                    received.append(Message(int(body), method, properties, len(body)))
                    channel.basic_ack(method.delivery_tag)
                elif len({message.number for message in received}) >= count:
                    break
                assert time.monotonic() < deadline, f"{len(received)} of {count} messages came from {queue}"
        return received

    def numbers(self, queue: str, count: int, **arguments: Any) -> list[int]:
        return [message.number for message in self.take(queue, count, **arguments)]

    def define(self, component: str, login: str = "guest:guest", **keys: Any) -> None:
        self.broker.api(
            "PUT", f"parameters/{component}/{self.name}/link", {"value": dashed({"reconnect_delay": 1, **keys})}, login
        )

    def federate(self, kind: str, name: str, **keys: Any) -> None:
        self.define("federation-upstream", **keys)
        policy = {"pattern": f"^{name}$", "apply-to": kind, "definition": {"federation-upstream": "link"}}
        self.broker.api("PUT", f"policies/{self.name}/federate", policy)

    def links(self) -> list[Any]:
        return [link for link in self.broker.api("GET", "quorate/links") if link["vhost"] == self.name]

    def link(self, state: str = "running", reason: str = "", **fields: Any) -> Any:
        """Waits for a link of Quorate that has this state, this text in its reason, and these fields."""

        def matches(link: Any) -> bool:
            return reason in (link["reason"] or "") and {"state": state, **fields}.items() <= link.items()

        return until(lambda: list(filter(matches, self.links())), self.links)[0]

    def order(self, verb: str, component: str = "shovel") -> None:
        self.broker.api("POST", f"quorate/links/{component}/{self.name}/link/{verb}")
