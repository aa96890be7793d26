"""MQTT's packets, without code in common with the server. Properties have paho's names, and are checked by paho."""

from dataclasses import dataclass, field
from enum import IntEnum
from io import BytesIO
from typing import Any

from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties, VariableByteIntegers

V31, V311, V5 = 3, 4, 5
CONNECT, CONNACK, PUBLISH, PUBACK, PUBREC, PUBREL, PUBCOMP = range(1, 8)
SUBSCRIBE, SUBACK, UNSUBSCRIBE, UNSUBACK, PINGREQ, PINGRESP, DISCONNECT = range(8, 15)
# The options of a subscription, beside its QoS.
NO_LOCAL, RETAIN_AS_PUBLISHED, RETAINED_IF_NEW, NO_RETAINED = 4, 8, 16, 32


class Reason(IntEnum):
    WITH_WILL = 0x04
    NO_SUBSCRIBERS = 0x10
    NO_SUBSCRIPTION = 0x11
    UNSPECIFIED = 0x80
    MALFORMED = 0x81
    PROTOCOL_ERROR = 0x82
    BAD_CLIENT_ID = 0x85
    BAD_LOGIN = 0x86
    NOT_AUTHORIZED = 0x87
    UNAVAILABLE = 0x88
    SHUTTING_DOWN = 0x8B
    BAD_AUTHENTICATION_METHOD = 0x8C
    KEEP_ALIVE_TIMEOUT = 0x8D
    TAKEN_OVER = 0x8E
    BAD_FILTER = 0x8F
    BAD_TOPIC = 0x90
    UNKNOWN_PACKET_ID = 0x92
    RECEIVE_MAXIMUM_EXCEEDED = 0x93
    BAD_ALIAS = 0x94
    TOO_LARGE = 0x95
    QUOTA_EXCEEDED = 0x97
    ADMINISTRATIVE_ACTION = 0x98


# The return codes of a CONNACK in MQTT 3.
RETURN_CODES = {2: Reason.BAD_CLIENT_ID, 3: Reason.UNAVAILABLE, 4: Reason.BAD_LOGIN, 5: Reason.NOT_AUTHORIZED}


@dataclass
class Packet:
    """A packet from the server, or a will. The payload of a SUBACK or UNSUBACK is its reason codes."""

    kind: int = PUBLISH
    id: int = 0
    reason: int = 0
    properties: dict[str, Any] = field(default_factory=dict)
    topic: str = ""
    qos: int = 0
    dup: bool = False
    retain: bool = False
    session_present: bool = False
    payload: bytes = b""


def will(topic: str = "will", payload: bytes = b"gone", retain: bool = False, **properties: Any) -> Packet:
    return Packet(topic=topic, payload=payload, qos=1, retain=retain, properties=properties)


def u16(number: int) -> bytes:
    return number.to_bytes(2, "big")


def varint(number: int) -> bytes:
    return bytes(VariableByteIntegers.encode(number))


def sized(value: str | bytes) -> bytes:
    data = value.encode() if isinstance(value, str) else value
    return u16(len(data)) + data


def encode(kind: int, *parts: bytes, flags: int = 0) -> bytes:
    flags |= 2 * (kind in (PUBREL, SUBSCRIBE, UNSUBSCRIBE))
    return b"".join([bytes([kind << 4 | flags]), varint(sum(map(len, parts))), *parts])


def encode_properties(version: int, kind: int, values: dict[str, Any]) -> bytes:
    if version != V5 or not values:
        return bytes(version == V5)
    properties = Properties(kind)
    for name, value in values.items():
        setattr(properties, name, value)
    return bytes(properties.pack())


def connect(
    version: int,
    client_id: str,
    login: tuple[str, ...],
    clean: bool = True,
    keep_alive: int = 0,
    will: Packet | None = None,
    **properties: Any,
) -> bytes:
    flags, payload = [0, 0x80, 0xC0][len(login)] | clean << 1, sized(client_id)
    if will:
        flags |= 4 | will.qos << 3 | will.retain << 5
        payload += encode_properties(version, PacketTypes.WILLMESSAGE, will.properties)
        payload += sized(will.topic) + sized(will.payload)
    head = sized("MQIsdp" if version == V31 else "MQTT") + bytes([version, flags]) + u16(keep_alive)
    return encode(CONNECT, head, encode_properties(version, CONNECT, properties), payload, *map(sized, login))


def decode(version: int, first: int, body: bytes) -> Packet:
    packet, reader = Packet(first >> 4), BytesIO(body)

    def number(width: int) -> int:
        return int.from_bytes(reader.read(width), "big")

    if packet.kind == PUBLISH:
        packet.dup, packet.qos, packet.retain = bool(first & 8), first >> 1 & 3, bool(first & 1)
        packet.topic = reader.read(number(2)).decode()
    else:
        assert first & 15 == 2 * (packet.kind == PUBREL), f"the flags of {first:#x}"
    if packet.qos or PUBACK <= packet.kind <= UNSUBACK:
        packet.id = number(2)
        assert packet.id, "the packet id is zero"
    if packet.kind == CONNACK:
        packet.session_present, code = bool(number(1)), number(1)
        assert version == V5 or code <= 5, f"the return code {code}"
        packet.reason = code if version == V5 else RETURN_CODES.get(code, code)
    elif version == V5 and packet.kind not in (PUBLISH, SUBACK, UNSUBACK):
        packet.reason = number(1)
    rest, length = reader.read(), int(version == V5)
    if version == V5 and any(rest[:1]):
        properties, length = Properties(packet.kind).unpack(rest)
        packet.properties = {name: value for name, value in vars(properties).items() if name[0].isupper()}
    packet.payload = rest[length:]
    return packet
