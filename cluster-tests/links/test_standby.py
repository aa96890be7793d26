"""Rounds of backups: the follower, promotion, restore points, and switching sites."""

import contextlib
import itertools
import os
import re
import shutil
import subprocess
import tempfile
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

import pika
import pytest

from brokers import BINARY, quorate
from harness import HOST, until
from sites import PASSWORD, Site
from test_backup import check_golden, error, moved, output

# Two rounds, written once: one of a queue `early` with one message, and one by `fill`.
GOLDEN = Path(__file__).with_name("format-3.rounds")
IDENTITY = Path(__file__).with_name("packed") / "identity.txt"
RECIPIENT = IDENTITY.with_name("recipient.txt")
# The first offset after a promotion.
PROMOTED = 8 * 2**44
NOBODY = 65534
STRACE = shutil.which("strace")
needs_strace = pytest.mark.skipif(not STRACE, reason="needs strace")


def take_round(cluster, folder, *options):
    """Stores a round, and returns the sizes of its files by their kinds."""
    done = until(lambda: (done := cluster.ctl("backup", "follow", folder, "--once", *options)).returncode == 0 and done)
    number = int(re.findall(r"Stored round (\d+)", done.stderr)[0])
    return {file.name[10:]: file.stat().st_size for file in folder.glob(f"{number:010}*")}


def blob_bytes(files):
    return sum(size for name, size in files.items() if "blobs" in name)


@contextlib.contextmanager
def following(cluster, folder, *options):
    """Runs a follower until it is killed at the end, and gives a function that reads its log."""
    log = folder.with_suffix(".log")
    with log.open("w") as file:
        command = [BINARY, "ctl", *cluster.login(), "backup", "follow", folder, "--every", "1s", *options]
        process = subprocess.Popen(command, env={}, stderr=file)
    try:
        yield log.read_text
    finally:
        process.kill()
        process.wait()


def now():
    return datetime.now(UTC).isoformat(timespec="milliseconds")


def offsets(site, stream, count):
    return [one.properties.headers["x-stream-offset"] for one in site.take(stream, count, stream_offset="first")]


def test_rounds_of_format_3_are_restored(new_cluster):
    with new_cluster(1, backup=GOLDEN) as cluster:
        assert check_golden(cluster).numbers("early", 1) == [7]


def test_a_round_brings_only_what_is_new_and_undoes_a_deletion(new_cluster, tmp_path):
    folder = tmp_path / "rounds"
    with new_cluster(1) as cluster:
        site = Site(cluster)
        site.queue("orders")
        site.send("orders", range(1000), size=1000)
        first = take_round(cluster, folder)
        site.send("orders", range(1000, 1100), size=1000)
        # The cluster notes its follower after the first round, which changes the metadata.
        second = take_round(cluster, folder)
        third, before = take_round(cluster, folder), now()
        assert blob_bytes(first) > 1000_000
        assert 100_000 < blob_bytes(second) < 120_000
        assert "-0.state" not in third
        assert blob_bytes(third) == 0

        cluster.api("DELETE", f"queues/{site.name}/orders")
        take_round(cluster, folder)
        restore = ["backup", "restore-queue", folder, "orders", "--vhost", site.name, *cluster.login()]
        assert "with --at" in error(quorate(*restore))
        assert "no durable queue" in error(quorate(*restore, "--at", now()))
        output(quorate(*restore, "--at", before))
        assert site.numbers("orders", 1100) == list(range(1100))
        assert "no usable round" in error(quorate("backup", "verify", folder, "--at", "2001-01-01T00:00:00Z"))
        rows = [row.split("\t") for row in output(quorate("ctl", "backup", "rounds", folder)).splitlines()[1:]]
        assert len(rows) == 4
        for number, listed, *_ in rows:
            assert f"Using round {number} of {listed}" in quorate("backup", "verify", folder, "--at", listed).stderr
    # A full disk would let no round succeed, so the clean-up does not wait for one.
    for index in sorted(folder.glob("*.round"))[:-1]:
        index.unlink()
    assert cluster.ctl("backup", "follow", folder, "--once").returncode != 0
    assert not list(folder.glob("*.blobs"))


