// Selectors on topics, streams, queues and browsers.

import jakarta.jms.*;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.apache.qpid.jms.JmsQueue;

final class Selectors {
    /** Each selector, with the messages of `sendSamples` that it matches. */
    private static final String[][] SELECTORS = {
        {"colour = 'red'", "a"},
        {"colour <> 'red'", "bc"},
        {"colour IS NULL", "d"},
        {"colour IN ('red', 'blue')", "ab"},
        {"colour NOT IN ('red', 'blue')", "c"},
        {"colour LIKE '_l%'", "b"},
        {"colour LIKE '%!%' ESCAPE '!'", "c"},
        {"colour = 'it''s 100%'", "c"},
        {"size BETWEEN 2 AND 3", "bc"},
        {"size * 2 + 1 > 6", "cd"},
        {"weight = 3", "d"},
        {"weight < 1.0 OR size = 4", "ad"},
        {"urgent AND NOT (size = 2)", "d"},
        {"NOT (missing = 1)", ""},
        {"size = '1'", ""},
        {"JMSPriority > 4", "cd"},
        {"JMSType = 'type-b'", "b"},
        {"JMSCorrelationID = 'order-c'", "c"},
        {"JMSDeliveryMode = 'NON_PERSISTENT'", "a"},
        {"JMSMessageID LIKE 'ID:%' AND JMSTimestamp > 0", "abcd"},
        {"JMSXGroupID = 'group-d'", "d"},
    };

    static void addTo(Cases cases) {
        cases.add("selectors on a topic match properties and headers", trial -> select(trial, Jms.topic()));
        cases.add("selectors on a stream match properties and headers", trial -> {
            select(trial, new JmsQueue(trial.declare("stream")));
        });
        cases.add("selectors on a queue match properties and headers", Selectors::onQueue);
        cases.add("a browser's selector is applied or refused, but not ignored", Selectors::onBrowser);
        cases.add("the broker refuses a selector with a syntax error", trial -> {
            Session session = Jms.session(trial, 1, "jms.validateSelector=false");
            for (Destination from : List.of(Jms.topic(), Jms.queue(trial), new JmsQueue(trial.declare("stream")))) {
                Exception error = Cases.refused(JMSException.class, () -> session.createConsumer(from, "a = "));
                Cases.mentions("selector", error);
            }
        });
    }

    private static void select(Trial trial, Destination destination) throws Exception {
        Session session = Jms.session(trial, 2);
        Map<String[], MessageConsumer> consumers = new LinkedHashMap<>();
        for (String[] row : SELECTORS) {
            consumers.put(row, session.createConsumer(destination, "(" + row[0] + ") OR isLast = TRUE"));
        }
        sendSamples(Jms.session(trial, 1, "jms.forceSyncSend=true"), destination);
        List<String> wrong = new ArrayList<>();
        for (var consumer : consumers.entrySet()) {
            List<String> got = new ArrayList<>();
            for (Message next; !(next = Jms.receive(consumer.getValue())).getBooleanProperty("isLast"); ) {
                got.add(next.getBody(String.class));
            }
            if (!String.join("", got).equals(consumer.getKey()[1])) {
                wrong.add(consumer.getKey()[0] + " matched " + got);
            }
        }
        Cases.same(List.of(), wrong);
    }

    private static void sendSamples(Session session, Destination destination) throws JMSException {
        MessageProducer producer = session.createProducer(destination);
        String[] colours = {"red", "blue", "it's 100%", null};
        for (int size = 1; size <= colours.length; size++) {
            String text = "abcd".substring(size - 1, size);
            Message message = session.createTextMessage(text);
            if (colours[size - 1] != null) {
                message.setStringProperty("colour", colours[size - 1]);
            }
            message.setIntProperty("size", size);
            message.setDoubleProperty("weight", size * 0.75);
            message.setBooleanProperty("urgent", size % 2 == 0);
            message.setStringProperty("JMSXGroupID", "group-" + text);
            message.setJMSType("type-" + text);
            message.setJMSCorrelationID("order-" + text);
            producer.send(message, size == 1 ? DeliveryMode.NON_PERSISTENT : DeliveryMode.PERSISTENT, size * 2, 0);
        }
        Message last = session.createTextMessage("last");
        last.setBooleanProperty("isLast", true);
        producer.send(last);
    }

    /** Each consumer's session ends without a commit, so the next one finds all messages again. */
    private static void onQueue(Trial trial) throws Exception {
        Queue queue = new JmsQueue(trial.declareWith("\"x-max-priority\":0"));
        sendSamples(Jms.session(trial, 1, "jms.forceSyncSend=true"), queue);
        Connection connection = Jms.connect(trial, 2);
        for (String[] row : SELECTORS) {
            try (Session session = connection.createSession(Session.SESSION_TRANSACTED)) {
                MessageConsumer consumer = session.createConsumer(queue, row[0]);
                String got = "";
                for (Message next; (next = consumer.receiveNoWait()) != null; ) {
                    got += next.getBooleanProperty("isLast") ? "" : next.getBody(String.class);
                }
                Cases.check(got.equals(row[1]), row[0] + " matched " + got);
            }
        }
    }

    private static void onBrowser(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Session session = Jms.session(trial, 1);
        Jms.sendColours(session, queue, "red", "blue");
        try {
            Cases.same(List.of("blue"), Queues.browse(session.createBrowser(queue, "colour = 'blue'")));
        } catch (JMSException error) {
            Cases.mentions("selector", error);
        }
        Jms.expectContents(trial, queue, "red", "blue");
    }
}
