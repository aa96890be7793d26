"""Confirms, returns and transactions."""

import threading

from pika.exceptions import ChannelWrongStateError

from .support import *


@behaviour("a confirm means that the message is in every queue that it was routed to")
def confirmed(t):
    exchange = t.exchange("fanout")
    queues = [t.queue(f"q{number}") for number in range(3)]
    for queue in queues:
        t.con.queue_bind(queue, exchange)
    for number in range(10):
        t.publish(exchange, "", number)
        expect([t.ready(queue) for queue in queues], [number + 1] * 3, "messages")


@once("what is routed nowhere is confirmed, and returned before that when it is mandatory")
def unroutable(t):
    t.publish("amq.direct", t.name(), "dropped")
    try:
        t.publish("amq.direct", t.name(), "back", mandatory=True, message_id="m")
    except UnroutableError as error:
        back = error.messages[0]
        expect((back.method.reply_code, back.method.reply_text, back.method.exchange, back.method.routing_key, back.body,
                back.properties.message_id), (312, "NO_ROUTE", "amq.direct", t.name(), b"back", "m"), "return")
    else:
        raise AssertionError("nothing was returned")


@behaviour("a publish to a queue that was deleted meanwhile is confirmed")
def deleted(t):
    queue = t.queue()
    t.send(queue, 1)
    t.con.queue_delete(queue)
    t.send(queue, 2)


@behaviour("a mandatory message whose queue others delete again and again comes back, or can be fetched", SHARED)
def contested(t):
    """Publisher, fetcher and deleter are on three nodes.

    The deleter's pace follows the confirms, so that a slow machine has as much of the race as a fast one: the queue is
    deleted after every 2 to 10 of the 200 confirmed messages.
    """
    exchange, queue, count = t.exchange(), t.name(), 200
    gap_min, gap_max = 2, 10
    t.queues.append(queue)
    confirmed, fetched = set(), set()
    progress, is_published = threading.Condition(), threading.Event()
    # The number of confirmed messages at the start and at each deletion.
    deleted_at = [0]

    def since_deletion():
        return len(confirmed) - deleted_at[-1]

    def declare(connection):
        while True:
            channel = connection.channel()
            try:
                channel.queue_declare(queue, **t.flags())
                channel.queue_bind(queue, exchange, "k")
                return channel.close()
            except ChannelClosedByBroker:
                pass  # it was deleted in between

    def fetch(connection):
        channel, until = connection.channel(), float("inf")
        while not (is_published.is_set() and confirmed <= fetched) and time.monotonic() < until:
            if is_published.is_set():
                until = min(until, time.monotonic() + DEADLINE_S)
            try:
                method, _, body = channel.basic_get(queue, auto_ack=True)
                if method:
                    fetched.add(int(body))
            except (ChannelClosedByBroker, ChannelWrongStateError):
                channel = connection.channel()
                declare(connection)

    def delete(connection):
        channel = connection.channel()
        while not is_published.wait(0.01):
            if since_deletion() < gap_min:
                continue
            try:
                channel.queue_delete(queue, if_empty=True)
            except (ChannelClosedByBroker, ChannelWrongStateError):
                channel = connection.channel()
                continue
            with progress:
                deleted_at.append(len(confirmed))
                progress.notify()

    publisher = t.connection(1)
    channel = publisher.channel()
    channel.confirm_delivery()
    declare(publisher)
    threads = [threading.Thread(target=work, args=(t.connection(node),)) for node, work in ((2, fetch), (3, delete))]
    for thread in threads:
        thread.start()
    try:
        while len(confirmed) < count:
            with progress:
                is_deleted = progress.wait_for(lambda: since_deletion() < gap_max, DEADLINE_S)
            expect(is_deleted, True, "the queue was emptied and deleted")
            try:
                t.publish(exchange, "k", len(confirmed), mandatory=True, channel=channel)
                confirmed.add(len(confirmed))
            except (UnroutableError, NackError):
                declare(publisher)
    finally:
        is_published.set()
    for thread in threads:
        thread.join()
    expect(sorted(confirmed - fetched), [], "confirmed, not returned, and not there")


