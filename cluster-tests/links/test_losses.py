"""The cases in which a shovel of RabbitMQ loses or doubles messages although it waits for confirms."""

from harness import until
from proxy import Proxy

ALL = list(range(100))
# One redelivery that counts is enough to drop a message.
STRICT = {"queue_type": "quorum", "delivery_limit": 0}


def test_a_full_destination_uses_up_no_delivery_limit(way):
    way.source.queue("in", **STRICT)
    way.destination.queue("out", queue_type="classic", max_length=10, overflow="reject-publish")
    way.source.send("in", ALL)
    way.start()
    way.near.link("blocked", pending=90)
    assert sorted(way.destination.numbers("out", 100)) == ALL


def test_a_message_with_a_foreign_user_id_is_named_and_held(way):
    way.source.queue("in", **STRICT)
    way.destination.queue("out")
    way.source.send("in", [0], user_id="guest", message_id="culprit")
    way.source.send("in", ALL[1:])
    way.near.tag_user("policymaker")
    way.start(way.near.login)
    assert "user_id" in way.near.link("failed", "message-id 'culprit'")["reason"]
    way.destination.tag_user("policymaker,impersonator")
    received = sorted(way.destination.take("out", 100), key=lambda message: message.number)
    assert [message.number for message in received] == ALL
    # A message that Quorate converts from AMQP 1.0 shows only its own sender's user id.
    assert way.protocol == "amqp10" or received[0].properties.user_id == "guest"


def test_a_deleted_destination_is_waited_for(way):
    way.source.queue("in", **STRICT)
    way.destination.queue("out")
    way.start(dest_predeclared=True)
    way.near.link()
    way.destination.broker.api("DELETE", f"queues/{way.destination.name}/out")
    way.source.send("in", ALL)
    way.near.link("failed", pending=100)
    way.destination.queue("out")
    assert sorted(way.destination.numbers("out", 100)) == ALL


def test_a_deleted_destination_is_declared_again(way091):
    way091.start()
    way091.near.link()
    way091.destination.broker.api("DELETE", f"queues/{way091.destination.name}/out")
    way091.source.send("in", ALL)
    way091.near.link(forwarded=100)
    assert way091.destination.numbers("out", 100) == ALL


def test_a_message_without_a_binding_is_named_and_held(way091):
    way091.source.queue("in", "before", **STRICT)
    way091.destination.queue("out", "after", "bound")
    way091.source.send("unbound", [0], "before")
    way091.source.send("bound", ALL[1:], "before")
    way091.start(dest_exchange="after")
    way091.near.link("failed", "routing key 'unbound'")
    way091.destination.queue("out", "after", "unbound")
    assert sorted(way091.destination.numbers("out", 100)) == ALL


def test_messages_of_an_exchange_wait_while_the_shovel_is_down_or_changed(way091):
    source, near = way091.source, way091.near
    source.queue("other", "x")
    way091.start(src_exchange="x", src_exchange_key="old")
    near.link()
    near.order("stop")
    (own,) = (queue["name"] for queue in source.get("queues") if queue["name"].startswith("shovel: link -> "))
    until(lambda: not source.inspect(own).consumer_count)
    source.send("old", ALL, "x")
    way091.start(src_exchange="x", src_exchange_key="new")
    assert way091.destination.numbers("out", 100) == ALL
    assert {one["routing_key"] for one in source.get("bindings") if one["source"] == "x"} == {"#", "new"}
    near.broker.api("DELETE", f"shovels/vhost/{near.name}/link")
    until(lambda: own not in [queue["name"] for queue in source.get("queues")])


def test_an_edited_upstream_keeps_its_backlog(near, far):
    network = Proxy(far.broker.amqp)
    near.queue("out", "x")
    near.federate("exchanges", "x", uri=far.uri(network.port))
    near.link()
    network.cut()
    far.send("key", ALL, "x")
    near.define("federation-upstream", uri=far.uri(), prefetch_count=7, message_ttl=3_600_000)
    assert sorted(near.numbers("out", 100)) == ALL


def test_cc_is_not_routed_again(way):
    way.source.queue("in")
    way.source.send("in", ALL, headers={"CC": ["copy"]})
    way.destination.queue("out")
    way.destination.queue("copy")
    way.start()
    received = way.destination.take("out", 100)
    assert ([message.number for message in received], way.destination.depth("copy")) == (ALL, 0)
    assert received[0].properties.headers["CC" if way.destination is way.near else "x-original-cc"] == ["copy"]


def test_a_stream_is_read_from_its_start_and_resumed(way):
    way.source.queue("in", queue_type="stream")
    way.destination.queue("out")
    way.source.send("in", ALL[:50])
    way.start(src_prefetch_count=20)
    way.near.link(forwarded=50)
    way.near.broker.api("DELETE", f"shovels/vhost/{way.near.name}/link/restart")
    way.near.link(forwarded=0)
    way.source.send("in", ALL[50:])
    assert way.destination.numbers("out", 100) == ALL


def test_queue_length_moves_all_that_was_there_and_no_more(way091):
    way091.source.queue("in")
    way091.destination.queue("out", queue_type="classic", max_length=500, overflow="reject-publish")
    way091.source.send("in", range(2500))
    way091.start(src_delete_after="queue-length")
    way091.near.link("blocked")
    way091.source.send("in", [2500])
    assert sorted(way091.destination.numbers("out", 2500)) == list(range(2500))
    until(lambda: not way091.near.get("parameters/shovel"))
    assert way091.source.numbers("in", 1) == [2500]


def test_queue_length_copies_a_stream_whose_length_is_reported_late(near, far):
    far.queue("in", queue_type="stream")
    far.send("in", ALL)
    ends = {"src_uri": far.uri(), "src_queue": "in", "dest_uri": near.local, "dest_queue": "out"}
    near.define("shovel", src_delete_after="queue-length", **ends)
    until(lambda: not near.get("parameters/shovel"))
    assert near.numbers("out", len(ALL)) == ALL


def test_a_lost_source_is_not_read_again_while_nothing_can_pass(near, far):
    network = Proxy(far.broker.amqp)
    far.queue("in", queue_type="quorum", delivery_limit=1)
    near.queue("out", max_length=1, overflow="reject-publish")
    far.send("in", ALL)
    near.define("shovel", src_uri=far.uri(network.port), src_queue="in", dest_uri=near.local, dest_queue="out")
    for _ in range(2):
        near.link("blocked")
        network.reset()
        near.link("failed", "source")
    assert set(near.numbers("out", 100)) == set(ALL)


def test_a_full_queue_behind_an_exchange_causes_no_copies_in_the_others(near, far):
    near.queue("full", "x", max_length=10, overflow="reject-publish")
    near.queue("free", "x")
    near.federate("exchanges", "x", uri=far.uri())
    near.link()
    far.send("key", ALL, "x")
    near.link("blocked", pending=90)
    assert (sorted(near.numbers("full", 100)), sorted(near.numbers("free", 100))) == (ALL, ALL)
