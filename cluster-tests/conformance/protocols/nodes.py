"""Clusters with the listeners of a further protocol, and what the tests of all such protocols do with them."""

import contextlib
import http.client
import ssl
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from brokers import Broker, Cluster, quorate
from harness import HOST, TIMEOUT_S, free_port, until
from sites import PASSWORD, Site

ORIGIN = "https://app.example"


class Nodes(Cluster):
    """Each of `listeners` is a key of the section `listen`. The nodes are numbered from 1, and run inside `with`."""

    def __init__(self, folder: Path, size: int, listeners: list[str], settings: str = "") -> None:
        super().__init__(folder, size, settings)
        self.ca = self._certificate("ca")[0]
        for name, ports in self.ports.items():
            certificate, key = self._certificate("node", name)
            ports |= {kind: free_port() for kind in listeners}
            lines = [f'listen.{kind} = "{HOST}:{ports[kind]}"' for kind in listeners]
            lines += [f'listen.{kind} = "off"' for kind in ("amqps", "https", "prometheus")]
            lines += [f'tls.certificate = "{certificate}"', f'tls.key = "{key}"', f'tls.ca = "{self.ca}"']
            lines += ['tls.client_certificates = "requested"', 'auth.certificate_login_from = "common_name"']
            with (folder / f"{name}.toml").open("a") as file:
                file.write("\n".join(["", *lines, f'websocket.origins = ["{ORIGIN}"]']))

    def __enter__(self) -> Nodes:
        try:
            self.start()
        except BaseException:
            self.kill()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        self.kill()
        lines = [line for log in self.folder.glob("*.log") for line in log.read_text().splitlines()]
        assert not (found := [line for line in lines if PASSWORD in line or "panicked" in line]), found

    def port(self, kind: str, node: int = 1) -> int:
        return self.ports[f"n{node}"][kind]

    def tls(self, user: str = "") -> ssl.SSLContext:
        """Returns a client's context, with a new certificate if a user is named."""
        context = ssl.create_default_context(cafile=self.ca)
        if user:
            context.load_cert_chain(*self._certificate("client", user))
        return context

    def metric(self, name: str, value: str, label: str = "protocol", node: int = 1) -> float:
        """Returns the sum of a node's series that have this name, and this value of a label."""
        port = self.port("http", node)
        with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)) as connection:
            connection.request("GET", "/metrics", headers={"Authorization": "Basic Z3Vlc3Q6Z3Vlc3Q="})  # guest:guest
            lines = connection.getresponse().read().decode().splitlines()
        series = [line for line in lines if line.startswith(name + "{") and f'{label}="{value}"' in line]
        return sum(float(line.split()[-1]) for line in series)

    @contextlib.contextmanager
    def alarm(self) -> Iterator[None]:
        """Raises a memory alarm on the first node, and waits until all nodes know of it."""
        nodes = [Broker(ports["http"], ports["amqp"]) for ports in self.ports.values()]

        def set_limit(limit: int, status: int) -> None:
            self.api("PUT", "resource-limits", {"memory_high_watermark_bytes": limit})
            until(lambda: all(node.request("GET", "health/checks/alarms")[0] == status for node in nodes), "the alarm")

        before = self.api("GET", "resource-limits")["mem_limit"]
        try:
            set_limit(1, 503)
            yield
        finally:
            set_limit(before, 200)

    def _certificate(self, *words: str) -> tuple[Path, Path]:
        folder = self.folder / "certs"
        quorate("certs", "--dir", folder, *words).check_returncode()
        return folder / f"{words[-1]}.pem", folder / f"{words[-1]}.key"


class Tenant(Site):
    """A test's virtual host and its user."""

    def __init__(self, nodes: Nodes) -> None:
        super().__init__(nodes)
        self.nodes = nodes

    def permit(self, configure: str = ".*", write: str = ".*", read: str = ".*") -> None:
        rights = {"configure": configure, "write": write, "read": read}
        self.broker.api("PUT", f"permissions/{self.name}/{self.name}", rights)

    def permit_topics(self, pattern: str, exchange: str = "amq.topic") -> None:
        rights = {"exchange": exchange, "write": pattern, "read": pattern}
        self.broker.api("PUT", f"topic-permissions/{self.name}/{self.name}", rights)

    def policy(self, pattern: str, definition: dict[str, Any]) -> None:
        self.broker.api("PUT", f"policies/{self.name}/policy", {"pattern": pattern, "definition": definition})

    def queues(self) -> dict[str, Any]:
        return {queue["name"]: queue for queue in self.get("queues")}

    def connections(self) -> Any:
        return self.broker.api("GET", f"vhosts/{self.name}/connections")

    def fetch(self, queue: str, count: int = 1, **arguments: Any) -> list[Any]:
        """Consumes messages over AMQP 0-9-1, and returns the method, properties and body of each."""
        with self.channel() as channel:
            channel.basic_qos(prefetch_count=count)
            deliveries = channel.consume(queue, arguments=arguments, inactivity_timeout=TIMEOUT_S)
            messages = [next(deliveries) for _ in range(count)]
            assert messages[-1][0], f"too few messages came from {queue}"
            channel.basic_ack(count, multiple=True)
            return messages
