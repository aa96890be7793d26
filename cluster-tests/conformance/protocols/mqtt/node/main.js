// MQTT.js sends requests at each URL in each version, and a client of AMQP 1.0 answers them. Run by test_libraries.py.
'use strict';

const assert = require('node:assert/strict');
const { on, once } = require('node:events');
const fs = require('node:fs');
const mqtt = require('mqtt');
const rhea = require('rhea');

const [username, password, caFile, amqpPort, ...urls] = process.argv.slice(2);
const login = { username, password, ca: fs.readFileSync(caFile), reconnectPeriod: 0 };

function startResponder() {
  const [vhost, user] = username.split(':');
  const address = { host: '127.0.0.1', port: Number(amqpPort), hostname: `vhost:${vhost}`, tcp_no_delay: true };
  const connection = rhea.connect({ ...address, username: user, password, reconnect: false });
  const sender = connection.open_sender('/exchanges/amq.topic/down.answer');
  connection.open_receiver('/queues/amqp10').on('message', ({ message }) => {
    sender.send({ durable: true, body: message.body, application_properties: message.application_properties });
  });
  return connection;
}

async function resumeSession() {
  const client = mqtt.connect(urls[0], { ...login, clientId: 'js', clean: false });
  const [topic, payload] = await once(client, 'message');
  assert.deepEqual([topic, String(payload)], ['down/first', '7']);
  await client.endAsync();
}

async function request(url, protocolVersion) {
  // With MQIsdp, the WebSocket subprotocol is mqttv3.1.
  const protocolId = protocolVersion === 3 ? 'MQIsdp' : 'MQTT';
  const client = await mqtt.connectAsync(url, { ...login, protocolVersion, protocolId }, false);
  const messages = on(client, 'message');
  await client.subscribeAsync('down/+', { qos: 1 });
  for (const qos of [0, 1, 2]) {
    const text = `${url} ${protocolVersion} ${qos}`;
    await client.publishAsync('up/request', text, { qos, properties: { userProperties: { k: 'v' } } });
    const [topic, payload, packet] = (await messages.next()).value;
    assert.deepEqual([topic, String(payload), packet.qos], ['down/answer', text, 1]);
    assert.equal(packet.properties?.userProperties?.k, protocolVersion === 5 ? 'v' : undefined);
  }
  await client.endAsync();
}

async function main() {
  await resumeSession();
  const responder = startResponder();
  for (const url of urls) {
    for (const version of [4, 5, 3]) await request(url, version);
  }
  responder.close();
}

main();
