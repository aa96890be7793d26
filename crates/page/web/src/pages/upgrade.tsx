/** Shows the data format and the versions of the nodes; holds and finishes an upgrade. */

import { request } from "../core/client";
import { count } from "../core/format";
import { useLive } from "../core/live";
import { describe, type NodeVersion, type Upgrade as Status } from "../core/upgrade";
import { administrates } from "../core/user";
import { Action } from "../ui/action";
import { Name } from "../ui/name";
import { Loaded, Notice } from "../ui/notice";
import { type Column, Table } from "../ui/table";

const VERSIONS: readonly Column<NodeVersion>[] = [
  { title: "Node", cell: ({ name }) => <Name name={name} /> },
  { title: "Version", cell: ({ version, running }) => `${version ?? "unknown"}${running ? "" : " (down)"}` },
  { title: "Newest data format", isNumber: true, cell: (node) => count(node.latest_data_format ?? undefined) },
];

/** The section of the nodes' page about upgrades. */
export function Upgrade() {
  const upgrade = useLive<Status>("upgrade");
  return (
    <section>
      <h2>Upgrade</h2>
      <Loaded of={upgrade}>
        {(status) => (
          <>
            <p>
              The cluster has data format {status.data_format}. {describe(status)}
            </p>
            {status.waiting !== null && <Notice kind="warning">The next format waits: {status.waiting}.</Notice>}
            {administrates() && <Orders status={status} done={upgrade.reload} />}
            <Table label="Versions" items={status.nodes} id={({ name }) => name} columns={VERSIONS} />
          </>
        )}
      </Loaded>
    </section>
  );
}

function Orders({ status, done }: { status: Status; done: () => void }) {
  const isLatest = status.data_format === status.latest_data_format;
  if (isLatest && !status.hold) {
    return (
      <div class="tools">
        <Action
          label="Hold upgrades…"
          title="Hold upgrades?"
          run={async () => {
            await request("upgrade/hold", { method: "PUT", body: {} });
            return "The next upgrade is held.";
          }}
          done={done}
        >
          <p>The cluster keeps its data format when its nodes are upgraded, so that they can be downgraded again.</p>
        </Action>
      </div>
    );
  }
  return (
    <div class="tools">
      <Action
        label="Finish the upgrade…"
        title="Finish the upgrade?"
        kind="danger"
        disabled={status.waiting !== null}
        run={async () => {
          await request("upgrade/finish", { method: "POST", body: {} });
          return "The upgrade is finished.";
        }}
        done={done}
      >
        <p>
          Releases the hold, and switches to the newest data format. Older versions cannot read that format, so this
          cannot be undone.
        </p>
      </Action>
    </div>
  );
}
