"""The messages that cross between the protocols, and what arrives: in Quorate, and in RabbitMQ 4.2 if that differs."""

from math import inf, nan
from typing import Any, NamedTuple

from amqp10 import encode
from values import (
    Message,
    array,
    byte,
    char,
    decimal,
    decimal32,
    decimal64,
    decimal128,
    described,
    double,
    encoded,
    float32,
    int32,
    long,
    short,
    string,
    symbol,
    timestamp,
    ubyte,
    uint,
    ulong,
    ushort,
    uuid,
)
from ways import (
    FAILS,
    Way,
    amqp_091_to_091,
    amqp_091_to_stream,
    dead_letter_to_091,
    dead_letter_to_stream,
    stream_to_091,
    stream_to_stream,
)


class Difference(NamedTuple):
    """RabbitMQ's result, and the reason why Quorate has another."""

    result: Message
    reason: str


class Row(NamedTuple):
    name: str
    sent: Message
    expected: Message
    rabbitmq: Difference | None = None


def ids(value: Any) -> Message:
    return {"message_id": value, "correlation_id": value}


def id_headers(value: Any) -> dict[str, Any]:
    return {"x-message-id": value, "x-correlation-id": value}


def opaque(name: str, message: bytes, rabbitmq: Difference) -> Row:
    return Row(name, {"bytes": message}, {"body": message}, rabbitmq)


def encoded_body(name: str, sections: Message, **more: Any) -> Row:
    return Row(name, sections | more, {"type": "amqp-1.0", "body": encode(sections)})


def restored_body(name: str, sections: Message) -> Row:
    return Row(name, {"type": "amqp-1.0", "body": encode(sections)}, sections | TYPE_ANNOTATION)


NEVER_FAILS = Difference(FAILS, "one message must not stop the consumers of a stream")
IS_STORED = Difference(FAILS, "a message is stored as it came, so a stream takes what a queue takes")
UUID = uuid(bytes(range(16)))
URN = "urn:uuid:00010203-0405-0607-0809-0a0b0c0d0e0f"
BINARY = bytes(range(240, 256))
TYPE_ANNOTATION: Message = {"annotations": {"x-basic-type": "amqp-1.0"}}
# The values that both protocols have.
COMMON: dict[str, Any] = {
    "null": None,
    "true": True,
    "false": False,
    "ubyte": ubyte(200),
    "ushort": ushort(60_000),
    "uint": uint(4_000_000_000),
    "byte": byte(-1),
    "short": short(-2),
    "int": int32(-3),
    "long": long(-4),
    "float": float32(0.5),
    "double": double(0.25),
    "string": "ä",
    "long string": "l" * 300,
}
NESTED: dict[str, Any] = {"x-list": [long(1), "s", [None]], "x-map": {"k": {"j": True}}}
COMPACT = {"a": b"\x43", "b": b"\x44", "c": b"\x52\x05", "d": b"\x53\x05", "e": b"\x54\xff", "f": b"\x55\xff"}
COMPACT |= {"g": b"\x56\x01", "h": b"\xa1\x01s", "i": b"\x45"}
WIDENED = [uint(0), long(0), uint(5), long(5), int32(-1), long(-1), True, "s", []]
LARGE: Message = {"message_id": "i", "application": {"large": "l" * 70_000}}
NOW = timestamp("now")


def death_091(queue: str, reason: str, exchange: str, keys: list[str], time: Any = NOW) -> dict[str, Any]:
    return {
        "queue": queue,
        "reason": reason,
        "count": long(1),
        "time": time,
        "exchange": exchange,
        "routing-keys": keys,
    }


def death_10(queue: str, reason: str, exchange: str, keys: list[str], time: Any = NOW) -> dict[str, Any]:
    place = {"queue": queue, "reason": symbol(reason), "count": ulong(1)}
    return place | {"first-time": time, "last-time": time, "exchange": exchange, "routing-keys": array(keys)}


