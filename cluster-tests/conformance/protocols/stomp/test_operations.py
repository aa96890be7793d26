"""Logins, listings, metrics, limits, alarms and failover."""

from urllib.parse import quote

import pytest

from frames import Client
from harness import until
from nodes import Tenant
from sites import ALL_RIGHTS

NO_LOGIN = {"login": None, "passcode": None}


def test_the_settings_choose_the_user_and_the_virtual_host(site, tuned):
    tuned.nodes.api("PUT", "vhosts/fallback", {})
    tuned.nodes.api("PUT", f"permissions/fallback/{tuned.name}", ALL_RIGHTS)
    for tenant, user, vhost in (site, "guest", "/"), (tuned, tuned.name, "fallback"):
        client = Client(tenant, tls=tenant.nodes.tls(tenant.name), host=None, **NO_LOGIN)
        (listed,) = tenant.nodes.api("GET", f"vhosts/{quote(vhost, safe='')}/connections")
        assert (listed["user"], listed["ssl"]) == (user, True)
        client.ask("DISCONNECT")
    assert "anonymous logins are off" in Client(tuned, **NO_LOGIN).error()
    assert "Access refused" in Client(tuned, tls=tuned.nodes.tls("stranger"), **NO_LOGIN).error()


def test_an_operator_sees_and_closes_a_connection(site, nodes):
    client = Client(site, 2, accept_version="1.0,1.1", heart_beat="60000,0")
    client.ask("SUBSCRIBE", id="a", destination="q", ack="client", prefetch_count=5)
    (listed,), (consumer,) = site.connections(), until(lambda: site.get("consumers"))
    assert (listed["protocol"], listed["user"], listed["timeout"]) == ("STOMP 1.1", site.name, 60)
    assert (consumer["consumer_tag"], consumer["prefetch_count"]) == ("T_a", 5)
    nodes.api("DELETE", f"connections/{quote(listed['name'])}")
    assert client.error().startswith("connection_forced")


def test_a_deleted_queue_ends_its_subscribers(site, nodes):
    client = Client(site)
    client.ask("SUBSCRIBE", id=1, destination="q")
    nodes.api("DELETE", f"queues/{site.name}/q")
    assert client.error().startswith("Server cancelled subscription")


def test_messages_and_logins_are_counted(new_nodes):
    with new_nodes(1) as node:
        site = Tenant(node)
        assert "Access refused" in Client(site, passcode="wrong").error()
        client = Client(site)
        client.send("SEND", destination="q")
        client.send("SUBSCRIBE", id=1, destination="q", ack="client")
        client.ask("ACK", id=client.expect().headers["ack"])
        names = [f"global_messages_{name}" for name in ("received", "confirmed", "delivered", "acknowledged")]
        names += ["auth_attempts_failed", "auth_attempts_succeeded"]
        until(lambda: all(node.metric(f"rabbitmq_{name}_total", "stomp") == 1 for name in names))


def test_the_limits_of_a_virtual_host_apply(site, nodes):
    client = Client(site)
    for limit, value in ("max-connections", 1), ("max-queues", 0):
        nodes.api("PUT", f"vhost-limits/{site.name}/{limit}", {"value": value})
    assert "connection limit (1)" in Client(site).error()
    client.send("SEND", destination="/topic/t", reply_to="/temp-queue/t")
    assert "queue limit" in client.error()


def test_an_alarm_stops_only_publishers(site, nodes):
    publisher, subscriber = Client(site, 2), Client(site, 3)
    with nodes.alarm():
        publisher.ask("SEND", b"first", destination="q")
        until(lambda: "blocked" in [one["state"] for one in site.connections()], site.connections)
        publisher.send("SEND", b"second", destination="q")
        subscriber.send("SUBSCRIBE", id=1, destination="q", ack="client")
        subscriber.ask("ACK", id=subscriber.expect().headers["ack"])
    assert subscriber.expect().body == b"second"


@pytest.mark.parametrize("kills_all", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_messages_with_receipts_survive_the_leader(new_nodes, kills_all):
    durable = {"id": 1, "destination": "/topic/t", "durable": "true", "auto_delete": "false"}
    with new_nodes(3) as nodes:
        site = Tenant(nodes)
        subscriber = Client(site)
        subscriber.ask("SUBSCRIBE", **durable)
        subscriber.ask("UNSUBSCRIBE", id=1)
        leader = int(until(lambda: site.get("queues")[0].get("leader"))[-1])
        other = leader % 3 + 1
        publisher = Client(site, other)
        for number in range(400):
            publisher.send("SEND", b"%d" % number, destination="/topic/t", receipt=number)
            if number == 200:
                assert publisher.expect("RECEIPT").headers["receipt-id"] == "0"
                nodes.kill(f"n{leader}")
        assert [int(publisher.expect("RECEIPT").headers["receipt-id"]) for _ in range(399)] == list(range(1, 400))
        if kills_all:
            nodes.kill()
            nodes.start()
        subscriber = Client(site, other)
        subscriber.send("SUBSCRIBE", **durable)
        assert [int(subscriber.expect().body) for _ in range(400)] == list(range(400))
