"""Acknowledgements, flow control, and exchanges at QoS 2 that are finished on another node."""

import pytest

from client import payloads
from packets import PUBACK, PUBCOMP, PUBLISH, PUBREC, PUBREL, V5, V311, Reason, u16


def test_a_delivery_has_the_lower_qos_of_message_and_subscription(both):
    subscribers, publisher = (
        [both.connect(node=qos + 1).subscribe("t", options=qos) for qos in range(3)],
        both.connect(),
    )
    for qos in range(3):
        publisher.publish("t", qos=qos)
        assert [one.receive().qos for one in subscribers] == [0, min(qos, 1), qos]


def test_answers_report_what_was_not_found(site):
    client = site.connect().subscribe("u")
    assert [client.try_publish("t", qos=qos) for qos in (1, 2)] == [Reason.NO_SUBSCRIBERS] * 2
    assert client.release(99) == Reason.UNKNOWN_PACKET_ID
    assert client.unsubscribe("t", "u") == [Reason.NO_SUBSCRIPTION, 0]


@pytest.mark.parametrize("qos", [1, 2])
def test_a_message_that_a_queue_has_rejected_can_be_sent_again(both, qos):
    both.queue("full", "amq.topic", max_length=1, overflow="reject-publish")
    client = both.persistent("a")
    client.publish("t")
    number, answer = client.send_publish("t", b"second", qos), PUBACK if qos == 1 else PUBREC
    if both.version == V5:
        assert client.expect(answer).reason >= 0x80
    else:
        client.closed()
        assert not client.unread[answer]
        client = both.resume("a", 2)
    with both.channel() as channel:
        channel.queue_purge("full")
    client.publish("t", b"second", qos, again=number)
    assert both.depth("full") == 1


@pytest.mark.parametrize("end", ["drop", "takeover"])
@pytest.mark.parametrize("step", ["publish", "routed", "pubrec", "pubrel", "pubcomp"])
def test_an_interrupted_publish_at_qos_2_arrives_once(both, step, end):
    subscribers = both.persistent("s", 3).subscribe("t"), both.connect(node=3).subscribe("t")
    old, is_released = both.persistent("a"), step in ("pubrel", "pubcomp")
    number = old.send_publish("t", b"once", 2)
    if step == "routed":
        subscribers[0].unread[PUBLISH].append(subscribers[0].expect(PUBLISH))
    elif step != "publish":
        old.expect(PUBREC)
    if is_released:
        old.send(PUBREL, u16(number))
    if step == "pubcomp":
        old.expect(PUBCOMP)
    if end == "drop":
        old.drop()
    new = both.resume("a", 2)
    if is_released:
        new.release(number)
    else:
        new.publish("t", b"once", 2, again=number)
    assert new.send_publish("t", b"same id", 2) == number
    for subscriber in subscribers:
        assert payloads(subscriber.drain("t", new)) == [b"once", b"same id"]


@pytest.mark.parametrize("end", ["drop", "takeover"])
@pytest.mark.parametrize("step", ["publish", "pubrec", "pubrel", "pubcomp"])
def test_an_interrupted_delivery_at_qos_2_arrives_once(both, step, end):
    old = both.persistent("a").subscribe("t", options=2)
    both.connect(node=3).publish("t", b"once", 2)
    number = old.expect(PUBLISH).id
    if step != "publish":
        old.send(PUBREC, u16(number))
    if step in ("pubrel", "pubcomp"):
        old.expect(PUBREL)
    if step == "pubcomp":
        old.send(PUBCOMP, u16(number))
    if end == "drop":
        old.drop()
    new = both.resume("a", 2)
    repeated = new.drain("t") + list(new.unread[PUBREL])
    publish, release = [(PUBLISH, number, True)], [(PUBREL, number, False)]
    # The server may not have read the client's last packet.
    allowed = {"publish": [publish], "pubrec": [publish, release], "pubrel": [release], "pubcomp": [release, []]}
    assert [(packet.kind, packet.id, packet.dup) for packet in repeated] in allowed[step]


def test_a_repeated_publish_is_recognized_without_a_persistent_session(both):
    client = both.connect().subscribe("t")
    number = client.send_publish("t", qos=2)
    client.send_publish("t", qos=2, again=number)
    assert [client.expect(PUBREC).id for _ in range(2)] == [number] * 2
    assert len(client.drain("t")) == 1


def test_a_delivery_that_the_client_refuses_is_finished(site):
    client = site.persistent("a", ReceiveMaximum=1).subscribe("t", options=2)
    for qos, answer in (1, PUBACK), (2, PUBREC):
        client.publish("t", qos=qos)
        client.send(answer, u16(client.expect(PUBLISH).id), bytes([Reason.UNSPECIFIED]))
    assert client.drain("t") == [] and not client.unread[PUBREL]


@pytest.mark.parametrize(("where", "asked", "window"), [("site", 2, 2), ("site", 1000, 128), ("tuned", 1000, 3)])
def test_unacknowledged_deliveries_are_limited(request, where, asked, window):
    site = request.getfixturevalue(where)
    client = site.connect("a", ReceiveMaximum=asked).subscribe("t", "$share/g/u")
    client.publish_all([("t", b"x"), ("u", b"x")] * (window + 1))
    held = [client.expect(PUBLISH) for _ in range(window)]
    client.ping()
    assert not client.unread[PUBLISH]
    client.acknowledge(held[0])
    for _ in range(window + 2):
        client.receive()


def test_only_mqtt_5_limits_unreleased_publishes(both):
    client = both.persistent("a")
    numbers = [client.send_publish("t", qos=2) for _ in range(1024)]
    assert [client.expect(PUBREC).id for _ in numbers] == numbers
    client.send_publish("t", qos=2)
    if both.version == V311:
        client.expect(PUBREC)
    else:
        assert client.connack.properties["ReceiveMaximum"] == 1024
        client.closed(Reason.RECEIVE_MAXIMUM_EXCEEDED)
