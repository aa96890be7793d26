"""Creates one object of each kind on a node, so that its responses have all their fields."""

import contextlib
import socket
import struct
import sys
from collections.abc import Iterator

from node import HOST, TIMEOUT_S, USER, Node, wait

ALL = {"configure": ".*", "write": ".*", "read": ".*"}
OBJECTS: dict[str, object] = {
    "vhosts/v": {"description": "d", "tags": "t"},
    "users/unused": {"password": "p", "tags": "management"},
    f"permissions/v/{USER}": ALL,
    f"topic-permissions/v/{USER}": {"exchange": "amq.topic", "write": ".*", "read": ".*"},
    "policies/v/p": {"pattern": "^[qx]$", "definition": {"max-length": 100, "alternate-exchange": "amq.fanout"}},
    "operator-policies/v/p": {"pattern": "^q$", "definition": {"max-length": 50}},
    "parameters/federation-upstream/v/p": {"value": {"uri": "amqp://upstream.invalid"}},
    "global-parameters/p": {"value": "x"},
    "vhost-limits/v/max-queues": {"value": 100},
    f"user-limits/{USER}/max-connections": {"value": 100},
    "exchanges/v/x": {"type": "direct", "durable": True},
    "exchanges/v/y": {"type": "fanout", "durable": True},
    "queues/v/q": {"durable": True, "arguments": {"x-queue-type": "quorum"}},
    "queues/v/classic": {"durable": True},
    "queues/v/transient": {"durable": False},
    "queues/v/stream": {"durable": True, "arguments": {"x-queue-type": "stream"}},
    "queues/v/amqp10": {"durable": True},
    # A shovel and a federation link inside the node, which move no message.
    "vhosts/upstream": {},
    f"permissions/upstream/{USER}": ALL,
    "parameters/shovel/v/p": {
        "value": {"src-uri": "amqp:///v", "src-queue": "from", "dest-uri": "amqp:///v", "dest-queue": "to"}
    },
    "parameters/federation-upstream/v/local": {"value": {"uri": "amqp:///upstream"}},
    "exchanges/v/federated": {"type": "topic", "durable": True},
    "policies/v/federate": {"pattern": "^federated$", "definition": {"federation-upstream": "local"}},
}
LINKS = 2
# All have the routing key `k`. The exchange `x` is both a source and a destination.
BINDINGS = ["e/x/q/q", "e/x/q/classic", "e/x/q/transient", "e/x/q/stream", "e/x/e/y", "e/amq.direct/e/x"]
MESSAGES = 3

METHOD_FRAME, HEADER_FRAME, BODY_FRAME = 1, 2, 3
EMPTY_TABLE = bytes(4)
NO_TICKET = bytes(2)
# The class and method ids of AMQP 0-9-1.
METHODS = {
    "connection.start": (10, 10),
    "connection.start-ok": (10, 11),
    "connection.tune": (10, 30),
    "connection.tune-ok": (10, 31),
    "connection.open": (10, 40),
    "connection.open-ok": (10, 41),
    "channel.open": (20, 10),
    "channel.open-ok": (20, 11),
    "basic.qos": (60, 10),
    "basic.qos-ok": (60, 11),
    "basic.consume": (60, 20),
    "basic.consume-ok": (60, 21),
    "basic.publish": (60, 40),
    "basic.deliver": (60, 60),
    "basic.ack": (60, 80),
    "confirm.select": (85, 10),
    "confirm.select-ok": (85, 11),
}


def short(text: str) -> bytes:
    """Encodes a short string."""
    return bytes([len(text)]) + text.encode()


def long(data: bytes) -> bytes:
    """Encodes a long string, or a table from its fields."""
    return struct.pack(">I", len(data)) + data


