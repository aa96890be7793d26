import { useState } from "preact/hooks";
import { request } from "../core/client";
import type { Disks } from "../core/disks";
import type { Cluster as Document, Group, Member, Node } from "../core/documents";
import { bytes, count, plural } from "../core/format";
import { isLive, NODES, spareVotesOf } from "../core/health";
import { useLive } from "../core/live";
import type { Shard } from "../core/moves";
import { path } from "../core/url";
import { administrates } from "../core/user";
import { Action } from "../ui/action";
import { Badge, State } from "../ui/facts";
import { Check } from "../ui/field";
import { Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { Table } from "../ui/table";
import { DiskChecks, LostMessages } from "./disks";
import { Health, Line, Resources, stateOf } from "./health";
import { Join } from "./join";
import { Moves } from "./moves";
import { AddGroups, Rebalance } from "./rebalance";
import { Upgrade } from "./upgrade";

/** Changes of the cluster are followed more closely than figures. */
const PAUSE_MS = 2_000;

/** The cluster's life: what each node does, and the orders to them, with their progress. */
export function Cluster() {
  const cluster = useLive<Document>("cluster", undefined, PAUSE_MS);
  const nodes = useLive<Node[]>("nodes", NODES);
  const disks = useLive<Disks>("cluster/disks");
  return (
    <>
      <h1>Nodes</h1>
      <Loaded of={cluster}>
        {(data) => (
          <>
            <Health cluster={data} />
            <LostMessages disks={disks} />
            {administrates() && (
              <div class="tools">
                <Order
                  label="Rebalance leaders"
                  path="cluster/rebalance"
                  about="Spreads queue leaders evenly over the nodes. Clients may see a short pause."
                  done={cluster.reload}
                />
                <AddGroups done={cluster.reload} />
              </div>
            )}
            <section class="cards" aria-label="Nodes">
              {data.nodes.map((member) => (
                <NodeCard
                  key={member.id}
                  member={member}
                  state={stateOf(member, cluster)}
                  node={nodes.data?.find(({ name }) => name === member.name)}
                  done={cluster.reload}
                />
              ))}
            </section>
            <DiskChecks cluster={data} disks={disks} />
            <Upgrade />
            {administrates() && <Join cluster={data} />}
            <Groups cluster={data} />
            <Rebalance />
            <Moves />
          </>
        )}
      </Loaded>
    </>
  );
}

interface NodeCardProps {
  member: Member;
  state: string;
  node: Node | undefined;
  done: () => void;
}

function NodeCard({ member, state, node, done }: NodeCardProps) {
  return (
    <article class={`card node ${state}`}>
      <h2>
        <Name name={member.name} /> <State state={state} />
      </h2>
      {state !== "down" && <Resources node={node} />}
      {state !== "down" && node?.fd_used !== undefined && (
        <Line label="Open files" value={`${count(node.fd_used)} of ${count(node.fd_total)}`} />
      )}
      <Line label={member.state === "leaving" ? "Replicas left" : "Replicas"} value={count(member.replicas)} />
      <Line label="Leader of" value={plural(member.leads.length, "Raft group")} />
      <Line label="Address" value={member.address} />
      {member.zone !== undefined && <Line label="Zone" value={member.zone} />}
      {node?.product_version !== undefined && <Line label="Version" value={node.product_version} />}
      {administrates() && <Orders member={member} done={done} />}
    </article>
  );
}

function Orders({ member: { name, live, state }, done }: { member: Member; done: () => void }) {
  const to = (order: string): string => path`cluster/nodes/${name}/${order}`;
  if (!live) {
    return (
      <div class="tools">
        <Order
          label="Forget"
          path={to("forget")}
          kind="danger"
          typed={name}
          about="Removes a node that is permanently lost, and recreates its replicas on other nodes. Queues with their only replica on it lose their messages. It can rejoin only with an empty data directory."
          done={done}
        />
      </div>
    );
  }
  return (
    <div class="tools">
      {state === "up" ? (
        <Order
          label="Drain"
          path={to("drain")}
          about="Prepares the node for maintenance: it transfers leadership and closes its client connections. It keeps its replicas."
          done={done}
        />
      ) : (
        <Order
          label="Undrain"
          path={to("undrain")}
          about="The node stays in the cluster, and accepts clients and leads queues again."
          done={done}
        />
      )}
      {state !== "leaving" && (
        <Order
          label="Decommission"
          path={to("decommission")}
          kind="danger"
          typed={name}
          about="Removes the node permanently, after moving its replicas to other nodes. This page shows the progress."
          canForce
          done={done}
        />
      )}
    </div>
  );
}

interface OrderProps {
  label: string;
  path: string;
  about: string;
  kind?: "plain" | "danger";
  typed?: string;
  canForce?: boolean;
  done: () => void;
}

function Order({ label, path, about, kind = "plain", typed, canForce = false, done }: OrderProps) {
  return (
    <Action
      label={`${label}…`}
      title={typed === undefined ? `${label}?` : `${label} ${typed}?`}
      kind={kind}
      {...(typed === undefined ? {} : { typed })}
      run={async (form) => {
        const body = form.has("force") ? { force: true } : {};
        const { answer } = await request<{ answer: string }>(path, { method: "POST", body });
        return answer;
      }}
      done={done}
    >
      <p>{about}</p>
      {canForce && <Check name="force" label="Proceed even if queues are left with too few replicas" />}
    </Action>
  );
}

function Groups({ cluster }: { cluster: Document }) {
  const live = new Set(cluster.nodes.filter((node) => isLive(node, cluster)).map(({ name }) => name));
  const [isOpen, setOpen] = useState(false);
  const shards = new Map(useLive<Shard[]>(isOpen ? "cluster/shards" : null).data?.map((shard) => [shard.id, shard]));
  return (
    <details onToggle={(event) => setOpen(event.currentTarget.open)}>
      <summary>{plural(cluster.groups.length, "Raft group")}</summary>
      <Table<Group>
        label="Raft groups"
        items={cluster.groups}
        id={(group) => String(group.id)}
        columns={[
          { title: "Raft group", cell: ({ id }) => (id === 0 ? "0 (metadata)" : String(id)) },
          {
            title: "Leader",
            cell: ({ leader }) => (leader === null ? <span class="bad">none</span> : <Name name={leader} />),
          },
          {
            title: "Voters",
            cell: ({ members }) =>
              members.map((member) => (
                <Badge key={member} kind={live.has(member) ? "good" : "error"}>
                  <Name name={member} />
                </Badge>
              )),
          },
          { title: "Replicas", isNumber: true, cell: ({ id }) => count(shards.get(id)?.replicas) },
          { title: "Queues", isNumber: true, cell: ({ id }) => count(shards.get(id)?.queues) },
          { title: "Messages per second", isNumber: true, cell: ({ id }) => count(shards.get(id)?.message_rate) },
          { title: "Stored", isNumber: true, cell: ({ id }) => bytes(shards.get(id)?.bytes) },
          {
            title: "Moving to",
            cell: ({ members, wanted }) =>
              wanted.filter((node) => !members.includes(node)).join(", ") || <span class="quiet">–</span>,
          },
          {
            title: "Can lose",
            isNumber: true,
            cell: (group) => {
              const spare = spareVotesOf(group, cluster);
              return spare < 0 ? <span class="bad">no majority</span> : plural(spare, "node");
            },
          },
        ]}
      />
    </details>
  );
}
