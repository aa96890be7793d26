/** Follows the cursors of searches in a queue, and of changes to the messages that match. */

import { request } from "./client";
import type { Message } from "./message";

export interface Found extends Message {
  id: string;
  origin: string | null;
  /** Set if only a header that any publisher can write names the origin. */
  origin_unverified?: boolean;
  delayed_until: number | null;
  /** Why the message died, and why it was not forwarded. */
  parked?: { reason: string; cause: string };
}

export interface Findings {
  selector: string;
  /** Set if only parked messages are searched. */
  parked?: true;
  messages: Found[];
  examined: number;
  /** Undefined before the first request, and null after the last. */
  next?: string | null;
}

export interface Order {
  selector?: string;
  parked?: true;
  id?: string;
  to?: string;
  dry_run: boolean;
}

export interface Report {
  examined: number;
  done: number;
  results: { queue: string | null; skipped: string | null; unverified?: boolean; messages: number }[];
  next: string | null;
  stopped: string | null;
}

const SHOWN = 20;

/** Yields the findings after each request, until there is another page of them. */
export async function* search(base: string, before: Findings): AsyncGenerator<Findings> {
  const { selector, parked } = before;
  const wanted = before.messages.length + SHOWN;
  let sum = before;
  while (sum.next !== null && sum.messages.length < wanted) {
    const query = { selector, parked, cursor: sum.next, count: wanted - sum.messages.length };
    const { messages, examined, next } = await request<Required<Omit<Findings, "selector" | "parked">>>(
      `${base}/search`,
      {
        query,
      },
    );
    sum = { ...before, next, messages: [...sum.messages, ...messages], examined: sum.examined + examined };
    yield sum;
  }
}

/** Yields the sum of the reports after each request. */
export async function* change(route: string, order: Order): AsyncGenerator<Report> {
  const results = new Map<string, Report["results"][number]>();
  let sum: Report = { examined: 0, done: 0, results: [], next: null, stopped: null };
  do {
    const report = await request<Report>(route, { method: "POST", body: { ...order, cursor: sum.next } });
    for (const result of report.results) {
      const key = JSON.stringify([result.queue, result.skipped, result.unverified]);
      results.set(key, { ...result, messages: result.messages + (results.get(key)?.messages ?? 0) });
    }
    sum = {
      ...report,
      examined: sum.examined + report.examined,
      done: sum.done + report.done,
      results: [...results.values()],
    };
    yield sum;
  } while (sum.next !== null);
}
