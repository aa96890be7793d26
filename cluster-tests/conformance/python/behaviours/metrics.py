"""Metrics for Prometheus: the dashboards that RabbitMQ publishes have figures, and these are true."""

import pathlib
import re
import urllib.parse

import harness

from .support import *

REFERENCE = pathlib.Path(__file__).parents[4] / "docs/reference/metrics.md"
# Not there without a backup, a checkpoint, TLS, a panic, a login back end, a limit, a consumer of a stream, or an MQTT client.
SELDOM = {
    "quorate_backup_last_timestamp_seconds",
    "quorate_certificate_expires_timestamp_seconds",
    "quorate_replication_checkpoint_bytes",
    "quorate_task_panics_total",
    "quorate_login_backend_checks_total",
    "quorate_limit_usage",
    "quorate_limit_value",
    "quorate_stream_consumer_offset_lag",
    "quorate_mqtt_connected_sessions",
    "quorate_mqtt_offline_sessions",
    "quorate_mqtt_subscriptions",
    "quorate_mqtt_retained_messages",
    "quorate_mqtt_retained_bytes",
}
PANELS = pathlib.Path(__file__).parent.parent / "dashboards.txt"
SAMPLE = re.compile(r'([a-zA-Z_:][\w:]*)(?:\{((?:\w+="(?:[^"\\\n]|\\[\\"n])*",?)*)\})? (\S+)')
LABEL = re.compile(r'(\w+)="((?:[^"\\\n]|\\[\\"n])*)"')
# Nodes count how full their queues are every five seconds.
COUNTED_S = 20


def fetch(t, path="", node=1):
    """A page's samples: a list of name, labels and value. Whatever is no sample and no comment is an error."""
    request = urllib.request.Request(f"http://{t.https[(node - 1) % len(t.https)]}/metrics{path}", headers=GUEST)
    with urllib.request.urlopen(request, timeout=DEADLINE_S) as answer:
        lines = answer.read().decode().splitlines()
    samples = []
    for line in lines:
        if line and not line.startswith("# "):
            match = SAMPLE.fullmatch(line)
            check(match, f"no sample: {line!r}")
            samples.append((match[1], dict(LABEL.findall(match[2] or "")), float(match[3])))
    return samples


def total(t, name, **labels):
    """The sum over all nodes, of the samples that have these labels; None when there is none."""
    found = [
        value
        for node in range(1, len(t.https) + 1)
        for found, has, value in fetch(t, node=node)
        if found == name and labels.items() <= has.items()
    ]
    return sum(found) if found else None


def until(condition, what):
    harness.until(condition, what, COUNTED_S, pause=lambda: time.sleep(0.5))


def panels():
    """The metrics of the dashboards' panels, each with whether it may be zero."""
    lines = [line.split(" | ") for line in PANELS.read_text().splitlines() if line and not line.startswith("#")]
    return [(f"{dashboard}: {panel}", name) for dashboard, panel, names in lines if not names.startswith("- ") for name in names.split()]


def work(t, queue):
    """Does everything that the panels show, and leaves messages that wait and one that is held."""
    t.send(queue, *range(9))
    t.publish("", t.name("nowhere"), b"dropped", channel=t.connection().channel())
    try:
        t.publish("", t.name("nowhere"), b"returned", mandatory=True)
    except UnroutableError:
        pass
    t.get(queue, ack=True)
    t.con.basic_nack(t.get(queue, ack=False).tag, requeue=True)
    t.con.basic_ack(t.get(queue, ack=False).tag)
    for ack in (True, False):
        consumer = t.consume(queue, t.con.connection.channel(), ack=ack)
        consumer.wait(1)
        if not ack:
            consumer.ack()
        consumer.channel.close()
        t.send(queue, *range(9))
    t.nothing(t.queue("empty"))
    t.con.queue_delete(t.queue("gone"))
    t.connection().close()
    t.get(queue, ack=False)
    t.consume(t.queue("consumed"))


@once("every panel of RabbitMQ's dashboards has figures", http=True, alone=True)
def dashboards(t):
    work(t, t.queue())
    wanted = panels()
    check(len(wanted) > 60, "the list of panels is too short")

    def lacking():
        all_samples = [sample for node in range(1, len(t.https) + 1) for sample in fetch(t, node=node)]
        sums = {}
        for name, _, value in all_samples:
            sums[name] = sums.get(name, 0) + value
        return [f"{panel}: {name}" for panel, name in wanted if not (sums.get(name, 0) > 0 or (name[-1] == "?" and name[:-1] in sums))]

    until(lambda: not lacking(), lambda: f"no figures for {lacking()}")


@once("what dashboards join and add has the same labels", http=True)
def labels(t):
    for node in range(1, len(t.https) + 1):
        samples = fetch(t, node=node)
        identity = [labels for name, labels, _ in samples if name == "rabbitmq_identity_info"]
        expect([sorted(labels) for labels in identity], [["rabbitmq_cluster", "rabbitmq_cluster_permanent_id", "rabbitmq_endpoint", "rabbitmq_node"]], "labels")
        expect(identity[0]["rabbitmq_endpoint"], "aggregated", "endpoint")
        check(identity[0]["rabbitmq_cluster_permanent_id"], "the cluster has no id")

        def sets(name):
            return sorted(sorted(labels.items()) for found, labels, _ in samples if found == f"rabbitmq_global_messages_{name}_total")

        expect(sets("delivered_consume_auto_ack"), sets("delivered_consume_manual_ack"), "labels of deliveries")
        expect(sets("received_confirm"), sets("confirmed"), "labels of confirms")
        seen = [(name, *sorted(labels.items())) for name, labels, _ in samples]
        expect(len(seen), len(set(seen)), "different series")


