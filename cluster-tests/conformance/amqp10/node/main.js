// rhea over TCP and over WebSocket. Prints "ok - NAME" or "not ok - NAME: REASON" for each case.
//
// Arguments: the first node's HTTP address (host:port), then the nodes' AMQP URIs. AMQP10_CASE selects cases by name.
'use strict';

const assert = require('node:assert/strict');
const crypto = require('node:crypto');
const { on, once } = require('node:events');
const rhea = require('rhea');
const WebSocket = require('ws');

const [http, ...uris] = process.argv.slice(2);
const nodes = uris.map((uri) => new URL(uri));
const timeoutMs = 20000;
const dataSection = rhea.message.data_section;

// The nodes as one case sees them. Its connections are closed and its queues deleted when the case ends.
class Trial {
  signal = AbortSignal.timeout(timeoutMs);
  connections = [];
  queues = [];

  // `path` is that of the WebSocket; without it, connections use plain TCP.
  constructor(path) {
    this.path = path;
  }

  async event(emitter, name) {
    try {
      return (await once(emitter, name, { signal: this.signal }))[0];
    } catch (error) {
      throw error.name === 'AbortError' ? new Error(`timed out waiting for ${name}`) : error;
    }
  }

  // Nodes count from 1 and wrap, so one node is enough.
  dial(node, overrides = {}) {
    const { host, hostname, port, username, password } = nodes[(node - 1) % nodes.length];
    const container = rhea.create_container();
    const options = { host: hostname, port, username, password, reconnect: false, ...overrides };
    if (this.path) {
      options.connection_details = container.websocket_connect(WebSocket)(`ws://${host}${this.path}`, ['amqp']);
    }
    // Without these listeners, rhea throws errors or prints warnings outside of any case.
    container.on('error', (error) => console.error(error));
    container.on('disconnected', () => {});
    const connection = container.connect(options);
    this.connections.push(connection);
    return connection;
  }

  async connect(node, overrides) {
    const connection = this.dial(node, overrides);
    await this.event(connection, 'connection_open');
    return connection;
  }

  async close(connection) {
    connection.close();
    await this.event(connection, 'connection_close');
  }

  async queue() {
    const name = `amqp10-${crypto.randomUUID()}`;
    await queueRequest('PUT', name, { durable: true, arguments: { 'x-queue-type': 'quorum' } });
    this.queues.push(name);
    return `/queues/${name}`;
  }

  // Sends the bodies as fast as credit allows, and waits until all are accepted.
  async send(connection, address, bodies) {
    const sender = connection.open_sender(address);
    const outcomes = on(sender, 'settled', { signal: this.signal });
    for (const body of bodies) {
      while (!sender.sendable()) await this.event(sender, 'sendable');
      sender.send({ body, durable: true });
    }
    for (const _ of bodies) {
      const [{ delivery }] = (await outcomes.next()).value;
      assert.ok(rhea.message.is_accepted(delivery.remote_state.described()), 'a message was not accepted');
    }
    await outcomes.return();
  }

  // Opens a receiver whose method `take` returns the next delivery's context.
  receiver(connection, options) {
    const receiver = connection.open_receiver(options);
    const deliveries = on(receiver, 'message', { signal: this.signal });
    receiver.take = async () => (await deliveries.next()).value[0];
    return receiver;
  }

  // Checks that the queue has exactly these bodies: a message that is sent now must follow them.
  async expectContents(queue, bodies) {
    const connection = await this.connect(3);
    await this.send(connection, queue, ['last']);
    const receiver = this.receiver(connection, queue);
    for (const body of [...bodies, 'last']) assert.deepEqual((await receiver.take()).message.body, body);
  }

  async cleanUp() {
    this.signal = AbortSignal.timeout(timeoutMs);
    for (const connection of this.connections) if (connection.is_open()) await this.close(connection);
    for (const name of this.queues) await queueRequest('DELETE', name);
  }
}

async function queueRequest(method, name, body) {
  const response = await fetch(`http://${http}/api/queues/%2F/${name}`, {
    method,
    headers: {
      authorization: `Basic ${btoa(`${nodes[0].username}:${nodes[0].password}`)}`,
      'content-type': 'application/json',
    },
    body: body && JSON.stringify(body),
    signal: AbortSignal.timeout(timeoutMs),
  });
  assert.ok(response.ok, `${method} ${name}: ${response.status} ${await response.text()}`);
}

