import { useMemo } from "preact/hooks";
import { create } from "../core/client";
import type { Permission, User } from "../core/documents";
import { count } from "../core/format";
import { useLive } from "../core/live";
import { go } from "../core/router";
import { path } from "../core/url";
import { Action, type Form } from "../ui/action";
import { Badge } from "../ui/facts";
import { Field } from "../ui/field";
import { Link, Name } from "../ui/name";
import { type Column, List } from "../ui/table";

export const TAGS = [
  ["administrator", "has full access"],
  ["monitoring", "can view the whole cluster, including all connections"],
  ["policymaker", "can set policies in permitted virtual hosts"],
  ["management", "can use the management UI in permitted virtual hosts"],
] as const;

export function tagsOf(user: User): string[] {
  return typeof user.tags === "string" ? user.tags.split(",").filter((tag) => tag !== "") : user.tags;
}

const COLUMNS: readonly Column<User>[] = [
  {
    title: "Name",
    sort: "name",
    cell: ({ name }) => (
      <Link to={["users", name]}>
        <Name name={name} />
      </Link>
    ),
  },
  {
    title: "Tags",
    cell: (user) => tagsOf(user).map((tag) => <Badge key={tag}>{<Name name={tag} />}</Badge>),
  },
  { title: "Password", cell: ({ password_hash: hash }) => (hash === "" ? "not set" : "set") },
];

/** The most virtual hosts in a row. The user's own page has all. */
const VHOSTS_SHOWN = 5;

type Access = Pick<Permission, "user" | "vhost">;

function vhostsByUser(permissions: readonly Access[]): Map<string, string[]> {
  const byUser = new Map<string, string[]>();
  for (const { user, vhost } of permissions) {
    const vhosts = byUser.get(user) ?? [];
    vhosts.push(vhost);
    byUser.set(user, vhosts);
  }
  return byUser;
}

function Vhosts({ names }: { names: readonly string[] }) {
  if (names.length === 0) return <span class="quiet">no access</span>;
  return (
    <div class="wrapped">
      {names.slice(0, VHOSTS_SHOWN).map((name, at) => (
        <span key={name}>
          {at > 0 && ", "}
          <Link to={["vhosts", name]}>
            <Name name={name} />
          </Link>
        </span>
      ))}
      {names.length > VHOSTS_SHOWN && ` and ${count(names.length - VHOSTS_SHOWN)} more`}
    </div>
  );
}

export function Users() {
  const { data } = useLive<Access[]>("permissions", { columns: "user,vhost" });
  const byUser = useMemo(() => data && vhostsByUser(data), [data]);
  const vhosts: Column<User> = {
    title: "Virtual hosts",
    cell: ({ name }) => (byUser === undefined ? "–" : <Vhosts names={byUser.get(name) ?? []} />),
  };
  return (
    <>
      <h1>Users</h1>
      <List<User> what="users" path="users" columns={[...COLUMNS, vhosts]} id={(user) => user.name}>
        <Link to={["may"]}>Test permissions</Link>
        <span class="grow" />
        <Action
          label="Add a user…"
          title="Add a user"
          kind="primary"
          run={async (form) => {
            const name = form.text("name");
            await create(
              path`users/${name}`,
              { password: form.text("password"), tags: chosenTags(form) },
              `User ${name} already exists. Open that user to change the password or tags.`,
            );
            go(["users", name]);
            return `User ${name} added, without any permissions yet.`;
          }}
        >
          <Field name="name" label="Name" required />
          <Field name="password" label="Password" type="password" required />
          <TagFields of={[]} />
        </Action>
      </List>
    </>
  );
}

export function chosenTags(form: Form): string {
  const known = TAGS.filter(([tag]) => form.has(`tag-${tag}`)).map(([tag]) => tag);
  return [...known, ...form.text("tags").split(",")].filter((tag) => tag.trim() !== "").join(",");
}

export function TagFields({ of }: { of: readonly string[] }) {
  const others = of.filter((tag) => !TAGS.some(([known]) => known === tag));
  return (
    <fieldset class="values">
      <legend>Tags</legend>
      {TAGS.map(([tag, meaning]) => (
        <label class="check" key={tag}>
          <input type="checkbox" name={`tag-${tag}`} defaultChecked={of.includes(tag)} />
          <span>
            <b>{tag}</b> {meaning}
          </span>
        </label>
      ))}
      <Field name="tags" label="Other tags" value={others.join(",")} />
    </fieldset>
  );
}
