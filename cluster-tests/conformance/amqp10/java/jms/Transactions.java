// Local transactions.

import jakarta.jms.*;
import org.apache.qpid.jms.JmsQueue;

final class Transactions {
    static void addTo(Cases cases) {
        cases.add("a transaction's messages appear at its commit", trial -> commit(trial, Jms.queue(trial)));
        cases.add("a transaction's messages reach a topic at its commit", trial -> commit(trial, Jms.topic()));
        cases.add("a rollback discards the transaction's messages", trial -> {
            Queue queue = Jms.queue(trial);
            Session session = transacted(Jms.connect(trial, 1));
            Jms.send(session, queue, "discarded");
            session.rollback();
            Jms.send(session, queue, "kept");
            session.commit();
            Jms.expectContents(trial, queue, "kept");
        });
        cases.add("a rollback redelivers the transaction's deliveries in order", Transactions::redeliver);
        cases.add("a transaction moves a message between queues", Transactions::move);
        cases.add("a full queue rolls the whole transaction back", Transactions::full);
        cases.add("a commit acknowledges the deliveries of a consumer that is closed", Transactions::closedConsumer);
        cases.add("closing a connection rolls its transaction back", Transactions::close);
        cases.add("the transactions of two sessions are independent", trial -> {
            Queue queue = Jms.queue(trial);
            Connection connection = Jms.connect(trial, 1);
            Session first = transacted(connection), second = transacted(connection);
            Jms.send(first, queue, "first");
            Jms.send(second, queue, "second");
            second.commit();
            first.rollback();
            first.commit();
            Jms.expectContents(trial, queue, "second");
        });
        cases.add("a transaction has more messages than a link's credit", trial -> {
            Queue queue = Jms.queue(trial);
            Session session = transacted(Jms.connect(trial, 1));
            Jms.send(session, queue, Cases.numbers(3000));
            session.commit();
            Jms.expectContents(trial, queue, Cases.numbers(3000));
        });
    }

    private static Session transacted(Connection connection) throws JMSException {
        return connection.createSession(Session.SESSION_TRANSACTED);
    }

    private static void commit(Trial trial, Destination destination) throws Exception {
        MessageConsumer consumer = Jms.session(trial, 2).createConsumer(destination);
        Connection connection = Jms.connect(trial, 1, "jms.forceSyncSend=true");
        Session session = transacted(connection);
        Jms.send(session, destination, "a", "b");
        Jms.send(connection.createSession(), destination, "outside");
        Jms.expect(consumer, "outside");
        session.commit();
        Jms.expect(consumer, "a", "b");
    }

    private static void redeliver(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Jms.send(Jms.session(trial, 1), queue, "a", "b", "c");
        Connection connection = Jms.connect(trial, 2);
        Session session = transacted(connection);
        MessageConsumer consumer = session.createConsumer(queue);
        for (int count = 1; count <= 3; count++) {
            Message message = Jms.expect(consumer, "a", "b");
            Cases.same(count, message.getIntProperty("JMSXDeliveryCount"));
            session.rollback();
        }
        Cases.same(false, Jms.expect(consumer, "a", "b", "c").getJMSRedelivered());
        session.commit();
        connection.close();
        Jms.expectContents(trial, queue);
    }

    private static void move(Trial trial) throws Exception {
        Queue from = Jms.queue(trial), to = Jms.queue(trial);
        Jms.send(Jms.session(trial, 1), from, "work");
        try (Connection connection = Jms.connect(trial, 2)) {
            Session session = transacted(connection);
            MessageConsumer consumer = session.createConsumer(from);
            MessageProducer producer = session.createProducer(to);
            producer.send(Jms.expect(consumer, "work"));
            session.rollback();
            producer.send(Jms.expect(consumer, "work"));
            session.commit();
        }
        Jms.expectContents(trial, from);
        Jms.expectContents(trial, to, "work");
    }

    private static void full(Trial trial) throws Exception {
        Queue from = Jms.queue(trial), other = Jms.queue(trial);
        Queue small = new JmsQueue(trial.declareWith("\"x-max-length\":5,\"x-overflow\":\"reject-publish\""));
        Jms.send(Jms.session(trial, 1), from, "work");
        Session session = transacted(Jms.connect(trial, 2));
        MessageConsumer consumer = session.createConsumer(from);
        session.createProducer(other).send(Jms.expect(consumer, "work"));
        Jms.send(session, small, Cases.numbers(10));
        Cases.mentions("is full", Cases.refused(JMSException.class, session::commit));
        Jms.expect(consumer, "work");
        Jms.send(session, small, "fits");
        session.commit();
        Jms.expectContents(trial, small, "fits");
        Jms.expectContents(trial, other);
    }

    private static void closedConsumer(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Jms.send(Jms.session(trial, 1), queue, "a");
        try (Connection connection = Jms.connect(trial, 2)) {
            Session session = transacted(connection);
            try (MessageConsumer consumer = session.createConsumer(queue)) {
                Jms.expect(consumer, "a");
            }
            session.commit();
        }
        Jms.expectContents(trial, queue);
    }

    private static void close(Trial trial) throws Exception {
        Queue from = Jms.queue(trial), to = Jms.queue(trial);
        Jms.send(Jms.session(trial, 1), from, "work");
        try (Connection connection = Jms.connect(trial, 2)) {
            Session session = transacted(connection);
            session.createProducer(to).send(Jms.expect(session.createConsumer(from), "work"));
        }
        Cases.same(true, Jms.expect(Jms.session(trial, 3).createConsumer(from), "work").getJMSRedelivered());
        Jms.expectContents(trial, to);
    }
}
