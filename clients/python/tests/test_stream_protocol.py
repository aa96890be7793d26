"""The stream protocol on five nodes, two of which have no replica of a given stream."""

import gzip
import socket
import time
from struct import pack

import pytest
from support import stream as s
from support.cluster import Cluster, take, until

from quorate_sender.pika import ARGUMENTS, sender_of

NODES = range(5)
GROUP = {"single-active-consumer": "true", "name": "app"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    flags = ["--storage-checkpoint-entries=10", "--storage-lag-entries-max=10"]
    flags += ["--auth-mechanisms=PLAIN,EXTERNAL", "--auth-certificate-login-from=common_name"]
    with Cluster(tmp_path_factory.mktemp("stream-protocol"), *flags, nodes=5) as cluster:
        yield cluster


@pytest.fixture
def connect(cluster, vhost):
    assert s.Client(cluster).open(vhost).create() == s.OK
    return lambda node=0, **more: s.Client(cluster, node).open(vhost, **more)


def filled(client, ids, name="", **more):
    assert client.declare(name) == s.OK
    client.publish(ids, **more)
    assert client.confirms(len(set(ids))) == sorted(set(ids))
    assert client.call(0x06, b"\0") == s.OK
    return client


def test_a_named_publisher_doubles_nothing_while_each_node_is_killed(cluster, connect):
    ids = range(2**63, 2**63 + 1000)
    for node in NODES:
        client, sent = connect(node), ids[: 200 * (node + 1)]
        assert client.declare("p") == s.OK
        for number in sent[-200:]:
            client.publish([number])
        cluster.kill(node)
        client = filled(connect((node + 1) % 5), [*sent, sent[0]], "p")
        client.send(0x0A, s.text("p", "s"), pack(">Q", 5 - node))
        assert (client.query(0x05, "p"), client.query(0x0B, "p")) == ((s.OK, sent[-1]), (s.OK, 5 - node))
        cluster.start()
    for node in NODES:
        cluster.kill(node)
    cluster.start()
    for client in map(connect, NODES):
        assert (client.query(0x05, "p"), client.query(0x0B, "p")) == ((s.OK, ids[-1]), (s.OK, 1))
        assert client.call(0x1F, s.text("s"), pack(">H", 3)) == s.OK and client.rest == s.at(1000)
        assert client.subscribe() == s.OK and client.read(1000) == [(n, b"%d" % ids[n]) for n in range(1000)]
        assert abs(client.time_ms / 1000 - time.time()) < 600


def test_a_new_stream_of_the_same_name_knows_no_names(connect):
    client, publisher, reader = filled(connect(), [7], "p"), connect(1), connect(2)
    assert publisher.declare() == reader.subscribe() == client.call(0x0E, s.text("s")) == s.OK
    assert publisher.next(s.METADATA_UPDATE) == reader.next(s.METADATA_UPDATE) == b"\0\6" + s.text("s")
    publisher.publish([1])
    assert publisher.next(s.PUBLISH_ERROR)[-2:] == b"\0\x12"
    assert [reader.subscribe(), client.create(), client.create()] == [s.NO_STREAM, s.OK, s.EXISTS]
    assert (client.query(0x05, "p"), client.query(0x0B, "p")) == ((s.OK, 0), (s.NO_OFFSET, 0))


def test_sizes_up_to_a_frame_and_a_chunk_for_each_credit(connect):
    client, sizes = connect(), [0, 1, 2**20 - 21]
    for size in sizes:
        filled(client, [size], entry=lambda size: s.sized(bytes(size)))
    assert client.subscribe(credit=0) == s.OK
    for offset, size in enumerate(sizes):
        assert client.call(0x1C, s.text("s")) == s.OK and not client.has(s.DELIVER)
        client.send(0x09, b"\0\0\1")
        assert client.read(1) == [(offset, bytes(size))]


def test_all_is_stored_that_a_client_sent_before_it_closed_its_side(connect):
    client = connect()
    assert client.declare("p") == s.OK
    for number in range(300):
        client.publish([number], lambda _: s.sized(bytes(100_000)))
    client.socket.shutdown(socket.SHUT_WR)
    assert client.confirms(300) == list(range(300)) and client.next(s.CLOSE) is None


def stores(offsets):
    return b"".join(s.sized(b"\0\x0a\0\1" + s.text("c", "s") + pack(">Q", offset)) for offset in offsets)


def close_by_operator(cluster, vhost, client):
    path, port = f"vhosts/{vhost}/connections", client.socket.getsockname()[1]
    [name] = until(lambda: [shown["name"] for shown in cluster.api("GET", path) if shown["peer_port"] == port])
    cluster.api("DELETE", f"connections/{name}")


@pytest.mark.parametrize("end", ["operator", "shutdown"])
def test_offsets_count_that_cross_the_end_of_their_connection(cluster, vhost, connect, end):
    client = connect(4)
    assert client.declare() == s.OK
    client.socket.sendall(stores(range(50)))
    if end == "operator":
        close_by_operator(cluster, vhost, client)
    else:
        cluster.running[4].terminate()
    assert client.next(s.CLOSE) is None
    client.publish([1])
    client.socket.sendall(stores(range(50, 100)))
    client.socket.shutdown(socket.SHUT_WR)
    if end == "shutdown":
        assert cluster.running.pop(4).wait() == 0
        cluster.start()
    other = connect()
    until(lambda: other.query(0x0B, "c") == (s.OK, 99))
    assert other.call(0x1F, s.text("s"), pack(">H", 3)) == s.OK and other.rest == s.at(0)


def test_offsets_count_that_came_before_a_reset(connect):
    client, other = connect(4), connect()
    # The node meets the reset when it answers the question, while the offsets wait behind it.
    client.socket.sendall(s.sized(b"\0\x0b\0\1call" + s.text("c", "s")) + stores(range(100)))
    client.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, pack("ii", 1, 0))
    client.input.close()
    client.socket.close()
    until(lambda: other.query(0x0B, "c") == (s.OK, 99))


