"""Opens the golden data of each release in each way, and compares what clients find with its ledger.

`histories.py` has the histories, and `features.py` describes a ledger. No check may depend on the data format in use.
"""

import contextlib
import itertools
import json
import socket
import tarfile
import time

import pika
import pytest

from brokers import Broker, quorate
from device import PUBCOMP, PUBREL, Device
from harness import HOST, TIMEOUT_S, until
from histories import HISTORIES
from nodes import DATA, LOAD, Nodes, Vhost, encoded

NAMES = sorted(path.stem for path in DATA.glob("*.json"))
# The test's own deliveries change these.
HISTORY_FIELDS = {"redelivered", "x-delivery-count"}


def succeed(*words):
    done = quorate(*words)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def insist(*words):
    """Repeats a command that is refused until the lost nodes have been silent for long enough."""
    until(lambda: quorate(*words).returncode == 0, lambda: quorate(*words))


class Golden:
    def __init__(self, name, folder):
        self.name, self.folder, self.clusters = name, folder, contextlib.ExitStack()
        self.ledger = json.loads((DATA / f"{name}.json").read_text())
        with tarfile.open(DATA / f"{name}.tar.xz") as archive:
            archive.extractall(folder)

    def nodes(self, folder=".", size=3):
        nodes = self.clusters.enter_context(Nodes(self.folder / folder, size))
        for name in nodes.ports:
            # A node that replaced its store would hide that it cannot read it.
            settings = {"storage.recover_from_damage": False, "cluster.replace_after_ms": 2000}
            # After the kill, n2 starts from checkpoints of this version, and the others from the old ones.
            settings |= {"storage.checkpoint_entries": 30} if name == "n2" else {}
            nodes.configure(name, settings, self.ledger["is_sealed"])
        return nodes

    def restored(self, backup):
        nodes = self.nodes("restored", 1)
        succeed("restore", backup, "--config", nodes.folder / "n1.toml")
        nodes.run("n1")
        for link in self.ledger["definitions"]["parameters"]:
            if link["component"] == "shovel":
                Vhost(nodes, link["vhost"]).order("start")
        return nodes

    def check(self, nodes, again=None):
        """Checks the running nodes, kills them while it holds all messages, and checks those of `again`."""
        vhosts = [Visit(nodes, name, ledger) for name, ledger in self.ledger["vhosts"].items()]
        found = []
        for is_first in True, False:
            if not is_first:
                running = list(nodes.processes)
                nodes.kill()
                nodes.run(*again or running)
            check_definitions(nodes, self.ledger)
            found.append({vhost.name: vhost.check(is_first) for vhost in vhosts})
            until(lambda: len(set(map(str, states(nodes)))) == 1, lambda: f"equal replicas: {states(nodes)}")
            if len(nodes.processes) == 3:
                succeed("ctl", *nodes.login(), "audit", "verify")
        assert found[0] == found[1], "a message without an answer has come or gone"
        assert not list(nodes.folder.glob("n?/store.*"))
        assert not [log for log in nodes.folder.glob("*.log") if "panicked" in log.read_text()]


def states(nodes):
    """Returns, for each running node, the applied index and the hash of each replica."""
    answers = (Broker(nodes.ports[name]["http"], 0).api("GET", "quorate/replicas") for name in nodes.processes)
    return [sorted((one["group"], one["applied"], one["digest"]) for one in answer) for answer in answers]


def is_kept(old, new):
    """A later version may export more fields of an item, and of the metadata of a virtual host."""
    return all(is_kept(old[key], new[key]) if key == "metadata" else old[key] == new.get(key) for key in old)


def check_definitions(nodes, ledger):
    def differences():
        exported, found = nodes.api("GET", "definitions"), []
        for kind, items in ledger["definitions"].items():
            if isinstance(items, list):
                now = [
                    item
                    for item in exported[kind]
                    if "probe" not in item.get("name", "") + item.get("routing_key", "") + item.get("destination", "")
                ]
                found += [("lost", old) for old in items if not any(is_kept(old, new) for new in now)]
                found += [("new", new) for new in now if not any(is_kept(old, new) for old in items)]
        return found

    until(lambda: not differences(), differences, 30)
    assert {key["id"] for key in ledger["keys"]} <= {key["id"] for key in nodes.api("GET", "quorate/keys")}
    assert nodes.api("GET", "upgrade")["hold"] == ledger["has_hold"]


def fields(method, properties, body):
    route = {"exchange": method.exchange, "routing_key": method.routing_key, "redelivered": method.redelivered}
    return (
        {"body": body.decode("latin-1").rstrip(), "size": len(body)}
        | route
        | vars(properties)
        | (properties.headers or {})
    )


