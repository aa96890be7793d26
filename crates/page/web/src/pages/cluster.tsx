import { request } from "../core/client";
import type { Cluster as Document, Group, Member, Node } from "../core/documents";
import { bytes, count, duration, plural } from "../core/format";
import { nodeDaysLeft, NODES, shown, spareVotes } from "../core/health";
import { useLive } from "../core/live";
import { path } from "../core/url";
import { administrates } from "../core/user";
import { Action } from "../ui/action";
import { Badge, Facts } from "../ui/facts";
import { Check } from "../ui/field";
import { Meter } from "../ui/meter";
import { Name } from "../ui/name";
import { Loaded, Notice } from "../ui/notice";
import { Table } from "../ui/table";

/** Changes of the cluster are followed more closely than figures. */
const PAUSE_MS = 2_000;

/** The cluster's life: what each node does, and the orders to them, with their progress. */
export function Cluster() {
  const cluster = useLive<Document>("cluster", undefined, PAUSE_MS);
  const nodes = useLive<Node[]>("nodes", NODES);
  return (
    <>
      <h1>Nodes</h1>
      <Loaded of={cluster}>
        {(data) => (
          <>
            {data.waiting ? (
              <Notice kind="warning">
                <b>In progress:</b> <Name name={data.waiting} />
              </Notice>
            ) : (
              <Notice kind="good">No changes are in progress. All replicas are in place.</Notice>
            )}
            {administrates() && (
              <div class="tools">
                <Join cluster={data} />
                <Order
                  label="Rebalance leaders"
                  path="cluster/rebalance"
                  about="Spreads queue leaders evenly over the nodes. Clients may see a short pause."
                  done={cluster.reload}
                />
              </div>
            )}
            <section class="cards" aria-label="Nodes">
              {data.nodes.map((member) => (
                <NodeCard
                  key={member.id}
                  member={member}
                  cluster={data}
                  node={nodes.data?.find(({ name }) => name === member.name)}
                  done={cluster.reload}
                />
              ))}
            </section>
            <Groups cluster={data} />
          </>
        )}
      </Loaded>
    </>
  );
}

interface NodeCardProps {
  member: Member;
  cluster: Document;
  node: Node | undefined;
  done: () => void;
}

function NodeCard({ member, cluster, node, done }: NodeCardProps) {
  const state = member.live ? member.state : "down";
  const days = node === undefined ? null : nodeDaysLeft(node);
  const most = Math.max(1, ...cluster.nodes.map(({ replicas }) => replicas));
  const isLeaving = member.state === "leaving" || member.state === "draining";
  return (
    <article class={`card node ${state}`}>
      <h2>
        <Name name={member.name} />{" "}
        <Badge kind={state === "up" ? "good" : state === "down" ? "error" : "warning"}>{state}</Badge>
      </h2>
      {node?.mem_used !== undefined && node.mem_limit !== undefined && (
        <Meter label="Memory" value={node.mem_used} most={node.mem_limit} isLimit isBad={node.mem_alarm === true}>
          {bytes(node.mem_used)} of {bytes(node.mem_limit)}
        </Meter>
      )}
      <Meter label={isLeaving ? "Remaining" : "Replicas"} value={member.replicas} most={most}>
        {plural(member.replicas, "replica")}, leads {count(member.leads.length)}
      </Meter>
      <Facts
        of={[
          ["Address", <Name name={member.address} />],
          node?.disk_free !== undefined && [
            "Disk free",
            `${bytes(node.disk_free)}${days === null ? "" : `, ${shown(days)} left`}`,
          ],
          node?.uptime !== undefined && ["Uptime", duration(node.uptime)],
          node?.rabbitmq_version !== undefined && ["Version", node.rabbitmq_version],
          node?.fd_used !== undefined && ["Open files", `${count(node.fd_used)} of ${count(node.fd_total)}`],
        ]}
      />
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
          about="Removes a node that is permanently lost, and recreates its replicas on other nodes. It can rejoin only with an empty data directory."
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

/** No order makes a node join: it is started so that it finds the others. */
function Join({ cluster }: { cluster: Document }) {
  const seeds = cluster.nodes.filter(({ live }) => live).map(({ address }) => address);
  const command = `quorate server --name NAME --data-dir /var/lib/quorate --peer ADDRESS:25672 --cluster-seeds ${seeds.join(",")}`;
  return (
    <details class="join">
      <summary>Add a node</summary>
      <p>
        Run this on another machine, with an empty data directory. The node joins and receives replicas automatically.
      </p>
      <pre>{command}</pre>
    </details>
  );
}

function Groups({ cluster }: { cluster: Document }) {
  const live = new Set(cluster.nodes.filter((node) => node.live).map(({ name }) => name));
  return (
    <details>
      <summary>{plural(cluster.groups.length, "Raft group")}</summary>
      <Table<Group>
        label="Groups"
        items={cluster.groups}
        id={(group) => String(group.id)}
        columns={[
          { title: "Group", cell: ({ id }) => (id === 0 ? "0 (metadata)" : String(id)) },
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
          {
            title: "Moving to",
            cell: ({ members, wanted }) =>
              wanted.filter((node) => !members.includes(node)).join(", ") || <span class="quiet">–</span>,
          },
          {
            title: "Can lose",
            isNumber: true,
            cell: ({ members }) => plural(Math.max(0, spareVotes(members, live)), "node"),
          },
        ]}
      />
    </details>
  );
}
