import { useState } from "preact/hooks";
import { create } from "../core/client";
import type { Queue } from "../core/documents";
import { age, count, rate } from "../core/format";
import { go, here } from "../core/router";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { State } from "../ui/facts";
import { Features } from "../ui/features";
import { Check, Choice, Field, Values } from "../ui/field";
import { Link, Name, QueueLink } from "../ui/name";
import { type Column, List } from "../ui/table";
import { VhostField, VhostFilter } from "../ui/vhosts";
import { AddSuperStream, STREAM_ARGUMENTS } from "./super-stream";

const FIELDS = [
  "name",
  "vhost",
  "type",
  "role",
  "state",
  "durable",
  "auto_delete",
  "exclusive",
  "arguments",
  "policy",
  "effective_policy_definition",
  "consumers",
  "messages",
  "messages_ready",
  "head_message_age",
  "messages_unacknowledged",
  "message_stats.publish_details.rate",
  "message_stats.deliver_get_details.rate",
].join(",");

/** Arguments that queues are declared with, for the form. */
const ARGUMENTS = {
  "x-message-ttl": "number",
  "x-expires": "number",
  "x-max-length": "number",
  "x-max-length-bytes": "number",
  "x-overflow": "text",
  "x-dead-letter-exchange": "text",
  "x-dead-letter-routing-key": "text",
  "x-single-active-consumer": "boolean",
  "x-max-priority": "number",
  "x-delivery-limit": "number",
  "x-quorum-initial-group-size": "number",
} as const;

/** A stream keeps its messages after delivery, so they are neither ready nor unacknowledged. */
function unlessStream(queue: Queue, messages: number | undefined): string {
  return count(queue.type === "stream" ? undefined : messages);
}

const COLUMNS: readonly Column<Queue>[] = [
  {
    title: "Name",
    sort: "name",
    cell: (queue) => (
      <>
        <QueueLink vhost={queue.vhost} name={queue.name} />
        <Features of={queue} isBrief />
        <small class="phone">
          <Name name={queue.vhost} /> {queue.state !== "running" && <State state={queue.state} />}
          {queue.type === "stream" && `${count(queue.messages)} retained`}
        </small>
      </>
    ),
  },
  {
    title: "Type",
    sort: "type",
    isMinor: true,
    cell: (queue) => (queue.role === "mqtt-state" ? "MQTT state" : queue.type),
  },
  { title: "State", sort: "state", isMinor: true, cell: (queue) => <State state={queue.state} /> },
  {
    title: "Ready",
    sort: "backlog.messages_ready",
    isNumber: true,
    cell: (queue) => unlessStream(queue, queue.messages_ready),
  },
  {
    title: "Unacked",
    sort: "messages_unacknowledged",
    isNumber: true,
    cell: (queue) => unlessStream(queue, queue.messages_unacknowledged),
  },
  { title: "Total", sort: "messages", isMinor: true, isNumber: true, cell: (queue) => count(queue.messages) },
  {
    title: "Oldest",
    isMinor: true,
    sort: "head_message_age",
    isNumber: true,
    cell: (queue) => age(queue.head_message_age),
  },
  {
    title: "In",
    isMinor: true,
    sort: "message_stats.publish_details.rate",
    isNumber: true,
    cell: (queue) => rate(queue.message_stats?.publish_details?.rate ?? 0),
  },
  {
    title: "Out",
    isMinor: true,
    sort: "message_stats.deliver_get_details.rate",
    isNumber: true,
    cell: (queue) => rate(queue.message_stats?.deliver_get_details?.rate ?? 0),
  },
  { title: "Consumers", isMinor: true, sort: "consumers", isNumber: true, cell: (queue) => count(queue.consumers) },
  {
    title: "Policy",
    isMinor: true,
    sort: "policy",
    cell: ({ policy }) =>
      policy === null || policy === undefined || policy === "" ? <span class="quiet">–</span> : <Name name={policy} />,
  },
];

const VHOST: Column<Queue> = {
  title: "Virtual host",
  isMinor: true,
  sort: "vhost",
  cell: (queue) => (
    <Link to={["queues"]} query={{ vhost: queue.vhost }}>
      <Name name={queue.vhost} />
    </Link>
  ),
};

export function Queues() {
  const vhost = here.value.query.get("vhost") ?? "";
  return (
    <>
      <h1>Queues and streams</h1>
      <List<Queue>
        what="queues"
        path={vhost === "" ? "queues" : path`queues/${vhost}`}
        fields={FIELDS}
        columns={vhost === "" ? [...COLUMNS.slice(0, 1), VHOST, ...COLUMNS.slice(1)] : COLUMNS}
        id={(queue) => `${queue.vhost}\n${queue.name}`}
        empty="There are no queues yet. Declare one from a client, or add one here."
      >
        <VhostFilter />
        <span class="grow" />
        <AddSuperStream />
        <AddQueue />
      </List>
    </>
  );
}

function AddQueue() {
  return (
    <Action
      label="Add a queue…"
      title="Add a queue or stream"
      kind="primary"
      run={async (form) => {
        const [vhost, name] = [form.text("vhost"), form.text("name")];
        const type = form.text("type");
        const body = {
          durable: true,
          auto_delete: form.has("auto_delete"),
          arguments: { ...(type === "" ? {} : { "x-queue-type": type }), ...form.json("arguments") },
        };
        await create(
          path`queues/${vhost}/${name}`,
          body,
          `A queue or stream named ${name} already exists in ${vhost}.`,
        );
        go(["queues", vhost, name]);
        return `${type === "stream" ? "Stream" : "Queue"} ${name} added.`;
      }}
    >
      <QueueFields />
    </Action>
  );
}

function QueueFields() {
  const [type, setType] = useState("");
  return (
    <>
      <VhostField />
      <Field name="name" label="Name" required />
      <Choice
        name="type"
        label="Type"
        options={[["", "virtual host default"], "quorum", "classic", "stream"]}
        value={type}
        onChange={setType}
      />
      {type !== "stream" && type !== "quorum" && (
        <Check name="auto_delete" label="Auto-delete when its last consumer is cancelled" />
      )}
      <Values name="arguments" label="Arguments" known={type === "stream" ? STREAM_ARGUMENTS : ARGUMENTS} />
    </>
  );
}
