"""Verifies what a consumer of pika gets. It has to consume with `ARGUMENTS`."""

from typing import Any

from . import ARGUMENTS, Delivery, Sender, Verifier

__all__ = ["ARGUMENTS", "sender_of"]


def sender_of(verifier: Verifier, method: Any, properties: Any, body: bytes, *, vhost: str, queue: str) -> Sender:
    """Returns the sender of a delivery from that queue. Raises as `Verifier.verify` does."""
    delivery = Delivery(method.exchange, method.routing_key, vars(properties), properties.headers or {}, body or b"")
    return verifier.verify(delivery, vhost=vhost, queue=queue)
