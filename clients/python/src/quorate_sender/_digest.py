"""Computes the root of the tree that the broker has signed, from one message and its proof."""

import base64
import calendar
import struct
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from decimal import Decimal
from hashlib import sha256
from typing import Any

PROOF = "x-sender-proof"
SIGNATURE = "x-sender-signature"
PROPERTIES = (
    *("content_type", "content_encoding", "correlation_id", "reply_to", "expiration", "message_id", "type"),
    *("user_id", "app_id", "cluster_id", "delivery_mode", "priority", "timestamp"),
)


@dataclass(frozen=True)
class Delivery:
    """A message as a client library has decoded it."""

    exchange: str | bytes
    routing_key: str | bytes
    properties: Mapping[str, Any]
    headers: Mapping[Any, Any]
    body: bytes


def root(message: Delivery) -> str:
    """Returns the root in base64url."""
    node = _leaf(message)
    for text in filter(None, message.headers[PROOF].split(".")):
        sibling = base64.urlsafe_b64decode(text + "=")
        node = sha256(b"\1" + min(node, sibling) + max(node, sibling)).digest()
    return base64.urlsafe_b64encode(node).decode().rstrip("=")


def _leaf(message: Delivery) -> bytes:
    uncovered = (PROOF, SIGNATURE, "x-delivery-count")
    headers = {_bytes(name): value for name, value in message.headers.items() if name not in uncovered}
    reserved = sorted(name for name in headers if (name + b"-").startswith(b"x-sender-"))
    sender = b"".join(bytes([len(name)]) + name + _value(headers.pop(name)) for name in reserved)
    parts = [sender, message.exchange, message.routing_key, *map(message.properties.get, PROPERTIES), headers]
    digest = sha256(b"\0" + b"".join(map(_value, parts)))
    digest.update(message.body)
    return digest.digest()


def _value(value: object) -> bytes:
    match value:
        case None:
            return b"V"
        case str() | bytes() | bytearray():
            raw = _bytes(value)
            return struct.pack(">cI", b"S", len(raw)) + raw
        case bool():
            return struct.pack(">cQ", b"t", value)
        case int():
            return struct.pack(">cQ", b"l", value % 2**64)
        case float():
            return struct.pack(">cd", b"d", value)
        case datetime():
            return struct.pack(">cQ", b"T", calendar.timegm(value.utctimetuple()))
        case Decimal():
            scale = max(0, -int(value.normalize().as_tuple().exponent))
            return struct.pack(">cIi", b"D", scale, int(value.scaleb(scale)))
        case list():
            return struct.pack(">cI", b"A", len(value)) + b"".join(map(_value, value))
        case dict():
            fields = (_value(name) + _value(value[name]) for name in sorted(value, key=_bytes))
            return struct.pack(">cI", b"F", len(value)) + b"".join(fields)
    raise TypeError(f"AMQP has no values of type {type(value).__name__}")


def _bytes(text: str | bytes | bytearray) -> bytes:
    return text.encode("utf-8", "surrogatepass") if isinstance(text, str) else bytes(text)
