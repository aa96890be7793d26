// Topics with plain subscribers, and temporary topics.

import jakarta.jms.*;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.qpid.jms.JmsTemporaryTopic;

final class Topics {
    private static final Pattern DESTINATION = Pattern.compile("\"destination\":\"([^\"]*)\"");

    static void addTo(Cases cases) {
        cases.add("each subscriber of a topic gets each of its messages", trial -> {
            Topic topic = Jms.topic();
            MessageConsumer first = Jms.session(trial, 2).createConsumer(topic);
            MessageConsumer second = Jms.session(trial, 3).createConsumer(topic);
            Session session = Jms.session(trial, 1);
            Jms.send(session, Jms.topic(), "of another topic");
            Jms.send(session, topic, "a", "b");
            Jms.expect(first, "a", "b");
            Jms.expect(second, "a", "b");
        });
        cases.add("a topic without subscribers accepts messages and keeps none", trial -> {
            Topic topic = Jms.topic();
            Session session = Jms.session(trial, 1);
            Jms.send(session, topic, "before");
            MessageConsumer consumer = Jms.session(trial, 2).createConsumer(topic);
            Jms.send(session, topic, "after");
            Jms.expect(consumer, "after");
        });
        cases.add("a subscriber is a queue on amq.topic that is deleted with its consumer", trial -> {
            Topic topic = Jms.topic();
            MessageConsumer consumer = Jms.session(trial, 1).createConsumer(topic);
            List<String> queues = boundQueues(trial, topic);
            Cases.same(1, queues.size());
            String path = "queues/%2F/" + queues.get(0);
            Cases.check(trial.request("GET", path, null) != null, path + " is not found");
            consumer.close();
            Cases.await("the queue is deleted", () -> trial.request("GET", path, null) == null);
        });
        cases.add("no-local skips the messages of the subscriber's own connection", Topics::noLocal);
        cases.add("a temporary topic reaches each of its subscribers from another node", Topics::temporary);
        cases.add("a temporary topic is deleted by delete, and with its connection", Topics::deleteTemporary);
    }

    /** Returns the names of the queues that are bound to amq.topic with the topic's name. */
    static List<String> boundQueues(Trial trial, Topic topic) throws Exception {
        List<String> queues = new ArrayList<>();
        String path = "exchanges/%2F/amq.topic/bindings/source?columns=destination,routing_key";
        for (String binding : trial.request("GET", path, null).split("\\},\\{")) {
            Matcher destination = DESTINATION.matcher(binding);
            if (binding.contains("\"routing_key\":\"" + topic.getTopicName() + "\"") && destination.find()) {
                queues.add(destination.group(1));
            }
        }
        return queues;
    }

    private static void noLocal(Trial trial) throws Exception {
        Topic topic = Jms.topic();
        Connection connection = Jms.connect(trial, 1);
        MessageConsumer foreignOnly = connection.createSession().createConsumer(topic, null, true);
        MessageConsumer all = connection.createSession().createConsumer(topic);
        Jms.send(connection.createSession(), topic, "own");
        Jms.send(Jms.session(trial, 1), topic, "same node");
        Jms.send(Jms.session(trial, 2), topic, "other node");
        Jms.expect(foreignOnly, "same node", "other node");
        Jms.expect(all, "own", "same node", "other node");
    }

    private static void temporary(Trial trial) throws Exception {
        Queue requests = Jms.queue(trial);
        Session client = Jms.session(trial, 1), server = Jms.session(trial, 2);
        TemporaryTopic topic = client.createTemporaryTopic();
        Jms.send(client, topic, "before");
        MessageConsumer all = client.createConsumer(topic), blue = client.createConsumer(topic, "colour = 'blue'");
        Message request = client.createTextMessage("ping");
        request.setJMSReplyTo(topic);
        client.createProducer(requests).send(request);
        Jms.sendColours(server, Jms.expect(server.createConsumer(requests), "ping").getJMSReplyTo(), "red", "blue");
        Jms.expect(all, "red", "blue");
        Jms.expect(blue, "blue");
    }

    private static void deleteTemporary(Trial trial) throws Exception {
        Connection owner = Jms.connect(trial, 1);
        Session session = owner.createSession(), other = Jms.session(trial, 2);
        TemporaryTopic deleted = session.createTemporaryTopic(), kept = session.createTemporaryTopic();
        // The client itself refuses an object that it has deleted, so the other connection uses a copy.
        Topic deletedCopy = new JmsTemporaryTopic(deleted.getTopicName());
        Topic keptCopy = new JmsTemporaryTopic(kept.getTopicName());
        Cases.check(exists(other, deletedCopy), "the new topic is refused");
        deleted.delete();
        Cases.await("the deleted topic is refused", () -> !exists(other, deletedCopy));
        Cases.check(exists(other, keptCopy), "the other topic is refused");
        owner.close();
        Cases.await("the closed connection's topic is refused", () -> !exists(other, keptCopy));
    }

    private static boolean exists(Session session, Topic topic) throws JMSException {
        try {
            session.createProducer(topic).close();
            return true;
        } catch (InvalidDestinationException error) {
            return false;
        }
    }
}
