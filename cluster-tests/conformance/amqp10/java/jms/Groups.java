// Ordered message groups by JMSXGroupID. The first letter of a message's text is its group.

import jakarta.jms.*;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.*;
import org.apache.qpid.jms.JmsQueue;

final class Groups {
    private static final String NO_PREFETCH = "jms.prefetchPolicy.all=0";

    private final Trial trial;
    private final Queue queue;

    private record Worker(Session session, MessageConsumer consumer) {}

    private Groups(Trial trial) throws Exception {
        this.trial = trial;
        queue = new JmsQueue(trial.declareWith("\"x-message-groups\":\"ordered\""));
    }

    static void addTo(Cases cases) {
        cases.add("a group stays with its consumer until that commits", trial -> new Groups(trial).commit());
        cases.add("a closed consumer keeps its group until its session ends", trial -> new Groups(trial).close());
        cases.add("a rollback keeps a group's prefetched messages in order", trial -> new Groups(trial).rollback());
        cases.add("listeners that roll back process each group in order", trial -> new Groups(trial).listeners());
    }

    private void commit() throws Exception {
        send("a1", "a2", "a3", "b1");
        Worker first = worker(2, NO_PREFETCH);
        Worker second = worker(3, NO_PREFETCH);
        Jms.expect(first.consumer, "a1");
        Jms.expect(second.consumer, "b1");
        Cases.same(null, second.consumer.receiveNoWait());
        Cases.same(List.of("a2", "a3"), Queues.browse(Jms.session(trial, 1).createBrowser(queue)));
        Jms.expect(first.consumer, "a2");
        first.session.commit();
        Cases.same(false, Jms.expect(second.consumer, "a3").getJMSRedelivered());
    }

    private void close() throws Exception {
        send("a1", "a2");
        Worker first = worker(2);
        Jms.expect(first.consumer, "a1");
        first.consumer.close();
        Worker second = worker(3);
        send("b1");
        Jms.expect(second.consumer, "b1");
        first.session.close();
        Cases.same(true, Jms.expect(second.consumer, "a1").getJMSRedelivered());
        Jms.expect(second.consumer, "a2");
    }

    private void rollback() throws Exception {
        send("a1", "a2", "a3", "a4");
        Worker worker = worker(2);
        Jms.expect(worker.consumer, "a1", "a2");
        worker.session.rollback();
        Jms.expect(worker.consumer, "a1", "a2", "a3", "a4");
    }

    private void listeners() throws Exception {
        String[] numbers = Cases.numbers(20);
        List<String> groups = List.of("a", "b", "c", "d", "e");
        Set<String> failsOnce = ConcurrentHashMap.newKeySet();
        failsOnce.addAll(List.of("a3", "b0", "c7", "c8", "e15"));
        BlockingQueue<String> processed = new LinkedBlockingQueue<>();
        for (int node = 1; node <= 3; node++) {
            Worker worker = worker(node);
            worker.consumer.setMessageListener(message -> {
                try {
                    String text = message.getBody(String.class);
                    if (failsOnce.remove(text)) {
                        worker.session.rollback();
                    } else {
                        processed.add(text);
                        worker.session.commit();
                    }
                } catch (JMSException error) {
                    processed.add(error.toString());
                }
            });
        }
        List<String> texts = new ArrayList<>();
        for (String number : numbers) {
            groups.forEach(group -> texts.add(group + number));
        }
        send(texts.toArray(String[]::new));
        Map<String, List<String>> byGroup = new HashMap<>();
        for (int count = 0; count < texts.size(); count++) {
            String text = Cases.next(processed);
            Cases.check(texts.contains(text), text);
            byGroup.computeIfAbsent(text.substring(0, 1), group -> new ArrayList<>()).add(text.substring(1));
        }
        groups.forEach(group -> Cases.same(List.of(numbers), byGroup.get(group)));
    }

    private Worker worker(int node, String... options) throws JMSException {
        Session session = Jms.connect(trial, node, options).createSession(Session.SESSION_TRANSACTED);
        return new Worker(session, session.createConsumer(queue));
    }

    private void send(String... texts) throws JMSException {
        Session session = Jms.session(trial, 1);
        MessageProducer producer = session.createProducer(queue);
        for (String text : texts) {
            Message message = session.createTextMessage(text);
            message.setStringProperty("JMSXGroupID", text.substring(0, 1));
            producer.send(message);
        }
    }
}
