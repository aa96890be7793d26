"""A client that sends only what a test tells it to, so that an exchange can stop at any step."""

import contextlib
import itertools
import socket
import ssl
from collections import defaultdict, deque
from typing import Any

import packets
from harness import HOST
from nodes import Nodes, Tenant
from packets import CONNACK, DISCONNECT, PUBACK, PUBCOMP, PUBLISH, PUBREC, PUBREL, V5, Packet, encode, sized, u16
from sites import PASSWORD

TIMEOUT_S = 60
END = b"the end"


class Client:
    connack: Packet

    def __init__(self, port: int, version: int, tls: ssl.SSLContext | None) -> None:
        self.socket = socket.create_connection((HOST, port), TIMEOUT_S)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_hostname=HOST)
        self.version, self.input, self.ids = version, self.socket.makefile("rb"), itertools.count(1)
        # Packets that arrived while the test waited for another kind.
        self.unread: dict[int, deque[Packet]] = defaultdict(deque)

    def drop(self) -> None:
        """Closes the connection without DISCONNECT."""
        self.input.close()
        self.socket.close()

    def send(self, kind: int, *parts: bytes, flags: int = 0) -> None:
        self.socket.sendall(encode(kind, *parts, flags=flags))

    def expect(self, kind: int) -> Packet:
        while not self.unread[kind]:
            assert self._read(), f"closed before a packet of type {kind}: {list(self.unread[DISCONNECT])}"
        return self.unread[kind].popleft()

    def closed(self, reason: int | None = None) -> None:
        """Waits for the server to close the connection. MQTT 5 must get this reason, and MQTT 3 no DISCONNECT."""
        with contextlib.suppress(ConnectionResetError):
            while self._read():
                pass
        if reason is not None:
            got = self.unread[DISCONNECT]
            assert [packet.reason for packet in got] == [reason] * (self.version == V5), got
        self.drop()

    def disconnect(self, reason: int = 0, **properties: Any) -> None:
        self.send(DISCONNECT, bytes([reason] * (self.version == V5)), self._properties(DISCONNECT, properties))
        self.closed()

    def leave(self, **properties: Any) -> None:
        """Sends DISCONNECT, and closes the connection without waiting for the server."""
        self.send(DISCONNECT, bytes(self.version == V5), self._properties(DISCONNECT, properties))
        self.drop()

    def ping(self) -> None:
        self.send(packets.PINGREQ)
        self.expect(packets.PINGRESP)

    def send_subscribe(self, *filters: str, options: int = 1, **properties: Any) -> None:
        head = u16(next(self.ids)) + self._properties(packets.SUBSCRIBE, properties)
        self.send(packets.SUBSCRIBE, head, *(sized(one) + bytes([options]) for one in filters))

    def try_subscribe(self, *filters: str, options: int = 1, **properties: Any) -> list[int]:
        self.send_subscribe(*filters, options=options, **properties)
        return list(self.expect(packets.SUBACK).payload)

    def subscribe(self, *filters: str, options: int = 1, **properties: Any) -> Client:
        granted = self.try_subscribe(*filters, options=options, **properties)
        assert granted == [options & 3] * len(filters), granted
        return self

    def unsubscribe(self, *filters: str) -> list[int]:
        head = u16(next(self.ids)) + self._properties(packets.UNSUBSCRIBE, {})
        self.send(packets.UNSUBSCRIBE, head, *map(sized, filters))
        return list(self.expect(packets.UNSUBACK).payload)

    def send_publish(
        self, topic: str, payload: bytes = b"x", qos: int = 1, retain: bool = False, again: int = 0, **properties: Any
    ) -> int:
        """Returns the packet id. `again` is the id of the PUBLISH that this one repeats."""
        number = again or next(self.ids)
        head = sized(topic) + (u16(number) if qos else b"") + self._properties(PUBLISH, properties)
        self.send(PUBLISH, head, payload, flags=bool(again) << 3 | qos << 1 | retain)
        return number

    def try_publish(self, topic: str, payload: bytes = b"x", qos: int = 1, **options: Any) -> int:
        """Completes the exchange, and returns the reason code."""
        number = self.send_publish(topic, payload, qos, **options)
        if not qos:
            return 0
        answer = self.expect(PUBACK if qos == 1 else PUBREC)
        assert answer.id == number, answer
        if qos == 2 and answer.reason < 0x80:
            assert self.release(number) == 0
        return answer.reason

    def publish(self, topic: str, payload: bytes = b"x", qos: int = 1, **options: Any) -> None:
        assert (reason := self.try_publish(topic, payload, qos, **options)) < 0x80, hex(reason)

    def publish_all(self, messages: list[tuple[str, bytes]], **options: Any) -> None:
        """Publishes at QoS 1 with many messages in flight."""
        for start in range(0, len(messages), 500):
            for number in [self.send_publish(*message, **options) for message in messages[start : start + 500]]:
                answer = self.expect(PUBACK)
                assert answer.id == number and answer.reason < 0x80, answer

    def release(self, number: int) -> int:
        self.send(PUBREL, u16(number))
        assert (answer := self.expect(PUBCOMP)).id == number, answer
        return answer.reason

    def acknowledge(self, message: Packet) -> Packet:
        if message.qos:
            self.send(PUBACK if message.qos == 1 else PUBREC, u16(message.id))
        if message.qos == 2:
            assert (answer := self.expect(PUBREL)).id == message.id, answer
            self.send(PUBCOMP, u16(message.id))
        return message

    def receive(self) -> Packet:
        return self.acknowledge(self.expect(PUBLISH))

    def drain(self, topic: str, publisher: Client | None = None) -> list[Packet]:
        """Publishes a last message, and returns those before it. So no timeout has to show that nothing else came."""
        (publisher or self).publish(topic, END)
        return list(itertools.takewhile(lambda message: message.payload != END, iter(self.receive, None)))

    def _properties(self, kind: int, values: dict[str, Any]) -> bytes:
        return packets.encode_properties(self.version, kind, values)

    def _read(self) -> bool:
        if not (first := self.input.read(1)):
            return False
        length = 0
        for shift in 0, 7, 14, 21:
            (byte,) = self.input.read(1)
            length |= (byte & 0x7F) << shift
            if byte < 0x80:
                break
        self.unread[first[0] >> 4].append(packets.decode(self.version, first[0], self.input.read(length)))
        return True


