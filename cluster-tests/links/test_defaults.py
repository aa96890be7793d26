"""Messages that default settings keep, where that takes a whole node."""

import contextlib

from brokers import Cluster
from device import Device
from harness import HOST, free_port, until
from sites import Site


def test_stored_sessions_lose_the_expiry_of_a_day(new_cluster):
    port = free_port()
    with new_cluster(1, f'listen.mqtt = "{HOST}:{port}"\nmqtt.session_expiry_s_max = 86400') as cluster:
        site = Site(cluster)

        def expiries():
            return [one["arguments"].get("x-expires") for one in site.get("queues") if one["name"].startswith("mqtt")]

        with contextlib.closing(Device(site, port, "away")) as device:
            device.subscribe("t")
        with contextlib.closing(Device(site, port, "connected")) as device:
            device.subscribe("t")
            assert expiries() == [86_400_000] * 2
            cluster.kill()
        settings = cluster.folder / "n1.toml"
        settings.write_text(settings.read_text().rpartition("\n")[0])
        cluster.start()
        until(lambda: expiries() == [None] * 2, expiries)


def test_a_parked_message_loses_its_expiration_when_it_is_moved(near):
    near.queue("jobs", dead_letter_exchange="nowhere")
    near.queue("dead")
    near.send("jobs", range(3), expiration="0")
    until(lambda: near.broker.api("GET", f"queues/{near.name}/jobs").get("messages_parked") == 3)

    def move():
        near.broker.ctl("messages", "move", "jobs", "--parked", "--to", "dead", "--vhost", near.name).check_returncode()
        return near.depth("dead") == 3

    # A message that is being tried again is not found.
    until(move)
    assert [one.properties.expiration for one in near.take("dead", 3)] == [None] * 3


def test_a_delayed_message_finds_a_queue_that_is_chosen_as_local(near):
    near.queue("q")
    with near.channel() as channel:
        channel.exchange_declare("later", "x-delayed-message", arguments={"x-delayed-type": "x-local-random"})
        channel.queue_bind("q", "later", "")
    near.send("", [1], "later", headers={"x-delay": 1})
    assert near.numbers("q", 1) == [1]


def test_a_restored_node_that_is_its_own_seed_waits_for_no_other(near, tmp_path):
    near.broker.ctl("backup", "create", tmp_path / "file").check_returncode()
    cluster = Cluster(tmp_path, 1)
    with (tmp_path / "n1.toml").open("a") as settings:
        settings.write(f'cluster.seeds = ["{HOST}:{cluster.ports["n1"]["peer"]}"]')
    cluster.restore(tmp_path / "file").check_returncode()
    try:
        cluster.start()
    finally:
        cluster.kill()
