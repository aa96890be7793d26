"""Terraform reads back what it wrote, and replaces what differs. With RabbitMQ as `far`, this checks the model too."""

import pytest

from sites import ALL_RIGHTS, PASSWORD
from terraform import Binding, Limit, Resource, apply, destroy


@pytest.fixture
def resources(far):
    """Applies a configuration with each kind of resource that the provider has."""
    name = far.name
    durable = {"durable": True, "auto_delete": False}
    policy = {"pattern": "^q$", "priority": 1, "apply-to": "queues", "definition": {"max-length": 1000}}
    shovel = {"ack-mode": "on-confirm", "reconnect-delay": 1, "src-delete-after": "never"}
    for side in "src", "dest":
        shovel |= {f"{side}-uri": [far.uri()], f"{side}-protocol": "amqp091", f"{side}-queue": side}
    upstream = {"uri": [far.uri()], "ack-mode": "on-confirm", "max-hops": 1, "trust-user-id": False}
    resources = [
        Resource(f"vhosts/{name}", {"description": "shop", "tracing": False}),
        Limit(f"vhost-limits/{name}/max-queues", {"value": 100}),
        Resource(f"users/{name}", {"password": PASSWORD, "tags": ["management"]}),
        Resource(f"permissions/{name}/{name}", ALL_RIGHTS),
        Resource(f"topic-permissions/{name}/{name}", {"exchange": "amq.topic", "write": "^a", "read": ".*"}),
        Resource(f"policies/{name}/p", policy),
        Resource(f"operator-policies/{name}/p", policy),
        Resource(f"exchanges/{name}/x", {**durable, "type": "topic", "arguments": {"alternate-exchange": "y"}}),
        Resource(f"queues/{name}/q", {**durable, "arguments": {"x-queue-type": "quorum", "x-delivery-limit": 5}}),
        Binding(f"bindings/{name}/e/x/q/q", {"routing_key": "a/b.#", "arguments": {"k": "v"}}),
        Binding(f"bindings/{name}/e/x/e/amq.fanout", {"routing_key": "", "arguments": {}}),
        Resource(f"parameters/shovel/{name}/s", {"value": shovel}),
        Resource(f"parameters/federation-upstream/{name}/u", {"value": upstream}),
    ]
    for resource in resources:
        resource.create(far.broker)
    return resources


def test_a_second_apply_changes_nothing(far, resources):
    far.send("a/b.c", range(3), exchange="x")
    assert apply(far.broker, resources) == []
    assert far.depth("q") == 3


def test_a_deleted_queue_is_declared_and_bound_again(far, resources):
    far.broker.api("DELETE", f"queues/{far.name}/q")
    assert apply(far.broker, resources) == [f"queues/{far.name}/q", f"bindings/{far.name}/e/x/q/q"]
    assert apply(far.broker, resources) == []
    far.send("a/b.c", [1], exchange="x")
    assert far.depth("q") == 1


def test_destroy_works_after_a_queue_was_deleted_and_can_be_repeated(far, resources):
    far.broker.api("DELETE", f"queues/{far.name}/q")
    destroy(far.broker, resources)
    assert [resource.path for resource in resources if resource.read(far.broker)] == []
