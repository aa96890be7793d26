/** Spreads the load: adds groups, and shows and applies the proposed moves of queues. */

import { useState } from "preact/hooks";
import { request } from "../core/client";
import { bytes, count, plural } from "../core/format";
import { useLive } from "../core/live";
import { type Load, movePath, orderAll, type Proposal, type ProposedMove, SIZES } from "../core/moves";
import { administrates } from "../core/user";
import { Action } from "../ui/action";
import { Choice, Field } from "../ui/field";
import { Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { type Column, Table } from "../ui/table";
import { MOVE_COLUMNS } from "./moves";

type NodeLoad = Proposal["nodes"][number];

const REASONS = { queues: "queue count", message_rate: "message rate", bytes: "stored bytes" } as const;

export function AddGroups({ done }: { done: () => void }) {
  return (
    <Action
      label="Add Raft groups…"
      title="Add Raft groups for queues"
      run={async (form) => {
        const body = { count: form.number("count"), replicas: form.number("replicas") };
        return (await request<{ answer: string }>("cluster/shards", { method: "PUT", body })).answer;
      }}
      done={done}
    >
      <Choice name="replicas" label="Replicas" options={SIZES.map(String)} value="3" />
      <Field
        name="count"
        label="Total number of Raft groups of this size"
        type="number"
        hint="Raft groups cannot be removed."
        required
      />
    </Action>
  );
}

/** A proposal is requested once for each opening, so that it does not change while it is read. */
export function Rebalance() {
  const [isOpen, setOpen] = useState(false);
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>Rebalance queues</summary>
      {isOpen && <Proposed />}
    </details>
  );
}

function Proposed() {
  const proposal = useLive<Proposal>("cluster/rebalance", undefined, Infinity);
  return (
    <Loaded of={proposal}>
      {({ moves, nodes, partial, measured }) => (
        <>
          <Table<NodeLoad>
            label="Load of the nodes"
            items={nodes}
            id={({ name }) => name}
            columns={[
              { title: "Node", cell: ({ name }) => <Name name={name} /> },
              change("Queues led", "queues", count),
              change("Messages per second", "message_rate", count),
              change("Stored", "bytes", bytes),
            ]}
          />
          {moves.length > 0 && administrates() && (
            <div class="tools">
              <Action
                label="Apply moves…"
                title={`Move ${plural(moves.length, "queue")}?`}
                run={async () => `${plural(await orderAll(moves), "move")} ordered.`}
                done={proposal.reload}
              >
                <p>
                  {bytes(moves.reduce((sum, move) => sum + move.bytes, 0))} will be copied. Each queue pauses briefly.
                </p>
              </Action>
            </div>
          )}
          {partial && <p>More moves are needed than fit into one proposal.</p>}
          <Table<ProposedMove>
            label="Proposed moves"
            items={moves}
            id={movePath}
            empty={measured ? "No moves are needed." : "The load has not been measured yet."}
            columns={[
              ...MOVE_COLUMNS,
              { title: "Evens out", cell: ({ reason }) => REASONS[reason] },
              { title: "Size", isNumber: true, cell: (move) => bytes(move.bytes) },
            ]}
          />
        </>
      )}
    </Loaded>
  );
}

function change(title: string, field: keyof Load, show: (value: number) => string): Column<NodeLoad> {
  const cell = ({ before, after }: NodeLoad): string =>
    before[field] === after[field] ? show(before[field]) : `${show(before[field])} → ${show(after[field])}`;
  return { title, isNumber: true, cell };
}
