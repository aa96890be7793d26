"""Seeded declarations over AMQP 0-9-1, each followed by one that differs in a single flag or argument."""

import contextlib
import dataclasses
import random
from collections.abc import Iterator

import pika

# Two valid values for each argument.
QUEUE_ARGUMENTS: dict[str, list[object]] = {
    "x-queue-type": ["classic", "quorum"],
    "x-expires": [600_000, 700_000],
    "x-message-ttl": [0, 60_000],
    "x-dead-letter-exchange": ["", "amq.fanout"],
    "x-dead-letter-routing-key": ["a", "b"],
    "x-dead-letter-strategy": ["at-most-once", "at-least-once"],
    "x-max-length": [0, 10],
    "x-max-length-bytes": [0, 1000],
    "x-max-in-memory-length": [0, 10],
    "x-max-in-memory-bytes": [0, 1000],
    "x-max-priority": [1, 10],
    "x-overflow": ["drop-head", "reject-publish"],
    "x-single-active-consumer": [True, False],
    "x-queue-mode": ["lazy", "default"],
    "x-queue-version": [1, 2],
    "x-queue-master-locator": ["client-local", "min-masters"],
    "x-queue-leader-locator": ["client-local", "balanced"],
    "x-quorum-initial-group-size": [1, 3],
    "x-quorum-target-group-size": [3, 5],
    "x-initial-cluster-size": [1, 3],
    "x-delivery-limit": [-1, 5],
    "x-consumer-timeout": [600_000, 700_000],
    "x-max-age": ["1h", "2D"],
    "x-stream-max-segment-size-bytes": [1_000_000, 2_000_000],
    "x-stream-filter-size-bytes": [16, 32],
    "x-ha-policy": ["all", "nodes"],
    "x-unknown": [1, "one"],
}
EXCHANGE_ARGUMENTS: dict[str, list[object]] = {
    "alternate-exchange": ["amq.fanout", "amq.direct"],
    "hash-header": ["a", "b"],
    "x-unknown": [1, "one"],
}
ODD_VALUES: list[object] = [None, True, -5, 7, 1 << 40, "", "7", [], {}]


@dataclasses.dataclass
class Declaration:
    """Of a queue, or of an exchange if it has a type."""

    exchange_type: str | None
    flags: dict[str, bool]
    arguments: dict[str, object]

    def __str__(self) -> str:
        flags = [flag for flag, is_set in self.flags.items() if is_set]
        kind = f"{self.exchange_type} exchange" if self.exchange_type else "queue"
        return " ".join([*flags, kind, *(f"{name}={value!r}" for name, value in self.arguments.items())])

    def answer(self, connection: pika.BlockingConnection, name: str) -> str:
        """Returns `ok`, or the code and the text of the refusal."""
        try:
            with connection.channel() as channel:
                if self.exchange_type:
                    channel.exchange_declare(name, self.exchange_type, arguments=self.arguments, **self.flags)
                else:
                    channel.queue_declare(name, arguments=self.arguments, **self.flags)
        except (pika.exceptions.ChannelClosedByBroker, pika.exceptions.ConnectionClosedByBroker) as refusal:
            return f"{refusal.reply_code} {refusal.reply_text}"
        return "ok"

    def undo(self, connection: pika.BlockingConnection, name: str) -> None:
        with contextlib.suppress(pika.exceptions.AMQPError), connection.channel() as channel:
            (channel.exchange_delete if self.exchange_type else channel.queue_delete)(name)


def pairs(seed: int) -> Iterator[tuple[Declaration, Declaration]]:
    """Yields a pair for each argument of each kind and each way to change it, and for each flag."""
    draw = random.Random(seed)
    for kind in "default", "classic", "quorum", "stream", "exchange":
        table = EXCHANGE_ARGUMENTS if kind == "exchange" else QUEUE_ARGUMENTS
        for name, values in table.items():
            one, other = draw.sample(values, 2)
            changes = [([one], [one]), ([one], [other]), ([one], []), ([], [one]), ([one], [draw.choice(ODD_VALUES)])]
            for before, after in changes + [([odd], [odd]) for odd in ODD_VALUES]:
                first = plain(kind, draw)
                first.arguments.pop(name, None)
                second = dataclasses.replace(first, arguments=first.arguments | ({name: after[0]} if after else {}))
                first.arguments |= {name: before[0]} if before else {}
                yield first, second
        first = plain(kind, draw)
        for flag, is_set in first.flags.items():
            changed = dataclasses.replace(first, flags=first.flags | {flag: not is_set})
            yield first, changed
            yield changed, first


def plain(kind: str, draw: random.Random) -> Declaration:
    if kind == "exchange":
        flags = {flag: draw.random() < 0.5 for flag in ("durable", "auto_delete", "internal")}
        return Declaration(draw.choice(["direct", "fanout", "topic", "headers"]), flags, {})
    flags = {"durable": True, "auto_delete": False, "exclusive": False}
    if kind in ("default", "classic"):
        flags = {
            flag: draw.random() < share for flag, share in (("durable", 0.7), ("auto_delete", 0.3), ("exclusive", 0.2))
        }
    return Declaration(None, flags, {} if kind == "default" else {"x-queue-type": kind})
