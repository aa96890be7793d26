"""The cells of ADR 0065 that need whole brokers: after each event, no stored position skips a new message."""

import contextlib
import shutil

import pytest

from brokers import Cluster, quorate
from device import Device
from harness import HOST, free_port, until
from sites import Site

TO_DEAD = {"dead_letter_exchange": "", "dead_letter_routing_key": "dead"}


class StreamShovel:
    """The offset of a shovel, with a stream in its own cluster."""

    queue = "in"

    def __init__(self, rig):
        self.site = Site(rig.cluster)
        self.declare()
        self.site.queue("out")
        self.site.define(
            "shovel", src_predeclared=True, dest_uri=self.site.local, dest_queue="out", **self.source(self.site)
        )

    def source(self, site):
        return {"src_uri": site.local, "src_queue": "in"}

    def declare(self):
        self.site.queue("in", queue_type="stream")

    def check(self, number):
        self.site.send("in", [number])
        self.site.order("start")
        until(lambda: number in self.site.numbers("out", 0), self.site.links)
        self.site.order("stop")
        self.site.link("stopped")


class RemoteStreamShovel(StreamShovel):
    """The same over a connection. The shovel is stopped during the event, so it sees nothing of it."""

    def source(self, site):
        return {"src_uri": [site.uri(ports["amqp"]) for ports in site.broker.ports.values()], "src_queue": "in"}


class Federation:
    """The name of the queue in which messages wait upstream."""

    queue = "out"

    def __init__(self, rig):
        self.site, self.upstream = Site(rig.cluster), rig.other
        self.declare()
        self.site.federate("exchanges", "x", uri=self.upstream.uri())
        self.site.link()

    def declare(self):
        self.site.queue("out", "x")

    def check(self, number):
        self.upstream.send("key", [number], "x")
        self.site.order("start", "federation-upstream")
        until(lambda: number in self.site.numbers("out", 0), self.site.links)
        assert len(self.upstream.get("queues")) == 1
        self.site.order("stop", "federation-upstream")
        self.site.link("stopped")


class MqttDelivery:
    """The position in the note of a delivery at QoS 2 that the client has received and not completed."""

    def __init__(self, rig):
        self.site, self.rig = Site(rig.cluster), rig
        with self.connect("reader") as reader:
            reader.subscribe("t")
        self.queue = next(queue["name"] for queue in self.site.get("queues") if "reader" in queue["name"])
        self.definitions = self.site.get("definitions")

    def connect(self, name):
        return contextlib.closing(Device(self.site, self.rig.mqtt[min(self.rig.cluster.processes)], name))

    def declare(self):
        self.site.broker.api("POST", f"definitions/{self.site.name}", self.definitions)

    def check(self, number):
        with self.connect("writer") as writer:
            writer.publish("t", number)
        with self.connect("reader") as reader:
            assert reader.take_without_completing("t") == number


class Rig:
    """Three nodes that listen for MQTT, and a site in another cluster."""

    def __init__(self, folder, other):
        self.cluster, self.other = Cluster(folder, 3, "cluster.replace_after_ms = 1000"), other
        self.mqtt = {name: free_port() for name in self.cluster.ports}
        for name, port in self.mqtt.items():
            with (folder / f"{name}.toml").open("a") as config:
                config.write(f'\nlisten.mqtt = "{HOST}:{port}"\n')
        self.backup = folder / "backup"

    def wipe(self, *names):
        self.cluster.kill()
        for name in names:
            shutil.rmtree(self.cluster.folder / name)


def redeclare(rig, subjects, use):
    for one in subjects:
        rig.cluster.api("DELETE", f"queues/{one.site.name}/{one.queue}")
        one.declare()


def purge(rig, subjects, use):
    for one in subjects:
        status, _ = rig.cluster.request("DELETE", f"queues/{one.site.name}/{one.queue}/contents")
        assert status == (400 if isinstance(one, StreamShovel) else 204)


def move(rig, subjects, use):
    for one in subjects:
        path = f"queues/{one.site.name}/{one.queue}"
        rig.cluster.api("POST", f"{path}/move", {"group": rig.cluster.api("GET", path)["group"] % 3 + 1})
    until(lambda: not rig.cluster.api("GET", "cluster/moves"))


def applied(cluster, name):
    """Returns the index that the node has applied in each group."""
    return [value for key, value in cluster.series(name) if key == "rabbitmq_raft_log_last_applied_index"]


def recover(rig, subjects, use):
    # The others commit without n1, which has to keep the positions of the first use.
    wanted = [max(indexes) for indexes in zip(applied(rig.cluster, "n2"), applied(rig.cluster, "n3"), strict=True)]
    assert wanted
    until(lambda: all(index >= least for index, least in zip(applied(rig.cluster, "n1"), wanted, strict=True)))
    rig.cluster.kill("n1")
    use()
    rig.wipe("n2", "n3")
    config = rig.cluster.folder / "n1.toml"
    quorate("recover-lost-majority", "--config", config, "--i-accept-data-loss").check_returncode()
    rig.cluster.start()


