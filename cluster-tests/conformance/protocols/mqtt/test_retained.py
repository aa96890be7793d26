"""Retained messages."""

from concurrent.futures import ThreadPoolExecutor

from client import payloads
from packets import NO_RETAINED, PUBLISH, RETAIN_AS_PUBLISHED, RETAINED_IF_NEW, Reason


def test_the_last_message_is_retained_on_all_nodes_until_an_empty_one(both):
    live, publisher = both.connect().subscribe("t"), both.connect(node=2)
    publisher.publish_all([("t", b"old"), ("t", b"new")], retain=True)
    publisher.publish("t", b"not retained")
    assert [both.retained("t", node) for node in (1, 2, 3)] == [{"t": b"new"}] * 3
    publisher.publish("t", b"", retain=True)
    assert both.retained() == {}
    messages = live.drain("t")
    assert payloads(messages) == [b"old", b"new", b"not retained", b""] and not any(one.retain for one in messages)


def test_a_retained_message_keeps_its_qos_and_properties(site):
    client = site.persistent("a")
    for qos in range(3):
        client.publish(f"t/{qos}", qos=qos, retain=True, ContentType="a/b")
    for granted in 2, 1, 0:
        client.subscribe("t/+", options=granted, SubscriptionIdentifier=9)
        messages = [client.receive() for _ in range(3)]
        assert {one.topic: one.qos for one in messages} == {f"t/{qos}": min(qos, granted) for qos in range(3)}
        assert messages[0].properties == {"ContentType": "a/b", "SubscriptionIdentifier": [9]}


def test_the_options_choose_retained_messages_and_their_flag(site):
    client = site.connect()
    client.publish("t", retain=True)
    for option, count in (RETAINED_IF_NEW, 1), (RETAINED_IF_NEW, 0), (0, 1), (NO_RETAINED | RETAIN_AS_PUBLISHED, 0):
        assert len(client.subscribe("t", options=1 | option).drain("t")) == count, option
    for retain in True, False:
        client.publish("t", retain=retain)
        assert client.receive().retain == retain


def test_thousands_are_found_by_wildcards(site):
    messages = {f"site/{number % 50}/device/{number}": b"%d" % number for number in range(3000)}
    site.connect().publish_all(list(messages.items()), retain=True)
    assert site.retained("site/#", 2) == messages
    assert len(site.retained("site/7/+/+", 3)) == 60
    assert list(site.retained("+/+/+/2959").values()) == [b"2959"]


def test_a_new_subscriber_misses_no_update_and_ends_with_the_last(site):
    publisher, last = site.connect(), 60
    subscribers = [site.connect(node=node) for node in [1, 2, 3] * 2]
    with ThreadPoolExecutor() as pool:
        updates = pool.submit(lambda: [publisher.publish("t", bytes([n]), retain=True) for n in range(last + 1)])
        for subscriber in subscribers:
            subscriber.subscribe("t")
    updates.result()
    for subscriber in subscribers:
        seen = list(b"".join(payloads(subscriber.drain("t"))))
        assert seen[-1] == last and set(seen) >= set(range(seen[0], last)), seen


def test_retained_messages_are_not_repeated_after_a_reconnection(site):
    site.connect().publish("t", retain=True)
    site.persistent("a").subscribe("t").expect(PUBLISH)
    assert site.resume("a", 2).drain("t") == []


def test_their_number_and_size_are_limited(tuned):
    client = tuned.connect()
    client.publish("a", bytes(6000), retain=True)
    assert client.try_publish("b", bytes(6000), retain=True) >= 0x80
    client.publish_all([("a", bytes(7000)), ("b", b"1"), ("c", b"1"), ("c", b"2")], retain=True)
    assert all(client.try_publish("d", qos=qos, retain=True) >= 0x80 for qos in (1, 2))
    client.publish_all([("a", b""), ("d", b"3")], retain=True)
    client.send_publish("e", qos=0, retain=True)
    client.closed(Reason.QUOTA_EXCEEDED)
    assert tuned.retained() == {"b": b"1", "c": b"2", "d": b"3"}
