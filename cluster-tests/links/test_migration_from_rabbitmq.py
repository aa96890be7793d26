"""Migrations from three nodes of RabbitMQ 4 over TLS, and from Debian's RabbitMQ."""

import copy
import json
import os
from pathlib import Path

import pytest
from rstream import CompressionType

from harness import HOST, free_port, until
from ledger import Ledger, repeating
from rabbitmq_nodes import RabbitMq
from sites import Site
from stream_clients import Stream

pytestmark = pytest.mark.slow

DEAD_LETTERS = {"dead_letter_exchange": "", "dead_letter_routing_key": "due"}
LOADED = {
    "classic": {},
    "quorum": {"queue_type": "quorum"},
    "priority": {"max_priority": 9},
    "single": {"single_active_consumer": True},
    "expiring": {"expires": 120_000},
    "rejecting": {"max_length": 20, "overflow": "reject-publish"},
    "polled": {},
    "delay": {"message_ttl": 20_000, **DEAD_LETTERS},
}
SHARDS = ["shard0", "shard1", "shard2"]
CONSUMED = [*(LOADED.keys() - {"polled", "delay"}), *SHARDS, "due"]
# Queues whose backlog shows their order. A policy applies to the last two, and an operator policy to the last.
ORDERED = {
    "order-classic": {},
    "order-quorum": {"queue_type": "quorum"},
    "order-priority": {"max_priority": 9},
    "order-policy": {},
    "order-policy-operator": {},
}
PRIORITIES = [0, None, 9, 1, 5, None]


@pytest.fixture(scope="module", params=[("RABBITMQ_4_HOME", 3), ("RABBITMQ_DEBIAN_HOME", 1)], ids=["4-tls", "debian"])
def rabbitmq(request, tmp_path_factory):
    variable, size = request.param
    if variable not in os.environ:
        pytest.skip(f"{variable} is not set")
    broker = RabbitMq(Path(os.environ[variable]), tmp_path_factory.mktemp("rabbitmq"), size)
    try:
        broker.start()
        yield broker
    finally:
        broker.kill()


@pytest.fixture(scope="module")
def cluster(new_cluster):
    with new_cluster(3) as cluster:
        cluster.kill("n1")
        port = cluster.ports["n1"]["stream"] = free_port()
        config = cluster.folder / "n1.toml"
        config.write_text(config.read_text().replace('stream = "off"', f'stream = "{HOST}:{port}"'))
        cluster.start()
        yield cluster


class Migration:
    def __init__(self, rabbitmq, cluster):
        self.old = Site(rabbitmq)
        self.new = copy.copy(self.old)
        self.new.broker = cluster
        self.options = ["--from", f"http://guest:guest@{HOST}:{rabbitmq.http}"]
        if len(rabbitmq.ports) > 1:
            self.options = [f"--from=https://guest:guest@{HOST}:{rabbitmq.ports[0]['https']}", "--from-ca", rabbitmq.ca]
            self.options += [f"--amqp=amqps://{HOST}:{one['amqps']}?cacertfile={rabbitmq.ca}" for one in rabbitmq.ports]

    def __call__(self, *words):
        done = self.new.broker.ctl("migrate", *words, *self.options, "--vhost", self.old.name, "--format", "json")
        assert done.returncode == 0, done.stderr[-2000:]
        return done.stdout

    def streams(self, name, **arguments):
        self.old.queue(name, queue_type="stream", **arguments)
        ports = self.old.broker.ports[0], self.new.broker.ports["n1"]
        return [Stream(port["stream"], self.old.name, name) for port in ports]

    def kill_node_of(self, link):
        self.new.broker.kill(self.new.link(name=link)["node"])
        self.new.broker.start()


@pytest.fixture
def migrate(rabbitmq, cluster):
    migration = Migration(rabbitmq, cluster)
    yield migration
    cluster.start()
    migration.new.close()
    migration.old.close()


def declare(old):
    for name, arguments in (LOADED | ORDERED | {"due": {}, "skipped": {}}).items():
        old.queue(name, **arguments)
    for kind, pattern in ("policies", "^order-policy"), ("operator-policies", "operator$"):
        policy = {"pattern": pattern, "apply-to": "queues", "definition": {"max-length": 1000}}
        old.broker.api("PUT", f"{kind}/{old.name}/own", policy)
    with old.channel() as channel:
        channel.queue_declare("temporary", durable=True, auto_delete=True)
        channel.exchange_declare("hash", "x-consistent-hash", durable=True)
        for shard in SHARDS:
            channel.queue_declare(shard, durable=True)
            channel.queue_bind(shard, "hash", "1")


def send_priorities(site):
    for queue in ORDERED:
        for number, priority in enumerate(PRIORITIES):
            site.send(queue, [number], priority=priority)
        until(lambda queue=queue: site.depth(queue) == len(PRIORITIES))


def behaviour(site):
    """Returns what clients observe, by the object and a word that the plan has to have if that differs."""
    seen = {(queue["name"], "Not moved"): True for queue in site.get("queues")}
    for queue in ORDERED:
        seen[queue, "priorit"] = site.numbers(queue, len(PRIORITIES))
    with site.channel() as channel:
        channel.confirm_delivery()
        for shard in SHARDS:
            channel.queue_purge(shard)
        for key in range(30):
            channel.basic_publish("hash", str(key), str(key))
    seen["hash", "other queues"] = [site.numbers(shard, site.depth(shard)) for shard in SHARDS]
    return seen


