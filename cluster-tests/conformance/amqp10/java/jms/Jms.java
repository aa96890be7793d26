// Helpers of the cases for Qpid JMS.

import jakarta.jms.*;
import java.net.URI;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import org.apache.qpid.jms.JmsConnectionFactory;
import org.apache.qpid.jms.JmsQueue;
import org.apache.qpid.jms.JmsTopic;

final class Jms {
    private static final String LAST = "last";

    private Jms() {}

    /** The options only bound the client's waits, unless the case adds its own. */
    static JmsConnectionFactory factory(Trial trial, String scheme, int node, String... options) {
        URI uri = trial.node(node);
        List<String> all = new ArrayList<>(List.of(options));
        for (var timeout : List.of("jms.requestTimeout", "jms.sendTimeout", "jms.closeTimeout", "amqp.drainTimeout")) {
            all.add(timeout + "=" + Cases.TIMEOUT_MS);
        }
        String address = scheme + "://" + uri.getHost() + ":" + uri.getPort() + "?" + String.join("&", all);
        return new JmsConnectionFactory(trial.user(), trial.password(), address);
    }

    static Connection connect(Trial trial, int node, String... options) throws JMSException {
        Connection connection = trial.closeLater(factory(trial, "amqp", node, options).createConnection());
        connection.start();
        return connection;
    }

    /** Returns a session with automatic acknowledgement, on a connection of its own. */
    static Session session(Trial trial, int node, String... options) throws JMSException {
        return connect(trial, node, options).createSession();
    }

    static Queue queue(Trial trial) throws Exception {
        return new JmsQueue(trial.declare("quorum"));
    }

    static Topic topic() {
        return new JmsTopic(Trial.name());
    }

    static void send(Session session, Destination destination, String... texts) throws JMSException {
        try (MessageProducer producer = session.createProducer(destination)) {
            for (String text : texts) {
                producer.send(session.createTextMessage(text));
            }
        }
    }

    /** Sends a message whose text is also its property `colour`. */
    static void sendColours(Session session, Destination destination, String... colours) throws JMSException {
        try (MessageProducer producer = session.createProducer(destination)) {
            for (String colour : colours) {
                Message message = session.createTextMessage(colour);
                message.setStringProperty("colour", colour);
                producer.send(message);
            }
        }
    }

    static Message receive(MessageConsumer consumer) throws JMSException {
        return Objects.requireNonNull(consumer.receive(Cases.TIMEOUT_MS), "no message arrived");
    }

    /** Checks that these texts arrive next, and returns the last message. */
    static Message expect(MessageConsumer consumer, String... texts) throws JMSException {
        Message message = null;
        for (String text : texts) {
            message = receive(consumer);
            Cases.same(text, message.getBody(String.class));
        }
        return message;
    }

    /** Consumes the queue and checks that it had exactly these texts: a message that is sent now must follow them. */
    static void expectContents(Trial trial, Queue queue, String... texts) throws JMSException {
        try (Connection connection = connect(trial, 3)) {
            Session session = connection.createSession();
            send(session, queue, LAST);
            MessageConsumer consumer = session.createConsumer(queue);
            expect(consumer, texts);
            expect(consumer, LAST);
        }
    }
}
