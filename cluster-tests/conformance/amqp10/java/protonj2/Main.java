// The imperative client of Qpid ProtonJ2. Senders and receivers use different nodes.

import java.net.URI;
import java.util.*;
import java.util.concurrent.TimeUnit;
import org.apache.qpid.protonj2.client.*;
import org.apache.qpid.protonj2.client.exceptions.*;

public class Main {
    private static final Client CLIENT = Client.create();
    private static final TimeUnit MS = TimeUnit.MILLISECONDS;

    public static void main(String[] args) throws InterruptedException {
        Cases cases = new Cases();
        cases.add("2,000 messages are accepted and arrive in order", Main::order);
        cases.add("a released message returns, and a rejected one does not", Main::outcomes);
        cases.add("a drain delivers the waiting messages and uses up the credit", Main::drain);
        cases.add("settled messages are consumed without an acknowledgement", Main::settled);
        cases.add("a message is written and read as a stream of bytes", Main::streamed);
        cases.add("an aborted message is not stored", Main::aborted);
        cases.add("a dynamic receiver gets a reply from an anonymous sender", Main::dynamic);
        cases.add("a transaction's messages are stored by commit, and discarded by rollback", Main::transactedSends);
        cases.add("a transaction's acknowledgements hold only after commit", Main::transactedReceives);
        cases.add("a missing queue refuses the link, and the session continues", Main::missing);
        cases.runAndExit(args);
    }

    private static Connection connect(Trial trial, int node) throws ClientException {
        URI uri = trial.node(node);
        ConnectionOptions options = new ConnectionOptions().user(trial.user()).password(trial.password());
        options.sendTimeout(Cases.TIMEOUT_MS).requestTimeout(Cases.TIMEOUT_MS).drainTimeout(Cases.TIMEOUT_MS);
        return trial.closeLater(CLIENT.connect(uri.getHost(), uri.getPort(), options));
    }

    private static String queue(Trial trial) throws Exception {
        return "/queues/" + trial.declare("quorum");
    }

    private static void send(Sender sender, String... texts) throws ClientException {
        List<Tracker> trackers = new ArrayList<>();
        for (String text : texts) {
            trackers.add(sender.send(Message.create(text).durable(true)));
        }
        for (Tracker tracker : trackers) {
            tracker.awaitAccepted(Cases.TIMEOUT_MS, MS);
        }
    }

    private static Delivery expect(Receiver receiver, String... texts) throws ClientException {
        Delivery delivery = null;
        for (String text : texts) {
            delivery = Objects.requireNonNull(receiver.receive(Cases.TIMEOUT_MS, MS), text + " did not arrive");
            Cases.same(text, delivery.message().body());
        }
        return delivery;
    }

    /** Checks that the queue has exactly these texts: a message that is sent now must follow them. */
    private static void expectContents(Trial trial, String queue, String... texts) throws Exception {
        Connection connection = connect(trial, 3);
        send(connection.openSender(queue), "last");
        Receiver receiver = connection.openReceiver(queue);
        expect(receiver, texts);
        expect(receiver, "last");
    }

    private static void order(Trial trial) throws Exception {
        String queue = queue(trial);
        send(connect(trial, 1).openSender(queue), Cases.numbers(2000));
        expectContents(trial, queue, Cases.numbers(2000));
    }

    private static void outcomes(Trial trial) throws Exception {
        String queue = queue(trial);
        send(connect(trial, 1).openSender(queue), "a");
        try (Connection connection = connect(trial, 2)) {
            Receiver receiver = connection.openReceiver(queue, new ReceiverOptions().autoAccept(false));
            expect(receiver, "a").release();
            Delivery released = expect(receiver, "a");
            Cases.same(0L, released.message().deliveryCount());
            released.modified(true, false);
            Delivery failed = expect(receiver, "a");
            Cases.same(1L, failed.message().deliveryCount());
            failed.reject("amqp:internal-error", "cannot be processed");
        }
        expectContents(trial, queue);
    }