class Visit(Vhost):
    """Checks a virtual host. It acknowledges nothing, so the next check must find the same."""

    def __init__(self, nodes, name, ledger):
        super().__init__(nodes, name)
        self.ledger = ledger
        self.queues = {name: one for name, one in ledger["queues"].items() if time.time() < one.get("until", 2**63)}
        for record in self.queues.values():
            record["ready"] = [one if isinstance(one, dict) else {"body": one} for one in record["ready"]]

    def check(self, is_first):
        """Returns the bodies in each queue."""
        if "login" in self.ledger:
            self.nodes.api("GET", "whoami", login=self.ledger["login"])
        until(lambda: not self.unsettled(), self.unsettled)
        self.own = self.lasting_channel()
        if is_first:
            self.disturb()
        for work in self.ledger.get("transactions", []):
            until(lambda work=work: self.is_whole(work), f"the end of the transactions of {work}")
        found = {}
        for name, record in self.queues.items():
            messages = self.read_stream(name, record) if "offsets" in record else self.read_queue(name, record)
            found[name] = [message["body"] for message in messages]
            self.compare(name, messages, set() if is_first else HISTORY_FIELDS)
        if "mqtt" in self.ledger:
            self.check_devices(is_first)
        return found

    def unsettled(self):
        """Returns the queues whose consumers of before the kill still hold messages, or that delay other messages."""
        counts = {queue["name"]: queue for queue in self.get("queues")}
        return {
            name: found
            for name, record in self.queues.items()
            if "offsets" not in record
            and (found := [counts[name].get(f"messages_{state}") for state in ("unacknowledged", "delayed")])
            != [0, len(record.get("delayed", []))]
        }

    def disturb(self):
        """Uses the state that no message shows: routes, keys, links, histories, pauses and groups."""
        for number, probe in enumerate(self.ledger["probes"]):
            properties = pika.BasicProperties(delivery_mode=2, headers=probe["headers"])
            self.own.basic_publish(probe["exchange"], probe["key"], f"probe {number}", properties)
            for queue in probe["queues"]:
                self.queues[queue]["ready"].append({"body": f"probe {number}"})
        for name, record in self.queues.items():
            if "bind" in record:
                self.own.queue_bind(name, record["bind"], "probe")
            if record.get("is_paused"):
                assert self.own.basic_get(name)[0] is None, f"{name} is not paused"
                self.nodes.api("PUT", f"queues/{self.name}/{name}/resume")
            with contextlib.ExitStack() as channels:
                for body in record.get("heads", []):
                    channel = channels.enter_context(self.own.connection.channel())
                    assert until(lambda channel=channel, name=name: channel.basic_get(name)[2], name).decode() == body

    def count(self, queue):
        return self.own.queue_declare(queue, passive=True).method.message_count

    def is_whole(self, work):
        return {self.count(queue) for queue in work["outputs"]} == {work["jobs"] - self.count(work["input"])}

    def deliveries(self, queue, **arguments):
        channel = self.own.connection.channel()
        channel.basic_qos(prefetch_count=10_000)
        for delivery in channel.consume(queue, arguments=arguments, inactivity_timeout=TIMEOUT_S):
            assert delivery[0], f"{queue} in {self.name} delivers no more"
            yield fields(*delivery)

    def read_queue(self, name, record):
        wanted = len(record["ready"])
        until(lambda: self.count(name) >= wanted, lambda: f"{self.count(name)} of {wanted} in {self.name}/{name}", 70)
        if record.get("delayed"):
            search = self.nodes.api("GET", f"quorate/queues/{self.name}/{name}/messages/search")
            assert [message["payload"] for message in search["messages"]] == record["delayed"]
        return list(itertools.islice(self.deliveries(name, **{"x-sender-identity": "headers"}), self.count(name)))

    def read_stream(self, name, record):
        stream, end = self.stream(name), f"end {time.time_ns()}"
        assert {reader: stream.stored_offset(reader) for reader in record["offsets"]} == record["offsets"]
        for publisher in record.get("publishers", {}):
            record["publishers"][publisher] += 1
            assert self.publish_as(publisher, name, "end of ids") == record["publishers"][publisher]
        if "group" in record:
            member = self.nodes.runner.run(self.join(name, record["group"]))
            self.nodes.runner.run(member.close())
        stream.publish([encoded(end)])
        deliveries = self.deliveries(name, **{"x-stream-offset": "first"})
        messages = list(itertools.takewhile(lambda message: message["body"] != end, deliveries))
        messages = [message for message in messages if message["type"] != "stream-sub-entry"]
        bodies = {message["x-stream-offset"]: message["body"] for message in messages + record.get("compressed", [])}
        raw = stream.read(encoded(end))
        assert list(raw)[:-1] == sorted(bodies)
        assert all(body.encode() in raw[offset] for offset, body in bodies.items())
        return [message for message in messages if not message["body"].startswith("end ")]

    def compare(self, name, messages, ignored):
        record, place = self.queues[name], f"{name} in {self.name}"
        bodies = [message["body"] for message in messages]
        assert len(set(bodies)) == len(bodies), f"{place} has doubled messages: {bodies}"
        assert not set(bodies) & set(record.get("acknowledged", [])), f"acknowledged messages are back in {place}"
        certain = [message for message in messages if message["body"] not in record.get("maybe", [])]
        certain.sort(key=lambda message: message.get("group", ""))
        assert [message["body"] for message in certain] == [message["body"] for message in record["ready"]], place
        for message, wanted in zip(certain, record["ready"], strict=True):
            for key in wanted.keys() - ignored:
                assert message.get(key) == wanted[key], f"{key} of '{message['body']}' in {place}"

    def check_devices(self, is_first):
        reader = Device(self, self.nodes.port("mqtt"), "reader")
        prober = Device(self, self.nodes.port("mqtt"), f"probe{is_first}")
        self.connections += [reader, prober]
        waiting = self.ledger["mqtt"]["waiting"]
        waiting.append(str(len(waiting) + 1))
        prober.publish("news", int(waiting[-1]))
        assert [body for _, body in publishes(reader, waiting[-1])] == waiting
        prober.subscribe("kept/#")
        reader.close()
        self.own.basic_publish("amq.topic", "kept.end", "end", pika.BasicProperties(delivery_mode=2))
        assert dict(publishes(prober, "end")) == self.ledger["mqtt"]["retained"] | {"kept/end": "end"}


