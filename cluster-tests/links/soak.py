"""The soak test: three nodes under a churn of all that has a name or a lifetime, with restarts and a fast wall clock.

Live data stays constant, so nothing that is recorded may grow. `cargo xtask soak` runs it.

Each round of seven seconds moves the wall clock by an hour, and restarts one of the two nodes that are not measured.
Timers on the monotonic clock are not sped up, so checkpoints follow 100 entries, and the scrub is set to an hour. The
first day is not counted, and the bounded records are filled before it. A restart is compared with the start of an
empty node at the same time, so that other work on the machine cancels out. Rewriting waiting messages and keeping too
many histories have no slope, so each has a bound.
"""

import argparse
import contextlib
import ctypes
import json
import mmap
import random
import shutil
import socket
import statistics
import sys
import time
from pathlib import Path

import pika
from pika.adapters.blocking_connection import BlockingChannel

from brokers import Cluster
from device import text
from harness import HOST, free_port, until

HOUR_NS = 3600 * 10**9
# The wall clock gains an hour in each round, and one node is restarted: a single restart's cost scatters by a fifth.
ROUND_S = 7.0
# The node that is measured. It is never restarted, so that a leak adds up.
OLD = "n1"
# Caches and histories fill during these rounds.
UNJUDGED_ROUNDS = 24
GROWTH_MAX = 1.05
QUORUM = {"x-queue-type": "quorum"}
# Data that only waits: bodies small enough to lie in RocksDB's tables, and more busy queues than have a history.
WAITING_MESSAGES, WAITING_SIZE = 8000, 3500
BUSY_QUEUES = 3000
HISTORIES_MAX = 1000
# More than a node remembers of deleted queues and of changes, and a group of commits.
DELETED_QUEUES, EVENTS, COMMITS = 17_000, 4000, 4100

Sample = dict[str, float]


