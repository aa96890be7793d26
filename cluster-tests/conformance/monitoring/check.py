"""Runs dashboard queries and alert rules in a real Prometheus that scrapes a running cluster."""

import argparse
import base64
import json
import math
import re
import shutil
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import partial
from pathlib import Path
from typing import Any

from harness import free_port, retry

HERE = Path(__file__).resolve().parent
MONITORING = HERE.parents[2] / "docs/monitoring"
# Limit for all checks together. Prometheus finds its targets after 5 s, and nodes sample their queues as often.
TIMEOUT_S = 60
# Panels and alerts without data in a healthy cluster without TLS and backups.
WITHOUT_DATA = (
    "quorate_certificate_expires_timestamp_seconds",
    "quorate_backup_last_timestamp_seconds",
    "quorate_backup_round_timestamp_seconds",
    "== 0",
)
IDENTITY = "* on(instance, job) group_left(rabbitmq_cluster, rabbitmq_node) rabbitmq_identity_info"
# The alerts that depend on the load of the machine, or on what earlier tests did.
MAY_BE_PENDING = {"QuorateDiskSlow", "QuorateDiskFills", "QuorateMemoryFills", "QuoratePublishesRefused"}
# The messages that wait in each kind of queue.
BACKLOG = {"stream": 5, "quorum": 3}

Check = Callable[[], None]


class Failed(Exception):
    """A check does not hold."""


def require(condition: object, message: object) -> None:
    if not condition:
        raise Failed(message)


