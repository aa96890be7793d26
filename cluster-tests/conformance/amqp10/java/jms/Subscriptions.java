// Durable and shared subscriptions.

import jakarta.jms.*;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;

final class Subscriptions {
    private static final String NO_PREFETCH = "jms.prefetchPolicy.all=0";

    private final Trial trial;
    private final Topic topic = Jms.topic();
    private final String name = Trial.name();
    private final String clientId = "jms.clientID=" + Trial.name();
    private final Session publisher;

    private Subscriptions(Trial trial) throws JMSException {
        this.trial = trial;
        publisher = Jms.session(trial, 1);
    }

    static void addTo(Cases cases) {
        cases.add("a durable subscription keeps messages while its client is away",
                trial -> new Subscriptions(trial).durable());
        cases.add("unsubscribe deletes a durable subscription's queue and messages",
                trial -> new Subscriptions(trial).unsubscribe());
        cases.add("unsubscribe of an unknown name is an invalid destination",
                trial -> new Subscriptions(trial).unknown());
        cases.add("a durable subscription's selector applies while its client is away",
                trial -> new Subscriptions(trial).selector());
        cases.add("a changed selector replaces a durable subscription",
                trial -> new Subscriptions(trial).changedSelector());
        cases.add("a changed topic replaces a durable subscription",
                trial -> new Subscriptions(trial).changedTopic());
        cases.add("a durable subscription with no-local skips the messages of its client id",
                trial -> new Subscriptions(trial).noLocal());
        cases.add("two client ids have separate subscriptions of one name",
                trial -> new Subscriptions(trial).separate());
        cases.add("an unshared durable subscription stays with a consumer that is alive",
                trial -> new Subscriptions(trial).exclusive());
        cases.add("a shared subscription divides its messages, and ends with its last consumer",
                trial -> new Subscriptions(trial).shared());
        cases.add("a shared durable subscription divides its messages, and keeps them without consumers",
                trial -> new Subscriptions(trial).sharedDurable());
        cases.add("sessions with one client id share a durable subscription",
                trial -> new Subscriptions(trial).sharedWithClientId());
        cases.add("a shared subscription in use refuses another selector and unsubscribe",
                trial -> new Subscriptions(trial).inUse());
    }

    private void durable() throws Exception {
        subscribeAndLeave(null);
        Jms.send(publisher, topic, "a", "b");
        try (Connection connection = Jms.connect(trial, 3, clientId)) {
            Session session = connection.createSession(Session.CLIENT_ACKNOWLEDGE);
            MessageConsumer consumer = session.createDurableConsumer(topic, name);
            Jms.expect(consumer, "a").acknowledge();
            Jms.expect(consumer, "b");
        }
        Session session = Jms.session(trial, 1, clientId);
        try (MessageConsumer consumer = session.createDurableConsumer(topic, name)) {
            Cases.same(true, Jms.expect(consumer, "b").getJMSRedelivered());
        }
        session.unsubscribe(name);
    }

    private void unsubscribe() throws Exception {
        subscribeAndLeave(null);
        Jms.send(publisher, topic, "old");
        Cases.await("the subscription is listed", () -> !Topics.boundQueues(trial, topic).isEmpty());
        String queue = Topics.boundQueues(trial, topic).get(0);
        Cases.check(queue.startsWith("subscription."), "the queue is named " + queue);
        Session session = Jms.session(trial, 1, clientId);
        session.unsubscribe(name);
        Cases.same(List.of(), Topics.boundQueues(trial, topic));
        try (MessageConsumer consumer = session.createDurableConsumer(topic, name)) {
            Jms.send(publisher, topic, "new");
            Jms.expect(consumer, "new");
        }
        session.unsubscribe(name);
    }

    private void unknown() throws Exception {
        Cases.refused(InvalidDestinationException.class, () -> Jms.session(trial, 2, clientId).unsubscribe(name));
        Cases.refused(InvalidDestinationException.class, () -> publisher.unsubscribe(name));
    }

    private void selector() throws Exception {
        subscribeAndLeave("colour <> 'red'");
        Jms.sendColours(publisher, topic, "red", "blue", "red", "green");
        Session session = Jms.session(trial, 3, clientId);
        try (MessageConsumer consumer = session.createDurableConsumer(topic, name, "colour <> 'red'", false)) {
            Jms.expect(consumer, "blue", "green");
        }
        session.unsubscribe(name);
    }

    private void changedSelector() throws Exception {
        subscribeAndLeave("colour IN ('red', 'green')");
        Jms.sendColours(publisher, topic, "red", "green");
        Session session = Jms.session(trial, 3, clientId);
        try (MessageConsumer consumer = session.createDurableConsumer(topic, name, "colour <> 'red'", false)) {
            Jms.sendColours(publisher, topic, "red", "blue");
            Jms.expect(consumer, "blue");
        }
        session.unsubscribe(name);
    }

