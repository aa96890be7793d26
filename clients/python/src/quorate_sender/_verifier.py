"""Checks the signature of a message, and names its sender."""

import functools
import re
import ssl
import struct
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

import jwt

from ._digest import SIGNATURE, Delivery, root
from ._keys import Keys

ARGUMENTS = {"x-sender-identity": "signed"}
"""The arguments of `basic.consume` with which the broker signs what it delivers."""


class NotVerified(Exception):
    """The message is not what the broker has signed, or its sender is not allowed."""


@dataclass(frozen=True)
class Sender:
    """The publisher of a message. Only `backend` and `hop` are set for the back ends `unknown` and `broker`."""

    user: str | None
    backend: str
    mechanism: str | None
    certificate: str | None
    """SHA-256 of the client's certificate, in base64url."""
    connection: int | None
    sequence: int | None
    """Grows with each message of the connection."""
    time: int | None
    """The time of the publish, in seconds since 1970."""
    hop: str | None
    """`REASON/QUEUE` of a message that was dead-lettered or moved."""


class Verifier:
    """Verifies messages with the keys at these URLs or in these files. Threads may share it.

    `ca` is a PEM file or a context for TLS. With `allow`, only messages pass that come straight from these users.
    """

    def __init__(self, *keys: str, ca: str | ssl.SSLContext | None = None, allow: Iterable[str] | None = None) -> None:
        if not keys or isinstance(allow, str):
            raise ValueError("name at least one URL or file with keys, and give `allow` as a list")
        self._keys = Keys(keys, ca if isinstance(ca, ssl.SSLContext) else ssl.create_default_context(cafile=ca))
        self._allow = None if allow is None else [".*".join(map(re.escape, user.split("*"))) for user in allow]

    def verify(self, message: Delivery, *, vhost: str, queue: str | None) -> Sender:
        """Returns the sender of a message that came from that queue; with `None`, from any of the virtual host.

        Raises `NotVerified`, or `KeysUnavailable`.
        """
        token = message.headers.get(SIGNATURE)
        if not isinstance(token, str):
            raise NotVerified(f"the message has no signature: consume from Quorate with the arguments {ARGUMENTS}")
        try:
            claims = _claims(token, self._keys.get(_key_id(token)))
            is_same = claims["root"] == root(message)
        except (jwt.PyJWTError, AttributeError, KeyError, TypeError, ValueError, struct.error) as error:
            raise NotVerified(f"the signature or its proof is not valid: {error!r}") from error
        if not is_same:
            raise NotVerified("the message was changed after the broker signed it")
        if claims["vhost"] != vhost or queue not in (None, claims["queue"]):
            raise NotVerified(f"the message was signed for queue {claims['queue']!r} in vhost {claims['vhost']!r}")
        sender = _sender(message)
        if not self._allows(sender):
            raise NotVerified(f"the sender is not allowed: {sender}")
        return sender

    def _allows(self, sender: Sender) -> bool:
        if self._allow is None:
            return True
        user = sender.user
        return sender.hop is None and isinstance(user, str) and any(re.fullmatch(one, user) for one in self._allow)


def _sender(message: Delivery) -> Sender:
    backend, _, mechanism = message.headers["x-sender-auth"].partition("/")
    rest = [message.headers.get(f"x-sender-{name}") for name in ("cert", "connection", "seq", "time", "hop")]
    return Sender(message.headers.get("x-sender"), backend, mechanism or None, *rest)


# The messages of a batch share their signature.
@functools.lru_cache(maxsize=256)
def _key_id(token: str) -> str:
    return str(jwt.get_unverified_header(token)["kid"])


@functools.lru_cache(maxsize=256)
def _claims(token: str, key: jwt.PyJWK) -> dict[str, Any]:
    # The broker's clock may be ahead.
    return jwt.decode(token, key, algorithms=["EdDSA"], options={"verify_iat": False})
