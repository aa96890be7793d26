"""Nodes that are killed or stopped. The fault tests do the same under load."""

import pytest

from client import MqttTenant, payloads
from packets import PUBACK, PUBLISH, PUBREC, PUBREL, V5, V311, Reason, u16, will


def leader(site):
    """Returns the number of the node that leads amq.state, and that of another."""
    site.connect().disconnect()
    number = int(site.queues()["amq.state"]["leader"][-1])
    return number, number % 3 + 1


@pytest.mark.parametrize("kills_all", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_unfinished_exchanges_continue_without_waiting_for_the_dead_node(new_nodes, kills_all):
    with new_nodes(3, "cluster.peer_grace_ms = 300000") as nodes:
        site = MqttTenant(nodes, V5)
        dying, other = leader(site)
        site.connect("clean", dying).subscribe("u")
        subscriber, publisher = site.persistent("a", dying).subscribe("t", options=2), site.persistent("b", dying)
        publisher.publish("t", b"released", 2, retain=True)
        subscriber.send(PUBREC, u16(subscriber.expect(PUBLISH).id))
        released = subscriber.expect(PUBREL)
        sent = {b"held": publisher.send_publish("t", b"held", 2)}
        held = subscriber.expect(PUBLISH)
        sent[b"in doubt"] = publisher.send_publish("t", b"in doubt", 2)
        if kills_all:
            nodes.kill()
            nodes.start()
        else:
            nodes.kill(f"n{dying}")
        subscriber, publisher = site.resume("a", other), site.resume("b", other)
        for payload, number in sent.items():
            publisher.publish("t", payload, 2, again=number)
        assert subscriber.expect(PUBREL).id == released.id
        messages = subscriber.drain("t")
        assert payloads(messages) == list(sent) and (messages[0].id, messages[0].dup) == (held.id, True)
        assert site.retained(node=other) == {"t": b"released"}
        assert site.connect("clean", other).subscribe("u").drain("u") == []


def test_a_will_outlives_its_node(new_nodes):
    with new_nodes(3, "cluster.peer_grace_ms = 3000") as nodes:
        site = MqttTenant(nodes, V5)
        dying, other = leader(site)
        watcher = site.persistent("a", other, will=will("alive")).subscribe("#")
        site.connect(node=dying, will=will("dead", retain=True))
        nodes.kill(f"n{dying}")
        assert watcher.receive().topic == "dead" and watcher.drain("end") == []
        assert site.retained(node=other) == {"dead": b"gone"}


@pytest.mark.slow
def test_a_stopping_node_disconnects_its_clients(site, nodes):
    watcher, client = site.connect().subscribe("#"), site.persistent("a", 3, will=will())
    nodes.processes["n3"].terminate()
    client.closed(Reason.SHUTTING_DOWN)
    nodes.processes.pop("n3").wait()
    assert watcher.receive().topic == "will"
    site.resume("a")


@pytest.mark.slow
def test_nothing_is_accepted_without_a_majority(site, nodes):
    site.queue("all", "amq.topic")
    new, site.version = site.connect(), V311
    old = site.connect()
    nodes.kill("n2", "n3")
    for client in old, new:
        client.send_publish("t")
    assert site.refusal() == Reason.UNAVAILABLE
    assert new.expect(PUBACK).reason >= 0x80
    old.closed()
    assert not old.unread[PUBACK]
