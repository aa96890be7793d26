"""As much of MQTT 3.1.1 as it takes to stop in the middle of an exchange at QoS 2."""

import socket

from harness import HOST, TIMEOUT_S
from sites import Site

CONNECT, CONNACK, PUBLISH, PUBREC, PUBREL, PUBCOMP = 0x10, 0x20, 0x34, 0x50, 0x62, 0x70
SUBSCRIBE, SUBACK = 0x82, 0x90


def text(value: str) -> bytes:
    return len(value).to_bytes(2, "big") + value.encode()


class Device:
    """A persistent session whose packets are shorter than 128 bytes."""

    def __init__(self, site: Site, port: int, name: str, will: tuple[str, str] | None = None) -> None:
        self.socket = socket.create_connection((HOST, port), TIMEOUT_S)
        self.reader = self.socket.makefile("rb")
        login = b"".join(map(text, [name, *(will or ()), f"{site.name}:guest", "guest"]))
        self.send(CONNECT, text("MQTT") + bytes([4, 0xCC if will else 0xC0, 0, 0]) + login)
        assert self.expect(CONNACK)[1] == 0

    def send(self, kind: int, body: bytes) -> None:
        self.socket.sendall(bytes([kind, len(body)]) + body)

    def expect(self, wanted: int) -> bytes:
        while True:
            kind, length = self.reader.read(2)
            body = self.reader.read(length)
            if kind == wanted:
                return body
            assert kind == PUBREL, f"packet {kind:x} instead of {wanted:x}"

    def subscribe(self, topic: str) -> None:
        self.send(SUBSCRIBE, b"\0\x09" + text(topic) + b"\x02")
        self.expect(SUBACK)

    def publish(self, topic: str, number: int) -> None:
        self.send(PUBLISH, text(topic) + b"\0\x01" + str(number).encode())
        self.expect(PUBREC)
        self.send(PUBREL, b"\0\x01")
        self.expect(PUBCOMP)

    def take_without_completing(self, topic: str) -> int:
        rest = self.expect(PUBLISH).removeprefix(text(topic))
        self.send(PUBREC, rest[:2])
        while self.expect(PUBREL) != rest[:2]:
            pass
        return int(rest[2:])

    def close(self) -> None:
        self.reader.close()
        self.socket.close()
