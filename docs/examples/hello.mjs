// Publishes a message with a confirm, fetches it, and prints "hello".

import amqp from "amqplib";

const connection = await amqp.connect("amqp://localhost");
const channel = await connection.createConfirmChannel();
await channel.assertQueue("greetings", { durable: true });
channel.sendToQueue("greetings", Buffer.from("hello"), { persistent: true });
await channel.waitForConfirms();
const message = await channel.get("greetings", { noAck: true });
console.log(message.content.toString());
await connection.close();
