// RabbitMQ's AMQP 1.0 client for Java, which checks the broker's version and declares through /management.

import com.google.gson.JsonParser;
import com.rabbitmq.client.amqp.*;
import com.rabbitmq.client.amqp.ConsumerBuilder.StreamOffsetSpecification;
import com.rabbitmq.client.amqp.Management.QueueType;
import com.rabbitmq.client.amqp.Publisher.Status;
import com.rabbitmq.client.amqp.impl.AmqpEnvironmentBuilder;
import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;

public class Main {
    private static final Environment ENVIRONMENT = new AmqpEnvironmentBuilder().build();

    /** A consumer and its deliveries. */
    private static final class Inbox {
        private final BlockingQueue<Map.Entry<Message, Consumer.Context>> deliveries = new LinkedBlockingQueue<>();
        final Consumer consumer;
        Message message;

        Inbox(ConsumerBuilder builder) {
            consumer = builder.messageHandler((context, got) -> deliveries.add(Map.entry(got, context))).build();
        }

        /** Checks the next message's text, and leaves its settlement to the caller. */
        Consumer.Context next(String text) throws InterruptedException {
            var delivery = Cases.next(deliveries);
            message = delivery.getKey();
            Cases.same(text, text(message));
            return delivery.getValue();
        }

        void accept(String... texts) throws InterruptedException {
            for (String text : texts) {
                next(text).accept();
            }
        }
    }

    public static void main(String[] args) throws InterruptedException {
        Cases cases = new Cases();
        cases.add("a queue is declared, counted, purged and deleted", Main::queues);
        cases.add("a declaration with other arguments is refused, and management continues", Main::conflict);
        cases.add("a binding routes until it is removed, and an unroutable message is released", Main::bindings);
        cases.add("a full queue rejects a message", Main::full);
        cases.add("1,000 messages arrive in order and are accepted in batches", Main::batches);
        cases.add("requeue and discard add annotations, also to the dead letter", Main::annotations);
        cases.add("a paused consumer gets nothing until it resumes", Main::pause);
        cases.add("the consumer with the higher priority gets the messages", Main::priority);
        cases.add("the next single active consumer takes over", Main::singleActive);
        cases.add("a stream is read from an offset and through filters", Main::streams);
        cases.add("a requester gets its replies from a responder on another node", Main::requests);
        cases.add("a consumer is closed when its queue is deleted", Main::deleted);
        cases.add("a closed connection recovers with its exclusive queue and consumer", Main::recovery);
        cases.runAndExit(args);
    }

    private static ConnectionBuilder builder(Trial trial, int node) {
        return ENVIRONMENT.connectionBuilder().uri(trial.node(node).toString());
    }

    private static Connection connect(Trial trial, int node) {
        return trial.closeLater(builder(trial, node).build());
    }

    private static Management.QueueSpecification quorum(Trial trial, Connection connection) {
        return connection.management().queue(trial.queueName()).type(QueueType.QUORUM);
    }

    private static ConsumerBuilder consumer(Connection connection, String queue) {
        return connection.consumerBuilder().queue(queue);
    }

    private static String text(Message message) {
        return new String(message.body(), StandardCharsets.UTF_8);
    }

