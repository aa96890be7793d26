/** What happened in the cluster lately. */

import { useEffect, useState } from "preact/hooks";
import { type RequestError, request } from "../core/client";
import { sentence } from "../core/events";
import { count, time } from "../core/format";
import { type Outcome, PAUSE_MS, poll } from "../core/live";
import { ask, here } from "../core/router";
import { Badge } from "../ui/facts";
import { Name } from "../ui/name";
import { Failure, Notice } from "../ui/notice";
import { Pairs } from "../ui/pairs";
import { Search, Table } from "../ui/table";

interface Event {
  id: number;
  node: string;
  time: number;
  /** How often the event was repeated. */
  times?: number;
  level: "info" | "warning" | "error";
  kind: string;
  text: string;
  user: string | null;
  fields: Record<string, string>;
}

interface Answer {
  next: string;
  missed: boolean;
  silent: string[];
  events: Event[];
}

/** How many events the page keeps. */
const KEPT = 1_000;
const KINDS = ["node", "cluster", "alarm", "leaders", "connections", "change", "login", "import", "other"];

export function Events() {
  const [events, setEvents] = useState<Event[]>([]);
  const [{ data, error }, setLast] = useState<{ data?: Answer; error?: RequestError }>({});
  useEffect(() => {
    let since: string | undefined;
    return poll(
      (signal) => request<Answer>("quorate/events", { query: { since, limit: 200 }, signal }),
      (outcome: Outcome<Answer>) => {
        setLast(outcome);
        if (!("data" in outcome)) return;
        since = outcome.data.next;
        setEvents((before) => merged(before, outcome.data.events));
      },
      PAUSE_MS,
    );
  }, []);

  const { query } = here.value;
  const [wanted, kind] = [(query.get("name") ?? "").toLowerCase(), query.get("kind") ?? ""];
  const shown = events.filter(
    (event) =>
      (kind === "" || event.kind === kind) &&
      (sentence(event.text) + JSON.stringify(event)).toLowerCase().includes(wanted),
  );
  return (
    <>
      <h1>Events</h1>
      <div class="tools">
        <Search what="events" />
        <select aria-label="Kind" value={kind} onChange={(event) => ask({ kind: event.currentTarget.value })}>
          <option value="">All kinds</option>
          {KINDS.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </div>
      {error !== undefined && <Failure error={error} />}
      {data !== undefined && data.silent.length > 0 && (
        <Notice kind="warning">Events from {data.silent.join(", ")} are missing: no response.</Notice>
      )}
      {(data !== undefined || events.length > 0) && (
        <Table
          label="Events"
          items={shown}
          id={idOf}
          empty={events.length === 0 ? "No events." : "No events match."}
          columns={[
            { title: "Time", cell: (event) => <span class="name">{time(event.time)}</span> },
            { title: "Node", cell: (event) => <Name name={event.node} /> },
            {
              title: "Kind",
              cell: (event) => <Badge kind={event.level === "info" ? "plain" : event.level}>{event.kind}</Badge>,
            },
            {
              title: "Event",
              cell: (event) => (
                <>
                  <p class="text">
                    <Name name={sentence(event.text)} />
                    {event.times !== undefined && event.times > 1 && (
                      <span class="quiet"> ({count(event.times)} times)</span>
                    )}
                  </p>
                  <Details event={event} />
                </>
              ),
            },
            { title: "By", cell: (event) => <Name name={event.user ?? ""} empty="–" /> },
          ]}
        />
      )}
    </>
  );
}

/** The fields of an event, without those that its row shows already. */
function Details({ event }: { event: Event }) {
  const shown = new Map([
    ["user", event.user],
    ["node", event.node],
  ]);
  const fields = Object.entries(event.fields).filter(([key, value]) => shown.get(key) !== value);
  const pairs = (
    <div class="details">
      <Pairs of={Object.fromEntries(fields)} empty="" />
    </div>
  );
  // The sentence of a change has its names. Those of other events are in their fields.
  if (event.kind !== "change") return pairs;
  return (
    <details>
      <summary class="quiet">Request</summary>
      {pairs}
    </details>
  );
}

function idOf(event: Event): string {
  return `${event.node}\n${event.id}`;
}

/** Puts new events on top. One that was told twice is shown once. */
function merged(before: readonly Event[], added: readonly Event[]): Event[] {
  const all = new Map([...before, ...added].map((event) => [idOf(event), event]));
  return [...all.values()].sort((a, b) => b.time - a.time || b.id - a.id).slice(0, KEPT);
}
