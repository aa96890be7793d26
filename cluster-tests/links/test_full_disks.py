"""Each writer tries to fill disks of 1 GiB, with default settings. Consuming or a purge brings publishing back."""

import contextlib
import itertools
import os
import shutil
import subprocess
import time

import pika
import pytest

from brokers import Cluster
from harness import HOST, until
from sites import Site

pytestmark = [pytest.mark.slow, pytest.mark.skipif(os.geteuid() != 0, reason="needs root")]

MIB = 1 << 20
BODY = os.urandom(MIB // 2)
HEAL_AT_ONCE = "cluster.replace_after_ms = 2000\ncluster.heal_after_ms = 3000"


@contextlib.contextmanager
def on_small_disks(folder, size=3, settings=""):
    cluster = Cluster(folder, size, settings, is_small=False)
    with contextlib.ExitStack() as mounts:
        for name in cluster.ports:
            (folder / name).mkdir()
            subprocess.run(["mount", "-t", "tmpfs", "-o", "size=1g", "none", folder / name], check=True)
            mounts.callback(subprocess.run, ["umount", folder / name], check=True)
        mounts.callback(cluster.kill)
        cluster.start()
        yield cluster
        assert all(process.poll() is None for process in cluster.processes.values())


def publish(site, queue, count, patience=3):
    """Publishes with confirms until the connection is blocked. Returns the number of confirms."""
    confirmed = 0
    parameters = pika.ConnectionParameters(HOST, site.broker.amqp, site.name, blocked_connection_timeout=patience)
    with contextlib.suppress(pika.exceptions.AMQPError), pika.BlockingConnection(parameters) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        while confirmed < count:
            channel.basic_publish("", queue, BODY, pika.BasicProperties(delivery_mode=2))
            confirmed += 1
    return confirmed


def consume(site, queue):
    count = 0
    with site.channel() as channel:
        channel.basic_qos(prefetch_count=20)
        for method, _, body in channel.consume(queue, inactivity_timeout=4):
            if method is None:
                return count
            assert body == BODY
            channel.basic_ack(method.delivery_tag)
            count += 1


def free_mib(cluster):
    return min(shutil.disk_usage(cluster.folder / name).free for name in cluster.processes) // MIB


def settle(cluster):
    """Waits until the disks have stopped filling, and returns the least free space that was seen."""
    least, since = free_mib(cluster), time.monotonic()
    while time.monotonic() < since + 8:
        time.sleep(0.05)
        if free_mib(cluster) < least:
            least, since = free_mib(cluster), time.monotonic()
    return least


def empty(site, way_out, expected):
    """Empties the queues, which must have the expected numbers of messages, and waits until publishing works."""
    received = dict.fromkeys(expected, 0)

    def is_empty():
        for queue in expected:
            if way_out == "purge":
                with site.channel() as channel:
                    channel.queue_purge(queue)
            else:
                received[queue] += consume(site, queue)
        return way_out == "purge" or all(received[queue] >= count for queue, count in expected.items())

    until(is_empty, lambda: f"{received} of {expected}", 300)
    site.queue("probe")
    until(lambda: publish(site, "probe", 20) == 20, lambda: f"publishing, with {free_mib(site.broker)} MiB free")


def publishers_that_reconnect(site):
    count = publish(site, "work", 5000)
    # The first message of each connection may pass the alarm.
    while confirmed := publish(site, "work", 1, patience=1):
        count += confirmed
    return {"work": count}


def dead_letters(site):
    count, rejected = publish(site, "work", 5000), 300
    for queue, group in ("parked", 1), ("audit", 2):
        site.queue(queue, "dead")
        site.broker.ctl("queues", "move", queue, "--vhost", site.name, "--group", str(group))
    with site.channel() as channel:
        channel.basic_qos(prefetch_count=20)
        for method, _, _ in itertools.islice(channel.consume("work"), rejected):
            channel.basic_reject(method.delivery_tag, requeue=False)
    return {"work": count - rejected, "parked": rejected, "audit": rejected}


def a_move(site):
    count = publish(site, "work", 5000)
    for group in "12":
        if "is moving" in site.broker.ctl("queues", "move", "work", "--vhost", site.name, "--group", group).stdout:
            break
    until(lambda: any("has room for" in site.broker.log(name) for name in site.broker.ports))
    return {"work": count}


def another_program(site):
    count = publish(site, "work", 1000)
    settle(site.broker)
    for name in site.broker.ports:
        with contextlib.suppress(OSError), (site.broker.folder / name / "filler").open("wb", buffering=0) as filler:
            while True:
                filler.write(BODY)
    return {"work": count}


@pytest.mark.parametrize("way_out", ["consume", "purge", "restart and purge"])
@pytest.mark.parametrize("writer", [publishers_that_reconnect, dead_letters, a_move, another_program])
def test_a_full_cluster_can_be_emptied(tmp_path, writer, way_out):
    with on_small_disks(tmp_path) as cluster:
        site = Site(cluster)
        site.queue("work", dead_letter_exchange="dead")
        expected = writer(site)
        assert settle(cluster) >= 8 or writer is another_program
        if way_out == "restart and purge":
            cluster.kill()
            cluster.start()
        empty(site, way_out.split()[-1], expected)


@pytest.mark.skipif(not os.path.exists("/dev/loop-control"), reason="needs loop devices")
def test_a_node_can_be_emptied_after_root_has_filled_its_reserve_on_ext4(tmp_path):
    cluster, image, data = Cluster(tmp_path, 1), tmp_path / "image", tmp_path / "n1"
    data.mkdir()
    subprocess.run(["mkfs.ext4", "-q", "-m", "5", image, "1g"], check=True)
    subprocess.run(["mount", "-o", "loop", image, data], check=True)
    try:
        cluster.start()
        site = Site(cluster)
        site.queue("work")
        count = publish(site, "work", 600)
        settle(cluster)
        with (data / "filler").open("wb", buffering=0) as filler:
            for size in 8 * MIB, MIB, 4096:
                with contextlib.suppress(OSError):
                    while True:
                        os.posix_fallocate(filler.fileno(), os.fstat(filler.fileno()).st_size, size)
        until(lambda: "a program of root has filled the disk" in cluster.log("n1"), "the cause in the log")
        empty(site, "consume", {"work": count})
    finally:
        cluster.kill()
        subprocess.run(["umount", data], check=True)


@pytest.mark.parametrize("way_out", ["consume", "purge"])
def test_healing_waits_for_room(tmp_path, way_out):
    with on_small_disks(tmp_path, 4, HEAL_AT_ONCE) as cluster:
        site, expected = Site(cluster), {}
        for group in range(1, 5):
            queue = f"q{group}"
            site.queue(queue)
            cluster.ctl("queues", "move", queue, "--vhost", site.name, "--group", str(group))
            expected[queue] = publish(site, queue, 440, patience=20)
        settle(cluster)
        cluster.kill("n4")
        until(lambda: "has no room for a replica" in cluster.ctl("cluster", "status").stdout)
        settle(cluster)
        assert publish(site, "q1", 3) == 3
        empty(site, way_out, expected)
        until(lambda: "no change in progress" in cluster.ctl("cluster", "status").stdout)


@pytest.mark.parametrize("way_out", ["consume", "purge"])
def test_a_second_store_waits_for_room(tmp_path, way_out):
    with on_small_disks(tmp_path, 3, HEAL_AT_ONCE) as cluster:
        site = Site(cluster)
        site.queue("work")
        count = publish(site, "work", 1000, patience=20)
        settle(cluster)
        cluster.kill("n3")
        subprocess.run(
            [cluster.processes["n1"].args[0], "set-aside", "--anyway", "--data-dir", tmp_path / "n3"], check=True
        )
        cluster.launch("n3")
        until(lambda: "has no room for a replica" in cluster.ctl("cluster", "status").stdout)
        settle(cluster)
        assert publish(site, "work", 3) == 3
        empty(site, way_out, {"work": count})
        until(lambda: "no change in progress" in cluster.ctl("cluster", "status").stdout)
        cluster.start()
