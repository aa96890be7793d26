"""Online backup, and the restore of a cluster or of one queue."""

import copy
import itertools
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from brokers import BINARY, Cluster, quorate
from harness import until
from sites import Site

# Written once by `fill`, and never again: every later version has to restore it.
GOLDEN = Path(__file__).with_name("format-1.backup")
# The same by 898aa8d8 with --skip-unavailable, while the only replica of the queue `dead` was down.
INCOMPLETE = GOLDEN.with_name("format-2.backup")
JOBS = 200
# The first offset after a restore.
RESTORED = 8 << 44


def output(done):
    assert done.returncode == 0, done.stderr
    return done.stdout


def error(done):
    assert done.returncode == 1, done
    return done.stderr


def moved(site, cluster):
    site = copy.copy(site)
    site.broker = cluster
    return site


def fill(site, path, *options, verb="create"):
    site.queue("held", "x", queue_type="quorum", delivery_limit=0)
    site.send("key", range(10), "x", headers={"a": 1})
    site.queue("events", queue_type="stream")
    site.send("events", range(5))
    output(site.broker.ctl("streams", "set-offset", "events", "reader", "3", "--vhost", site.name))
    site.queue("unused", expires=600_000)
    site.send("unused", [1])
    site.define("shovel", src_uri=site.local, src_queue="a", dest_uri=site.local, dest_queue="b")
    site.link()
    with site.channel() as channel:
        channel.queue_declare("own", exclusive=True)
        channel.queue_declare("in memory")
        channel.queue_declare("auto", durable=True, auto_delete=True)
        for queue in "in memory", "auto":
            site.send(queue, [1])
        channel.basic_consume("auto", print)
        channel.basic_get("held")
        output(site.broker.ctl("backup", verb, path, *options))


def check(site):
    messages = site.take("held", 10)
    assert [(one.number, one.method.redelivered) for one in messages] == [(n, n == 0) for n in range(10)]
    assert (messages[0].method.routing_key, messages[0].properties.headers["a"]) == ("key", 1)
    site.send("key", [10], "x")
    site.send("events", [5])
    assert (site.numbers("held", 1), site.numbers("events", 3, stream_offset=3)) == ([10], [3, 4, 5])
    offsets = site.broker.ctl("streams", "offsets", "events", "--vhost", site.name, "--format", "csv")
    assert "reader,,3" in output(offsets)
    assert (site.numbers("unused", 1), site.numbers("auto", 1), site.depth("in memory")) == ([1], [1], 0)
    until(lambda: not {"own", "auto"} & {queue["name"] for queue in site.get("queues")})
    site.link("stopped")


def test_a_cluster_is_restored_and_outlives_its_first_node(near, new_cluster, tmp_path):
    near.queue("large")
    near.send("large", [1], size=16 * 1024 * 1024)
    fill(near, tmp_path / "file")
    assert (tmp_path / "file").stat().st_mode & 0o777 == 0o600
    with new_cluster(4, backup=tmp_path / "file") as cluster:
        until(lambda: all(len(group["members"]) == 3 for group in cluster.api("GET", "cluster")["groups"]))
        cluster.kill("n1")
        check(moved(near, cluster))
        assert moved(near, cluster).take("large", 1)[0].size == 16 * 1024 * 1024
        assert "has data already" in error(cluster.restore(GOLDEN))
        # A node that has lost its disk joins the others.
        (cluster.folder / "n1").rename(tmp_path / "lost")
        assert "is running at" in output(cluster.restore(GOLDEN, "--only-on", "n1"))


