"""Streams on five nodes, two of which have no replica of a given stream."""

import itertools
import subprocess
from datetime import datetime

import pytest
from pika import BasicProperties
from pika.exceptions import ChannelClosedByBroker, ConnectionClosedByBroker
from support.cluster import BINARY, DEADLINE_S, Cluster, until

from quorate_sender.pika import ARGUMENTS, sender_of

STREAM = {"x-queue-type": "stream"}


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    flags = "--storage-checkpoint-entries=100", "--storage-lag-entries-max=100"
    with Cluster(tmp_path_factory.mktemp("streams"), *flags, nodes=5) as cluster:
        yield cluster


@pytest.fixture
def channel(cluster, vhost):
    channel = cluster.channel(vhost)
    channel.queue_declare("s", durable=True, arguments=STREAM)
    return channel


class Reader:
    def __init__(self, channel, offset="first", prefetch=50, arguments=None):
        self.channel, self.got = channel, []
        channel.basic_qos(prefetch_count=prefetch)
        arguments = ({} if offset is None else {"x-stream-offset": offset}) | (arguments or {})
        channel.basic_consume("s", lambda _, *delivery: self.got.append(delivery), arguments=arguments)

    def __iter__(self):
        while True:
            until(lambda: self.got or self.channel.connection.process_data_events(DEADLINE_S) or self.got)
            self.channel.basic_ack(self.got[0][0].delivery_tag)
            yield self.got.pop(0)

    def read(self, count):
        return [(properties.headers["x-stream-offset"], body) for _, properties, body in itertools.islice(self, count)]


def publish(channel, bodies, **properties):
    for body in bodies:
        channel.basic_publish("", "s", body, BasicProperties(**properties))


def depth(channel):
    return channel.queue_declare("s", passive=True).method.message_count


@pytest.mark.parametrize("node", range(5))
def test_each_kind_of_offset_on_every_node(cluster, vhost, channel, node):
    publish(channel, "abc", expiration="0", headers={"x-stream-offset": 77})
    starts = {"first": 0, "last": 2, "next": 3, None: 3, 1: 1, 99: 3, "1h": 0}
    starts |= {-1: 0, b"first": 0}
    starts |= {datetime(2000, 1, 1): 0, datetime(2100, 1, 1): 3}
    readers = [(Reader(cluster.channel(vhost, node=node), offset), first) for offset, first in starts.items()]
    publish(channel, "d", priority=9)
    for reader, first in readers:
        assert reader.read(4 - first) == list(enumerate([b"a", b"b", b"c", b"d"]))[first:]
    assert depth(channel) == 4


def test_offsets_keep_their_meaning_while_the_leader_and_then_all_nodes_are_killed(cluster, vhost, channel):
    shown = cluster.api("GET", f"queues/{vhost}/s")
    assert (shown["type"], len(shown["members"])) == ("stream", 3)
    leader = int(shown["leader"][-1])
    others = [node for node in range(5) if node != leader]
    readers = [Reader(cluster.channel(vhost, node=node)) for node in others]
    publisher = cluster.channel(vhost, node=others[0])
    bodies = [b"", *(b"%d" % number for number in range(1500)), b"x" * 16 * 2**20]
    publish(publisher, bodies[:200])
    cluster.kill(leader)
    publish(publisher, bodies[200:])
    assert all(reader.read(len(bodies)) == list(enumerate(bodies)) for reader in readers)
    for node in others:
        cluster.kill(node)
    cluster.start()
    readers = [Reader(cluster.channel(vhost, node=node)) for node in range(5)]
    assert all(reader.read(len(bodies)) == list(enumerate(bodies)) for reader in readers)


def test_any_settlement_is_credit_and_nothing_comes_twice(channel):
    publish(channel, "abcd")
    reader = Reader(channel, prefetch=1)
    for settle, body in zip((channel.basic_nack, channel.basic_reject, channel.basic_ack), b"abc", strict=True):
        until(lambda: channel.connection.process_data_events() or reader.got)
        assert depth(channel) == 4
        channel.connection.process_data_events()
        assert [delivery[2][0] for delivery in reader.got] == [body]
        settle(reader.got.pop()[0].delivery_tag)


def test_filters_and_signatures(cluster, vhost, channel):
    for value in ("a", "b", None, "c", "a"):
        publish(channel, "x", headers=value and {"x-stream-filter-value": value})
    for values, unfiltered, offsets in (("a", False, [0, 4]), (["b", "c"], True, [1, 2, 3])):
        arguments = {"x-stream-filter": values, "x-stream-match-unfiltered": unfiltered}
        assert [at for at, _ in Reader(cluster.channel(vhost), arguments=arguments).read(len(offsets))] == offsets
    delivery = next(iter(Reader(channel, arguments=ARGUMENTS)))
    assert sender_of(cluster.verifier, *delivery, vhost=vhost, queue="s").user == "guest"
    assert len(cluster.api("GET", f"quorate/queues/{vhost}/s/messages?from=2")["messages"]) == 3


