"""Restored volumes, salvage, and a node that starts without its cluster."""

import contextlib
import os
import shutil
import time

import pytest

from brokers import quorate
from harness import until
from sites import Site


def snapshot(cluster, name):
    with cluster.paused(name):
        time.sleep(0.05)
        shutil.copytree(cluster.folder / name, cluster.folder / f"{name}.snapshot")


def put_back(cluster, name):
    shutil.rmtree(cluster.folder / name)
    (cluster.folder / f"{name}.snapshot").rename(cluster.folder / name)


def flip(cluster, pattern, number):
    """Flips a bit in a message of the first node."""
    for path in (cluster.folder / "n1/store").glob(pattern):
        content = bytearray(path.read_bytes())
        if (at := content.find(f"{number} ".encode().ljust(40))) >= 0:
            content[at] ^= 0x40
            return path.write_bytes(content)
    raise AssertionError(f"no file {pattern} has message {number}")


def test_volumes_of_different_moments_continue_from_the_latest(new_cluster):
    with new_cluster(3) as cluster:
        site = Site(cluster)
        site.queue("three")
        site.queue("one", quorum_initial_group_size=1, queue_type="quorum")
        site.send("one", range(10))
        for round_, name in enumerate(cluster.ports):
            site.send("three", range(10 * round_, 10 * round_ + 10))
            # Nodes report their positions once a second, and save those of their peers when they stop.
            time.sleep(2.5)
            for other in cluster.ports:
                cluster.stop(other)
                cluster.start()
            snapshot(cluster, name)
        site.send("three", [99])
        cluster.kill()
        for name in cluster.ports:
            put_back(cluster, name)

        cluster.launch(*cluster.ports)
        until(lambda: "old copy" in cluster.log("n1"))
        cluster.kill()
        assert not list(cluster.folder.glob("n?/store.damaged-*"))

        for _ in "the restore", "a later start":
            cluster.launch(*cluster.ports, QUORATE_CLUSTER_RESTORED="monday")
            cluster.start()
            until(lambda: site.depth("three") == 30)
            cluster.kill()
        cluster.start()
        assert site.numbers("three", 30) == list(range(30))
        assert site.numbers("one", 10) == list(range(10))
        assert not list(cluster.folder.glob("n?/store.damaged-*"))


@pytest.mark.parametrize("pattern", ["*.log", "*.blob"])
def test_salvage_saves_all_but_the_damaged_messages_and_names_those(new_cluster, tmp_path, pattern):
    with new_cluster(1) as cluster:
        site = Site(cluster)
        site.queue("orders")
        site.queue("done")
        site.send("done", range(1000, 1010))
        site.take("done", 10)
        for number in range(100):
            site.send("orders", [number], size=5000)
        cluster.kill()
        if pattern == "*.blob":
            cluster.start()
            cluster.kill()
        flip(cluster, pattern, 50)
        result = quorate("backup", "salvage", cluster.folder / "n1", tmp_path / "saved")
    result.check_returncode()
    missing = "1 messages of 'orders'" if pattern == "*.blob" else "with the messages that were published in them"
    assert missing in result.stdout
    with new_cluster(1, backup=tmp_path / "saved") as site.broker:
        # A damaged write-ahead log loses a block of 32 KiB.
        numbers = site.numbers("orders", 92)
        assert f"with {len(numbers)} messages" in result.stdout
        assert numbers == sorted(numbers)
        assert 50 not in numbers
        assert set(range(100)) - set(numbers) <= ({50} if pattern == "*.blob" else set(range(50, 58)))
        assert site.depth("done") == 0


def test_a_node_that_has_left_its_cluster_running_takes_no_administrator_by_password(new_cluster):
    with new_cluster(3) as cluster:
        cluster.api("PUT", "users/former", {"password": "secret", "tags": "administrator"})
        cluster.stop("n1")
        cluster.api("DELETE", "users/former")
        cluster.kill()
        cluster.launch("n1")

        def refusal():
            with contextlib.suppress(OSError):
                status, answer = cluster.request("GET", "users", login="former:secret")
                assert status != 200
                return "may be outdated" in answer["reason"]

        until(refusal)
        plan = quorate(
            "ctl", "--node", f"127.0.0.1:{cluster.http}", "--data-dir", cluster.folder / "n1", "cluster", "recover"
        )
        assert "WARNING: this node has been out of its cluster since" in plan.stdout
        cluster.start()
        assert cluster.request("GET", "users", login="former:secret")[0] == 401
        cluster.api("GET", "users")


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_leaves_the_files_of_an_offline_command_to_the_owner(new_cluster):
    with new_cluster(3) as cluster:
        cluster.kill()
        data = cluster.folder / "n1"
        for path in [data, *data.glob("**/*")]:
            os.chown(path, 4242, 4242)
        for folder in list(data.parents)[:3]:
            folder.chmod(folder.stat().st_mode | 0o001)
        result = quorate("recover-lost-majority", "--config", cluster.folder / "n1.toml", "--i-accept-data-loss")
        assert result.returncode == 0, result.stderr
        assert {path.stat().st_uid for path in data.glob("**/*")} == {4242}
