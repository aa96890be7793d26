import { request } from "../core/client";
import type { Permission, TopicPermission, User as Document } from "../core/documents";
import { useLive } from "../core/live";
import { go } from "../core/router";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Badge } from "../ui/facts";
import { Field } from "../ui/field";
import { Link, Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { Limits } from "./limits";
import { Tester } from "./may";
import { Permissions, TopicPermissions } from "./permissions";
import { chosenTags, TagFields, tagsOf } from "./users";

export function User({ name }: { name: string }) {
  const user = useLive<Document>(path`users/${name}`);
  const permissions = useLive<Permission[]>(path`users/${name}/permissions`);
  const topics = useLive<TopicPermission[]>(path`users/${name}/topic-permissions`);
  return (
    <>
      <p class="crumbs">
        <Link to={["users"]}>Users</Link>
      </p>
      <h1>
        <Name name={name} />{" "}
        {user.data !== undefined && tagsOf(user.data).map((tag) => <Badge key={tag}>{<Name name={tag} />}</Badge>)}
      </h1>
      <Loaded of={user} what="This user">
        {(data) => (
          <>
            <Actions user={data} reload={user.reload} />
            <Loaded of={permissions}>
              {(list) => <Permissions of={list} user={name} changed={permissions.reload} />}
            </Loaded>
            <Loaded of={topics}>{(list) => <TopicPermissions of={list} user={name} changed={topics.reload} />}</Loaded>
            <Limits path={path`user-limits/${name}`} />
            <h2>Test permissions</h2>
            <Tester user={name} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Actions({ user, reload }: { user: Document; reload: () => void }) {
  const way = path`users/${user.name}`;
  return (
    <div class="tools">
      <Action
        label="Change tags…"
        title="Change this user’s tags"
        run={async (form) => {
          const { password_hash = "", hashing_algorithm } = await request<{
            password_hash?: string;
            hashing_algorithm?: string;
          }>(way);
          await request(way, { method: "PUT", body: { password_hash, hashing_algorithm, tags: chosenTags(form) } });
          return "Tags updated.";
        }}
        done={reload}
      >
        <TagFields of={tagsOf(user)} />
      </Action>
      <Action
        label="Change the password…"
        title="Change the password"
        run={async (form) => {
          if (form.text("password") !== form.text("again")) throw new Error("The passwords do not match.");
          await request(way, {
            method: "PUT",
            body: { password: form.text("password"), tags: tagsOf(user).join(",") },
          });
          return "Password changed. Existing connections stay open.";
        }}
        done={reload}
      >
        <Field name="password" label="New password" type="password" required />
        <Field name="again" label="Confirm password" type="password" required />
      </Action>
      <Action
        label="Delete…"
        title="Delete this user?"
        kind="danger"
        typed={user.name}
        run={async () => {
          await request(way, { method: "DELETE" });
          return `User ${user.name} deleted.`;
        }}
        done={() => go(["users"])}
      />
    </div>
  );
}
