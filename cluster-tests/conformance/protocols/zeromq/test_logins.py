"""Mechanisms, destinations, permissions and refusals."""

import socket
from contextlib import closing

import pytest
import zmq
from zmq.utils.monitor import recv_monitor_message

from brokers import quorate
from harness import HOST, TIMEOUT_S
from nodes import Nodes
from sites import ALL_RIGHTS
from sockets import ACCEPTED, MORE, REFUSED, SERVER_SECRET, Peer, ZmqTenant, ask, key_path, new_keys


def test_wrong_logins_are_refused_and_logged(site):
    keys = new_keys()
    for options, reason in (
        (site.credentials("queue=q") | {"plain_password": b"wrong"}, f"user '{site.name}' is wrong"),
        (keys, "zeromq_key_" + keys["curve_publickey"].decode()),
        ({}, "zeromq.allow_anonymous is off"),
    ):
        assert site.handshake(site.start(zmq.PUSH, **options)) == REFUSED
        site.await_log(reason)


def test_curve_needs_the_right_keys(site, tuned):
    site.uses_curve = True
    keys, (public, secret) = site.credentials("queue=q"), zmq.curve_keypair()
    for tenant, wrong, reason in (
        (site, {"curve_serverkey": public}, "this server's public CURVE key"),
        (site, {"curve_secretkey": secret}, "not authentic"),
        (tuned, {}, "set zeromq.curve_secret_key_file"),
    ):
        tenant.start(zmq.PUSH, **keys | wrong)
        tenant.await_log(reason)
    assert site.handshake(site.start(zmq.PUSH, 3, **keys)) == ACCEPTED
    site.nodes.api("DELETE", f"users/{site.name}")
    assert site.handshake(site.start(zmq.PUSH, **keys)) == REFUSED


def test_plain_can_be_refused_before_the_password_is_sent(tmp_path):
    (key := tmp_path / "key").write_bytes(SERVER_SECRET)
    settings = f'zeromq.curve_secret_key_file = "{key}"\nzeromq.allow_plain = false'
    with Nodes(tmp_path, 1, ["zeromq"], settings) as node, closing(ZmqTenant(node)) as site:
        push = site.context.socket(zmq.PUSH)
        push.plain_username = push.plain_password = b"guest"
        monitor = push.get_monitor_socket(zmq.EVENT_HANDSHAKE_FAILED_PROTOCOL)
        push.connect(f"tcp://{HOST}:{node.port('zeromq')}")
        assert monitor.poll(TIMEOUT_S * 1000)
        assert recv_monitor_message(monitor)["value"] == zmq.PROTOCOL_ERROR_ZMTP_MECHANISM_MISMATCH
        site.await_log("zeromq.allow_plain is off")
        site.uses_curve = True
        assert ask(site.connect(zmq.REQ)) == b"OK"


def test_a_node_without_plain_needs_a_curve_key(tmp_path):
    Nodes(tmp_path, 1, ["zeromq"], "zeromq.allow_plain = false")
    result = quorate("server", "--config", tmp_path / "n1.toml")
    assert result.returncode and "set zeromq.curve_secret_key_file" in result.stderr


def test_only_administrators_register_keys(site, nodes):
    site.tag_user("policymaker")
    keys = new_keys()
    assert nodes.request("PUT", key_path(keys["curve_publickey"]), {"value": "guest"}, site.login)[0] in (401, 403)
    name = "zeromq_key_" + keys["curve_publickey"].decode()
    nodes.ctl("parameters", "set-global", name, f'"guest?vhost={site.name}&queue=q"').check_returncode()
    assert ask(site.start(zmq.REQ, **keys)) == b"OK" and site.depth("q") == 1


def test_a_node_refuses_an_invalid_key_without_showing_it(tmp_path):
    (file := tmp_path / "key").write_text("short-s3cret")
    Nodes(tmp_path, 1, ["zeromq"], f'zeromq.curve_secret_key_file = "{file}"')
    result = quorate("server", "--config", tmp_path / "n1.toml")
    assert result.returncode and "40 characters" in result.stderr and "s3cret" not in result.stderr


def test_the_login_name_overrides_the_metadata_which_overrides_the_setting(tuned):
    tuned.connect(zmq.PUSH, "queue=of%20login", metadata=b"X-Queue:overridden")
    tuned.connect(zmq.PUSH, "", metadata=b"X-Queue:of metadata")
    tuned.connect(zmq.PULL, "")
    assert {name for name, queue in tuned.queues().items() if queue["durable"]} == {"of login", "of metadata", "inbox"}
    assert [one["prefetch_count"] for one in tuned.get("consumers")] == [3]


def test_null_is_the_anonymous_user_with_the_default_destination(tuned, tuned_node):
    tuned_node.api("PUT", "vhosts/fallback", {})
    tuned_node.api("PUT", "permissions/fallback/guest", ALL_RIGHTS)
    assert ask(tuned.start(zmq.REQ)) == b"OK" and tuned.start(zmq.PULL).recv() == b"x"
    assert tuned.handshake(tuned.start(zmq.SUB)) == ACCEPTED
    assert {one["source"] for one in tuned_node.api("GET", "bindings/fallback")} == {"", "amq.fanout"}


def test_senders_are_vouched_for_and_can_be_refused(both):
    req = both.connect(zmq.REQ)
    assert ask(req) == b"OK"
    headers = both.fetch("q", **{"x-sender-identity": "headers"})[0][1].headers
    mechanism = "EXTERNAL" if both.uses_curve else "PLAIN"
    assert (headers["x-sender"], headers["x-sender-auth"]) == (both.name, f"internal/{mechanism}")
    both.policy("^q$", {"require-origin": ["another"]})
    assert ask(req).startswith(b"ERROR ACCESS_REFUSED")


def test_a_socket_without_permission_is_refused(both):
    both.permit("", "", "")
    for kind, right in (zmq.PUSH, "write"), (zmq.PULL, "read"):
        both.start(kind, **both.credentials("queue=q"))
        both.await_log(f"ACCESS_REFUSED - {right}", both.name)
    assert not both.queues()


@pytest.mark.parametrize(
    ("kind", "destination", "reason"),
    [
        (b"REP", "queue=q", b"socket type"),
        (b"PULL", "", b"no queue is named"),
        (b"PUSH", "qeue=q", b"unknown option"),
        (b"PUSH", "queue=", b"may not be empty"),
        (b"PUSH", "queue=a%0Ab", b"line breaks"),
        (b"PUSH", "queue=q&key=k", b"needs an exchange"),
    ],
)
def test_an_invalid_handshake_gets_an_error(site, kind, destination, reason):
    peer = Peer(site, kind, destination)
    assert peer.answer.startswith(b"\5ERROR") and reason in peer.answer and not peer.input.read()


def test_another_protocol_is_disconnected(site, nodes):
    with socket.create_connection((HOST, nodes.port("zeromq")), TIMEOUT_S) as client:
        client.sendall(b"AMQP\0\0\x09\1")
        client.makefile("rb").read()
    site.await_log("this port serves ZeroMQ")


@pytest.mark.parametrize("sizes", [[65537], [65536, 1]])
def test_a_message_above_the_limit_ends_the_connection(tuned, sizes):
    push = Peer(tuned, b"PUSH")
    push.send(bytes(65536))
    for size in sizes:
        push.send(bytes(size), MORE)
    assert b"limit of 65536 bytes" in push.receive() and not push.input.read()
    assert tuned.bodies(1) == [bytes(65536)]