class Soak:
    """The cluster, its clock, and the load."""

    def __init__(self, folder: Path, shim: Path) -> None:
        # The timer of checkpoints does not follow the wall clock. A restart's cost rises from one checkpoint to the
        # next, and a large state waits for 20 times these entries: each third of the run needs several such periods.
        self.cluster = Cluster(folder, 3, "storage.scrub_interval_hours = 1\nstorage.checkpoint_entries = 100")
        (folder / "empty").mkdir()
        self.empty = Cluster(folder / "empty", 1)
        self.mqtt = {name: free_port() for name in self.cluster.ports}
        for name, port in self.mqtt.items():
            with (folder / f"{name}.toml").open("a") as settings:
                settings.write(f'\nlisten.mqtt = "{HOST}:{port}"\n')
        orders = folder / "orders"
        orders.write_bytes(bytes(mmap.PAGESIZE))
        with orders.open("r+b") as file:
            self.offset_ns = ctypes.c_int64.from_buffer(mmap.mmap(file.fileno(), 0))
        self.variables = {"LD_PRELOAD": str(shim), "QUORATE_FAULTS_SHIM": str(orders)}
        self.random = random.Random(1)
        self.rounds = 0

    def start(self, *names: str) -> None:
        self.cluster.launch(*names, **self.variables)
        self.cluster.start()

    def connect(self, vhost: str = "/", user: str = "guest") -> pika.BlockingConnection:
        port = self.cluster.ports[self.node()]["amqp"]
        login = pika.PlainCredentials(user, "guest")
        return pika.BlockingConnection(pika.ConnectionParameters(HOST, port, vhost, login, heartbeat=0))

    def node(self) -> str:
        return f"n{self.rounds % 3 + 1}"

    def fill(self) -> None:
        """Makes the data that stays."""
        with self.connect() as connection:
            channel = confirming(connection)
            channel.queue_declare("waiting", durable=True, arguments=QUORUM)
            for _ in range(WAITING_MESSAGES):
                channel.basic_publish("", "waiting", self.random.randbytes(WAITING_SIZE))
            for number in range(BUSY_QUEUES):
                channel.queue_declare(f"busy{number}", durable=True, arguments=QUORUM | {"x-max-length": 1})
                channel.queue_bind(f"busy{number}", "amq.fanout")
            channel.queue_declare("dead", durable=True, arguments=QUORUM | {"x-max-length": 100})
            dying = {"x-message-ttl": 600_000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"}
            channel.queue_declare("dying", durable=True, arguments=QUORUM | dying)
            keys = {"x-message-deduplication": True, "x-cache-size": 1000, "x-cache-ttl": 7_200_000}
            channel.queue_declare("keys", durable=True, arguments=QUORUM | keys)
            channel.queue_declare("groups", durable=True, arguments=QUORUM | {"x-message-groups": "ordered"})
            retention = {"x-queue-type": "stream", "x-max-age": "4h", "x-stream-max-segment-size-bytes": 50_000}
            channel.queue_declare("stream", durable=True, arguments=retention)
        self.fill_bounded()
        # A large state is seldom written, and the last checkpoint may lack some of these queues.
        before = self.checkpoint_bytes()
        for number in range(500):
            self.cluster.api("PUT", "global-parameters/filler", {"value": f"{number:4000}"})
        self.cluster.api("DELETE", "global-parameters/filler")
        until(lambda: self.checkpoint_bytes() != before, "a checkpoint of the metadata")

    def fill_bounded(self) -> None:
        """Fills the bounded records that the churn would take weeks to fill, and gives counters their second byte."""
        queues = [
            {"name": f"q{number}", "durable": True, "auto_delete": False, "arguments": {}} for number in range(500)
        ]
        for number in range(DELETED_QUEUES // len(queues)):
            self.cluster.api("PUT", f"vhosts/v{number}")
            self.cluster.api("POST", f"definitions/v{number}", {"queues": queues})
            self.cluster.api("DELETE", f"vhosts/v{number}")
        for number in range(EVENTS):
            self.cluster.api("PUT", f"global-parameters/p{number}", {"value": 0})
            self.cluster.api("DELETE", f"global-parameters/p{number}")
        with self.connect() as connection:
            channel = confirming(connection)
            for _ in range(128):
                channel.basic_publish("amq.fanout", "", b"x")
        for name in self.cluster.ports:
            self.fill_commits(name)

    def fill_commits(self, node: str) -> None:
        """Commits as a tenant does, to an exclusive queue and to one in the group that this node leads."""
        with pika.BlockingConnection(pika.ConnectionParameters(HOST, self.cluster.ports[node]["amqp"])) as connection:
            channel = connection.channel()
            exclusive = str(channel.queue_declare("", exclusive=True).method.queue)
            channel.queue_declare("commits", durable=True)
            channel.tx_select()
            for _ in range(COMMITS):
                for queue in exclusive, "commits":
                    channel.basic_publish("", queue, b"x")
                channel.tx_commit()
            channel.queue_delete("commits")

    def churn(self) -> None:
        """Makes one of each thing under a new name, uses it, and deletes it or leaves it to expire."""
        name = f"r{self.rounds}"
        api = self.cluster.api
        api("PUT", f"vhosts/{name}")
        api("PUT", f"users/{name}", {"password": "guest", "tags": ""})
        api("PUT", f"permissions/{name}/{name}", {"configure": ".*", "write": ".*", "read": ".*"})
        api("PUT", f"policies/{name}/{name}", {"pattern": "", "definition": {"max-length": 50}})
        api("PUT", f"vhost-limits/{name}/max-publish-rate", {"value": 100_000})
        with self.connect(name, name) as connection:
            self.use_tenant(connection)
        api("DELETE", f"vhosts/{name}")
        api("DELETE", f"users/{name}")
        with self.connect() as connection:
            self.use_lasting_queues(confirming(connection), name)
        self.use_device(name)

    def use_tenant(self, connection: pika.BlockingConnection) -> None:
        for number in range(5):
            channel = connection.channel()
            channel.exchange_declare(f"e{number}", "topic", auto_delete=True)
            exclusive = str(channel.queue_declare("", exclusive=True).method.queue)
            durable = str(channel.queue_declare(f"q{number}", durable=True).method.queue)
            for queue in exclusive, durable:
                channel.queue_bind(queue, f"e{number}", f"{self.rounds}.#")
            channel.tx_select()
            for _ in range(10):
                channel.basic_publish(f"e{number}", str(self.rounds), b"x")
            channel.tx_commit()
            take(channel, durable, 10)
            channel.tx_commit()
            channel.close()

    def use_lasting_queues(self, channel: BlockingChannel, name: str) -> None:
        # A step of the clock counts as an outage, which a queue's expiry leaves out.
        channel.queue_declare(name, durable=True, arguments=QUORUM | {"x-expires": 15_000})
        channel.basic_publish("amq.fanout", "", b"x")
        for number in range(20):
            headers = {"x-deduplication-header": f"{name}-{number}", "group-id": f"{name}-{number}"}
            for queue in name, "dying", "keys", "groups", "stream":
                channel.basic_publish("", queue, bytes(1000), pika.BasicProperties(headers=headers))
        for queue in "keys", "groups":
            take(channel, queue, 20)
        # Enough for RocksDB to flush and compact several times a day.
        for _ in range(4):
            channel.basic_publish("", name, bytes(1 << 20))

    def use_device(self, name: str) -> None:
        """Leaves an MQTT 5 session with a subscription, and a retained message. Both expire after an hour."""
        hour = (3600).to_bytes(4, "big")
        login = text(name) + text("guest") + text("guest")
        packets = [
            (0x10, text("MQTT") + b"\x05\xc0\0\0\x05\x11" + hour + login),
            (0x82, b"\0\x01\0" + text(f"{name}/in") + b"\x01"),
            (0x33, text(f"{name}/out") + b"\0\x02\x05\x02" + hour + b"x"),
        ]
        with socket.create_connection((HOST, self.mqtt[self.node()]), 60) as device, device.makefile("rb") as reader:
            for kind, body in packets:
                device.sendall(bytes([kind, len(body)]) + body)
                answer, length = reader.read(2)
                assert answer != 0xE0, f"the device was disconnected: {reader.read(length)!r}"
                reader.read(length)

    def run_round(self) -> Sample:
        """Lets an hour pass, and measures the old node."""
        begun, before = time.monotonic(), self.written_bytes()
        self.churn()
        self.rounds += 1
        self.offset_ns.value += HOUR_NS
        restart = self.restart()
        time.sleep(max(1.0, begun + ROUND_S - time.monotonic()))
        process = self.process(OLD)
        return restart | {
            # The block cache has a fixed size, and fills only as the scrubs go by.
            "heap_kib": field(process / "status", "RssAnon") - self.storage("block_cache_bytes") / 1024,
            "descriptors": len(list((process / "fd").iterdir())),
            "threads": field(process / "status", "Threads"),
            "disk_bytes": sum(map(allocated, (self.cluster.folder / OLD).rglob("*"))),
            "written_bytes": self.written_bytes() - before,
            "metric_series": len(self.cluster.series(OLD)),
            "checkpoint_bytes": self.checkpoint_bytes(),
        }

    def restart(self) -> Sample:
        """Restarts one of the other nodes: every other time by a kill."""
        name = f"n{2 + self.rounds % 2}"
        if self.rounds // 2 % 2:
            self.cluster.kill(name)
        else:
            self.cluster.stop(name)
        self.start(name)
        return {"restart_cost": cpu_ns(self.process(name)) / self.empty_start_ns()}

    def empty_start_ns(self) -> float:
        """Returns the CPU time in which an empty node starts now. A busy machine takes up to twice as long."""
        times = []
        for _ in range(3):
            shutil.rmtree(self.empty.folder / "n1", ignore_errors=True)
            self.empty.start()
            times.append(cpu_ns(Path(f"/proc/{self.empty.processes['n1'].pid}")))
            self.empty.kill()
        return statistics.fmean(times)

    def process(self, name: str) -> Path:
        return Path(f"/proc/{self.cluster.processes[name].pid}")

    def storage(self, metric: str) -> float:
        return self.cluster.total(OLD, f"quorate_storage_{metric}")

    def written_bytes(self) -> float:
        """Returns RocksDB's count. The kernel's has a whole folio for each small write."""
        return sum(self.storage(f"{by}_bytes_total") for by in ("wal", "flush", "compaction_write"))

    def checkpoint_bytes(self) -> float:
        return self.cluster.total(OLD, "quorate_replication_checkpoint_bytes")

    def share_rewritten(self) -> float:
        """Returns the share of the waiting messages that compactions write because an hour has passed."""
        with self.connect() as connection:
            channel = confirming(connection)
            channel.queue_declare("flushing", durable=True, arguments=QUORUM)
            compacted = [self.compacted_after(channel, hours) for hours in (0, 0, 0, 1, 1)]
            channel.queue_delete("flushing")
        return (min(compacted[3:]) - min(compacted[1:3])) / (WAITING_MESSAGES * WAITING_SIZE)

    def compacted_after(self, channel: BlockingChannel, hours: int) -> float:
        """Returns what compactions write around the next flush, at which RocksDB looks at the age of its files."""
        self.offset_ns.value += hours * HOUR_NS
        flushed, compacted = self.storage("flush_bytes_total"), self.storage("compaction_write_bytes_total")
        while self.storage("flush_bytes_total") == flushed:
            channel.basic_publish("", "flushing", bytes(1 << 20))
            time.sleep(0.2)
        time.sleep(6)
        return self.storage("compaction_write_bytes_total") - compacted

    def share_with_history(self) -> float:
        """Returns the share of some busy queues whose past was kept, although nobody has asked for it."""
        numbers = range(0, BUSY_QUEUES, BUSY_QUEUES // 100)
        kept = 0
        for number in numbers:
            queue = self.cluster.api("GET", f"queues/%2F/busy{number}?msg_rates_age=3600&msg_rates_incr=60")
            kept += len({one["sample"] for one in queue["message_stats"]["publish_details"]["samples"]}) > 3
        return kept / len(numbers)


def confirming(connection: pika.BlockingConnection) -> BlockingChannel:
    channel = connection.channel()
    channel.confirm_delivery()
    return channel


def take(channel: BlockingChannel, queue: str, count: int) -> None:
    for _ in range(count):
        method = until(lambda: channel.basic_get(queue)[0], f"a message of {queue}")
        assert method.delivery_tag is not None
        channel.basic_ack(method.delivery_tag)


def field(file: Path, name: str) -> int:
    return next(int(line.split()[1]) for line in file.read_text().splitlines() if line.startswith(f"{name}:"))


def allocated(file: Path) -> int:
    with contextlib.suppress(FileNotFoundError):
        return file.stat().st_blocks * 512
    return 0


def cpu_ns(process: Path) -> int:
    total = 0
    for thread in (process / "task").iterdir():
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):
            total += int((thread / "schedstat").read_text().split()[0])
    return total


def means(samples: list[Sample]) -> Sample:
    return {name: round(statistics.fmean(one[name] for one in samples), 3) for name in sorted(samples[0])}


def judge(samples: list[Sample], share_rewritten: float, share_with_history: float) -> list[tuple[bool, str]]:
    """Compares the first third of the samples with the last. Two costs that have no slope have a bound."""
    third = len(samples) // 3
    first, last = means(samples[:third]), means(samples[-third:])
    verdicts = [
        (0 < last[name] <= before * GROWTH_MAX, f"{name} does not grow: {before:,.2f}, then {last[name]:,.2f}")
        for name, before in first.items()
    ]
    verdicts.append((share_rewritten < 0.25, f"waiting messages stay: {share_rewritten:.0%} are written in an hour"))
    is_bounded = share_with_history < 1.5 * HISTORIES_MAX / BUSY_QUEUES
    verdicts.append((is_bounded, f"histories are bounded: {share_with_history:.0%} of {BUSY_QUEUES} queues have one"))
    return verdicts


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--folder", type=Path, required=True)
    parser.add_argument("--shim", type=Path, required=True)
    parser.add_argument("--minutes", type=float, required=True)
    arguments = parser.parse_args()
    shutil.rmtree(arguments.folder, ignore_errors=True)
    arguments.folder.mkdir(parents=True)
    soak = Soak(arguments.folder, arguments.shim)
    end = time.monotonic() + arguments.minutes * 60
    samples: list[Sample] = []
    try:
        soak.start(*soak.cluster.ports)
        soak.fill()
        share_rewritten = soak.share_rewritten()
        print(f"{share_rewritten:.0%} of the waiting messages are written in an hour", flush=True)
        while time.monotonic() < end or soak.rounds < 2 * UNJUDGED_ROUNDS:
            samples.append(soak.run_round())
            (arguments.folder / "samples.json").write_text(json.dumps(samples))
            if soak.rounds % 24 == 0:
                print(f"day {soak.rounds // 24}: {json.dumps(means(samples[-24:]))}", flush=True)
        # A history has only the last hour, so the clock now runs as it is.
        for _ in range(8):
            with soak.connect() as connection:
                confirming(connection).basic_publish("amq.fanout", "", b"x")
            soak.offset_ns.value += HOUR_NS // 30
            time.sleep(6)
        verdicts = judge(samples[UNJUDGED_ROUNDS:], share_rewritten, soak.share_with_history())
    finally:
        soak.cluster.kill()
        soak.empty.kill()
    for holds, what in verdicts:
        print(f"{'ok' if holds else 'not ok'} - {what}")
    return 0 if all(holds for holds, _ in verdicts) else 1


if __name__ == "__main__":
    sys.exit(main())
