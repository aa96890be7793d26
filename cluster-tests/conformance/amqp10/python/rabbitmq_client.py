"""RabbitMQ's AMQP 1.0 client for Python, which checks the broker's product and version."""

from collections import deque
from collections.abc import Callable
from typing import Any

import rabbitmq_amqp_python_client as amqp
from rabbitmq_amqp_python_client.qpid.proton.utils import SendException

from cases import TIMEOUT_S, Trial, case, refused, run_and_exit, same
from harness import until

Settle = Callable[[Any, Any], None]


class Inbox(amqp.AMQPMessagingHandler):
    """A consumer. It settles its first deliveries with the given functions, and accepts the others."""

    def __init__(self, connection: Any, queue: str | None, options: Any = None, *settlements: Settle) -> None:
        super().__init__()
        self.messages: deque[Any] = deque()
        self.settlements = deque(settlements)
        self.connection = connection
        address = queue and amqp.AddressHelper.queue_address(queue)
        self.consumer = connection.consumer(address, message_handler=self, consumer_options=options)

    def on_amqp_message(self, event: Any) -> None:
        self.messages.append(event.message)
        if self.settlements:
            self.settlements.popleft()(self.delivery_context, event)
        elif not event.delivery.settled:
            self.delivery_context.accept(event)

    def expect(self, *texts: str) -> Any:
        """Checks that these texts arrive next, and returns the last message."""
        for text in texts:
            # The public Consumer.run has no timeout, and cannot continue after it was stopped.
            self.connection._conn.wait(lambda: self.messages, timeout=TIMEOUT_S, msg=f"waiting for {text}")
            message = self.messages.popleft()
            same(text, amqp.Converter.bytes_to_string(message.body))
        return message


def connect(trial: Trial, node: int) -> Any:
    environment = amqp.Environment(trial.uri(node) + "/")
    trial.callback(environment.close)
    connection = environment.connection()
    connection.dial()
    return connection


def declare(trial: Trial, connection: Any, **arguments: Any) -> str:
    name = trial.name()
    connection.management().declare_queue(amqp.QuorumQueueSpecification(name, **arguments))
    return name


def send(connection: Any, queue: str, *texts: str, **fields: Any) -> None:
    publisher = connection.publisher(amqp.AddressHelper.queue_address(queue))
    for text in texts:
        same(amqp.OutcomeState.ACCEPTED, publisher.publish(amqp.Message(body=text.encode(), **fields)).remote_state)
    publisher.close()


@case("a queue is declared, counted, purged and deleted")
def queues(trial: Trial) -> None:
    connection = connect(trial, 1)
    management, queue = connection.management(), declare(trial, connection, max_len=10)
    info = management.queue_info(queue)
    same((amqp.QueueType.quorum, True, 10), (info.queue_type, info.is_durable, info.arguments["x-max-length"]))
    send(connection, queue, "a", "b", "c")
    until(lambda: management.queue_info(queue).message_count == 3, "three messages are counted")
    same(3, management.purge_queue(queue))
    with refused(amqp.ValidationCodeException, "ErrPreconditionFailed"):
        management.declare_queue(amqp.QuorumQueueSpecification(queue, max_len=11))
    management.delete_queue(queue)
    with refused(amqp.ValidationCodeException, "404"):
        management.queue_info(queue)


@case("bindings between exchanges and to a queue route until one is removed")
def bindings(trial: Trial) -> None:
    connection = connect(trial, 1)
    management, queue = connection.management(), declare(trial, connection)
    outer, inner = trial.name("exchanges/%2F"), trial.name("exchanges/%2F")
    management.declare_exchange(amqp.ExchangeSpecification(outer, exchange_type=amqp.ExchangeType.topic))
    management.declare_exchange(amqp.ExchangeSpecification(inner, exchange_type=amqp.ExchangeType.fanout))
    management.bind(amqp.ExchangeToExchangeBindingSpecification(outer, inner, "orders.#"))
    binding = management.bind(amqp.ExchangeToQueueBindingSpecification(inner, queue, "any"))
    publisher = connection.publisher(amqp.AddressHelper.exchange_address(outer, "orders.new"))
    publisher.publish(amqp.Message(body=b"routed"))
    same("orders.new", Inbox(connect(trial, 2), queue).expect("routed").annotations["x-routing-key"])
    management.unbind(binding)
    with refused(SendException, "RELEASED"):
        publisher.publish(amqp.Message(body=b"unroutable"))


