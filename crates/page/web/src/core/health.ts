/** What is wrong with a cluster, worst first, and which groups cannot lose another node. */

import type { Cluster, Group, LinkStatus, Member, Node } from "./documents";
import { plural } from "./format";
import { daysLeft } from "./samples";

export interface Finding {
  kind: "error" | "warning";
  text: string;
  /** The page that has the details. */
  page?: string;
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
    "name,running,being_drained,uptime,product_version,fd_used,fd_total,mem_used,mem_limit,mem_alarm",
    "disk_free,disk_free_limit,disk_free_alarm,disk_free_details",
  ].join(","),
};

/** Below this time until a disk is full, the overview warns. */
const DAYS_SHORT = 7;

const STATES = {
  joining: "is joining the cluster",
  draining: "is drained and accepts no clients",
  leaving: "is leaving the cluster",
} as const;

export function findings(
  cluster: Cluster,
  nodes: readonly Node[],
  alarms: readonly string[],
  critical?: CriticalCheck,
): Finding[] {
  const found: Finding[] = [];
  const add = (kind: Finding["kind"], text: string): void => void found.push({ kind, text });
  const live = new Set(cluster.nodes.filter((node) => isLive(node, cluster)).map((node) => node.name));
  for (const alarm of alarms) add("error", alarm);
  for (const node of cluster.nodes) if (!live.has(node.name)) add("error", `Node ${node.name} is not responding.`);

  const votes = cluster.groups.map((group) => spareVotesOf(group, cluster));
  const lost = votes.filter((spare) => spare < 0).length;
  if (lost > 0)
    add(
      "error",
      `${plural(lost, "Raft group")} ${lost === 1 ? "has" : "have"} no majority: the affected queues are unavailable.`,
    );
  const leaderless = cluster.groups.filter((group, at) => group.leader === null && (votes[at] ?? 0) >= 0).length;
  if (leaderless > 0)
    add("warning", `${plural(leaderless, "Raft group")} ${leaderless === 1 ? "is" : "are"} electing a leader.`);
  for (const { name, state } of cluster.nodes) {
    if (live.has(name) && state !== "up") add("warning", `Node ${name} ${STATES[state]}.`);
  }
  // A cluster of one node never had a spare one.
  const endangered =
    cluster.nodes.length > 1
      ? cluster.groups.filter((group, at) => votes[at] === 0 && !isUnreplicated(group)).length
      : 0;
  if (endangered > 0) {
    add("warning", `${plural(endangered, "Raft group")} would stop if one more node failed. Do not stop another node.`);
  }
  if (endangered === 0 && lost === 0 && critical?.status === "failed") {
    add("warning", `Do not stop node ${cluster.node} now: ${critical.reason ?? "queues need it for a majority"}`);
  }
  for (const node of nodes) {
    const days = nodeDaysLeft(node);
    if (days !== null && days < DAYS_SHORT)
      add("warning", `The disk of ${node.name} will be full in ${shown(days)} at the current rate.`);
  }
  const versions = new Set(nodes.flatMap((node) => node.product_version ?? []));
  if (versions.size > 1) add("warning", `The nodes run different versions: ${[...versions].join(", ")}.`);
  // Without a majority no change makes progress.
  if (cluster.waiting && lost === 0) add("warning", `Cluster change in progress: ${cluster.waiting}`);
  return found;
}

/** Reports the links that should forward messages and cannot. A stopped link is an operator's choice. */
export function linkFindings(links: readonly Pick<LinkStatus, "state">[]): Finding[] {
  const found: Finding[] = [];
  const failed = links.filter(({ state }) => state === "failed").length;
  const blocked = links.filter(({ state }) => state === "blocked").length;
  if (failed > 0)
    found.push({
      kind: "error",
      text: `${plural(failed, "link")} ${failed === 1 ? "has" : "have"} failed.`,
      page: "links",
    });
  if (blocked > 0)
    found.push({
      kind: "warning",
      text: `${plural(blocked, "link")} ${blocked === 1 ? "is" : "are"} blocked by the destination.`,
      page: "links",
    });
  return found;
}

/** Whether a shard group is meant to have a single replica. */
export function isUnreplicated({ id, wanted }: Group): boolean {
  return id !== 0 && wanted.length === 1;
}

/** As `spareVotes`. The node learns of a lost majority some seconds before it declares the other nodes down. */
export function spareVotesOf(group: Group, cluster: Cluster): number {
  if (cluster.lost_majority?.groups.includes(group.id) === true) return -1;
  return spareVotes(
    group.members,
    new Set(cluster.nodes.filter((node) => isLive(node, cluster)).map(({ name }) => name)),
  );
}

export function isLive(member: Member, cluster: Cluster): boolean {
  return member.live && cluster.lost_majority?.missing.includes(member.name) !== true;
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
