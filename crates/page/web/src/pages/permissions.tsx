/** What users may do in virtual hosts. */

import { create, find, request } from "../core/client";
import type { Permission, TopicPermission } from "../core/documents";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Field } from "../ui/field";
import { Link, Name } from "../ui/name";
import { Table } from "../ui/table";
import { VhostField } from "../ui/vhosts";

const HINT = "An unanchored regular expression. .* matches every name, and ^$ matches none.";

interface PermissionsProps {
  of: readonly Permission[];
  /** The user or the virtual host that the list is about. */
  user?: string;
  vhost?: string;
  changed: () => void;
}

export function Permissions({ of, user, vhost, changed }: PermissionsProps) {
  return (
    <section>
      <h2>Permissions</h2>
      <Table
        label="Permissions"
        items={of}
        id={(permission) => `${permission.vhost}\n${permission.user}`}
        empty={
          user === undefined
            ? "No user has permissions in this virtual host."
            : "This user has no access to any virtual host."
        }
        columns={[
          {
            title: user === undefined ? "User" : "Virtual host",
            cell: (permission) => (
              <Link to={user === undefined ? ["users", permission.user] : ["vhosts", permission.vhost]}>
                <Name name={user === undefined ? permission.user : permission.vhost} />
              </Link>
            ),
          },
          { title: "Configure", cell: ({ configure }) => <Name name={configure} empty="nothing" /> },
          { title: "Write", cell: ({ write }) => <Name name={write} empty="nothing" /> },
          { title: "Read", cell: ({ read }) => <Name name={read} empty="nothing" /> },
          {
            title: "Actions",
            isUntitled: true,
            cell: (permission) => (
              <>
                <SetPermission label="Change…" of={permission} changed={changed} />{" "}
                <Action
                  label="Revoke…"
                  title="Revoke these permissions?"
                  kind="danger"
                  run={async () => {
                    await request(path`permissions/${permission.vhost}/${permission.user}`, { method: "DELETE" });
                    return "Permissions revoked.";
                  }}
                  done={changed}
                >
                  <p>
                    <Name name={permission.user} /> will lose access to <Name name={permission.vhost} />.
                  </p>
                </Action>
              </>
            ),
          },
        ]}
      />
      <p>
        <SetPermission
          label="Grant permissions…"
          of={{ ...(user === undefined ? {} : { user }), ...(vhost === undefined ? {} : { vhost }) }}
          changed={changed}
        />
      </p>
    </section>
  );
}

function SetPermission({ label, of, changed }: { label: string; of: Partial<Permission>; changed: () => void }) {
  return (
    <Action
      label={label}
      title="Permissions"
      run={async (form) => {
        const [user, vhost] = [of.user ?? form.text("user"), of.vhost ?? form.text("vhost")];
        const body = { configure: form.text("configure"), write: form.text("write"), read: form.text("read") };
        const way = path`permissions/${vhost}/${user}`;
        if (of.read === undefined)
          await create(way, body, `User ${user} already has permissions in ${vhost}. Use “Change…” in their row.`);
        else await request(way, { method: "PUT", body });
        return `Permissions set for ${user}.`;
      }}
      done={changed}
    >
      {of.user === undefined && <Field name="user" label="User" required />}
      {of.vhost === undefined && <VhostField />}
      <Field name="configure" label="Configure: declare and delete" value={of.configure ?? ".*"} hint={HINT} />
      <Field name="write" label="Write: publish, and bind to" value={of.write ?? ".*"} />
      <Field name="read" label="Read: consume, purge, and bind from" value={of.read ?? ".*"} />
    </Action>
  );
}

function SetTopicPermission({ user, of, changed }: { user: string; of?: TopicPermission; changed: () => void }) {
  return (
    <Action
      label={of === undefined ? "Restrict routing keys…" : "Change…"}
      title="Topic permissions"
      run={async (form) => {
        const [vhost, exchange] = [of?.vhost ?? form.text("vhost"), of?.exchange ?? form.text("exchange")];
        const way = path`topic-permissions/${vhost}/${user}`;
        if (of === undefined && (await find<TopicPermission[]>(way))?.some((there) => there.exchange === exchange)) {
          throw new Error(`User ${user} already has topic permissions for this exchange. Use “Change…” in their row.`);
        }
        await request(way, { method: "PUT", body: { exchange, write: form.text("write"), read: form.text("read") } });
        return "Topic permissions set.";
      }}
      done={changed}
    >
      {of === undefined && <VhostField />}
      {of === undefined && <Field name="exchange" label="Exchange" hint="A topic exchange." />}
      <Field name="write" label="Write: routing keys to publish with" value={of?.write ?? ".*"} hint={HINT} />
      <Field name="read" label="Read: routing keys to bind with" value={of?.read ?? ".*"} />
    </Action>
  );
}

export function TopicPermissions({
  of,
  user,
  changed,
}: {
  of: readonly TopicPermission[];
  user: string;
  changed: () => void;
}) {
  return (
    <section>
      <h2>Topic permissions</h2>
      <Table
        label="Topic permissions"
        items={of}
        id={(permission) => `${permission.vhost}\n${permission.exchange}`}
        empty="Routing keys are not restricted."
        columns={[
          { title: "Virtual host", cell: ({ vhost }) => <Name name={vhost} /> },
          { title: "Exchange", cell: ({ exchange }) => <Name name={exchange} empty="all topic exchanges" /> },
          { title: "Write", cell: ({ write }) => <Name name={write} empty="nothing" /> },
          { title: "Read", cell: ({ read }) => <Name name={read} empty="nothing" /> },
          {
            title: "Actions",
            isUntitled: true,
            cell: (permission) => <SetTopicPermission user={user} of={permission} changed={changed} />,
          },
        ]}
      />
      <div class="tools">
        <SetTopicPermission user={user} changed={changed} />
        {of.length > 0 && (
          <Action
            label="Revoke…"
            title="Remove topic permissions?"
            kind="danger"
            run={async (form) => {
              await request(path`topic-permissions/${form.text("vhost")}/${user}`, { method: "DELETE" });
              return "Topic permissions removed. Routing keys are no longer restricted.";
            }}
            done={changed}
          >
            <VhostField />
            <p>Removes all of this user’s topic permissions in the virtual host.</p>
          </Action>
        )}
      </div>
    </section>
  );
}
