"""What an operator sees and does: listings, metrics, alarms, policies, definitions, moves and backups."""

import itertools
from contextlib import closing
from urllib.parse import quote

import pika
import pytest

from client import MqttTenant, payloads
from harness import until
from packets import NO_LOCAL, PUBACK, PUBLISH, PUBREC, V5, Reason, will

STATE, QUEUE = "amq.state", "mqtt-subscription-aqos1"


def test_a_connection_is_listed_and_can_be_closed(both, nodes):
    client = both.connect("device-7", 2, keep_alive=300, will=will(retain=True)).subscribe("t")
    (listed,) = both.connections()
    protocol = "MQTT 5-0" if both.version == V5 else "MQTT 3-1-1"
    assert (listed["protocol"], listed["client_id"], listed["user"]) == (protocol, "device-7", both.name)
    assert [one["queue"]["name"] for one in both.get("consumers")] == ["mqtt-subscription-device-7qos1"]
    assert {"mqtt", "mqtt/ssl"} <= {one["protocol"] for one in nodes.api("GET", "overview")["listeners"]}
    nodes.api("DELETE", f"connections/{quote(listed['name'])}")
    client.closed(Reason.ADMINISTRATIVE_ACTION)
    assert until(both.retained) == {"will": b"gone"}


def test_messages_and_logins_are_counted(new_nodes):
    with new_nodes(1) as node, closing(MqttTenant(node, V5)) as site:
        site.refusal(login=("nobody", "x"))
        client = site.connect().subscribe("t")
        client.publish("t", retain=True)
        client.drain("t")
        expected = {
            f"global_messages_{name}_total": 2 for name in ("received", "confirmed", "delivered", "acknowledged")
        }
        expected |= {"auth_attempts_failed_total": 1, "auth_attempts_succeeded_total": 1, "global_consumers": 1}

        def counted():
            return {name: node.metric(f"rabbitmq_{name}", "mqtt") for name in expected}

        until(lambda: counted() == expected, counted)


@pytest.mark.parametrize("retain", [False, True])
def test_an_alarm_stops_only_publishers(site, nodes, retain):
    site.persistent("a").subscribe("t").disconnect()
    publisher = site.connect("publisher", 2)
    with nodes.alarm():
        publisher.send_publish("t", b"first", retain=retain)
        until(lambda: "blocked" in [one["state"] for one in site.connections()], site.connections)
        publisher.send_publish("t", b"second", retain=retain)
        subscriber = site.resume("a", 3)
        assert subscriber.receive().payload == b"first"
        subscriber.subscribe("u").ping()
        assert not subscriber.unread[PUBLISH]
    assert [publisher.expect(PUBACK).reason for _ in range(2)] == [0, 0]
    assert subscriber.receive().payload == b"second"


def test_the_limits_of_a_virtual_host_apply(site, nodes):
    client = site.connect()
    for limit, value in ("max-connections", 1), ("max-queues", 0):
        nodes.api("PUT", f"vhost-limits/{site.name}/{limit}", {"value": value})
    assert site.refusal() == Reason.QUOTA_EXCEEDED
    assert client.try_subscribe("t")[0] >= 0x80


def test_a_policy_applies_to_subscriptions_and_not_to_the_state(site):
    site.policy(".*", {"max-length": 2})
    site.persistent("a").subscribe("#").disconnect()
    site.connect().publish_all([(topic, b"x") for topic in "abcde"], retain=True)
    assert site.resume("a").receive().topic == "d" and len(site.retained()) == 5


@pytest.mark.parametrize(
    ("method", "arguments"),
    [("basic_get", [STATE]), ("basic_consume", [STATE, print]), ("basic_publish", ["", STATE, b"x"])],
)
def test_the_state_takes_neither_publishers_nor_consumers(site, method, arguments):
    site.connect().publish("t", retain=True)
    with pytest.raises((pika.exceptions.ChannelClosedByBroker, pika.exceptions.NackError)), site.channel() as channel:
        channel.confirm_delivery()
        getattr(channel, method)(*arguments)
    assert site.retained() == {"t": b"x"}


def test_deleting_the_state_clears_it_and_disconnects_the_clients(site, nodes):
    client = site.persistent("a", 2, will=will(retain=True))
    client.publish("t", retain=True)
    nodes.api("DELETE", f"queues/{site.name}/{STATE}")
    client.closed()
    assert not site.persistent("a").connack.session_present and site.retained() == {}