@once("metrics count each message once, and go on when its queue is gone", http=True, alone=True)
def true_figures(t):
    def counts():
        types = ("rabbit_classic_queue", "rabbit_quorum_queue")
        by_type = [total(t, "rabbitmq_global_messages_acknowledged_total", queue_type=kind) for kind in types]
        return [total(t, "rabbitmq_global_messages_received_total"), total(t, "rabbitmq_message_size_bytes_sum"), *by_type]

    before = counts()
    for kind, messages in (("classic", 3), ("quorum", 4)):
        queue = t.queue(kind, {"x-queue-type": kind}, durable=True)
        t.send(queue, *[b"x" * 150] * messages)
        consumer = t.consume(queue)
        consumer.wait(messages)
        consumer.ack(multiple=True)
        consumer.cancel()
        t.con.queue_delete(queue)
    after = [now + more for now, more in zip(before, (7, 7 * 150, 3, 4))]
    until(lambda: counts() == after, lambda: f"expected {after}, got {counts()}")


@once("a message that the delivery limit drops is counted once", http=True, alone=True)
def dropped(t):
    def count():
        name = "rabbitmq_global_messages_dead_lettered_delivery_limit_total"
        return total(t, name, queue_type="rabbit_quorum_queue", dead_letter_strategy="disabled")

    before = count()
    queue = t.queue("limited", {"x-queue-type": "quorum", "x-delivery-limit": 0}, durable=True)
    t.send(queue, b"x")
    t.con.basic_reject(t.get(queue, ack=False).tag, requeue=True)
    until(lambda: count() == before + 1, lambda: f"{before} became {count()}")


@once("the levels of queues are those of their leaders", http=True, alone=True)
def levels(t):
    def ready():
        return total(t, "rabbitmq_queue_messages_ready"), total(t, "quorate_messages_ready_bytes")

    until(lambda: None not in ready(), "queues are not counted")
    queue = t.queue()
    time.sleep(6)
    before = ready()
    t.send(queue, *[b"x" * 10] * 5)
    until(lambda: ready() == (before[0] + 5, before[1] + 50), lambda: f"{before} became {ready()}")


@behaviour("names stay text on the page of each queue", (REPLICATED, TRANSIENT), http=True)
def hostile_names(t):
    # Without a line break, which queues' names lose.
    queue = t.queue('q"} 1\\ # {é')
    t.send(queue, b"1", b"2")
    escaped = queue.replace("\\", "\\\\").replace('"', '\\"')

    def found(path):
        samples = [sample for node in range(1, len(t.https) + 1) for sample in fetch(t, path, node)]
        return [(name, value) for name, labels, value in samples if labels.get("queue") == escaped and name.endswith("messages_ready")]

    until(lambda: found("/per-object") == [("rabbitmq_queue_messages_ready", 2)], lambda: f"{found('/per-object')}")
    vhost = urllib.parse.quote(pika.URLParameters(t.uris[0]).virtual_host, safe="")
    own = f"family=queue_coarse_metrics&vhost={vhost}&queue="
    expect(found(f"/detailed?{own}{urllib.parse.quote(re.escape(t.prefix))}"), [("rabbitmq_detailed_queue_messages_ready", 2)], "one family")
    expect(found(f"/detailed?{own}^nothing"), [], "another queue")
    expect(found("/detailed?family=exchange_metrics"), [], "another family")


@once("pages of metrics refuse what is no expression, and know where the memory is", http=True)
def pages(t):
    try:
        fetch(t, "/detailed?family=queue_metrics&queue=(")
        raise AssertionError("an expression that is none was taken")
    except urllib.error.HTTPError as error:
        expect(error.code, 400, "status")
    parts = sum(value for name, _, value in fetch(t, "/memory-breakdown") if name.startswith("rabbitmq_memory_"))
    used = next(value for name, _, value in fetch(t) if name == "rabbitmq_process_resident_memory_bytes")
    check(0.5 * used < parts < 2 * used, f"the parts are {parts} bytes of {used}")


@once("every metric of the reference is served", http=True, alone=True)
def documented(t):
    work(t, t.queue())
    # An exclusive queue is on the node of its connection, which is the one that is scraped.
    t.send(t.pub.queue_declare("", exclusive=True).method.queue, "dated", timestamp=1_700_000_000)
    names = set(re.findall(r"^\| `([a-z_]+)` \|", REFERENCE.read_text(), re.MULTILINE))
    check(len(names) > 100, "the reference has too few metrics")
    cluster = "/detailed?family=vhost_status&family=exchange_names&family=exchange_bindings"

    def lacking():
        found = {name for path in ("", "/per-object", cluster, "/memory-breakdown") for name, _, _ in fetch(t, path)}
        return sorted(name for name in names - SELDOM if name not in found and f"{name}_count" not in found)

    until(lambda: not lacking(), lambda: f"not served: {lacking()}")
