/** Shows scrubs, repairs and lost messages; starts a scrub, and drops lost messages. */

import { request } from "../core/client";
import { type Disk, type Disks, lastScrub, type Lost, lostPath, scrubProgress } from "../core/disks";
import type { Cluster } from "../core/documents";
import { count, plural } from "../core/format";
import { type Live, PAUSE_MS, useLive } from "../core/live";
import { administrates, monitors } from "../core/user";
import { Action } from "../ui/action";
import { Check, Choice, Field } from "../ui/field";
import { Name, QueueLink } from "../ui/name";
import { Loaded, Notice } from "../ui/notice";
import { type Column, Table } from "../ui/table";

interface AlarmCheck {
  alarms?: { resource: string }[];
}

const DISK: readonly Column<Disk>[] = [
  { title: "Node", cell: ({ name }) => <Name name={name} /> },
  { title: "Scrub", cell: ({ scrub }) => scrubProgress(scrub) },
  { title: "Last scrub", cell: ({ scrub }) => lastScrub(scrub) },
  { title: "Damaged", isNumber: true, cell: ({ damaged }) => count(damaged) },
  { title: "Repaired", isNumber: true, cell: ({ repaired }) => count(repaired) },
  {
    title: "Unrepaired",
    isNumber: true,
    cell: ({ unrepaired }) => <span class={unrepaired > 0 ? "bad" : undefined}>{count(unrepaired)}</span>,
  },
];

export function DiskChecks({ cluster, disks }: { cluster: Cluster; disks: Live<Disks> }) {
  return (
    <section>
      <h2>Disks</h2>
      <p class="quiet">
        A scrub reads all stored data, and repairs damage from other replicas. Damage is counted in batches of messages,
        since the node started.
      </p>
      {administrates() && (
        <div class="tools">
          <StartScrub cluster={cluster} done={disks.reload} />
        </div>
      )}
      <Loaded of={disks}>
        {({ nodes, silent }) => (
          <>
            <Table label="Disks" items={nodes} id={({ name }) => name} columns={DISK} />
            {silent.length > 0 && <Notice kind="warning">No answer from {silent.join(", ")}.</Notice>}
          </>
        )}
      </Loaded>
    </section>
  );
}

function StartScrub({ cluster, done }: { cluster: Cluster; done: () => void }) {
  return (
    <Action
      label="Start a scrub…"
      title="Start a scrub?"
      run={async (form) => {
        const node = form.text("node");
        const body = { node: node === "" ? undefined : node, mb_per_second: form.number("rate") };
        await request("cluster/disks/scrub", { method: "POST", body });
        return "The scrub has started.";
      }}
      done={done}
    >
      <Choice name="node" label="Node" options={[["", "All nodes"], ...cluster.nodes.map(({ name }) => name)]} />
      <Field
        name="rate"
        label="MiB per second"
        type="number"
        hint="Leave empty for the configured rate. A higher rate can slow clients down."
      />
    </Action>
  );
}

/** Lists the queues that have lost messages, if there are any. */
export function LostMessages({ disks }: { disks: Live<Disks> }) {
  if (disks.data === undefined || disks.data.lost.length === 0) return null;
  const columns: Column<Lost>[] = [
    { title: "Virtual host", cell: ({ vhost }) => <Name name={vhost} /> },
    { title: "Queue", cell: ({ vhost, queue }) => <QueueLink vhost={vhost} name={queue} /> },
    { title: "Lost messages", isNumber: true, cell: ({ messages }) => <span class="bad">{count(messages)}</span> },
    { title: "Replicas that did not answer", cell: ({ unanswered }) => unanswered.join(", ") || "–" },
  ];
  if (administrates()) {
    columns.push({ title: "Actions", isUntitled: true, cell: (lost) => <Drop lost={lost} done={disks.reload} /> });
  }
  return (
    <section>
      <h2>Lost messages</h2>
      <p>
        No replica can read {plural(disks.data.lost_messages, "message")}. The other messages of these queues are
        delivered. Lost messages return if a copy is found, unless they were dropped.
      </p>
      <Table
        label="Lost messages"
        items={disks.data.lost}
        id={({ vhost, queue, group }) => JSON.stringify([vhost, queue, group])}
        columns={columns}
      />
    </section>
  );
}

/** Shows a notice if this queue has lost messages. */
export function LostOfQueue({ vhost, name, done }: { vhost: string; name: string; done: () => void }) {
  // The node knows the alarms, while a request for the disks goes to all nodes.
  const check = useLive<AlarmCheck>(monitors() ? "health/checks/alarms" : null, undefined, PAUSE_MS, 503);
  const hasAlarm = check.data?.alarms?.some(({ resource }) => resource === "messages") === true;
  const disks = useLive<Disks>(hasAlarm ? "cluster/disks" : null);
  const lost = disks.data?.lost.find((one) => one.vhost === vhost && one.queue === name);
  if (lost === undefined) return null;
  const dropped = (): void => {
    disks.reload();
    done();
  };
  return (
    <Notice kind="error">
      No replica can read {plural(lost.messages, "message")}. The other messages are delivered. Lost messages return if
      a copy is found, unless they were dropped.
      {administrates() && (
        <div class="tools">
          <Drop lost={lost} done={dropped} />
        </div>
      )}
    </Notice>
  );
}

function Drop({ lost, done }: { lost: Lost; done: () => void }) {
  return (
    <Action
      label="Drop lost messages…"
      title={`Drop ${plural(lost.messages, "lost message")}?`}
      kind="danger"
      typed={lost.queue}
      run={async (form) => {
        const query = { force: form.has("force") };
        const { dropped } = await request<{ dropped: number }>(lostPath(lost), { method: "DELETE", query });
        return `${plural(dropped, "lost message")} dropped.`;
      }}
      done={done}
    >
      <p>The messages that no replica can read are deleted, and do not return if a copy is found later.</p>
      {lost.unanswered.length > 0 && <p>A copy may still be on {lost.unanswered.join(", ")}.</p>}
      <Check name="force" label="Proceed even if a replica does not answer" />
    </Action>
  );
}
