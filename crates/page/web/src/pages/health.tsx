/** The cluster's health, as Overview and Nodes show it. */

import type { Cluster, LinkStatus, Member, Node, Overview } from "../core/documents";
import { bytes, duration } from "../core/format";
import {
  type CriticalCheck,
  findings,
  isLive,
  isUnreplicated,
  linkFindings,
  nodeDaysLeft,
  shown,
} from "../core/health";
import { type Live, PAUSE_MS, useLive } from "../core/live";
import { Meter } from "../ui/meter";
import { Link } from "../ui/name";

const HEADINGS = {
  error: "The cluster has errors",
  warning: "The cluster is running with warnings",
  good: "All is well",
  unknown: "The state of the cluster is unknown",
  loading: "Checking the cluster…",
} as const;

/** Says that all is well only while every request that could show a fault succeeds. */
export function Health({ cluster, nodes }: { cluster: Live<Cluster>; nodes: Live<Node[]> }) {
  const overview = useLive<Pick<Overview, "alarms">>("overview", { columns: "alarms" });
  const critical = useLive<CriticalCheck>("health/checks/node-is-quorum-critical", undefined, PAUSE_MS, 503);
  const links = useLive<Pick<LinkStatus, "state">[]>("quorate/links", { columns: "state" });
  if (cluster.data === undefined) return null;
  const sources = [cluster, nodes, overview, critical, links];
  const failure = sources.find(({ error }) => error !== undefined)?.error;
  const found =
    cluster.error === undefined
      ? findings(cluster.data, nodes.data ?? [], overview.data?.alarms ?? [], critical.data)
      : [];
  if (links.error === undefined) found.push(...linkFindings(links.data ?? []));

  let level: keyof typeof HEADINGS = "good";
  if (found.some(({ kind }) => kind === "error")) level = "error";
  else if (found.length > 0) level = "warning";
  else if (failure !== undefined) level = "unknown";
  else if (sources.some(({ data }) => data === undefined)) level = "loading";

  const { length } = cluster.data.nodes;
  return (
    <section class={`state ${level}`} aria-live="polite" data-testid="state">
      <h2>{HEADINGS[level]}</h2>
      {found.length > 0 && (
        <ul>
          {found.map(({ kind, text, page }) => (
            <li key={text} class={kind}>
              {page === undefined ? text : <Link to={[page]}>{text}</Link>}
            </li>
          ))}
        </ul>
      )}
      {level === "unknown" && <p>{failure?.message}</p>}
      {level === "good" && (
        <p>
          {length === 1
            ? "The node is up. It is the only one, so nothing is replicated."
            : `All ${length} nodes are up, and the cluster can tolerate the loss of any one.`}
          {length > 1 && cluster.data.groups.some(isUnreplicated) && " Queues with one replica depend on their node."}
        </p>
      )}
    </section>
  );
}

/** Returns a member's state, which is unknown while the last request for the cluster has failed. */
export function stateOf(member: Member, { data, error }: Live<Cluster>): string {
  if (data === undefined || error !== undefined) return "unknown";
  return isLive(member, data) ? member.state : "down";
}

/** The memory, disk and uptime of a node, as far as it reports them. */
export function Resources({ node }: { node: Node | undefined }) {
  if (node === undefined) return null;
  const days = nodeDaysLeft(node);
  return (
    <>
      {node.mem_used !== undefined && node.mem_limit !== undefined && (
        <Meter label="Memory" value={node.mem_used} most={node.mem_limit} isBad={node.mem_alarm === true}>
          {bytes(node.mem_used)} of {bytes(node.mem_limit)}
        </Meter>
      )}
      {node.disk_free !== undefined && (
        <Line label="Disk free" value={bytes(node.disk_free)} isBad={node.disk_free_alarm === true} />
      )}
      {days !== null && <Line label="Disk full in" value={`${shown(days)} at this rate`} />}
      {node.uptime !== undefined && <Line label="Uptime" value={duration(node.uptime)} />}
    </>
  );
}

/** One fact on the card of a node. */
export function Line({ label, value, isBad = false }: { label: string; value: string; isBad?: boolean }) {
  return (
    <p class="pair">
      <span>{label}</span>
      <span class={isBad ? "name bad" : "name"}>{value}</span>
    </p>
  );
}