    private void changedTopic() throws Exception {
        subscribeAndLeave(null);
        Jms.send(publisher, topic, "stored");
        Topic other = Jms.topic();
        Session session = Jms.session(trial, 3, clientId);
        try (MessageConsumer consumer = session.createDurableConsumer(other, name)) {
            Jms.send(publisher, topic, "old topic");
            Jms.send(publisher, other, "new topic");
            Jms.expect(consumer, "new topic");
        }
        session.unsubscribe(name);
    }

    private void noLocal() throws Exception {
        try (Connection connection = Jms.connect(trial, 2, clientId)) {
            connection.createSession().createDurableConsumer(topic, name, null, true);
            Jms.send(connection.createSession(), topic, "own");
        }
        Session session = Jms.session(trial, 3, clientId);
        Jms.send(session, topic, "own, from a later connection");
        Jms.send(publisher, topic, "foreign");
        try (MessageConsumer consumer = session.createDurableConsumer(topic, name, null, true)) {
            Jms.expect(consumer, "foreign");
        }
        session.unsubscribe(name);
    }

    private void separate() throws Exception {
        List<Session> sessions = List.of(Jms.session(trial, 2, clientId), Jms.session(trial, 3, clientId + "-other"));
        for (Session session : sessions) {
            session.createDurableConsumer(topic, name).close();
        }
        Jms.send(publisher, topic, "a", "b");
        for (Session session : sessions) {
            try (MessageConsumer consumer = session.createDurableConsumer(topic, name)) {
                Jms.expect(consumer, "a", "b");
            }
            session.unsubscribe(name);
        }
    }

    private void exclusive() throws Exception {
        Connection first = Jms.connect(trial, 2, clientId);
        MessageConsumer old = first.createSession().createDurableConsumer(topic, name);
        Cases.refused(JMSException.class, () -> first.createSession().createDurableConsumer(topic, name));
        Cases.refused(JMSException.class, () -> Jms.session(trial, 3, clientId).createDurableConsumer(topic, name));
        Jms.send(publisher, topic, "a", "b");
        Jms.expect(old, "a", "b");
        old.close();
        first.createSession().unsubscribe(name);
    }

    private void shared() throws Exception {
        Session first = Jms.session(trial, 2, NO_PREFETCH), second = Jms.session(trial, 3, NO_PREFETCH);
        try (MessageConsumer remaining = first.createSharedConsumer(topic, name)) {
            try (MessageConsumer leaving = second.createSharedConsumer(topic, name)) {
                divide(remaining, leaving);
            }
            Jms.send(publisher, topic, "to the remaining consumer", "unread");
            Jms.expect(remaining, "to the remaining consumer");
        }
        Cases.await("the subscription is deleted", () -> Topics.boundQueues(trial, topic).isEmpty());
        MessageConsumer consumer = Jms.session(trial, 1).createSharedConsumer(topic, name);
        Jms.send(publisher, topic, "new");
        Jms.expect(consumer, "new");
    }

    private void sharedDurable() throws Exception {
        divideAndKeep(Jms.session(trial, 2, NO_PREFETCH), Jms.session(trial, 3, NO_PREFETCH));
    }

    private void sharedWithClientId() throws Exception {
        Connection connection = Jms.connect(trial, 2, clientId, NO_PREFETCH);
        divideAndKeep(connection.createSession(), connection.createSession());
    }

    private void inUse() throws Exception {
        Session session = Jms.session(trial, 2), other = Jms.session(trial, 3);
        try (MessageConsumer consumer = session.createSharedDurableConsumer(topic, name, "colour = 'blue'")) {
            Cases.refused(JMSException.class, () -> other.createSharedDurableConsumer(topic, name, "colour = 'red'"));
            Cases.refused(JMSException.class, () -> other.unsubscribe(name));
            Jms.sendColours(publisher, topic, "red", "blue");
            Jms.expect(consumer, "blue");
        }
        session.unsubscribe(name);
    }

    private void subscribeAndLeave(String selector) throws JMSException {
        try (Connection connection = Jms.connect(trial, 2, clientId)) {
            connection.createSession().createDurableConsumer(topic, name, selector, false);
        }
    }

    private void divideAndKeep(Session first, Session second) throws Exception {
        try (MessageConsumer one = first.createSharedDurableConsumer(topic, name);
                MessageConsumer two = second.createSharedDurableConsumer(topic, name)) {
            divide(one, two);
        }
        Jms.send(publisher, topic, "kept");
        try (MessageConsumer consumer = second.createSharedDurableConsumer(topic, name)) {
            Jms.expect(consumer, "kept");
        }
        first.unsubscribe(name);
        Cases.await("the subscription is deleted", () -> Topics.boundQueues(trial, topic).isEmpty());
    }

    /** Checks that two consumers without prefetch, which take turns, get each message once. */
    private void divide(MessageConsumer first, MessageConsumer second) throws JMSException {
        String[] texts = Cases.numbers(10);
        Jms.send(publisher, topic, texts);
        List<String> got = new ArrayList<>();
        while (got.size() < texts.length) {
            got.add(Jms.receive(got.size() % 2 == 0 ? first : second).getBody(String.class));
        }
        Cases.same(Set.of(texts), Set.copyOf(got));
    }
}
