/** An MQTT 3.1.1 client that only sends. */

import { connect, type Socket } from "node:net";

function sized(text: string): number[] {
  const bytes = Buffer.from(text);
  return [0, bytes.length, ...bytes];
}

function packet(first: number, ...parts: number[][]): Buffer {
  const body = parts.flat();
  if (body.length > 127) throw new Error("the remaining length must fit one byte");
  return Buffer.from([first, body.length, ...body]);
}

/** Connects as guest with a persistent session and a will, subscribes, and retains a message on each topic. */
export function connectDevice(port: number, id: string, filter: string, topics: string[]): Socket {
  const socket = connect(port, "127.0.0.1").resume();
  const levelFlagsAndKeepAlive = [4, 0b1100_0100, 0, 0];
  socket.write(
    packet(0x10, sized("MQTT"), levelFlagsAndKeepAlive, ...[id, "last/will", "gone", "guest", "guest"].map(sized)),
  );
  socket.write(packet(0x82, [0, 1], sized(filter), [1]));
  for (const topic of topics) socket.write(packet(0x31, sized(topic), [...Buffer.from(id)]));
  return socket;
}
