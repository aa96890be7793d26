/** The bindings of a queue or an exchange: as a picture, as a list, and with what changes them. */

import { request } from "../core/client";
import type { Binding, Queue } from "../core/documents";
import { plural } from "../core/format";
import { useLive } from "../core/live";
import { path, place } from "../core/url";
import { Action } from "../ui/action";
import { Choice, Field, Values } from "../ui/field";
import { Graph, type GraphEdge, type GraphNode } from "../ui/graph";
import { ExchangeLink, Name, QueueLink } from "../ui/name";
import { Pairs } from "../ui/pairs";
import { Table } from "../ui/table";

/** More lines than this make a picture that nobody can read. */
const DRAWN_MAX = 40;

/** The names and types of a virtual host's queues, streams first. */
const STREAMS = {
  page: 1,
  page_size: 500,
  sort: "type",
  sort_reverse: true,
  columns: "name,type",
  disable_stats: true,
};

export interface End {
  kind: "queue" | "exchange";
  vhost: string;
  name: string;
  isStream?: boolean;
}

export function Bindings({ of, bindings, changed }: { of: End; bindings: readonly Binding[]; changed: () => void }) {
  return (
    <section>
      <h2>Bindings</h2>
      {bindings.length > 0 && <Picture of={of} bindings={bindings.slice(0, DRAWN_MAX)} />}
      {bindings.length > DRAWN_MAX && <p class="quiet">The diagram shows the first {DRAWN_MAX} bindings.</p>}
      <details open={bindings.length < 10}>
        <summary>{plural(bindings.length, "binding")}</summary>
        <Table
          label="Bindings"
          items={bindings}
          id={(binding) =>
            JSON.stringify([binding.source, binding.destination_type, binding.destination, binding.properties_key])
          }
          columns={[
            { title: "From", cell: (binding) => <ExchangeLink vhost={binding.vhost} name={binding.source} /> },
            {
              title: "To",
              cell: ({ vhost, destination, destination_type }) =>
                destination_type === "queue" ? (
                  <QueueLink vhost={vhost} name={destination} />
                ) : (
                  <ExchangeLink vhost={vhost} name={destination} />
                ),
            },
            { title: "Routing key", cell: (binding) => <Name name={binding.routing_key} empty="(empty)" /> },
            { title: "Arguments", cell: (binding) => <Pairs of={binding.arguments} empty="" /> },
            {
              title: "Actions",
              isUntitled: true,
              cell: (binding) => binding.source !== "" && <Unbind binding={binding} changed={changed} />,
            },
          ]}
        />
      </details>
      <Bind of={of} changed={changed} />
    </section>
  );
}

function Picture({ of, bindings }: { of: End; bindings: readonly Binding[] }) {
  // A binding does not say whether its destination is a stream.
  const { data } = useLive<{ items: Pick<Queue, "name" | "type">[] }>(
    of.kind === "exchange" ? path`queues/${of.vhost}` : null,
    STREAMS,
    Infinity,
  );
  const isStream = (name: string): boolean =>
    of.isStream ?? data?.items.some((queue) => queue.name === name && queue.type === "stream") ?? false;
  const nodes = new Map<string, GraphNode>();
  const node = (kind: "queue" | "exchange", name: string, level: number): number => {
    const key = JSON.stringify([kind, name, level]);
    const found = nodes.get(key);
    if (found !== undefined) return found.id;
    const isMe = level === 1;
    const href = isMe
      ? undefined
      : place([`${kind}s`, of.vhost, kind === "exchange" && name === "" ? "amq.default" : name]);
    const shown = name === "" ? "(default exchange)" : name;
    const detail = kind === "queue" && isStream(name) ? "stream" : kind;
    nodes.set(key, { id: nodes.size, level, kind, name: shown, detail, href, state: isMe ? "current" : undefined });
    return nodes.size - 1;
  };
  const me = node(of.kind, of.name, 1);
  const edges = bindings.map((binding): GraphEdge => {
    const isIn = binding.destination_type === of.kind && binding.destination === of.name;
    const label = Object.keys(binding.arguments).length > 0 ? `${binding.routing_key} {…}` : binding.routing_key;
    const why = `${binding.routing_key} ${JSON.stringify(binding.arguments)}`;
    if (isIn) return { from: node("exchange", binding.source, 0), to: me, label, why };
    return { from: me, to: node(binding.destination_type, binding.destination, 2), label, why };
  });
  return <Graph label="Binding diagram" nodes={[...nodes.values()]} edges={edges} />;
}

function pathOf(vhost: string, source: string, kind: "queue" | "exchange", destination: string): string {
  return kind === "queue"
    ? path`bindings/${vhost}/e/${source}/q/${destination}`
    : path`bindings/${vhost}/e/${source}/e/${destination}`;
}

function Unbind({ binding, changed }: { binding: Binding; changed: () => void }) {
  const { vhost, source, destination, destination_type: kind, properties_key: key } = binding;
  return (
    <Action
      label="Unbind…"
      title="Delete this binding?"
      kind="danger"
      run={async () => {
        await request(`${pathOf(vhost, source, kind, destination)}/${path`${key}`}`, { method: "DELETE" });
        return "Binding deleted.";
      }}
      done={changed}
    >
      <p>
        From <Name name={source} /> to <Name name={destination} />, key{" "}
        <Name name={binding.routing_key} empty="(empty)" />. Messages will no longer be routed through this binding.
      </p>
    </Action>
  );
}

function Bind({ of, changed }: { of: End; changed: () => void }) {
  const isQueue = of.kind === "queue";
  return (
    <Action
      label="Bind…"
      title={
        isQueue
          ? `Bind this ${of.isStream === true ? "stream" : "queue"} to an exchange`
          : "Bind a queue or exchange to this exchange"
      }
      run={async (form) => {
        const other = form.text("other");
        const to = form.text("kind") === "exchange" ? "exchange" : "queue";
        const way = isQueue ? pathOf(of.vhost, other, "queue", of.name) : pathOf(of.vhost, of.name, to, other);
        await request(way, {
          method: "POST",
          body: { routing_key: form.text("key"), arguments: form.json("arguments") },
        });
        return "Binding added.";
      }}
      done={changed}
    >
      {!isQueue && <Choice name="kind" label="Destination type" options={["queue", "exchange"]} />}
      <Field name="other" label={isQueue ? "Exchange" : "Name"} required />
      <Field
        name="key"
        label="Routing key"
        hint="In a topic exchange, * matches one word and # matches zero or more."
      />
      <Values name="arguments" label="Arguments" known={{ "x-match": "text" }} />
    </Action>
  );
}
