/** “Where is my message?”: draws the way of a message that is not sent. */

import { useEffect, useState } from "preact/hooks";
import { RequestError, request } from "../core/client";
import { useCalm } from "../core/debounce";
import { ask, here } from "../core/router";
import { place } from "../core/url";
import { Field, Values } from "../ui/field";
import { Graph, type GraphEdge, type GraphNode } from "../ui/graph";
import { Name } from "../ui/name";
import { Notice } from "../ui/notice";
import { Table } from "../ui/table";
import { existing, useVhosts, VhostField } from "../ui/vhosts";

interface Note {
  level: "info" | "warning" | "error";
  code: string;
  text: string;
}

interface Stop {
  id: number;
  kind: "exchange" | "queue";
  name: string;
  type: string;
  exists: boolean;
  level: number;
  role: "route" | "dead-letter";
  policy: string | null;
  operator_policy: string | null;
  notes: Note[];
}

interface Way {
  from: number;
  to: number;
  kind: "binding" | "default" | "alternate" | "dead-letter";
  routing_key: string;
  arguments: Record<string, unknown>;
  why: string;
}

interface Near {
  source: string;
  destination: string;
  destination_type: string;
  routing_key: string;
  properties_key: string;
  differs: string;
}

interface Answer {
  outcome: "queued" | "unroutable" | "refused" | "lost";
  text: string;
  reply_code: number;
  nodes: Stop[];
  edges: Way[];
  near: Near[];
  cut: boolean;
}

export function Trace() {
  const { query } = here.value;
  const vhosts = useVhosts();
  const [headers, setHeaders] = useState<Record<string, unknown>>();
  const asked = {
    vhost: query.get("vhost") ?? existing("/", vhosts),
    exchange: query.get("exchange") ?? "",
    routing_key: query.get("key") ?? "",
    user: query.get("user") ?? "",
    headers: headers ?? {},
  };
  return (
    <>
      <h1>Where is my message?</h1>
      <p>See how a message would be routed, or why it is unroutable. Nothing is published.</p>
      <form
        class="line card"
        onSubmit={(event) => event.preventDefault()}
        onChange={(event) => {
          if (event.target instanceof HTMLSelectElement && event.target.name === "vhost")
            ask({ vhost: event.target.value });
        }}
      >
        <VhostField value={asked.vhost} />
        <Field
          name="exchange"
          label="Exchange"
          value={asked.exchange}
          hint="Leave empty for the default exchange."
          onInput={(exchange) => ask({ exchange })}
        />
        <Field name="key" label="Routing key" value={asked.routing_key} onInput={(key) => ask({ key })} />
        <Field
          name="user"
          label="Published by"
          value={asked.user}
          hint="Leave empty to skip the permission check."
          onInput={(user) => ask({ user })}
        />
        <details>
          <summary>Headers</summary>
          <Values name="headers" label="Headers" onChange={setHeaders} />
        </details>
      </form>
      <Found asked={asked} />
    </>
  );
}

interface Asked {
  vhost: string;
  exchange: string;
  routing_key: string;
  user: string;
  headers: Record<string, unknown>;
}

function Found({ asked }: { asked: Asked }) {
  const { user, ...message } = useCalm(asked, 200);
  const body = JSON.stringify(user === "" ? message : { ...message, user });
  const [answer, setAnswer] = useState<Answer>();
  const [error, setError] = useState<string>();
  useEffect(() => {
    const stop = new AbortController();
    request<Answer>("quorate/trace", { method: "POST", body: JSON.parse(body), signal: stop.signal }).then(
      (found) => {
        setAnswer(found);
        setError(undefined);
      },
      (failure: unknown) => {
        if (!stop.signal.aborted) setError(failure instanceof RequestError ? failure.message : String(failure));
      },
    );
    return () => stop.abort();
  }, [body]);

  if (error !== undefined) return <Notice kind="error">{error}</Notice>;
  if (answer === undefined) return <p class="quiet loading">Loading…</p>;
  return (
    <div data-testid="way">
      <div
        class={`state ${answer.outcome === "queued" ? "good" : answer.outcome === "unroutable" ? "warning" : "error"}`}
        aria-live="polite"
      >
        <h2>
          <Name name={answer.text} />
        </h2>
        {answer.reply_code !== 0 && <p>The client receives reply code {answer.reply_code}.</p>}
      </div>
      <Graph
        label="Message route"
        nodes={answer.nodes.map((stop) => drawn(stop, message.vhost))}
        edges={answer.edges.map((way) => line(way, answer.nodes))}
      />
      {answer.cut && <p class="quiet">The diagram shows only the first part of the route.</p>}
      <Notes stops={answer.nodes} />
      {answer.near.length > 0 && (
        <section>
          <h2>Bindings that nearly match</h2>
          <Table
            label="Bindings that nearly match"
            items={answer.near}
            id={(near) => JSON.stringify([near.source, near.destination_type, near.destination, near.properties_key])}
            columns={[
              { title: "From", cell: (near) => <Name name={near.source} /> },
              { title: "To", cell: (near) => <Name name={near.destination} /> },
              { title: "Key", cell: (near) => <Name name={near.routing_key} empty="(empty)" /> },
              {
                title: "Difference",
                cell: (near) => (
                  <p class="text">
                    <Name name={near.differs} />
                  </p>
                ),
              },
            ]}
          />
        </section>
      )}
    </div>
  );
}

function drawn(stop: Stop, vhost: string): GraphNode {
  const worst =
    stop.notes.find(({ level }) => level === "error") ?? stop.notes.find(({ level }) => level === "warning");
  const state = !stop.exists
    ? "error"
    : worst?.level === "error" || worst?.level === "warning"
      ? worst.level
      : stop.role === "dead-letter"
        ? "faint"
        : "good";
  const policy = stop.policy === null ? "" : `, policy ${stop.policy}`;
  return {
    id: stop.id,
    level: stop.level,
    kind: stop.kind,
    name: stop.name === "" ? "(default exchange)" : stop.name,
    detail: stop.exists
      ? `${stop.type === "stream" ? "stream" : `${stop.type} ${stop.kind}`}${policy}`
      : "does not exist",
    href: stop.exists
      ? place([`${stop.kind}s`, vhost, stop.kind === "exchange" && stop.name === "" ? "amq.default" : stop.name])
      : undefined,
    state,
  };
}

function line(way: Way, stops: readonly Stop[]): GraphEdge {
  const labels = { binding: way.routing_key, default: "", alternate: "alternate", "dead-letter": "dead letter" };
  const isFaint = way.kind === "dead-letter" || stops.find(({ id }) => id === way.from)?.role === "dead-letter";
  return { from: way.from, to: way.to, label: labels[way.kind], why: way.why, isFaint };
}

function Notes({ stops }: { stops: readonly Stop[] }) {
  const noted = stops.filter(({ notes }) => notes.length > 0);
  if (noted.length === 0) return null;
  return (
    <section>
      <h2>Notes on the route</h2>
      <ul class="rights">
        {noted.flatMap((stop) =>
          stop.notes.map((note) => (
            <li key={`${stop.id} ${note.code} ${note.text}`} class={note.level}>
              <Name name={stop.name} empty="(default exchange)" />: <Name name={note.text} />
            </li>
          )),
        )}
      </ul>
    </section>
  );
}
