"""The size test: operations on a cluster with 100,000 queues, a million bindings and 10 million messages.

On each node, the test pings the peer port, and a bystander publishes one message at a time. While a ping or a confirm
waits, the node's Raft thread may spend 50 ms of CPU time, and no leader may change. `cargo xtask size` runs it.

A ping waits only for that thread. A confirm also waits for the clients' worker, so its figure sums many pieces of work,
and grows when the nodes compete for the CPU.
"""

import argparse
import contextlib
import multiprocessing
import os
import shutil
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

from pika import frame, spec

from brokers import Cluster
from harness import HOST, until

STALL_MS_MAX = 50
PATIENCE_S = 900
QUORUM = {"x-queue-type": "quorum"}
# The frames of HTTP/2, up to the 8 bytes that a ping carries.
PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + bytes.fromhex("000000 04 00 00000000")
PING, PONG = bytes.fromhex("000008 06 00 00000000"), bytes.fromhex("000008 06 01 00000000")
LARGE = "queues/%2F/large"


class Client:
    """One channel on a socket. pika's own connection is too slow for millions of frames."""

    def __init__(self, port: int, vhost: str = "/") -> None:
        self.socket = socket.create_connection((HOST, port), PATIENCE_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.reader = self.socket.makefile("rb")
        self.socket.sendall(frame.ProtocolHeader().marshal())
        self.read()
        self.call(spec.Connection.StartOk({}, "PLAIN", "\0guest\0guest", "en_US"), 0)
        self.send(spec.Connection.TuneOk(2047, 131072, 0), 0)
        self.call(spec.Connection.Open(vhost), 0)
        self.call(spec.Channel.Open())

    def send(self, method: Any, channel: int = 1) -> None:
        self.socket.sendall(frame.Method(channel, method).marshal())

    def read(self) -> Any:
        head = self.reader.read(7)
        method = frame.decode_frame(head + self.reader.read(int.from_bytes(head[3:], "big") + 1))[1].method
        assert not isinstance(method, spec.Channel.Close | spec.Connection.Close), method
        return method

    def call(self, method: Any, channel: int = 1) -> Any:
        self.send(method, channel)
        return self.read()

    def send_all(self, methods: Iterable[Any]) -> None:
        """Sends methods that have `nowait`, and waits until they are done."""
        for method in methods:
            self.send(method)
        self.call(spec.Basic.Qos())

    def depth(self, queue: str) -> int:
        return int(self.call(spec.Queue.Declare(queue=queue, passive=True)).message_count)

    def ignore_input(self) -> None:
        def read_all() -> None:
            with contextlib.suppress(OSError):
                while self.socket.recv(1 << 20):
                    pass

        threading.Thread(target=read_all, daemon=True).start()

    def close(self) -> None:
        self.socket.shutdown(socket.SHUT_RDWR)


def message(queue: str, properties: spec.BasicProperties) -> bytes:
    parts = frame.Method(1, spec.Basic.Publish(routing_key=queue)), frame.Header(1, 1, properties), frame.Body(1, b"x")
    return b"".join(part.marshal() for part in parts)


def is_raft(thread: Path) -> bool:
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):
        return (thread / "comm").read_text() == "raft\n"
    return False


def pinger(port: int) -> Callable[[], None]:
    """Returns a function that pings a peer port, and waits for the answer."""
    peer = socket.create_connection((HOST, port), PATIENCE_S)
    peer.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    peer.sendall(PREFACE)
    reader = peer.makefile("rb")

    def ping() -> None:
        peer.sendall(PING + bytes(8))
        while (head := reader.read(9)) != PONG:
            if not head:
                raise ConnectionResetError
            payload = reader.read(int.from_bytes(head[:3], "big"))
            if head == PING:
                peer.sendall(PONG + payload)
        reader.read(8)

    return ping


def publisher(port: int, queue: str) -> Callable[[], None]:
    """Returns a function that publishes a message, and waits for its confirm."""
    client = Client(port)
    client.call(spec.Queue.Declare(queue=queue, durable=True, arguments=QUORUM | {"x-max-length": 1}))
    client.call(spec.Confirm.Select())
    frames = message(queue, spec.BasicProperties())

    def publish() -> None:
        client.socket.sendall(frames)
        client.read()

    return publish


