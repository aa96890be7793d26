// Publishes a message with a confirm, fetches it, and prints "hello".

import com.rabbitmq.client.*;

void main() throws Exception {
    try (var connection = new ConnectionFactory().newConnection()) {
        var channel = connection.createChannel();
        channel.queueDeclare("greetings", true, false, false, null);
        channel.confirmSelect();
        channel.basicPublish("", "greetings", MessageProperties.PERSISTENT_BASIC, "hello".getBytes());
        channel.waitForConfirmsOrDie();
        IO.println(new String(channel.basicGet("greetings", true).getBody()));
    }
}
