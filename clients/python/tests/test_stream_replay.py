"""Readers far from the end of a stream, whose pages are read ahead. Two of the five nodes have no replica."""

import random
import re
from concurrent.futures import ThreadPoolExecutor

import pytest
from support import stream as s
from support.cluster import Cluster, until, web

SIZES = random.Random(1).choices([8, 1000, 30_000, 400_000], weights=[50, 30, 19, 1], k=24_000)


def body(offset):
    return b"%8d" % offset * (SIZES[offset] // 8)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    """Has a stream of about 230 MB, and none of it in the entry caches."""
    with Cluster(tmp_path_factory.mktemp("replay"), nodes=5) as cluster:
        client = s.Client(cluster).open("/")
        assert client.create(arguments={"stream-max-segment-size-bytes": "1000000"}) == s.OK
        client.declare()
        for first in range(0, len(SIZES), 100):
            for offset in range(first, first + 100):
                client.publish([offset], lambda offset: s.sized(body(offset)))
            client.confirms(100)
        for node in range(5):
            cluster.kill(node)
        cluster.start()
        yield cluster


def replayed(cluster):
    pages = "".join(web.get(f"http://127.0.0.1:{ports['http']}/metrics").text for ports in cluster.ports)
    return sum(map(int, re.findall(r"^quorate_replication_replayed_messages_total (\d+)", pages, re.MULTILINE)))


def read_to_the_end(client):
    """Returns the offsets, each of which has come with its body and a time."""
    offsets = []
    while not offsets or offsets[-1] < len(SIZES) - 1:
        messages = client.read(1)
        assert client.time_ms > 0 and all(data == body(offset) for offset, data in messages)
        offsets += [offset for offset, _ in messages]
    return offsets


def test_readers_on_all_nodes_get_every_message_from_their_own_offsets(cluster):
    def read(node, first):
        client = s.Client(cluster, node).open("/")
        client.subscribe(s.at(first), credit=30_000)
        return read_to_the_end(client) == list(range(first, len(SIZES)))

    with ThreadPoolExecutor(6) as readers:
        assert all(readers.map(read, [0, 1, 2, 3, 4, 0], [0, 1, 150, 777, 3000, 130]))
    assert replayed(cluster) > 5000


def test_a_replay_that_retention_overtakes_goes_on_with_what_is_left(cluster):
    client = s.Client(cluster).open("/")
    client.subscribe(credit=30_000)
    offsets = [offset for offset, _ in client.read(1)]
    cluster.policy("%2F", "s", {"max-length-bytes": 10_000_000})
    until(lambda: cluster.api("GET", "queues/%2F/s").get("messages", len(SIZES)) < 2000)
    offsets += read_to_the_end(client)
    assert offsets == sorted(set(offsets)) and len(offsets) < len(SIZES) // 2
    assert offsets[-500:] == list(range(len(SIZES) - 500, len(SIZES)))
