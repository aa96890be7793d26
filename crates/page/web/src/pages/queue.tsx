import { useMemo } from "preact/hooks";
import { request } from "../core/client";
import type { Binding, Queue as Document } from "../core/documents";
import { bytes, count, plural, rate, time } from "../core/format";
import { type Live, useLive } from "../core/live";
import { go } from "../core/router";
import { levels, rates } from "../core/samples";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Chart } from "../ui/chart";
import { Badge, Facts, Features, Pairs, State } from "../ui/facts";
import { Field } from "../ui/field";
import { Link, Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { Bindings } from "./bindings";
import { Consumers } from "./consumers";
import { Messages } from "./messages";
import { Publish } from "./publish";

const HISTORY = { lengths_age: 600, lengths_incr: 5, msg_rates_age: 600, msg_rates_incr: 5 };

export function Queue({ vhost, name }: { vhost: string; name: string }) {
  const queue = useLive<Document>(path`queues/${vhost}/${name}`, HISTORY);
  const bindings = useLive<Binding[]>(path`queues/${vhost}/${name}/bindings`, undefined, 15_000);
  return (
    <>
      <p class="crumbs">
        <Link to={["queues"]}>Queues</Link> in <Name name={vhost} />
      </p>
      <h1>
        <Name name={name} /> <State state={queue.data?.state} />
      </h1>
      <Loaded of={queue} what="This queue">
        {(data) => (
          <>
            <Actions queue={data} live={queue} />
            <Numbers queue={data} />
            <Curves queue={data} />
            <About queue={data} />
            <Consumers of={data.consumer_details ?? []} />
            <Loaded of={bindings}>
              {(list) => <Bindings of={{ kind: "queue", vhost, name }} bindings={list} changed={bindings.reload} />}
            </Loaded>
            <Messages vhost={vhost} name={name} ready={data.messages_ready} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Actions({
  queue: { vhost, name, messages = 0, messages_ready = 0, consumers = 0 },
  live,
}: {
  queue: Document;
  live: Live<Document>;
}) {
  const way = path`queues/${vhost}/${name}`;
  return (
    <div class="tools">
      <Publish vhost={vhost} exchange="amq.default" routingKey={name} done={live.reload} />
      <Action
        label="Move messages…"
        title="Move messages to another queue"
        run={async (form) => {
          const to = form.text("to");
          const body = { to, count: form.number("count") };
          const { moved, stopped } = await request<{ moved: number; stopped: string | null }>(
            path`quorate/queues/${vhost}/${name}/move`,
            {
              method: "POST",
              body,
            },
          );
          const done = `${plural(moved, "message")} moved to ${to}.`;
          return stopped === null ? done : `${done} The move stopped early: ${stopped}`;
        }}
        done={live.reload}
      >
        <Field name="to" label="Destination queue" required />
        <Field
          name="count"
          label="Number of messages"
          type="number"
          hint={`Leave empty to move all ready messages (currently ${count(messages_ready)}).`}
        />
      </Action>
      <Action
        label="Purge…"
        title={`Delete ${plural(messages_ready, "message")}?`}
        kind="danger"
        typed={name}
        run={async () => {
          await request(`${way}/contents`, { method: "DELETE" });
          return "Queue purged. Unacknowledged messages were kept.";
        }}
        done={live.reload}
      >
        <p>Unacknowledged messages are not deleted.</p>
      </Action>
      <Action
        label="Delete…"
        title="Delete this queue?"
        kind="danger"
        typed={name}
        run={async () => {
          await request(way, { method: "DELETE" });
          return `Queue ${name} deleted.`;
        }}
        done={() => go(["queues"])}
      >
        <p>
          {plural(messages, "message")} and all bindings will be deleted, and {plural(consumers, "consumer")} will be
          cancelled.
        </p>
      </Action>
    </div>
  );
}

function Numbers({ queue }: { queue: Document }) {
  const numbers = [
    ["Ready", count(queue.messages_ready)],
    ["Unacknowledged", count(queue.messages_unacknowledged)],
    ["Size", bytes(queue.message_bytes)],
    ["In", rate(queue.message_stats?.publish_details?.rate ?? 0)],
    ["Out", rate(queue.message_stats?.deliver_get_details?.rate ?? 0)],
    ["Consumers", count(queue.consumers)],
  ];
  return (
    <section class="numbers" aria-label="Statistics">
      {numbers.map(([label, value]) => (
        <div key={label}>
          <b>{value}</b>
          <span>{label}</span>
        </div>
      ))}
    </section>
  );
}

function Curves({ queue }: { queue: Document }) {
  const stats = queue.message_stats;
  const depth = useMemo(
    () =>
      levels([
        { label: "Ready", details: queue.messages_ready_details },
        { label: "Unacknowledged", details: queue.messages_unacknowledged_details },
      ]),
    [queue],
  );
  const flow = useMemo(
    () =>
      rates([
        { label: "In", details: stats?.publish_details },
        { label: "Out", details: stats?.deliver_get_details },
        { label: "Acknowledged", details: stats?.ack_details },
      ]),
    [stats],
  );
  return (
    <section class="charts">
      <Chart title="Depth" labels={["Ready", "Unacknowledged"]} data={depth} />
      <Chart title="Messages per second" labels={["In", "Out", "Acknowledged"]} data={flow} show={rate} />
    </section>
  );
}

function About({ queue }: { queue: Document }) {
  const { vhost, policy, operator_policy: operator, members = [], online = members, leader } = queue;
  const policyLink = (name: string) => (
    <Link to={["policies"]} query={{ name, vhost }}>
      <Name name={name} />
    </Link>
  );
  return (
    <section>
      <h2>About</h2>
      <Facts
        of={[
          ["Type", queue.type],
          ["Features", <Features of={queue} />],
          ["Arguments", <Pairs of={queue.arguments} />],
          ["Policy", policy ? policyLink(policy) : "none"],
          operator ? ["Operator policy", policyLink(operator)] : undefined,
          ["Settings from policies", <Pairs of={queue.effective_policy_definition} />],
          [
            "Replicas",
            <>
              {members.map((member) => (
                <Badge key={member} kind={online.includes(member) ? "good" : "error"}>
                  <Name name={member} />
                  {member === leader ? " leads" : online.includes(member) ? "" : " down"}
                </Badge>
              ))}
              {members.length === 0 && "–"}
            </>,
          ],
          queue.head_message_timestamp ? ["Oldest message", time(queue.head_message_timestamp * 1000)] : undefined,
          queue.idle_since !== undefined && ["Idle since", time(Date.parse(queue.idle_since))],
        ]}
      />
    </section>
  );
}
