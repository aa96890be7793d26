"""Runs the binary under test, as a single node and as a command line tool."""

import base64
import contextlib
import http.client
import json
import secrets
import subprocess
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import harness

HOST = harness.HOST
# All listeners that need no certificate.
LISTENERS = ["amqp", "stream", "mqtt", "stomp", "zeromq", "http", "prometheus", "peer"]
NAME = "node1"
USER = "admin"
TIMEOUT_S = 60


def wait(condition: Callable[[], bool]) -> bool:
    """Returns whether the condition became true in time."""
    try:
        return harness.until(condition, seconds=TIMEOUT_S)
    except AssertionError:
        return False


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
def running(binary: Path, folder: Path) -> Iterator[Node]:
    """Starts a node with its data in the folder, and waits until it is ready."""
    node = Node(binary, folder, {name: harness.free_port() for name in LISTENERS}, secrets.token_hex())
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
    command: list[str | Path] = [binary, "server", "--config", config]
    process = harness.Node(command, log, node.ports["http"], {"HOME": str(folder)}, folder)
    try:
        harness.until(lambda: process.is_ready() and node.get("/api/whoami").ok, log.read_text)
        yield node
    finally:
        process.end()