const onBothTransports = {
  '3,000 messages are accepted and arrive in order': async (trial) => {
    const queue = await trial.queue();
    const bodies = Array.from({ length: 3000 }, (_, number) => ({ number }));
    await trial.send(await trial.connect(1), queue, bodies);
    await trial.expectContents(queue, bodies);
  },

  'a message of 3 MB arrives whole': async (trial) => {
    const queue = await trial.queue();
    const content = crypto.randomBytes(3_000_000);
    await trial.send(await trial.connect(1), queue, [dataSection(content)]);
    const { message } = await trial.receiver(await trial.connect(2), queue).take();
    assert.ok(content.equals(message.body.content), 'the body differs');
  },

  'a released message returns, and an accepted one does not': async (trial) => {
    const queue = await trial.queue();
    await trial.send(await trial.connect(1), queue, ['a']);
    const connection = await trial.connect(2);
    const receiver = trial.receiver(connection, { source: queue, autoaccept: false });
    (await receiver.take()).delivery.release();
    const { message, delivery } = await receiver.take();
    assert.deepEqual([message.body, Boolean(message.first_acquirer)], ['a', false]);
    delivery.accept();
    await trial.close(connection);
    await trial.expectContents(queue, []);
  },

  'a lost connection returns its messages as failed': async (trial) => {
    const queue = await trial.queue();
    await trial.send(await trial.connect(1), queue, ['a']);
    const connection = await trial.connect(2);
    await trial.receiver(connection, { source: queue, autoaccept: false }).take();
    connection.socket.end();
    await trial.event(connection, 'disconnected');
    const { message } = await trial.receiver(await trial.connect(3), queue).take();
    assert.deepEqual([message.body, message.delivery_count], ['a', 1]);
  },

  'a wrong password fails the login': async (trial) => {
    const { error } = await trial.event(trial.dial(1, { password: 'wrong' }), 'connection_error');
    assert.equal(error.condition, 'amqp:unauthorized-access');
  },
};

const onTcp = {
  'a drain delivers the waiting message and uses up the credit': async (trial) => {
    const queue = await trial.queue();
    await trial.send(await trial.connect(1), queue, ['a']);
    const receiver = trial.receiver(await trial.connect(2), { source: queue, credit_window: 0 });
    await trial.event(receiver, 'receiver_open');
    receiver.add_credit(5);
    receiver.drain_credit();
    await trial.event(receiver, 'receiver_drained');
    assert.equal((await receiver.take()).message.body, 'a');
    assert.equal(receiver.credit, 0);
  },

  'a dynamic receiver gets a reply from another node': async (trial) => {
    const receiver = trial.receiver(await trial.connect(1), { source: { dynamic: true } });
    await trial.event(receiver, 'receiver_open');
    assert.ok(receiver.source?.address, 'the link is refused');
    await trial.send(await trial.connect(2), receiver.source.address, ['pong']);
    assert.equal((await receiver.take()).message.body, 'pong');
  },

  'deleting a queue closes its receiver with resource-deleted': async (trial) => {
    const queue = await trial.queue();
    const receiver = trial.receiver(await trial.connect(2), queue);
    await trial.send(await trial.connect(1), queue, ['a']);
    await receiver.take();
    await Promise.all([trial.event(receiver, 'receiver_error'), queueRequest('DELETE', trial.queues.pop())]);
    assert.equal(receiver.error.condition, 'amqp:resource-deleted');
  },

  'resuming a link is refused, and the session continues': async (trial) => {
    const queue = await trial.queue();
    const connection = await trial.connect(1);
    const receiver = connection.open_receiver(queue);
    // rhea has no option for this field; it sends the attach frame on the next tick.
    receiver.local.attach.unsettled = rhea.types.Map32([rhea.types.wrap_binary(Buffer.from('tag')), rhea.types.Null()]);
    await trial.event(receiver, 'receiver_error');
    assert.equal(receiver.error.condition, 'amqp:not-implemented');
    await trial.send(connection, queue, ['a']);
  },

  'an unknown virtual host is refused with an error': async (trial) => {
    const connection = trial.dial(1, { hostname: 'vhost:amqp10-missing' });
    await trial.event(connection, 'connection_error');
    assert.match(connection.error.description, /amqp10-missing/);
  },
};

const onWebSocket = {
  'the handshake selects the subprotocol amqp, on any path': async (trial) => {
    for (const path of ['/', '/ws', '/$servicebus/websocket?a=b']) {
      const socket = new WebSocket(`ws://${nodes[0].host}${path}`, ['binary', 'amqp']);
      await trial.event(socket, 'open');
      socket.terminate();
      assert.equal(socket.protocol, 'amqp');
    }
  },

  'a handshake without that subprotocol is refused': async (trial) => {
    const socket = new WebSocket(`ws://${nodes[0].host}/`, ['mqtt']);
    assert.match((await trial.event(socket, 'error')).message, /Unexpected server response: 4\d\d/);
  },

  'a ping is answered': async (trial) => {
    const socket = new WebSocket(`ws://${nodes[0].host}/`, ['amqp']);
    await trial.event(socket, 'open');
    socket.ping('hello');
    assert.equal(String(await trial.event(socket, 'pong')), 'hello');
    socket.terminate();
  },
};

async function passes(name, body, trial) {
  try {
    await body(trial).finally(() => trial.cleanUp());
    console.log(`ok - ${name}`);
    return true;
  } catch (error) {
    console.log(`not ok - ${name}: ${error.message.replace(/\s+/g, ' ')}`);
    console.error(error);
    return false;
  }
}

async function main() {
  // The timers of AbortSignal do not keep the process alive, so it would end silently when a socket closes.
  setInterval(() => {}, timeoutMs);
  const transports = [
    ['TCP', undefined, { ...onBothTransports, ...onTcp }],
    ['WebSocket', '/amqp', { ...onBothTransports, ...onWebSocket }],
  ];
  let status = 0;
  for (const [transport, path, cases] of transports) {
    for (const [text, body] of Object.entries(cases)) {
      const name = `${transport}: ${text}`;
      if (name.includes(process.env.AMQP10_CASE ?? '') && !(await passes(name, body, new Trial(path)))) status = 1;
    }
  }
  process.exit(status);
}

main();