@once("a channel cannot have confirms and transactions, whichever comes first")
def modes(t):
    channel = t.channel(1)
    channel.tx_select()
    t.refused(406, "PRECONDITION_FAILED - cannot switch from tx to confirm mode", channel.confirm_delivery)
    channel = t.channel(2)
    channel.confirm_delivery()
    t.refused(406, "PRECONDITION_FAILED - cannot switch from confirm to tx mode", channel.tx_select)


@once("commit and rollback without a transaction are refused with 406")
def no_transaction(t):
    text = "PRECONDITION_FAILED - channel is not transactional"
    t.refused(406, text, t.channel(1).tx_commit)
    t.refused(406, text, t.channel(2).tx_rollback)


@behaviour("publishes of a transaction are there after commit, all of them, and not before")
def commit(t):
    queue, other = t.queue(), t.queue("other")
    channel = t.channel(1)
    channel.tx_select()
    for number in range(3):
        t.publish("", queue, number, channel=channel)
    t.publish("", other, "o", channel=channel)
    t.pause(0.1)
    expect((t.ready(queue), t.ready(other)), (0, 0), "messages before commit")
    channel.tx_commit()
    expect((t.ready(queue), t.ready(other)), (3, 1), "messages after commit")
    expect(t.bodies(queue, 3), ["0", "1", "2"], "bodies")


@once("a transaction may hold many large messages")
def commit_large(t):
    queue = t.queue()
    channel = t.channel(1)
    channel.tx_select()
    for number in range(24):
        t.publish("", queue, number.to_bytes(4, "big") * (256 * 1024), channel=channel)
    channel.tx_commit()
    expect([t.get(queue).body[:4] for _ in range(24)], [number.to_bytes(4, "big") for number in range(24)], "messages")


@behaviour("publishes of a transaction are gone after rollback, and the next transaction is a new one")
def rollback(t):
    queue = t.queue()
    channel = t.channel(1)
    channel.tx_select()
    t.publish("", queue, "gone", channel=channel)
    channel.tx_rollback()
    t.publish("", queue, "stays", channel=channel)
    channel.tx_commit()
    channel.tx_commit()
    expect(t.bodies(queue, 1), ["stays"], "bodies")
    t.nothing(queue)


@behaviour("a transaction that is not committed ends with its channel, without effect")
def closed(t):
    queue = t.queue()
    t.send(queue, "held")
    channel = t.con.connection.channel()
    channel.tx_select()
    channel.basic_ack(t.get(queue, ack=False, channel=channel).tag)
    t.publish("", queue, "gone", channel=channel)
    channel.close()
    expect(t.bodies(queue, 1), ["held"], "bodies")
    t.nothing(queue)


@behaviour("acks of a transaction count from commit on, and rollback takes them back without requeue")
def acks(t):
    queue = t.queue()
    t.send(queue, 1, 2)
    channel = t.con.connection.channel()
    channel.tx_select()
    first, second = t.get(queue, ack=False, channel=channel), t.get(queue, ack=False, channel=channel)
    channel.basic_ack(first.tag)
    channel.tx_rollback()
    t.nothing(queue)
    # What was acknowledged and rolled back is still held, and can be acknowledged.
    channel.basic_ack(first.tag)
    channel.basic_nack(second.tag, requeue=True)
    t.nothing(queue)
    channel.tx_commit()
    expect(t.bodies(queue, 1), ["2"], "bodies")
    channel.close()
    t.nothing(queue)


@behaviour("a rejected message of a transaction becomes a dead letter with commit")
def reject(t):
    dead = t.queue("dead")
    queue = t.queue("q", {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead})
    t.send(queue, 1)
    channel = t.con.connection.channel()
    channel.tx_select()
    channel.basic_reject(t.get(queue, ack=False, channel=channel).tag, requeue=False)
    t.pause(0.1)
    t.nothing(dead)
    channel.tx_commit()
    expect(t.bodies(dead, 1), ["1"], "bodies")


@once("mandatory publishes of a transaction are returned with commit")
def transaction_returns(t):
    channel = t.channel(1)
    returned = []
    channel.add_on_return_callback(lambda _c, method, _p, body: returned.append((method.reply_code, body)))
    channel.tx_select()
    t.publish("", t.name("missing"), "back", mandatory=True, channel=channel)
    channel.connection.process_data_events(time_limit=0.1)
    expect(returned, [], "returns before commit")
    channel.tx_commit()
    t.until(lambda: returned, "a return", channel.connection)
    expect(returned, [(312, b"back")], "returns")
