import { useMemo } from "preact/hooks";
import type { Cluster, Node, Overview as Document } from "../core/documents";
import { age, count, rate, time } from "../core/format";
import { NODES } from "../core/health";
import { PAUSE_MS, useLive } from "../core/live";
import { levels, rates } from "../core/samples";
import { retained } from "../core/streams";
import { monitors } from "../core/user";
import { Chart } from "../ui/chart";
import { State } from "../ui/facts";
import { Link, Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { Health, Line, Resources, stateOf } from "./health";

/** Ten minutes, one value each five seconds. */
const HISTORY = { msg_rates_age: 600, msg_rates_incr: 5, lengths_age: 600, lengths_incr: 5 };

export function Overview() {
  const overview = useLive<Document>("overview", HISTORY);
  return (
    <>
      <h1>Overview</h1>
      {monitors() ? <Nodes /> : <Health />}
      <Loaded of={overview}>{(data) => <Figures data={data} />}</Loaded>
    </>
  );
}

function Nodes() {
  const cluster = useLive<Cluster>("cluster");
  const nodes = useLive<Node[]>("nodes", NODES);
  return (
    <Loaded of={cluster}>
      {(data) => (
        <>
          <Health cluster={data} />
          <Standby />
          <section class="cards" aria-label="Nodes">
            {data.nodes.map((member) => {
              const state = stateOf(member, cluster);
              return (
                <article key={member.id} class={`card node ${state}`}>
                  <h3>
                    <Link to={["cluster"]}>
                      <Name name={member.name} />
                    </Link>
                    <State state={state} />
                  </h3>
                  {state !== "down" && <Resources node={nodes.data?.find(({ name }) => name === member.name)} />}
                  <Line
                    label="Leader of"
                    value={`${count(member.leads.length)} of ${count(data.groups.length)} Raft groups`}
                  />
                </article>
              );
            })}
          </section>
        </>
      )}
    </Loaded>
  );
}

/** Says what the loss of the site would cost. A cluster without a follower answers 404, and shows nothing. */
function Standby() {
  const { data } = useLive<{ time_ms?: number; age_seconds?: number }>("quorate/backup/follower", {}, PAUSE_MS, 404);
  if (data?.age_seconds === undefined) return null;
  return (
    <p class="quiet">
      The standby’s last stored round is {age(data.age_seconds)} old. It has all that was confirmed before{" "}
      {time(data.time_ms)}.
    </p>
  );
}

function Figures({ data }: { data: Document }) {
  const { message_stats: stats = {}, backlog: totals = {}, object_totals: objects } = data;
  const flow = useMemo(
    () =>
      rates([
        { label: "Published", details: stats.publish_details },
        { label: "Delivered", details: stats.deliver_get_details },
        { label: "Acked", details: stats.ack_details },
        { label: "Unroutable, dropped", details: stats.drop_unroutable_details },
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
    ["Messages in queues", totals.messages, ["queues"]],
    ["Retained in streams", retained(data.queue_totals, totals), ["queues"]],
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
          labels={["Published", "Delivered", "Acked", "Unroutable, dropped"]}
          data={flow}
          show={rate}
        />
        <Chart title="Messages in queues" labels={["Ready", "Unacknowledged"]} data={backlog} />
      </section>
      <p class="quiet">
        Quorate {data.product_version ?? ""}, reported by node <Name name={data.node} />
      </p>
    </>
  );
}
