/** Moves of queues between groups: the API's documents, their texts, and the orders. */

import { request, RequestError } from "./client";
import type { Move } from "./documents";
import { plural } from "./format";
import { path } from "./url";

export interface Load {
  queues: number;
  message_rate: number;
  bytes: number;
}

export interface Shard extends Load {
  id: number;
  replicas: number;
  leader: string | null;
}

export interface QueueName {
  vhost: string;
  name: string;
}

export interface ProposedMove extends QueueName {
  from: number;
  to: number;
  reason: keyof Load;
  bytes: number;
}

export interface Proposal {
  moves: ProposedMove[];
  nodes: { name: string; before: Load; after: Load }[];
  partial: boolean;
  measured: boolean;
}

export const SIZES = [1, 3, 5, 7];

export function progress({ phase, failures, error }: Move): string {
  const text = phase.replace("_", " ");
  return error === null ? text : `${text}, after ${plural(failures, "failed attempt")}: ${error}`;
}

/** Returns where a queue can move: each request body as JSON, with its label. Groups of its own size come first. */
export function destinations(group: number, size: number, shards: readonly Shard[]): [string, string][] {
  const others = shards.filter(({ id, leader }) => id !== group && leader !== null);
  others.sort((a, b) => Number(b.replicas === size) - Number(a.replicas === size));
  return [
    ...others.map(({ id, replicas, queues }): [string, string] => [
      JSON.stringify({ group: id }),
      `Raft group ${id}: ${plural(replicas, "replica")}, ${plural(queues, "queue")}`,
    ]),
    ...SIZES.filter((replicas) => replicas !== size).map((replicas): [string, string] => [
      JSON.stringify({ replicas }),
      `Any Raft group with ${plural(replicas, "replica")}`,
    ]),
  ];
}

export function movePath({ vhost, name }: QueueName): string {
  return path`queues/${vhost}/${name}/move`;
}

/** Orders the moves, skipping queues that were deleted in the meantime. Returns how many were ordered. */
export async function orderAll(moves: readonly ProposedMove[]): Promise<number> {
  let ordered = 0;
  for (const move of moves) {
    try {
      await request(movePath(move), { method: "POST", body: { group: move.to } });
      ordered += 1;
    } catch (error) {
      if (!(error instanceof RequestError && error.status === 404)) throw error;
    }
  }
  return ordered;
}