def test_encrypted_rounds_are_checked_repaired_and_deleted_without_a_key(new_cluster, tmp_path):
    folder, packing = tmp_path / "rounds", ["--compress", "--recipients-file", RECIPIENT]
    verify = ["backup", "verify", folder, "--identity", IDENTITY]
    with new_cluster(1) as cluster:
        site = Site(cluster)
        site.queue("orders")
        for number in range(2):
            site.send("orders", [number], headers={"mark": "in the clear"})
            take_round(cluster, folder, *packing)
        assert not [file for file in folder.iterdir() if re.search(b"in the clear|orders", file.read_bytes())]
        assert "name the file with its secret key" in error(quorate("backup", "verify", folder))

        damaged = max(folder.glob("*.blobs.zst.age"))
        damaged.write_bytes(damaged.read_bytes()[:-1])
        older = quorate(*verify)
        assert "messages: 1\n" in output(older)
        assert f"so an older one is used: {damaged.name} is damaged" in older.stderr
        with following(cluster, folder, *packing, "--keep", "all:1s") as log:
            until(lambda: not damaged.exists(), log)
            assert f"{damaged.name} is damaged" in log()
            assert "another follower" in error(cluster.ctl("backup", "follow", folder, "--once"))
        assert "its rounds are encrypted" in error(cluster.ctl("backup", "follow", folder, "--once"))
        assert "messages: 2\n" in output(quorate(*verify))


def test_a_follower_needs_only_its_tag_and_every_node_shows_its_age(near, tmp_path):
    cluster, login = near.broker, ["--node", f"{HOST}:{near.broker.http}", "--user", near.name, "--password", PASSWORD]
    follow = ["ctl", *login, "backup", "follow", tmp_path]
    assert quorate(*follow).returncode == 77
    near.tag_user("quorate-backup")
    begin = time.time()
    until(lambda: quorate(*follow, "--once").returncode == 0)
    assert cluster.request("GET", "overview", login=near.login)[0] == 401

    def stored(ports):
        with urllib.request.urlopen(f"http://{HOST}:{ports['http']}/metrics") as page:
            return float(re.findall(r"\nquorate_backup_round_timestamp_seconds (\S+)", page.read().decode())[0])

    assert all(stored(ports) >= begin - 1 for ports in cluster.ports.values())
    # Only the first round is in the metadata.
    begin = time.time()
    until(lambda: take_round(cluster, tmp_path) and all(stored(ports) >= begin for ports in cluster.ports.values()))
    assert re.search(r"Stored round +0 d 00:0", output(cluster.ctl("status", "--format", "table")))
    output(cluster.ctl("backup", "forget-follower"))
    until(lambda: {stored(ports) for ports in cluster.ports.values()} == {0})


def test_a_lost_site_costs_only_what_came_after_the_last_round(new_cluster, tmp_path):
    folder, confirmed_at = tmp_path / "rounds", []

    def publish():
        with contextlib.suppress(pika.exceptions.AMQPError), site.channel() as channel:
            channel.confirm_delivery()
            for number in itertools.count():
                channel.basic_publish("x", "key", str(number), pika.BasicProperties(delivery_mode=2))
                confirmed_at.append(time.time())

    with new_cluster(3) as old, ThreadPoolExecutor() as pool:
        site = Site(old)
        site.queue("orders", "x")
        site.queue("events", "x", queue_type="stream")
        publisher = pool.submit(publish)
        try:
            with following(old, folder) as log:
                until(lambda: log().count("Stored round") >= 4 and len(confirmed_at) > 50, log)
            cut = old.api("GET", "quorate/backup/follower")["time_ms"] / 1000
            count = len(confirmed_at)
            until(lambda: len(confirmed_at) > count + 20)
        finally:
            old.kill()
        publisher.result()
        with new_cluster(3, backup=folder) as new:
            there, safe = moved(site, new), sum(when < cut for when in confirmed_at)
            kept = there.numbers("orders", safe)
            print(f"confirmed: {len(confirmed_at)}, before the last round: {safe}, promoted: {len(kept)}")
            assert kept == list(range(len(kept)))
            assert safe <= len(kept) < len(confirmed_at)
            there.send("events", [10**6])
            *events, last = offsets(there, "events", len(kept))
            assert (events, last) == (list(range(len(events))), PROMOTED)
            # The one unconfirmed message may have reached only one of its two groups.
            assert len(events) >= safe
            assert abs(len(events) - len(kept)) <= 1
            assert new.request("GET", "quorate/backup/follower")[0] == 404

            old.start()
            output(old.ctl("backup", "create", tmp_path / "old"))
            words = ["restore-queue", tmp_path / "old", "orders", "--since", folder, "--vhost", site.name]
            output(quorate("backup", *words, *new.login()))
            rest = there.numbers("orders", len(confirmed_at) - len(kept))
            assert rest == list(range(len(kept), len(kept) + len(rest)))


