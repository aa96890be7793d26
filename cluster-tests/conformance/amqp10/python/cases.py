"""Runs the cases of a program, and prints "ok - NAME" or "not ok - NAME: REASON" for each.

Arguments: the first node's HTTP address (host:port), then the nodes' AMQP URIs. AMQP10_CASE selects cases by name.
"""

import base64
import json
import os
import signal
import sys
import traceback
import uuid
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager
from http import HTTPStatus
from http.client import HTTPConnection
from typing import Any, NoReturn
from urllib.parse import urlsplit

# The longest wait for something that must happen.
TIMEOUT_S = 20


class Trial(ExitStack):
    """The nodes as one case sees them. Its connections are closed and its queues deleted when the case ends."""

    def __init__(self, http: str, uris: list[str]) -> None:
        super().__init__()
        self.http, self.uris = http, uris
        self.paths: list[str] = []
        self.callback(self._delete_all)

    def uri(self, node: int) -> str:
        """Returns a node's URI without its virtual host. Nodes count from 1 and wrap, so one node is enough."""
        return "amqp://" + urlsplit(self.uris[(node - 1) % len(self.uris)]).netloc

    def name(self, kind: str = "queues/%2F") -> str:
        """Returns a new name for an object below this path of the HTTP API."""
        name = f"amqp10-{uuid.uuid4()}"
        self.paths.append(f"{kind}/{name}")
        return name

    def declare(self, queue_type: str = "quorum", arguments: dict[str, Any] | None = None) -> str:
        name = self.name()
        arguments = {"x-queue-type": queue_type, **(arguments or {})}
        self.request("PUT", f"queues/%2F/{name}", {"durable": True, "arguments": arguments})
        return name

    def request(self, method: str, path: str, body: object = None) -> Any:
        """Returns the decoded response of the HTTP API, or None if it is empty or has status 404."""
        login = urlsplit(self.uris[0]).netloc.rpartition("@")[0].encode()
        headers = {"Authorization": f"Basic {base64.b64encode(login).decode()}", "Content-Type": "application/json"}
        with closing(HTTPConnection(self.http, timeout=TIMEOUT_S)) as connection:
            connection.request(method, f"/api/{path}", None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            status, text = response.status, response.read()
        if status == HTTPStatus.NOT_FOUND:
            return None
        assert status < HTTPStatus.MULTIPLE_CHOICES, f"{method} {path}: {status} {text!r}"
        return json.loads(text) if text else None

    def _delete_all(self) -> None:
        for path in self.paths:
            self.request("DELETE", path)


Case = Callable[[Trial], None]
CASES: dict[str, Case] = {}


def case(name: str) -> Callable[[Case], Case]:
    return lambda body: CASES.setdefault(name, body)


def same(expected: object, got: object) -> None:
    assert expected == got, f"expected {expected!r:.300}, got {got!r:.300}"


@contextmanager
def refused(kind: type[BaseException], text: str = "") -> Iterator[None]:
    """Checks that the block raises this kind of exception, with this text in its message."""
    try:
        yield
    except kind as error:
        assert text in repr(error), f"no {text!r} in {error!r}"
    else:
        raise AssertionError(f"expected {kind.__name__}, but the call succeeded")


def _time_out(*_: object) -> NoReturn:
    raise TimeoutError("the case did not end")


def run_and_exit() -> NoReturn:
    http, *uris = sys.argv[1:]
    # Proton parses all CA certificates twice for each connection, also without TLS, which takes 0.3 s.
    os.environ["SSL_CERT_FILE"] = os.devnull
    signal.signal(signal.SIGALRM, _time_out)
    status = 0
    for name, body in CASES.items():
        if os.environ.get("AMQP10_CASE", "") not in name:
            continue
        signal.setitimer(signal.ITIMER_REAL, 2 * TIMEOUT_S, TIMEOUT_S)
        try:
            with Trial(http, uris) as trial:
                body(trial)
            print(f"ok - {name}", flush=True)
        except KeyboardInterrupt:
            raise
        except BaseException as error:  # Some exceptions of RabbitMQ's client do not derive from Exception.
            print(f"not ok - {name}: {error!r}", flush=True)
            traceback.print_exc()
            status = 1
    sys.exit(status)
