/** The sessions and links of an AMQP 1.0 connection. */

import type { IncomingLink, LinkFilter, OutgoingLink, Session, SessionLink } from "../core/documents";
import { count } from "../core/format";
import { useLive } from "../core/live";
import { path } from "../core/url";
import { Name, QueueLink } from "../ui/name";
import { Loaded } from "../ui/notice";
import { type Column, Table } from "../ui/table";

type Row<T> = T & { session: number };

const SESSION_COLUMNS: readonly Column<Session>[] = [
  { title: "Session", cell: (session) => session.channel_number },
  number("Incoming links", (session) => session.incoming_links.length),
  number("Outgoing links", (session) => session.outgoing_links.length),
  number("Unsettled deliveries", (session) => session.outgoing_unsettled_deliveries),
  number("Client's window", (session) => session.remote_incoming_window),
];

const NAME_COLUMNS: readonly Column<Row<SessionLink>>[] = [
  { title: "Session", cell: (link) => link.session },
  { title: "Link", cell: (link) => <Name name={link.link_name} /> },
];

const FLOW_COLUMNS: readonly Column<SessionLink>[] = [
  number("Credit", (link) => link.credit),
  number("Delivery count", (link) => link.delivery_count),
];

const INCOMING_COLUMNS: readonly Column<Row<IncomingLink>>[] = [
  ...NAME_COLUMNS,
  { title: "Target", cell: (link) => <Name name={link.target_address ?? ""} empty="(anonymous)" /> },
  { title: "Settle mode", cell: (link) => link.snd_settle_mode },
  ...FLOW_COLUMNS,
  number("Unconfirmed", (link) => link.unconfirmed_messages),
];

function outgoingColumns(vhost: string): readonly Column<Row<OutgoingLink>>[] {
  return [
    ...NAME_COLUMNS,
    { title: "Source", cell: (link) => <Name name={link.source_address ?? ""} empty="–" /> },
    { title: "Queue", cell: ({ queue_name: name }) => (name === "" ? "–" : <QueueLink vhost={vhost} name={name} />) },
    { title: "Filters", cell: (link) => <Filters of={link.filter} /> },
    { title: "Settle mode", cell: (link) => (link.send_settled ? "settled" : "unsettled") },
    ...FLOW_COLUMNS,
    number("Unsettled", (link) => link.unsettled_deliveries),
  ];
}

export function SessionsOfConnection({ vhost, name }: { vhost: string; name: string }) {
  const sessions = useLive<Session[]>(path`connections/${name}/sessions`);
  return (
    <>
      <h2>Sessions</h2>
      <Loaded of={sessions}>
        {(list) => (
          <>
            <Table
              label="Sessions"
              items={list}
              id={(session) => String(session.channel_number)}
              columns={SESSION_COLUMNS}
              empty="No open sessions."
            />
            <Links title="Incoming links" sessions={list} of={(one) => one.incoming_links} columns={INCOMING_COLUMNS} />
            <Links
              title="Outgoing links"
              sessions={list}
              of={(one) => one.outgoing_links}
              columns={outgoingColumns(vhost)}
            />
          </>
        )}
      </Loaded>
    </>
  );
}

interface LinksProps<T> {
  title: string;
  sessions: readonly Session[];
  of: (session: Session) => T[];
  columns: readonly Column<Row<T>>[];
}

function Links<T extends SessionLink>({ title, sessions, of, columns }: LinksProps<T>) {
  const rows = sessions.flatMap((session) => of(session).map((link) => ({ ...link, session: session.channel_number })));
  return (
    <>
      <h2>{title}</h2>
      <Table label={title} items={rows} id={(link) => `${link.session}/${link.handle}`} columns={columns} />
    </>
  );
}

function Filters({ of }: { of: readonly LinkFilter[] }) {
  if (of.length === 0) return <>–</>;
  return (
    <>
      {of.map(({ name, value }, at) => (
        <div key={at}>
          <Name name={name} />: <Name name={value} empty="–" />
        </div>
      ))}
    </>
  );
}

function number<T>(title: string, value: (item: T) => number): Column<T> {
  return { title, isNumber: true, cell: (item) => count(value(item)) };
}