@case("200 messages arrive in order on another node")
def order(trial: Trial) -> None:
    connection, texts = connect(trial, 1), [str(number) for number in range(200)]
    queue = declare(trial, connection)
    send(connection, queue, *texts)
    Inbox(connect(trial, 2), queue).expect(*texts)


@case("a publisher without an address uses that of each message")
def anonymous(trial: Trial) -> None:
    connection = connect(trial, 1)
    publisher = connection.publisher()
    for queue in [declare(trial, connection), declare(trial, connection)]:
        address = amqp.AddressHelper.queue_address(queue)
        publisher.publish(amqp.AddressHelper.message_to_address_helper(amqp.Message(body=queue.encode()), address))
        Inbox(connection, queue).expect(queue)


@case("a full queue rejects a message")
def full(trial: Trial) -> None:
    connection, queue = connect(trial, 1), trial.name()
    specification = amqp.ClassicQueueSpecification(queue, max_len=1, overflow_behaviour="reject-publish")
    connection.management().declare_queue(specification)
    send(connection, queue, "fits")
    with refused(amqp.AmqpMessageRejectedException):
        send(connection, queue, "too many")


@case("requeue and discard add annotations, also to the dead letter")
def annotations(trial: Trial) -> None:
    connection = connect(trial, 1)
    dead = declare(trial, connection)
    queue = declare(trial, connection, dead_letter_exchange="", dead_letter_routing_key=dead)
    send(connection, queue, "a")
    receiving = connect(trial, 2)
    inbox = Inbox(
        receiving,
        queue,
        None,
        lambda context, event: context.requeue_with_annotations(event, {amqp.symbol("x-opt-attempt"): 1}),
        lambda context, event: context.discard_with_annotations(event, {amqp.symbol("x-opt-reason"): "invalid"}),
    )
    same(1, inbox.expect("a", "a").annotations["x-opt-attempt"])
    letter = Inbox(receiving, dead).expect("a").annotations
    same(("invalid", queue), (letter["x-opt-reason"], letter["x-first-death-queue"]))


@case("a stream is read from an offset and through filters")
def streams(trial: Trial) -> None:
    connection, stream = connect(trial, 1), trial.name()
    connection.management().declare_queue(amqp.StreamSpecification(stream))
    for number in range(6):
        bloom = {amqp.symbol("x-stream-filter-value"): f"v{number // 3}"}
        subject = "odd" if number % 2 else "even"
        fields = {"subject": subject, "application_properties": {"number": number}, "annotations": bloom}
        send(connection, stream, str(number), **fields)
    inbox = Inbox(connect(trial, 2), stream, amqp.StreamConsumerOptions(4))
    same(5, inbox.expect("4", "5").annotations["x-stream-offset"])
    for filters, texts in [
        (amqp.StreamFilterOptions(values=["v1"]), "345"),
        (amqp.StreamFilterOptions(message_properties=amqp.MessageProperties(subject="odd")), "135"),
        (amqp.StreamFilterOptions(application_properties={"number": 2}), "2"),
        (amqp.StreamFilterOptions(sql="properties.subject = 'even' AND number > 0"), "24"),
    ]:
        options = amqp.StreamConsumerOptions(amqp.OffsetSpecification.first, filters)
        Inbox(connect(trial, 3), stream, options).expect(*texts)


@case("direct reply-to receives a reply from another node")
def reply_to(trial: Trial) -> None:
    client, server = connect(trial, 1), connect(trial, 2)
    requests = declare(trial, server)
    replies = Inbox(client, None, amqp.ConsumerOptions(amqp.ConsumerSettleStrategy.DirectReplyTo))
    assert replies.consumer.address.startswith("/queues/amq.rabbitmq.reply-to."), replies.consumer.address
    send(client, requests, "ping", id="request-1", reply_to=replies.consumer.address)
    request = Inbox(server, requests).expect("ping")
    server.publisher().publish(amqp.Message(body=b"pong", address=request.reply_to, correlation_id=request.id))
    same("request-1", replies.expect("pong").correlation_id)


if __name__ == "__main__":
    run_and_exit()
