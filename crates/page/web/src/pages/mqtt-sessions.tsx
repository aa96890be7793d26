import { count } from "../core/format";
import { useLive } from "../core/live";
import { type CursorPage, expiry, type MqttSession } from "../core/mqtt";
import { here } from "../core/router";
import { path } from "../core/url";
import { CursorPager } from "../ui/cursor";
import { State } from "../ui/facts";
import { Link, Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { type Column, Search, Table } from "../ui/table";
import { InVhost } from "../ui/vhosts";

export function MqttSessions() {
  return (
    <>
      <h1>MQTT sessions</h1>
      <InVhost>{(vhost) => <Sessions vhost={vhost} />}</InVhost>
    </>
  );
}

function Sessions({ vhost }: { vhost: string }) {
  const { query } = here.value;
  const name = query.get("name") ?? "";
  const live = useLive<CursorPage<MqttSession>>(path`quorate/mqtt/${vhost}/sessions`, {
    name,
    after: query.get("after") ?? "",
    limit: 50,
  });
  const columns: Column<MqttSession>[] = [
    {
      title: "Client id",
      cell: ({ client_id }) => (
        <Link to={["mqtt", vhost, client_id]}>
          <Name name={client_id} />
        </Link>
      ),
    },
    { title: "State", cell: (session) => <State state={session.connected ? "connected" : "offline"} /> },
    { title: "User", cell: (session) => <Name name={session.user ?? ""} empty="–" /> },
    { title: "Node", cell: (session) => <Name name={session.node ?? ""} empty="–" /> },
    { title: "Expires", cell: expiry },
    { title: "Subscriptions", isNumber: true, cell: (session) => count(session.subscription_count) },
    { title: "Backlog", isNumber: true, cell: (session) => count(session.messages) },
  ];
  return (
    <section>
      <div class="tools">
        <Search what="client ids" />
      </div>
      <Loaded of={live} what="This virtual host">
        {({ items, next }) => (
          <>
            <Table
              label="Sessions"
              columns={columns}
              items={items}
              id={(session) => session.client_id}
              empty={name === "" ? "No sessions to show." : "No client id contains this text."}
            />
            <CursorPager what="sessions" next={next} />
          </>
        )}
      </Loaded>
    </section>
  );
}
