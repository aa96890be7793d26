// Bodies, headers, properties and the ways to send them.

import jakarta.jms.*;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.LinkedBlockingQueue;
import org.apache.qpid.jms.JmsQueue;

final class Messages {
    private static final long DELAY_MS = 2000;

    static void addTo(Cases cases) {
        cases.add("text, bytes, map, stream and object messages keep their bodies", Messages::bodies);
        cases.add("messages without a body arrive with their type and properties", Messages::withoutBody);
        cases.add("headers and properties keep their values and types", Messages::headers);
        cases.add("an anonymous producer sends to queues", Messages::anonymousToQueues);
        cases.add("an anonymous producer sends to a topic and to temporary destinations", Messages::anonymousToOthers);
        cases.add("asynchronous sends complete in order and reach a listener", Messages::asynchronous);
        cases.add("a delivery delay holds a message in a queue, and later ones overtake it", trial -> {
            delay(trial, Jms.queue(trial));
        });
        cases.add("a delivery delay holds a message for a topic's subscriber", trial -> delay(trial, Jms.topic()));
        cases.add("a message travels over WebSocket", trial -> {
            Queue queue = Jms.queue(trial);
            Connection connection = trial.closeLater(Jms.factory(trial, "amqpws", 1).createConnection());
            Jms.send(connection.createSession(), queue, "framed");
            Jms.expectContents(trial, queue, "framed");
        });
        cases.add("a wrong password is a security error", trial -> Cases.refused(JMSSecurityException.class, () -> {
            trial.closeLater(Jms.factory(trial, "amqp", 1).createConnection(trial.user(), "wrong")).start();
        }));
    }

    private static void bodies(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Session session = Jms.session(trial, 1);
        byte[] large = new byte[3_000_000];
        new Random(1).nextBytes(large);
        BytesMessage bytes = session.createBytesMessage();
        bytes.writeBytes(large);
        MapMessage map = session.createMapMessage();
        map.setInt("count", 7);
        map.setChar("letter", 'q');
        StreamMessage stream = session.createStreamMessage();
        stream.writeDouble(1.5);
        stream.writeString("two");
        ArrayList<String> object = new ArrayList<>(List.of("a", "b"));
        MessageProducer producer = session.createProducer(queue);
        String text = "gr\u00fc\u00df \u4e16\u754c";
        for (Message message : List.of(session.createTextMessage(text), bytes, map, stream)) {
            producer.send(message);
        }
        producer.send(session.createObjectMessage(object));

        MessageConsumer consumer = Jms.session(trial, 2).createConsumer(queue);
        Jms.expect(consumer, text);
        Cases.same(large, Jms.receive(consumer).getBody(byte[].class));
        Cases.same(Map.of("count", 7, "letter", 'q'), Jms.receive(consumer).getBody(Map.class));
        stream = (StreamMessage) Jms.receive(consumer);
        Cases.same(List.of(1.5, "two"), List.of(stream.readObject(), stream.readObject()));
        Cases.same(object, ((ObjectMessage) Jms.receive(consumer)).getObject());
    }

    private static void withoutBody(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Session session = Jms.session(trial, 1);
        var sent = List.of(session.createMessage(), session.createTextMessage(), session.createBytesMessage());
        MessageProducer producer = session.createProducer(queue);
        for (Message message : sent) {
            message.setStringProperty("kind", "empty");
            producer.send(message);
        }
        MessageConsumer consumer = Jms.session(trial, 2).createConsumer(queue);
        for (Message message : sent) {
            Message got = Jms.receive(consumer);
            Cases.same(message.getClass(), got.getClass());
            Cases.same("empty", got.getStringProperty("kind"));
            Cases.same(null, got.getBody(Object.class));
        }
    }

