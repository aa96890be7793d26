"""Listings, limits, alarms, heartbeats, and nodes that are killed."""

import pytest
import zmq

from harness import until
from sockets import ACCEPTED, COMMAND, Peer, ask, numbers


def test_a_connection_is_listed_and_counted(both, nodes):
    assert ask(both.connect(zmq.REQ, routing_id=b"worker-7")) == b"OK"
    (listed,) = both.connections()
    mechanism = "CURVE" if both.uses_curve else "PLAIN"
    assert (listed["protocol"], listed["user"], listed["auth_mechanism"]) == ("ZMTP 3.1", both.name, mechanism)
    assert {"socket_type": "REQ", "connection_name": "worker-7"}.items() <= listed["client_properties"].items()
    until(lambda: nodes.metric("rabbitmq_global_messages_confirmed_total", "zeromq"))


def test_a_socket_beyond_a_limit_connects_when_there_is_room(site, nodes):
    nodes.api("PUT", f"vhost-limits/{site.name}/max-connections", {"value": 1})
    first, second = site.connect(zmq.PULL), site.start(zmq.REQ, **site.credentials("queue=q"))
    site.await_log("connection limit (1)", site.name)
    first.close(0)
    assert ask(second) == b"OK"


def test_the_losses_of_a_push_are_logged_and_its_deleted_queue_is_declared_again(site, nodes):
    site.queue("q", max_length=0, overflow="reject-publish")
    push = site.connect(zmq.PUSH)
    push.send(b"rejected")
    site.await_log("not stored", site.name)
    nodes.api("DELETE", f"queues/{site.name}/q")
    push.send(b"lost")
    site.await_log("queue 'q' was deleted", site.name)
    assert site.handshake(push) == ACCEPTED
    push.send(b"stored")
    assert site.bodies(1) == [b"stored"]


def test_an_alarm_blocks_a_push_and_loses_nothing(site, nodes):
    push, pull, sent = site.connect(zmq.PUSH, sndhwm=1, sndbuf=65536, sndtimeo=500), site.connect(zmq.PULL), 0
    with nodes.alarm():
        with pytest.raises(zmq.Again):
            while sent < 2000:
                push.send(b"%-16384d" % sent)
                sent += 1
        assert int(pull.recv()) == 0
        until(lambda: "blocked" in [one["state"] for one in site.connections()])
    assert [int(pull.recv()) for _ in range(1, sent)] == list(range(1, sent))


def test_heartbeats_keep_a_connection_and_silence_ends_it(site):
    silent, options = Peer(site, b"PUSH"), {"heartbeat_ivl": 100, "heartbeat_timeout": 2000, "heartbeat_ttl": 2000}
    plain, site.uses_curve = site.connect(zmq.REQ, **options), True
    curve = site.connect(zmq.REQ, **options)
    silent.send(b"\4PING\0\x19context", COMMAND)
    assert silent.receive() == b"\4PONGcontext" and b"TTL" in silent.receive()
    for req in plain, curve:
        assert ask(req) == b"OK" and not site.monitors[req].poll(0)


def test_answered_requests_survive_the_death_of_the_leader(site, nodes):
    site.queue("q")
    leader = int(until(lambda: site.queues()["q"]["leader"])[-1])
    near, far = (site.connect(zmq.REQ, node=node) for node in (leader, leader % 3 + 1))
    assert {ask(near, body) for body in numbers(50)} == {b"OK"}
    far.send(b"in flight")
    nodes.kill(f"n{leader}")
    assert far.recv() == ask(far, b"later") == b"OK"
    assert site.bodies(52) == [*numbers(50), b"in flight", b"later"]


def test_a_backlog_survives_a_restart(site, nodes):
    push = site.connect(zmq.PUSH)
    for body in numbers(300):
        push.send(body)
    until(lambda: site.depth("q") == 300)
    nodes.kill()
    pull = site.start(zmq.PULL, 2, **site.credentials("queue=q"))
    nodes.start()
    assert [pull.recv() for _ in range(300)] == numbers(300)
