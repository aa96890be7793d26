// Consumers with different selectors on one queue.

import jakarta.jms.*;
import java.util.ArrayList;
import java.util.List;
import java.util.StringJoiner;

final class SharedQueues {
    static void addTo(Cases cases) {
        cases.add("a selector on a queue leaves the other messages in order", SharedQueues::others);
        cases.add("receiveNoWait with a selector finds a message that was just sent", SharedQueues::noWait);
        cases.add("a rollback returns a message to the selectors that match it", SharedQueues::transaction);
        cases.add("requesters share a reply queue by selectors on the correlation id", SharedQueues::replies);
        cases.add("a selector on a queue lists 1,100 pending requests, as Camel's does", SharedQueues::manyIds);
    }

    private static void others(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Jms.sendColours(Jms.session(trial, 1), queue, "red", "blue", "green");
        Jms.expect(Jms.session(trial, 2).createConsumer(queue, "colour = 'blue'"), "blue");
        Cases.same(false, Jms.expect(Jms.session(trial, 3).createConsumer(queue), "red", "green").getJMSRedelivered());
    }

    private static void noWait(Trial trial) throws Exception {
        Session sender = Jms.session(trial, 1);
        for (int prefetch : List.of(0, 1000)) {
            Queue queue = Jms.queue(trial);
            Session session = Jms.session(trial, 2, "jms.prefetchPolicy.all=" + prefetch);
            for (String selector : List.of("colour = 'blue'", "colour LIKE 'b%'")) {
                Jms.sendColours(sender, queue, "red", "blue");
                try (MessageConsumer consumer = session.createConsumer(queue, selector)) {
                    Cases.same("blue", consumer.receiveNoWait().getBody(String.class));
                    Cases.same(null, consumer.receiveNoWait());
                    Jms.sendColours(sender, queue, "blue");
                    Cases.same("blue", consumer.receiveNoWait().getBody(String.class));
                }
            }
        }
    }

    private static void transaction(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Jms.sendColours(Jms.session(trial, 1), queue, "red", "blue");
        Session session = Jms.connect(trial, 2, "jms.prefetchPolicy.all=0").createSession(Session.SESSION_TRANSACTED);
        Jms.expect(session.createConsumer(queue, "colour = 'blue'"), "blue");
        MessageConsumer later = session.createConsumer(queue, "colour LIKE 'b%'");
        Jms.sendColours(session, queue, "black");
        Cases.same(null, later.receiveNoWait());
        session.rollback();
        Cases.same(true, Jms.expect(later, "blue").getJMSRedelivered());
        Jms.sendColours(session, queue, "brown");
        session.commit();
        Jms.expect(later, "brown");
        session.commit();
        session.close();
        Jms.expectContents(trial, queue, "red");
    }

    private static void replies(Trial trial) throws Exception {
        Queue requests = Jms.queue(trial);
        Queue replies = Jms.queue(trial);
        Session server = Jms.session(trial, 1);
        MessageConsumer inbox = server.createConsumer(requests);
        List<Session> clients = List.of(Jms.session(trial, 2), Jms.session(trial, 3));
        List<String> ids = new ArrayList<>();
        for (int number = 0; number < 10; number++) {
            Session client = clients.get(number % 2);
            Message request = client.createTextMessage("request " + number);
            request.setJMSReplyTo(replies);
            client.createProducer(requests).send(request);
            ids.add(request.getJMSMessageID());
            Message received = Jms.receive(inbox);
            reply(server, received.getJMSReplyTo(), received.getJMSMessageID());
        }
        for (int number = ids.size() - 1; number >= 0; number--) {
            String selector = "JMSCorrelationID = '" + ids.get(number) + "'";
            try (MessageConsumer consumer = clients.get(number % 2).createConsumer(replies, selector)) {
                Jms.expect(consumer, ids.get(number));
            }
        }
        Jms.expectContents(trial, replies);
    }

    private static void manyIds(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        StringJoiner selector = new StringJoiner(" OR ");
        for (String number : Cases.numbers(1100)) {
            selector.add("JMSCorrelationID='Camel-" + number + "'");
        }
        MessageConsumer consumer = Jms.session(trial, 2).createConsumer(queue, selector.toString());
        Session server = Jms.session(trial, 1);
        for (String id : List.of("Camel-999", "other", "Camel-0")) {
            reply(server, queue, id);
        }
        Jms.expect(consumer, "Camel-999", "Camel-0");
        Jms.expectContents(trial, queue, "other");
    }

    /** Sends a message whose text is its correlation id. */
    private static void reply(Session session, Destination destination, String id) throws JMSException {
        Message message = session.createTextMessage(id);
        message.setJMSCorrelationID(id);
        try (MessageProducer producer = session.createProducer(destination)) {
            producer.send(message);
        }
    }
}
