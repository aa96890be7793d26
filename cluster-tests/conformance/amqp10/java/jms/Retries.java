// Messages that are sent or delivered more than once.

import jakarta.jms.*;
import org.apache.qpid.jms.JmsQueue;

final class Retries {
    static void addTo(Cases cases) {
        cases.add("a queue stores one message for each _AMQ_DUPL_ID", Retries::duplicates);
        cases.add("a delivery limit dead-letters a poison message, and none that were prefetched", Retries::poison);
        cases.add("a message beyond one consumer's maxRedeliveries stays for another", Retries::undeliverable);
    }

    private static void duplicates(Trial trial) throws Exception {
        Queue queue = new JmsQueue(trial.declareWith("\"x-message-deduplication\":true,\"x-cache-size\":10"));
        sendKeys(Jms.session(trial, 1), queue, "a", "b", "a");
        Jms.expectContents(trial, queue, "a", "b");
        Session transacted = Jms.connect(trial, 2).createSession(Session.SESSION_TRANSACTED);
        sendKeys(transacted, queue, "c");
        transacted.rollback();
        sendKeys(transacted, queue, "b", "c", "c");
        transacted.commit();
        Jms.expectContents(trial, queue, "c");
    }

    private static void sendKeys(Session session, Queue queue, String... keys) throws JMSException {
        MessageProducer producer = session.createProducer(queue);
        for (String key : keys) {
            Message message = session.createTextMessage(key);
            message.setStringProperty("_AMQ_DUPL_ID", key);
            producer.send(message);
        }
    }

    private static void poison(Trial trial) throws Exception {
        Queue dead = Jms.queue(trial);
        Queue queue = new JmsQueue(trial.declareWith("\"x-delivery-limit\":2,\"x-dead-letter-exchange\":\"\","
                + "\"x-dead-letter-routing-key\":\"" + dead.getQueueName() + "\""));
        Jms.send(Jms.session(trial, 1), queue, "poison", "a", "b");
        Session session = Jms.connect(trial, 2).createSession(Session.SESSION_TRANSACTED);
        MessageConsumer consumer = session.createConsumer(queue);
        for (int attempt = 0; attempt < 3; attempt++) {
            Jms.expect(consumer, "poison");
            session.rollback();
        }
        Jms.expect(consumer, "a", "b");
        session.commit();
        Jms.expect(Jms.session(trial, 3).createConsumer(dead), "poison");
    }

    private static void undeliverable(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Jms.send(Jms.session(trial, 1), queue, "hard", "easy");
        Connection limited = Jms.connect(trial, 2, "jms.redeliveryPolicy.maxRedeliveries=1");
        Session session = limited.createSession(Session.SESSION_TRANSACTED);
        MessageConsumer consumer = session.createConsumer(queue);
        for (int attempt = 0; attempt < 2; attempt++) {
            Jms.expect(consumer, "hard");
            session.rollback();
        }
        Jms.expect(consumer, "easy");
        session.commit();
        Jms.expect(Jms.session(trial, 3).createConsumer(queue), "hard");
    }
}
