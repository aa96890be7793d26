"""Qpid Proton for Python, with explicit credit and settlement. Senders and receivers use different nodes."""

import os
import uuid
from collections import deque
from typing import Any

import proton
from proton import Delivery, Described, Link, Message, symbol
from proton.handlers import MessagingHandler
from proton.reactor import LinkOption
from proton.utils import BlockingConnection, LinkDetached

from cases import TIMEOUT_S, Trial, case, refused, run_and_exit, same
from harness import until


class Inbox(MessagingHandler):
    """A receiver that neither renews its credit nor settles by itself."""

    def __init__(self, connection: Any, address: str | None, credit: int = 100, **link: Any) -> None:
        super().__init__(prefetch=0, auto_accept=False)
        self.connection = connection
        self.deliveries: deque[tuple[Any, Any]] = deque()
        self.receiver = connection.create_receiver(address, credit=0, handler=self, name=str(uuid.uuid4()), **link)
        self.link = self.receiver.link
        self.link.flow(credit)

    def on_message(self, event: Any) -> None:
        self.deliveries.append((event.message, event.delivery))

    def on_link_error(self, event: Any) -> None:
        """Keeps the connection open, which the base class would close."""

    def take(self) -> tuple[Any, Any]:
        self.connection.wait(lambda: self.deliveries, msg="waiting for a message")
        return self.deliveries.popleft()

    def expect(self, body: object) -> tuple[Any, Any]:
        message, delivery = self.take()
        same(body, message.body)
        return message, delivery

    def accept(self, *bodies: object) -> None:
        for body in bodies:
            settle(self.expect(body)[1], Delivery.ACCEPTED)

    def drain(self, credit: int) -> None:
        self.link.drain(credit)
        self.connection.wait(lambda: not self.link.draining(), msg="waiting for the end of a drain")
        self.link.drain_mode = False


class SettleSecond(LinkOption):
    def apply(self, link: Any) -> None:
        link.snd_settle_mode, link.rcv_settle_mode = Link.SND_UNSETTLED, Link.RCV_SECOND


class SourceFilter(LinkOption):
    def __init__(self, descriptor: str, value: object) -> None:
        self.filters = {symbol(descriptor): Described(symbol(descriptor), value)}

    def apply(self, link: Any) -> None:
        link.source.filter.put_dict(self.filters)


class Coordinator(LinkOption):
    def apply(self, link: Any) -> None:
        link.target.type = proton.Terminus.COORDINATOR
        link.target.capabilities.put_object(symbol("amqp:local-transactions"))


def connect(trial: Trial, node: int, uri: str | None = None, **options: Any) -> Any:
    connection = BlockingConnection(uri or trial.uri(node), timeout=TIMEOUT_S, allowed_mechs="PLAIN", **options)
    trial.callback(connection.close)
    return connection


def sender(connection: Any, address: str | None, **link: Any) -> Any:
    return connection.create_sender(address, name=str(uuid.uuid4()), **link)


def send(connection: Any, address: str, *bodies: object) -> None:
    link = sender(connection, address)
    for body in bodies:
        same(Delivery.ACCEPTED, link.send(Message(body=body, durable=True)).remote_state)
    link.close()


def settle(delivery: Any, outcome: Any) -> None:
    delivery.update(outcome)
    delivery.settle()


def new_queue(trial: Trial, queue_type: str = "quorum", arguments: dict[str, Any] | None = None) -> str:
    return f"/queues/{trial.declare(queue_type, arguments)}"


def expect_contents(trial: Trial, queue: str, *bodies: object) -> None:
    """Checks that the queue has exactly these bodies: a message that is sent now must follow them."""
    connection = connect(trial, 3)
    send(connection, queue, "last")
    Inbox(connection, queue).accept(*bodies, "last")


