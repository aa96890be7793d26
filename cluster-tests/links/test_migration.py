"""`quorate ctl migrate` there and back, while `quorate perf` publishes and consumes and a node is killed."""

import contextlib
import copy
import json
import signal
import subprocess
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import pytest

from brokers import BINARY, Cluster
from harness import HOST, TIMEOUT_S, until
from proxy import Proxy
from sites import ALL_RIGHTS, Site


class Migration:
    def __init__(self, old, cluster):
        self.old, self.cluster, self.new = old, cluster, copy.copy(old)
        self.new.broker = cluster

    def run(self, *words):
        url = f"http://guest:guest@{HOST}:{self.old.broker.http}"
        return self.cluster.ctl("migrate", *words, "--from", url, "--vhost", self.old.name)

    def __call__(self, *words):
        done = self.run(*words)
        assert done.returncode == 0, done.stderr[-1000:]
        return done.stdout

    def status(self):
        return json.loads(self("status", "--format", "json"))


@pytest.fixture
def migrate(far, clusters):
    migration = Migration(far, clusters[0])
    yield migration
    clusters[0].start()
    migration.new.close()


def test_definitions_streams_and_messages_come_as_they_are(migrate):
    old, new = migrate.old, migrate.new
    odd = "ü/ %?" + "q" * 249
    old.queue(odd, "x", "key")
    old.queue("copy", "x", "cc")
    old.queue("events", queue_type="stream")
    old.send("key", [1], "x", user_id="guest", headers={"CC": ["cc"]})
    old.send("events", range(10))
    old.define("shovel", src_uri=old.local, src_queue="a", dest_uri=old.local, dest_queue="b")
    with old.channel() as channel:
        channel.queue_declare("own", exclusive=True)
        before = new.broker.api("GET", "definitions")
        plan = migrate("plan")
        assert all(text in plan for text in ["queue 'own'", "stream 'events'", "Copied but stopped"]), plan
        assert new.broker.api("GET", "definitions") == before
        migrate("start")
        until(lambda: "guest" in [client["user"] for client in migrate.status()["clients"]])
    new.link("stopped", name="link")
    assert (old.depth(odd), new.depth(odd)) == (1, 0)
    (message,) = new.take(odd, 1)
    assert (message.method.exchange, message.method.routing_key, message.properties.user_id) == ("x", "key", "guest")
    assert (message.properties.headers, new.depth("copy")) == ({"CC": ["cc"]}, 0)

    # Each message of the stream reaches the other cluster once, however often the direction changes.
    assert new.numbers("events", 10, stream_offset="first") == list(range(10))
    new.send("events", [10])
    migrate("back")
    assert old.numbers("events", 11, stream_offset="first") == list(range(11))
    old.send("events", [11])
    migrate("start")
    assert new.numbers("events", 12, stream_offset="first") == list(range(12))

    old.queue("late")
    old.send("late", [2])
    with old.channel():
        assert "clients are still connected" in migrate.run("finish", "--wait", "0").stderr
    migrate("finish", "--ignore-clients")
    assert (new.numbers("copy", 1), new.numbers("late", 1)) == ([1], [2])
    assert [link["name"] for link in new.links()] == ["link"]
    assert "quorate-migrate" not in str(old.get("exchanges"))

    # That holds after the end too. A stream that was deleted is copied whole.
    for verb, source, destination, number in ("back", new, old, 12), ("start", old, new, 13):
        source.send("events", [number])
        migrate(verb)
        assert destination.numbers("events", number + 1, stream_offset="first") == list(range(number + 1))
    new.broker.api("DELETE", f"queues/{new.name}/events")
    migrate("start")
    assert new.numbers("events", 14, stream_offset="first") == list(range(14))


@pytest.mark.slow
def test_a_queue_does_not_expire_while_its_consumers_are_in_the_other_cluster(migrate):
    old, new = migrate.old, migrate.new

    def outlives_a_twin(site):
        outlive(site, 5000)
        return [queue["name"] for queue in site.get("queues")] == ["jobs"]

    old.queue("jobs", expires=4000)
    with old.channel() as channel:
        channel.basic_consume("jobs", print)
        migrate("start")
        assert outlives_a_twin(new)
        migrate("back")
    new.send("jobs", [1])
    assert outlives_a_twin(old)
    assert old.numbers("jobs", 1) == [1]
    migrate("finish", "--ignore-clients")
    until(lambda: not new.get("queues"))


@pytest.mark.slow
@pytest.mark.parametrize("limit", [{"max_length": 10}, {"max_length_bytes": 1000}], ids=["messages", "bytes"])
def test_two_backlogs_do_not_overflow_a_queue(migrate, limit):
    old, new = migrate.old, migrate.new
    old.queue("short", **limit)
    migrate("start")
    for words, source, destination in (["finish", "--wait", "0"], old, new), (["back"], new, old):
        for link in new.links():
            stop(new, link)
        until(lambda: old.inspect("short").consumer_count == 0)
        destination.send("short", range(8), size=100)
        source.send("short", range(8, 16), size=100)
        migrate("start")
        migrate.run(*words)
        new.link("blocked", "no room")
        assert destination.numbers("short", 16) == list(range(16))