def test_policies_set_retention_and_deletion_cancels_readers(cluster, vhost, channel):
    policy = {"pattern": "s", "apply-to": "streams"}
    limits = {"max-length-bytes": 5000, "stream-max-segment-size-bytes": 2000}
    cluster.api("PUT", f"policies/{vhost}/p", {**policy, "definition": limits})
    count = itertools.count(1)
    until(lambda: publish(channel, [b"x" * 1000]) or depth(channel) < next(count))
    cluster.api("PUT", f"policies/{vhost}/p", {**policy, "definition": {"max-age": "2s"}})
    until(lambda: depth(channel) == 0)
    cluster.api("DELETE", f"policies/{vhost}/p")
    reader, cancelled = Reader(channel, "next"), []
    publish(channel, "z")
    only = [(next(count) - 1, b"z")]
    # The leader has reported the depth. This read shows that the replica which readers use has come as far.
    assert reader.read(1) == only
    assert Reader(channel, 0).read(1) == only
    channel.add_on_cancel_callback(cancelled.append)
    cluster.api("DELETE", f"queues/{vhost}/s")
    until(lambda: channel.connection.process_data_events() or cancelled)


def test_what_a_stream_cannot_do_is_refused(cluster, vhost, channel):
    channel.queue_declare("q", durable=True, arguments={"x-queue-type": "quorum"})

    def declare(name, more, durable=True):
        return lambda channel: channel.queue_declare(name, durable=durable, arguments=STREAM | more)

    for act, said in [
        (declare("t", {}, durable=False), "406.*non-durable"),
        (declare("t", {"x-message-ttl": 5}), "406.*x-message-ttl"),
        (declare("t", {"x-max-age": "7 days"}), "406.*invalid_max_age"),
        (declare("s", {"x-max-age": "7D"}), "406.*inequivalent arg 'x-max-age'"),
        (declare("s", {"x-queue-type": "quorum"}), "406.*inequivalent arg 'x-queue-type'"),
        (declare("q", {}), "406.*inequivalent arg 'x-queue-type'"),
        (lambda channel: Reader(channel, prefetch=0), "406.*prefetch count is not set"),
        (lambda channel: Reader(channel, "yesterday"), "406.*x-stream-offset"),
        (lambda channel: channel.basic_get("s"), "540.*basic.get not supported"),
        (lambda channel: channel.queue_purge("s"), "540.*queue.purge not supported"),
    ]:
        with pytest.raises((ChannelClosedByBroker, ConnectionClosedByBroker), match=said):
            act(cluster.channel(vhost))
    assert cluster.request("DELETE", f"queues/{vhost}/s/contents").status_code == 400


def generate(cluster, vhost, *flags):
    uris = ",".join(f"amqp://guest:guest@127.0.0.1:{ports['amqp']}/{vhost}" for ports in cluster.ports)
    command = [BINARY, "perf", "stream", "--uri", uris, *flags]
    return subprocess.run(command, check=False, timeout=DEADLINE_S, capture_output=True, text=True)


@pytest.mark.parametrize("flags", ["--readers=200", "--readers=5 --replay", "--readers=5 --prefetch=1"])
def test_the_load_generator_finds_every_offset_with_readers_on_all_nodes(cluster, vhost, flags):
    done = generate(cluster, vhost, "--messages=5000", *flags.split())
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("flags", ["--size=0", "--size=65535 --messages=500", "--replay --rate=1000 --messages=5000"])
def test_the_load_generator_finds_every_offset_by_the_stream_protocol(cluster, vhost, flags):
    ports = ",".join(str(ports["stream"]) for ports in cluster.ports)
    done = generate(cluster, vhost, "--readers=10", "--stream-ports", ports, *flags.split())
    assert done.returncode == 0, done.stderr


@pytest.mark.parametrize("kind", ["amqp", "stream-tls"])
def test_the_load_generator_names_a_port_that_is_not_of_the_stream_protocol(cluster, vhost, kind):
    port = cluster.ports[0][kind]
    done = generate(cluster, vhost, f"--stream-ports={port}")
    assert done.returncode != 0
    assert f"cannot use the stream protocol at port {port} of 127.0.0.1" in done.stderr
    until(lambda: cluster.api("GET", f"queues/{vhost}") == [])


def test_the_load_generator_fills_a_named_stream_once_and_keeps_only_that(cluster, vhost, channel):
    uri = f"amqp://guest:guest@127.0.0.1:{cluster.ports[0]['amqp']}/{vhost}"
    flags = ["--messages=5000", "--replay", "--stream=s", "--turns=1", "--second-stream=1000000", "--uri", uri]
    publish(channel, "abc")
    for _ in range(2):
        subprocess.run([BINARY, "perf", "stream", *flags], check=True, timeout=DEADLINE_S)
    assert depth(channel) == 5000
    until(lambda: [queue["name"] for queue in cluster.api("GET", f"queues/{vhost}")] == ["s"])
