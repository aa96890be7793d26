"""As much of AMQP 1.0 as it takes to log in and attach a link. Each frame is shorter than 256 bytes."""

NULL, FALSE, ZERO, HUNDRED = b"\x40", b"\x42", b"\x43", b"\x52\x64"
OPEN, BEGIN, ATTACH, CLOSE, TARGET, SASL_INIT = 0x10, 0x11, 0x12, 0x18, 0x29, 0x41
BINARY, STRING, SYMBOL = 0xA0, 0xA1, 0xA3


def value(kind: int, content: str) -> bytes:
    return bytes([kind, len(content)]) + content.encode()


def described(code: int, *fields: bytes) -> bytes:
    return bytes([0, 0x53, code, 0xC0, sum(map(len, fields)) + 1, len(fields)]) + b"".join(fields)


def frame(code: int, *fields: bytes) -> bytes:
    body = described(code, *fields)
    return (len(body) + 8).to_bytes(4) + bytes([2, code == SASL_INIT, 0, 0]) + body


def opening(user: str, password: str, vhost: str) -> bytes:
    """Returns all that a client sends up to its `open`."""
    login = frame(SASL_INIT, value(SYMBOL, "PLAIN"), value(BINARY, f"\0{user}\0{password}"))
    return b"AMQP\3\1\0\0" + login + b"AMQP\0\1\0\0" + frame(OPEN, value(STRING, "c"), value(STRING, f"vhost:{vhost}"))


def sender(address: str) -> bytes:
    """Returns the `begin` and the `attach` of a link that sends to an address."""
    target = described(TARGET, value(STRING, address))
    attach = frame(ATTACH, value(STRING, "link"), ZERO, FALSE, NULL, NULL, NULL, target, NULL, NULL, ZERO)
    return frame(BEGIN, NULL, ZERO, HUNDRED, HUNDRED) + attach
