"""The six socket types, with messages to and from AMQP."""

import subprocess
import sys

import pytest
import zmq

from harness import HOST, TIMEOUT_S, until
from sockets import ACCEPTED, COMMAND, Peer, ask, numbers

SHAPES = [[b""], [b"x" * 255], [b"y" * 256], [bytes(range(256)) * 4096], [b"a", b"", b"bc"], [b"", b""], [b"z"] * 256]
WORKER = """
import sys, zmq
pull = zmq.Context().socket(zmq.PULL)
pull.rcvhwm, pull.plain_username, pull.plain_password = 1, sys.argv[2].encode(), sys.argv[3].encode()
pull.connect(sys.argv[1])
pull.recv(), pull.poll(), print(flush=True), input()
"""


def synchronize(pub, sub, topic):
    """Waits until both sockets' subscriptions have arrived."""
    until(lambda: pub.send_multipart([topic, b"probe"]) or sub.poll(20))
    pub.send_multipart([topic, b"last"])
    while sub.recv_multipart()[1] != b"last":
        pass


def test_push_reaches_amqp_and_amqp_reaches_pull_in_order(both):
    push, sent = both.connect(zmq.PUSH), SHAPES + [[body] for body in numbers(300)]
    for frames in sent:
        push.send_multipart(frames)
    push.close(-1)
    with both.channel() as channel:
        for frames, (_, properties, body) in zip(sent, both.fetch("q", len(sent)), strict=True):
            headers = {"x-zmq-frames": list(map(len, frames))} if frames[1:] else None
            assert (body, properties.headers, properties.delivery_mode) == (b"".join(frames), headers, 2)
            channel.basic_publish("", "q", body, properties)
    pull = both.connect(zmq.PULL)
    assert [pull.recv_multipart() for _ in sent] == sent
    until(lambda: both.queues()["q"].get("messages") == 0)


def test_headers_that_do_not_fit_the_message_are_ignored(site):
    sub = site.connect(zmq.SUB, subscribe=b"")
    for sizes in [1], [1, 5], [-1, 3], [], "2", [0] * 256 + [2]:
        site.send("t", [12], "amq.topic", headers={"x-zmq-frames": sizes, "x-zmq-topic-in-body": True})
        assert sub.recv_multipart() == [b"t", b"12"]


def test_two_pulls_share_a_queue(site):
    received = {site.connect(zmq.PULL, node=node): [] for node in (2, 3)}
    site.send("q", range(400))
    for _ in range(400):
        pull = zmq.select(list(received), [], [], TIMEOUT_S)[0][0]
        received[pull].append(int(pull.recv()))
    one, other = received.values()
    assert one and other and sorted(one + other) == list(range(400))


def test_a_killed_pull_loses_only_what_its_library_has_taken(site, nodes):
    site.queue("q")
    site.send("q", range(50))
    words = [f"tcp://{HOST}:{nodes.port('zeromq')}", *site.credentials("queue=q").values()]
    with subprocess.Popen(
        [sys.executable, "-c", WORKER, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE
    ) as worker:
        assert worker.stdout.readline()
        worker.kill()
    until(lambda: site.inspect("q").consumer_count == 0)
    assert site.bodies(site.depth("q"))[-48:] == numbers(50)[2:]


def test_pub_reaches_sub_unchanged_and_amqp_by_its_topic(both):
    pub, sub = both.connect(zmq.PUB, ""), both.connect(zmq.SUB, "", subscribe=b"")
    synchronize(pub, sub, b"probe")
    both.queue("q", "amq.topic", "eu.*")
    for frames in [[b"eu.oslo", b"4"], [b"eu.rome 21"], [b"\xff\0", b"binary"], [b"t" * 300, b"long"], *SHAPES]:
        pub.send_multipart(frames)
        assert sub.recv_multipart() == frames
    routed = [(method.routing_key, body) for method, _, body in both.fetch("q", 2)]
    assert routed == [("eu.oslo", b"4"), ("eu.rome", b"eu.rome 21")]


def test_a_sub_subscribes_again_after_a_reconnection_and_leaves_no_queue(site, nodes):
    pub, sub = site.connect(zmq.PUB, ""), site.connect(zmq.SUB, "", subscribe=b"a")
    nodes.api("DELETE", f"connections/username/{site.name}")
    assert site.handshake(sub) == site.handshake(pub) == ACCEPTED
    synchronize(pub, sub, b"ab")
    sub.close(0)
    until(lambda: not site.queues())


def test_the_node_filters_by_counted_prefixes(site):
    sub = Peer(site, b"SUB", "")
    for command in b"\x09SUBSCRIBEa", b"\x09SUBSCRIBEb", b"\x09SUBSCRIBEb", b"\6CANCELa", b"\6CANCELb", b"\4PING\0\0":
        sub.send(command, COMMAND)
    assert sub.receive() == b"\4PONG"
    for topic in "a", "cb", "bc":
        site.send(topic, [1], "amq.topic")
    assert sub.receive() == b"bc"


def test_a_sub_with_a_queue_gets_what_came_while_it_was_away(site):
    site.connect(zmq.SUB, "queue=q&key=eu.%23").close(0)
    until(lambda: site.inspect("q").consumer_count == 0)
    for topic in "us.reno", "eu.oslo", "eu.rome":
        site.send(topic, [1], "amq.topic")
    assert site.depth("q") == 2
    assert site.connect(zmq.SUB, "queue=q&key=eu.%23", 2, subscribe=b"eu.r").recv_multipart() == [b"eu.rome", b"1"]


@pytest.mark.parametrize("correlates", [0, 1])
def test_a_req_is_answered_with_the_outcome(both, correlates):
    req = both.connect(zmq.REQ, "exchange=amq.topic&key=k", req_correlate=correlates)
    assert ask(req).startswith(b"ERROR NO_ROUTE")
    both.queue("q", "amq.topic", "k", max_length=1, overflow="reject-publish")
    assert ask(req, b"stored") == b"OK"
    assert ask(req).startswith(b"ERROR NOT_CONFIRMED")
    assert both.bodies(1) == [b"stored"]


def test_a_dealer_has_many_requests_in_flight(both):
    dealer, sent = both.connect(zmq.DEALER, sndhwm=0), numbers(5000)
    for number in sent:
        dealer.send_multipart([number, b"", number])
    assert [dealer.recv_multipart() for _ in sent] == [[number, b"", b"OK"] for number in sent]
    assert both.depth("q") == len(sent) and both.bodies(10) == sent[:10]


def test_a_stream_is_a_destination_too(site):
    site.queue("q", queue_type="stream")
    pull = site.connect(zmq.PULL)
    assert ask(site.connect(zmq.REQ)) == b"OK"
    site.send("q", range(300))
    assert [pull.recv() for _ in range(301)] == [b"x", *numbers(300)]


def test_a_peer_of_version_3_0_gets_no_commands(site):
    pull, pub = Peer(site, b"PULL", "queue=q&exchange=amq.topic", 0), Peer(site, b"PUB", "", 0)
    assert pub.receive() == b"\1"
    for body in numbers(300):
        pub.send(body)
    assert [pull.receive() for _ in range(300)] == numbers(300)
    assert {one["protocol"] for one in site.connections()} == {"ZMTP 3.0"}
