import { useMemo } from "preact/hooks";
import type { Cluster, Node, Overview as Document } from "../core/documents";
import { bytes, count, duration, rate } from "../core/format";
import { type CriticalCheck, findings, nodeDaysLeft, NODES, shown } from "../core/health";
import { PAUSE_MS, useLive } from "../core/live";
import { levels, rates } from "../core/samples";
import { monitors } from "../core/user";
import { Chart } from "../ui/chart";
import { Meter } from "../ui/meter";
import { Link, Name } from "../ui/name";
import { Loaded } from "../ui/notice";

/** Ten minutes, one value each five seconds. */
const HISTORY = { msg_rates_age: 600, msg_rates_incr: 5, lengths_age: 600, lengths_incr: 5 };

export function Overview() {
  const overview = useLive<Document>("overview", HISTORY);
  return (
    <>
      <h1>Overview</h1>
      {monitors() && <State alarms={overview.data?.alarms ?? []} />}
      <Loaded of={overview}>{(data) => <Figures data={data} />}</Loaded>
    </>
  );
}

/** One look tells whether the cluster is well. */
function State({ alarms }: { alarms: string[] }) {
  const cluster = useLive<Cluster>("cluster");
  const nodes = useLive<Node[]>("nodes", NODES);
  const critical = useLive<CriticalCheck>("health/checks/node-is-quorum-critical", undefined, PAUSE_MS, 503);
  return (
    <Loaded of={cluster}>
      {(data) => {
        const known = nodes.data ?? [];
        const found = findings(data, known, alarms, critical.data);
        const isBad = found.some(({ kind }) => kind === "error");
        return (
          <>
            <section
              class={`state ${isBad ? "error" : found.length > 0 ? "warning" : "good"}`}
              aria-live="polite"
              data-testid="state"
            >
              <h2>
                {isBad
                  ? "The cluster has errors"
                  : found.length > 0
                    ? "The cluster is running with warnings"
                    : "All is well"}
              </h2>
              {found.length > 0 ? (
                <ul>
                  {found.map(({ kind, text }) => (
                    <li key={text} class={kind}>
                      {text}
                    </li>
                  ))}
                </ul>
              ) : (
                <p>
                  {data.nodes.length === 1
                    ? "The node is up."
                    : `All ${data.nodes.length} nodes are up, and the cluster can tolerate the loss of any one.`}
                </p>
              )}
            </section>
            <section class="cards" aria-label="Nodes">
              {data.nodes.map((member) => (
                <NodeCard
                  key={member.id}
                  member={member}
                  node={known.find(({ name }) => name === member.name)}
                  groups={data.groups.length}
                />
              ))}
            </section>
          </>
        );
      }}
    </Loaded>
  );
}

function NodeCard({
  member,
  node,
  groups,
}: {
  member: Cluster["nodes"][number];
  node: Node | undefined;
  groups: number;
}) {
  const days = node === undefined ? null : nodeDaysLeft(node);
  const state = member.live ? member.state : "down";
  return (
    <article class={`card node ${state}`}>
      <h3>
        <Link to={["cluster"]}>
          <Name name={member.name} />
        </Link>
        <span class={`badge ${state === "up" ? "good" : state === "down" ? "error" : "warning"}`}>{state}</span>
      </h3>
      {node?.mem_used !== undefined && node.mem_limit !== undefined && (
        <Meter label="Memory" value={node.mem_used} most={node.mem_limit} isLimit isBad={node.mem_alarm === true}>
          {bytes(node.mem_used)} of {bytes(node.mem_limit)}
        </Meter>
      )}
      {node?.disk_free !== undefined && (
        <p class="pair">
          <span>Disk free</span>
          <span class={node.disk_free_alarm === true ? "bad" : undefined}>{bytes(node.disk_free)}</span>
        </p>
      )}
      {days !== null && (
        <p class="pair">
          <span>Disk full in</span>
          <span>{shown(days)}</span>
        </p>
      )}
      <p class="pair">
        <span>Leads</span>
        <span>
          {count(member.leads.length)} of {count(groups)} groups
        </span>
      </p>
      {node?.uptime !== undefined && (
        <p class="pair">
          <span>Up for</span>
          <span>{duration(node.uptime)}</span>
        </p>
      )}
    </article>
  );
}

function Figures({ data }: { data: Document }) {
  const { message_stats: stats = {}, queue_totals: totals = {}, object_totals: objects } = data;
  const flow = useMemo(
    () =>
      rates([
        { label: "Published", details: stats.publish_details },
        { label: "Delivered", details: stats.deliver_get_details },
        { label: "Acknowledged", details: stats.ack_details },
      ]),
    [stats],
  );
  const backlog = useMemo(
    () =>
      levels([
        { label: "Ready", details: totals.messages_ready_details },
        { label: "Unacknowledged", details: totals.messages_unacknowledged_details },
      ]),
    [totals],
  );
  const numbers = [
    ["Queues", objects.queues, ["queues"]],
    ["Exchanges", objects.exchanges, ["exchanges"]],
    ["Connections", objects.connections, ["connections"]],
    ["Channels", objects.channels, ["channels"]],
    ["Consumers", objects.consumers, undefined],
    ["Messages", totals.messages, ["queues"]],
  ] as const;
  return (
    <>
      <section class="numbers" aria-label="Totals">
        {numbers.map(([label, value, to]) => (
          <div key={label}>
            <b>{count(value)}</b>
            {to === undefined ? <span>{label}</span> : <Link to={[...to]}>{label}</Link>}
          </div>
        ))}
      </section>
      <section class="charts">
        <Chart
          title="Messages per second"
          labels={["Published", "Delivered", "Acknowledged"]}
          data={flow}
          show={rate}
        />
        <Chart title="Backlog" labels={["Ready", "Unacknowledged"]} data={backlog} />
      </section>
      <p class="quiet">
        Quorate {data.product_version ?? ""}, reported by node <Name name={data.node} />
      </p>
    </>
  );
}
