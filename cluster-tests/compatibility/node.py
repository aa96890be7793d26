"""Runs the binary under test, as a single node and as a command line tool."""

import base64
import contextlib
import http.client
import json
import secrets
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

HOST = "127.0.0.1"
# All listeners that need no certificate.
PORTS = {
    "amqp": 5672,
    "stream": 5552,
    "mqtt": 1883,
    "stomp": 61613,
    "zeromq": 5555,
    "http": 15672,
    "prometheus": 15692,
    "peer": 25672,
}
NAME = "node1"
USER = "admin"
TIMEOUT_S = 60
POLL_INTERVAL_S = 0.2


def wait(condition: Callable[[], bool]) -> bool:
    """Returns whether the condition became true in time."""
    deadline = time.monotonic() + TIMEOUT_S
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(POLL_INTERVAL_S)
    return True


@dataclass(frozen=True)
class Response:
    """An HTTP response."""

    ok: bool
    is_json: bool
    text: str

    def json(self) -> Any:
        """Returns the parsed body."""
        return json.loads(self.text)


@dataclass(frozen=True)
class Node:
    """A binary, and the node that was started from it."""

    binary: Path
    folder: Path
    ports: dict[str, int]
    password: str

    def request(self, method: str, path: str, body: object = None) -> Response:
        """Sends an HTTP request as the administrator."""
        login = base64.b64encode(f"{USER}:{self.password}".encode()).decode()
        headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json"}
        with contextlib.closing(http.client.HTTPConnection(HOST, self.ports["http"], timeout=TIMEOUT_S)) as connection:
            connection.request(method, path, None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            is_json = "json" in response.getheader("Content-Type", "")
            return Response(response.status // 100 == 2, is_json, response.read().decode())

    def get(self, path: str) -> Response:
        """Sends a GET request as the administrator."""
        return self.request("GET", path)

    def run(self, *arguments: str, program: str = "quorate") -> subprocess.CompletedProcess[str]:
        """Runs the binary through a link with the program's name. Its default node is this one."""
        link = self.folder / program
        if not link.is_symlink():
            link.symlink_to(self.binary)
        return subprocess.run(
            [link, *arguments],
            env={"QUORATE_CTL_NODE": f"http://{HOST}:{self.ports['http']}", "HOME": str(self.folder)},
            cwd=self.folder,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            timeout=TIMEOUT_S,
        )


@contextlib.contextmanager
def running(binary: Path, folder: Path, port_offset: int) -> Iterator[Node]:
    """Starts a node with its data in the folder, and waits until it is ready."""
    # The random password keeps the check from changing another broker that has the same ports.
    node = Node(binary, folder, {name: port + port_offset for name, port in PORTS.items()}, secrets.token_hex())
    settings: dict[str, dict[str, object]] = {
        "node": {"name": NAME},
        "cluster": {"shards": 2},
        "storage": {"memory_mb": 64},
        "defaults": {"user": USER, "password": node.password},
        "listen": {name: f"{HOST}:{port}" for name, port in node.ports.items()},
    }
    lines = [f"{name}.{key} = {json.dumps(value)}\n" for name, keys in settings.items() for key, value in keys.items()]
    config, log = folder / "quorate.toml", folder / "log"
    config.write_text("".join(lines))
    with log.open("w") as output:
        process = subprocess.Popen(
            [binary, "server", "--config", config], env={"HOME": str(folder)}, cwd=folder, stdout=output, stderr=output
        )

    def is_ready() -> bool:
        try:
            return node.get("/health/ready").ok and node.get("/api/whoami").ok
        except OSError, http.client.HTTPException:
            return False

    try:
        if not wait(lambda: process.poll() is not None or is_ready()) or process.poll() is not None:
            sys.exit(f"the node did not start:\n{log.read_text()}")
        yield node
    finally:
        process.kill()
        process.wait()
