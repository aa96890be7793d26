/** The consumers, publishers, stored offsets and publishing ids of a stream. */

import { useState } from "preact/hooks";
import { request } from "../core/client";
import type { PageOf, Queue, StreamConsumer, StreamPublisher, Tracked } from "../core/documents";
import { count, plural } from "../core/format";
import { useLive } from "../core/live";
import { type Reader, readers } from "../core/streams";
import { path, segment } from "../core/url";
import { Action } from "../ui/action";
import { State } from "../ui/facts";
import { Link, Name, QueueLink } from "../ui/name";
import { Loaded } from "../ui/notice";
import { Pairs } from "../ui/pairs";
import { type Column, Table } from "../ui/table";

const FIRST = { page: 1, page_size: 100 };
const FURTHEST_BEHIND = { ...FIRST, sort: "offset_lag", sort_reverse: true };

const READER: readonly Column<Reader>[] = [
  { title: "Name", cell: ({ name }) => <Name name={name} /> },
  { title: "Lag", isNumber: true, cell: ({ lag }) => count(lag) },
  { title: "Offset", isNumber: true, cell: ({ offset }) => count(offset) },
  { title: "State", cell: ({ state }) => <State state={state} /> },
  { title: "Protocol", cell: ({ protocol }) => protocol },
  { title: "Connection", cell: ({ connection }) => <ConnectionLink name={connection} /> },
  { title: "User", cell: ({ user }) => <Name name={user} empty="–" /> },
  { title: "Settings", cell: ({ settings }) => <Pairs of={settings} empty="–" /> },
];

const PUBLISHER: readonly Column<StreamPublisher>[] = [
  { title: "Name", cell: ({ reference }) => <Name name={reference} /> },
  { title: "Published", isNumber: true, cell: ({ published }) => count(published) },
  { title: "Confirmed", isNumber: true, cell: ({ confirmed }) => count(confirmed) },
];

function ConnectionLink({ name }: { name: string }) {
  return (
    <Link to={["connections", name]}>
      <Name name={name} />
    </Link>
  );
}

function Shown({ some, all }: { some: number; all: number }) {
  return some < all ? <p class="quiet">{`${count(some)} of ${count(all)} are shown.`}</p> : null;
}

export function StreamDetails({ stream }: { stream: Queue }) {
  const { vhost, name } = stream;
  return (
    <>
      <Readers stream={stream} />
      <Publishers vhost={vhost} name={name} />
      <Tracking
        title="Stored offsets"
        noun="stored offset"
        at={path`quorate/streams/${vhost}/${name}/offsets`}
        effect="Consumers of this name then start at their default offset, and may repeat or skip messages."
        columns={[
          { title: "Offset", isNumber: true, cell: ({ offset }) => count(offset) },
          { title: "Lag", isNumber: true, cell: ({ offset_lag: lag }) => count(lag) },
        ]}
      />
      <Tracking
        title="Publishing ids"
        noun="publishing id"
        at={path`quorate/streams/${vhost}/${name}/publishing-ids`}
        effect="Messages that a publisher of this name sends again are then stored twice."
        columns={[{ title: "Last id", isNumber: true, cell: ({ publishing_id: id }) => count(id) }]}
      />
    </>
  );
}

function Readers({ stream: { vhost, name, consumer_details = [], consumers = 0 } }: { stream: Queue }) {
  const subscriptions = useLive<PageOf<StreamConsumer>>(path`stream/consumers/${vhost}/${name}`, FURTHEST_BEHIND);
  return (
    <section>
      <h2>Consumers</h2>
      <Loaded of={subscriptions}>
        {({ items }) => {
          const all = readers(consumer_details, items);
          const empty = consumers > 0 ? `No details are available for ${plural(consumers, "consumer")}.` : undefined;
          return (
            <>
              <Table
                label="Consumers"
                items={all}
                id={({ id }) => id}
                columns={READER}
                empty={empty ?? "No consumers."}
              />
              {all.length > 0 && <Shown some={all.length} all={consumers} />}
            </>
          );
        }}
      </Loaded>
    </section>
  );
}

