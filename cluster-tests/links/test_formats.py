"""Each path that copies messages is given one of each stored format: AMQP 0-9-1, AMQP 1.0 and MQTT."""

import contextlib

import pytest

from brokers import quorate
from device import Device
from harness import HOST, free_port, until
from sites import Site


@pytest.fixture(scope="module")
def node(new_cluster):
    port = free_port()
    with new_cluster(1, f'listen.mqtt = "{HOST}:{port}"') as cluster:
        yield cluster, port


@pytest.fixture
def site(node):
    """Its queue `in` has the messages 1, 2 and 3, each in another format."""
    site = Site(node[0])
    site.queue("in", "amq.topic", dead_letter_exchange="", dead_letter_routing_key="out")
    site.queue("out")
    site.send("in", [1])
    site.queue("feed")
    site.send("feed", [2])
    site.define("shovel", src_uri=site.local, src_queue="feed", **over_amqp10(site, "dest", "in"))
    until(lambda: site.depth("in") == 2)
    with contextlib.closing(Device(site, node[1], "writer")) as device:
        device.publish("t", 3)
    yield site
    site.close()


def over_amqp10(site, side, queue):
    return {f"{side}_uri": site.uri(), f"{side}_protocol": "amqp10", f"{side}_address": f"/queues/{queue}"}


@pytest.mark.parametrize("side", ["src", "dest"])
@pytest.mark.parametrize("protocol", ["local", "amqp091", "amqp10"])
def test_shovel(site, side, protocol):
    keys = {"src_uri": site.local, "src_queue": "in", "dest_uri": site.local, "dest_queue": "out"}
    if protocol == "amqp091":
        keys[f"{side}_uri"] = site.uri()
    if protocol == "amqp10":
        keys |= over_amqp10(site, side, keys.pop(f"{side}_queue"))
    site.define("shovel", **keys)
    assert site.numbers("out", 3) == [1, 2, 3]


def test_get_and_dead_letter(site):
    request = {"count": 3, "ackmode": "reject_requeue_false", "encoding": "auto"}
    messages = site.broker.api("POST", f"queues/{site.name}/in/get", request)
    assert [message["payload"] for message in messages] == ["1", "2", "3"]
    assert site.numbers("out", 3) == [1, 2, 3]


def test_move_of_messages(site):
    site.broker.api("POST", f"quorate/queues/{site.name}/in/move", {"to": "out"})
    assert site.numbers("out", 3) == [1, 2, 3]


def test_move_of_the_queue(site):
    group = site.broker.api("GET", f"queues/{site.name}/in")["group"] % 3 + 1
    site.broker.ctl("queues", "move", "in", "--vhost", site.name, "--group", str(group), "--wait").check_returncode()
    assert site.numbers("in", 3) == [1, 2, 3]


def test_restores(site, new_cluster, tmp_path):
    backup, original = tmp_path / "backup", site.broker
    original.ctl("backup", "create", backup).check_returncode()
    place = ["--vhost", site.name, "--into", "out", *original.login()]
    quorate("backup", "restore-queue", backup, "in", *place).check_returncode()
    assert site.numbers("out", 3) == [1, 2, 3]
    with new_cluster(1, backup=backup) as site.broker:
        assert site.numbers("in", 3) == [1, 2, 3]
    site.broker = original