def test_no_offset_counts_after_a_bad_frame_or_the_deletion_of_its_user(cluster, vhost, connect):
    cluster.vhost(vhost, "leaver")
    faulty, leaver = connect(), connect(user="leaver")
    faulty.send(0x63)
    cluster.api("DELETE", "users/leaver")
    assert faulty.next(s.CLOSE)[5] == 0x0D and leaver.next(s.CLOSE) is None
    for client in (faulty, leaver):
        client.socket.sendall(stores([1]))
    assert filled(connect(), [1]).query(0x0B, "c")[0] == s.NO_OFFSET


def test_compressed_sub_entries_pass_through_and_amqp_sees_the_sender(cluster, vhost, connect):
    data = gzip.compress(s.sized(b"m") * 5000)
    entry = pack(">BHI", 0x90, 5000, 25000) + s.sized(data)
    filled(filled(connect(user="conductor"), [1], entry=lambda _: entry), [2])
    for client, offset in zip(map(connect, NODES), (0, 1, 904, 4096, 4999), strict=True):
        assert client.subscribe(s.at(offset)) == s.OK
        assert (client.chunk(), client.read(1)) == ((0, 5000, entry), [(5000, b"2")])
    channel = cluster.channel(vhost)
    channel.basic_qos(prefetch_count=2)
    got = take(channel, "s", 2, {"x-stream-offset": "first", **ARGUMENTS})
    assert [(p.headers["x-stream-offset"], body) for _, p, body in got] == [(4999, data), (5000, b"2")]
    assert {sender_of(cluster.verifier, *one, vhost=vhost, queue="s").user for one in got} == {"conductor"}


def test_each_node_names_itself_as_leader_and_replica(cluster, connect):
    for client, ports in zip(map(connect, NODES), cluster.ports, strict=True):
        client.send(0x0F, b"call", s.array([s.text("s"), s.text("none")]))
        node = b"\0\0" + s.text("localhost") + pack(">I", ports["stream"])
        streams = [s.text("s") + pack(">HHIH", s.OK, 0, 1, 0), s.text("none") + pack(">HhI", s.NO_STREAM, -1, 0)]
        assert client.next(0x800F) == b"call" + s.array([node]) + s.array(streams)


def test_no_exchange_has_a_name_that_marks_records(cluster):
    for name in ("amq.", "amq.1", "amq.z"):
        cluster.request("PUT", f"exchanges/%2F/{name}", {"type": "fanout"})
        cluster.request("POST", "definitions", {"exchanges": [{"vhost": "/", "name": name, "type": "fanout"}]})
        assert cluster.request("GET", f"exchanges/%2F/{name}").status_code == 404


