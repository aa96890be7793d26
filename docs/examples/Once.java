// See docs/how-to/process-each-message-once.md.

import jakarta.jms.*;
import org.apache.qpid.jms.JmsConnectionFactory;

final String NODES = "failover:(amqp://127.0.0.1:5672,amqp://127.0.0.1:5673,amqp://127.0.0.1:5674)";
String unconfirmed; // Outlives the connection.

void send(Connection connection, String shop) throws JMSException {
    Session session = connection.createSession();
    MessageProducer orders = session.createProducer(session.createQueue(shop + ".orders"));
    while (unconfirmed != null || (unconfirmed = IO.readln()) != null) {
        Message order = session.createTextMessage(unconfirmed);
        order.setStringProperty("_AMQ_DUPL_ID", unconfirmed);
        orders.send(order); // Throws unless it is confirmed.
        IO.println("confirmed " + unconfirmed);
        unconfirmed = null;
    }
}

void work(Connection connection, String shop) throws JMSException {
    Session session = connection.createSession(Session.SESSION_TRANSACTED);
    MessageConsumer orders = session.createConsumer(session.createQueue(shop + ".orders"));
    MessageProducer invoices = session.createProducer(session.createQueue(shop + ".invoices"));
    connection.start();
    for (Message message; (message = orders.receive()) != null; ) {
        String order = message.getBody(String.class);
        invoices.send(session.createTextMessage("invoice " + order));
        session.commit();
        IO.println("committed " + order); // Outside the broker, so a line may be missing.
    }
    throw new JMSException("the consumer was closed");
}

void main(String[] args) throws InterruptedException {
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
