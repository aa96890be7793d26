/** A stream's offsets, and its consumers of all protocols as one list. */

import type { Consumer, Queue, StreamConsumer, Totals } from "./documents";
import { count } from "./format";

/** A consumer of a stream. `offset` and `lag` are missing until it has a position. */
export interface Reader {
  id: string;
  /** The consumer tag, or the name that a subscription has given itself. */
  name: string;
  protocol: string;
  state: string | undefined;
  offset: number | null | undefined;
  lag: number | undefined;
  connection: string;
  user: string;
  settings: Record<string, unknown> | undefined;
}

/** Merges the consumers of all protocols. The one that is furthest behind comes first. */
export function readers(consumers: readonly Consumer[], subscriptions: readonly StreamConsumer[]): Reader[] {
  const overAmqp = consumers.map(({ consumer_tag: name, channel_details: channel, ...consumer }): Reader => ({
    id: `${channel.name ?? ""}\n${name}`,
    name,
    protocol: consumer.protocol ?? "AMQP 0-9-1",
    state: consumer.activity_status,
    offset: consumer.offset,
    lag: consumer.offset_lag,
    connection: channel.connection_name ?? "",
    user: channel.user ?? "",
    settings: consumer.arguments,
  }));
  const overStream = subscriptions.map(
    ({ subscription_id: id, connection_details: connection, ...subscription }): Reader => ({
      id: `${connection.name}\n${id}`,
      name: subscription.properties.name ?? `subscription ${id}`,
      protocol: "stream",
      state: subscription.activity_status,
      offset: subscription.offset,
      lag: subscription.offset_lag,
      connection: connection.name,
      user: connection.user,
      settings: subscription.properties,
    }),
  );
  return [...overAmqp, ...overStream].sort((one, other) => (other.lag ?? -1) - (one.lag ?? -1));
}

/** Describes the offsets of the messages that a stream retains. */
export function offsets({ first_offset: first, next_offset: next }: Pick<Queue, "first_offset" | "next_offset">) {
  if (first === undefined || next === undefined) return "–";
  return first < next ? `${count(first)} to ${count(next - 1)}` : `none; the next is ${count(next)}`;
}

/** Returns how many of all messages are retained by streams. */
export function retained(all: Totals | undefined, backlog: Totals | undefined): number | undefined {
  return all?.messages === undefined || backlog?.messages === undefined ? undefined : all.messages - backlog.messages;
}
