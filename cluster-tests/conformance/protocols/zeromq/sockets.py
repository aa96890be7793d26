"""Sockets of libzmq in a test's virtual host, and a hand-made peer for what libzmq hides."""

import socket
from typing import Any
from urllib.parse import quote

import zmq
from zmq.utils.monitor import recv_monitor_message

from harness import HOST, TIMEOUT_S, until
from nodes import Nodes, Tenant
from sites import PASSWORD

SERVER_PUBLIC, SERVER_SECRET = zmq.curve_keypair()
ACCEPTED, REFUSED = zmq.EVENT_HANDSHAKE_SUCCEEDED, zmq.EVENT_HANDSHAKE_FAILED_AUTH
MORE, LONG, COMMAND = 1, 2, 4


def numbers(count: int) -> list[bytes]:
    return [b"%d" % number for number in range(count)]


def ask(req: Any, body: bytes = b"x") -> Any:
    req.send(body)
    return req.recv()


def key_path(public: bytes) -> str:
    return "global-parameters/zeromq_key_" + quote(public, safe="")


def new_keys() -> dict[str, bytes]:
    public, secret = zmq.curve_keypair()
    return {"curve_serverkey": SERVER_PUBLIC, "curve_publickey": public, "curve_secretkey": secret}


class ZmqTenant(Tenant):
    def __init__(self, nodes: Nodes) -> None:
        super().__init__(nodes)
        self.context, self.uses_curve = zmq.Context(), False
        self.monitors: dict[Any, Any] = {}

    def close(self) -> None:
        for made in self.monitors:
            if not made.closed:
                made.disable_monitor()
        self.context.destroy(0)
        super().close()

    def credentials(self, destination: str) -> dict[str, bytes]:
        login = f"{self.name}:{self.name}?{destination}"
        if not self.uses_curve:
            return {"plain_username": login.encode(), "plain_password": PASSWORD.encode()}
        keys = new_keys()
        self.nodes.api("PUT", key_path(keys["curve_publickey"]), {"value": login})
        return keys

    def start(self, kind: int, node: int = 1, **options: Any) -> Any:
        made = self.context.socket(kind)
        for name, value in {"rcvtimeo": TIMEOUT_S * 1000, "sndtimeo": TIMEOUT_S * 1000, **options}.items():
            setattr(made, name, value)
        self.monitors[made] = made.get_monitor_socket(ACCEPTED | REFUSED, f"inproc://{len(self.monitors)}")
        made.connect(f"tcp://{HOST}:{self.nodes.port('zeromq', node)}")
        return made

    def handshake(self, made: Any) -> int:
        """Waits for the result of the socket's next handshake."""
        assert self.monitors[made].poll(TIMEOUT_S * 1000)
        return int(recv_monitor_message(self.monitors[made])["event"])

    def connect(self, kind: int, destination: str = "queue=q", node: int = 1, **options: Any) -> Any:
        made = self.start(kind, node, **self.credentials(destination), **options)
        assert self.handshake(made) == ACCEPTED
        return made

    def bodies(self, count: int) -> list[bytes]:
        return [body for _, _, body in self.fetch("q", count)]

    def await_log(self, *texts: str) -> None:
        log = self.nodes.folder / "n1.log"
        until(lambda: any(all(text in line for text in texts) for line in log.read_text().splitlines()), texts)


class Peer:
    """A PLAIN client that has sent its part of the handshake."""

    def __init__(self, site: ZmqTenant, kind: bytes, destination: str = "queue=q", minor: int = 1) -> None:
        self.socket = socket.create_connection((HOST, site.nodes.port("zeromq")), TIMEOUT_S)
        self.input = self.socket.makefile("rb")
        self.socket.sendall((b"\xff" + bytes(8) + bytes([0x7F, 3, minor]) + b"PLAIN").ljust(64, b"\0"))
        fields = [b"HELLO", *site.credentials(destination).values()]
        self.send(b"".join(bytes([len(field)]) + field for field in fields), COMMAND)
        self.send(b"\x08INITIATE\x0bSocket-Type" + len(kind).to_bytes(4, "big") + kind, COMMAND)
        assert self.input.read(74).endswith(b"WELCOME")
        self.answer = self.receive()

    def send(self, body: bytes, flags: int = 0) -> None:
        self.socket.sendall(bytes([flags | LONG]) + len(body).to_bytes(8, "big") + body)

    def receive(self) -> bytes:
        width = 8 if self.input.read(1)[0] & LONG else 1
        return self.input.read(int.from_bytes(self.input.read(width), "big"))
