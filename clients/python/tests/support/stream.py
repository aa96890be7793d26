"""A client of the stream protocol that sends exactly what a test says."""

import socket
import ssl
import zlib
from struct import pack, unpack_from

from .cluster import DEADLINE_S

OK, NO_STREAM, EXISTS, REFUSED, PRECONDITION, NO_OFFSET = 1, 2, 5, 0x10, 0x11, 0x13
CONFIRM, PUBLISH_ERROR, DELIVER, METADATA_UPDATE, CLOSE, HEARTBEAT, TURN = 3, 4, 8, 0x10, 0x16, 0x17, 0x1A
FIRST = pack(">H", 1)


def text(*texts):
    return b"".join(pack(">h", len(one.encode())) + one.encode() for one in texts)


def sized(data):
    return pack(">I", len(data)) + data


def array(items):
    return pack(">I", len(items)) + b"".join(items)


def pairs(values):
    return array([text(*pair) for pair in values.items()])


def at(offset):
    return pack(">HQ", 4, offset)


class Client:
    def __init__(self, cluster, node=0, certificate=None):
        port = cluster.ports[node]["stream-tls" if certificate else "stream"]
        self.socket, self.heard = socket.create_connection(("127.0.0.1", port), DEADLINE_S), []
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if certificate:
            context = ssl.create_default_context(cafile=cluster.folder / "ca.pem")
            context.load_cert_chain(cluster.folder / f"{certificate}.pem", cluster.folder / f"{certificate}.key")
            self.socket = context.wrap_socket(self.socket, server_hostname="localhost")
        self.input = self.socket.makefile("rb")

    def authenticate(self, user, password=None, mechanism="PLAIN"):
        return self.call(0x13, text(mechanism), sized(f"\0{user}\0{password or user}".encode()))

    def open(self, vhost, user="guest", heartbeat=0, expected=OK, **login):
        assert self.call(0x11, pairs({"connection_name": "raw"})) == self.authenticate(user, **login) == OK
        self.send(0x8014, self.next(0x14)[:4], pack(">I", heartbeat))
        assert self.call(0x15, text(vhost)) == expected
        return self

    def send(self, key, *parts, version=1):
        self.socket.sendall(sized(pack(">HH", key, version) + b"".join(parts)))

    def next(self, key):
        """The content of the next frame with that key; None when the socket ends first."""
        while not self.has(key):
            if not (size := self.input.read(4)):
                return None
            frame = self.input.read(int.from_bytes(size, "big"))
            self.heard.append((unpack_from(">H", frame)[0], frame[4:]))
        return self.heard.pop([there for there, _ in self.heard].index(key))[1]

    def has(self, key):
        return any(there == key for there, _ in self.heard)

    def call(self, key, *parts):
        """Returns the code of the answer, and keeps the rest of it."""
        self.send(key, b"call", *parts)
        answer = self.next(0x8000 | key)
        self.rest = answer[6:]
        return unpack_from(">H", answer, 4)[0]

    def create(self, stream="s", arguments=None):
        return self.call(0x0D, text(stream), pairs(arguments or {}))

    def declare(self, name="", stream="s"):
        return self.call(0x01, b"\0", text(name, stream))

    def publish(self, ids, entry=lambda number: sized(b"%d" % number), version=1):
        self.send(0x02, b"\0", array([pack(">Q", number) + entry(number) for number in ids]), version=version)

    def confirms(self, count):
        ids = []
        while len(ids) < count:
            frame = self.next(CONFIRM)
            ids += unpack_from(f">{len(frame) // 8}Q", frame, 5)
        return ids

    def subscribe(self, offset=FIRST, credit=10000, stream="s", properties=None):
        return self.call(0x07, b"\0", text(stream), offset, pack(">H", credit), pairs(properties or {}))

    def chunk(self):
        """The first offset, the number of messages and the entries of the next chunk."""
        frame = self.next(DELIVER)
        count, self.time_ms, _, offset, checksum = unpack_from(">IQQQI", frame, 5)
        assert zlib.crc32(frame[49:]) == checksum
        return offset, count, frame[49:]

    def read(self, count):
        messages = []
        while len(messages) < count:
            first, more, data = self.chunk()
            for offset in range(first, first + more):
                end = 4 + unpack_from(">I", data)[0]
                messages.append((offset, data[4:end]))
                data = data[end:]
        return messages

    def query(self, key, name, stream="s"):
        return self.call(key, text(name, stream)), unpack_from(">Q", self.rest)[0]

    def turn(self, offset=FIRST):
        """Answers the next consumer update, and returns whether the turn begins."""
        update = self.next(TURN)
        self.send(0x8000 | TURN, update[:4], pack(">H", OK), offset)
        return bool(update[5])
