"""A client of the stream protocol that publishes and reads one message."""

import socket
from struct import pack
from urllib.parse import SplitResult

from amqp091 import TIMEOUT_S, login, sized, vhost
from values import Reader

OK = 1
DECLARE_PUBLISHER, PUBLISH, CONFIRM, SUBSCRIBE, DELIVER = 0x01, 0x02, 0x03, 0x07, 0x08
PEER_PROPERTIES, HANDSHAKE, AUTHENTICATE, TUNE, OPEN = 0x11, 0x12, 0x13, 0x14, 0x15
RESPONSE = 0x8000
# The subscription's id and the head of the chunk.
DELIVER_HEAD_BYTES = 49
NO_ENTRIES = bytes(4)


def text(value: str) -> bytes:
    return pack(">H", len(value.encode())) + value.encode()


class Client:
    def __init__(self, address: str, uri: SplitResult) -> None:
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        self.call(PEER_PROPERTIES, NO_ENTRIES)
        self.call(HANDSHAKE)
        self.call(AUTHENTICATE, text("PLAIN"), sized(login(uri)))
        self.send(RESPONSE | TUNE, self.frame(TUNE).take(4), bytes(4))
        self.call(OPEN, text(vhost(uri)))

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def publish(self, stream: str, message: bytes) -> None:
        self.call(DECLARE_PUBLISHER, b"\0", text(""), text(stream))
        self.send(PUBLISH, pack(">BIQ", 0, 1, 1), sized(message))
        self.frame(CONFIRM)

    def read(self, stream: str) -> bytes:
        """Returns the first message of a stream."""
        first, credit = pack(">H", 1), pack(">H", 1)
        self.call(SUBSCRIBE, b"\0", text(stream), first, credit, NO_ENTRIES)
        chunk = self.frame(DELIVER)
        chunk.take(DELIVER_HEAD_BYTES)
        return chunk.sized("I")

    def call(self, key: int, *parts: bytes) -> None:
        self.send(key, bytes(4), *parts)
        response = self.frame(RESPONSE | key)
        response.take(4)
        if (code := response.number("H")) != OK:
            raise ValueError(f"the request {key:#x} was answered with the code {code:#x}")

    def send(self, key: int, *parts: bytes) -> None:
        self.socket.sendall(sized(pack(">HH", key, 1) + b"".join(parts)))

    def frame(self, key: int) -> Reader:
        frame = Reader(self.input.read(Reader(self.input.read(4)).number("I")))
        if (got := frame.number("H")) != key:
            raise ValueError(f"expected the frame {key:#x}, got {got:#x}")
        frame.take(2)
        return frame
