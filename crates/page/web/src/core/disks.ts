/** Scrubs, repairs and lost messages, as `cluster/disks` reports them. */

import { bytes, duration, time } from "./format";
import { path } from "./url";

export interface Scrub {
  passes: number;
  finished_at: number | null;
  took_ms: number | null;
  running: { started_at: number; bytes: number; entries_checked: number; entries: number } | null;
}

/** The counts are batches of messages. `damaged` and `repaired` start at zero with the node. */
export interface Disk {
  name: string;
  damaged: number;
  repaired: number;
  unrepaired: number;
  scrub: Scrub;
}

/** The messages of one queue that no replica can read. */
export interface Lost {
  vhost: string;
  queue: string;
  group: number;
  messages: number;
  /** The replicas that did not answer, and may still have the messages. */
  unanswered: string[];
}

export interface Disks {
  nodes: Disk[];
  silent: string[];
  lost: Lost[];
  /** The sum over all queues, including those beyond the end of `lost`. */
  lost_messages: number;
}

export function lostPath({ vhost, queue }: Lost): string {
  return path`queues/${vhost}/${queue}/lost`;
}

export function scrubProgress({ running }: Scrub): string {
  if (running === null) return "idle";
  const percent = Math.min(100, Math.floor((100 * running.entries_checked) / Math.max(1, running.entries)));
  return `${percent} %, ${bytes(running.bytes)} read`;
}

export function lastScrub({ finished_at, took_ms }: Scrub): string {
  return finished_at === null ? "none yet" : `${time(finished_at)}, took ${duration(took_ms)}`;
}