def stop(site, link):
    site.broker.api("POST", f"quorate/links/shovel/{site.name}/{quote(link['name'])}/stop")


@pytest.mark.slow
def test_the_old_cluster_deletes_nothing_while_the_shovels_are_down(migrate):
    old, new = migrate.old, migrate.new
    with old.channel() as channel:
        channel.exchange_declare("news", "topic", durable=True, auto_delete=True)
        channel.queue_declare("own", exclusive=True)
        channel.queue_bind("own", "news", "#")
        channel.queue_declare("jobs", durable=True)
        channel.basic_consume("jobs", print)
        policy = {"pattern": "^jobs", "apply-to": "queues", "definition": {"expires": 3000}}
        old.broker.api("PUT", f"policies/{old.name}/short", policy)
        migrate("start")
        stop(new, new.link())
    old.send("jobs", [1])
    outlive(old, 8000)
    old.broker.api("GET", f"exchanges/{old.name}/news")
    migrate("start")
    assert new.numbers("jobs", 1) == [1]
    migrate("finish")
    assert "quorate-migrate" not in str([old.get("policies"), old.get("exchanges")])


@pytest.mark.slow
def test_a_failing_queue_stops_no_other_and_the_count_finds_a_loss(migrate):
    old, new = migrate.old, migrate.new
    for queue in "locked", "purged", "whole":
        old.queue(queue)
        old.send(queue, range(5))
    old.broker.api("PUT", f"permissions/{old.name}/guest", ALL_RIGHTS | {"read": "purged|whole"})
    migrate.run("start")
    migrate.run("finish", "--wait", "0")
    new.link("failed", name="migrate: locked")
    until(lambda: new.depth("whole") == new.depth("purged") == 5)
    new.broker.api("DELETE", f"queues/{new.name}/purged/contents")
    done = migrate.run("finish", "--skip", "locked")
    assert done.returncode == 1 and "1 queues have fewer messages" in done.stderr, done.stderr
    assert "whole" not in done.stderr and not new.links()


@pytest.mark.slow
def test_the_count_includes_what_was_moved_before_finish(migrate):
    old, new = migrate.old, migrate.new
    old.queue("q")
    old.send("q", range(20))
    migrate("start")
    assert len(new.take("q", 20)) == 20
    until(lambda: migrate.status()["queues"][0]["moved"] == 20)
    [queue] = json.loads(migrate("finish", "--format", "json"))["queues"]
    assert queue["moved"] == 20


def test_queues_that_are_declared_during_the_start_do_not_fail_it(migrate):
    migrate.old.queue("first")
    with ThreadPoolExecutor(1) as pool:
        started = pool.submit(migrate, "start")
        number = 0
        while not started.done():
            migrate.old.queue(f"new-{number}")
            number += 1
        assert "Queues and streams being moved" in started.result()


@pytest.mark.slow
def test_nothing_is_lost_there_and_back(migrate, tmp_path):
    old, new, cluster = migrate.old, migrate.new, migrate.cluster
    queues, rate = (10, 20) if isinstance(old.broker, Cluster) else (1000, 0.2)
    publishers, consumers = Proxy(old.broker.amqp), Proxy(old.broker.amqp)
    command = f"{BINARY} perf run --queues {queues} --publishers {queues} --consumers 10 --rate {rate} --seconds 3600"
    command += f" --uri {old.uri(publishers.port)} --consumer-uri {old.uri(consumers.port)} --queue-type classic"
    command += f" --reconnect --keep --ack-every 1 --prefetch 10 --warmup 0 --json {tmp_path}/report.json"
    with (tmp_path / "perf.log").open("w") as log:
        perf = subprocess.Popen(command.split(), stdout=log, stderr=log)

    def total(site, field):
        assert perf.poll() is None, (tmp_path / "perf.log").read_text()[-1000:]
        return sum(queue.get(field, 0) for queue in site.get("queues"))

    def has_started():
        assert perf.poll() is None, (tmp_path / "perf.log").read_text()[-1000:]
        return (tmp_path / "perf.log").read_text()

    try:
        # The publishers start when every consumer has its consume-ok, which an earlier cut could drop.
        until(has_started, "the first progress line of perf", 5 * TIMEOUT_S)
        for verb, source, destination in ("start", old, new), ("back", new, old):
            until(lambda site=source: total(site, "consumers") >= queues, f"consumers before {verb}", 5 * TIMEOUT_S)
            consumers.cut()
            until(lambda site=source: total(site, "messages") >= 5 * queues, f"a backlog before {verb}")
            migrate(verb)
            consumers.reset(destination.broker.amqp)
            until(lambda: any(link["forwarded"] for link in new.links()), f"forwarded messages after {verb}")
            cluster.kill(max((link["node"] for link in new.links() if link["node"] != "n1"), default="n3"))
            publishers.reset(destination.broker.amqp)
            migrate("finish")
            assert (total(source, "messages"), new.links()) == (0, [])
            cluster.start()
        perf.send_signal(signal.SIGINT)
        perf.wait(TIMEOUT_S)
    finally:
        perf.kill()
    report = json.loads((tmp_path / "report.json").read_text())
    sums = {
        field: sum(queue[field] for queue in report["queues"])
        for field in ("confirmed", "missing", "duplicates", "invented")
    }
    print(f"{queues} queues: {sums}")
    assert (report["error"], sums["missing"], sums["invented"]) == (None, 0, 0)
    assert all(queue["confirmed"] for queue in report["queues"])


