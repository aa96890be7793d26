/** Readable forms of the numbers in well-known properties, headers, arguments and policy keys. */

import { bytes, duration, time } from "./format";

/** Keys without their `x-`. */
const TIMESTAMPS = new Set(["timestamp", "time", "timestamp_in_ms", "sender-time", "opt-delivery-time"]);
const MILLISECONDS = new Set([
  "message-ttl",
  "expires",
  "expiration",
  "original-expiration",
  "delay",
  "consumer-timeout",
  "consumer-disconnected-timeout",
  "delayed-retry-min",
  "delayed-retry-max",
]);
const SIZES = new Set(["max-length-bytes", "stream-max-segment-size-bytes"]);

/** The years 2001 to 2286 in seconds since 1970. Other numbers under such a key are probably not dates. */
const SECONDS = { least: 1e9, most: 1e10 };

/** Returns the date, duration or size that a value stands for, or undefined if the number says it all. */
export function meaning(key: string, value: unknown): string | undefined {
  const name = key.replace(/^x-/, "");
  // AMQP carries a message's expiration as text.
  const number = name.endsWith("expiration") && typeof value === "string" ? Number(value) : value;
  if (typeof number !== "number" || !Number.isFinite(number)) return undefined;
  if (TIMESTAMPS.has(name)) return date(number);
  if (MILLISECONDS.has(name) && number >= 0) return number < 1000 ? `${number} ms` : duration(number);
  if (SIZES.has(name) && number >= 1024) return bytes(number);
  if (name === "delivery_mode") return number === 2 ? "persistent" : "transient";
  return undefined;
}

/** Formats a timestamp in seconds, as AMQP defines it, or in milliseconds, as many publishers send it. */
export function date(timestamp: number): string | undefined {
  const seconds = [timestamp, timestamp / 1000].find((value) => value >= SECONDS.least && value < SECONDS.most);
  return seconds === undefined ? undefined : time(seconds * 1000);
}
