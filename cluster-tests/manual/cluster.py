"""The nodes that the manual's commands run against, inside the sandbox."""

import os
import shutil
import signal
import tempfile
from pathlib import Path

from harness import Node
from report import Failure, run, tail
from sandbox import NODE_MOUNTS

CONFIG = """
[node]
name = "node{number}"
data_dir = "{data}"
[listen]
amqp = "*:{amqp}"
amqps = "off"
http = "*:{http}"
https = "{https}"
peer = "10.0.0.{number}:25672"
stream = "off"
prometheus = "off"
[tls]
certificate = "{home}/certs/node1.pem"
key = "{home}/certs/node1.key"
[cluster]
name = "prod"
nodes = {nodes}
replace_after_ms = 3000
"""
# A server that a block starts shares the network with the cluster, so it needs other ports.
SPARE_HTTP = 15680
SPARE_PORTS = {
    "QUORATE_LISTEN_AMQP": "127.0.0.1:5680",
    "QUORATE_LISTEN_HTTP": f"127.0.0.1:{SPARE_HTTP}",
    "QUORATE_LISTEN_PEER": "127.0.0.1:25680",
}


class Server(Node):
    """A running node, with an empty log."""

    def __init__(self, command: list[str], http: int, environment: dict[str, str] | None = None) -> None:
        log = Path.home() / f"{http}.log"
        log.unlink(missing_ok=True)
        super().__init__(command, log, http, environment)

    def wait_ready(self) -> None:
        try:
            super().wait_ready()
        except AssertionError as error:
            raise Failure(tail(str(error))) from error

    def pause(self) -> None:
        """Stops the process, and returns when none of its threads runs."""
        self.send_signal(signal.SIGSTOP)
        os.waitpid(self.pid, os.WUNTRACED)


class Cluster:
    """Nodes with the client ports of the tutorial. Node 1 also has the paths of the package, and HTTPS."""

    def __init__(self, size: int) -> None:
        self.numbers = range(1, size + 1)
        self.nodes: dict[int, Server] = {}
        self.spare: Server | None = None
        run(["sh", "-ec", "quorate certs ca; quorate certs node node1 10.0.0.1"], Path.home())
        shutil.copy(Path.home() / "certs/ca.pem", ".")

    def found(self) -> None:
        """Starts a new, empty cluster in place of the running one."""
        self.kill(*self.nodes)
        # A page's settings may be valid only together with the flags of a node.
        unset = {name: value for name, value in os.environ.items() if not name.startswith("QUORATE_")}
        for number in self.numbers:
            shutil.rmtree(data_directory(number), ignore_errors=True)
            run(["quorate", "reset", "--config", "/dev/null", "--data-dir", data_directory(number)], None, unset)
        self.start(*self.numbers)

    def start(self, *numbers: int) -> None:
        nodes = [f"node{number}=10.0.0.{number}" for number in self.numbers]
        for number in numbers:
            config = Path("/etc/quorate") / ("quorate.toml" if number == 1 else f"node{number}.toml")
            ports = {"amqp": 5671 + number, "http": 15671 + number, "https": "*" if number == 1 else "off"}
            data = data_directory(number)
            config.write_text(CONFIG.format(number=number, data=data, home=Path.home(), nodes=nodes, **ports))
            self.nodes[number] = Server(["quorate", "server", "--config", str(config)], 15671 + number)
        for number in numbers:
            self.nodes[number].wait_ready()

    def kill(self, *numbers: int) -> None:
        for number in numbers:
            self.nodes.pop(number).end()

    def start_spare(self, command: str) -> None:
        """Runs a `quorate server` command as on a new machine, in place of the previous one."""
        if self.spare is not None:
            self.spare.end()
        script = f"{NODE_MOUNTS} && cd /var/lib && exec {command}"
        environment = {**os.environ, **SPARE_PORTS, "XDG_STATE_HOME": tempfile.mkdtemp(dir=Path.home())}
        self.spare = Server(["unshare", "--mount", "sh", "-c", script], SPARE_HTTP, environment)
        self.spare.wait_ready()


def data_directory(number: int) -> str:
    return "/var/lib/quorate" if number == 1 else f"/var/lib/quorate{number}"
