"""Encodes and decodes messages of AMQP 1.0 (parts 1 and 3 of the specification)."""

from struct import pack
from typing import Any

from values import Message, Reader, Typed, array, described, string, symbol, text, text_bytes, uint, ulong

FIXED = {
    "ubyte": (0x50, "B"),
    "ushort": (0x60, "H"),
    "uint": (0x70, "I"),
    "ulong": (0x80, "Q"),
    "byte": (0x51, "b"),
    "short": (0x61, "h"),
    "int32": (0x71, "i"),
    "long": (0x81, "q"),
    "float32": (0x72, "f"),
    "double": (0x82, "d"),
    "char": (0x73, "I"),
    "timestamp": (0x83, "q"),
    "decimal32": (0x74, "4s"),
    "decimal64": (0x84, "8s"),
    "decimal128": (0x94, "16s"),
    "uuid": (0x98, "16s"),
}
LAYOUTS = {code: (name, layout) for name, (code, layout) in FIXED.items()}
LAYOUTS |= {0x52: ("uint", "B"), 0x53: ("ulong", "B"), 0x54: ("int32", "b"), 0x55: ("long", "b")}
CONSTANTS = {0x40: None, 0x41: True, 0x42: False, 0x43: uint(0), 0x44: ulong(0)}

HEADER = ["durable", "priority", "ttl", "first_acquirer", "delivery_count"]
PROPERTIES = ["message_id", "user_id", "to", "subject", "reply_to", "correlation_id", "content_type"]
PROPERTIES += ["content_encoding", "absolute_expiry_time", "creation_time", "group_id", "group_sequence"]
PROPERTIES += ["reply_to_group_id"]
FIELDS = {"header": HEADER, "properties": PROPERTIES}
SECTIONS = ["header", "delivery_annotations", "annotations", "properties", "application", "data", "sequence", "value"]
SECTIONS += ["footer"]
REPEATED = ("data", "sequence")


def sized(code: int, data: bytes) -> bytes:
    return pack(">BI", code, len(data)) + data


def compound(code: int, count: int, data: bytes) -> bytes:
    return sized(code, pack(">I", count) + data)


def encode_value(value: Any, key: Any = symbol) -> bytes:
    match value:
        case None | bool():
            return {None: b"\x40", True: b"\x41", False: b"\x42"}[value]
        case bytes():
            return sized(0xB0, value)
        case str() | Typed("string", _):
            return sized(0xB1, text_bytes(value))
        case Typed("symbol", _):
            return sized(0xB3, text_bytes(value))
        case Typed("encoded", data):
            return bytes(data)
        case Typed("described", (descriptor, inner)):
            return b"\0" + encode_value(descriptor) + encode_value(inner)
        case Typed("array", items):
            each = [encode_value(item) for item in items]
            return compound(0xF0, len(each), each[0][:1] + b"".join(one[1:] for one in each))
        case Typed(name, number):
            return pack(f">B{FIXED[name][1]}", FIXED[name][0], number)
        case list():
            return compound(0xD0, len(value), b"".join(map(encode_value, value)))
    entries = [(key(name) if isinstance(name, str) else name, item) for name, item in value.items()]
    return compound(0xD1, 2 * len(entries), b"".join(encode_value(one) for entry in entries for one in entry))


def decode_value(reader: Reader, code: int | None = None, key: Any = symbol) -> Any:
    code = reader.number("B") if code is None else code
    if code == 0:
        return described((decode_value(reader), decode_value(reader)))
    if code in CONSTANTS:
        return CONSTANTS[code]
    if code in LAYOUTS:
        return Typed(LAYOUTS[code][0], reader.number(LAYOUTS[code][1]))
    if code in (0x45, 0x56):
        return [] if code == 0x45 else bool(reader.number("B"))
    width, kind = "I" if code & 0x10 else "B", code & ~0x10
    data = reader.sized(width)
    if kind in (0xA0, 0xA1, 0xA3):
        return {0xA0: data, 0xA1: text(data), 0xA3: symbol(text(data))}[kind]
    inner = Reader(data)
    count = inner.number(width)
    item_code = inner.number("B") if kind == 0xE0 else None
    items = [decode_value(inner, item_code) for _ in range(count)]
    if kind != 0xC1:
        return array(items) if kind == 0xE0 else items
    names = [string(name) if isinstance(name, str) else name for name in items[::2]]
    entries = {
        name.value if name == key(name.value) else name: item for name, item in zip(names, items[1::2], strict=True)
    }
    if len(entries) != len(names):
        raise ValueError(f"a map has a key twice: {names}")
    return entries


def encode(message: Message) -> bytes:
    """Returns the sections of a message. One without a body has the data `m`."""
    if "bytes" in message:
        return bytes(message["bytes"])
    sections = dict(message) if {"data", "sequence", "value"} & set(message) else {"data": [b"m"], **message}
    for name, fields in FIELDS.items():
        if set(fields) & set(message):
            sections[name] = [message.get(field) for field in fields]
    return b"".join(
        pack(">HB", 0x53, code) + encode_value(content, string if name == "application" else symbol)
        for code, name in enumerate(SECTIONS, 0x70)
        if name in sections
        for content in (sections[name] if name in REPEATED else [sections[name]])
    )


def decode(data: bytes) -> Message:
    """Returns the fields and sections of a message, without those that are null or empty."""
    reader, last = Reader(data), 0
    message: Message = {}
    while reader.data:
        reader.take(1)
        code = decode_value(reader).value
        name = SECTIONS[code - 0x70]
        if code < last + (name not in REPEATED):
            raise ValueError(f"the section {name} is out of order")
        last, content = code, decode_value(reader, key=string if name == "application" else symbol)
        if name in FIELDS:
            message |= {field: one for field, one in zip(FIELDS[name], content, strict=False) if one is not None}
        elif name in REPEATED:
            message.setdefault(name, []).append(content)
        elif content != {} or name == "value":
            message[name] = content
    return message
