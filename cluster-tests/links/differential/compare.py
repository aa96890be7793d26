"""Finds the differences between two answers, and checks them against accepted.toml."""

import json
import re
import tomllib
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any, NamedTuple

# The fields by which the items of two lists are paired.
IDENTITY = ["component", "name", "user", "source", "destination_type", "destination", "routing_key"]
ACCEPTED = tomllib.loads(Path(__file__).with_name("accepted.toml").read_text())["difference"]


class Difference(NamedTuple):
    route: str
    kind: str
    field: str
    theirs: Any
    ours: Any

    def is_accepted(self) -> bool:
        return any(
            self.kind in entry["kinds"]
            and re.search(entry.get("route", ""), self.route)
            and any(re.fullmatch(field, self.field) for field in entry["fields"])
            and re.search(entry.get("rabbitmq", ""), json.dumps(self.theirs))
            and re.search(entry.get("quorate", ""), json.dumps(self.ours))
            for entry in ACCEPTED
        )

    def __str__(self) -> str:
        return f"{self.route}: {self.kind} {self.field}: RabbitMQ {self.theirs!r:.300}, Quorate {self.ours!r:.300}"


def unexpected(differences: Iterable[Difference]) -> list[str]:
    return [str(one) for one in differences if not one.is_accepted()]


def of_answers(route: str, theirs: tuple[int, Any], ours: tuple[int, Any]) -> Iterator[Difference]:
    """Compares two statuses and, if they are equal, the two bodies."""
    if theirs[0] != ours[0]:
        yield Difference(route, "status", f"{theirs[0]} to {ours[0]}", theirs[1], ours[1])
    else:
        yield from of_values(route, "", theirs[1], ours[1])


def of_values(route: str, field: str, theirs: Any, ours: Any) -> Iterator[Difference]:
    # A client that reads a fraction also reads a whole number, but not the reverse.
    if type(theirs) is float and type(ours) is int:
        ours = float(ours)
    if type(theirs) is not type(ours):
        yield Difference(route, "type", field, theirs, ours)
    elif isinstance(theirs, dict):
        yield from _of_objects(route, field, theirs, ours)
    elif isinstance(theirs, list):
        yield from _of_lists(route, field, theirs, ours)
    elif theirs != ours:
        yield Difference(route, "value", field, theirs, ours)


def _of_objects(route: str, parent: str, theirs: dict[str, Any], ours: dict[str, Any]) -> Iterator[Difference]:
    """Quorate may have more fields, except in what a client wrote and among counters that are not zero."""
    for name in sorted(theirs.keys() | ours.keys()):
        field = f"{parent}.{name}" if parent else name
        if name not in ours:
            yield Difference(route, "missing", field, theirs[name], None)
        elif name in theirs or name == "message_stats":
            yield from of_values(route, field, theirs.get(name, {}), ours[name])
        elif parent.endswith("message_stats") and isinstance(ours[name], int):
            yield from of_values(route, field, 0, ours[name])
        elif parent.endswith(("arguments", "definition", "value", "limits", "properties", "headers")):
            yield Difference(route, "extra", field, None, ours[name])


def _of_lists(route: str, field: str, theirs: list[Any], ours: list[Any]) -> Iterator[Difference]:
    if len(theirs) == len(ours) == 1:
        yield from of_values(route, field, theirs[0], ours[0])
        return
    unpaired = list(ours)
    for item in theirs:
        partner = next((other for other in unpaired if _identity(other) == _identity(item)), None)
        if partner is None:
            yield Difference(route, "item", field, item, None)
        else:
            unpaired.remove(partner)
            yield from of_values(route, field, item, partner)
    for item in unpaired:
        yield Difference(route, "item", field, None, item)


def _identity(item: Any) -> str:
    # Fetched messages keep their order.
    if not isinstance(item, dict) or "payload" in item:
        return ""
    if "consumer_tag" in item:
        return str(item["consumer_tag"])
    names = [*IDENTITY, "arguments"] if "source" in item else IDENTITY
    return json.dumps([item.get(name) for name in names], sort_keys=True)
