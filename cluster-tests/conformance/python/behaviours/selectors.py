"""Selectors as arguments of consumers."""

from .support import *


def send(t, queue, *numbers):
    for number in numbers:
        t.send(queue, number, headers={"n": number}, correlation_id=f"id-{number}")


def select(t, queue, selector, name="x-selector", **more):
    return t.consume(queue, arguments={name: selector}, **more)


@behaviour("selectors take old and new messages, and basic.get finds the others in order")
def old_and_new(t):
    queue = t.queue()
    send(t, queue, 1, 2, 10)
    by_id = select(t, queue, "JMSCorrelationID IN ('id-2', 'id-4')")
    by_range = select(t, queue, "n >= 10")
    send(t, queue, 3, 4, 11)
    by_id.receives("2", "4")
    by_range.receives("10", "11")
    rest = [Message(*t.con.basic_get(queue)) for _ in range(2)]
    expect([(message.body, message.redelivered) for message in rest], [(b"1", False), (b"3", False)], "the others")
    t.nothing(queue)


@once("a selector has the argument names of other brokers too, and an empty one matches everything")
def names(t):
    queue = t.queue()
    send(t, queue, 1, 2, 3)
    select(t, queue, "n = 3", "x-filter-jms-selector").receives("3")
    select(t, queue, "n = 2", "x-jms-selector").receives("2")
    select(t, queue, "", "x-filter-jms-selector").receives("1")


@behaviour("a requeued message reaches a selector that came while it was unacknowledged")
def requeued(t):
    queue = t.queue()
    send(t, queue, 1, 0, 2)
    held = t.get(queue, ack=False)
    consumer = select(t, queue, "n > 0")
    consumer.receives("2")
    t.con.basic_reject(held.tag)
    consumer.receives("2", "1")


@once("a selector sees JMSXGroupID, the type, and headers that begin with x-")
def converted_fields(t):
    queue = t.queue()
    t.send(queue, "other")
    t.send(queue, "wanted", type="order", headers={"JMSXGroupID": "a", "x-tenant": "b"})
    select(t, queue, """JMSXGroupID = 'a' AND "x-tenant" = 'b' AND "x-basic-type" = 'order'""").receives("wanted")


@once("a selector filters a stream")
def stream(t):
    queue = t.queue(arguments={"x-queue-type": "stream"})
    send(t, queue, 1, 2)
    t.con.basic_qos(prefetch_count=1)
    t.consume(queue, arguments={"x-selector": "n = 2", "x-stream-offset": "first"}).receives("2")


@once("an invalid selector is refused with 406")
def invalid(t):
    queue = t.queue()
    for selector in "n = ", 7:
        t.refused(406, "PRECONDITION_FAILED - invalid arg 'x-selector'...", select, t, queue, selector)


@once("a queue takes 128 different selectors, and equalities on one property count as one", TRANSIENT)
def limit(t):
    queue = t.queue()
    for number in range(127):
        select(t, queue, f"n > {number}")
    for number in range(3):
        select(t, queue, f"n = {number}")
    t.refused(406, "PRECONDITION_FAILED - the consumers of...", select, t, queue, "n < 0")