def test_nothing_is_lost_under_load_and_the_plan_names_each_difference(migrate):
    old, new, ledger = migrate.old, migrate.new, Ledger()
    declare(old)
    source, copied = migrate.streams("events")
    events = []

    def publish_events():
        batch = [b"%d" % number for number in range(len(events), len(events) + 50)]
        source.publish(batch)
        source.store_offset("reader", 0)
        events.extend(batch)

    send_priorities(old)
    before = behaviour(old)
    send_priorities(old)
    until(lambda: all("consumers" in queue for queue in old.get("queues") if queue["name"] == "delay"))
    findings = json.loads(migrate("plan", "--skip", "^skipped$"))["findings"]

    with ledger.publishing(old, list(LOADED), "hash"), repeating(publish_events):
        with ledger.consuming(old, CONSUMED, "polled"):
            migrate("start", "--skip", "^skipped$")
            migrate.kill_node_of("migrate: events")
        backlog_end = max(ledger.confirmed["polled"]) + 20
        until(lambda: backlog_end in ledger.confirmed["polled"], "a backlog")
        with ledger.consuming(new, CONSUMED, "polled"):
            until(lambda: backlog_end in ledger.received["polled"], "messages for the polling worker")
            new.broker.kill("n3")
            new.broker.start()
    with ledger.consuming(new, CONSUMED, "polled"):
        with ledger.publishing(new, list(LOADED), "hash"):
            report = json.loads(migrate("finish", "--wait", "300", "--delay-queues", "^delay$"))
            counts = {row["queue"]: row for row in report["queues"]}
        until(lambda: not ledger.missing(), ledger.missing)
    assert ledger.confirmed.keys() == {*LOADED, "hash"}
    assert (counts["delay"]["moved"], counts["order-classic"]["at_destination"]) == (0, len(PRIORITIES))
    assert new.broker.api("GET", f"queues/{new.name}/order-policy")["policy"] == "own"

    after = behaviour(new)
    before["events", "new offsets"] = source.read(events[-1])
    after["events", "new offsets"] = copied.read(events[-1])
    assert list(after["events", "new offsets"].values()) == events
    differences = [key for key in before if before[key] != after.get(key)]
    print(f"{sum(map(len, ledger.confirmed.values())) + len(events)} confirmed, differences: {differences}")
    for name, word in differences:
        assert any(f"'{name}'" in one["object"] and word in one["remark"] for one in findings), (name, word)
    assert {name for name, _ in differences} - {"order-quorum"} == {"temporary", "skipped", "hash", "events"}


def offset_of(stream, body):
    return max(stream.read(body))


def check_translation(source, destination, consumer, body):
    source.store_offset(consumer, offset_of(source, body))
    expected = offset_of(destination, body)
    until(lambda: destination.stored_offset(consumer) == expected, lambda: (body, destination.stored_offset(consumer)))


def test_a_stream_keeps_its_bytes_and_stored_offsets_however_often_the_direction_changes(migrate):
    old, new = migrate.streams("events", stream_max_segment_size_bytes=2000)
    sent = []

    def publish(stream, compression=None):
        batch = [b"%d" % number for number in range(len(sent), len(sent) + 100)]
        stream.publish(batch, compression)
        sent.extend(batch)

    for verb, source, destination in ("start", old, new), ("back", new, old), ("start", old, new):
        for compression in None, CompressionType.No, CompressionType.Gzip, None:
            publish(source, compression)
            source.store_offset("gaps", 0)
        migrate(verb)
        assert list(destination.read(sent[-1]).values()) == sent
        for body in sent[-150], sent[-2]:
            check_translation(source, destination, "reader", body)

    # Copies share their chunks with equal messages of RabbitMQ's own clients.
    migrate("back")
    rounds = []
    with repeating(lambda: rounds.append(old.publish([b"same"] * 100))):
        for _ in range(10):
            rounds.append(new.publish([b"same"] * 100))
    migrate("finish", "--wait", "120")
    migrate("start")
    old.publish([b"end"])
    for stream in old, new:
        assert list(stream.read(b"end").values()) == [*sent, *[b"same"] * 100 * len(rounds), b"end"]


def test_a_stream_keeps_the_routes_and_filter_values_of_its_messages(migrate):
    old, new = migrate.streams("events", exchange="x")
    for number, value in enumerate(["us", "eu"]):
        migrate.old.send("key", [number], "x", headers={"x-stream-filter-value": value, "own": 1}, message_id="id")
    migrate("start")
    (message,) = migrate.new.take("events", 1, stream_offset="first", stream_filter="eu")
    assert (message.number, message.method.exchange, message.method.routing_key) == (1, "x", "key")
    assert (message.properties.message_id, message.properties.headers["own"]) == ("id", 1)
    # Older versions have no filters in the stream protocol.
    if not migrate.old.broker.api("GET", "overview")["rabbitmq_version"].startswith("3."):
        old.publish([b"there"], filter_value="asia")
        assert list(new.read(b"there", "asia").values()) == [b"there"]
        migrate("back")
        new.publish([b"here"], filter_value="asia")
        assert list(old.read(b"here", "asia").values()) == [b"there", b"here"]


def test_a_stream_that_is_declared_again_is_not_taken_for_copied(migrate):
    old, new = migrate.streams("events")
    old.publish([b"first"])
    migrate("start")
    new.read(b"first")
    migrate.new.link(drained=True)
    migrate.old.broker.api("DELETE", f"queues/{migrate.old.name}/events")
    migrate.streams("events")
    old.publish([b"second"])
    migrate.new.link("failed", "declared again")
    migrate.new.broker.api("DELETE", f"queues/{migrate.old.name}/events")
    migrate("start")
    assert new.read(b"second") == {0: b"second"}