def publishes(device, last):
    """Yields the topic and body of the messages up to `last`, all of which have QoS 1 or 2."""
    body = None
    while body != last:
        kind, length = device.reader.read(2)
        packet = device.reader.read(length)
        if kind == PUBREL:
            device.send(PUBCOMP, packet)
        else:
            end = 2 + packet[1]
            yield packet[2:end].decode(), (body := packet[end + 2 :].decode())


def three_nodes(golden):
    nodes = golden.nodes()
    nodes.run("n1", "n2", "n3")
    golden.check(nodes)


def two_nodes(golden):
    """The majority needs n3, which is behind. Then n1 returns in place of n2, and must give up its uncommitted tail."""
    nodes = golden.nodes()
    nodes.run("n2", "n3")
    assert nodes.api("GET", "upgrade")["data_format"] >= 5
    golden.check(nodes, ["n1", "n3"])


def recovery_of_a_running_node(golden):
    nodes = golden.nodes()
    nodes.launch("n1")
    login = ["--node", f"{HOST}:{nodes.http}", "--data-dir", nodes.folder / "n1"]
    insist("ctl", *login, "cluster", "recover", "n2", "n3", "--metadata", "--i-accept-data-loss")
    nodes.run()
    golden.check(nodes)


def recovery_of_a_stopped_node(golden):
    nodes = golden.nodes()
    succeed("recover-lost-majority", "--config", nodes.folder / "n2.toml", "--i-accept-data-loss")
    nodes.run("n2")
    for name in "n1", "n3":
        insist("ctl", *nodes.login(), "cluster", "forget", name)
    golden.check(nodes)


def salvage(golden):
    folder = golden.nodes().folder
    key = ["--key-file", folder / "key"] if golden.ledger["is_sealed"] else []
    assert "Nothing is missing" in succeed("backup", "salvage", folder / "n2", folder / "salvaged", *key)
    golden.check(golden.restored(folder / "salvaged"))


def cases():
    """A quick run opens each directory in one way. The ways take turns."""
    ways = [three_nodes, two_nodes, recovery_of_a_stopped_node, salvage, recovery_of_a_running_node]
    for (row, name), (column, way) in itertools.product(enumerate(NAMES), enumerate(ways)):
        marks = [] if row % len(ways) == column else [pytest.mark.slow]
        yield pytest.param(name, way, id=f"{name}-{way.__name__}", marks=marks)


@pytest.fixture
def golden(name, tmp_path):
    golden = Golden(name, tmp_path)
    with golden.clusters:
        yield golden


def test_each_history_has_its_data():
    assert sorted(HISTORIES) == NAMES
    backups = {path.stem for path in DATA.glob("*.backup")}
    assert backups == {name for name, history in HISTORIES.items() if history.has_backup}


@pytest.mark.parametrize(("name", "way"), list(cases()))
def test_a_directory_opens_whole(golden, way):
    way(golden)


@pytest.mark.parametrize("name", ["release-4-logs"])
def test_a_lone_node_with_an_old_format_serves_nobody_and_switches_nothing(golden):
    nodes = golden.nodes()
    nodes.launch("n1")
    login = ["ctl", "--node", f"{HOST}:{nodes.http}", "--data-dir", nodes.folder / "n1"]
    insist(*login, "upgrade", "status")
    for words in ["queues", "declare", "q"], ["upgrade", "hold"]:
        assert "waiting for the cluster to switch to data format 5 (node n2 is down" in quorate(*login, *words).stderr
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection((HOST, nodes.amqp))
    assert nodes.total("n1", "quorate_storage_data_format") == 4


@pytest.mark.parametrize("name", sorted(path.stem for path in DATA.glob("*.backup")))
def test_a_backup_is_restored_whole(golden):
    del golden.ledger["vhosts"][LOAD]
    for items in golden.ledger["definitions"].values():
        if isinstance(items, list):
            items[:] = [item for item in items if LOAD not in (item.get("vhost"), item.get("name"))]
    golden.check(golden.restored(DATA / f"{golden.name}.backup"))
