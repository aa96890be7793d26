import { request } from "../core/client";
import type { Permission, Vhost as Document } from "../core/documents";
import { count } from "../core/format";
import { useLive } from "../core/live";
import { go } from "../core/router";
import { retained } from "../core/streams";
import { path } from "../core/url";
import { administrates } from "../core/user";
import { Action } from "../ui/action";
import { Facts } from "../ui/facts";
import { Link, Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { Limits } from "./limits";
import { Permissions } from "./permissions";
import { VhostFields, vhostOf } from "./vhosts";

export function Vhost({ name }: { name: string }) {
  const vhost = useLive<Document>(path`vhosts/${name}`);
  const permissions = useLive<Permission[]>(administrates() ? path`vhosts/${name}/permissions` : null);
  return (
    <>
      <p class="crumbs">
        <Link to={["vhosts"]}>Virtual hosts</Link>
      </p>
      <h1>
        <Name name={name} />
      </h1>
      <Loaded of={vhost} what="This virtual host">
        {(data) => (
          <>
            {administrates() && <Actions vhost={data} reload={vhost.reload} />}
            <Facts
              of={[
                ["Description", <Name name={data.description ?? ""} empty="–" />],
                ["Tags", <Name name={data.tags?.join(", ") ?? ""} empty="–" />],
                ["Default queue type", data.default_queue_type === "undefined" ? "–" : data.default_queue_type],
                ["Protected", data.protected_from_deletion === true ? "yes" : "no"],
                ["Messages in queues", count(data.backlog?.messages)],
                ["Retained in streams", count(retained(data, data.backlog))],
                [
                  "Show",
                  <>
                    <Link to={["queues"]} query={{ vhost: name }}>
                      queues
                    </Link>
                    {", "}
                    <Link to={["exchanges"]} query={{ vhost: name }}>
                      exchanges
                    </Link>
                    {", "}
                    <Link to={["policies"]} query={{ vhost: name }}>
                      policies
                    </Link>
                  </>,
                ],
              ]}
            />
            <Limits path={path`vhost-limits/${name}`} />
            {administrates() && (
              <Loaded of={permissions}>
                {(list) => <Permissions of={list} vhost={name} changed={permissions.reload} />}
              </Loaded>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}

function Actions({ vhost, reload }: { vhost: Document; reload: () => void }) {
  const way = path`vhosts/${vhost.name}`;
  return (
    <div class="tools">
      <Action
        label="Change…"
        title="Change this virtual host"
        run={async (form) => {
          await request(way, { method: "PUT", body: vhostOf(form) });
          return "Virtual host updated.";
        }}
        done={reload}
      >
        <VhostFields of={vhost} />
      </Action>
      <Action
        label="Delete…"
        title="Delete this virtual host?"
        kind="danger"
        typed={vhost.name}
        run={async () => {
          await request(way, { method: "DELETE" });
          return `Virtual host ${vhost.name} deleted.`;
        }}
        done={() => go(["vhosts"])}
      >
        <p>This also deletes its queues ({count(vhost.messages)} messages), exchanges, policies and permissions.</p>
      </Action>
    </div>
  );
}