STREAM_TO_091 = [
    Row("data alone", {}, {}),
    Row(
        "header",
        {"durable": True, "priority": ubyte(7), "ttl": uint(60_000), "first_acquirer": True, "delivery_count": uint(3)},
        {"delivery_mode": 2, "priority": 7, "expiration": "60000"},
    ),
    Row("not durable", {"durable": False}, {"delivery_mode": 1}),
    Row("header without durable", {"priority": ubyte(1)}, {"priority": 1}),
    Row(
        "annotations in place of a header",
        {"annotations": {"x-basic-delivery-mode": ubyte(2), "x-basic-priority": ubyte(3), "x-basic-expiration": "100"}},
        {"delivery_mode": 2, "priority": 3, "expiration": "100"},
    ),
    Row("string ids", ids("m" * 255), ids("m" * 255)),
    Row("uuid ids", ids(UUID), ids(URN)),
    Row("ulong ids", ids(ulong(2**64 - 1)), ids("18446744073709551615")),
    Row("binary ids", ids(BINARY), {"headers": id_headers(BINARY)}),
    Row("binary ids that are text", ids(b"text"), {"headers": id_headers(b"text")}),
    Row("ids that fit no short string", ids("m" * 300), {"headers": id_headers("m" * 300)}),
    Row(
        "ids of other types",
        {"message_id": symbol("s"), "correlation_id": long(-3)},
        {"message_id": "s", "correlation_id": "-3"},
        NEVER_FAILS,
    ),
    Row("reply-to a queue", {"reply_to": "/queues/a%20b+%2F%C3%A4"}, {"reply_to": "a b+/ä"}),
    Row("reply-to another address", {"reply_to": "/exchanges/e/k"}, {"reply_to": "/exchanges/e/k"}),
    Row("reply-to with a further segment", {"reply_to": "/queues/a/b"}, {}),
    Row("reply-to with a broken escape", {"reply_to": "/queues/%zz"}, {}),
    Row(
        "reply-to that only fits when it is decoded",
        {"reply_to": "/queues/" + "%20" * 255},
        {"reply_to": " " * 255},
        Difference({}, "the name of every queue survives both conversions"),
    ),
    Row("own user id", {"user_id": b"guest"}, {"user_id": "guest"}),
    Row(
        "another's user id",
        {"user_id": b"other"},
        {},
        Difference({"user_id": "other"}, "consumers rely on the broker to have checked user_id"),
    ),
    Row(
        "content type, time, group and type",
        {
            "content_type": symbol("a/b"),
            "content_encoding": symbol("gzip"),
            "creation_time": timestamp(1_700_000_000_999),
            "group_id": "g",
            "annotations": {"x-basic-type": "t"},
        },
        {"content_type": "a/b", "content_encoding": "gzip", "timestamp": 1_700_000_000, "app_id": "g", "type": "t"},
    ),
    Row("long reply-to and group", {"reply_to": "r" * 256, "group_id": "g" * 256}, {}),
    Row("long content type", {"content_type": symbol("c" * 256)}, {}, NEVER_FAILS),
    Row(
        "fields and sections without a counterpart",
        {
            "to": "t",
            "subject": "s",
            "absolute_expiry_time": timestamp(5000),
            "group_sequence": uint(1),
            "reply_to_group_id": "r",
            "delivery_annotations": {"x-d": "d"},
            "footer": {"x-f": "f"},
        },
        {},
    ),
    Row("annotations", {"annotations": {"x-a": "a", **NESTED}}, {"headers": {"x-a": "a", **NESTED}}),
    Row("annotations without x-", {"annotations": {"other": "o", ulong(5): "n"}}, {}, NEVER_FAILS),
    Row(
        "x-death",
        {"annotations": {"x-death": "d", "x-basic-other": "o"}},
        {"headers": {"x-death": "d"}},
        Difference({}, "a client's header survives both conversions"),
    ),
    Row(
        "an annotation hides a property",
        {"annotations": {"x-a": "annotation"}, "application": {"x-a": "property", "x-b": "b", "k" * 256: "long key"}},
        {"headers": {"x-a": "annotation", "x-b": "b"}},
    ),
    Row("x-cc", {"annotations": {"x-cc": array(["a", "b"])}}, {"headers": {"CC": ["a", "b"]}}),
    Row(
        "exchange and routing key",
        {"annotations": {"x-exchange": "e", "x-routing-key": "k"}},
        {"headers": {"x-exchange": "e", "x-routing-key": "k"}},
        Difference({"exchange": "e", "routing_key": "k"}, "a publisher must not name an exchange that it has not used"),
    ),
    Row(
        "time of arrival",
        {"annotations": {"x-opt-rabbitmq-received-time": timestamp(1_700_000_000_123)}},
        {"headers": {"timestamp_in_ms": long(1_700_000_000_123)}},
    ),
    Row("a false offset", {"annotations": {"x-stream-offset": long(77)}}, {}),
    Row(
        "death history",
        {
            "annotations": {
                "x-opt-deaths": array([{"ttl": uint(5)} | death_10("d", "expired", "e", ["k", "l"], timestamp(9999))])
            }
        },
        {
            "headers": {
                "x-death": [death_091("d", "expired", "e", ["k", "l"], timestamp(9)) | {"original-expiration": "5"}]
            }
        },
    ),
    Row("a death history of another shape", {"annotations": {"x-opt-deaths": "none"}}, {}),
    Row("common values", {"application": COMMON}, {"headers": COMMON}),
    Row(
        "compact encodings",
        {"application": {name: encoded(data) for name, data in COMPACT.items()}},
        {"headers": dict(zip(COMPACT, WIDENED, strict=True))},
    ),
    Row(
        "values that change their type",
        {"application": {"u": ulong(5), "t": timestamp(9999), "s": symbol("s"), "b": b"\xff", "a": array([int32(1)])}},
        {"headers": {"u": long(5), "t": timestamp(9), "s": "s", "b": string(b"\xff"), "a": [int32(1)]}},
    ),
    Row(
        "binaries in annotations",
        {"annotations": {"x-b": b"\xff", "x-m": {"k": b"\xff"}, "x-l": [b"\xff"]}},
        {"headers": {"x-b": string(b"\xff"), "x-m": {"k": string(b"\xff")}, "x-l": [string(b"\xff")]}},
    ),
    Row(
        "decimals and numbers that are not finite",
        {
            "application": {
                "a": decimal32(bytes(4)),
                "b": decimal64(bytes(8)),
                "c": decimal128(bytes(16)),
                "d": double(nan),
                "e": float32(inf),
            }
        },
        {},
    ),
    Row(
        "a huge ulong",
        {"application": {"v": ulong(2**64 - 1)}},
        {"headers": {"v": "18446744073709551615"}},
        Difference({"headers": {"v": long(-1)}}, "the number keeps its value"),
    ),
    Row(
        "times before 1970",
        {"creation_time": timestamp(-5000), "application": {"v": timestamp(-5000)}},
        {"timestamp": 0, "headers": {"v": timestamp(0)}},
        Difference(
            {"timestamp": 2**64 - 5, "headers": {"v": timestamp(2**64 - 5)}},
            "clients cannot decode a time so far ahead",
        ),
    ),
    Row("a uuid", {"application": {"v": UUID}}, {"headers": {"v": URN}}, NEVER_FAILS),
    Row("a char", {"application": {"v": char(0xE4)}}, {"headers": {"v": "ä"}}, NEVER_FAILS),
    Row(
        "a described value", {"application": {"v": described((symbol("d"), "v"))}}, {"headers": {"v": "v"}}, NEVER_FAILS
    ),
    Row(
        "a ulong in a list, and keys that are no symbols",
        {"annotations": {"x-l": [ulong(1)], "x-m": {ulong(1): "n", string("s"): "s"}}},
        {"headers": {"x-l": [long(1)], "x-m": {"1": "n", "s": "s"}}},
        NEVER_FAILS,
    ),
    Row("several data sections", {"data": [b"a", b"", b"b"]}, {"body": b"ab"}),
    encoded_body("amqp-value", {"value": "text"}, annotations={"x-basic-type": "own"}),
    encoded_body("amqp-value with a footer", {"value": b"binary", "footer": {"x-f": "f"}}),
    encoded_body("amqp-sequence", {"sequence": [[long(1)], ["a"]]}),
    Row(
        "symbolic and wide descriptors",
        {"bytes": b"\0\xa3\x14amqp:properties:list\xc0\x04\x01\xa1\x01i\0\x80\0\0\0\0\0\0\0\x75\xa0\x01m"},
        {"message_id": "i"},
    ),
    Row("no body", {"bytes": b"\0\x53\x73\xc0\x04\x01\xa1\x01i"}, {"message_id": "i", "body": b""}, NEVER_FAILS),
    Row(
        "sections out of order",
        {"bytes": b"\0\x53\x74\xc1\x05\x02\xa1\x01k\x41" + encode({"message_id": "i"})},
        {"message_id": "i", "headers": {"k": True}},
        NEVER_FAILS,
    ),
    opaque("bytes that are no message", b"plain", NEVER_FAILS),
    opaque("a message that is cut short", encode({"message_id": "i"})[:-1], NEVER_FAILS),
    opaque(
        "more than 64 KiB of metadata",
        encode(LARGE),
        Difference({"message_id": "i", "headers": LARGE["application"]}, "a content header has to fit a frame"),
    ),
]

