"""A client of AMQP 0-9-1 that sends and returns properties with their exact types."""

import socket
from struct import pack
from typing import Any
from urllib.parse import SplitResult, unquote

from values import Message, Reader, Typed, decimal, long, text, text_bytes

TIMEOUT_S = 20
FRAME_BYTES = 131072
FIXED = {
    "byte": (b"b", "b"),
    "ubyte": (b"B", "B"),
    "short": (b"s", "h"),
    "ushort": (b"u", "H"),
    "int32": (b"I", "i"),
    "uint": (b"i", "I"),
    "long": (b"l", "q"),
    "float32": (b"f", "f"),
    "double": (b"d", "d"),
    "timestamp": (b"T", "Q"),
}
LAYOUTS = {tag: (name, layout) for name, (tag, layout) in FIXED.items()}
PROPERTIES = ["content_type", "content_encoding", "headers", "delivery_mode", "priority", "correlation_id", "reply_to"]
PROPERTIES += ["expiration", "message_id", "timestamp", "type", "user_id", "app_id", "cluster_id"]
NUMBERS = {"delivery_mode": "B", "priority": "B", "timestamp": "Q"}


class Closed(Exception):
    """The broker has closed the channel or the connection."""


def short(*values: str | Typed) -> bytes:
    return b"".join(pack("B", len(data)) + data for data in map(text_bytes, values))


def sized(data: bytes) -> bytes:
    return pack(">I", len(data)) + data


def table(entries: dict[Any, Any]) -> bytes:
    return sized(b"".join(short(name) + encode_value(value) for name, value in entries.items()))


def encode_value(value: Any) -> bytes:
    match value:
        case None:
            return b"V"
        case bool():
            return pack(">c?", b"t", value)
        case bytes():
            return b"x" + sized(value)
        case str() | Typed("string", _):
            return b"S" + sized(text_bytes(value))
        case Typed("decimal", (scale, digits)):
            return pack(">cBi", b"D", scale, digits)
        case Typed(name, number):
            return pack(f">c{FIXED[name][1]}", FIXED[name][0], number)
        case list():
            return b"A" + sized(b"".join(map(encode_value, value)))
    return b"F" + table(value)


def decode_value(reader: Reader, tag: bytes | None = None) -> Any:
    match tag := tag or reader.take(1):
        case b"V":
            return None
        case b"t":
            return reader.number("?")
        case b"x":
            return reader.sized("I")
        case b"S":
            return text(reader.sized("I"))
        case b"D":
            return decimal((reader.number("B"), reader.number("i")))
        case b"A" | b"F":
            inner, items = Reader(reader.sized("I")), []
            while inner.data:
                items.append((text(inner.sized("B")) if tag == b"F" else None, decode_value(inner)))
            # Of several entries with one name, the first counts.
            return dict(reversed(items)) if tag == b"F" else [item for _, item in items]
    return Typed(LAYOUTS[tag][0], reader.number(LAYOUTS[tag][1]))


def encode_properties(message: Message) -> bytes:
    flags, data = 0, b""
    for place, name in enumerate(PROPERTIES):
        if name in message:
            flags |= 0x8000 >> place
            value = message[name]
            data += (
                pack(f">{NUMBERS[name]}", value) if name in NUMBERS else (table if name == "headers" else short)(value)
            )
    return pack(">H", flags) + data


def decode_properties(reader: Reader) -> Message:
    flags = reader.number("H")
    message: Message = {}
    for name in (name for place, name in enumerate(PROPERTIES) if flags & 0x8000 >> place):
        if name == "headers":
            message[name] = decode_value(reader, b"F")
        else:
            message[name] = reader.number(NUMBERS[name]) if name in NUMBERS else text(reader.sized("B"))
    return message


def login(uri: SplitResult) -> bytes:
    """Returns the response of the mechanism PLAIN."""
    return f"\0{unquote(uri.username or 'guest')}\0{unquote(uri.password or 'guest')}".encode()


def vhost(uri: SplitResult) -> str:
    return unquote(uri.path[1:]) or "/"


