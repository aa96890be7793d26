/** The dialogues that define, start and stop shovels and upstreams. */

import { create, request } from "../core/client";
import type { LinkStatus, Parameter } from "../core/documents";
import { useLive } from "../core/live";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Field, Values } from "../ui/field";
import { Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { VhostField } from "../ui/vhosts";

const LOCAL = "Such as amqp://user:password@host/vhost. Leave empty for this virtual host.";

/** For each component: its word, the keys that have a field of their own, and the other keys. */
const COMPONENTS = {
  shovel: {
    word: "shovel",
    add: "Add a shovel…",
    fields: [
      ["src-uri", "Source URI", LOCAL],
      ["src-queue", "Source queue", "Or set src-exchange or src-address below."],
      ["dest-uri", "Destination URI", LOCAL],
      ["dest-queue", "Destination queue", "Or set dest-exchange or dest-address below."],
    ],
    known: {
      "src-exchange": "text",
      "src-exchange-key": "text",
      "src-protocol": "text",
      "src-address": "text",
      "src-prefetch-count": "number",
      "src-delete-after": "text",
      "dest-exchange": "text",
      "dest-exchange-key": "text",
      "dest-protocol": "text",
      "dest-address": "text",
      "dest-add-forward-headers": "boolean",
      "reconnect-delay": "number",
    },
  },
  "federation-upstream": {
    word: "upstream",
    add: "Add an upstream…",
    fields: [["uri", "URI", "Such as amqp://user:password@host/vhost."]],
    known: {
      exchange: "text",
      queue: "text",
      "max-hops": "number",
      expires: "number",
      "message-ttl": "number",
      "queue-type": "text",
      "prefetch-count": "number",
      "reconnect-delay": "number",
      "trust-user-id": "boolean",
    },
  },
} as const;

interface Definition {
  component: keyof typeof COMPONENTS;
  vhost: string;
  name: string;
}

const place = ({ component, vhost, name }: Definition): string => path`${component}/${vhost}/${name}`;

export function Add({ component, done }: { component: Definition["component"]; done: () => void }) {
  const { word, add, fields, known } = COMPONENTS[component];
  return (
    <Action
      label={add}
      kind="primary"
      run={async (form) => {
        const [vhost, name] = [form.text("vhost"), form.text("name")];
        const value: Record<string, unknown> = {};
        for (const [key, , hint] of fields) {
          if (form.text(key) !== "") value[key] = form.text(key);
          else if (hint === LOCAL) value[key] = `amqp:///${encodeURIComponent(vhost)}`;
        }
        const body = { value: { ...value, ...form.json("settings") } };
        await create(
          `parameters/${place({ component, vhost, name })}`,
          body,
          `The ${word} ${name} already exists in ${vhost}.`,
        );
        return `The ${word} ${name} was added.`;
      }}
      done={done}
    >
      <VhostField />
      <Field name="name" label="Name" required />
      {fields.map(([key, label, hint]) => (
        <Field key={key} name={key} label={label} hint={hint} />
      ))}
      <Values name="settings" label="Settings" known={known} />
    </Action>
  );
}

export function Change({ of }: { of: Definition }) {
  const { word } = COMPONENTS[of.component];
  return (
    <Action
      label="Change…"
      title={`Change this ${word}`}
      run={async (form) => {
        await request(`parameters/${place(of)}`, { method: "PUT", body: { value: form.json("settings") } });
        return `The ${word} ${of.name} was changed.`;
      }}
    >
      <Settings of={of} />
      <p class="quiet">
        It starts again, with your rights. **** keeps the password, as long as user and host stay the same.
      </p>
    </Action>
  );
}

function Settings({ of }: { of: Definition }) {
  const parameter = useLive<Parameter>(`parameters/${place(of)}`);
  return (
    <Loaded of={parameter}>
      {({ value }) => (
        <Values name="settings" label="Settings" known={COMPONENTS[of.component].known} value={{ ...value }} />
      )}
    </Loaded>
  );
}

export function Switch({ of, verb }: { of: Definition; verb: "Start" | "Stop" }) {
  return (
    <Action
      label={`${verb}…`}
      title={of.component === "shovel" ? `${verb} this shovel?` : `${verb} all links of this upstream?`}
      run={async () => {
        await request(`quorate/links/${place(of)}/${verb.toLowerCase()}`, { method: "POST", body: {} });
        return `${of.name} ${verb === "Start" ? "started" : "stopped"}.`;
      }}
    >
      <p>
        <Name name={of.name} />{" "}
        {verb === "Start"
          ? "takes messages from its source from now on, with your rights."
          : "returns the messages that it holds to their source."}
      </p>
    </Action>
  );
}

export function Restart({ link: { kind, vhost, name, id } }: { link: LinkStatus }) {
  const link =
    kind === "shovel" ? path`shovels/vhost/${vhost}/${name}` : path`federation-links/vhost/${vhost}/${id}/any`;
  return (
    <Action
      label="Restart…"
      title="Restart this link?"
      run={async () => {
        await request(`${link}/restart`, { method: "DELETE" });
        return `${name} restarted.`;
      }}
    >
      <p>
        <Name name={name} /> returns the messages that it holds to their source, and connects again.
      </p>
    </Action>
  );
}

export function Delete({ of }: { of: Definition }) {
  const { word } = COMPONENTS[of.component];
  return (
    <Action
      label="Delete…"
      title={`Delete this ${word}?`}
      kind="danger"
      run={async () => {
        await request(`parameters/${place(of)}`, { method: "DELETE" });
        return `The ${word} ${of.name} was deleted.`;
      }}
    >
      <p>
        If <Name name={of.name} /> reads from an exchange, its own queue gets no more messages. That queue is kept if
        messages wait in it, and a new {word} of the same name forwards them.
      </p>
    </Action>
  );
}
