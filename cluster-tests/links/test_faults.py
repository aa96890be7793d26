"""Nodes of either cluster are killed, and the network between them is cut, while a backlog is moved."""

import pytest

from harness import until
from proxy import Proxy

PREFETCH = 20
BATCH = 1500


class Load:
    """Publishes a backlog before each fault, so that messages are in flight when it comes."""

    def __init__(self, source, destination, exchange=""):
        self.source, self.destination, self.exchange = source, destination, exchange
        self.sent = self.faults = 0

    def before_fault(self):
        self.faults += 1
        while True:
            depth = self.destination.depth("out")
            self.source.send("in", range(self.sent, self.sent + BATCH), self.exchange)
            self.sent += BATCH
            until(lambda depth=depth: self.destination.depth("out") > depth)
            if self.destination.depth("out") < self.sent - BATCH // 4:
                return

    def await_recovery(self):
        until(lambda: self.destination.depth("out") >= self.sent - 4 * PREFETCH * self.faults)

    def check(self, doubles_per_fault):
        numbers = self.destination.numbers("out", self.sent)
        print(f"{self.sent} messages, {self.faults} faults, {len(numbers) - self.sent} doubles")
        assert set(numbers) == set(range(self.sent))
        assert len(numbers) - self.sent <= doubles_per_fault * self.faults


@pytest.mark.parametrize("kind", ["quorum", pytest.param("stream", marks=pytest.mark.slow)])
def test_inside_a_cluster_each_message_arrives_once(near, kind):
    cluster, load = near.broker, Load(near, near)
    near.queue("in", queue_type=kind)
    near.queue("out")
    near.define(
        "shovel", src_uri=near.local, src_queue="in", dest_uri=near.local, dest_queue="out", src_prefetch_count=PREFETCH
    )
    for is_power_loss in False, True:
        owner = near.link()["node"]
        load.before_fault()
        cluster.kill(*[] if is_power_loss else [owner])
        cluster.start()
    # A node that wakes up still believes that it owns the link, and sends what it holds.
    owner = near.link()["node"]
    load.before_fault()
    with cluster.paused(owner):
        until(lambda: near.depth("out") >= load.sent)
    near.link(pending=0)
    until(lambda: near.inspect("in").consumer_count == 1)
    load.check(0)


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["pull", "push", "stream", "exchange"])
def test_between_clusters_nothing_is_lost_and_a_fault_doubles_at_most_a_prefetch(near, other, kind):
    source, destination = (near, other) if kind == "push" else (other, near)
    network = Proxy(other.broker.amqp)
    uris = {near: near.local, other: other.uri(network.port) + "?heartbeat=2"}
    destination.queue("out", "x")
    if kind == "exchange":
        near.federate("exchanges", "x", uri=uris[other], prefetch_count=PREFETCH)
    else:
        source.queue("in", queue_type="stream" if kind == "stream" else "quorum")
        near.define(
            "shovel",
            src_uri=uris[source],
            src_queue="in",
            dest_uri=uris[destination],
            dest_queue="out",
            src_prefetch_count=PREFETCH,
        )
    load = Load(source, destination, "x" if kind == "exchange" else "")

    owner = near.link()["node"]
    load.before_fault()
    near.broker.kill(owner)
    load.await_recovery()
    near.broker.start()

    load.before_fault()
    other.broker.kill("n1")
    network.reset(other.broker.amqp)
    load.await_recovery()
    other.broker.start()

    load.before_fault()
    network.cut()
    near.link("failed")
    network.reset()
    near.link(pending=0)
    load.check(PREFETCH)
