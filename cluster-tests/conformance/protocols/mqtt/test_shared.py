"""Shared subscriptions."""

from client import payloads
from harness import until
from packets import PUBLISH

FILTER, QUEUE = "$share/g/t/+", "mqtt-share-g/t/+"


def test_each_group_gets_each_message_once(both):
    members, other = [both.connect(node=node).subscribe(FILTER) for node in (1, 2, 3)], both.connect()
    other.publish("u", retain=True)
    assert other.try_subscribe("$share/h/#", options=2) == [1]
    sent = [bytes([number]) for number in range(30)]
    other.publish_all([("t/1", payload) for payload in sent])
    assert sorted(member.receive().payload for member in members for _ in range(10)) == sent
    assert payloads(other.drain("end")) == sent
    assert both.queues()[QUEUE]["group_size"] == 3


def test_an_unacknowledged_message_goes_to_another_member(both):
    first = both.persistent("a").subscribe(FILTER)
    first.publish("t/1", b"work")
    first.expect(PUBLISH)
    second = both.connect(node=2).subscribe(FILTER, options=0)
    first.drop()
    message = second.receive()
    assert (message.payload, message.qos, message.dup) == (b"work", 0, False)


def test_the_queue_waits_for_a_persistent_member(site):
    site.persistent("a").subscribe(FILTER).disconnect()
    site.connect().subscribe(FILTER).disconnect()
    site.connect().publish("t/1", b"waited")
    assert site.resume("a", 2).receive().payload == b"waited"


def test_the_queue_is_deleted_after_its_last_member(site):
    leaving, staying = site.persistent("a").subscribe(FILTER), site.persistent("b", 2, expiry=1).subscribe(FILTER)
    assert leaving.unsubscribe(FILTER) == [0]
    site.resume("a", 3).publish_all([("t/1", b"x")] * 4)
    assert len(staying.drain("t/1")) == 4
    staying.drop()
    until(lambda: QUEUE not in site.queues(), "the queue's deletion")


def test_a_member_can_join_while_the_queue_is_being_deleted(site):
    for node in [1, 2, 3] * 2:
        client = site.connect(node=node).subscribe(FILTER)
        assert client.unsubscribe(FILTER) == [0]
        client.subscribe(FILTER).drain("t/1")
        client.disconnect()