def request(url: str, method: str = "GET", body: object = None, login: str | None = None) -> Any:
    """Returns the JSON of a response, or None if it has no body."""
    headers = {"Content-Type": "application/json"}
    if login:
        headers["Authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
    data = None if body is None else json.dumps(body).encode()
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    try:
        with opener.open(urllib.request.Request(url, data, headers, method=method), timeout=10) as response:
            return json.loads(response.read() or "null")
    except urllib.error.HTTPError as error:
        raise Failed(f"{error.code} {error.read().decode()[:200]}") from None


class Cluster:
    """The HTTP API of one node."""

    def __init__(self, address: str) -> None:
        self.address = address

    def api(self, path: str, method: str = "GET", body: object = None) -> Any:
        return request(f"http://{self.address}/api/{path}", method, body, "guest:guest")

    def ports(self, protocol: str) -> list[int]:
        """Returns each node's port for a protocol, in the order of the nodes."""
        nodes = self.api("nodes")
        ports = [[at["port"] for at in node.get("listeners", []) if at["protocol"] == protocol] for node in nodes]
        require(all(ports), f"not all nodes have reported a listener for {protocol}")
        return [first for first, *_ in ports]

    @contextmanager
    def backlog(self) -> Iterator[None]:
        """Keeps messages in a stream and in a queue."""
        for kind, count in BACKLOG.items():
            name = f"monitored-{kind}"
            self.api(f"queues/%2F/{name}", "PUT", {"durable": True, "arguments": {"x-queue-type": kind}})
            message = {"routing_key": name, "payload": "x", "payload_encoding": "string", "properties": {}}
            for _ in range(count):
                self.api("exchanges/%2F/amq.default/publish", "POST", message)
        try:
            yield
        finally:
            for kind in BACKLOG:
                self.api(f"queues/%2F/monitored-{kind}", "DELETE")


class Prometheus:
    """The HTTP API of a running Prometheus."""

    def __init__(self, port: int) -> None:
        self.url = f"http://127.0.0.1:{port}/api/v1"

    def query(self, expression: str) -> list[tuple[dict[str, str], float]]:
        """Returns the labels and value of each series, without those that are NaN."""
        result = request(f"{self.url}/query?{urllib.parse.urlencode({'query': expression})}")["data"]["result"]
        series = [(one["metric"], float(one["value"][1])) for one in result]
        return [(labels, value) for labels, value in series if not math.isnan(value)]

    def rules(self) -> list[dict[str, Any]]:
        return [rule for group in request(f"{self.url}/rules")["data"]["groups"] for rule in group["rules"]]


@contextmanager
def process(*command: str | Path, log: Path) -> Iterator[None]:
    with log.open("w") as output, subprocess.Popen(command, stdout=output, stderr=output) as running:
        try:
            yield
        finally:
            running.kill()


def configure(folder: Path, ports: list[int]) -> Path:
    """Writes the manual's configuration, with the cluster's addresses and shorter intervals."""
    text = (MONITORING / "prometheus.yaml").read_text().replace("15s", "1s")
    text = re.sub(r"# authorization: .*", "basic_auth: { username: guest, password: guest }", text)
    targets = json.dumps([f"127.0.0.1:{port}" for port in ports])
    (folder / "prometheus.yaml").write_text(re.sub(r"targets: .*", f"targets: {targets}", text))
    shutil.copy(MONITORING / "alerts.yaml", folder)
    return folder / "prometheus.yaml"


def own_panels(prometheus: Prometheus) -> Iterator[tuple[str, Check]]:
    def check(expressions: list[str]) -> None:
        for expression in expressions:
            for name, value in {"$job": "quorate", "$instance": ".*", "$__rate_interval": "1m"}.items():
                expression = expression.replace(name, value)
            has_data = prometheus.query(expression)
            require(has_data or any(part in expression for part in WITHOUT_DATA), f"no data for {expression}")

    for panel in json.loads((MONITORING / "dashboard.json").read_text())["panels"]:
        if expressions := [target["expr"] for target in panel.get("targets", [])]:
            yield f"dashboard: {panel['title']}", partial(check, expressions)


def rabbitmq_panels(prometheus: Prometheus, nodes: list[str]) -> Iterator[tuple[str, Check]]:
    def check(wanted: str, queries: list[str]) -> None:
        joined = [re.sub(r"<(.*?)>", rf"(\1 {IDENTITY})", query) for query in queries]
        shown = sorted(labels.get("rabbitmq_node", "") for query in joined for labels, _ in prometheus.query(query))
        if wanted == "some":
            shown = sorted(set(shown))
        require(shown == ([""] if wanted == "one" else nodes), f"it shows the series {shown}")

    for line in (HERE / "rabbitmq-panels.txt").read_text().splitlines():
        if line and not line.startswith("#"):
            title, wanted, *queries = line.split(" | ")
            yield f"RabbitMQ's dashboards: {title}", partial(check, wanted, queries)


def alerts(prometheus: Prometheus) -> Iterator[tuple[str, Check]]:
    def check(name: str) -> None:
        rule = next((rule for rule in prometheus.rules() if rule["name"] == name), {})
        require(rule.get("health") == "ok", f"not evaluated: {rule.get('lastError')}")
        require(rule["state"] == "inactive" or name in MAY_BE_PENDING, f"raised: {rule['alerts']}")
        # The left side of the first comparison outside parentheses is the value that the rule watches.
        sides = [rule["query"][: found.start()] for found in re.finditer(r" (?:[<>]|==) |$", rule["query"])]
        watched = next(side for side in sides if side.count("(") == side.count(")"))
        may_be_empty = any(part in watched for part in WITHOUT_DATA)
        require(prometheus.query(watched) or may_be_empty, f"no data for {watched}")

    for name in re.findall(r"- alert: (\w+)", (MONITORING / "alerts.yaml").read_text()):
        yield f"{name} has data and is quiet", partial(check, name)


def measurements(prometheus: Prometheus, cluster: Cluster) -> Iterator[tuple[str, Check]]:
    def holds(expression: str) -> None:
        require(prometheus.query(expression), f"not true: {expression}")

    def nodes() -> None:
        for node in cluster.api("nodes"):
            for field in ("io_sync_count", "sockets_total", "proc_used", "context_switches"):
                require(node.get(field), f"{node['name']} has no {field}")
            require(node["partitions"] == node["unreachable_nodes"] == [], f"{node['name']} misses nodes")
            memory = cluster.api(f"nodes/{node['name']}/memory")["memory"]
            for part in ("code", "quorum_queue_procs", "stream_queue_procs"):
                require(memory[part], f"{node['name']} has no memory in {part}")
        require(any(node["sockets_used"] for node in cluster.api("nodes")), "no sockets are used")

    ready, retained = "sum(quorate_messages_ready)", "sum(quorate_stream_messages)"
    backlog = f"{ready} >= {BACKLOG['quorum']} and {retained} >= {BACKLOG['stream']}"
    total = f"{ready} + {retained} == sum(rabbitmq_queue_messages_ready)"
    yield "the backlog that QuorateBacklogGrows watches has no streams", partial(holds, f"{backlog} and {total}")
    yield "/api/nodes reports measured values", nodes

    def overview() -> None:
        found = cluster.api("overview")
        require("messages_ready" in found.get("backlog", {}), "the queues are not counted yet")
        waiting, everything = found["backlog"]["messages_ready"], found["queue_totals"]["messages_ready"]
        require(BACKLOG["quorum"] <= waiting <= everything - BACKLOG["stream"], f"{waiting} of {everything} messages")

    yield "the backlog of /api/overview has no streams", overview


def eventually(check: Check, deadline: float) -> str | None:
    """Repeats a check until it holds. Returns its last error after the deadline."""
    try:
        retry(check, Failed, OSError, seconds=deadline - time.monotonic())
    except (Failed, OSError) as error:
        return " ".join(str(error).split())
    return None


def report(title: str, error: str | None) -> bool:
    print(f"ok - {title}" if error is None else f"not ok - {title}: {error}", flush=True)
    return error is None


def run(*command: str | Path) -> str | None:
    """Runs a program, and returns its output if it fails."""
    done = subprocess.run(command, cwd=MONITORING, capture_output=True, text=True, timeout=TIMEOUT_S)
    return " ".join((done.stdout + done.stderr).split()) if done.returncode else None


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--programs", type=Path, required=True, help="the folder with prometheus and promtool")
    parser.add_argument("--broker", type=Path, required=True, help="the quorate binary, which generates the load")
    parser.add_argument("--http", required=True, help="host:port of one node; all nodes must listen on 127.0.0.1")
    parser.add_argument("--port", type=int, help="the port for Prometheus; default: a free one")
    options = parser.parse_args()
    cluster, port = Cluster(options.http), options.port or free_port()
    prometheus, promtool = Prometheus(port), options.programs / "promtool"
    deadline = time.monotonic() + TIMEOUT_S

    def has_listeners() -> None:
        cluster.ports("http")

    if not report("all nodes report their listeners", eventually(has_listeners, deadline)):
        return 1
    uri = f"--uri=amqp://guest:guest@127.0.0.1:{cluster.ports('amqp')[0]}"
    with ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="quorate-prometheus-")))
        config = f"--config.file={configure(folder, cluster.ports('http'))}"
        flags = [config, f"--storage.tsdb.path={folder}/data", f"--web.listen-address=127.0.0.1:{port}"]
        stack.enter_context(process(options.programs / "prometheus", *flags, log=folder / "prometheus.log"))
        stack.enter_context(cluster.backlog())
        cluster.api("vhost-limits/%2F/max-exchanges", "PUT", {"value": 1_000_000})
        stack.callback(cluster.api, "vhost-limits/%2F/max-exchanges", "DELETE")
        load = ["perf", "run", uri, "--queue-pattern=monitored-%d", "--rate=20", f"--seconds={2 * TIMEOUT_S}"]
        stack.callback(cluster.api, "queues/%2F/monitored-0", "DELETE")
        stack.enter_context(process(options.broker, *load, log=folder / "load.log"))
        results = [
            report("promtool accepts the configuration", run(promtool, "check", "config", "prometheus.yaml")),
            report("alerts fire as alerts.test.yaml says", run(promtool, "test", "rules", "alerts.test.yaml")),
        ]
        nodes = sorted(node["name"] for node in cluster.api("nodes"))
        checks = [*own_panels(prometheus), *rabbitmq_panels(prometheus, nodes), *alerts(prometheus)]
        checks += measurements(prometheus, cluster)
        results += [report(title, eventually(check, deadline)) for title, check in checks]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
