// Publishes a message with a confirm, fetches it, and prints "hello".

import com.rabbitmq.client.*;

public class Hello {
    public static void main(String[] args) throws Exception {
        try (var connection = new ConnectionFactory().newConnection()) {
            var channel = connection.createChannel();
            channel.queueDeclare("greetings", true, false, false, null);
            channel.confirmSelect();
            channel.basicPublish("", "greetings", MessageProperties.PERSISTENT_BASIC, "hello".getBytes());
            channel.waitForConfirmsOrDie();
            System.out.println(new String(channel.basicGet("greetings", true).getBody()));
        }
    }
}