    private static void drain(Trial trial) throws Exception {
        String queue = queue(trial);
        Sender sender = connect(trial, 1).openSender(queue);
        send(sender, "a", "b");
        Receiver receiver = connect(trial, 2).openReceiver(queue, new ReceiverOptions().creditWindow(0));
        receiver.openFuture().get(Cases.TIMEOUT_MS, MS);
        receiver.addCredit(10).drain().get(Cases.TIMEOUT_MS, MS);
        Cases.same(2L, receiver.queuedDeliveries());
        expect(receiver, "a", "b");
        send(sender, "c");
        expectContents(trial, queue, "c");
    }

    private static void settled(Trial trial) throws Exception {
        String queue = queue(trial);
        SenderOptions sending = new SenderOptions().deliveryMode(DeliveryMode.AT_MOST_ONCE);
        connect(trial, 1).openSender(queue, sending).send(Message.create("a"));
        try (Connection connection = connect(trial, 2)) {
            ReceiverOptions options = new ReceiverOptions().deliveryMode(DeliveryMode.AT_MOST_ONCE).autoAccept(false);
            Cases.same(true, expect(connection.openReceiver(queue, options), "a").remoteSettled());
        }
        expectContents(trial, queue);
    }

    private static void streamed(Trial trial) throws Exception {
        String queue = queue(trial);
        byte[] body = new byte[2_000_000];
        new Random(1).nextBytes(body);
        StreamSenderMessage message = connect(trial, 1).openStreamSender(queue).beginMessage();
        try (var output = message.body()) {
            for (int at = 0; at < body.length; at += 100_000) {
                output.write(body, at, 100_000);
                output.flush();
            }
        }
        message.tracker().awaitAccepted(Cases.TIMEOUT_MS, MS);
        StreamDelivery delivery = connect(trial, 2).openStreamReceiver(queue).receive(Cases.TIMEOUT_MS, MS);
        Cases.same(body, delivery.message().body().readAllBytes());
    }

    private static void aborted(Trial trial) throws Exception {
        String queue = queue(trial);
        StreamSender sender = connect(trial, 1).openStreamSender(queue);
        StreamSenderMessage message = sender.beginMessage();
        var output = message.body();
        output.write(new byte[300_000]);
        output.flush();
        message.abort();
        sender.send(Message.create("whole")).awaitAccepted(Cases.TIMEOUT_MS, MS);
        expectContents(trial, queue, "whole");
    }

    private static void dynamic(Trial trial) throws Exception {
        Receiver replies = connect(trial, 1).openDynamicReceiver();
        replies.openFuture().get(Cases.TIMEOUT_MS, MS);
        connect(trial, 2).send(Message.create("pong").to(replies.address())).awaitAccepted(Cases.TIMEOUT_MS, MS);
        expect(replies, "pong");
    }

    private static void transactedSends(Trial trial) throws Exception {
        String queue = queue(trial);
        Session session = connect(trial, 1).openSession();
        Sender sender = session.openSender(queue);
        session.beginTransaction();
        sender.send(Message.create("discarded"));
        session.rollbackTransaction();
        session.beginTransaction();
        sender.send(Message.create("kept"));
        session.commitTransaction();
        expectContents(trial, queue, "kept");
    }

    private static void transactedReceives(Trial trial) throws Exception {
        String queue = queue(trial);
        send(connect(trial, 1).openSender(queue), "a", "b");
        try (Connection connection = connect(trial, 2)) {
            Session session = connection.openSession();
            Receiver receiver = session.openReceiver(queue);
            session.beginTransaction();
            expect(receiver, "a");
            session.commitTransaction();
            session.beginTransaction();
            expect(receiver, "b");
            session.rollbackTransaction();
        }
        expect(connect(trial, 3).openReceiver(queue), "b");
    }

    private static void missing(Trial trial) throws Exception {
        Session session = connect(trial, 1).openSession();
        Receiver receiver = session.openReceiver("/queues/" + Trial.name());
        var error = Cases.refused(ClientLinkRemotelyClosedException.class,
                () -> receiver.receive(Cases.TIMEOUT_MS, MS));
        Cases.same("amqp:not-found", error.getErrorCondition().condition());
        send(session.openSender(queue(trial)), "a");
    }
}
