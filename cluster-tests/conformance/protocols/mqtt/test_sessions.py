"""Takeover, persistent sessions, expiry and wills."""

import socket
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from client import payloads, topics
from harness import until
from packets import DISCONNECT, NO_LOCAL, PUBLISH, V311, Reason, will

QOS0, QOS1 = "mqtt-subscription-aqos0", "mqtt-subscription-aqos1"


def test_a_client_id_is_taken_over_on_any_node(both):
    old = both.connect("a").subscribe("t")
    for node in 1, 2, 3:
        new = both.connect("a", node).subscribe("t")
        old.closed(Reason.TAKEN_OVER)
        assert not new.connack.session_present and new.drain("t") == []
        old = new


def test_one_of_simultaneous_connections_keeps_the_session(site):
    site.persistent("a").subscribe("t").disconnect()
    with ThreadPoolExecutor(6) as pool:
        list(pool.map(lambda node: site.try_connect("a", node, clean=False, SessionExpiryInterval=600), [1, 2, 3] * 2))
    (owner,) = until(lambda: len(listed := site.connections()) <= 1 and listed, site.connections)
    (client,) = (one for one in site.clients[1:] if one.socket.getsockname()[1] == owner["peer_port"])
    assert client.drain("t") == []


def test_unacknowledged_deliveries_are_repeated_with_their_packet_ids(both):
    old = both.persistent("a").subscribe("t")
    both.connect().publish_all([("t", b"%d" % number) for number in range(5)])
    first = [old.expect(PUBLISH) for _ in range(5)]
    assert not any(message.dup for message in first)
    again = both.resume("a", 2).drain("t")
    assert [(one.id, one.payload, one.dup) for one in again] == [(one.id, one.payload, True) for one in first]
    old.closed(Reason.TAKEN_OVER)


def test_a_session_has_no_delivery_limit(site):
    site.persistent("a").subscribe("t").publish("t")
    for attempt in range(25):
        client = site.resume("a", attempt % 3 + 1)
        client.expect(PUBLISH)
        client.drop()


def test_a_session_collects_messages_until_a_clean_start(both):
    client, publisher = both.persistent("a").subscribe("t", "left"), both.connect(node=3)
    assert not client.connack.session_present
    client.disconnect()
    publisher.publish_all([("t", b"1"), ("left", b"2")])
    client = both.resume("a", 2)
    assert payloads(client.drain("t")) == [b"1", b"2"]
    client.unsubscribe("left")
    client.disconnect()
    publisher.publish_all([("left", b"3"), ("t", b"4")])
    assert both.resume("a", 3).expect(PUBLISH).payload == b"4"
    client = both.connect("a")
    publisher.publish("t")
    assert not client.connack.session_present and client.subscribe("end").drain("end") == []
    client.disconnect()
    assert not both.persistent("a").connack.session_present


def test_a_session_keeps_the_options_of_its_subscriptions(site):
    site.persistent("a").subscribe("t/+", options=2 | NO_LOCAL, SubscriptionIdentifier=7).disconnect()
    client = site.resume("a", 2)
    client.publish("t/own")
    site.connect().publish("t/other", qos=2)
    message = client.receive()
    assert (message.topic, message.qos, message.properties) == ("t/other", 2, {"SubscriptionIdentifier": [7]})


def test_packets_just_before_the_end_of_a_connection_take_effect(both):
    client = both.persistent("a")
    client.send_subscribe("t")
    client.send_publish("t", b"last", qos=0, retain=True)
    client.send(DISCONNECT)
    client.socket.shutdown(socket.SHUT_WR)
    client.closed()
    assert until(both.retained) == {"t": b"last"}
    both.resume("a", 2).drain("t")


def test_the_queues_of_a_session_have_its_lifetime(site):
    client = site.connect("a").subscribe("t", options=0).subscribe("u")
    queues = site.queues()
    assert queues[QOS0]["exclusive"] and queues[QOS1]["exclusive"]
    assert queues[QOS0]["arguments"].items() >= {"x-max-length": 100_000, "x-max-length-bytes": 64 << 20}.items()
    client.drop()
    until(lambda: site.queues().keys() == {"amq.state"}, site.queues)
    client = site.persistent("a").subscribe("t", options=0).subscribe("u")
    assert [queue["group_size"] for queue in site.queues().values()] == [3, 3, 3]
    client.disconnect(SessionExpiryInterval=0)
    until(lambda: site.queues().keys() == {"amq.state"}, site.queues)
    assert not site.persistent("a").connack.session_present


def test_a_session_that_is_resumed_without_an_expiry_delivers_and_ends(site):
    site.persistent("a").subscribe("t").disconnect()
    site.connect().publish("t", b"waited")
    client = site.resume("a", 2, expiry=0)
    assert client.receive().payload == b"waited"
    client.disconnect()
    assert not site.persistent("a").connack.session_present