@pytest.mark.slow
def test_a_shovel_takes_nothing_for_a_full_queue(migrate):
    migrate.old.queue("q", max_length=5)
    migrate.old.send("q", range(5))
    migrate("start")
    migrate.new.send("q", range(5))
    migrate.run("finish", "--wait", "0")
    migrate.new.link("blocked", "no room", pending=0)
    assert migrate.old.depth("q") == 5


@pytest.mark.slow
def test_a_bare_finish_keeps_to_its_virtual_host_and_guesses_no_delay_queue(migrate):
    old = migrate.old
    old.queue("other")
    old.queue("work", message_ttl=600_000, dead_letter_exchange="nowhere")
    old.send("work", range(5))
    with contextlib.closing(Site(old.broker)) as bystander:
        bystander.queue("q")
        bystander.send("q", range(3))
        migrate("start")
        url = f"http://guest:guest@{HOST}:{old.broker.http}"
        migrate.cluster.ctl("migrate", "finish", "--wait", "90", "--from", url).check_returncode()
        assert bystander.depth("q") == 3
    assert migrate.new.depth("work") == 5


def outlive(site, milliseconds):
    """Waits until an unused queue with this expiry is gone."""
    site.queue("twin", expires=milliseconds)
    until(lambda: "twin" not in [queue["name"] for queue in site.get("queues")])


@pytest.mark.slow
@pytest.mark.parametrize("queue_type", ["classic", "quorum"])
def test_an_idle_shovel_keeps_its_source_from_expiring(migrate, queue_type):
    old, new = migrate.old, migrate.new
    with old.channel() as channel:
        old.queue("jobs", queue_type=queue_type, expires=4500)
        channel.basic_qos(prefetch_count=1)
        channel.basic_consume("jobs", print)
        old.send("jobs", range(100))
        migrate("start")
    outlive(old, 15_000)
    assert old.depth("jobs") > 50
    assert sorted(new.numbers("jobs", 100)) == list(range(100))


@pytest.mark.slow
def test_finish_reports_an_expiry_that_an_earlier_command_has_seen(migrate):
    old, new = migrate.old, migrate.new
    old.queue("other")
    old.queue("jobs", expires=600_000)
    migrate("start")
    old.broker.api("DELETE", f"queues/{old.name}/jobs")
    for verb in "status", "start", "status":
        assert "'jobs'" in migrate.run(verb).stderr
    done = migrate.run("finish")
    assert done.returncode == 1 and "first 'jobs'" in done.stderr, done.stderr
    assert "jobs" not in str(new.broker.api("GET", "global-parameters"))


@pytest.mark.slow
@pytest.mark.parametrize(("verb", "key"), [("start", "message_ttl"), ("back", "message_ttl"), ("back", "expires")])
def test_messages_that_can_expire_wait_for_a_consumer_or_for_the_last_client(migrate, verb, key):
    source, destination = (migrate.old, migrate.new) if verb == "start" else (migrate.new, migrate.old)
    migrate.old.queue("plain")
    migrate.old.queue("jobs", **{key: 600_000})
    migrate("start")
    with source.channel():
        migrate(verb)
        migrate.run("finish", "--wait", "0")
        source.send("jobs", [1])
        source.send("plain", [1])
        until(lambda: destination.depth("plain") == 1)
        migrate.new.link(drained=True)
        assert source.depth("jobs") == 1
        assert destination.numbers("jobs", 1) == [1]
    source.send("jobs", [2])
    migrate("finish")
    assert destination.numbers("jobs", 1) == [2]


@pytest.mark.slow
def test_the_migration_adds_no_route_and_brings_none_back(migrate):
    old = migrate.old
    policy = {"pattern": "", "apply-to": "exchanges", "definition": {"alternate-exchange": "unrouted"}}
    old.broker.api("PUT", f"policies/{old.name}/alternate", policy)
    old.queue("unrouted", "unrouted")
    old.queue("jobs", "x")
    with old.channel() as channel:
        channel.exchange_declare("news", "direct", durable=True, auto_delete=True)
        channel.queue_bind("jobs", "news", "key")
    migrate("start")
    old.send("key", [1], "quorate-migrate.amq.hold")
    assert old.depth("unrouted") == 0
    migrate("back")
    with old.channel() as channel:
        channel.queue_unbind("jobs", "x", "#")
    migrate("finish")
    assert "x" not in [binding["source"] for binding in old.get("bindings")]
