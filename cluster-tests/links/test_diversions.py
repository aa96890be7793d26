"""Dead letters and moves take no message where its sender may not put it, or its reader may not read it."""

import pytest

from device import Device
from harness import HOST, free_port, until
from sites import ALL_RIGHTS, Site

MQTT = free_port()
SESSION = "mqtt-subscription-deviceqos1"


@pytest.fixture(scope="module")
def node(new_cluster):
    with new_cluster(1, f'listen.mqtt = "{HOST}:{MQTT}"') as cluster:
        yield cluster


def parked(node, vhost, queue):
    return node.api("GET", f"queues/{vhost}/{queue}").get("messages_parked")


def test_neither_a_dead_letter_nor_a_move_reaches_an_mqtt_session_by_its_name(node):
    site = Site(node)
    device = Device(site, MQTT, "device")
    device.subscribe("commands")
    device.close()
    site.queue("dying", message_ttl=0, dead_letter_exchange="", dead_letter_routing_key=SESSION)
    site.queue("own")
    for queue in "dying", "own":
        site.send(queue, [1])
    site.tag_user("management")
    status, answer = node.request("POST", f"quorate/queues/{site.name}/own/move", {"to": SESSION}, site.login)
    assert (status, answer["reason"]) == (401, "Access refused.")
    until(lambda: parked(node, site.name, "dying") == 1)
    assert site.depth(SESSION) == 0


def test_a_policy_diverts_no_event(node):
    for queue in "events", "diverted":
        node.api("PUT", f"queues/%2F/{queue}", {"durable": True})
    definition = {"message-ttl": 0, "dead-letter-exchange": "", "dead-letter-routing-key": "diverted"}
    node.api("PUT", "policies/%2F/divert", {"pattern": "^events$", "definition": definition})
    node.api("POST", "bindings/%2F/e/amq.rabbitmq.event/q/events", {"routing_key": "permission.created"})
    node.api("PUT", "users/new", {"password": "new", "tags": ""})
    node.api("PUT", "permissions/%2F/new", ALL_RIGHTS)
    until(lambda: parked(node, "%2F", "events") == 1)
    assert node.api("GET", "queues/%2F/diverted")["messages"] == 0
