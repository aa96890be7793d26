import { useMemo } from "preact/hooks";
import { request } from "../core/client";
import type { Binding, Queue as Document } from "../core/documents";
import { retention } from "../core/features";
import { age, bytes, count, plural, rate, time } from "../core/format";
import { type Live, useLive } from "../core/live";
import { date } from "../core/meaning";
import { progress } from "../core/moves";
import type { Progress } from "../core/problems";
import { go } from "../core/router";
import { levels, rates } from "../core/samples";
import { offsets } from "../core/streams";
import { path } from "../core/url";
import { administrates } from "../core/user";
import { Action } from "../ui/action";
import { Chart } from "../ui/chart";
import { Badge, Facts, State } from "../ui/facts";
import { Features } from "../ui/features";
import { Field } from "../ui/field";
import { Link, Name } from "../ui/name";
import { Loaded, Notice } from "../ui/notice";
import { Pairs } from "../ui/pairs";
import { Bindings } from "./bindings";
import { Consumers } from "./consumers";
import { LostOfQueue } from "./disks";
import { Messages } from "./messages";
import { ChangeGroup } from "./moves";
import { Reasons, Unacknowledged } from "./progress";
import { Publish } from "./publish";
import { Search } from "./search";
import { StateQueue } from "./state-queue";
import { StreamDetails } from "./stream";

const HISTORY = { lengths_age: 600, lengths_incr: 5, msg_rates_age: 600, msg_rates_incr: 5 };