def test_the_old_site_gives_what_the_promoted_round_lacked_though_a_later_round_has_it(new_cluster, tmp_path):
    folder = tmp_path / "rounds"
    with new_cluster(1) as old:
        site = Site(old)
        site.queue("orders")
        for first in 0, 10:
            site.send("orders", range(first, first + 10))
            take_round(old, folder, "--recipients-file", RECIPIENT)
        output(old.ctl("backup", "create", tmp_path / "old"))
    late = max(folder.glob("*.blobs.age"))
    late.rename(tmp_path / "late")
    with new_cluster(1, backup=folder, options=["--identity", IDENTITY]) as new:
        (tmp_path / "late").rename(late)
        words = ["restore-queue", tmp_path / "old", "orders", "--since", folder, "--vhost", site.name, *new.login()]
        assert "--since-identity" in error(quorate("backup", *words))
        output(quorate("backup", *words, "--since-identity", IDENTITY))
        assert moved(site, new).numbers("orders", 20) == list(range(20))


def test_a_file_that_all_rounds_need_costs_only_its_messages(new_cluster, tmp_path):
    folder = tmp_path / "rounds"
    with new_cluster(1) as old:
        site = Site(old)
        for queue in "parked", "orders":
            site.queue(queue)
            site.send(queue, range(3))
            take_round(old, folder)
    min(folder.glob("*.blobs")).unlink()
    assert "add --partial" in error(quorate("backup", "verify", folder))
    assert "parked\tclassic\t0, and 3 lost" in output(quorate("backup", "verify", folder, "--partial", "--list"))
    with new_cluster(1, backup=folder, options=["--partial"]) as new:
        site = moved(site, new)
        site.send("parked", [3])
        assert (site.numbers("parked", 1), site.numbers("orders", 3)) == ([3], [0, 1, 2])


@pytest.mark.slow
def test_rounds_go_on_without_a_group_that_has_no_majority(new_cluster, tmp_path):
    folder = tmp_path / "rounds"
    with new_cluster(3) as old:
        site = Site(old)
        site.queue("orders")
        site.queue("alone", queue_type="quorum", quorum_initial_group_size=1)
        for queue in "orders", "alone":
            site.send(queue, [0])
        take_round(old, folder)
        site.send("alone", [1])
        [holder] = old.api("GET", f"queues/{site.name}/alone")["members"]
        old.kill(holder.removeprefix("rabbit@"))
        site.send("orders", [1])
        with following(old, folder) as log:
            until(lambda: log().count("Stored partial round") >= 3, log)
        assert "is as it was" in log()
        assert "Stored round" not in log()
        assert "the round is partial" in error(old.ctl("backup", "follow", folder, "--once"))
    whole = quorate("backup", "verify", folder)
    assert "messages: 2\n" in output(whole)
    assert "--partial takes" in whole.stderr
    assert "alone\tquorum\t1 of an older round" in output(quorate("backup", "verify", folder, "--partial", "--list"))
    with new_cluster(1, backup=folder, options=["--partial"]) as new:
        site = moved(site, new)
        site.send("alone", [2])
        assert (site.numbers("orders", 2), site.numbers("alone", 2)) == ([0, 1], [0, 2])


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
def test_root_promotes_its_rounds_into_the_directory_of_another_user(new_cluster, tmp_path):
    with new_cluster(1) as cluster, tempfile.TemporaryDirectory() as data:
        take_round(cluster, tmp_path / "rounds")
        cluster.kill()
        os.chown(data, NOBODY, NOBODY)
        output(cluster.restore(tmp_path / "rounds", "--data-dir", data))
        assert {file.stat().st_uid for file in Path(data).rglob("*")} == {NOBODY}


