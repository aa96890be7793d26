import { request } from "../core/client";
import { bytes, count, duration, plural, time } from "../core/format";
import { useLive } from "../core/live";
import { expiry, type MqttSession as Document, type MqttSubscription } from "../core/mqtt";
import { go, here } from "../core/router";
import { path } from "../core/url";
import { administrates, me } from "../core/user";
import { Action } from "../ui/action";
import { Badge, Facts, State } from "../ui/facts";
import { Link, Name, QueueLink } from "../ui/name";
import { Loaded } from "../ui/notice";
import { type Column, Search, Table } from "../ui/table";

const SUBSCRIPTIONS_SHOWN = 100;

const COLUMNS: readonly Column<MqttSubscription>[] = [
  { title: "Topic filter", cell: (one) => <Name name={one.filter} /> },
  { title: "QoS", cell: (one) => one.qos },
  { title: "No Local", cell: (one) => (one.no_local ? "yes" : "no") },
  { title: "Retain As Published", cell: (one) => (one.retain_as_published ? "yes" : "no") },
];

export function MqttSession({ vhost, id }: { vhost: string; id: string }) {
  const live = useLive<Document>(path`quorate/mqtt/${vhost}/sessions/${id}`);
  return (
    <>
      <p class="crumbs">
        <Link to={["mqtt"]} query={{ vhost }}>
          MQTT sessions
        </Link>{" "}
        in <Name name={vhost} />
      </p>
      <h1>
        <Name name={id} />
      </h1>
      <Loaded of={live} what="This session">
        {(session) => (
          <>
            {(administrates() || session.user === me.value?.name) && (
              <Actions vhost={vhost} session={session} reload={live.reload} />
            )}
            <About vhost={vhost} session={session} />
            <Subscriptions all={session.subscriptions ?? []} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Actions({ vhost, session, reload }: { vhost: string; session: Document; reload: () => void }) {
  const id = session.client_id;
  const showList = (): void => go(["mqtt"], { vhost });
  const endsWithConnection = session.expiry_s === 0;
  return (
    <div class="tools">
      <Action
        label="Disconnect…"
        title="Disconnect this client?"
        disabled={!session.connected}
        run={async () => {
          await request(path`quorate/mqtt/${vhost}/sessions/${id}/connection`, { method: "DELETE" });
          return `Client ${id} disconnected.`;
        }}
        done={endsWithConnection ? showList : reload}
      >
        <p>
          Its session {endsWithConnection ? "ends" : "stays"}
          {session.will !== null && ", and its will is published"}. The client can connect again.
        </p>
      </Action>
      <Action
        label="Discard session…"
        title="Discard this session?"
        kind="danger"
        typed={id}
        run={async () => {
          await request(path`quorate/mqtt/${vhost}/sessions/${id}`, { method: "DELETE" });
          return `Session ${id} discarded.`;
        }}
        done={showList}
      >
        <p>
          {plural(session.subscription_count, "subscription")} and all queued messages will be deleted, and the client
          will be disconnected. {session.will !== null && "Its will is published at once. "}It can connect again with a
          new session.
        </p>
      </Action>
    </div>
  );
}

function About({ vhost, session }: { vhost: string; session: Document }) {
  const { will, queues, messages } = session;
  return (
    <Facts
      of={[
        ["State", <State state={session.connected ? "connected" : "offline"} />],
        session.connected
          ? ["Node", <Name name={session.node ?? ""} empty="–" />]
          : ["Offline since", time(session.disconnected_at)],
        ["User", <Name name={session.user ?? ""} empty="–" />],
        ["Expires", expiry(session)],
        ["Backlog", messages === undefined ? "–" : `${plural(messages, "message")}, ${bytes(session.message_bytes)}`],
      ]}
      wide={[
        [
          "Will",
          will === null ? (
            "none"
          ) : (
            <>
              <Name name={will.topic ?? ""} empty="(unknown topic)" /> {will.retain && <Badge>retained</Badge>}
              {will.delay_s > 0 && <Badge>after {duration(will.delay_s * 1000)}</Badge>}
            </>
          ),
        ],
        queues.length > 0 && [
          "Queues",
          queues.map((name) => (
            <span key={name}>
              <QueueLink vhost={vhost} name={name} />
              <br />
            </span>
          )),
        ],
      ]}
    />
  );
}

function Subscriptions({ all }: { all: MqttSubscription[] }) {
  const text = here.value.query.get("name") ?? "";
  const matches = all.filter(({ filter }) => filter.includes(text));
  return (
    <section>
      <h2>Subscriptions</h2>
      {(all.length > SUBSCRIPTIONS_SHOWN || text !== "") && (
        <div class="tools">
          <Search what="filters" />
        </div>
      )}
      <Table
        label="Subscriptions"
        columns={COLUMNS}
        items={matches.slice(0, SUBSCRIPTIONS_SHOWN)}
        id={(one) => JSON.stringify(one)}
      />
      {matches.length > SUBSCRIPTIONS_SHOWN && (
        <p class="quiet">
          The first {SUBSCRIPTIONS_SHOWN} of {count(matches.length)} are shown.
        </p>
      )}
    </section>
  );
}
