"""Connects a consumer over AMQP 1.0, MQTT, STOMP and ZeroMQ, so that the node reports their fields and metrics.

Each client sends its whole handshake at once and reads nothing. Its queue stays empty.
"""

import contextlib
import socket
import struct
import sys
from collections.abc import Iterator

from node import HOST, TIMEOUT_S, USER, Node, wait

VHOST = "v"


def prefixed(size_format: str, data: bytes) -> bytes:
    """Puts the length before the data, in a format of `struct`."""
    return struct.pack(f">{size_format}", len(data)) + data


def amqp10(password: str) -> bytes:
    """Returns a login, a session, and a receiving link on the queue `amqp10`."""
    null, zero, true = b"\x40", b"\x43", b"\x41"
    window = b"\x52\x64"

    def string(text: str) -> bytes:
        return b"\xa1" + prefixed("B", text.encode())

    def described(code: int, *fields: bytes) -> bytes:
        return bytes([0, 0x53, code, 0xD0]) + prefixed("I", struct.pack(">I", len(fields)) + b"".join(fields))

    def frame(body: bytes, is_sasl: bool = False) -> bytes:
        return struct.pack(">IBBH", len(body) + 8, 2, is_sasl, 0) + body

    sasl_init = described(0x41, b"\xa3\x05PLAIN", b"\xa0" + prefixed("B", f"\0{USER}\0{password}".encode()))
    open_ = described(0x10, string("compatibility"), string(f"vhost:{VHOST}"))
    begin = described(0x11, null, zero, window, window)
    attach = described(0x12, string("link"), zero, true, null, null, described(0x28, string("/queues/amqp10")))
    return b"AMQP\3\1\0\0" + frame(sasl_init, True) + b"AMQP\0\1\0\0" + b"".join(map(frame, [open_, begin, attach]))


def mqtt(password: str) -> bytes:
    """Returns a CONNECT of version 3.1.1 without a keep alive, and a SUBSCRIBE at QoS 1."""

    def strings(*texts: str) -> bytes:
        return b"".join(prefixed("H", text.encode()) for text in texts)

    connect = strings("MQTT") + b"\x04\xc2\0\0" + strings("device", f"{VHOST}:{USER}", password)
    subscribe = b"\0\1" + strings("topic") + b"\1"
    return b"\x10" + prefixed("B", connect) + b"\x82" + prefixed("B", subscribe)


def stomp(password: str) -> bytes:
    """Returns a CONNECT, and a SUBSCRIBE to the queue `stomp`."""
    connect = f"CONNECT\naccept-version:1.2\nhost:{VHOST}\nlogin:{USER}\npasscode:{password}\n\n\0"
    return (connect + "SUBSCRIBE\nid:1\nack:client\ndestination:/queue/stomp\n\n\0").encode()


def zeromq(password: str) -> bytes:
    """Returns the handshake of a PULL socket on the queue `zeromq`, with PLAIN."""

    def command(name: bytes, body: bytes) -> bytes:
        return b"\x04" + prefixed("B", prefixed("B", name) + body)

    greeting = (b"\xff" + bytes(8) + b"\x7f\3\1PLAIN").ljust(64, b"\0")
    login = prefixed("B", f"{VHOST}:{USER}?queue=zeromq".encode()) + prefixed("B", password.encode())
    metadata = prefixed("B", b"Socket-Type") + prefixed("I", b"PULL")
    return greeting + command(b"HELLO", login) + command(b"INITIATE", metadata)


# The handshakes, by listener.
HANDSHAKES = {"amqp": amqp10, "mqtt": mqtt, "stomp": stomp, "zeromq": zeromq}
QUEUES = {"amqp10", "mqtt-subscription-deviceqos1", "stomp", "zeromq"}


@contextlib.contextmanager
def connected(node: Node) -> Iterator[None]:
    """Connects the clients, and waits until the node lists their consumers."""

    def without_consumer() -> set[str]:
        return QUEUES - {consumer["queue"]["name"] for consumer in node.get("/api/consumers").json()}

    with contextlib.ExitStack() as stack:
        for listener, handshake in HANDSHAKES.items():
            connection = stack.enter_context(socket.create_connection((HOST, node.ports[listener]), TIMEOUT_S))
            connection.sendall(handshake(node.password))
        if not wait(lambda: not without_consumer()):
            sys.exit(f"these queues got no consumer: {sorted(without_consumer())}")
        yield
