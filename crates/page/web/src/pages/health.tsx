/** The cluster's health, as Overview and Nodes show it. */

import type { Cluster, Member, Node } from "../core/documents";
import { bytes, duration, plural } from "../core/format";
import { isLive, isUnreplicated, nodeDaysLeft, shown } from "../core/health";
import { type Live, useLive } from "../core/live";
import { pageOf, type Problems } from "../core/problems";
import { monitors } from "../core/user";
import { Meter } from "../ui/meter";
import { Link, Name } from "../ui/name";

const HEADINGS = {
  error: "The cluster has errors",
  warning: "The cluster is running with warnings",
  good: "All is well",
  unknown: "The state of the cluster is unknown",
  loading: "Checking the cluster…",
} as const;

/** Shows the server's problems. Without `cluster`, which only monitors may see, it says nothing while there are none. */
export function Health({ cluster }: { cluster?: Cluster }) {
  const { data, error } = useLive<Problems>("quorate/problems");
  const found = error === undefined ? (data?.problems ?? []) : [];
  if (cluster === undefined && found.length === 0) return null;

  let level: keyof typeof HEADINGS = found[0]?.severity ?? "good";
  if (error !== undefined) level = "unknown";
  else if (found.length === 0 && data?.unchecked_nodes.length !== 0) level = "loading";

  const length = cluster?.nodes.length;
  return (
    <section class={`state ${level}`} aria-live="polite" data-testid="state">
      <h2>{HEADINGS[level]}</h2>
      {found.length > 0 && (
        <ul>
          {found.map(({ severity, object, cause, next_step }) => (
            <li key={cause} class={severity}>
              {monitors() ? (
                <Link to={pageOf(object)}>
                  <Name name={cause} />
                </Link>
              ) : (
                <Name name={cause} />
              )}{" "}
              <span class="step">{next_step}</span>
            </li>
          ))}
          {data !== undefined && data.omitted > 0 && <li>{plural(data.omitted, "more problem")} of these kinds.</li>}
        </ul>
      )}
      {level === "unknown" && <p>{error?.message}</p>}
      {level === "loading" && data !== undefined && <p>No report yet from {data.unchecked_nodes.join(", ")}.</p>}
      {level === "good" && (
        <p>
          {length === 1
            ? "The node is up. It is the only one, so nothing is replicated."
            : `All ${length} nodes are up, and the cluster can tolerate the loss of any one.`}
          {length !== 1 && cluster?.groups.some(isUnreplicated) && " Queues with one replica depend on their node."}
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
