"""Clients that wait for no answer, not even before they close their sockets, as those of Eclipse Paho's suite do."""

from harness import until
from packets import PUBREC, PUBREL, Reason, u16


def test_a_publish_reaches_the_subscription_just_before_it(both):
    client = both.connect()
    client.send_subscribe("t", options=2)
    for qos in range(3):
        client.send_publish("t", qos=qos)
    assert [client.receive().qos for _ in range(3)] == [0, 1, 2]


def test_messages_are_retained_for_a_client_that_has_left(both):
    client = both.connect()
    for topic in "abc":
        client.send_publish(topic, qos=0, retain=True)
    client.leave()
    until(lambda: both.retained().keys() == set("abc"), both.retained)


def test_an_immediate_reconnection_finds_the_last_session_expiry(site):
    site.persistent("a", expiry=1).subscribe("t").leave(SessionExpiryInterval=999_999_999)
    site.resume("a").leave(SessionExpiryInterval=0)
    assert not site.persistent("a").connack.session_present


def test_a_client_that_keeps_sending_can_read_why_it_was_disconnected(site):
    client = site.connect()
    numbers = [client.send_publish("unroutable", qos=2) for _ in range(client.connack.properties["ReceiveMaximum"] + 1)]
    for number in numbers[:-1]:
        assert client.expect(PUBREC).id == number
        client.send(PUBREL, u16(number))
    client.closed(Reason.RECEIVE_MAXIMUM_EXCEEDED)