export function Queue({ vhost, name }: { vhost: string; name: string }) {
  const live = useLive<Document>(path`queues/${vhost}/${name}`, HISTORY);
  const progress = useLive<Progress>(path`quorate/queues/${vhost}/${name}/progress`);
  const reload = (): void => {
    live.reload();
    progress.reload();
  };
  const queue = { ...live, reload };
  const bindings = useLive<Binding[]>(path`queues/${vhost}/${name}/bindings`, undefined, 15_000);
  const kind = queue.data?.type === "stream" ? "stream" : "queue";
  return (
    <>
      <p class="crumbs">
        <Link to={["queues"]}>Queues and streams</Link> in <Name name={vhost} />
      </p>
      <h1>
        <Name name={name} /> {kind === "stream" && <Badge>stream</Badge>}
        <State state={queue.data?.state} />
      </h1>
      <Loaded of={queue} what={`This ${kind}`}>
        {(data) => (
          <>
            {(data.state === "minority" || data.state === "down") && (
              <Notice kind="error">
                This {kind} is unavailable:{" "}
                {data.state === "minority" ? "a majority of its replicas is not reachable" : "it has no leader"}. The
                counts below may be out of date.
              </Notice>
            )}
            <LostOfQueue vhost={vhost} name={name} done={queue.reload} />
            {data.role === "mqtt-state" ? (
              <>
                <StateQueue queue={data} reload={queue.reload} />
                <About queue={data} />
              </>
            ) : (
              <>
                <Actions queue={data} live={queue} />
                <Numbers queue={data} />
                <Loaded of={progress}>{(found) => <Reasons of={found} />}</Loaded>
                {kind === "queue" && !data.exclusive && (
                  <Search key={path`${vhost}/${name}`} queue={data} changed={queue.reload} />
                )}
                {progress.data !== undefined && <Unacknowledged of={progress.data} />}
                <Messages queue={data} />
                <Curves queue={data} />
                <About queue={data} />
                {kind === "stream" ? (
                  <StreamDetails stream={data} />
                ) : (
                  <Consumers of={data.consumer_details ?? []} total={data.consumers} />
                )}
                <Loaded of={bindings}>
                  {(list) => (
                    <Bindings
                      of={{ kind: "queue", vhost, name, isStream: kind === "stream" }}
                      bindings={list}
                      changed={bindings.reload}
                    />
                  )}
                </Loaded>
              </>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}

function Actions({ queue, live }: { queue: Document; live: Live<Document> }) {
  const { vhost, name, type, messages = 0, consumers = 0 } = queue;
  const isStream = type === "stream";
  return (
    <div class="tools">
      <Publish vhost={vhost} exchange="amq.default" routingKey={name} done={live.reload} />
      {!isStream && <Pause queue={queue} done={live.reload} />}
      {!isStream && <MoveAndPurge queue={queue} live={live} />}
      {administrates() && <ChangeGroup queue={queue} done={live.reload} />}
      <Action
        label="Delete…"
        title={`Delete this ${isStream ? "stream" : "queue"}?`}
        kind="danger"
        typed={name}
        run={async () => {
          await request(path`queues/${vhost}/${name}`, { method: "DELETE" });
          return `${isStream ? "Stream" : "Queue"} ${name} deleted.`;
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

function Pause({ queue: { vhost, name, paused = false }, done }: { queue: Document; done: () => void }) {
  const verb = paused ? "Resume" : "Pause";
  return (
    <Action
      key={verb}
      label={`${verb}…`}
      title={`${verb} deliveries?`}
      run={async () => {
        await request(path`queues/${vhost}/${name}/${verb.toLowerCase()}`, { method: "PUT" });
        return `Queue ${name} ${paused ? "resumed" : "paused"}.`;
      }}
      done={done}
    >
      <p>While a queue is paused, its consumers stay connected and get no new messages.</p>
    </Action>
  );
}

/** Streams have neither: only retention removes their messages. */
function MoveAndPurge({ queue, live }: { queue: Document; live: Live<Document> }) {
  const { vhost, name, messages_ready = 0, messages_delayed = 0, messages_dlx = 0 } = queue;
  return (
    <>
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
        title={`Delete ${plural(messages_ready + messages_delayed + messages_dlx, "message")}?`}
        kind="danger"
        typed={name}
        run={async () => {
          await request(path`queues/${vhost}/${name}/contents`, { method: "DELETE" });
          return "Queue purged. Unacknowledged messages were kept.";
        }}
        done={live.reload}
      >
        <p>Delayed and parked messages and waiting dead letters are deleted too. Unacknowledged messages are not.</p>
      </Action>
    </>
  );
}

function Numbers({ queue }: { queue: Document }) {
  const { messages_dlx: letters = 0, messages_parked: parked = 0 } = queue;
  const numbers = [
    ...(queue.type === "stream"
      ? [["Messages retained", count(queue.messages)]]
      : [
          ["Ready", count(queue.messages_ready)],
          ["Unacknowledged", count(queue.messages_unacknowledged)],
          ...(queue.messages_delayed ? [["Delayed", count(queue.messages_delayed)]] : []),
          ...(letters > parked ? [["Dead letters to forward", count(letters - parked)]] : []),
          ...(parked > 0 ? [["Parked", count(parked)]] : []),
          ["Oldest message", age(queue.head_message_age)],
        ]),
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
  const lengths = useMemo(
    () =>
      queue.type === "stream"
        ? [{ label: "Retained", details: queue.messages_details }]
        : [
            { label: "Ready", details: queue.messages_ready_details },
            { label: "Unacknowledged", details: queue.messages_unacknowledged_details },
          ],
    [queue],
  );
  const depth = useMemo(() => levels(lengths), [lengths]);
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
      <Chart title="Messages" labels={lengths.map(({ label }) => label)} data={depth} />
      <Chart title="Messages per second" labels={["In", "Out", "Acknowledged"]} data={flow} show={rate} />
    </section>
  );
}

function fates({ published, consumed, held, discarded }: NonNullable<Document["message_fates"]>): string {
  const reasons = Object.entries(discarded).filter(([, messages]) => messages > 0);
  const total = reasons.reduce((sum, [, messages]) => sum + messages, 0);
  const details = reasons.map(([reason, messages]) => `${reason.replace("_", " ")}: ${count(messages)}`).join(", ");
  const sum = `${count(consumed)} consumed + ${count(held)} held + ${count(total)} discarded`;
  return `${count(published)} published = ${sum}${details === "" ? "" : ` (${details})`}`;
}

function About({ queue }: { queue: Document }) {
  const { vhost, policy, operator_policy: operator, members = [], online = [], leader } = queue;
  const head = queue.head_message_timestamp;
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
          queue.type === "stream" && ["Offsets", offsets(queue)],
          ["Policy", policy ? policyLink(policy) : "none"],
          operator ? ["Operator policy", policyLink(operator)] : undefined,
          queue.group !== undefined && [
            "Raft group",
            `${queue.group}, for ${plural(queue.group_size ?? members.length, "replica")}`,
          ],
          queue.move !== undefined && ["Moving", `to Raft group ${queue.move.to}: ${progress(queue.move)}`],
          [
            "Replicas",
            <>
              {members.map((member) => (
                <Badge
                  key={member}
                  kind={
                    !online.includes(member)
                      ? "error"
                      : queue.state === "running" || queue.state === "paused"
                        ? "good"
                        : "plain"
                  }
                >
                  <Name name={member} />
                  {member === leader ? " (leader)" : online.includes(member) ? "" : " (down)"}
                </Badge>
              ))}
              {members.length === 0 && "–"}
            </>,
          ],
          head ? ["First message’s timestamp", date(head) ?? String(head)] : undefined,
          queue.idle_since !== undefined && ["Idle since", time(Date.parse(queue.idle_since))],
        ]}
        wide={[
          queue.message_fates !== undefined && ["Since its declaration", fates(queue.message_fates)],
          ["Features", <Features of={queue} />],
          queue.type === "stream" && ["Retention", retention(queue)],
          ["Arguments", <Pairs of={queue.arguments} />],
          ["Policy settings", <Pairs of={queue.effective_policy_definition} />],
        ]}
      />
    </section>
  );
}
