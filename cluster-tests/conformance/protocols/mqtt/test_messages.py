"""Topics, properties and sizes, among MQTT clients and to and from AMQP."""

import random

import pika
import pytest

from client import payloads, topics
from packets import NO_LOCAL, PUBLISH, V311, Reason, varint

TOPICS = ["a", "a/", "/a", "/", "a/b", "a.b", "a/*", "a//b", "$a/b", "ä ö/b"]
MATCHES = {
    "#": [topic for topic in TOPICS if topic != "$a/b"],
    "+": ["a", "a.b"],
    "+/+": ["a/", "/a", "/", "a/b", "a/*", "ä ö/b"],
    "/#": ["/a", "/"],
    "a/#": ["a", "a/", "a/b", "a/*", "a//b"],
    "a/+/b": ["a//b"],
    "a/*": ["a/*"],
    "a.b": ["a.b"],
    "$a/+": ["$a/b"],
    "A": [],
}
PROPERTIES = {
    "PayloadFormatIndicator": 1,
    "ContentType": "text/plain",
    "ResponseTopic": "answers/1",
    "CorrelationData": b"request-1",
    "UserProperty": [("b", "1"), ("a", "2"), ("b", "3")],
}


def test_filters_match_live_and_retained_messages_alike(site):
    subscribers = {topic_filter: site.connect(node=2).subscribe(topic_filter, "end") for topic_filter in MATCHES}
    site.connect().publish_all([(topic, b"x") for topic in TOPICS], retain=True)
    for topic_filter, expected in MATCHES.items():
        assert topics(subscribers[topic_filter].drain("end")) == expected, topic_filter
        assert site.retained(topic_filter).keys() == set(expected), topic_filter


def test_topics_and_routing_keys_are_translated(site):
    site.queue("all", "amq.topic")
    keys = {"fw.v1/2": "fw/v1.2", "a.+": "a/*", "a*b": "a*b"}
    site.connect().publish_all([(topic, b"x") for topic in keys.values()])
    assert [method.routing_key for method, _, _ in site.fetch("all", len(keys))] == list(keys)
    client = site.connect().subscribe("#")
    for key, topic in (keys | {"": "_", "a#.b+c\0": "a_/b_c_"}).items():
        site.send(key, [1], "amq.topic")
        assert client.receive().topic == topic


def test_properties_reach_mqtt_5_queues_and_streams(site):
    site.queue("queue", "amq.topic")
    site.queue("stream", "amq.topic", queue_type="stream")
    client, site.version = site.connect().subscribe("t"), V311
    old = site.connect(node=2).subscribe("t")
    client.publish("t", b"text", **PROPERTIES)
    assert client.receive().properties == PROPERTIES and old.receive().payload == b"text"
    for _, got, body in site.fetch("queue") + site.fetch("stream", **{"x-stream-offset": "first"}):
        assert (body, got.content_type, got.correlation_id, got.delivery_mode) == (
            b"text",
            "text/plain",
            "request-1",
            2,
        )
        assert (got.headers["a"], got.headers["x-reply-to-topic"]) == ("2", "answers.1")


def test_properties_come_from_amqp(site):
    client = site.connect().subscribe("t")
    sent = pika.BasicProperties(
        "a/b", headers={"k": "v", "x-reply-to-topic": "r.1"}, correlation_id="c", delivery_mode=2
    )
    with site.channel() as channel:
        channel.basic_publish("amq.topic", "t", b"x", sent)
    message = client.receive()
    expected = {"ContentType": "a/b", "ResponseTopic": "r/1", "CorrelationData": b"c", "UserProperty": [("k", "v")]}
    assert (message.qos, message.properties) == (1, expected)


def test_overlapping_subscriptions_give_one_copy_for_each_queue(site):
    client = site.connect()
    for qos, topic_filter in enumerate(["t/+", "t/1", "t/1/#"]):
        client.send_subscribe(topic_filter, options=qos, SubscriptionIdentifier=qos + 1)
    client.publish("t/1", qos=2)
    copies = client.receive(), client.receive()
    assert {one.qos: sorted(one.properties["SubscriptionIdentifier"]) for one in copies} == {0: [1], 2: [2, 3]}
    assert client.drain("t/1/end") == []


def test_a_subscription_is_replaced_by_one_with_the_same_filter(site):
    client = site.connect(ReceiveMaximum=1).subscribe("t", options=0).subscribe("t", options=1 | NO_LOCAL)
    client.publish_all([("t", b"own")] * 3)
    assert client.drain("t", site.connect()) == []
    assert len([binding for binding in site.get("bindings") if binding["source"]]) == 1


def test_topic_aliases_work_in_both_directions_up_to_their_limit(tuned):
    client = tuned.connect(TopicAliasMaximum=10).subscribe("#")
    assert client.connack.properties["TopicAliasMaximum"] == 2
    for topic in "a", "", "b", "c", "":
        client.publish(topic, TopicAlias=2)
    got = [(message.topic, message.properties.get("TopicAlias")) for message in client.drain("end")]
    assert got == [("a", 1), ("", 1), ("b", 2), ("c", None), ("c", None)]
    client.send_publish("a", TopicAlias=3)
    client.closed(Reason.BAD_ALIAS)


def test_a_message_above_the_clients_maximum_is_skipped(site):
    client = site.connect("a", MaximumPacketSize=64, ReceiveMaximum=1).subscribe("t")
    client.publish_all([("t", bytes(57)), ("t", bytes(56))])
    assert payloads(client.drain("t")) == [bytes(56)]


def test_payloads_around_each_width_of_the_length_arrive_unchanged(both):
    subscriber, publisher = both.persistent("a", 2).subscribe("t"), both.connect()
    for size in 0, 1, 121, 122, 123, 16377, 16378, 16379, 1 << 21:
        publisher.publish("t", payload := random.Random(size).randbytes(size))
        assert subscriber.receive().payload == payload, size


@pytest.mark.parametrize(("where", "limit"), [("site", 16 << 20), ("tuned", 65536)])
def test_the_largest_packet_arrives_and_a_larger_one_is_refused(request, where, limit):
    site = request.getfixturevalue(where)
    client, length = site.connect().subscribe("t"), limit - 1 - len(varint(limit))
    assert client.connack.properties["MaximumPacketSize"] == limit
    payload, retain = random.Random(1).randbytes(length - 6), where == "site"
    client.publish("t", payload, retain=retain)
    arrived = [client.receive().payload, *site.retained().values()]
    assert [one == payload for one in arrived] == [True] * (1 + retain)
    client.socket.sendall(bytes([PUBLISH << 4]) + varint(length + 1))
    client.closed(Reason.TOO_LARGE)


def test_the_largest_properties_arrive_and_do_not_stop_amqp(site):
    site.queue("all", "amq.topic")
    client, pairs = site.connect().subscribe("t"), [(name, "v" * 65530) for name in "ab"]
    client.publish("t", UserProperty=pairs)
    assert client.receive().properties == {"UserProperty": pairs} and site.fetch("all")[0][2] == b"x"
    client.send_publish("t", UserProperty=pairs, ContentType="")
    client.closed(Reason.TOO_LARGE)
