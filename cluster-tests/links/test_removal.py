"""The messages that wait for a link when it is stopped, deleted or replaced."""

import pytest

from harness import until


def logs(site):
    return "".join(log.read_text() for log in site.broker.folder.glob("*.log"))


@pytest.mark.parametrize("component", ["shovel", pytest.param("federation-upstream", marks=pytest.mark.slow)])
def test_a_link_that_is_deleted_and_defined_again_forwards_what_waited(near, far, component):
    def define():
        if component == "shovel":
            ends = {"src_uri": far.uri(), "dest_uri": near.local}
            near.define(component, src_exchange="amq.topic", src_exchange_key="#", dest_queue="out", **ends)
        else:
            near.federate("exchanges", "amq.topic", uri=far.uri(), queue_type="quorum")

    near.queue("out", "amq.topic", max_length=0, overflow="reject-publish")
    define()
    near.link()
    far.send("key", range(20), "amq.topic")
    near.link("blocked", pending=20)
    path = f"parameters/{component}/{near.name}/link"
    near.broker.api("DELETE", path)
    until(lambda: any("kept the queue" in line and near.name in line for line in logs(near).splitlines()))
    far.send("key", [20], "amq.topic")

    near.broker.api("DELETE", f"queues/{near.name}/out")
    near.queue("out", "amq.topic")
    define()
    assert set(near.numbers("out", 20)) == set(range(20))
    near.link(pending=0)
    near.broker.api("DELETE", path)
    until(lambda: not far.get("queues"))


def test_a_stopped_link_keeps_its_bindings_upstream(near, far):
    near.queue("out", "x")
    near.federate("exchanges", "x", uri=far.uri())
    near.link()
    (waiting,) = until(lambda: far.get("queues"))
    with near.channel() as channel:
        near.order("stop", "federation-upstream")
        channel.queue_unbind("out", "x", "#")
    until(lambda: not far.inspect(waiting["name"]).consumer_count)
    far.send("key", [1], "x")
    assert far.depth(waiting["name"]) == 1
    near.queue("out", "x")
    near.order("start", "federation-upstream")
    assert near.numbers("out", 1) == [1]


@pytest.mark.slow
def test_a_deleted_link_keeps_the_messages_that_wait_for_a_retry(near):
    retry = {"delayed-retry-type": "all", "delayed-retry-min": 600_000}
    near.broker.api("PUT", f"policies/{near.name}/retry", {"pattern": "", "definition": retry})
    near.queue("out", max_length=0, overflow="reject-publish")
    near.define("shovel", src_uri=near.local, src_exchange="amq.fanout", dest_uri=near.local, dest_queue="out")
    near.link()
    near.send("", range(20), "amq.fanout")
    near.link("blocked", pending=20)
    near.broker.api("DELETE", f"parameters/shovel/{near.name}/link")
    until(lambda: any("kept the queue" in line and near.name in line for line in logs(near).splitlines()))
    assert len(near.get("queues")) == 2


@pytest.mark.slow
def test_a_shovel_that_is_replaced_at_once_keeps_no_earlier_binding(near):
    def keys():
        return [binding["routing_key"] for binding in near.get("bindings") if binding["source"] == "amq.direct"]

    for key in "abcdef":
        near.broker.request("DELETE", f"parameters/shovel/{near.name}/link")
        ends = {"src_uri": near.local, "dest_uri": near.local}
        near.define("shovel", src_exchange="amq.direct", src_exchange_key=key, dest_queue="out", **ends)
        until(lambda key=key: keys() == [key], keys)
