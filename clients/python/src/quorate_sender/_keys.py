"""Fetches the public keys of a cluster from any of its nodes, or from a file."""

import http.client
import logging
import math
import re
import ssl
import threading
import time
import urllib.request
from collections.abc import Sequence
from pathlib import Path

import jwt

LOG = logging.getLogger("quorate_sender")

# A key that was deleted counts for this long.
REFRESH_S = 300
# The shortest time between two fetches. It also keeps a message whose key cannot be had from circling fast.
PAUSE_S = 1
TIMEOUT_S = 3
BYTES_MAX = 1024 * 1024


class KeysUnavailable(Exception):
    """The key of a signature cannot be had now. The message may be good: keep it and try again."""


class Keys:
    """The keys by their ids. Threads may share them."""

    def __init__(self, sources: Sequence[str], tls: ssl.SSLContext) -> None:
        self._sources = list(sources)
        # The nodes are reached as for AMQP, without a proxy.
        handlers = urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=tls)
        self._opener = urllib.request.build_opener(*handlers)
        self._lock = threading.Lock()
        self._keys: dict[str | None, jwt.PyJWK] = {}
        self._fetched_at = -math.inf

    def get(self, kid: str) -> jwt.PyJWK:
        """Returns a key, and fetches all when it is new or they are old."""
        with self._lock:
            age = time.monotonic() - self._fetched_at
            if kid in self._keys and age < REFRESH_S:
                return self._keys[kid]
            time.sleep(max(0.0, PAUSE_S - age))
            reasons = self._fetch(kid)
            self._fetched_at = time.monotonic()
            if kid not in self._keys:
                raise KeysUnavailable(f"cannot get key {kid!r}: {'; '.join(reasons)}")
            return self._keys[kid]

    def _fetch(self, kid: str) -> list[str]:
        reasons = []
        for source in list(self._sources):
            try:
                self._keys = {key.key_id: key for key in jwt.PyJWKSet.from_json(self._read(source)).keys}
                if kid in self._keys:
                    break
                reasons.append(f"{_redacted(source)} does not have it")
            # Whatever a source answers, it is not the fault of the message.
            except Exception as error:
                # The text of InvalidURL quotes the URL.
                why = "the URL is not valid" if isinstance(error, http.client.InvalidURL) else str(error)
                LOG.warning("cannot read keys from %s: %s", _redacted(source), why)
                reasons.append(f"{_redacted(source)}: {why}")
            # The next fetch begins with another node.
            self._sources.append(self._sources.pop(0))
        return reasons

    def _read(self, source: str) -> str:
        if not source.startswith(("http://", "https://")):
            return Path(source).read_text("utf-8-sig")
        with self._opener.open(source, timeout=TIMEOUT_S) as answer:
            return str(answer.read(BYTES_MAX), "utf-8")


def _redacted(source: str) -> str:
    """Returns a URL without its user information and its query, which may hold secrets."""
    scheme, separator, rest = source.partition("://")
    place, *query = re.split("[?#]", rest, maxsplit=1)
    # Either the query has an `@` or the password has a `?`, so any part may be secret.
    return scheme + separator + ("***" if "@" in "".join(query) else place.rpartition("@")[2])
