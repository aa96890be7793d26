// See docs/how-to/survive-a-failover.md.

import com.rabbitmq.client.*;

final List<String> NODES = List.of("127.0.0.1:5672", "127.0.0.1:5673", "127.0.0.1:5674");

record Message(String id, byte[] body) {}

Message unconfirmed; // Outlives the connection.

void send(Channel channel, String queue) throws Exception {
    channel.confirmSelect();
    while (true) {
        if (unconfirmed == null) {
            var line = IO.readln();
            if (line == null) {
                return;
            }
            unconfirmed = new Message(UUID.randomUUID().toString(), line.getBytes());
        }
        var properties = MessageProperties.PERSISTENT_BASIC.builder().messageId(unconfirmed.id()).build();
        channel.basicPublish("", queue, properties, unconfirmed.body());
        channel.waitForConfirmsOrDie();
        unconfirmed = null;
        IO.println("confirmed");
    }
}

void receive(Channel channel, String queue) throws Exception {
    var ended = new CompletableFuture<String>();
    DeliverCallback process = (tag, delivery) -> {
        IO.println(new String(delivery.getBody()));
        channel.basicAck(delivery.getEnvelope().getDeliveryTag(), false);
    };
    channel.basicQos(50);
    channel.basicConsume(queue, false, process,
        tag -> ended.complete("the consumer was cancelled"),
        (tag, signal) -> ended.complete(signal.getMessage()));
    throw new IOException(ended.get());
}

void main(String[] args) throws InterruptedException {
    String role = args[0], queue = args[1];
    var factory = new ConnectionFactory();
    factory.setAutomaticRecoveryEnabled(false); // The loop below reconnects.
    factory.setRequestedHeartbeat(10);
    factory.setConnectionTimeout(10_000);
    for (int attempt = 0; ; attempt++) {
        var node = NODES.get(attempt % NODES.size());
        try (var connection = factory.newConnection(Address.parseAddresses(node))) {
            var channel = connection.createChannel();
            channel.queueDeclare(queue, true, false, false, null);
            if (role.equals("send")) {
                send(channel, queue);
            } else {
                receive(channel, queue);
            }
            return;
        } catch (Exception error) {
            System.err.println(node + ": " + error);
            Thread.sleep(500);
        }
    }
}
