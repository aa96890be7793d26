"""The brokers at the ends of links: clusters of Quorate that the tests start, and a running RabbitMQ."""

import base64
import contextlib
import http.client
import json
import os
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from harness import HOST, TIMEOUT_S, Node, free_port, until

BINARY = os.environ["QUORATE_BINARY"]
# Nodes keep their secret and the record of their cluster here, until the tests end.
STATE = tempfile.TemporaryDirectory(prefix="quorate-state-")
ENVIRONMENT = {"XDG_STATE_HOME": STATE.name}
GUEST = {"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode()}


def quorate(*words: str | Path) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [BINARY, *words], env=ENVIRONMENT, capture_output=True, text=True, timeout=10 * TIMEOUT_S, check=False
    )


class Broker:
    """A broker whose administrator is guest."""

    def __init__(self, http: int, amqp: int) -> None:
        self.http, self.amqp = http, amqp

    def fetch(self, method: str, path: str, body: object = None, login: str = "guest:guest") -> tuple[int, bytes]:
        headers = {
            "Authorization": "Basic " + base64.b64encode(login.encode()).decode(),
            "Content-Type": "application/json",
        }
        with contextlib.closing(http.client.HTTPConnection(HOST, self.http, timeout=TIMEOUT_S)) as connection:
            connection.request(method, f"/api/{path}", None if body is None else json.dumps(body), headers)
            response = connection.getresponse()
            return response.status, response.read()

    def request(self, method: str, path: str, body: object = None, login: str = "guest:guest") -> tuple[int, Any]:
        status, text = self.fetch(method, path, body, login)
        return status, json.loads(text or "null")

    def api(self, method: str, path: str, body: object = None, login: str = "guest:guest") -> Any:
        status, answer = self.request(method, path, body, login)
        assert status // 100 == 2, f"{method} {path}: {status} {answer}"
        return answer


class Cluster(Broker):
    """Nodes of Quorate. Requests go to the first that is running. All clusters have the same name."""

    def __init__(self, folder: Path, size: int, settings: str = "", is_small: bool = True) -> None:
        self.folder = folder
        self.ports = {
            f"n{number}": {kind: free_port() for kind in ("amqp", "http", "peer")} for number in range(1, size + 1)
        }
        self.processes: dict[str, Node] = {}
        nodes = ", ".join(f'{{name = "{name}", peer = "{HOST}:{ports["peer"]}"}}' for name, ports in self.ports.items())
        for name, ports in self.ports.items():
            lines = [f'listen.{kind} = "{HOST}:{port}"' for kind, port in ports.items()]
            lines += ['listen.stream = "off"', f'node.name = "{name}"', f'node.data_dir = "{folder / name}"']
            lines += [f"cluster.nodes = [{nodes}]"]
            lines += ["cluster.shards = 3", "storage.memory_mb = 64"] if is_small else []
            lines += ['auth.password_hashing = "rabbit_password_hashing_sha256"', settings]
            (folder / f"{name}.toml").write_text("\n".join(lines))

    def start(self) -> None:
        """Starts the nodes that are not running, and waits until all are ready."""
        self.launch(*self.ports.keys() - self.processes.keys())
        until(lambda: all(map(self.is_ready, self.ports)), f"the nodes in {self.folder}")

    def launch(self, *names: str, binary: str | None = None, **variables: str) -> None:
        """Starts these nodes, without waiting for them."""
        for name in names:
            command = [binary or BINARY, "server", "--config", str(self.folder / f"{name}.toml")]
            log = self.folder / f"{name}.log"
            self.processes[name] = Node(command, log, self.ports[name]["http"], ENVIRONMENT | variables)
        self._choose_node()

    def stop(self, name: str) -> None:
        """Asks a node to stop, and waits until it has."""
        self.processes[name].terminate()
        self.processes.pop(name).wait(TIMEOUT_S)
        self._choose_node()

    def log(self, name: str) -> str:
        return (self.folder / f"{name}.log").read_text()

    def kill(self, *names: str) -> None:
        """Kills these nodes, or all."""
        for name in names or list(self.processes):
            self.processes.pop(name).end()
        self._choose_node()

    @contextlib.contextmanager
    def paused(self, name: str) -> Iterator[None]:
        process = self.processes.pop(name)
        process.send_signal(signal.SIGSTOP)
        self._choose_node()
        try:
            yield
        finally:
            process.send_signal(signal.SIGCONT)
            self.processes[name] = process

    def series(self, name: str) -> list[tuple[str, float]]:
        """Returns a node's metrics: the name and value of each series."""
        with contextlib.closing(http.client.HTTPConnection(HOST, self.ports[name]["http"], TIMEOUT_S)) as connection:
            connection.request("GET", "/metrics")
            lines = connection.getresponse().read().decode().splitlines()
        samples = (line.rsplit(" ", 1) for line in lines if line[:1].isalpha())
        return [(key.split("{")[0], float(value)) for key, value in samples]

    def total(self, name: str, metric: str) -> float:
        """Returns the sum of a node's series of one metric."""
        return sum(value for key, value in self.series(name) if key == metric)

    def login(self) -> list[str]:
        return ["--node", f"{HOST}:{self.http}", "--user", "guest", "--password", "guest"]

    def ctl(self, *words: str | Path) -> subprocess.CompletedProcess[str]:
        return quorate("ctl", *self.login(), *words)

    def restore(self, backup: Path, *words: str) -> subprocess.CompletedProcess[str]:
        return quorate("restore", backup, "--config", self.folder / "n1.toml", *words)

    def _choose_node(self) -> None:
        ports = self.ports[min(self.processes, default="n1")]
        self.http, self.amqp = ports["http"], ports["amqp"]

    def is_ready(self, name: str) -> bool:
        return self.processes[name].is_ready()


def rabbitmq(address: str) -> Broker:
    """Returns the RabbitMQ on this machine whose management API has that address."""
    broker = Broker(int(address.rsplit(":", 1)[1]), 0)
    overview = broker.api("GET", "overview")
    own = (one for one in overview["listeners"] if (one["node"], one["protocol"]) == (overview["node"], "amqp"))
    broker.amqp = next(own)["port"]
    return broker