@pytest.mark.slow
def test_a_planned_switch_and_its_way_back_lose_and_repeat_nothing(new_cluster, tmp_path):
    def leave(site, folder):
        site.order("stop")
        for name in site.broker.ports:
            output(site.broker.ctl("cluster", "drain", name))
        take_round(site.broker, folder)
        message = {"properties": {}, "routing_key": "orders", "payload": "0", "payload_encoding": "string"}
        assert site.broker.request("POST", f"exchanges/{site.name}/amq.default/publish", message)[0] == 503
        get = {"count": 1, "ackmode": "ack_requeue_false", "encoding": "auto"}
        assert site.broker.request("POST", f"queues/{site.name}/orders/get", get)[0] == 503
        site.broker.kill()

    with new_cluster(3) as first:
        site = Site(first)
        site.queue("orders")
        site.queue("events", queue_type="stream")
        site.queue("copies")
        site.define("shovel", src_uri=site.local, src_queue="events", dest_uri=site.local, dest_queue="copies")
        site.send("orders", range(100))
        take_round(first, tmp_path / "there")
        assert site.numbers("orders", 100) == list(range(100))
        for queue in "orders", "events":
            site.send(queue, range(100, 200))
        leave(site, tmp_path / "there")
    with new_cluster(1, backup=tmp_path / "there") as second:
        site = moved(site, second)
        site.order("start")
        for queue in "orders", "events":
            site.send(queue, range(200, 300))
        leave(site, tmp_path / "back")
    with new_cluster(1, backup=tmp_path / "back") as third:
        site = moved(site, third)
        site.order("start")
        for queue in "orders", "events":
            site.send(queue, [300])
        assert site.numbers("orders", 201) == site.numbers("copies", 201) == list(range(100, 301))
        assert offsets(site, "events", 201) == [*range(100), *range(PROMOTED, PROMOTED + 100), 2 * PROMOTED]


@pytest.mark.parametrize("kind", ["create", pytest.param("follow", marks=pytest.mark.slow)])
def test_a_shovel_stays_exactly_once_across_a_restore(new_cluster, tmp_path, kind):
    with new_cluster(1) as cluster, ThreadPoolExecutor() as pool:
        site = Site(cluster)
        site.queue("events", queue_type="stream")
        site.queue("copies")
        site.define("shovel", src_uri=site.local, src_queue="events", dest_uri=site.local, dest_queue="copies")
        numbers = itertools.takewhile(lambda _: not is_taken, itertools.count())
        is_taken = False
        publisher = pool.submit(lambda: [site.send("events", [number]) for number in numbers])
        try:
            until(lambda: site.depth("copies") > 30)
            output(cluster.ctl("backup", kind, tmp_path / "backup", *["--once"] * (kind == "follow")))
        finally:
            is_taken = True
        publisher.result()
    with new_cluster(1, backup=tmp_path / "backup") as cluster:
        site = moved(site, cluster)
        site.order("start")
        site.send("events", [10**6])
        events = site.numbers("events", site.depth("events"), stream_offset="first")
        assert site.numbers("copies", len(events)) == events


@pytest.mark.slow
@needs_strace
def test_a_follower_that_is_killed_at_each_kind_of_write_leaves_a_whole_round(new_cluster, tmp_path):
    folder = tmp_path / "rounds"
    with new_cluster(1) as cluster:
        site, sent = Site(cluster), itertools.count()
        site.queue("orders")
        take_round(cluster, folder)
        follow = [BINARY, "ctl", *cluster.login(), "backup", "follow", folder, "--once", "--keep", "all:1s"]
        for call in "write", "fsync", "/^rename", "/^unlink":
            for nth in itertools.count(1):
                site.send("orders", [next(sent)])
                injection = [STRACE, "-o", tmp_path / "trace", "-e", f"inject={call}:signal=KILL:when={nth}"]
                done = subprocess.run([*injection, *follow], env={}, capture_output=True, check=False)
                output(quorate("backup", "verify", folder))
                if done.returncode != -9:
                    break
            print(f"killed at {nth - 1} calls of {call}")
            assert nth > 1
        take_round(cluster, folder)
        assert f"messages: {next(sent)}\n" in output(quorate("backup", "verify", folder))


@pytest.mark.slow
@needs_strace
def test_a_round_does_not_wait_for_a_slow_disk_as_a_backup_does(new_cluster, tmp_path):
    with new_cluster(1) as cluster, ThreadPoolExecutor() as pool:
        site, is_done = Site(cluster), False
        site.queue("orders")
        delay = ["-e", "trace=fdatasync", "-e", "inject=fdatasync:delay_enter=600ms"]
        tracer = subprocess.Popen([STRACE, "-qf", "-o", tmp_path / "trace", *delay, f"-p{cluster.processes['n1'].pid}"])
        numbers = itertools.takewhile(lambda _: not is_done, itertools.count())
        publisher = pool.submit(lambda: [site.send("orders", [number]) for number in numbers])
        try:
            with following(cluster, tmp_path / "rounds") as log:
                until(lambda: log().count("was unavailable or slow") >= 2, log)
                assert max(map(int, re.findall(r"paused for (\d+) ms", log()))) <= 250
            output(cluster.ctl("backup", "create", tmp_path / "backup"))
        finally:
            is_done = True
            tracer.terminate()
            tracer.wait()
        publisher.result()
