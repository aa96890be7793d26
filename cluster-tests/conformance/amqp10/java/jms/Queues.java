// Acknowledgement, polling, browsing and temporary queues.

import jakarta.jms.*;
import java.util.ArrayList;
import java.util.Enumeration;
import java.util.List;
import org.apache.qpid.jms.JmsQueue;

final class Queues {
    static void addTo(Cases cases) {
        cases.add("a bare name declares a durable queue", trial -> {
            String name = trial.queueName();
            Jms.send(Jms.session(trial, 1), new JmsQueue(name), "first");
            String queue = trial.request("GET", "queues/%2F/" + name, null);
            Cases.check(queue != null && queue.contains("\"durable\":true"), "not a durable queue: " + queue);
            Jms.expectContents(trial, new JmsQueue(name), "first");
        });
        cases.add("a missing queue under /queues/ is an invalid destination", trial -> {
            Session session = Jms.session(trial, 1);
            Queue missing = new JmsQueue("/queues/" + Trial.name());
            Cases.refused(InvalidDestinationException.class, () -> session.createConsumer(missing));
            Cases.refused(InvalidDestinationException.class, () -> session.createProducer(missing));
        });
        cases.add("recover redelivers the messages since the last acknowledgement", Queues::recover);
        cases.add("unacknowledged messages return when their connection closes", Queues::unacknowledged);
        cases.add("receiveNoWait returns a waiting message, or null", trial -> noWait(trial, 1000));
        cases.add("receiveNoWait does the same without prefetch", trial -> noWait(trial, 0));
        cases.add("a consumer without prefetch leaves the other messages in the queue", trial -> {
            Queue queue = Jms.queue(trial);
            Jms.send(Jms.session(trial, 1), queue, "a", "b", "c");
            Jms.expect(Jms.session(trial, 2, "jms.prefetchPolicy.all=0").createConsumer(queue), "a");
            Jms.expectContents(trial, queue, "b", "c");
        });
        cases.add("a browser lists a queue in order and leaves it unchanged", Queues::browser);
        cases.add("a browser lists more messages than its prefetch", Queues::longBrowser);
        cases.add("a browser of an empty queue ends", trial -> {
            Cases.same(List.of(), browse(Jms.session(trial, 1).createBrowser(Jms.queue(trial))));
        });
        cases.add("a temporary queue receives a reply from another node", Queues::reply);
        cases.add("a temporary queue outlives its consumers, and delete removes it", Queues::deleteTemporary);
        cases.add("a temporary queue is deleted with its connection", trial -> {
            Connection owner = Jms.connect(trial, 1);
            String name = owner.createSession().createTemporaryQueue().getQueueName();
            Cases.check(exists(trial, name), name + " is not listed");
            owner.close();
            Cases.await("the queue is deleted", () -> !exists(trial, name));
        });
    }

    static List<String> browse(QueueBrowser browser) throws JMSException {
        try (browser) {
            List<String> texts = new ArrayList<>();
            for (Enumeration<?> messages = browser.getEnumeration(); messages.hasMoreElements(); ) {
                texts.add(((Message) messages.nextElement()).getBody(String.class));
            }
            return texts;
        }
    }

    private static boolean exists(Trial trial, String address) throws Exception {
        return trial.request("GET", address.replace("/queues/", "queues/%2F/"), null) != null;
    }

    private static void recover(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Jms.send(Jms.session(trial, 1), queue, "a", "b", "c");
        Connection connection = Jms.connect(trial, 2);
        Session session = connection.createSession(Session.CLIENT_ACKNOWLEDGE);
        MessageConsumer consumer = session.createConsumer(queue);
        Jms.expect(consumer, "a").acknowledge();
        Jms.expect(consumer, "b", "c");
        session.recover();
        Message again = Jms.expect(consumer, "b", "c");
        Cases.same(true, again.getJMSRedelivered());
        again.acknowledge();
        connection.close();
        Jms.expectContents(trial, queue);
    }

    private static void unacknowledged(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Jms.send(Jms.session(trial, 1), queue, "a", "b");
        // With credit left, the closing consumer could get the message again, which would be counted too.
        try (Connection connection = Jms.connect(trial, 2, "jms.prefetchPolicy.all=0")) {
            MessageConsumer consumer = connection.createSession(Session.CLIENT_ACKNOWLEDGE).createConsumer(queue);
            Jms.expect(consumer, "a").acknowledge();
            Jms.expect(consumer, "b");
        }
        Message again = Jms.expect(Jms.session(trial, 3).createConsumer(queue), "b");
        Cases.same(true, again.getJMSRedelivered());
        Cases.same(2, again.getIntProperty("JMSXDeliveryCount"));
    }

    private static void noWait(Trial trial, int prefetch) throws Exception {
        Queue queue = Jms.queue(trial);
        Session sending = Jms.session(trial, 1);
        MessageConsumer consumer = Jms.session(trial, 2, "jms.prefetchPolicy.all=" + prefetch).createConsumer(queue);
        for (String text : Cases.numbers(10)) {
            Cases.same(null, consumer.receiveNoWait());
            Jms.send(sending, queue, text);
            Message message = consumer.receiveNoWait();
            Cases.same(text, message == null ? null : message.getBody(String.class));
        }
    }

    private static void browser(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Jms.send(Jms.session(trial, 1), queue, "a", "b", "c");
        Session session = Jms.session(trial, 2);
        Cases.same(List.of("a", "b", "c"), browse(session.createBrowser(queue)));
        Cases.same(List.of("a", "b", "c"), browse(session.createBrowser(queue)));
        Cases.same(false, Jms.expect(session.createConsumer(queue), "a", "b", "c").getJMSRedelivered());
    }

    private static void longBrowser(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        String[] texts = Cases.numbers(1200);
        Session sending = Jms.session(trial, 1, "jms.forceAsyncSend=true");
        Jms.send(sending, queue, texts);
        Session session = Jms.session(trial, 2, "jms.prefetchPolicy.all=100");
        Cases.same(List.of(texts), browse(session.createBrowser(queue)));
        Jms.expectContents(trial, queue, texts);
    }

    private static void reply(Trial trial) throws Exception {
        Queue requests = Jms.queue(trial);
        Session client = Jms.session(trial, 1), server = Jms.session(trial, 2);
        TemporaryQueue replies = client.createTemporaryQueue();
        Message request = client.createTextMessage("ping");
        request.setJMSReplyTo(replies);
        client.createProducer(requests).send(request);
        Jms.send(server, Jms.expect(server.createConsumer(requests), "ping").getJMSReplyTo(), "pong");
        Jms.expect(client.createConsumer(replies), "pong");
    }

    private static void deleteTemporary(Trial trial) throws Exception {
        Session session = Jms.session(trial, 1), other = Jms.session(trial, 2);
        TemporaryQueue queue = session.createTemporaryQueue();
        for (String text : Cases.numbers(2)) {
            Jms.send(other, queue, text);
            try (MessageConsumer consumer = session.createConsumer(queue)) {
                Jms.expect(consumer, text);
            }
        }
        queue.delete();
        Cases.await("the queue is deleted", () -> !exists(trial, queue.getQueueName()));
        Queue address = new JmsQueue(queue.getQueueName());
        Cases.refused(InvalidDestinationException.class, () -> Jms.session(trial, 1).createProducer(address));
    }
}
