/** Orders, cancels and lists the moves of queues between groups. */

import { request } from "../core/client";
import type { Move, Queue } from "../core/documents";
import { useLive } from "../core/live";
import { destinations, movePath, progress, type QueueName, type Shard } from "../core/moves";
import { Action } from "../ui/action";
import { Choice } from "../ui/field";
import { Name, QueueLink } from "../ui/name";
import { Loaded } from "../ui/notice";
import { type Column, Table } from "../ui/table";

/** The columns that listed and proposed moves share. */
export const MOVE_COLUMNS: Column<QueueName & { from: number; to: number }>[] = [
  { title: "Virtual host", cell: ({ vhost }) => <Name name={vhost} /> },
  { title: "Queue", cell: ({ vhost, name }) => <QueueLink vhost={vhost} name={name} /> },
  { title: "Raft group", cell: ({ from, to }) => `${from} → ${to}` },
];

export function ChangeGroup({ queue, done }: { queue: Queue; done: () => void }) {
  const { group, group_size: size } = queue;
  if (group === undefined || size === undefined) return null;
  return (
    <>
      <Action
        label="Change Raft group…"
        title="Move to another Raft group"
        run={async (form) => {
          const to = await request<{ group: number }>(movePath(queue), { method: "POST", body: form.json("to") });
          return `${queue.name} is moving to Raft group ${to.group}.`;
        }}
        done={done}
      >
        <p>
          The messages are copied while clients continue, followed by a short pause. With one replica, the messages are
          lost if its disk is.
        </p>
        <Destination group={group} size={size} />
      </Action>
      {queue.move !== undefined && (
        <Action
          label="Stop moving…"
          title="Cancel the move?"
          run={async () => {
            await request(movePath(queue), { method: "DELETE" });
            return "The move is cancelled.";
          }}
          done={done}
        />
      )}
    </>
  );
}

function Destination({ group, size }: { group: number; size: number }) {
  const shards = useLive<Shard[]>("cluster/shards", undefined, Infinity);
  return (
    <Loaded of={shards}>
      {(data) => <Choice name="to" label="Destination" options={destinations(group, size, data)} />}
    </Loaded>
  );
}

export function Moves() {
  const { data = [] } = useLive<(Move & QueueName)[]>("cluster/moves");
  if (data.length === 0) return null;
  return (
    <section>
      <h2>Moving queues</h2>
      <Table<Move & QueueName>
        label="Moving queues"
        items={data}
        id={movePath}
        columns={[...MOVE_COLUMNS, { title: "State", cell: progress }]}
      />
    </section>
  );
}
