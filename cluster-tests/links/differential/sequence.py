"""Seeded sequences of HTTP requests. Names come from small pools, so objects are often missing, deleted or repeated."""

import random
from collections.abc import Iterator
from typing import Any, NamedTuple
from urllib.parse import quote

from sites import ALL_RIGHTS


class Request(NamedTuple):
    method: str
    route: str
    path: str
    body: Any


QUEUES = [
    {"durable": True},
    {"durable": True, "auto_delete": False, "arguments": {"x-queue-type": "classic"}},
    {"durable": True, "arguments": {"x-queue-type": "quorum"}},
    {"durable": True, "arguments": {"x-max-length": 1000, "x-message-ttl": 3_600_000}},
    {"durable": True, "arguments": {"x-max-length": "many"}},
    {"durable": False, "arguments": {"x-queue-type": "quorum"}},
    {"durable": "perhaps"},
    {},
]
EXCHANGES = [
    {"type": "direct", "durable": True},
    {"type": "topic", "durable": True, "arguments": {"alternate-exchange": "amq.fanout"}},
    {"type": "fanout", "auto_delete": True},
    {"type": "headers", "internal": True},
    {"type": "unknown"},
    {},
]
BINDINGS = [{"routing_key": "k"}, {"routing_key": "a.#/ ~"}, {"routing_key": "k", "arguments": {"n": 1}}, {}]
POLICIES = [
    {"pattern": "^q", "definition": {"max-length": 500}, "apply-to": "queues", "priority": 1},
    {"pattern": ".+", "definition": {"message-ttl": 3_600_000}},
    {"pattern": "(", "definition": {"max-length": 500}},
    {"pattern": ".*", "definition": {"unknown": 1}},
    {"pattern": ".*", "definition": {"max-length": -1}},
    {"pattern": ".*", "definition": {}},
    {"definition": {"max-length": 500}},
]
MESSAGES = [
    {"routing_key": key, "payload": payload, "payload_encoding": encoding, "properties": properties}
    for key in ("k", "q1", "q/2 +")
    for payload, encoding, properties in [
        ("text", "string", {}),
        ("/wA=", "base64", {"delivery_mode": 2, "timestamp": 1_700_000_000, "headers": {"n": 1}}),
    ]
]
FETCHES = [
    {"count": 2, "ackmode": "ack_requeue_false", "encoding": "auto"},
    {"count": 1, "ackmode": "ack_requeue_false", "encoding": "base64", "truncate": 1},
    {"count": 1},
]
VHOSTS = [
    {"description": "", "tags": "", "default_queue_type": "classic"},
    {"description": "text", "tags": "a,b", "default_queue_type": "quorum"},
]
USERS = [{"password": "p", "tags": ""}, {"password": "p", "tags": ["monitoring"]}, {"tags": "a,b"}, {"password": "p"}]
LIMITS = [{"value": 100}, {"value": -1}, {"value": "many"}, {}]

# The routes that take PUT, GET and DELETE, with the bodies for PUT.
OBJECTS: dict[str, list[Any]] = {
    "vhosts/{vhost}": VHOSTS,
    "users/{user}": USERS,
    "permissions/{vhost}/{user}": [ALL_RIGHTS, {**ALL_RIGHTS, "read": ""}, {**ALL_RIGHTS, "read": "("}, {}],
    "topic-permissions/{vhost}/{user}": [{"exchange": "amq.topic", "write": "^a", "read": ".*"}, {}],
    "queues/{vhost}/{queue}": QUEUES,
    "exchanges/{vhost}/{exchange}": EXCHANGES,
    "policies/{vhost}/p": POLICIES,
    "operator-policies/{vhost}/p": POLICIES,
    "parameters/federation-upstream/{vhost}/p": [{"value": {"uri": "amqp://", "expires": 1000}}, {"value": {}}, {}],
    "global-parameters/{user}": [{"value": {"a": [1, "b"]}}, {"value": "text"}, {}],
    "vhost-limits/{vhost}/max-queues": LIMITS,
    "user-limits/{user}/max-channels": LIMITS,
}
BINDING_ROUTES = ["bindings/{vhost}/e/{exchange}/q/{queue}", "bindings/{vhost}/e/{exchange}/e/x1"]
LISTS = [
    *BINDING_ROUTES,
    "bindings/{vhost}",
    "consumers/{vhost}",
    "definitions/{vhost}",
    "exchanges/{vhost}",
    "exchanges/{vhost}/{exchange}/bindings/destination",
    "exchanges/{vhost}/{exchange}/bindings/source",
    "federation-links/{vhost}",
    "operator-policies/{vhost}",
    "parameters/federation-upstream/{vhost}",
    "policies/{vhost}",
    "queues/{vhost}",
    "queues/{vhost}?page=1&page_size=1&columns=name",
    "queues/{vhost}?page=2&page_size=1&columns=name&name=q",
    "queues/{vhost}/{queue}/bindings",
    "shovels/{vhost}",
    "user-limits/{user}",
    "users/{user}/permissions",
    "users/{user}/topic-permissions",
    "vhost-limits/{vhost}",
    "vhosts/{vhost}/permissions",
    "vhosts/{vhost}/topic-permissions",
]


class Operation(NamedTuple):
    weight: int
    method: str
    route: str
    bodies: list[Any] | None = None


def operations() -> Iterator[Operation]:
    for route, bodies in OBJECTS.items():
        yield Operation(15 if bodies in (QUEUES, EXCHANGES) else 6, "PUT", route, bodies)
        yield Operation(3, "GET", route)
        yield Operation(1, "DELETE", route)
    for route in BINDING_ROUTES:
        yield Operation(10, "POST", route, BINDINGS)
        yield Operation(2, "GET", route + "/{key}")
        yield Operation(2, "DELETE", route + "/{key}")
    for route in LISTS:
        yield Operation(2, "GET", route)
    yield Operation(25, "POST", "exchanges/{vhost}/{exchange}/publish", [*MESSAGES, {}])
    yield Operation(8, "POST", "queues/{vhost}/{queue}/get", FETCHES)
    yield Operation(1, "DELETE", "queues/{vhost}/{queue}/contents")
    yield Operation(1, "DELETE", "exchanges/{vhost}/{exchange}?if-unused=true")


def requests(seed: int, name: str, count: int) -> Iterator[Request]:
    """Yields requests for the virtual host, user and global parameter that have this name."""
    chance = random.Random(seed)
    choices = list(operations())
    for operation in chance.choices(choices, [one.weight for one in choices], k=count):
        path = operation.route.format(
            vhost=name,
            user=name,
            queue=quote(chance.choice(["q1", "q/2 +"]), safe=""),
            exchange=chance.choice(["x1", "x2", "amq.default", "amq.fanout"]),
            key=chance.choice(["k", "~"]),
        )
        if operation.method == "GET" and path.startswith(("queues", "exchanges", "vhosts")):
            # RabbitMQ's statistics are seconds behind. They are compared once traffic has paused.
            path += ("&" if "?" in path else "?") + "disable_stats=true"
        yield Request(operation.method, operation.route, path, chance.choice(operation.bodies or [None]))