class MqttTenant(Tenant):
    """Opens clients in the virtual host, and closes them after the test."""

    def __init__(self, nodes: Nodes, version: int) -> None:
        super().__init__(nodes)
        self.version, self.credentials = version, (f"{self.name}:{self.name}", PASSWORD)
        self.clients: list[Client] = []

    def close(self) -> None:
        for client in self.clients:
            client.drop()
        self.nodes.start()
        super().close()

    def open(self, node: int = 1, tls: ssl.SSLContext | None = None) -> Client:
        self.clients.append(Client(self.nodes.port("mqtts" if tls else "mqtt", node), self.version, tls))
        return self.clients[-1]

    def try_connect(self, name: str = "", node: int = 1, tls: ssl.SSLContext | None = None, **options: Any) -> Client:
        client = self.open(node, tls)
        client.socket.sendall(packets.connect(self.version, name, **{"login": self.credentials, **options}))
        client.connack = client.expect(CONNACK)
        return client

    def connect(self, name: str = "", node: int = 1, **options: Any) -> Client:
        client = self.try_connect(name, node, **options)
        assert client.connack.reason == 0, client.connack
        return client

    def refusal(self, name: str = "", **options: Any) -> int:
        client = self.try_connect(name, **options)
        assert client.connack.reason and not client.connack.session_present, client.connack
        client.closed()
        return client.connack.reason

    def persistent(self, name: str, node: int = 1, expiry: int = 3600, **options: Any) -> Client:
        return self.connect(name, node, clean=False, SessionExpiryInterval=expiry, **options)

    def resume(self, name: str, node: int = 1, **options: Any) -> Client:
        client = self.persistent(name, node, **options)
        assert client.connack.session_present, f"the session of {name} is lost"
        return client

    def retained(self, topic_filter: str = "#", node: int = 1) -> dict[str, bytes]:
        client = self.connect(node=node).subscribe(topic_filter, "end")
        messages = client.drain("end")
        client.disconnect()
        assert all(message.retain for message in messages) and len(set(topics(messages))) == len(messages), messages
        return {message.topic: message.payload for message in messages}


def payloads(messages: list[Packet]) -> list[bytes]:
    return [message.payload for message in messages]


def topics(messages: list[Packet]) -> list[str]:
    return [message.topic for message in messages]
