import { create } from "../core/client";
import type { Exchange } from "../core/documents";
import { rate } from "../core/format";
import { go, here } from "../core/router";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Features } from "../ui/features";
import { Check, Choice, Field, Values } from "../ui/field";
import { ExchangeLink, Link, Name } from "../ui/name";
import { type Column, List } from "../ui/table";
import { VhostField, VhostFilter } from "../ui/vhosts";

const TYPES = ["direct", "topic", "fanout", "headers"];
const FIELDS =
  "name,vhost,type,durable,auto_delete,internal,arguments,policy,message_stats.publish_in_details.rate,message_stats.publish_out_details.rate";

const COLUMNS: readonly Column<Exchange>[] = [
  { title: "Name", sort: "name", cell: (exchange) => <ExchangeLink vhost={exchange.vhost} name={exchange.name} /> },
  {
    title: "Virtual host",
    sort: "vhost",
    cell: ({ vhost }) => (
      <Link to={["exchanges"]} query={{ vhost }}>
        <Name name={vhost} />
      </Link>
    ),
  },
  { title: "Type", sort: "type", cell: (exchange) => <Name name={exchange.type} /> },
  { title: "Features", cell: (exchange) => <Features of={exchange} isBrief /> },
  {
    title: "In",
    sort: "message_stats.publish_in_details.rate",
    isNumber: true,
    cell: ({ message_stats: stats }) => rate(stats?.publish_in_details?.rate ?? 0),
  },
  {
    title: "Out",
    sort: "message_stats.publish_out_details.rate",
    isNumber: true,
    cell: ({ message_stats: stats }) => rate(stats?.publish_out_details?.rate ?? 0),
  },
  {
    title: "Policy",
    sort: "policy",
    cell: ({ policy }) => (policy ? <Name name={policy} /> : <span class="quiet">–</span>),
  },
];

export function Exchanges() {
  const vhost = here.value.query.get("vhost") ?? "";
  return (
    <>
      <h1>Exchanges</h1>
      <List<Exchange>
        what="exchanges"
        path={vhost === "" ? "exchanges" : path`exchanges/${vhost}`}
        fields={FIELDS}
        columns={COLUMNS}
        id={(exchange) => `${exchange.vhost}\n${exchange.name}`}
      >
        <VhostFilter />
        <span class="grow" />
        <AddExchange />
      </List>
    </>
  );
}

function AddExchange() {
  return (
    <Action
      label="Add an exchange…"
      title="Add an exchange"
      kind="primary"
      run={async (form) => {
        const [vhost, name] = [form.text("vhost"), form.text("name")];
        const body = {
          type: form.text("type"),
          durable: form.has("durable"),
          auto_delete: form.has("auto_delete"),
          internal: form.has("internal"),
          arguments: form.json("arguments"),
        };
        await create(path`exchanges/${vhost}/${name}`, body, `Exchange ${name} already exists in ${vhost}.`);
        go(["exchanges", vhost, name]);
        return `Exchange ${name} added.`;
      }}
    >
      <VhostField />
      <Field name="name" label="Name" required />
      <Choice name="type" label="Type" options={TYPES} />
      <Check name="durable" label="Durable: survives a restart" checked />
      <Check name="auto_delete" label="Auto-delete when its last binding is removed" />
      <Check name="internal" label="Internal: clients cannot publish to it directly" />
      <Values name="arguments" label="Arguments" known={{ "alternate-exchange": "text" }} />
    </Action>
  );
}