AMQP_091_TO_STREAM = [
    Row("a body alone", {}, {}),
    Row("an empty body", {"body": b""}, {"data": [b""]}),
    Row(
        "header",
        {"delivery_mode": 2, "priority": 7, "expiration": "60000"},
        {"durable": True, "priority": ubyte(7), "ttl": uint(60_000)},
    ),
    Row(
        "an expiration beyond 32 bits",
        {"expiration": "5000000000"},
        {"ttl": uint(2**32 - 1)},
        Difference({"ttl": uint(5_000_000_000 - 2**32)}, "the nearest value is taken"),
    ),
    Row("string ids", ids("5"), ids("5")),
    Row("uuid ids", {"message_id": URN, "correlation_id": URN[:9] + URN[9:].upper()}, ids(UUID)),
    Row("ids that only look like a uuid", ids(URN[:-1] + "g"), ids(URN[:-1] + "g"), IS_STORED),
    Row(
        "ids that are not UTF-8",
        ids(string(b"\xff")),
        ids(b"\xff"),
        Difference(ids(string(b"\xff")), "a string of AMQP 1.0 has to be UTF-8"),
    ),
    Row("ids in headers", {"headers": id_headers(BINARY)}, {"annotations": id_headers(BINARY)}),
    Row("reply-to", {"reply_to": "a b/+ä~_-.*:@"}, {"reply_to": "/queues/a%20b%2F%2B%C3%A4~_-.%2A%3A%40"}),
    Row("reply-to that is not UTF-8", {"reply_to": string(b"\xff")}, {"reply_to": "/queues/%FF"}, IS_STORED),
    Row(
        "other properties",
        {
            "user_id": "guest",
            "content_type": "a/b",
            "content_encoding": "gzip",
            "timestamp": 1_700_000_000,
            "app_id": "a",
            "type": "t",
            "cluster_id": "c",
        },
        {
            "user_id": b"guest",
            "content_type": symbol("a/b"),
            "content_encoding": symbol("gzip"),
            "creation_time": timestamp(1_700_000_000_000),
            "group_id": "a",
            "annotations": {"x-basic-type": "t"},
        },
    ),
    Row(
        "a timestamp beyond 63 bits of milliseconds",
        {"timestamp": 2**63},
        {"creation_time": timestamp(2**63 - 1)},
        Difference({"creation_time": timestamp(0)}, "the nearest value is taken"),
    ),
    Row("CC and BCC", {"headers": {"CC": ["a", "b"], "BCC": ["c"]}}, {"annotations": {"x-cc": ["a", "b"]}}),
    Row("tables and arrays", {"headers": {"list": [long(1)], "map": {"k": "v"}, **NESTED}}, {"annotations": NESTED}),
    Row("a false exchange and routing key", {"headers": {"x-exchange": "e", "x-routing-key": "k"}}, {}),
    Row("common values", {"headers": COMMON}, {"application": COMMON}),
    Row(
        "times and bytes",
        {"headers": {"t": timestamp(9), "b": b"b", "not UTF-8": string(b"\xff"), "NUL": "a\0b"}},
        {"application": {"t": timestamp(9000), "b": b"b", "not UTF-8": b"\xff", "NUL": b"a\0b"}},
    ),
    Row("a decimal", {"headers": {"v": decimal((2, -150))}}, {"application": {"v": double(-1.5)}}, IS_STORED),
    Row("a number that is not finite", {"headers": {"v": double(nan)}}, {"application": {"v": double(nan)}}, IS_STORED),
    Row(
        "a client's own x-death",
        {"headers": {"x-death": [death_091("d", "expired", "e", ["k"], timestamp(9))]}},
        {"annotations": {"x-death": [death_091("d", "expired", "e", ["k"], timestamp(9000))]}},
    ),
    restored_body("amqp-value", {"value": "text"}),
    restored_body("amqp-value with a footer", {"value": b"binary", "footer": {"x-f": "f"}}),
    restored_body("amqp-sequence", {"sequence": [[long(1)], ["a"]]}),
    restored_body("encoded data sections", {"data": [b"a", b"b"]}),
    Row("the type amqp-1.0 with another body", {"type": "amqp-1.0"}, TYPE_ANNOTATION, IS_STORED),
    Row(
        "the type amqp-1.0 with properties in the body",
        {"type": "amqp-1.0", "body": b"\0\x53\x73\xc0\x07\x02\x40\xa0\x03ann\0\x53\x77\x41"},
        {"data": [b"\0\x53\x73\xc0\x07\x02\x40\xa0\x03ann\0\x53\x77\x41"], **TYPE_ANNOTATION},
        Difference({"user_id": b"ann", "value": True, **TYPE_ANNOTATION}, "a body must not forge a user id"),
    ),
]

