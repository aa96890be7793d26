// See docs/how-to/process-each-message-once.md.

import jakarta.jms.*;
import java.util.Scanner;
import org.apache.qpid.jms.JmsConnectionFactory;

public class Once {
    static final String NODES = "failover:(amqp://127.0.0.1:5672,amqp://127.0.0.1:5673,amqp://127.0.0.1:5674)";
    static final Scanner INPUT = new Scanner(System.in);
    static String unconfirmed; // Outlives the connection.

    static void send(Connection connection, String shop) throws JMSException {
        Session session = connection.createSession();
        MessageProducer orders = session.createProducer(session.createQueue(shop + ".orders"));
        while (unconfirmed != null || INPUT.hasNextLine()) {
            if (unconfirmed == null) {
                unconfirmed = INPUT.nextLine();
            }
            Message order = session.createTextMessage(unconfirmed);
            order.setStringProperty("_AMQ_DUPL_ID", unconfirmed);
            orders.send(order); // Throws unless it is confirmed.
            System.out.println("confirmed " + unconfirmed);
            unconfirmed = null;
        }
    }

    static void work(Connection connection, String shop) throws JMSException {
        Session session = connection.createSession(Session.SESSION_TRANSACTED);
        MessageConsumer orders = session.createConsumer(session.createQueue(shop + ".orders"));
        MessageProducer invoices = session.createProducer(session.createQueue(shop + ".invoices"));
        connection.start();
        for (Message message; (message = orders.receive()) != null; ) {
            String order = message.getBody(String.class);
            invoices.send(session.createTextMessage("invoice " + order));
            session.commit();
            System.out.println("committed " + order); // Outside the broker, so a line may be missing.
        }
        throw new JMSException("the consumer was closed");
    }

    public static void main(String[] args) throws InterruptedException {
        ConnectionFactory factory = new JmsConnectionFactory("guest", "guest", NODES);
        while (true) {
            try (Connection connection = factory.createConnection()) {
                if (args[0].equals("send")) {
                    send(connection, args[1]);
                } else {
                    work(connection, args[1]);
                }
                return;
            } catch (JMSException error) {
                System.err.println(error);
                Thread.sleep(500);
            }
        }
    }
}
