"""Answers of the HTTP API that Terraform's provider, NServiceBus and monitoring agents rely on."""

import pytest

from harness import until
from sites import Site


def test_the_bindings_of_a_missing_object_are_an_empty_list(far):
    far.queue("q", "x")
    between = [f"{far.name}/e/{ends}" for ends in ("x/q/gone", "gone/q/q", "x/e/gone", "gone/e/x")]
    paths = [f"bindings/{ends}" for ends in [*between, "gone/e/x/q/q"]]
    paths += [f"exchanges/{far.name}/gone/bindings/{end}" for end in ("source", "destination")]
    assert [far.broker.request("GET", path) for path in paths] == [(200, [])] * len(paths)


def test_a_quorum_queue_without_a_delivery_limit_says_so(near):
    near.queue("q", queue_type="quorum", delivery_limit=-1)
    assert near.get("queues")[0]["delivery_limit"] == "unlimited"


@pytest.mark.slow
def test_idle_since_has_a_numeric_offset(near):
    near.queue("q")
    assert until(lambda: near.get("queues")[0].get("idle_since")).endswith("+00:00")


@pytest.fixture
def single_node(new_cluster):
    with new_cluster(1) as cluster:
        yield Site(cluster)


def test_a_federation_link_counts_its_messages(single_node, other):
    # Among several nodes, the link follows its queue's leader, and counts from zero there.
    near = single_node
    other.queue("q")
    other.send("q", range(3))
    near.queue("q")
    near.define("federation-upstream", uri=other.uri())
    policy = {"pattern": "^q$", "definition": {"federation-upstream-set": "all"}}
    near.broker.api("PUT", f"policies/{near.name}/federate", policy)
    assert near.numbers("q", 3) == [0, 1, 2]
    counts = {"publish": 3, "confirm": 3}
    until(lambda: near.get("federation-links")[0].get("local_channel", {}).get("message_stats") == counts)