KEPT: Message = {"delivery_mode": 1, "cluster_id": "c", "headers": {"list": [long(1)], "map": {"k": "v"}, "k": "v"}}
AMQP_091_TO_091 = [
    Row(
        "tables, arrays and cluster_id",
        KEPT,
        KEPT,
        Difference(
            {"delivery_mode": 1, "headers": {"k": "v"}}, "a message is only converted when it crosses protocols"
        ),
    ),
]

STREAM_TO_STREAM = [
    Row(name, {"bytes": data}, {"bytes": data})
    for name, data in {
        "a message": encode({"durable": True, "annotations": {"x-a": UUID}, "user_id": b"other", "value": "text"}),
        "bytes that are no message": b"\0\x53\x70plain",
        "no bytes": b"",
    }.items()
]

FIRST_AND_LAST = {
    "x-first-death-queue": "q",
    "x-first-death-reason": "rejected",
    "x-first-death-exchange": "amq.direct",
}
FIRST_AND_LAST |= {"x-last-death-queue": "r", "x-last-death-reason": "expired", "x-last-death-exchange": ""}
DEATHS_091 = [death_091("r", "expired", "", ["r"]), death_091("q", "rejected", "amq.direct", ["q"])]
DEAD_091: Message = {"delivery_mode": 2, "headers": {"x-death": DEATHS_091, **FIRST_AND_LAST}}