function Publishers({ vhost, name }: { vhost: string; name: string }) {
  const publishers = useLive<PageOf<StreamPublisher>>(path`stream/publishers/${vhost}/${name}`, FIRST);
  const columns: readonly Column<StreamPublisher>[] = [
    ...PUBLISHER,
    { title: "Connection", cell: ({ connection_details: { name } }) => <ConnectionLink name={name} /> },
    { title: "User", cell: ({ connection_details: { user } }) => <Name name={user} /> },
  ];
  return (
    <section>
      <h2>Publishers</h2>
      <Loaded of={publishers}>
        {({ items, total_count: all }) => (
          <>
            <Table
              label="Publishers"
              items={items}
              id={(publisher) => `${publisher.connection_details.name}\n${publisher.publisher_id}`}
              columns={columns}
              empty="No publishers over the stream protocol."
            />
            <Shown some={items.length} all={all} />
          </>
        )}
      </Loaded>
    </section>
  );
}

interface TrackingProps {
  title: string;
  noun: string;
  /** The path of the list in the API. */
  at: string;
  /** The consequence of deleting an entry. */
  effect: string;
  columns: readonly Column<Tracked>[];
}

function Tracking({ title, noun, at, effect, columns }: TrackingProps) {
  // The cursors of the pages after the first, up to the one that is shown.
  const [cursors, setCursors] = useState<readonly string[]>([]);
  const list = useLive<{ items: Tracked[]; next: string | null }>(at, { limit: 50, after: cursors.at(-1) });
  const remove = ({ name, hash = "" }: Tracked) => (
    <Action
      label="Delete…"
      title={`Delete this ${noun}?`}
      kind="danger"
      typed={name ?? hash}
      run={async () => {
        await request(`${at}/${segment(name ?? hash)}`, { method: "DELETE", query: { hash: name === null } });
        return `The ${noun} of ${name ?? hash} was deleted.`;
      }}
      done={list.reload}
    >
      <p>{name === null ? "An older version stored this entry. It may be an offset or a publishing id." : effect}</p>
    </Action>
  );
  return (
    <section>
      <h2>{title}</h2>
      <Loaded of={list}>
        {({ items, next }) => (
          <>
            <Table
              label={title}
              items={items}
              id={({ name, hash }) => JSON.stringify([name, hash])}
              columns={[
                { title: "Name", cell: ({ name, hash = "" }) => <Name name={name ?? ""} empty={`(hash ${hash})`} /> },
                ...columns,
                { title: "Actions", isUntitled: true, cell: remove },
              ]}
              empty={`No ${noun}s.`}
            />
            {(next !== null || cursors.length > 0) && (
              <nav class="pager" aria-label={`Pages of ${noun}s`}>
                <button type="button" disabled={cursors.length === 0} onClick={() => setCursors(cursors.slice(0, -1))}>
                  ‹ Previous
                </button>
                <button
                  type="button"
                  disabled={next === null || next === cursors.at(-1)}
                  onClick={() => setCursors([...cursors, next ?? ""])}
                >
                  Next ›
                </button>
              </nav>
            )}
          </>
        )}
      </Loaded>
    </section>
  );
}

/** The publishers and subscriptions of a connection that uses the stream protocol. */
export function StreamsOfConnection({ vhost, name }: { vhost: string; name: string }) {
  const publishers = useLive<StreamPublisher[]>(path`stream/connections/${vhost}/${name}/publishers`);
  const consumers = useLive<StreamConsumer[]>(path`stream/connections/${vhost}/${name}/consumers`);
  const stream = {
    title: "Stream",
    cell: ({ queue }: StreamPublisher | StreamConsumer) => <QueueLink vhost={queue.vhost} name={queue.name} />,
  };
  return (
    <>
      <h2>Publishers</h2>
      <Loaded of={publishers}>
        {(list) => (
          <Table
            label="Publishers"
            items={list}
            id={({ publisher_id: id }) => String(id)}
            columns={[stream, ...PUBLISHER]}
            empty="No publishers."
          />
        )}
      </Loaded>
      <h2>Consumers</h2>
      <Loaded of={consumers}>
        {(list) => (
          <Table<StreamConsumer>
            label="Consumers"
            items={list}
            id={({ subscription_id: id }) => String(id)}
            columns={[
              stream,
              { title: "Lag", isNumber: true, cell: ({ offset_lag: lag }) => count(lag) },
              { title: "Offset", isNumber: true, cell: ({ offset }) => count(offset) },
              { title: "State", cell: ({ activity_status: state }) => <State state={state} /> },
              { title: "Properties", cell: ({ properties }) => <Pairs of={properties} empty="–" /> },
            ]}
            empty="No consumers."
          />
        )}
      </Loaded>
    </>
  );
}
