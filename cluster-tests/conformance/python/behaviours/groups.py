"""Ordered groups and fair queues. The first letter of a body names its group."""

from .policies import policy, unset
from .support import *

ORDERED = {"x-message-groups": "ordered"}


def send(t, queue, *bodies, **properties):
    for body in bodies:
        t.send(queue, body, headers={"JMSXGroupID": body[0]}, **properties)


def worker(t, queue, node, prefetch=0):
    channel = t.channel(node)
    channel.basic_qos(prefetch_count=prefetch)
    return t.consume(queue, channel)


def check_groups(t, queue, publish):
    """Checks that `publish` puts a1 and a2 into one ordered group, and b1 into another."""
    for body in "a1", "a2", "b1":
        publish(body)
    first = worker(t, queue, 2, prefetch=1)
    first.receives("a1")
    second = worker(t, queue, 3)
    second.receives("b1")
    first.cancel()
    first.ack()
    second.receives("b1", "a2")


@behaviour("an ordered group is with one consumer until that has acknowledged its messages", SHARED)
def by_group_id(t):
    queue = t.queue(arguments=ORDERED)
    check_groups(t, queue, lambda body: send(t, queue, body))


@once("the header group-id names a group too")
def by_plain_header(t):
    queue = t.queue(arguments=ORDERED)
    check_groups(t, queue, lambda body: t.send(queue, body, headers={"group-id": body[0]}))


@once("any header can be the group key, and an integer equals its text")
def by_header(t):
    queue = t.queue(arguments=ORDERED | {"x-group-key": "header:x-account"})
    accounts = {"a1": 7, "a2": "7", "b1": 8}
    check_groups(t, queue, lambda body: t.send(queue, body, headers={"x-account": accounts[body]}))


@once("the routing key can be the group key")
def by_routing_key(t):
    queue = t.queue(arguments=ORDERED | {"x-group-key": "routing-key"})
    exchange = t.exchange("fanout")
    t.pub.queue_bind(queue, exchange)
    check_groups(t, queue, lambda body: t.publish(exchange, body[0], body))


@once("the sender can be the group key, on whichever connection it publishes", http=True)
def by_sender(t):
    queue = t.queue(arguments=ORDERED | {"x-group-key": "sender"})
    user = t.name("user")
    put(t, f"users/{user}", {"password": RUN, "tags": ""})
    t.cleanups += [lambda: call(t, "DELETE", f"users/{user}"), t.hang_up]
    put(t, f"permissions/%2F/{user}", {"configure": "", "write": ".*", "read": ""})
    other = t.channel(1, confirms=True, credentials=pika.PlainCredentials(user, RUN))
    channels = {"a1": t.pub, "a2": t.channel(3, confirms=True), "b1": other}
    check_groups(t, queue, lambda body: t.send(queue, body, channel=channels[body]))


@once("messages without a group key go to any consumer, even with one app_id")
def without_key(t):
    queue = t.queue(arguments=ORDERED)
    t.send(queue, "1", "2", app_id="shop")
    worker(t, queue, 2, prefetch=1).receives("1")
    worker(t, queue, 3).receives("2")


@behaviour("the group of a closed channel passes on in order", SHARED)
def closed_channel(t):
    queue = t.queue(arguments=ORDERED)
    send(t, queue, "a1", "a2", "a3")
    first = worker(t, queue, 2, prefetch=2)
    first.receives("a1", "a2")
    second = worker(t, queue, 3)
    first.channel.close()
    second.receives("a1", "a2", "a3")
    expect([message.redelivered for message in second.messages], [True, True, False], "redelivered")


@once("a delayed retry holds back only its own group")
def delayed_retry(t):
    queue = t.queue(arguments=ORDERED | {"x-delayed-retry-type": "all", "x-delayed-retry-min": 600_000})
    send(t, queue, "a1", "a2", "b1")
    consumer = worker(t, queue, 2, prefetch=1)
    consumer.channel.basic_reject(consumer.wait(1)[0].tag)
    consumer.receives("a1", "b1")


@once("priorities do not reorder an ordered group")
def priorities(t):
    queue = t.queue(arguments=ORDERED)
    send(t, queue, "a1", priority=1)
    send(t, queue, "a2", priority=9)
    worker(t, queue, 2).receives("a1", "a2")


@behaviour("basic.get finds a confirmed message at once, and its channel then owns the group", SHARED)
def get(t):
    queue = t.queue(arguments=ORDERED)
    other = t.channel(3)
    send(t, queue, "a1")
    expect(t.con.basic_get(queue)[2], b"a1", "the first message")
    send(t, queue, "a2", "b1")
    expect(other.basic_get(queue)[2], b"b1", "the other channel's message")
    t.nothing(queue, other)
    expect(t.con.basic_get(queue)[2], b"a2", "the owner's message")


def await_index(t, queue):
    """Messages are indexed in order, so all are once a further one has been selected."""
    t.send(queue, "last", headers={"last": True})
    t.consume(queue, ack=True, arguments={"x-selector": "last"}).receives("last")


@behaviour("a fair queue serves its groups in turn", SHARED)
def fair(t):
    for mode in "fair", "ordered-fair":
        queue = t.queue(mode, arguments={"x-message-groups": mode})
        send(t, queue, "a1", "a2", "a3", "b1", "b2", "c1")
        await_index(t, queue)
        worker(t, queue, 3).receives("a1", "b1", "c1", "a2", "b2", "a3")


@once("consumers share a group that is only fair")
def fair_without_order(t):
    queue = t.queue(arguments={"x-message-groups": "fair"})
    send(t, queue, "a1", "a2")
    worker(t, queue, 2, prefetch=1).receives("a1")
    worker(t, queue, 3).receives("a2")


@behaviour("a policy puts a backlog into groups, and its removal frees them", SHARED, http=True)
def by_policy(t):
    queue = t.queue()
    send(t, queue, "dropped", "a1", "a2", "b1")
    # The length limit shows when the policy has reached the queue.
    policy(t, {"message-groups": "ordered", "max-length": 3})
    t.comes_to(queue, 3)
    worker(t, queue, 2, prefetch=1).receives("a1")
    second = worker(t, queue, 3)
    second.receives("b1")
    unset(t)
    second.receives("b1", "a2")


@once("an ordered group keeps its consumer when a policy adds fairness", http=True)
def fairness_added(t):
    policy(t, {"message-groups": "ordered"})
    queue = t.queue()
    send(t, queue, "a1", "dropped", "a2", "b1")
    worker(t, queue, 2, prefetch=1).receives("a1")
    policy(t, {"message-groups": "ordered-fair", "max-length": 2})
    t.comes_to(queue, 2)
    worker(t, queue, 3).receives("b1")
