"""Nodes of RabbitMQ that a test starts itself, to choose their version and give them certificates."""

import os
import subprocess
from pathlib import Path

from brokers import Broker, quorate
from harness import HOST, TIMEOUT_S, free_port, until

PLUGINS = "[rabbitmq_management,rabbitmq_stream,rabbitmq_consistent_hash_exchange]."
LISTENERS = {
    "amqp": "listeners.tcp.1",
    "amqps": "listeners.ssl.1",
    "stream": "stream.listeners.tcp.1",
    "stream_tls": "stream.listeners.ssl.1",
}


class RabbitMq(Broker):
    """A cluster from the installation at `home`. Each protocol has a port with TLS and one without."""

    def __init__(self, home: Path, folder: Path, size: int) -> None:
        self.home, self.folder, self.ca = home, folder, folder / "ca.pem"
        self.ports = [{kind: free_port() for kind in [*LISTENERS, "http", "https", "peer"]} for _ in range(size)]
        self.processes: list[subprocess.Popen[bytes]] = []
        self.environment = {
            # A conda environment has its own Erlang.
            "PATH": f"{home}/../../bin:{os.environ['PATH']}",
            "HOME": str(folder),
            "LANG": "C.UTF-8",
            "ERL_EPMD_PORT": str(free_port()),
            "ERL_EPMD_ADDRESS": HOST,
            "ERL_FLAGS": "-kernel inet_dist_use_interface {127,0,0,1}",
            # With this the script becomes the node, so that the process id is the node's.
            "RUNNING_UNDER_SYSTEMD": "true",
        }
        for name in "CONF_ENV_FILE", "ENABLED_PLUGINS_FILE", "MNESIA_BASE", "LOG_BASE":
            self.environment[f"RABBITMQ_{name}"] = str(folder / name.lower())
        super().__init__(self.ports[0]["http"], self.ports[0]["amqp"])

    def start(self) -> None:
        quorate("certs", "--dir", self.folder, "ca").check_returncode()
        quorate("certs", "--dir", self.folder, "node", "rabbit", HOST).check_returncode()
        (self.folder / "enabled_plugins_file").write_text(PLUGINS)
        self.processes.append(subprocess.Popen(["epmd"], env=self.environment))
        for number in range(len(self.ports)):
            self._start_node(number)
        until(lambda: len(self.api("GET", "nodes")) == len(self.ports), "the cluster of RabbitMQ")

    def kill(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()

    def _start_node(self, number: int) -> None:
        ports = self.ports[number]
        lines = [f"{setting} = {HOST}:{ports[kind]}" for kind, setting in LISTENERS.items()]
        for kind, setting in ("http", "management.tcp"), ("https", "management.ssl"):
            lines += [f"{setting}.ip = {HOST}", f"{setting}.port = {ports[kind]}"]
        for key, file in ("cacertfile", "ca.pem"), ("certfile", "rabbit.pem"), ("keyfile", "rabbit.key"):
            lines += [f"{section}.{key} = {self.folder / file}" for section in ("ssl_options", "management.ssl")]
        lines += [f"stream.advertised_host = {HOST}", f"stream.advertised_tls_host = {HOST}"]
        lines += ["cluster_formation.peer_discovery_backend = classic_config"]
        lines += ["cluster_formation.classic_config.nodes.1 = old0@localhost"]
        config, output = self.folder / f"{number}.conf", self.folder / f"{number}.out"
        config.write_text("\n".join(lines) + "\n")
        environment = self.environment | {
            "RABBITMQ_NODENAME": f"old{number}@localhost",
            "RABBITMQ_DIST_PORT": str(ports["peer"]),
            "RABBITMQ_CONFIG_FILE": str(config),
        }
        with output.open("w") as log:
            command = [self.home / "sbin/rabbitmq-server"]
            node = subprocess.Popen(command, env=environment, cwd=self.folder, stdout=log, stderr=log)
        self.processes.append(node)
        until(lambda: node.poll() is not None or "completed with" in output.read_text(), output, 3 * TIMEOUT_S)
        assert node.poll() is None, output.read_text()[-2000:]
