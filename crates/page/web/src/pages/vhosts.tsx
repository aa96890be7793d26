import { create } from "../core/client";
import type { Vhost } from "../core/documents";
import { count, rate } from "../core/format";
import { go } from "../core/router";
import { path } from "../core/url";
import { administrates } from "../core/user";
import { Action } from "../ui/action";
import { Check, Choice, Field } from "../ui/field";
import { Link, Name } from "../ui/name";
import { type Column, List } from "../ui/table";

const COLUMNS: readonly Column<Vhost>[] = [
  {
    title: "Name",
    sort: "name",
    cell: ({ name }) => (
      <Link to={["vhosts", name]}>
        <Name name={name} />
      </Link>
    ),
  },
  { title: "Description", cell: ({ description = "" }) => <Name name={description} empty="–" /> },
  {
    title: "Ready",
    sort: "backlog.messages_ready",
    isNumber: true,
    cell: ({ backlog }) => count(backlog?.messages_ready),
  },
  {
    title: "Unacked",
    sort: "messages_unacknowledged",
    isNumber: true,
    cell: (vhost) => count(vhost.messages_unacknowledged),
  },
  {
    title: "In",
    sort: "message_stats.publish_details.rate",
    isNumber: true,
    cell: ({ message_stats: stats }) => rate(stats?.publish_details?.rate ?? 0),
  },
  {
    title: "Out",
    sort: "message_stats.deliver_get_details.rate",
    isNumber: true,
    cell: ({ message_stats: stats }) => rate(stats?.deliver_get_details?.rate ?? 0),
  },
  { title: "Protection", cell: (vhost) => (vhost.protected_from_deletion === true ? "protected" : "") },
];

export function Vhosts() {
  return (
    <>
      <h1>Virtual hosts</h1>
      <List<Vhost> what="virtual hosts" path="vhosts" columns={COLUMNS} id={(vhost) => vhost.name}>
        <span class="grow" />
        {administrates() && (
          <Action
            label="Add a virtual host…"
            title="Add a virtual host"
            kind="primary"
            run={async (form) => {
              const name = form.text("name");
              await create(
                path`vhosts/${name}`,
                vhostOf(form),
                `Virtual host ${name} already exists. Open it to change its settings.`,
              );
              go(["vhosts", name]);
              return `Virtual host ${name} added. You have full permissions in it.`;
            }}
          >
            <Field name="name" label="Name" required />
            <VhostFields />
          </Action>
        )}
      </List>
    </>
  );
}

export function vhostOf(form: {
  text: (name: string) => string;
  has: (name: string) => boolean;
}): Record<string, unknown> {
  const type = form.text("default_queue_type");
  return {
    description: form.text("description"),
    tags: form.text("tags"),
    protected_from_deletion: form.has("protected"),
    ...(type === "" ? {} : { default_queue_type: type }),
  };
}

export function VhostFields({ of }: { of?: Vhost }) {
  return (
    <>
      <Field name="description" label="Description" value={of?.description} />
      <Field name="tags" label="Tags" value={of?.tags?.join(",")} hint="Separate tags with commas." />
      <Choice
        name="default_queue_type"
        label="Default queue type"
        // The API cannot remove the type of an existing virtual host.
        options={[["", of === undefined ? "cluster default" : "unchanged"], "quorum", "classic"]}
      />
      <Check name="protected" label="Protect it from deletion" checked={of?.protected_from_deletion ?? false} />
    </>
  );
}