def test_sessions_and_messages_expire(site):
    connected = site.persistent("connected", expiry=1).subscribe("u")
    site.persistent("extended", expiry=1).subscribe("t/+").disconnect(SessionExpiryInterval=600)
    for topic, seconds in ("t/short", 1), ("t/long", 600):
        connected.publish(topic, retain=True, MessageExpiryInterval=seconds)
    client, begin = site.persistent("a", expiry=2).subscribe("v"), time.monotonic()
    client.drop()
    until(lambda: QOS1 not in site.queues(), "the session's expiry")
    assert time.monotonic() - begin >= 2
    assert not site.persistent("a", 2).connack.session_present
    for client in site.resume("extended", 3), site.connect().subscribe("t/+"):
        message = client.receive()
        assert message.topic == "t/long" and 400 < message.properties["MessageExpiryInterval"] < 600
    assert list(site.retained()) == ["t/long"] and connected.drain("u") == []


def test_the_setting_limits_the_session_expiry(site, tuned):
    assert "SessionExpiryInterval" not in site.persistent("b", expiry=2**32 - 1).connack.properties
    assert tuned.persistent("b").connack.properties["SessionExpiryInterval"] == 1
    tuned.persistent("c").subscribe("t").disconnect(SessionExpiryInterval=999_999_999)
    tuned.version = V311
    tuned.persistent("a").subscribe("t").disconnect()
    until(lambda: tuned.queues().keys() == {"amq.state"}, tuned.queues)


def test_an_assigned_client_id_can_resume_its_session(site):
    first, second = (site.persistent("").connack.properties["AssignedClientIdentifier"] for _ in range(2))
    assert first != second
    site.resume(first, 2)


def test_a_will_follows_each_end_but_a_normal_disconnect(both):
    watcher = both.connect(node=2).subscribe("#")
    both.connect(will=will("normal")).disconnect()
    both.connect(will=will("dropped", retain=True)).drop()
    both.connect(will=will("error")).send(0)
    both.connect("a", will=will("taken"))
    both.connect("a", 3)
    assert {watcher.receive().topic for _ in range(3)} == {"dropped", "error", "taken"}
    assert watcher.drain("end") == []
    assert both.retained() == {"dropped": b"gone"}


def test_a_requested_will_has_its_properties_and_reaches_amqp(site):
    site.queue("wills", "amq.topic")
    properties = {"ContentType": "text/plain", "UserProperty": [("a", "1")], "CorrelationData": b"\xff"}
    watcher = site.connect(node=2).subscribe("#", options=2)
    site.connect(will=will(WillDelayInterval=0, **properties)).disconnect(Reason.WITH_WILL)
    message = watcher.receive()
    assert (message.qos, message.properties) == (1, properties)
    assert site.fetch("wills")[0][2] == b"gone"


def test_a_will_waits_for_its_delay_the_end_of_the_session_or_the_keep_alive(site):
    watcher, begin = site.connect(node=2).subscribe("#"), time.monotonic()
    site.persistent("a", will=will("cancelled", WillDelayInterval=1))
    site.resume("a", 3)
    silent = site.connect(keep_alive=1, will=will("silent"))
    site.persistent("b", will=will("delay", retain=True, WillDelayInterval=2)).drop()
    site.persistent("c", expiry=1, will=will("expiry", WillDelayInterval=600)).drop()
    site.persistent("d", will=will("clean", WillDelayInterval=600)).drop()
    site.connect("d")
    site.connect(will=will("no session", WillDelayInterval=600)).drop()
    earliest = {"silent": 1.5, "delay": 2, "expiry": 1, "clean": 0, "no session": 0}
    while earliest:
        assert earliest.pop(topic := watcher.receive().topic) <= time.monotonic() - begin, topic
    silent.closed(Reason.KEEP_ALIVE_TIMEOUT)
    assert topics(watcher.drain("end")) == [] and list(site.retained()) == ["delay"]


@pytest.mark.slow
def test_a_delayed_will_is_at_most_two_seconds_late(site):
    watcher, client = site.connect(node=2).subscribe("#"), site.persistent("a", will=will(WillDelayInterval=3))
    begin = time.monotonic()
    client.drop()
    watcher.receive()
    assert 3 <= time.monotonic() - begin <= 5


@pytest.mark.slow
def test_pings_keep_a_connection_open_beyond_the_timeout_for_connect(site):
    client, unlimited = site.connect(keep_alive=4), site.connect(keep_alive=0)
    with ThreadPoolExecutor() as pool:
        silent = pool.submit(site.open().closed)
        until(lambda: client.ping() or silent.done())
    silent.result()
    unlimited.ping()
