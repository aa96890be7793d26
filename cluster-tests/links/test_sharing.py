"""Shovels that share their connections."""

import pytest

from harness import until
from proxy import Proxy
from sites import Site, dashed


def start(near, source, destination, queues):
    """Imports a shovel for each queue, as a migration does."""
    common = {"src_uri": source, "dest_uri": destination, "src_predeclared": True, "reconnect_delay": 1}
    parameters = []
    for queue in queues:
        value = dashed({**common, "src_queue": queue, "dest_queue": queue, "share_connection": True})
        parameters.append({"vhost": near.name, "component": "shovel", "name": queue, "value": value})
    near.broker.api("POST", "definitions", {"parameters": parameters})


def shared_connections(site):
    return [one for one in site.broker.api("GET", "connections") if one["user"] == site.name]


@pytest.fixture
def single(new_cluster):
    with new_cluster(1) as cluster:
        yield Site(cluster)


@pytest.mark.parametrize("is_pull", [True, pytest.param(False, marks=pytest.mark.slow)])
def test_shovels_leave_room_for_applications_and_fail_alone(near, far, is_pull):
    source, destination = (far, near) if is_pull else (near, far)
    queues = [f"q{number}" for number in range(20)]
    for queue in queues:
        source.queue(queue)
        source.send(queue, range(10))
    for site in near, far:
        site.broker.api("PUT", f"vhost-limits/{site.name}/max-connections", {"value": 10})
    uris = {near: near.local, far: far.uri()}
    start(near, uris[source], uris[destination], ["missing", *queues])
    near.link("failed", "NOT_FOUND", name="missing")
    with destination.channel() as channel, source.channel():
        for queue in queues:
            near.link(name=queue)
            until(lambda queue=queue: channel.queue_declare(queue, passive=True).method.message_count >= 10)


@pytest.mark.slow
def test_a_full_queue_with_a_large_backlog_does_not_stop_the_others(single, far):
    single.queue("full", max_length=1, overflow="reject-publish")
    single.queue("free")
    far.queue("full", queue_type="quorum", delivery_limit=1)
    far.queue("free")
    for number in range(100):
        far.send("full", [number], size=1024 * 1024)
    start(single, far.uri(), single.local, ["full", "free"])
    until(lambda: "returning the messages" in (single.broker.folder / "n1.log").read_text(), single.links)
    far.send("free", range(2000))
    assert single.numbers("free", 2000) == list(range(2000))
    single.link("blocked", name="full", pending=1)
    assert set(single.numbers("full", 100)) == set(range(100))


@pytest.mark.slow
def test_connections_follow_the_channel_limit_come_back_and_close_when_unused(single, new_cluster):
    with new_cluster(1, "limits.channel_max = 2") as cluster:
        far, proxy = Site(cluster), Proxy(cluster.amqp)
        for queue in "abcde":
            far.queue(queue)
        start(single, far.uri(proxy.port), single.local, "abcde")
        for queue in "abcde":
            single.link(name=queue)
        until(lambda: len(shared_connections(far)) == 3)
        proxy.reset()
        for queue in "abcde":
            far.send(queue, [1])
            assert single.numbers(queue, 1) == [1]
        single.close()
        until(lambda: not shared_connections(far))