def dead_10(**more: Any) -> Message:
    deaths = [death_10("r", "expired", "", ["r"]), death_10("q", "rejected", "amq.direct", ["q"]) | more]
    return {"first_acquirer": False, "annotations": {"x-opt-deaths": array(deaths), **FIRST_AND_LAST}}


DEAD_LETTER_TO_STREAM = [
    Row(
        "death history",
        {},
        dead_10(),
        Difference(dead_10() | {"delivery_count": uint(1)}, "deliveries are counted anew in each queue"),
    ),
    Row(
        "death history with an expiration",
        {"expiration": "60000"},
        dead_10(ttl=uint(60_000)),
        Difference(
            dead_10(ttl=uint(60_000)) | {"delivery_count": uint(1), "ttl": uint(60_000)},
            "a dead letter loses its expiration, as it does on the way into a queue",
        ),
    ),
]

TABLE: list[tuple[str, Way, list[Row]]] = [
    ("stream protocol to AMQP 0-9-1", stream_to_091, STREAM_TO_091),
    ("AMQP 0-9-1 to stream protocol", amqp_091_to_stream, AMQP_091_TO_STREAM),
    ("AMQP 0-9-1 through a stream", amqp_091_to_091, AMQP_091_TO_091),
    ("stream protocol to itself", stream_to_stream, STREAM_TO_STREAM),
    ("dead letter to stream protocol", dead_letter_to_stream, DEAD_LETTER_TO_STREAM),
    ("dead letter through a stream", dead_letter_to_091, [Row("death history", {"delivery_mode": 2}, DEAD_091)]),
]
