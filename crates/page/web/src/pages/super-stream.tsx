/** Adding and deleting a super stream. It is shown as its exchange, whose bindings are the partitions. */

import { request } from "../core/client";
import { go } from "../core/router";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Field, Values } from "../ui/field";
import { VhostField } from "../ui/vhosts";

export const STREAM_ARGUMENTS = {
  "x-max-age": "text",
  "x-max-length-bytes": "number",
  "x-stream-max-segment-size-bytes": "number",
} as const;

export function AddSuperStream() {
  return (
    <Action
      label="Add a super stream…"
      run={async (form) => {
        const [vhost, name, keys] = [form.text("vhost"), form.text("name"), form.text("keys").trim()];
        const partitions = keys === "" ? { partitions: form.number("partitions") } : { "binding-keys": keys };
        const body = { ...partitions, arguments: form.json("arguments") };
        await request(path`stream/super-streams/${vhost}/${name}`, { method: "PUT", body });
        go(["exchanges", vhost, name]);
        return `Super stream ${name} added.`;
      }}
    >
      <VhostField />
      <Field name="name" label="Name" required />
      <Field name="partitions" label="Partitions" type="number" value={3} />
      <Field name="keys" label="Binding keys" hint="Separated by commas. If given, each key gets one partition." />
      <Values name="arguments" label="Arguments" known={STREAM_ARGUMENTS} />
    </Action>
  );
}

export function DeleteSuperStream({ vhost, name }: { vhost: string; name: string }) {
  return (
    <Action
      label="Delete the super stream…"
      title="Delete this super stream?"
      kind="danger"
      typed={name}
      run={async () => {
        await request(path`stream/super-streams/${vhost}/${name}`, { method: "DELETE" });
        return `Super stream ${name} deleted.`;
      }}
      done={() => go(["queues"])}
    >
      <p>The exchange and all partitions will be deleted, with their messages and stored offsets.</p>
    </Action>
  );
}