def test_a_restored_node_waits_for_a_second_and_gives_out_no_offset_again(near, tmp_path):
    near.queue("older", queue_type="stream")
    near.send("older", range(2))
    output(near.broker.ctl("backup", "create", tmp_path / "file"))
    cluster = Cluster(tmp_path, 2)
    assert "when a second node has copied" in output(cluster.restore(tmp_path / "file"))
    try:
        cluster.launch("n1")
        until(lambda: "clients wait until another node has copied it" in (tmp_path / "n1.log").read_text())
        assert "serving clients" not in (tmp_path / "n1.log").read_text()
        cluster.start()
        site = moved(near, cluster)
        site.queue("newer", queue_type="stream")
        for stream, expected in ("older", [0, 1, RESTORED]), ("newer", [RESTORED]):
            site.send(stream, [2])
            messages = site.take(stream, len(expected), stream_offset="first")
            assert [one.properties.headers["x-stream-offset"] for one in messages] == expected
    finally:
        cluster.kill()


def check_golden(cluster):
    """Checks a cluster that is restored from a file of `fill`, after a restart. Returns its site."""
    site = Site(cluster)
    site.name = cluster.api("GET", "queues")[0]["vhost"]
    cluster.kill()
    cluster.start()
    check(site)
    return site


def test_a_backup_of_format_1_is_restored(new_cluster):
    with new_cluster(1, backup=GOLDEN) as cluster:
        check_golden(cluster)


def test_a_backup_of_format_2_is_restored_without_the_messages_that_it_left_out(new_cluster):
    listing = output(quorate("backup", "verify", "--list", INCOMPLETE))
    assert "INCOMPLETE" in listing
    assert "dead\tquorum\tleft out\n" in listing
    with new_cluster(1, backup=INCOMPLETE) as cluster:
        site = Site(cluster)
        site.name = cluster.api("GET", "queues")[0]["vhost"]
        cluster.kill()
        cluster.start()
        check(site)
        site.send("dead", [3])
        assert site.numbers("dead", 1) == [3]


