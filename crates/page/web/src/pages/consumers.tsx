/** Consumers, of a queue or of a channel. */

import type { Consumer } from "../core/documents";
import { count, plural } from "../core/format";
import { State } from "../ui/facts";
import { Link, Name, QueueLink } from "../ui/name";
import { Pairs } from "../ui/pairs";
import { type Column, Table } from "../ui/table";

const COLUMNS: readonly Column<Consumer>[] = [
  { title: "Tag", cell: (consumer) => <Name name={consumer.consumer_tag} /> },
  {
    title: "Unacked",
    isNumber: true,
    cell: ({ messages_unacknowledged: held, ack_required }) => (ack_required ? count(held) : "auto-ack"),
  },
  { title: "Prefetch", isNumber: true, cell: ({ prefetch_count: most }) => (most === 0 ? "unlimited" : count(most)) },
  {
    title: "State",
    cell: ({ activity_status: status }) => <State state={status} />,
  },
  { title: "Arguments", cell: (consumer) => <Pairs of={consumer.arguments} empty="–" /> },
];

function idOf(consumer: Consumer): string {
  return `${consumer.channel_details.name ?? ""}\n${consumer.consumer_tag}`;
}

/** Who consumes from a queue, and how many messages each holds. */
export function Consumers({ of, total = 0 }: { of: readonly Consumer[]; total: number | undefined }) {
  const who: readonly Column<Consumer>[] = [
    {
      title: "Channel",
      cell: ({ channel_details: { name = "" } }) => (
        <Link to={["channels", name]}>
          <Name name={name} />
        </Link>
      ),
    },
    { title: "User", cell: ({ channel_details: { user = "" } }) => <Name name={user} empty="–" /> },
  ];
  return (
    <section>
      <h2>Consumers</h2>
      <Table
        label="Consumers"
        items={of}
        id={idOf}
        empty={total > 0 ? `No details are available for ${plural(total, "consumer")}.` : "No consumers."}
        columns={[...COLUMNS, ...who]}
      />
    </section>
  );
}

/** From which queues a channel consumes. */
export function ConsumedQueues({ of }: { of: readonly Consumer[] }) {
  const queue: Column<Consumer> = {
    title: "Queue",
    cell: ({ queue: { vhost, name } }) => <QueueLink vhost={vhost} name={name} />,
  };
  const lag: Column<Consumer> = { title: "Lag", isNumber: true, cell: ({ offset_lag: lag }) => count(lag) };
  const columns = [queue, ...COLUMNS, ...(of.some(({ offset_lag: lag }) => lag !== undefined) ? [lag] : [])];
  return (
    <section>
      <h2>Consumers</h2>
      <Table label="Consumers" items={of} id={idOf} empty="No consumers." columns={columns} />
    </section>
  );
}
