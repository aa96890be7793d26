// Moves messages from the queue "down" to the queue "up" with stompjs, each in a transaction.
const fs = require("node:fs");
const { Client, Versions } = require("@stomp/stompjs");
const WebSocket = require("ws");

const [url, version, origin, ca, login, passcode, count] = process.argv.slice(2);
const stompVersions = new Versions([version]);
let left = Number(count);

function fail(reason) {
  console.error(reason);
  process.exit(1);
}

function move(message) {
  const { id: transaction, commit } = client.begin();
  const headers = { transaction, colour: message.headers.colour };
  client.publish({ destination: "/queue/up", binaryBody: message.binaryBody, headers });
  message.ack({ transaction });
  commit();
  if (--left === 0) client.deactivate();
}

const client = new Client({
  stompVersions,
  webSocketFactory: () => new WebSocket(url, stompVersions.protocolVersions(), { origin, ca: fs.readFileSync(ca) }),
  connectHeaders: { host: login, login, passcode },
  reconnectDelay: 0,
  onConnect: () => client.subscribe("/queue/down", move, { ack: "client-individual" }),
  onDisconnect: () => console.log("receipt"),
  onStompError: (frame) => fail(frame.body),
  onWebSocketError: (event) => fail(event.message),
});
client.activate();
