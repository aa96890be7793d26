"""Reads and compares the Prometheus metrics of two clusters."""

import contextlib
import http.client
import re
from collections import Counter
from collections.abc import Iterable, Iterator

from brokers import GUEST, Broker, Cluster
from differential.compare import Difference
from harness import HOST, TIMEOUT_S


class Scrape:
    """One page of all nodes: the types of the metrics with samples, and the sums of the comparable ones."""

    def __init__(self, ports: Iterable[int], path: str, vhost: str) -> None:
        self.types: dict[str, str] = {}
        self.samples: Counter[tuple[str, str]] = Counter()
        for port in ports:
            with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=TIMEOUT_S)) as connection:
                connection.request("GET", path, headers=GUEST)
                response = connection.getresponse()
                assert response.status == 200, path
                self._add(response.read().decode(), vhost)

    def _add(self, page: str, vhost: str) -> None:
        types = dict(re.findall(r"^# TYPE (\w+) (\w+)", page, re.MULTILINE))
        for name, labels, value in re.findall(r"^(rabbitmq_\w+)(?:\{(.*)\})? (\S+)$", page, re.MULTILINE):
            self.types[name] = types.get(name, "histogram")
            pairs = sorted(re.findall(r'\w+="[^"]*"', labels))
            is_global = name.startswith("rabbitmq_global_messages") and 'protocol="amqp091"' in pairs
            if is_global or f'vhost="{vhost}"' in pairs:
                self.samples[name, ",".join(pairs)] += round(float(value))


def of_scrapes(route: str, theirs: Scrape, ours: Scrape) -> Iterator[Difference]:
    for name, kind in theirs.types.items():
        if name not in ours.types:
            yield Difference(route, "missing", _short(name), kind, None)
        elif kind not in ("untyped", ours.types[name]):
            yield Difference(route, "type", _short(name), kind, ours.types[name])
    for sample, value in theirs.samples.items():
        name, labels = sample
        if name in ours.types and ours.samples[sample] != value:
            yield Difference(route, "value", _short(name), f"{labels} {value}", ours.samples.get(sample))


def _short(name: str) -> str:
    return name.removeprefix("rabbitmq_").removeprefix("detailed_")


def ports_of(broker: Broker) -> list[int]:
    """Returns the port at which each node serves its metrics."""
    if isinstance(broker, Cluster):
        return [ports["http"] for ports in broker.ports.values()]
    ports = [one["port"] for one in broker.api("GET", "overview")["listeners"] if one["protocol"] == "http/prometheus"]
    assert ports, "enable the plugin rabbitmq_prometheus"
    return ports
