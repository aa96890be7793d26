"""Starts nodes for tests, gives them free ports, and waits for them. The crate beside this file does the same for Rust.

Each folder of tests has a link to this file, so that its programs find it also in namespaces without our environment.
"""

import contextlib
import http.client
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path

HOST = "127.0.0.1"
TIMEOUT_S = 120
# These are claimed in blocks, by the rule of src/ports.rs.
BLOCKS = range(10_000, 15_000, 20)
# How much of a node's log an error shows, in characters.
LOG_TAIL = 2000


def _free_ports() -> Iterator[int]:
    with contextlib.ExitStack() as claims:
        for first in BLOCKS:
            claim = socket.socket(type=socket.SOCK_DGRAM)
            try:
                claim.bind((HOST, first))
            except OSError:
                claim.close()
                continue
            claims.enter_context(claim)
            yield from filter(_is_free, range(first, first + BLOCKS.step))
        raise RuntimeError("all ports are taken: stop other tests on this machine")


def _is_free(port: int) -> bool:
    try:
        socket.create_server((HOST, port)).close()
    except OSError:
        return False
    return True


_PORTS = _free_ports()


def free_port() -> int:
    """Returns a port at which nobody listens, and which no other test gets while this process runs."""
    return next(_PORTS)


def until[T](
    probe: Callable[[], T | None],
    what: object = "a condition",
    seconds: float = TIMEOUT_S,
    *,
    ignoring: tuple[type[Exception], ...] = (),
    pause: Callable[[], object] = lambda: time.sleep(0.05),
) -> T:
    """Returns the first result that is true. If `what` is a function, it describes the state after a timeout.

    An error of the kinds in `ignoring` is raised only after the timeout.
    """
    deadline = time.monotonic() + seconds
    while True:
        try:
            if found := probe():
                return found
        except ignoring:
            if time.monotonic() > deadline:
                raise
        else:
            assert time.monotonic() < deadline, f"waited in vain: {what() if callable(what) else what}"
        pause()


def retry(action: Callable[[], object], *errors: type[Exception], seconds: float = TIMEOUT_S) -> None:
    """Repeats an action until it raises none of these errors. After the timeout, its last one is raised."""
    until(lambda: action() or True, seconds=seconds, ignoring=errors, pause=lambda: time.sleep(0.2))


class Node(subprocess.Popen[bytes]):
    """A running `quorate server`, whose output is appended to a log."""

    def __init__(
        self,
        command: Sequence[str | Path],
        log: Path,
        http_port: int,
        environment: Mapping[str, str] | None = None,
        folder: Path | None = None,
    ) -> None:
        self.log, self.http_port = log, http_port
        with log.open("a") as file:
            super().__init__(command, cwd=folder, env=environment, stdin=subprocess.DEVNULL, stdout=file, stderr=file)

    def is_ready(self) -> bool:
        """Returns whether the node serves clients, and fails if it has ended."""
        assert self.poll() is None, f"the node ended with {self.returncode}: {self._tail()}"
        try:
            with contextlib.closing(http.client.HTTPConnection(HOST, self.http_port, timeout=5)) as connection:
                connection.request("GET", "/health/ready")
                return connection.getresponse().status == 200
        except OSError, http.client.HTTPException:
            return False

    def wait_ready(self) -> None:
        until(self.is_ready, lambda: f"the node is not ready: {self._tail()}")

    def end(self) -> None:
        """Kills the node, and waits until it is gone."""
        self.kill()
        self.wait()

    def _tail(self) -> str:
        return f"{self.log} ends with\n{self.log.read_text()[-LOG_TAIL:]}"