def restore(rig, subjects, use):
    rig.cluster.ctl("backup", "create", rig.backup).check_returncode()
    use()
    rig.wipe("n1", "n2", "n3")
    rig.cluster.restore(rig.backup).check_returncode()
    rig.cluster.start()


@pytest.fixture
def rig(tmp_path, other):
    rig = Rig(tmp_path, other)
    try:
        rig.cluster.start()
        yield rig
    finally:
        rig.cluster.kill()


def slow(*values):
    return [pytest.param(value, marks=pytest.mark.slow) for value in values]


@pytest.mark.parametrize("event", [redeclare, *slow(purge, move, recover, restore)])
def test_a_new_message_passes_each_position(rig, event):
    subjects = [kind(rig) for kind in (StreamShovel, RemoteStreamShovel, Federation, MqttDelivery)]

    def use(number=2):
        for one in subjects:
            one.check(number)

    use(1)
    event(rig, subjects, use)
    use(3)


class RestoredQueue:
    """The receipts of `restore-queue`."""

    queue = "copy"

    def __init__(self, rig):
        self.site, self.file = Site(rig.cluster), rig.cluster.folder / "first"
        self.declare()
        self.site.queue("saved")
        self.site.send("saved", range(3))
        rig.cluster.ctl("backup", "create", self.file).check_returncode()

    def declare(self):
        self.site.queue("copy")

    def restore(self, *flags):
        place = ["--vhost", self.site.name, "--into", "copy", *self.site.broker.login()]
        quorate("backup", "restore-queue", self.file, "saved", *place, *flags).check_returncode()
        return self.site.depth("copy")


@pytest.mark.parametrize("event", slow(redeclare, purge, move, recover, restore))
def test_restore_queue_adds_what_the_queue_lacks_and_nothing_twice(rig, event):
    queue = RestoredQueue(rig)
    if event not in (recover, restore):
        queue.restore()
    event(rig, [queue], queue.restore)
    if event is purge:
        assert (queue.restore(), queue.restore("--again")) == (0, 3)
    assert queue.restore() == 3


@pytest.mark.slow
@pytest.mark.parametrize("protocol", ["amqp091", "amqp10"])
@pytest.mark.parametrize("count", [3, 10, 30])
def test_a_rebuilt_remote_stream_is_read_whole_and_an_unchanged_one_is_not_repeated(near, far, protocol, count):
    far.queue("in", queue_type="stream")
    far.send("in", range(9))
    source = {"src_address": "/queues/in"} if protocol == "amqp10" else {"src_queue": "in"}
    near.queue("out")
    near.define("shovel", src_uri=far.uri(), src_protocol=protocol, dest_uri=near.local, dest_queue="out", **source)
    for numbers in [range(9), range(9, 10)]:
        assert near.numbers("out", len(numbers)) == list(numbers)
        near.order("stop")
        near.link("stopped")
        if numbers.stop == 10:
            far.broker.api("DELETE", f"queues/{far.name}/in")
            far.queue("in", queue_type="stream")
        far.send("in", [9] if numbers.stop == 9 else range(100, 100 + count))
        near.order("start")
    assert near.numbers("out", count) == list(range(100, 100 + count))


@pytest.mark.slow
def test_federation_declares_its_queue_again_at_a_rebuilt_upstream(near, far):
    near.queue("out", "x")
    near.federate("exchanges", "x", uri=far.uri())
    near.link()
    far.broker.api("DELETE", f"vhosts/{far.name}")
    far.create()
    until(lambda: any(binding["source"] == "x" for binding in far.get("bindings")))
    far.send("key", [1], "x")
    assert near.numbers("out", 1) == [1]


@pytest.mark.slow
def test_a_backup_without_a_dead_group_says_so_and_its_queues_start_above_their_old_numbers(rig):
    site = Site(rig.cluster)
    site.queue("dead")
    site.queue("one", quorum_initial_group_size=1, queue_type="quorum", message_ttl=0, **TO_DEAD)
    site.send("one", range(3))
    until(lambda: site.depth("dead") == 3)
    rig.cluster.kill("n1")
    assert "--skip-unavailable" in rig.cluster.ctl("backup", "create", rig.backup).stderr
    assert "INCOMPLETE" in rig.cluster.ctl("backup", "create", rig.backup, "--skip-unavailable").stderr
    assert "one\tquorum\tleft out\n" in quorate("backup", "verify", "--list", rig.backup).stdout
    rig.wipe("n1", "n2", "n3")
    assert "INCOMPLETE" in rig.cluster.restore(rig.backup).stdout
    rig.cluster.start()
    site.send("one", range(3, 5))
    assert site.numbers("dead", 5) == list(range(5))