    private static void headers(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        Session session = Jms.session(trial, 1);
        Map<String, Object> properties = Map.of("flag", true, "tiny", (byte) -1, "small", (short) 2, "medium", 3,
                "large", 1L << 40, "single", 0.5f, "precise", 0.25, "text", "t", "JMSXGroupID", "g", "JMSXGroupSeq", 4);
        Message sent = session.createTextMessage("body");
        for (var property : properties.entrySet()) {
            sent.setObjectProperty(property.getKey(), property.getValue());
        }
        sent.setJMSCorrelationID("order-1");
        sent.setJMSType("invoice");
        sent.setJMSReplyTo(Jms.topic());
        session.createProducer(queue).send(sent, DeliveryMode.PERSISTENT, 7, 600_000);

        Message got = Jms.expect(Jms.session(trial, 2).createConsumer(queue), "body");
        Cases.same(headersOf(sent), headersOf(got));
        for (var property : properties.entrySet()) {
            Cases.same(property.getValue(), got.getObjectProperty(property.getKey()));
        }
        Cases.same(false, got.getJMSRedelivered());
        Cases.same(1, got.getIntProperty("JMSXDeliveryCount"));
    }

    private static List<Object> headersOf(Message message) throws JMSException {
        return List.of(message.getJMSMessageID(), message.getJMSCorrelationID(), message.getJMSType(),
                message.getJMSDestination(), message.getJMSReplyTo(), message.getJMSPriority(),
                message.getJMSDeliveryMode(), message.getJMSTimestamp(), message.getJMSExpiration());
    }

    private static void anonymousToQueues(Trial trial) throws Exception {
        Queue bare = Jms.queue(trial);
        Queue prefixed = new JmsQueue("/queues/" + trial.declare("classic"));
        Session session = Jms.session(trial, 1);
        MessageProducer producer = session.createProducer(null);
        producer.send(prefixed, session.createTextMessage("prefixed"));
        producer.send(bare, session.createTextMessage("bare"));
        Jms.expectContents(trial, prefixed, "prefixed");
        Jms.expectContents(trial, bare, "bare");
    }

    private static void anonymousToOthers(Trial trial) throws Exception {
        Session session = Jms.session(trial, 1), receiving = Jms.session(trial, 2);
        MessageProducer producer = session.createProducer(null);
        for (var to : List.of(Jms.topic(), receiving.createTemporaryQueue(), receiving.createTemporaryTopic())) {
            MessageConsumer consumer = receiving.createConsumer(to);
            producer.send(to, session.createTextMessage(to.toString()));
            Cases.same(to, Jms.expect(consumer, to.toString()).getJMSDestination());
        }
    }

    private static void asynchronous(Trial trial) throws Exception {
        Queue queue = Jms.queue(trial);
        var completed = new LinkedBlockingQueue<Object>();
        var received = new LinkedBlockingQueue<Message>();
        JMSContext receiving = trial.closeLater(Jms.factory(trial, "amqp", 2).createContext());
        receiving.createConsumer(queue).setMessageListener(received::add);
        JMSProducer producer = trial.closeLater(Jms.factory(trial, "amqp", 1).createContext()).createProducer();
        producer.setAsync(new CompletionListener() {
            @Override
            public void onCompletion(Message message) {
                completed.add(message);
            }

            @Override
            public void onException(Message message, Exception error) {
                completed.add(error);
            }
        });
        String[] texts = Cases.numbers(2500);
        for (String text : texts) {
            producer.send(queue, text);
        }
        for (String text : texts) {
            Object result = Cases.next(completed);
            Cases.same(text, result instanceof Message ? ((Message) result).getBody(String.class) : result);
            Cases.same(text, Cases.next(received).getBody(String.class));
        }
    }

    private static void delay(Trial trial, Destination destination) throws Exception {
        MessageConsumer consumer = Jms.session(trial, 2).createConsumer(destination);
        Session session = Jms.session(trial, 1);
        MessageProducer producer = session.createProducer(destination);
        Message distant = session.createTextMessage("in an hour"), soon = session.createTextMessage("soon");
        producer.setDeliveryDelay(3_600_000);
        producer.send(distant);
        producer.setDeliveryDelay(0);
        producer.send(session.createTextMessage("at once"));
        Jms.expect(consumer, "at once");
        producer.setDeliveryDelay(DELAY_MS);
        producer.send(soon);
        Cases.same(soon.getJMSDeliveryTime(), Jms.expect(consumer, "soon").getJMSDeliveryTime());
        long earlyMs = soon.getJMSDeliveryTime() - System.currentTimeMillis();
        Cases.check(earlyMs <= 0, "the message arrived " + earlyMs + " ms early");
    }
}
