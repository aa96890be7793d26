"""Declares one of everything, and lists the fields and metrics that a node then shows over HTTP."""

import re

from .cluster import web

DECLARED = {
    "vhosts/v": {"description": "d", "tags": "t"},
    "users/u": {"password": "p", "tags": "management"},
    "permissions/v/guest": {"configure": ".*", "write": ".*", "read": ".*"},
    "permissions/v/u": {"configure": ".*", "write": ".*", "read": ".*"},
    "topic-permissions/v/u": {"exchange": "amq.topic", "write": ".*", "read": ".*"},
    "policies/v/p": {"pattern": ".*", "definition": {"max-length": 100, "alternate-exchange": "amq.fanout"}},
    "operator-policies/v/p": {"pattern": ".*", "definition": {"max-length": 50}},
    "parameters/federation-upstream/v/p": {"value": {"uri": "amqp://127.0.0.1"}},
    "global-parameters/p": {"value": "x"},
    "vhost-limits/v/max-queues": {"value": 100},
    "user-limits/u/max-connections": {"value": 100},
    "exchanges/v/x": {"type": "direct", "durable": True},
    "queues/v/q": {"durable": True, "arguments": {"x-message-ttl": 600000}},
}


def declare(address):
    for path, body in DECLARED.items():
        answer = web.put(f"{address}/api/{path}", json=body, auth=("guest", "guest"))
        assert answer.ok, (path, answer.text)


def use(channel):
    """Leaves a consumer that holds a message."""
    channel.queue_bind("q", "x", "k")
    channel.basic_qos(prefetch_count=1)
    for _ in range(3):
        channel.basic_publish("x", "k", b"body")
    deliveries = channel.consume("q")
    channel.basic_ack(next(deliveries)[0].delivery_tag)
    next(deliveries)


def fields(value, path=""):
    """Each field with its type."""
    if isinstance(value, dict):
        return {f"{path}:map"}.union(*(fields(inner, f"{path}.{name}") for name, inner in value.items()))
    if isinstance(value, list):
        return {f"{path}:list"}.union(*(fields(item, f"{path}[]") for item in value))
    kinds = {bool: ":bool", int: ":num", float: ":num", str: ":text"}
    return {path, path + kinds.get(type(value), "")}


def shown(address, path):
    """The fields of a document, or the metrics with the names of their labels."""
    answer = web.get(address + path, auth=("guest", "guest"))
    assert answer.ok, (path, answer.text)
    if path == "/metrics":
        samples = re.findall(r"^(\w+)(\{.*\})? ", answer.text, re.MULTILINE)
        labelled = {f"{name}/{label}" for name, labels in samples for label in re.findall(r"[{,](\w+)=", labels)}
        return labelled | {name for name, _ in samples}
    return fields(answer.json()) if "json" in answer.headers.get("content-type", "") else set()
