/** Why a queue's messages wait, and who holds the unacknowledged ones. */

import { age, bytes, count } from "../core/format";
import type { HeldMessage, Progress } from "../core/problems";
import { Link, Name } from "../ui/name";
import { Notice } from "../ui/notice";
import { type Column, Table } from "../ui/table";

/** These reasons are normal in a queue that works. */
const NORMAL = ["prefetch_full", "no_credit", "unacknowledged", "delayed", "dead_letters", "indexing", "moving"];

export function Reasons({ of: { reasons, held_groups: groups } }: { of: Progress }) {
  if (reasons.length === 0) return null;
  return (
    <section aria-label="Why messages wait">
      <h2>Why messages wait</h2>
      {reasons.map(({ kind, cause, next_step }) => (
        <Notice key={kind} kind={NORMAL.includes(kind) ? "info" : "warning"}>
          {cause} <small>{next_step}</small>
        </Notice>
      ))}
      {groups.length > 0 && (
        <Table
          label="Held message groups"
          items={groups}
          id={(group) => String(groups.indexOf(group))}
          columns={[
            { title: "Message group", cell: ({ message }) => <Name name={message.message_group ?? ""} empty="–" /> },
            { title: "Held by", cell: ({ message }) => <Holder of={message} /> },
            { title: "Oldest message", isNumber: true, cell: ({ message }) => age(message.age) },
            { title: "Waiting", isNumber: true, cell: (group) => count(group.waiting) + (group.has_more ? "+" : "") },
          ]}
        />
      )}
    </section>
  );
}

const COLUMNS: readonly Column<HeldMessage>[] = [
  { title: "Held by", cell: (message) => <Holder of={message} /> },
  { title: "Age", isNumber: true, cell: (message) => age(message.age) },
  { title: "Size", isNumber: true, cell: (message) => bytes(message.bytes) },
  { title: "Message ID", cell: (message) => <Name name={message.message_id ?? ""} empty="–" /> },
  { title: "Routing key", cell: (message) => <Name name={message.routing_key ?? ""} empty="–" /> },
];

/** The time of a delivery is only recorded for a consumer with a timeout. */
const HELD_FOR: Column<HeldMessage> = { title: "Held for", isNumber: true, cell: ({ held_for }) => age(held_for) };

export function Unacknowledged({ of: { unacknowledged: messages } }: { of: Progress }) {
  if (messages.length === 0) return null;
  return (
    <section>
      <h2>Oldest unacknowledged messages</h2>
      <Table
        label="Oldest unacknowledged messages"
        items={messages}
        id={(message) => String(messages.indexOf(message))}
        columns={messages.some(({ held_for }) => held_for !== undefined) ? [...COLUMNS, HELD_FOR] : COLUMNS}
      />
    </section>
  );
}

function Holder({ of: { holder } }: { of: HeldMessage }) {
  if (holder.channel === undefined) {
    return <Name name={`${holder.consumer_id === null ? "basic.get" : "a consumer"} on ${holder.node}`} />;
  }
  return (
    <Link to={["channels", holder.channel]}>
      <Name name={holder.consumer_tag ?? ""} />
    </Link>
  );
}
