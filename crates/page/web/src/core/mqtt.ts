/** The documents of MQTT sessions and retained messages. */

import { duration, time } from "./format";
import type { Message } from "./message";

export interface MqttSubscription {
  filter: string;
  qos: number;
  no_local: boolean;
  retain_as_published: boolean;
}

export interface MqttSession {
  client_id: string;
  user: string | null;
  connected: boolean;
  node: string | null;
  disconnected_at: number | null;
  expiry_s: number | null;
  expires_at: number | null;
  will: { topic: string | null; delay_s: number; retain: boolean } | null;
  queues: string[];
  messages?: number;
  message_bytes?: number;
  subscription_count: number;
  subscriptions?: MqttSubscription[];
}

export interface RetainedMessage extends Message {
  topic: string;
  qos: number;
}

/** A page of a list. `next` is the `after` of the following page. */
export interface CursorPage<T> {
  items: T[];
  next: string | null;
}

/** Describes when a session ends. */
export function expiry({ expires_at, expiry_s }: MqttSession): string {
  if (expires_at !== null) return time(expires_at);
  if (expiry_s === null) return "never";
  return expiry_s === 0 ? "with the connection" : `${duration(expiry_s * 1000)} after disconnecting`;
}
