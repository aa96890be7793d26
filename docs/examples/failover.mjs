// See docs/how-to/survive-a-failover.md.

import { randomUUID } from "node:crypto";
import { createInterface } from "node:readline";
import { setTimeout } from "node:timers/promises";
import amqp from "amqplib";

const NODES = ["127.0.0.1:5672", "127.0.0.1:5673", "127.0.0.1:5674"];
const [role, queue] = process.argv.slice(2);
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
let unconfirmed; // Outlives the connection.

async function send(channel) {
  for (;;) {
    if (!unconfirmed) {
      const line = await input.next();
      if (line.done) return;
      unconfirmed = { id: randomUUID(), body: Buffer.from(line.value) };
    }
    channel.sendToQueue(queue, unconfirmed.body, { persistent: true, messageId: unconfirmed.id });
    await channel.waitForConfirms(); // Throws unless the message is confirmed.
    unconfirmed = undefined;
    console.log("confirmed");
  }
}

async function receive(channel) {
  await channel.prefetch(50);
  await new Promise((_, reject) => {
    channel.on("close", () => reject(new Error("the channel was closed")));
    const handle = (message) => {
      if (!message) return reject(new Error("the consumer was cancelled"));
      console.log(message.content.toString());
      channel.ack(message);
    };
    channel.consume(queue, handle).catch(reject);
  });
}

for (let attempt = 0; ; attempt++) {
  const node = NODES[attempt % NODES.length];
  const report = (error) => console.error(`${node}: ${error.message}`);
  let connection;
  try {
    connection = await amqp.connect(`amqp://${node}?heartbeat=10`, { timeout: 10_000 });
    connection.on("error", report); // An error event without a listener would end the process.
    const channel = await connection.createConfirmChannel();
    channel.on("error", report);
    await channel.assertQueue(queue, { durable: true });
    await (role === "send" ? send(channel) : receive(channel));
    break;
  } catch (error) {
    report(error);
    await setTimeout(500);
  } finally {
    await connection?.close().catch(() => {});
  }
}