def test_no_job_is_missing_from_a_backup_under_load(near, new_cluster, tmp_path):
    """Jobs go around a ring of queues in different groups. Every other step is a dead letter."""
    ring, done, steps = [f"step {number}" for number in range(4)], threading.Event(), itertools.count()
    pairs = list(zip(ring, ring[1:] + ring[:1], strict=True))
    queues = [
        {"vhost": near.name, "name": name, "durable": True, "auto_delete": False}
        | {"arguments": {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": following}}
        for name, following in pairs
    ]
    near.broker.api("POST", "definitions", {"queues": queues})
    near.send(ring[0], range(JOBS))

    def work(queue, following):
        with near.channel() as channel:
            channel.confirm_delivery()
            channel.basic_qos(prefetch_count=10)
            for method, _, body in channel.consume(queue, inactivity_timeout=0.1):
                if done.is_set():
                    return
                if method and queue in ring[::2]:
                    channel.basic_publish("", following, body)
                    channel.basic_ack(method.delivery_tag)
                elif method:
                    channel.basic_reject(method.delivery_tag, requeue=False)
                    next(steps)

    with ThreadPoolExecutor(8) as pool:
        workers = [pool.submit(work, *pair) for pair in pairs * 2]
        try:
            until(lambda: next(steps) > 2 * JOBS)
            for name in "abc":
                output(near.broker.ctl("backup", "create", tmp_path / name))
        finally:
            done.set()
        assert [worker.result() for worker in workers] == [None] * 8
    for name in "abc":
        with new_cluster(1, backup=tmp_path / name) as cluster:
            site, missing = moved(near, cluster), set(range(JOBS))
            until(lambda s=site, m=missing: m.difference_update(*(s.numbers(q, 0) for q in ring)) or not m, missing)


def test_one_queue_is_restored_once_however_often_the_command_runs(near, tmp_path):
    def restore(*words):
        return quorate("backup", "restore-queue", tmp_path / "file", *words, "--vhost", near.name, *near.broker.login())

    near.queue("ü/q", "x", "key")
    near.send("key", range(4500), "x", user_id="guest")
    near.queue("later", queue_type="quorum", delayed_retry_type="all", delayed_retry_min=900_000)
    near.send("later", [1])
    # Unlike the retry of the first, this time is part of the message.
    near.send("later", [2], headers={"x-opt-delivery-time": int(time.time() * 1000) + 900_000})
    with near.channel() as channel:
        channel.basic_reject(channel.basic_get("later")[0].delivery_tag)
        assert channel.basic_get("later")[0] is None
    output(near.broker.ctl("backup", "create", tmp_path / "file"))
    for _ in range(2):
        with near.channel() as channel:
            channel.queue_delete("ü/q")
        assert "4500" in output(restore("ü/q")) == output(restore("ü/q"))
        near.send("key", [4500], "x")
        messages = near.take("ü/q", 4501)
        assert [one.number for one in messages] == list(range(4501))
        assert (messages[0].method.exchange, messages[0].properties.user_id) == ("x", "guest")
    near.queue("small", max_length=3000, overflow="reject-publish")
    assert "repeat the command" in error(restore("ü/q", "--into", "small"))
    first = near.numbers("small", 3000)
    output(restore("ü/q", "--into", "small"))
    assert first + near.numbers("small", 1500) == list(range(4500))
    assert "no durable queue" in error(restore("other"))
    assert "cannot declare" in error(restore("ü/q", "--into", "amq.x"))
    assert "--ignore-delays" in error(restore("later"))
    output(restore("later", "--ignore-delays"))
    assert near.numbers("later", 1) == [1]
    # Both originals, and the copy of the second.
    until(lambda: near.broker.api("GET", f"queues/{near.name}/later").get("messages_delayed") == 3)


@pytest.mark.parametrize(
    ("change", "text"),
    [
        (lambda whole: b"", "truncated"),
        (lambda whole: whole[:-1], "truncated"),
        (lambda whole: whole[:-30] + bytes([whole[-30] ^ 1]) + whole[-29:], "damaged"),
        (lambda whole: whole * 2, "damaged"),
        (lambda whole: b"{}", "not a backup"),
    ],
)
def test_a_damaged_archive_changes_nothing(tmp_path, change, text):
    (tmp_path / "file").write_bytes(change(GOLDEN.read_bytes()))
    assert text in error(quorate("backup", "verify", tmp_path / "file"))
    assert text in error(Cluster(tmp_path, 1).restore(tmp_path / "file"))
    assert not list(tmp_path.glob("n1/*"))


def test_a_node_does_not_start_after_an_interrupted_restore(tmp_path):
    cluster, settings = Cluster(tmp_path, 1), ["--config", tmp_path / "n1.toml"]
    with subprocess.Popen([BINARY, "restore", "-", *settings], env={}, bufsize=0, stdin=subprocess.PIPE) as process:
        process.stdin.write(GOLDEN.read_bytes()[:-1])
        until(lambda: list(tmp_path.glob("n1/*")))
        process.kill()
    assert "was interrupted" in error(quorate("server", *settings))
    output(cluster.restore(GOLDEN))
    assert not list(tmp_path.glob("n1/*.partial"))


def test_a_slow_reader_gets_messages_that_are_gone_and_hears_of_a_lost_node(near, tmp_path):
    def begin():
        command = [BINARY, "ctl", *near.broker.login(), "backup", "create", "-"]
        process = subprocess.Popen(command, env={}, bufsize=0, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        return process, process.stdout.read(1)

    near.queue("q")
    for number in range(60):
        near.send("q", [number], size=1024 * 1024)
    (whole, start), (broken, _) = begin(), begin()
    near.broker.api("DELETE", f"queues/{near.name}/q")
    (tmp_path / "file").write_bytes(start + whole.communicate()[0])
    assert f"{near.name}\tq\tclassic\t60\n" in output(quorate("backup", "verify", "--list", tmp_path / "file"))
    near.broker.kill()
    assert (b"was not completed" in broken.communicate()[1], broken.returncode) == (True, 1)
    near.broker.start()
    near.broker.kill("n2")
    output(near.broker.ctl("backup", "create", tmp_path / "file"))
