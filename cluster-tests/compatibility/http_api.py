"""Lists what a running node serves over HTTP: settings, routes, JSON fields and metrics."""

import re
from collections.abc import Iterator
from urllib.parse import quote

from node import NAME, USER, Node

PLACEHOLDER = re.compile(r"\{\*?(\w+)\}")
# Values for the placeholders in paths, from the objects of `scenario`. A key is a part of the path and the
# placeholder's name. The first match wins.
VALUES = {
    ("/queues/", "name"): ["q", "classic", "transient", "stream"],
    ("/exchanges/", "name"): ["x"],
    ("/q/", "destination"): ["q"],
    ("", "destination"): ["y"],
    ("", "name"): ["p"],
    ("", "vhost"): ["v"],
    ("", "user"): [USER],
    ("", "node"): [NAME],
    ("", "source"): ["x"],
    ("", "properties_key"): ["k"],
    ("", "component"): ["federation-upstream", "shovel"],
    ("", "within"): ["1"],
    ("", "unit"): ["days"],
    ("", "protocols"): ["amqp"],
    ("", "pattern"): ["q"],
    ("", "filter"): ["q"],
    ("", "password"): ["p"],
}
# Fields whose presence or type depends on timing, or on what the node has logged.
UNSTABLE_FIELDS = re.compile(r"\.idle_since|\.events\[\]\.(fields\.|user)")
# The families that `/metrics/detailed` can be asked for.
FAMILIES = [
    "auth_attempt_metrics",
    "channel_exchange_metrics",
    "channel_metrics",
    "channel_queue_exchange_metrics",
    "channel_queue_metrics",
    "connection_churn_metrics",
    "connection_coarse_metrics",
    "connection_metrics",
    "exchange_bindings",
    "exchange_metrics",
    "exchange_names",
    "node_coarse_metrics",
    "node_metrics",
    "node_persister_metrics",
    "queue_coarse_metrics",
    "queue_consumer_count",
    "queue_delivery_metrics",
    "queue_metrics",
    "ra_metrics",
    "vhost_status",
]
JSON_TYPES = {dict: "object", list: "array", str: "string", bool: "boolean", int: "number", float: "number"}


def settings(node: Node) -> set[str]:
    """Returns the keys of the configuration file, except secrets."""
    found, section = set(), ""
    for line in node.get("/api/config/effective").text.splitlines():
        if line.startswith("["):
            section = line.strip("[]")
        elif key := re.match(r"(\w+) = ", line):
            found.add(f"{section}.{key[1]}")
    return found


def served(node: Node) -> list[tuple[str, str]]:
    """Returns the methods and paths on the page that the node generates from its router."""
    return re.findall(r"<td>([A-Z]+)</td><td><code>(/[^<]*)</code>", node.get("/api/index.html").text)


def routes(node: Node) -> set[str]:
    """Returns each method and path, without the names of placeholders."""
    return {f"{method} {PLACEHOLDER.sub('*', path)}" for method, path in served(node)}


def fields(node: Node) -> set[str]:
    """Returns the fields of all GET routes that respond with JSON, each with its type unless it is null."""
    values = {
        ("/connections/", "name"): names(node, "/api/connections"),
        ("/channels/", "name"): names(node, "/api/channels"),
        ("", "port"): [str(node.ports["amqp"])],
        **VALUES,
    }
    found = set()
    for route in (path for method, path in served(node) if method == "GET"):
        for response in map(node.get, paths(route, values)):
            if response.ok and response.is_json:
                stable = (field for field in walk(response.json(), "$") if not UNSTABLE_FIELDS.search(field))
                found |= {f"{PLACEHOLDER.sub('*', route)} {field}" for field in stable}
    return found


def names(node: Node, path: str) -> list[str]:
    """Returns the names of the objects in a list."""
    response = node.get(path)
    return [item["name"] for item in response.json() if "name" in item] if response.ok else []


def paths(route: str, values: dict[tuple[str, str], list[str]]) -> list[str]:
    """Fills in a route's placeholders. Returns no paths if one of them has no value."""
    filled = [route]
    for placeholder in PLACEHOLDER.finditer(route):
        choices = next(
            (value for (part, name), value in values.items() if name == placeholder[1] and part in route), []
        )
        filled = [path.replace(placeholder[0], quote(choice, safe="")) for path in filled for choice in choices]
    return filled


def walk(value: object, path: str) -> Iterator[str]:
    """Yields the JSONPath and type of a value and of everything in it."""
    yield path if value is None else f"{path} {JSON_TYPES[type(value)]}"
    if isinstance(value, dict):
        for key, inner in value.items():
            yield from walk(inner, f"{path}.{key}")
    elif isinstance(value, list):
        for item in value:
            yield from walk(item, f"{path}[]")


def metrics(node: Node) -> set[str]:
    """Returns the metrics of each endpoint, with an entry for each label."""
    detailed = "/metrics/detailed?" + "&".join(f"family={family}" for family in FAMILIES)
    found = set()
    for path in ["/metrics", "/metrics/per-object", "/metrics/memory-breakdown", detailed]:
        for name, labels in re.findall(r"^(\w+)(\{.*\})? ", node.get(path).text, re.MULTILINE):
            metric = f"{path.partition('?')[0]} {name}"
            found |= {f"{metric} {label}" for label in re.findall(r'(\w+)="(?:[^"\\]|\\.)*"', labels)} or {metric}
    return found