    private static byte[] bytes(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    private static Status publish(Publisher publisher, Message message) throws InterruptedException {
        var outcome = new LinkedBlockingQueue<Status>();
        publisher.publish(message, context -> outcome.add(context.status()));
        return Cases.next(outcome);
    }

    private static void send(Connection connection, String queue, String... texts) throws InterruptedException {
        var outcomes = new LinkedBlockingQueue<Status>();
        try (Publisher publisher = connection.publisherBuilder().queue(queue).build()) {
            for (String text : texts) {
                publisher.publish(publisher.message(bytes(text)), context -> outcomes.add(context.status()));
            }
            for (int count = 0; count < texts.length; count++) {
                Cases.same(Status.ACCEPTED, Cases.next(outcomes));
            }
        }
    }

    private static void queues(Trial trial) throws Exception {
        Connection connection = connect(trial, 1);
        Management management = connection.management();
        Management.QueueInfo info = quorum(trial, connection).maxLength(10).declare();
        String queue = info.name();
        Cases.same(List.of(QueueType.QUORUM, true, 10L),
                List.of(info.type(), info.durable(), info.arguments().get("x-max-length")));
        Cases.check(info.members().contains(info.leader()), info.leader() + " is not in " + info.members());
        send(connection, queue, "a", "b", "c");
        Cases.await("three messages are counted", () -> management.queueInfo(queue).messageCount() == 3);
        Cases.same(3L, management.queuePurge(queue).messageCount());
        management.queueDelete(queue);
        Cases.refused(AmqpException.AmqpEntityDoesNotExistException.class, () -> management.queueInfo(queue));
    }

    private static void conflict(Trial trial) throws Exception {
        Connection connection = connect(trial, 1);
        Management management = connection.management();
        String queue = quorum(trial, connection).maxLength(10).declare().name();
        Cases.mentions("409", Cases.refused(AmqpException.class, () -> {
            management.queue(queue).type(QueueType.QUORUM).maxLength(11).declare();
        }));
        Cases.same(10L, management.queueInfo(queue).arguments().get("x-max-length"));
    }

    private static void bindings(Trial trial) throws Exception {
        Connection connection = connect(trial, 1);
        Management management = connection.management();
        String exchange = trial.exchangeName(), queue = quorum(trial, connection).declare().name();
        String key = "a key/with;odd=signs";
        Map<String, Object> arguments = Map.of("note", "kept");
        management.exchange(exchange).type(Management.ExchangeType.DIRECT).declare();
        management.binding().sourceExchange(exchange).destinationQueue(queue).key(key).arguments(arguments).bind();
        Publisher publisher = connection.publisherBuilder().exchange(exchange).key(key).build();
        Cases.same(Status.ACCEPTED, publish(publisher, publisher.message(bytes("routed"))));
        Inbox inbox = new Inbox(consumer(connect(trial, 2), queue));
        inbox.accept("routed");
        Cases.same(exchange, inbox.message.annotation("x-exchange"));
        Cases.same(key, inbox.message.annotation("x-routing-key"));
        management.unbind().sourceExchange(exchange).destinationQueue(queue).key(key).arguments(arguments).unbind();
        Cases.same(Status.RELEASED, publish(publisher, publisher.message(bytes("unroutable"))));
    }

    private static void full(Trial trial) throws Exception {
        Connection connection = connect(trial, 1);
        var specification = connection.management().queue(trial.queueName()).type(QueueType.CLASSIC).maxLength(1);
        String queue = specification.overflowStrategy(Management.OverflowStrategy.REJECT_PUBLISH).declare().name();
        Publisher publisher = connection.publisherBuilder().queue(queue).build();
        Cases.same(Status.ACCEPTED, publish(publisher, publisher.message(bytes("fits"))));
        Cases.same(Status.REJECTED, publish(publisher, publisher.message(bytes("too many"))));
    }

    private static void batches(Trial trial) throws Exception {
        Connection connection = connect(trial, 1);
        String queue = quorum(trial, connection).declare().name();
        send(connection, queue, Cases.numbers(1000));
        try (Connection receiving = connect(trial, 2)) {
            Inbox inbox = new Inbox(consumer(receiving, queue));
            Consumer.BatchContext batch = null;
            for (String text : Cases.numbers(1000)) {
                Consumer.Context context = inbox.next(text);
                batch = batch == null ? context.batch(50) : batch;
                batch.add(context);
                if (batch.size() == 50) {
                    batch.accept();
                    batch = null;
                }
            }
        }
        send(connection, queue, "last");
        new Inbox(consumer(connection, queue)).accept("last");
    }

    private static void annotations(Trial trial) throws Exception {
        Connection connection = connect(trial, 1);
        String dead = quorum(trial, connection).declare().name();
        String queue = quorum(trial, connection).deadLetterExchange("").deadLetterRoutingKey(dead).declare().name();
        send(connection, queue, "a");
        Inbox inbox = new Inbox(consumer(connect(trial, 2), queue));
        inbox.next("a").requeue(Map.of("x-opt-attempt", "first"));
        Consumer.Context again = inbox.next("a");
        Cases.same("first", inbox.message.annotation("x-opt-attempt"));
        again.discard(Map.of("x-opt-reason", "invalid"));
        Inbox letters = new Inbox(consumer(connection, dead));
        letters.accept("a");
        Cases.same("first", letters.message.annotation("x-opt-attempt"));
        Cases.same("invalid", letters.message.annotation("x-opt-reason"));
        Cases.same(queue, letters.message.annotation("x-first-death-queue"));
    }

    private static void pause(Trial trial) throws Exception {
        Connection connection = connect(trial, 1);
        String queue = quorum(trial, connection).declare().name();
        Inbox paused = new Inbox(consumer(connect(trial, 2), queue));
        paused.consumer.pause();
        send(connection, queue, "a", "b");
        Inbox other = new Inbox(consumer(connection, queue));
        other.accept("a", "b");
        other.consumer.close();
        paused.consumer.unpause();
        send(connection, queue, "c");
        paused.accept("c");
    }

    private static void priority(Trial trial) throws Exception {
        Connection connection = connect(trial, 1);
        String queue = quorum(trial, connection).declare().name();
        Inbox high = new Inbox(consumer(connection, queue).priority(5));
        // A first delivery shows that the queue has this consumer's credit.
        send(connection, queue, "first");
        high.accept("first");
        Inbox low = new Inbox(consumer(connection, queue).priority(1));
        send(connection, queue, Cases.numbers(10));
        high.accept(Cases.numbers(10));
        high.consumer.close();
        send(connection, queue, "last");
        low.accept("last");
    }

    private static void singleActive(Trial trial) throws Exception {
        Connection connection = connect(trial, 1);
        String queue = quorum(trial, connection).singleActiveConsumer(true).declare().name();
        Inbox active = new Inbox(consumer(connect(trial, 2), queue));
        Inbox waiting = new Inbox(consumer(connect(trial, 3), queue));
        send(connection, queue, Cases.numbers(10));
        active.accept(Cases.numbers(10));
        active.consumer.close();
        send(connection, queue, "last");
        waiting.accept("last");
    }

    private static void streams(Trial trial) throws Exception {
        Connection connection = connect(trial, 1), reading = connect(trial, 2);
        String stream = connection.management().queue(trial.queueName()).type(QueueType.STREAM).declare().name();
        Publisher publisher = connection.publisherBuilder().queue(stream).build();
        for (int number = 0; number < 6; number++) {
            Message message = publisher.message(bytes(Integer.toString(number))).property("number", number);
            message.subject(number % 2 == 0 ? "even" : "odd").annotation("x-stream-filter-value", "v" + number / 3);
            Cases.same(Status.ACCEPTED, publish(publisher, message));
        }
        Inbox fromOffset = new Inbox(consumer(reading, stream).stream().offset(4).builder());
        fromOffset.accept("4", "5");
        Cases.same(5L, fromOffset.message.annotation("x-stream-offset"));
        Callable<ConsumerBuilder.StreamOptions> first =
                () -> consumer(reading, stream).stream().offset(StreamOffsetSpecification.FIRST);
        new Inbox(first.call().filterValues("v1").builder()).accept("3", "4", "5");
        new Inbox(first.call().filter().subject("odd").stream().builder()).accept("1", "3", "5");
        new Inbox(first.call().filter().subject("&p:ev").property("number", 2).stream().builder()).accept("2");
        new Inbox(first.call().filter().sql("p.subject = 'even' AND number > 0").stream().builder()).accept("2", "4");
    }

    private static void requests(Trial trial) throws Exception {
        Connection server = connect(trial, 1);
        String queue = quorum(trial, server).declare().name();
        server.responderBuilder().requestQueue(queue)
                .handler((context, request) -> context.message(bytes("re: " + text(request)))).build();
        Requester requester = connect(trial, 2).requesterBuilder().requestAddress().queue(queue).requester().build();
        for (String text : Cases.numbers(10)) {
            Future<Message> reply = requester.publish(requester.message(bytes(text)));
            Cases.same("re: " + text, text(reply.get(Cases.TIMEOUT_MS, TimeUnit.MILLISECONDS)));
        }
    }

    private static void deleted(Trial trial) throws Exception {
        Connection connection = connect(trial, 1);
        String queue = quorum(trial, connection).declare().name();
        var causes = new LinkedBlockingQueue<Throwable>();
        new Inbox(consumer(connect(trial, 2), queue).listeners(change -> {
            Optional.ofNullable(change.failureCause()).ifPresent(causes::add);
        }));
        connection.management().queueDelete(queue);
        Cases.same(AmqpException.AmqpEntityDoesNotExistException.class, Cases.next(causes).getClass());
    }

    private static void recovery(Trial trial) throws Exception {
        var states = new LinkedBlockingQueue<Resource.State>();
        String name = Trial.name();
        ConnectionBuilder builder = builder(trial, 1).name(name).listeners(change -> states.add(change.currentState()));
        builder.recovery().backOffDelayPolicy(BackOffDelayPolicy.fixed(Duration.ofMillis(500)));
        Connection connection = trial.closeLater(builder.build());
        String queue = connection.management().queue(Trial.name()).exclusive(true).declare().name();
        Inbox inbox = new Inbox(consumer(connection, queue));
        Cases.await("the connection is listed", () -> listedName(trial, name) != null);
        states.clear();
        trial.request("DELETE", "connections/" + listedName(trial, name), null);
        Cases.same(Resource.State.RECOVERING, Cases.next(states));
        Cases.same(Resource.State.OPEN, Cases.next(states));
        send(connection, queue, "recovered");
        inbox.accept("recovered");
    }

    /** Returns the broker's name for the connection that its client has named so, encoded for a path; or null. */
    private static String listedName(Trial trial, String clientName) throws Exception {
        String connections = trial.request("GET", "connections", null);
        for (var element : JsonParser.parseString(connections).getAsJsonArray()) {
            if (element.toString().contains(clientName)) {
                String name = element.getAsJsonObject().get("name").getAsString();
                return URLEncoder.encode(name, StandardCharsets.UTF_8).replace("+", "%20");
            }
        }
        return null;
    }
}