@case("properties, annotations and a body of many types are delivered unchanged")
def types(trial: Trial) -> None:
    queue = new_queue(trial)
    simple = [None, True, proton.ubyte(1), proton.short(-2), proton.uint(3), proton.ulong(2**63), -(2**40), 0.25]
    simple += [proton.char("q"), proton.timestamp(1_700_000_000_123), uuid.uuid4(), "grüß", symbol("s")]
    fields = {"id": uuid.uuid4(), "correlation_id": 7, "subject": "s", "reply_to": "r", "content_type": "a/b"}
    fields |= {"group_id": "g", "group_sequence": 3, "reply_to_group_id": "h", "priority": 6, "durable": True}
    fields["properties"] = {f"p{index}": value for index, value in enumerate(simple)}
    fields["body"] = {"list": simple, "described": Described(symbol("example:point"), [1, 2])}
    sent = Message(annotations={symbol("x-note"): "kept"}, **fields)
    sender(connect(trial, 1), queue).send(sent)
    got, _ = Inbox(connect(trial, 2), queue).take()
    for field in fields:
        same(repr(getattr(sent, field)), repr(getattr(got, field)))
    same("kept", got.annotations["x-note"])


@case("a large message is split into the client's frames")
def large(trial: Trial) -> None:
    queue, body = new_queue(trial), os.urandom(500_000).hex()
    send(connect(trial, 1), queue, body)
    connection = connect(trial, 2, max_frame_size=1024)
    same(1024, connection.conn.transport.max_frame_size)
    Inbox(connection, queue).accept(body)


@case("a receiver gets exactly its credit, and a drain ends when the queue is empty")
def credit(trial: Trial) -> None:
    queue = new_queue(trial)
    send(connect(trial, 1), queue, *range(5))
    inbox = Inbox(connect(trial, 2), queue, credit=2)
    inbox.accept(0, 1)
    Inbox(connect(trial, 3), queue, credit=1).expect(2)
    inbox.drain(10)
    inbox.accept(3, 4)
    same((0, 0), (inbox.link.credit, len(inbox.deliveries)))


@case("released keeps the delivery count, modified raises it, and rejected dead-letters")
def outcomes(trial: Trial) -> None:
    dead = trial.declare()
    queue = new_queue(trial, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead})
    send(connect(trial, 1), queue, "a")
    connection = connect(trial, 2)
    inbox, letters = Inbox(connection, queue), Inbox(connection, f"/queues/{dead}")
    message, delivery = inbox.expect("a")
    same((True, 0), (message.first_acquirer, message.delivery_count))
    settle(delivery, Delivery.RELEASED)
    message, delivery = inbox.expect("a")
    same((False, 0), (message.first_acquirer, message.delivery_count))
    delivery.local.failed = True
    settle(delivery, Delivery.MODIFIED)
    message, delivery = inbox.expect("a")
    same(1, message.delivery_count)
    settle(delivery, Delivery.REJECTED)
    [death] = letters.expect("a")[0].annotations["x-opt-deaths"].elements
    same((queue, "rejected", 1), (f"/queues/{death['queue']}", death["reason"], death["count"]))


