"""The notation of values in the table, which keeps the exact type that client libraries hide.

`None`, `bool`, `str`, `bytes`, `list` and `dict` stand for the protocol's own null, boolean, string, binary, list or
array, and map or table. Every other value names its type, with the names of AMQP 1.0.
"""

from collections.abc import Callable
from struct import calcsize, unpack
from typing import Any, NamedTuple

# The properties or fields of a message by name, with its headers or sections and its body.
Message = dict[str, Any]


class Typed(NamedTuple):
    type: str
    value: Any


def typed(name: str) -> Callable[[Any], Typed]:
    return lambda value: Typed(name, value)


ubyte, ushort, uint, ulong = map(typed, ("ubyte", "ushort", "uint", "ulong"))
byte, short, int32, long = map(typed, ("byte", "short", "int32", "long"))
float32, double, timestamp, char, uuid = map(typed, ("float32", "double", "timestamp", "char", "uuid"))
decimal, decimal32, decimal64, decimal128 = map(typed, ("decimal", "decimal32", "decimal64", "decimal128"))
symbol, array, described = map(typed, ("symbol", "array", "described"))
# A string that is not UTF-8, or a key that is a string where symbols are usual.
string = typed("string")
# Bytes that are sent as they are.
encoded = typed("encoded")


class Reader:
    def __init__(self, data: bytes) -> None:
        self.data = data

    def take(self, size: int) -> bytes:
        if size > len(self.data):
            raise EOFError(f"{size} bytes are announced, and {len(self.data)} are left")
        taken, self.data = self.data[:size], self.data[size:]
        return taken

    def number(self, layout: str) -> Any:
        return unpack(f">{layout}", self.take(calcsize(f">{layout}")))[0]

    def sized(self, layout: str) -> bytes:
        return self.take(self.number(layout))


def text(data: bytes) -> str | Typed:
    try:
        return data.decode()
    except UnicodeDecodeError:
        return string(data)


def text_bytes(value: str | Typed) -> bytes:
    data = value.value if isinstance(value, Typed) else value
    return data.encode() if isinstance(data, str) else bytes(data)