class Client:
    """A minimal AMQP client with one channel."""

    def __init__(self, connection: socket.socket) -> None:
        self.connection = connection

    def frame(self, kind: int, channel: int, payload: bytes) -> None:
        """Sends a frame."""
        self.connection.sendall(struct.pack(">BH", kind, channel) + long(payload) + b"\xce")

    def send(self, method: str, *arguments: bytes) -> None:
        """Sends a method."""
        channel = 0 if method.startswith("connection.") else 1
        self.frame(METHOD_FRAME, channel, struct.pack(">HH", *METHODS[method]) + b"".join(arguments))

    def expect(self, method: str) -> None:
        """Receives the next method, which must be this one. Skips message content."""
        kind = None
        while kind != METHOD_FRAME:
            kind, _, size = struct.unpack(">BHI", self.read(7))
            payload = self.read(size + 1)
        if struct.unpack_from(">HH", payload) != METHODS[method]:
            sys.exit(f"expected {method}, received {payload!r}")

    def read(self, size: int) -> bytes:
        """Receives exactly this many bytes."""
        data = b""
        while len(data) < size:
            if not (part := self.connection.recv(size - len(data))):
                sys.exit("the node closed the AMQP connection")
            data += part
        return data

    def call(self, method: str, *arguments: bytes) -> None:
        """Sends a method and waits for its reply."""
        self.send(method, *arguments)
        self.expect(f"{method}-ok")

    def open(self, password: str) -> None:
        """Logs in to the virtual host `v` without heartbeats, and opens the channel."""
        self.connection.sendall(b"AMQP\0\0\x09\x01")
        self.expect("connection.start")
        properties = long(short("connection_name") + b"S" + long(b"compatibility"))
        login = long(f"\0{USER}\0{password}".encode())
        self.send("connection.start-ok", properties, short("PLAIN"), login, short("en_US"))
        self.expect("connection.tune")
        self.send("connection.tune-ok", struct.pack(">HIH", 1, 4096, 0))
        self.call("connection.open", short("v"), short(""), b"\0")
        self.call("channel.open", short(""))

    def publish(self) -> None:
        """Publishes a message to all queues, and waits for its confirm."""
        self.send("basic.publish", NO_TICKET, short("x"), short("k"), b"\0")
        self.frame(HEADER_FRAME, 1, struct.pack(">HHQH", 60, 0, 4, 0))
        self.frame(BODY_FRAME, 1, b"body")
        self.expect("basic.ack")


@contextlib.contextmanager
def populated(node: Node) -> Iterator[None]:
    """Creates the objects, and a consumer that has acknowledged one message and holds another."""
    requests = [("PUT", path, body) for path, body in OBJECTS.items()]
    requests += [("POST", f"bindings/v/{binding}", {"routing_key": "k"}) for binding in BINDINGS]
    for method, path, body in requests:
        if not (response := node.request(method, f"/api/{path}", body)).ok:
            sys.exit(f"{method} /api/{path} failed: {response.text}")
    if not wait(lambda: [link["state"] for link in node.get("/api/quorate/links").json()] == ["running"] * LINKS):
        sys.exit(f"the links do not run: {node.get('/api/quorate/links').text}")
    with socket.create_connection((HOST, node.ports["amqp"]), TIMEOUT_S) as connection:
        client = Client(connection)
        client.open(node.password)
        client.call("confirm.select", b"\0")
        for _ in range(MESSAGES):
            client.publish()
        client.call("basic.qos", struct.pack(">IHB", 0, 1, 0))
        client.call("basic.consume", NO_TICKET, short("q"), short("consumer"), b"\0", EMPTY_TABLE)
        client.expect("basic.deliver")
        client.send("basic.ack", struct.pack(">QB", 1, 0))
        client.expect("basic.deliver")
        yield


def wait_for_statistics(node: Node) -> None:
    """Waits until the node's statistics include the acknowledgement, which is the last thing that the client sent."""

    def is_counted(path: str) -> bool:
        response = node.get(path)
        return response.ok and response.json().get("message_stats", {}).get("ack") == 1

    if not wait(lambda: all(map(is_counted, ["/api/overview", "/api/vhosts/v", "/api/queues/v/q"]))):
        sys.exit("message_stats.ack of the overview, the virtual host or the queue did not reach 1")
