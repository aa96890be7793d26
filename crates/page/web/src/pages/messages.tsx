/** The messages of a queue, looked at without being taken. */

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { RequestError, request } from "../core/client";
import type { Queue } from "../core/documents";
import { download } from "../core/download";
import { bytes, count } from "../core/format";
import { bytesOf, type Message, readable } from "../core/message";
import { path } from "../core/url";
import { Badge, Facts } from "../ui/facts";
import { ExchangeLink, Name } from "../ui/name";
import { Notice } from "../ui/notice";
import { Pairs } from "../ui/pairs";

const SHOWN = 20;
const PAYLOAD_MAX = 50_000;

interface Looked {
  messages: Message[];
  next?: number | null;
}

type State = { kind: "idle" | "busy" | "impossible" } | { kind: "failed"; why: string } | ({ kind: "seen" } & Looked);

export function Messages({ queue: { vhost, name, type, messages_ready: ready } }: { queue: Queue }) {
  const isStream = type === "stream";
  const [offset, setOffset] = useState("");
  const [state, setState] = useState<State>({ kind: "idle" });
  const [shown, setShown] = useState<Message[]>([]);

  const look = async (from: number | undefined, before: readonly Message[]): Promise<void> => {
    setState({ kind: "busy" });
    try {
      const query = { count: SHOWN, from, truncate: PAYLOAD_MAX };
      const looked = await request<Looked>(path`quorate/queues/${vhost}/${name}/messages`, { query });
      setShown([...before, ...looked.messages]);
      setState({ kind: "seen", ...looked });
    } catch (error) {
      const isOld = error instanceof RequestError && [404, 405].includes(error.status) && !isStream;
      setState(
        isOld
          ? { kind: "impossible" }
          : { kind: "failed", why: String(error instanceof Error ? error.message : error) },
      );
    }
  };
  const take = async (): Promise<void> => {
    setState({ kind: "busy" });
    try {
      const body = { count: SHOWN, ackmode: "ack_requeue_true", encoding: "auto", truncate: PAYLOAD_MAX };
      setShown(await request<Message[]>(path`queues/${vhost}/${name}/get`, { method: "POST", body }));
      setState({ kind: "seen", messages: [] });
    } catch (error) {
      setState({ kind: "failed", why: String(error instanceof Error ? error.message : error) });
    }
  };

  return (
    <section>
      <h2>Messages</h2>
      <form
        class="tools"
        onSubmit={(event) => {
          event.preventDefault();
          void look(offset === "" ? undefined : Number(offset), []);
        }}
      >
        {isStream && (
          <input
            aria-label="Start at offset"
            placeholder="Start at offset"
            inputMode="numeric"
            pattern="[0-9]{0,15}"
            title="A whole number. Leave empty to start at the oldest message."
            value={offset}
            onInput={(event) => setOffset(event.currentTarget.value)}
          />
        )}
        <button type="submit" disabled={state.kind === "busy"}>
          {state.kind === "seen" ? "Refresh" : "Browse messages"}
        </button>
        <span class="quiet">Browsing does not remove messages or affect consumers.</span>
      </form>
      {state.kind === "failed" && <Notice kind="error">{state.why}</Notice>}
      {state.kind === "impossible" && (
        <Notice kind="warning">
          <p>
            This node cannot browse messages. You can get and requeue them instead, which marks them as redelivered.
          </p>
          <button type="button" onClick={() => void take()}>
            Get and requeue
          </button>
        </Notice>
      )}
      {state.kind === "seen" && shown.length === 0 && (
        <p class="quiet empty">No messages{ready ? " can be shown" : ""}.</p>
      )}
      <ol class="messages">
        {shown.map((message, at) => (
          <MessageCard key={at} message={message} number={at + 1} vhost={vhost} queue={name} />
        ))}
      </ol>
      {state.kind === "seen" && state.next !== undefined && state.next !== null && (
        <button type="button" onClick={() => void look(state.next ?? undefined, shown)}>
          Show more
        </button>
      )}
    </section>
  );
}

export function MessageCard({
  message,
  number,
  vhost,
  queue,
  children,
}: {
  message: Message;
  number: number;
  vhost: string;
  queue: string;
  children?: ComponentChildren;
}) {
  const { headers, ...properties } = Array.isArray(message.properties) ? {} : message.properties;
  const content = message.payload_encoding === "base64" ? bytesOf(message.payload) : message.payload;
  const held =
    message.payload_encoding === "base64"
      ? bytesOf(message.payload).length
      : new TextEncoder().encode(message.payload).length;
  return (
    <li class="card">
      <p class="pair">
        <span>
          <b>Message {count(number)}</b> {message.redelivered === true && <Badge kind="warning">redelivered</Badge>}
        </span>
        <span>
          {bytes(message.payload_bytes)}{" "}
          <button type="button" class="flat" onClick={() => download(`${queue} ${number}`, content)}>
            Save
          </button>
        </span>
      </p>
      <pre dir="auto" tabIndex={0} aria-label={`Message ${number}`}>
        {readable(message)}
      </pre>
      {held < message.payload_bytes && <p class="quiet">The first {bytes(held)} are shown.</p>}
      <Facts
        of={[
          ["Exchange", <ExchangeLink vhost={vhost} name={message.exchange} />],
          ["Routing key", <Name name={message.routing_key} empty="(empty)" />],
        ]}
        wide={[
          ["Properties", <Pairs of={properties} />],
          ["Headers", <Pairs of={headers as Record<string, unknown> | undefined} />],
          message.sender !== undefined && ["Sender", <Pairs of={message.sender} />],
        ]}
      />
      {children}
    </li>
  );
}
