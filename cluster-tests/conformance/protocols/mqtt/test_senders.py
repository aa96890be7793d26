"""The broker vouches for the senders of MQTT messages, and shows senders to subscribers."""

import pytest

from packets import Reason

FORGED = [("x-sender", "root"), ("X-Sender", "root")]


def senders(message):
    return [value for name, value in message.properties["UserProperty"] if name.lower() == "x-sender"]


@pytest.mark.parametrize("view", ["user-id", "headers", "signed"])
def test_a_subscriber_sees_only_the_true_sender(site, view):
    site.policy("^mqtt-", {"sender-identity": view})
    live = site.persistent("live").subscribe("t")
    site.connect().publish("t", retain=True, UserProperty=FORGED)
    site.send("t", [1], "amq.topic")
    retained = site.connect().subscribe("t").receive()
    assert senders(live.receive()) == senders(retained) == [site.name]
    assert senders(live.receive()) == ["guest"]


def test_an_amqp_consumer_sees_the_true_sender(site):
    site.queue("all", "amq.topic")
    site.connect().publish("t", UserProperty=FORGED)
    [(_, properties, _)] = site.fetch("all", **{"x-sender-identity": "headers"})
    assert properties.headers["x-sender"] == site.name and "X-Sender" not in properties.headers


def test_a_queue_refuses_other_senders_than_it_requires(site):
    site.policy("^all$", {"require-origin": ["other"]})
    site.queue("all", "amq.topic")
    client = site.connect()
    client.send_publish("t")
    client.closed(Reason.NOT_AUTHORIZED)