class Probe:
    """Repeats a request, and notes the most CPU time that a node's Raft thread has spent while one waited.

    It is a process of its own. As a thread it would wait for the interpreter's lock, and count that against the node.
    """

    def __init__(self, pid: int, request: Callable[[], None]) -> None:
        self.clock = os.open(next(filter(is_raft, Path(f"/proc/{pid}/task").iterdir())) / "schedstat", os.O_RDONLY)
        context = multiprocessing.get_context("fork")
        self.longest_ms, self.answers = context.Value("d", 0.0), context.Value("q", 0)
        self.process = context.Process(target=self.run, args=[request], daemon=True)
        self.process.start()

    def cpu_ms(self) -> float:
        return int(os.pread(self.clock, 100, 0).split()[0]) / 1e6

    def run(self, request: Callable[[], None]) -> None:
        while True:
            before = self.cpu_ms()
            request()
            spent_ms = self.cpu_ms() - before
            with self.longest_ms.get_lock():
                self.longest_ms.value = max(self.longest_ms.value, spent_ms)
            self.answers.value += 1
            time.sleep(0.005)

    def take(self) -> float:
        wanted = self.answers.value + 2
        until(lambda: not self.process.is_alive() or self.answers.value >= wanted, "the probe's answer")
        assert self.process.is_alive(), "a probe has lost its connection"
        with self.longest_ms.get_lock():
            longest_ms, self.longest_ms.value = self.longest_ms.value, 0.0
        return float(longest_ms)


