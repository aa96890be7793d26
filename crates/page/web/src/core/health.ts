/** How many nodes a Raft group can lose, and when a disk will be full. */

import type { Cluster, Group, Member, Node } from "./documents";
import { plural } from "./format";
import { daysLeft } from "./samples";

/** Asks for the nodes with the last day of their disks, by which their growth is told, and without what nobody looks at. */
export const NODES = {
  node_stats_age: 86_400,
  node_stats_incr: 300,
  columns: [
    "name,running,being_drained,uptime,product_version,fd_used,fd_total,mem_used,mem_limit,mem_alarm",
    "disk_free,disk_free_limit,disk_free_alarm,disk_free_details",
  ].join(","),
};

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