class Client:
    """A connection with one channel, which has confirms and a prefetch count."""

    def __init__(self, uri: SplitResult) -> None:
        self.socket = socket.create_connection((uri.hostname, uri.port or 5672), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input, self.channel = self.socket.makefile("rb"), 0
        self.socket.sendall(b"AMQP\0\0\x09\x01")
        start = self.method(10, 10)
        start.take(2)
        self.product = decode_value(start, b"F")["product"]
        self.send(10, 11, table({}), short("PLAIN"), sized(login(uri)), short("en_US"))
        self.method(10, 30)
        self.send(10, 31, pack(">HIH", 1, FRAME_BYTES, 0))
        self.call(10, 40, short(vhost(uri), ""), b"\0")
        self.channel = 1
        self.call(20, 10, short(""))
        self.call(85, 10, b"\0")
        self.call(60, 10, pack(">IH?", 0, 1, False))

    def close(self) -> None:
        self.input.close()
        self.socket.close()

    def declare(self, queue: str, arguments: dict[str, Any]) -> None:
        self.call(50, 10, b"\0\0", short(queue), b"\x02", table(arguments))

    def delete(self, queue: str) -> None:
        self.call(50, 40, b"\0\0", short(queue), b"\0")

    def bind(self, queue: str, exchange: str, key: str) -> None:
        self.call(50, 20, b"\0\0", short(queue, exchange, key), b"\0", table({}))

    def publish(self, exchange: str, key: str, message: Message) -> None:
        """Publishes a message, by default with the body `m`, and waits for its confirm."""
        body = message.get("body", b"m")
        self.send(60, 40, b"\0\0", short(exchange, key), b"\0")
        self.send_frame(2, pack(">HHQ", 60, 0, len(body)) + encode_properties(message))
        if body:
            self.send_frame(3, body)
        self.method(60, 80)

    def consume(self, queue: str, arguments: dict[str, Any]) -> None:
        self.call(60, 20, b"\0\0", short(queue, ""), b"\0", table(arguments))

    def read_stream(self, stream: str) -> Message:
        """Returns the first message of a stream, without the header that has its offset."""
        self.consume(stream, {"x-stream-offset": "first"})
        message = self.delivery()
        if (offset := message["headers"].pop("x-stream-offset")) != long(0):
            raise ValueError(f"the first message has the offset {offset}")
        return message

    def delivery(self) -> Message:
        method = self.method(60, 60)
        method.sized("B")
        self.tag = method.take(9)[:8]
        message: Message = {"exchange": text(method.sized("B")), "routing_key": text(method.sized("B")), "body": b""}
        header = self.frame()
        header.take(4)
        size = header.number("Q")
        while len(message["body"]) < size:
            message["body"] += self.frame().data
        return message | decode_properties(header)

    def reject(self) -> None:
        """Rejects the last delivery, so that it is dead-lettered."""
        self.send(60, 90, self.tag, b"\0")

    def call(self, class_id: int, method_id: int, *arguments: bytes) -> None:
        self.send(class_id, method_id, *arguments)
        self.method(class_id, method_id + 1)

    def send(self, class_id: int, method_id: int, *arguments: bytes) -> None:
        self.send_frame(1, pack(">HH", class_id, method_id) + b"".join(arguments))

    def send_frame(self, kind: int, payload: bytes) -> None:
        self.socket.sendall(pack(">BH", kind, self.channel) + sized(payload) + b"\xce")

    def method(self, *expected: int) -> Reader:
        frame = self.frame()
        got = frame.number("H"), frame.number("H")
        if got in ((10, 50), (20, 40)):
            raise Closed(frame.number("H"), text(frame.sized("B")))
        if got != expected:
            raise ValueError(f"expected the method {expected}, got {got}")
        return frame

    def frame(self) -> Reader:
        if len(head := self.input.read(7)) < 7:
            raise Closed
        return Reader(self.input.read(int.from_bytes(head[3:], "big") + 1)[:-1])