class Size:
    """The cluster and the operations."""

    def __init__(self, folder: Path, nodes: int, scale: float) -> None:
        # With two workers, the Raft groups have a thread of their own.
        self.cluster = Cluster(folder, nodes, "node.threads = 2\nstorage.checkpoint_entries = 5000", is_small=False)
        self.queues, self.bindings, self.messages = (int(count * scale) for count in (100_000, 1_000_000, 10_000_000))
        self.pings: list[Probe] = []
        self.confirms: list[Probe] = []
        self.failures = 0

    def start(self) -> None:
        self.cluster.launch(*self.cluster.ports, MALLOC_CONF="dirty_decay_ms:500")
        self.cluster.start()
        # Until the first leaders are spread.
        time.sleep(15)
        for node, ports in self.cluster.ports.items():
            pid = self.cluster.processes[node].pid
            self.pings.append(Probe(pid, pinger(ports["peer"])))
            self.confirms.append(Probe(pid, publisher(ports["amqp"], node)))
        self.client = Client(self.cluster.amqp)

    def total(self, metric: str, nodes: Iterable[str] = ()) -> float:
        return sum(self.cluster.total(node, f"quorate_{metric}") for node in nodes or self.cluster.ports)

    def heap_bytes(self) -> float:
        """Returns the anonymous memory of the first node, without its write buffers and caches."""
        status = Path(f"/proc/{self.cluster.processes['n1'].pid}/status").read_text()
        buffers = self.total("storage_memtable_bytes", ["n1"]) + self.total("replication_cache_bytes", ["n1"])
        return int(status.split("RssAnon:")[1].split()[0]) * 1024 - buffers

    def wait_for_rest(self) -> None:
        """Waits until the Raft threads have done the steps that an operation has left."""

        def busiest_ms() -> float:
            before = [probe.cpu_ms() for probe in self.pings]
            time.sleep(1)
            return max(one.cpu_ms() - then for one, then in zip(self.pings, before, strict=True))

        until(lambda: busiest_ms() < 120, "idle Raft threads", PATIENCE_S)

    @contextlib.contextmanager
    def operation(self, what: str, objects: int = 0) -> Iterator[None]:
        """Judges an operation. If it adds `objects`, prints the memory of each."""
        leaderships, heap, begun = self.total("replication_leaderships_total"), self.heap_bytes(), time.monotonic()
        yield
        self.wait_for_rest()
        stall_ms = max(probe.take() for probe in self.pings)
        confirm_ms = max(probe.take() for probe in self.confirms)
        if objects:
            # Until the allocator has given back what is free.
            time.sleep(2)
        elections = self.total("replication_leaderships_total") - leaderships
        holds = max(stall_ms, confirm_ms) <= STALL_MS_MAX and elections == 0
        self.failures += not holds
        figures = f"{stall_ms:.0f} ms ({confirm_ms:.0f} in a confirm), {elections:.0f} elections"
        figures += f", {time.monotonic() - begun:.0f} s"
        each = f", {(self.heap_bytes() - heap) / objects:.0f} bytes each" if objects else ""
        print(f"{'ok' if holds else 'not ok'} - {what}: {figures}{each}", flush=True)

    def in_parallel(self, count: int, make: Any, vhost: str = "big") -> None:
        """Sends make(0) to make(count - 1) on many connections, whose requests share entries."""
        clients = [Client(self.cluster.amqp, vhost) for _ in range(50)]
        for first in range(0, count, 10_000):
            for at, client in enumerate(clients):
                numbers = range(first + at, min(first + 10_000, count), len(clients))
                client.socket.sendall(b"".join(frame.Method(1, make(number)).marshal() for number in numbers))
            for client in clients:
                client.call(spec.Basic.Qos())
        for client in clients:
            client.close()

    def bind(self, queue: str, exchange: str, count: int, vhost: str = "big") -> None:
        def make(number: int) -> Any:
            key = f"fleet.{number % 1000}.device-{number}.command"
            return spec.Queue.Bind(0, queue.format(number % self.queues), exchange, key, nowait=True)

        self.in_parallel(count, make, vhost)

    def declare_topology(self) -> None:
        self.cluster.api("PUT", "vhosts/big")
        self.cluster.api("PUT", "permissions/big/guest", {"configure": ".*", "write": ".*", "read": ".*"})
        with self.operation(f"declare {self.queues} queues", self.queues):
            self.in_parallel(self.queues, lambda n: spec.Queue.Declare(0, f"q{n}", durable=True, nowait=True))
        with self.operation(f"declare {self.queues // 10} exchanges", self.queues // 10):
            self.in_parallel(self.queues // 10, lambda n: spec.Exchange.Declare(0, f"e{n}", "topic", nowait=True))
        with self.operation(f"add {self.bindings} topic bindings", self.bindings):
            self.bind("q{}", "e0", self.bindings)

    def change_topology(self) -> None:
        api = self.cluster.api
        with self.operation("a policy for all queues"):
            api("PUT", "policies/big/all", {"pattern": "", "definition": {"max-length": 10}})
        with self.operation("remove that policy"):
            api("DELETE", "policies/big/all")
        with self.operation("list queues and bindings, and export the definitions"):
            for path in "overview", "queues?page=1&sort=messages", "bindings/big", "definitions":
                assert self.cluster.fetch("GET", path)[0] == 200
        with self.operation("five messages to all queues"):
            Client(self.cluster.amqp, "big").call(spec.Exchange.Declare(0, "all", "fanout"))
            self.bind("q{}", "all", self.queues)
            body = {"routing_key": "", "payload": "x", "payload_encoding": "string", "properties": {}}
            for _ in range(5):
                api("POST", "exchanges/big/all/publish", body)
                time.sleep(1)
        with self.operation("a backup"):
            done = self.cluster.ctl("backup", "create", self.cluster.folder / "backup")
            assert done.returncode == 0, done.stderr
        with self.operation(f"{self.queues} consumers of one connection", self.queues):
            consumer = Client(self.cluster.amqp, "big")
            for channel in range(2, 101):
                consumer.call(spec.Channel.Open(), channel)
            consumer.ignore_input()
            for number in range(self.queues):
                consumer.send(spec.Basic.Consume(0, f"q{number}", str(number), nowait=True), 1 + number % 100)
            until(lambda: api("GET", "overview")["object_totals"]["consumers"] == self.queues, "all", PATIENCE_S)
        with self.operation("close that connection"):
            consumer.close()

    def delete_topology(self) -> None:
        share = self.bindings // 4
        for kind, is_durable in ("durable", True), ("transient", False):
            with self.operation(f"a {kind} queue with {share} direct bindings", share):
                Client(self.cluster.amqp, "big").call(spec.Queue.Declare(0, "wide", durable=is_durable))
                self.bind("wide", "amq.direct", share)
            with self.operation("delete it"):
                self.cluster.api("DELETE", "queues/big/wide")
        with self.operation(f"delete an exchange with {self.bindings} bindings"):
            Client(self.cluster.amqp, "big").call(spec.Exchange.Delete(0, "e0"))
        with self.operation(f"delete a virtual host with {self.queues} queues"):
            self.cluster.request("DELETE", "vhosts/big")
            until(lambda: self.cluster.request("GET", "vhosts/big")[0] == 404, "the deletion", PATIENCE_S)

    def fill(self, kind: str, arguments: dict[str, Any], header: str = "", values: int = 1) -> None:
        """Fills a new queue. The messages have that many different values in a header."""
        self.client.call(spec.Queue.Delete(queue="large"))
        self.client.call(spec.Queue.Declare(queue="large", durable=True, arguments=QUORUM | arguments))
        self.wait_for_rest()
        template = message("large", spec.BasicProperties(headers={header or "unused": "########"}))
        head, tail = template.split(b"########")
        with self.operation(f"publish {self.messages} messages to {kind}", self.messages):
            for first in range(0, self.messages, 10_000):
                numbers = range(first, first + 10_000)
                self.client.socket.sendall(b"".join(b"%b%08d%b" % (head, n % values, tail) for n in numbers))
                self.client.depth("large")
            self.wait_for_depth(self.messages)

    def wait_for_depth(self, depth: int) -> None:
        until(lambda: self.client.depth("large") == depth, lambda: self.client.depth("large"), PATIENCE_S)

    def hold_all(self) -> Client:
        consumer = Client(self.cluster.amqp)
        with self.operation("a consumer takes all and acknowledges none", self.messages):
            consumer.ignore_input()
            consumer.send(spec.Basic.Consume(queue="large"))
            self.wait_for_depth(0)
        return consumer

    def hold_and_return(self) -> None:
        consumer = self.hold_all()
        with self.operation("it acknowledges a quarter"):
            consumer.send(spec.Basic.Ack(self.messages // 4, multiple=True))
        with self.operation("it is cancelled, and returns a quarter"):
            consumer.send(spec.Basic.Cancel(self.cluster.api("GET", "consumers/%2F")[0]["consumer_tag"]))
            consumer.send(spec.Basic.Nack(self.messages // 2, multiple=True))
            self.wait_for_depth(self.messages // 4)
        with self.operation("its connection closes"):
            consumer.close()
            self.wait_for_depth(self.messages - self.messages // 4)

    def under_policy(self, what: str, definition: dict[str, Any]) -> None:
        with self.operation(what):
            self.cluster.api("PUT", "policies/%2F/large", {"pattern": "^large$", "definition": definition})
            time.sleep(2)
        self.cluster.api("DELETE", "policies/%2F/large")

    def purge(self, what: str = "purge it") -> None:
        with self.operation(what):
            self.client.call(spec.Queue.Purge(queue="large"))

    def delete(self) -> None:
        with self.operation("delete it"):
            self.client.call(spec.Queue.Delete(queue="large"))

    def plain(self) -> None:
        self.fill("a queue", {})
        self.hold_and_return()
        self.purge()

    def limits(self) -> None:
        self.fill("a queue", {})
        nowhere = {"dead-letter-exchange": "amq.direct", "dead-letter-strategy": "at-least-once"}
        self.under_policy("half of them exceed a new limit", {"max-length": self.messages // 2})
        with self.operation("the others become dead letters that cannot be routed"):
            definition = nowhere | {"overflow": "reject-publish"}
            self.cluster.api("PUT", "policies/%2F/large", {"pattern": "^large$", "definition": definition})
            consumer = Client(self.cluster.amqp)
            consumer.ignore_input()
            consumer.send(spec.Basic.Consume(queue="large"))
            self.wait_for_depth(0)
            self.wait_for_rest()
            consumer.send(spec.Basic.Nack(0, multiple=True, requeue=False))
            time.sleep(2)
        self.purge("purge the dead letters")
        consumer.close()
        self.cluster.api("DELETE", "policies/%2F/large")

    def groups(self) -> None:
        self.fill("1,000 ordered groups", {"x-message-groups": "ordered"}, "group-id", 1000)
        self.hold_and_return()
        self.purge()

    def many_groups(self) -> None:
        self.fill("as many groups", {"x-message-groups": "ordered"}, "group-id", self.messages)
        self.delete()

    def keys(self) -> None:
        window = {"x-message-deduplication": True, "x-cache-size": self.messages}
        self.fill("a queue that keeps their keys", window, "x-deduplication-header", self.messages)
        self.delete()

    def stream(self) -> None:
        self.fill("a stream", {"x-queue-type": "stream"})
        self.under_policy("half of them exceed a new limit", {"max-length-bytes": self.messages // 2})
        self.delete()


TOPOLOGY = ["declare_topology", "change_topology"]
MESSAGES = ["plain", "limits", "groups", "many_groups", "keys", "stream"]


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--folder", type=Path, required=True)
    parser.add_argument("--nodes", type=int, default=3)
    parser.add_argument("--scale", type=float, default=1)
    parser.add_argument("parts", nargs="*", default=[*TOPOLOGY, *MESSAGES, "delete_topology"])
    arguments = parser.parse_args()
    shutil.rmtree(arguments.folder, ignore_errors=True)
    arguments.folder.mkdir(parents=True)
    size = Size(arguments.folder, arguments.nodes, arguments.scale)
    try:
        size.start()
        for part in arguments.parts:
            getattr(size, part)()
    finally:
        for probe in size.pings + size.confirms:
            probe.process.kill()
        size.cluster.kill()
    return 1 if size.failures else 0


if __name__ == "__main__":
    sys.exit(main())
