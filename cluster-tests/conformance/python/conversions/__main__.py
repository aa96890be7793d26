"""Sends each message of the table through a stream of Quorate or RabbitMQ, and prints a line for each."""

import argparse
import sys
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from table import TABLE, Row
from values import Typed
from ways import Trial, Way

WORKERS = 4


def shown(value: Any) -> str:
    """Returns a text that is equal for equal values, also if they have a NaN or maps in another order."""
    match value:
        case Typed(name, inner):
            return f"{name}({shown(inner)})"
        case list():
            return f"[{', '.join(map(shown, value))}]"
        case dict():
            return "{" + ", ".join(sorted(f"{shown(key)}: {shown(item)}" for key, item in value.items())) + "}"
    return repr(value)


def check(uri: str, stream_address: str, title: str, way: Way, row: Row) -> str:
    name, expected = f"{title}: {row.name}", row.expected
    try:
        with Trial(uri, stream_address) as trial:
            if row.rabbitmq and trial.amqp().product == "RabbitMQ":
                name, expected = f"{name} (differs in Quorate: {row.rabbitmq.reason})", row.rabbitmq.result
            got = trial.run(way, row.sent)
    except Exception as error:  # any failure is the row's result
        return f"not ok - {name}: {error!r}"
    if shown(got) == shown(expected):
        return f"ok - {name}"
    return f"not ok - {name}: expected {shown(expected)[:1000]}, got {shown(got)[:1000]}"


def main() -> None:
    parser = argparse.ArgumentParser(prog="conversions", description=__doc__)
    parser.add_argument("uri", help="a node's AMQP URI, with the user guest")
    parser.add_argument("stream_address", help="the same node's host:port of the stream protocol")
    options = parser.parse_args()
    rows = [(title, way, row) for title, way, rows in TABLE for row in rows]
    with ThreadPoolExecutor(WORKERS) as pool:
        lines = list(pool.map(lambda row: check(options.uri, options.stream_address, *row), rows))
    print("\n".join(lines))
    sys.exit(any(line.startswith("not ok") for line in lines))


main()
