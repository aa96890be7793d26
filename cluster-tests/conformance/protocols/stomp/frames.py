"""A client that sends single frames, without escapes. An underscore in a header's name stands for a hyphen."""

import socket
import ssl
from typing import Any, NamedTuple

from harness import HOST, TIMEOUT_S
from nodes import Tenant
from sites import PASSWORD, dashed


class Frame(NamedTuple):
    command: str
    headers: dict[str, str]
    body: bytes


def encode(command: str, body: bytes = b"", **headers: Any) -> bytes:
    lines = [f"{name}:{value}" for name, value in dashed(headers).items() if value is not None]
    return "\n".join([command, *lines, "\n"]).encode() + body + b"\0"


def connect_frame(site: Tenant, **headers: Any) -> bytes:
    usual = {"accept_version": "1.2", "host": site.name, "login": site.name, "passcode": PASSWORD}
    return encode("CONNECT", b"", **usual | headers)


class Client:
    def __init__(self, site: Tenant, node: int = 1, tls: ssl.SSLContext | None = None, **headers: Any) -> None:
        """Sends CONNECT, and keeps the answer."""
        plain = socket.create_connection((HOST, site.nodes.port("stomps" if tls else "stomp", node)), TIMEOUT_S)
        self.socket = tls.wrap_socket(plain, server_hostname=HOST) if tls else plain
        self.input = self.socket.makefile("rb")
        self.socket.sendall(connect_frame(site, **headers))
        self.answer = self.read()

    def send(self, command: str, body: bytes = b"", **headers: Any) -> None:
        self.socket.sendall(encode(command, body, **headers))

    def ask(self, command: str, body: bytes = b"", **headers: Any) -> None:
        self.send(command, body, receipt="r", **headers)
        self.expect("RECEIPT")

    def read(self) -> Frame:
        while (command := self.input.readline()) == b"\n":
            pass
        assert command, "the connection is closed"
        headers = dict(line.decode()[:-1].split(":", 1) for line in iter(self.input.readline, b"\n"))
        body = self.input.read(int(headers.get("content-length", 0)))
        assert self.input.read(2) == b"\0\n"
        return Frame(command.decode().strip(), headers, body)

    def expect(self, command: str = "MESSAGE") -> Frame:
        frame = self.read()
        assert frame.command == command, frame
        return frame

    def error(self) -> str:
        """Returns the title and text of the ERROR with which the connection ends."""
        frame = self.answer if self.answer.command == "ERROR" else self.expect("ERROR")
        assert self.input.read() == b""
        return f"{frame.headers['message']}: {frame.body.decode()}"