@case("a message expires after the ttl in its header")
def ttl(trial: Trial) -> None:
    dead = trial.declare()
    queue = new_queue(trial, arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": dead})
    sender(connect(trial, 1), queue).send(Message(body="a", ttl=0.05))
    message, _ = Inbox(connect(trial, 2), f"/queues/{dead}").expect("a")
    same("expired", message.annotations["x-first-death-reason"])


@case("a closed link returns its unsettled messages")
def detach(trial: Trial) -> None:
    queue = new_queue(trial)
    send(connect(trial, 1), queue, "a", "b")
    inbox = Inbox(connect(trial, 2), queue)
    inbox.accept("a")
    inbox.expect("b")
    inbox.receiver.close()
    Inbox(connect(trial, 3), queue).accept("b")


@case("in receiver mode second, the broker settles after the outcome")
def second(trial: Trial) -> None:
    queue = new_queue(trial)
    send(connect(trial, 1), queue, "a")
    connection = connect(trial, 2)
    inbox = Inbox(connection, queue, options=SettleSecond())
    same(Link.RCV_SECOND, inbox.link.remote_rcv_settle_mode)
    _, delivery = inbox.expect("a")
    same(False, delivery.settled)
    delivery.update(Delivery.ACCEPTED)
    connection.wait(lambda: delivery.settled, msg="waiting for the broker's settlement")
    delivery.settle()
    connection.close()
    expect_contents(trial, queue)


@case("an anonymous sender routes by the message's address")
def anonymous(trial: Trial) -> None:
    queue = new_queue(trial)
    link = sender(connect(trial, 1), None)
    for address, outcome in [
        ("/queues/amqp10-missing", Delivery.RELEASED),
        ("/exchanges/amqp10-missing/key", Delivery.REJECTED),
        (None, Delivery.REJECTED),
        (queue, Delivery.ACCEPTED),
    ]:
        same(outcome, link.send(Message(address=address, body=str(address)), error_states=[]).remote_state)
    expect_contents(trial, queue, queue)


@case("addresses of the first format reach topics and queues")
def first_format(trial: Trial) -> None:
    key, name = uuid.uuid4().hex, trial.name()
    sending, receiving = connect(trial, 1), connect(trial, 2)
    inbox = Inbox(receiving, f"/topic/{key}.*")
    send(sending, f"/topic/{key}.a", "by address")
    sender(sending, "/exchange/amq.topic").send(Message(subject=f"{key}.b", body="by subject"))
    inbox.accept("by address", "by subject")
    send(sending, f"/queue/{name}", "declared")
    send(sending, name, "bare")
    Inbox(receiving, f"/amq/queue/{name}").accept("declared", "bare")


@case("a dynamic receiver has a queue that is deleted with its link")
def dynamic(trial: Trial) -> None:
    inbox = Inbox(connect(trial, 1), None, dynamic=True)
    address = inbox.link.remote_source.address
    send(connect(trial, 2), address, "reply")
    inbox.accept("reply")
    path = address.replace("/queues/", "queues/%2F/")
    same(True, trial.request("GET", path)["exclusive"])
    inbox.receiver.close()
    until(lambda: trial.request("GET", path) is None, "the queue is deleted")


@case("an unknown or invalid filter refuses the link")
def filters(trial: Trial) -> None:
    connection, queue, stream = connect(trial, 1), new_queue(trial), new_queue(trial, "stream")
    for address, option in [
        (stream, SourceFilter("example:unknown-filter", "a")),
        (stream, SourceFilter("amqp:sql-filter", "a = ")),
        (queue, SourceFilter("amqp:sql-filter", "a = 1")),
    ]:
        with refused(LinkDetached, "amqp:"):
            Inbox(connection, address, options=option)
    send(connection, queue, "the session continues")


@case("a missing right refuses the link, and the session continues")
def rights(trial: Trial) -> None:
    user, allowed, denied = trial.name("users"), trial.declare(), new_queue(trial)
    trial.request("PUT", f"users/{user}", {"password": "secret", "tags": ""})
    trial.request("PUT", f"permissions/%2F/{user}", {"configure": "", "write": "", "read": f"^{allowed}$"})
    send(connect(trial, 1), f"/queues/{allowed}", "a")
    connection = connect(trial, 1, f"amqp://{user}:secret@{trial.uri(1).rpartition('@')[2]}")
    with refused(LinkDetached, "amqp:unauthorized-access"):
        Inbox(connection, denied)
    with refused(LinkDetached, "amqp:unauthorized-access"):
        send(connection, denied, "b")
    Inbox(connection, f"/queues/{allowed}").accept("a")


@case("a distributed transaction is refused, and a local one is declared")
def distributed(trial: Trial) -> None:
    connection = connect(trial, 1)

    def declare(global_id: object) -> Any:
        body = Described(symbol("amqp:declare:list"), [global_id])
        return sender(connection, None, options=Coordinator()).send(Message(body=body), error_states=[])

    declared = 0x33
    same(declared, declare(None).remote.type)
    try:
        delivery = declare(Described(symbol("amqp:xid:list"), [1, b"global", b"branch"]))
    except LinkDetached as error:
        same("amqp:not-implemented", error.condition)
    else:
        same(Delivery.REJECTED, delivery.remote_state)
        same("amqp:not-implemented", delivery.remote.condition.name)


@case("the broker sends empty frames to a client with an idle timeout")
def idle(trial: Trial) -> None:
    connection = connect(trial, 1, heartbeat=4)
    transport = connection.conn.transport
    before = transport.frames_input
    connection.wait(lambda: transport.frames_input >= before + 2, msg="waiting for two empty frames")
    send(connection, new_queue(trial), "still open")


if __name__ == "__main__":
    run_and_exit()