def test_a_client_whose_queue_is_deleted_can_subscribe_again(site, nodes):
    client = site.persistent("a", 2).subscribe("t")
    nodes.api("DELETE", f"queues/{site.name}/{QUEUE}")
    client.closed()
    client = site.persistent("a")
    assert not client.connack.session_present and client.subscribe("t").drain("t") == []


@pytest.mark.parametrize("queue_type", ["classic", "quorum"])
def test_a_session_in_rabbitmqs_definitions_is_resumed(both, nodes, queue_type):
    arguments = {"x-expires": 86400000, "x-queue-type": queue_type}
    queue = {"name": QUEUE, "durable": True, "auto_delete": False, "arguments": arguments}
    options = {"qos": 1, "no-local": False, "retain-as-published": False, "retain-handling": 0, "id": 7}
    arguments = {"x-binding-key": "t.*", "x-mqtt-subscription-opts": options} if both.version == V5 else {}
    binding = {"source": "amq.topic", "destination": QUEUE, "destination_type": "queue", "routing_key": "t.*"}
    nodes.api("POST", f"definitions/{both.name}", {"queues": [queue], "bindings": [binding | {"arguments": arguments}]})
    both.send("t.1", [1], "amq.topic")
    client = both.resume("a", 2)
    message = client.receive()
    assert (message.topic, message.qos) == ("t/1", 1)
    assert message.properties == ({"SubscriptionIdentifier": [7]} if arguments else {})
    client.subscribe("t/+", "u").unsubscribe("t/+")
    assert [one["routing_key"] for one in both.get("bindings") if one["source"]] == ["u"]


def test_exported_definitions_have_the_subscriptions_and_not_the_state(site, nodes):
    site.persistent("a").subscribe("t", options=2 | NO_LOCAL)
    definitions = site.get("definitions")
    assert [queue["name"] for queue in definitions["queues"]] == [QUEUE]
    with closing(MqttTenant(nodes, V5)) as other:
        nodes.api("POST", f"definitions/{other.name}", definitions)
        client = other.resume("a")
        client.publish("t")
        other.connect().publish("t", qos=2)
        assert client.receive().qos == 2


@pytest.mark.parametrize("queue", [STATE, QUEUE])
def test_a_queue_moves_to_another_group_while_in_use(site, nodes, queue):
    subscriber, publisher = site.persistent("a", 2).subscribe("t", "held", options=2), site.persistent("b", 3)
    device, numbers = site.connect(will=will("held")), itertools.count()
    unreleased = publisher.send_publish("held", qos=2, retain=True)
    publisher.expect(PUBREC)
    held, source = subscriber.expect(PUBLISH), site.queues()[queue]["group"]
    target = next(group["id"] for group in nodes.api("GET", "cluster/shards") if group["id"] != source)
    nodes.api("POST", f"queues/{site.name}/{queue}/move", {"group": target})

    def exchange():
        publisher.publish("t", payload := b"%d" % next(numbers), 2, retain=True)
        assert subscriber.receive().payload == payload
        return payload

    until(lambda: exchange() and not nodes.api("GET", "cluster/moves"), "the move")
    assert site.queues()[queue]["group"] == target
    assert {"t": exchange(), "held": b"x"} == site.retained()
    site.resume("b").publish("held", qos=2, again=unreleased)
    publisher.closed(Reason.TAKEN_OVER)
    subscriber = site.resume("a")
    device.drop()
    again, last = subscriber.expect(PUBLISH), subscriber.expect(PUBLISH)
    assert (again.id, again.dup, last.payload) == (held.id, True, b"gone")


def test_a_backup_has_sessions_and_retained_messages(site, nodes, new_nodes, tmp_path):
    site.persistent("a").subscribe("t").disconnect()
    site.persistent("connected").publish("t", b"saved", retain=True)
    nodes.ctl("backup", "create", tmp_path / "backup").check_returncode()
    restored = new_nodes(1)
    restored.restore(tmp_path / "backup").check_returncode()
    with restored, closing(MqttTenant(restored, V5)) as copy:
        copy.credentials = site.credentials
        copy.resume("connected")
        assert payloads(copy.resume("a").drain("t")) == [b"saved"] and copy.retained() == {"t": b"saved"}