def test_a_filter_leaves_out_other_messages(connect):
    client = filled(connect(), range(9), entry=lambda n: s.text("abc"[n // 3]) + s.sized(b""), version=2)
    filled(client, [9])
    assert client.subscribe(properties={"filter.0": "b", "match-unfiltered": "true"}) == s.OK
    assert [offset for offset, _ in client.read(4)] == [3, 4, 5, 9]


def test_the_turn_moves_on_when_the_node_of_the_active_consumer_is_killed(cluster, connect):
    filled(connect(), range(5))
    clients = list(map(connect, NODES))
    assert [client.subscribe(properties=GROUP) for client in clients] == [s.OK] * 5
    for node, client in enumerate(clients):
        assert client.turn(s.at(node)) and client.chunk()[0] == node
        for other in clients[node + 1 :]:
            assert other.call(0x1C, s.text("s")) == s.OK and other.heard == []
        cluster.kill(node)
        cluster.start()


def test_a_partition_changes_hands_only_after_the_answer_of_its_consumer(connect):
    first, second, names = connect(0), connect(1), s.array([s.text("x-0"), s.text("x-1")])
    assert first.call(0x1D, s.text("x"), names, names, s.pairs({"max-age": "soon"})) == s.PRECONDITION
    assert first.call(0x1D, s.text("x"), names, names) == s.OK
    group = {"stream": "x-1", "properties": GROUP | {"super-stream": "x"}}
    assert first.subscribe(**group) == s.OK and first.turn()
    assert second.subscribe(**group) == s.OK
    until(lambda: first.call(0x1C, s.text("x-1")) and first.has(s.TURN))
    assert second.call(0x1C, s.text("x-1")) == s.OK and second.heard == []
    assert not first.turn() and second.turn()
    assert second.call(0x0C, b"\0") == s.OK and first.turn()


def test_permissions_and_required_origins_hold_from_the_moment_they_change(cluster, vhost, connect):
    writer, reader = connect(user="intruder"), connect(user="intruder")
    assert writer.declare() == reader.subscribe() == s.OK
    cluster.policy(vhost, "s", {"require-origin": ["conductor"]})
    writer.publish([1])
    assert writer.next(s.PUBLISH_ERROR) and writer.declare() == s.REFUSED
    cluster.permit(vhost, "intruder", configure="", read="", write="")
    filled(connect(user="conductor"), [1])
    assert reader.next(s.METADATA_UPDATE) and not reader.has(s.DELIVER)
    reader.send(0x0A, s.text("c", "s"), pack(">Q", 1))
    codes = [reader.subscribe(), reader.declare(), reader.create("t"), reader.query(0x0B, "c")[0]]
    assert {*codes, *(reader.call(key, s.text("s")) for key in (0x0E, 0x1C, 0x1E))} == {s.REFUSED}
    assert connect().query(0x0B, "c")[0] == s.NO_OFFSET


def test_logins_certificates_and_heartbeats(cluster, vhost):
    assert s.Client(cluster).authenticate("guest", "wrong") == 0x08
    assert s.Client(cluster).authenticate("host-1", mechanism="EXTERNAL") == 0x07
    s.Client(cluster).open("/", "intruder", expected=0x0C)
    client = s.Client(cluster).open(vhost)
    assert [client.authenticate("intruder"), client.authenticate("guest")] == [0x15, s.OK]
    client = s.Client(cluster, certificate="host-1").open(cluster.vhost("tls", "host-1"), mechanism="EXTERNAL")
    assert s.text("localhost", "advertised_port", str(cluster.ports[0]["stream-tls"])) in client.rest
    [shown] = cluster.api("GET", "vhosts/tls/connections")
    assert (shown["protocol"], shown["user"], shown["ssl"]) == ("stream", "host-1", True)
    silent = s.Client(cluster).open(vhost, heartbeat=1)
    assert silent.next(s.CLOSE) is None and silent.has(s.HEARTBEAT)


@pytest.mark.parametrize("is_open", [False, True])
@pytest.mark.parametrize(
    ("sent", "code"),
    [
        (b"AMQP\0\0\x09\x01", 0x0E),
        (pack(">I", 2**20 + 1), 0x0E),
        (s.sized(b""), 0x0D),
        (s.sized(b"\0\x63\0\1call"), 0x0D),
        (s.sized(b"\0\2\0\1\0\x7f\xff\xff\xff"), 0x0D),
    ],
)
def test_bad_frames_end_their_connection(cluster, is_open, sent, code):
    client = s.Client(cluster).open("/") if is_open else s.Client(cluster)
    client.socket.sendall(sent)
    assert client.next(s.CLOSE)[5] == code and client.next(s.CLOSE) is None


def test_requests_before_a_login_and_too_many_offsets_in_a_frame(cluster, connect):
    stranger, client = s.Client(cluster), connect()
    stranger.send(0x0F, b"call", s.array([s.text("s")]))
    assert stranger.next(s.CLOSE)[5] == 0x0D and stranger.heard == []
    assert client.declare("n" * 257) == s.PRECONDITION and client.declare() == s.OK
    client.publish(range(5), lambda _: pack(">BHII", 0x90, 65535, 0, 0))
    assert client.next(s.CLOSE)[5] == 0x0E
