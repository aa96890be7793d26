/** The upgrade of the cluster: its data format, the versions of its nodes, and the hold. */

/** A member, as `GET /api/upgrade` shows it. */
export interface NodeVersion {
  name: string;
  running: boolean;
  version: string | null;
  latest_data_format: number | null;
  holds_upgrade: boolean;
}

/** The answer to `GET /api/upgrade`. */
export interface Upgrade {
  data_format: number;
  latest_data_format: number;
  state: "finished" | "held" | "in_progress";
  /** Whether the cluster has a stored hold. */
  hold: boolean;
  waiting: string | null;
  nodes: NodeVersion[];
}

/** Says whether the upgrade is finished, and what holds it. */
export function describe({ state, hold, nodes }: Upgrade): string {
  if (state === "finished") return "No upgrade is in progress.";
  if (state === "in_progress") return "An upgrade is in progress, and is not held.";
  const holders = nodes.filter((node) => node.holds_upgrade).map((node) => node.name);
  const causes: string[] = [];
  if (hold) causes.push("an operator");
  if (holders.length > 0) causes.push(`the settings of ${holders.join(", ")}`);
  return `Upgrades are held by ${causes.join(" and by ")}.`;
}
