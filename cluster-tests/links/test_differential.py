"""The HTTP API and the metrics answer as those of RabbitMQ 4 do, except as differential/accepted.toml lists.

DIFFERENTIAL_SEEDS, such as "7,8", chooses other sequences.
"""

import contextlib
import os
import uuid

import pika
import pytest

from brokers import rabbitmq
from differential import compare, metrics, sequence
from differential.traffic import Traffic
from harness import HOST, until

pytestmark = pytest.mark.slow
SEEDS = [int(seed) for seed in os.environ.get("DIFFERENTIAL_SEEDS", "1,2,3").split(",")]
DOCUMENTS = [
    "overview",
    "whoami",
    "nodes/{node}",
    "vhosts/{vhost}",
    "vhosts/{vhost}/connections",
    "vhosts/{vhost}/channels",
    "consumers/{vhost}",
    "queues/{vhost}",
    "queues/{vhost}/classic",
    "queues/{vhost}/quorum",
    "exchanges/{vhost}",
    "exchanges/{vhost}/x",
]
PAGES = ["/metrics", "/metrics/per-object", "/metrics/detailed?family=queue_coarse_metrics&family=queue_metrics"]


@pytest.fixture(scope="module")
def brokers(new_cluster):
    if "RABBITMQ_HTTP" not in os.environ:
        pytest.skip("needs RABBITMQ_HTTP")
    theirs = rabbitmq(os.environ["RABBITMQ_HTTP"])
    if not theirs.api("GET", "overview")["rabbitmq_version"].startswith("4."):
        pytest.skip("needs RabbitMQ 4")
    with new_cluster(3) as ours:
        yield theirs, ours


@pytest.fixture
def name(brokers):
    name = "same-" + uuid.uuid4().hex[:8]
    yield name
    for broker in brokers:
        for kind in "vhosts", "users", "global-parameters":
            broker.request("DELETE", f"{kind}/{name}")


@pytest.mark.parametrize("seed", SEEDS)
def test_requests_get_the_same_answers(brokers, name, seed):
    for step, request in enumerate(sequence.requests(seed, name, 1000)):
        answers = [broker.request(request.method, request.path, request.body) for broker in brokers]
        found = compare.unexpected(compare.of_answers(f"{request.method} {request.route}", *answers))
        assert not found, "\n".join([f"step {step}: {request}", *found])


class Observer:
    """Reads the statistics of one broker. Its metrics count from the moment when the observer was created."""

    def __init__(self, broker, vhost):
        self.broker = broker
        self.vhost = vhost
        self.node = broker.api("GET", "overview")["node"]
        self.ports = metrics.ports_of(broker)
        self.before = {page: metrics.Scrape(self.ports, page, vhost) for page in PAGES}

    def document(self, route):
        return self.broker.request("GET", route.format(vhost=self.vhost, node=self.node))

    def scrape(self, page):
        scrape = metrics.Scrape(self.ports, page, self.vhost)
        scrape.samples.subtract(self.before[page].samples)
        return scrape


def differences(theirs, ours):
    found = []
    for route in DOCUMENTS:
        found += compare.of_answers(f"GET {route}", theirs.document(route), ours.document(route))
    for page in PAGES:
        found += metrics.of_scrapes(f"GET {page}", theirs.scrape(page), ours.scrape(page))
    return compare.unexpected(found)


@pytest.mark.parametrize("seed", SEEDS)
def test_traffic_gives_the_same_statistics(brokers, name, seed):
    theirs, ours = (Observer(broker, name) for broker in brokers)
    with contextlib.ExitStack() as connections:
        for broker in brokers:
            broker.api("PUT", f"vhosts/{name}", {})
            parameters = pika.ConnectionParameters(HOST, broker.amqp, name, heartbeat=0)
            traffic = Traffic(connections.enter_context(pika.BlockingConnection(parameters)).channel(), seed)
            traffic.run(150)
            traffic.hold(3)
        # Until RabbitMQ has sampled a queue, it lacks the fields that are to be compared.
        until(
            lambda: [queue.get("messages_unacknowledged") for queue in theirs.document("queues/{vhost}")[1]] == [3, 3]
        )
        until(lambda: not differences(theirs, ours), lambda: "\n".join(differences(theirs, ours)), seconds=60)
