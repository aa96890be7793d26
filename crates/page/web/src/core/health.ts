/** What is wrong with a cluster, worst first, and which groups cannot lose another node. */

import type { Cluster, Node } from "./documents";
import { plural } from "./format";
import { daysLeft } from "./samples";

export interface Finding {
  kind: "error" | "warning";
  text: string;
}

/** The answer of the check `node-is-quorum-critical`. It also knows which replicas lag behind. */
export interface CriticalCheck {
  status: string;
  reason?: string;
}

/** Asks for the nodes with the last day of their disks, by which their growth is told, and without what nobody looks at. */
export const NODES = {
  node_stats_age: 86_400,
  node_stats_incr: 300,
  columns: [
    "name,running,being_drained,uptime,rabbitmq_version,fd_used,fd_total,mem_used,mem_limit,mem_alarm",
    "disk_free,disk_free_limit,disk_free_alarm,disk_free_details",
  ].join(","),
};

/** Below this time until a disk is full, the overview warns. */
const DAYS_SHORT = 7;

export function findings(
  cluster: Cluster,
  nodes: readonly Node[],
  alarms: readonly string[],
  critical?: CriticalCheck,
): Finding[] {
  const found: Finding[] = [];
  const add = (kind: Finding["kind"], text: string): void => void found.push({ kind, text });
  const live = new Set(cluster.nodes.filter((node) => node.live).map((node) => node.name));
  for (const alarm of alarms) add("error", alarm);
  for (const node of cluster.nodes) if (!live.has(node.name)) add("error", `Node ${node.name} is not responding.`);

  const votes = cluster.groups.map(({ members }) => spareVotes(members, live));
  const lost = votes.filter((spare) => spare < 0).length;
  if (lost > 0)
    add(
      "error",
      `${plural(lost, "Raft group")} ${lost === 1 ? "has" : "have"} no majority: the affected queues are unavailable.`,
    );
  const leaderless = cluster.groups.filter((group, at) => group.leader === null && (votes[at] ?? 0) >= 0).length;
  if (leaderless > 0)
    add("warning", `${plural(leaderless, "Raft group")} ${leaderless === 1 ? "is" : "are"} electing a leader.`);
  // A cluster of one node never had a spare one.
  const endangered = cluster.groups.filter(({ members }, at) => members.length > 1 && votes[at] === 0).length;
  if (endangered > 0) {
    add("warning", `${plural(endangered, "Raft group")} would stop if one more node failed. Do not stop another node.`);
  }
  if (endangered === 0 && critical?.status === "failed") {
    add("warning", `Do not stop node ${cluster.node} now: ${critical.reason ?? "queues need it for a majority"}`);
  }
  for (const node of nodes) {
    const days = nodeDaysLeft(node);
    if (days !== null && days < DAYS_SHORT)
      add("warning", `The disk of ${node.name} will be full in ${shown(days)} at the current rate.`);
  }
  if (cluster.waiting !== null && cluster.waiting !== "")
    add("warning", `Cluster change in progress: ${cluster.waiting}`);
  return found;
}

/** Returns how many more voters a group may lose. Below zero it has lost its majority. */
export function spareVotes(members: readonly string[], live: ReadonlySet<string>): number {
  const majority = Math.floor(members.length / 2) + 1;
  return members.filter((member) => live.has(member)).length - majority;
}

export function nodeDaysLeft(node: Node): number | null {
  if (node.disk_free === undefined) return null;
  return daysLeft(node.disk_free_details, node.disk_free, node.disk_free_limit ?? 0);
}

export function shown(days: number): string {
  if (days >= 1) return plural(Math.floor(days), "day");
  return days * 24 >= 1 ? plural(Math.floor(days * 24), "hour") : "less than an hour";
}
