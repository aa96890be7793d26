import { useMemo } from "preact/hooks";
import { request } from "../core/client";
import type { Channel, Connection as Document } from "../core/documents";
import { byteRate, bytes, count, time } from "../core/format";
import { useLive } from "../core/live";
import { go } from "../core/router";
import { rates } from "../core/samples";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Chart } from "../ui/chart";
import { Facts, State } from "../ui/facts";
import { Field } from "../ui/field";
import { Link, Name } from "../ui/name";
import { Loaded, Notice } from "../ui/notice";
import { Pairs } from "../ui/pairs";
import { Table } from "../ui/table";
import { CHANNEL_COLUMNS } from "./channels";
import { givenName, ofSocket } from "./connections";
import { SessionsOfConnection } from "./sessions";
import { StreamsOfConnection } from "./stream";

const HISTORY = { data_rates_age: 600, data_rates_incr: 5 };

export function Connection({ name }: { name: string }) {
  const connection = useLive<Document>(path`connections/${name}`, HISTORY);
  return (
    <>
      <p class="crumbs">
        <Link to={["connections"]}>Connections</Link>
      </p>
      <h1>
        <Name name={name} /> <State state={connection.data?.state} />
      </h1>
      <Loaded of={connection} what="This connection">
        {(data) => (
          <>
            {data.blocked_reason !== undefined && (
              <Notice kind="warning">
                Its publishes are blocked: <Name name={data.blocked_reason} />.
              </Notice>
            )}
            <div class="tools">
              <Close name={name} />
            </div>
            {data.type !== "direct" && <Traffic connection={data} />}
            <Facts
              of={[
                ["Connection name", <Name name={givenName(data)} empty="–" />],
                [
                  "User",
                  <>
                    <Name name={data.user} /> in <Name name={data.vhost} />
                  </>,
                ],
                ["Node", <Name name={data.node} />],
                ["Connected at", time(data.connected_at)],
                ["Protocol", data.protocol],
                data.container_id !== undefined && ["Container ID", <Name name={data.container_id} empty="–" />],
                ["TLS", ofSocket(data, data.ssl ? `${data.ssl_protocol ?? ""} ${data.ssl_cipher ?? ""}` : "no")],
                ["Login mechanism", data.auth_mechanism ?? "–"],
                ["Heartbeat", data.timeout ? `${count(data.timeout)} s` : "none"],
                ["Maximum frame size", ofSocket(data, bytes(data.frame_max))],
                ["Received", ofSocket(data, bytes(data.recv_oct))],
                ["Sent", ofSocket(data, bytes(data.send_oct))],
              ]}
              wide={[["Client", <Pairs of={data.client_properties} />]]}
            />
            {data.protocol.endsWith("AMQP 1-0") && <SessionsOfConnection vhost={data.vhost} name={name} />}
            {data.protocol === "stream" ? (
              <StreamsOfConnection vhost={data.vhost} name={name} />
            ) : (
              <Channels name={name} />
            )}
          </>
        )}
      </Loaded>
    </>
  );
}

function Channels({ name }: { name: string }) {
  const channels = useLive<Channel[]>(path`connections/${name}/channels`);
  return (
    <>
      <h2>Channels</h2>
      <Loaded of={channels}>
        {(list) => (
          <Table
            label="Channels"
            items={list}
            id={(channel) => channel.name}
            columns={CHANNEL_COLUMNS}
            empty="No open channels."
          />
        )}
      </Loaded>
    </>
  );
}

function Close({ name }: { name: string }) {
  return (
    <Action
      label="Close…"
      title="Close this connection?"
      kind="danger"
      run={async (form) => {
        const reason = form.text("reason");
        // Headers hold no other characters, and the client is told the reason by one.
        const headers = reason === "" ? {} : { "x-reason": reason.replace(/[^\x20-\x7E]/g, "?") };
        await request(path`connections/${name}`, { method: "DELETE", headers });
        return "Connection closed.";
      }}
      done={() => go(["connections"])}
    >
      <p>Unacknowledged messages are requeued. Most clients reconnect immediately.</p>
      <Field name="reason" label="Reason (sent to the client)" value="Closed via management UI" />
    </Action>
  );
}

function Traffic({ connection }: { connection: Document }) {
  const flow = useMemo(
    () =>
      rates([
        { label: "From client", details: connection.recv_oct_details },
        { label: "To client", details: connection.send_oct_details },
      ]),
    [connection],
  );
  return (
    <section class="charts">
      <Chart title="Bytes per second" labels={["From client", "To client"]} data={flow} show={byteRate} />
    </section>
  );
}
