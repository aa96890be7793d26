import { useMemo } from "preact/hooks";
import { request } from "../core/client";
import type { Binding, Exchange as Document } from "../core/documents";
import { count, rate } from "../core/format";
import { useLive } from "../core/live";
import { go } from "../core/router";
import { rates } from "../core/samples";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Chart } from "../ui/chart";
import { Facts } from "../ui/facts";
import { Features } from "../ui/features";
import { Link, Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { Pairs } from "../ui/pairs";
import { Bindings } from "./bindings";
import { Publish } from "./publish";
import { DeleteSuperStream } from "./super-stream";

const HISTORY = { msg_rates_age: 600, msg_rates_incr: 5 };

/** The default exchange is `amq.default` in paths, and has no name elsewhere. */
export function Exchange({ vhost, name }: { vhost: string; name: string }) {
  const isDefault = name === "amq.default";
  const exchange = useLive<Document>(path`exchanges/${vhost}/${name}`, HISTORY);
  const outgoing = useLive<Binding[]>(
    isDefault ? null : path`exchanges/${vhost}/${name}/bindings/source`,
    undefined,
    15_000,
  );
  const incoming = useLive<Binding[]>(
    isDefault ? null : path`exchanges/${vhost}/${name}/bindings/destination`,
    undefined,
    15_000,
  );
  const reload = (): void => {
    outgoing.reload();
    incoming.reload();
  };
  return (
    <>
      <p class="crumbs">
        <Link to={["exchanges"]}>Exchanges</Link> in <Name name={vhost} />
      </p>
      <h1>{isDefault ? "(default exchange)" : <Name name={name} />}</h1>
      <Loaded of={exchange} what="This exchange">
        {(data) => (
          <>
            <div class="tools">
              {!data.internal && <Publish vhost={vhost} exchange={name} done={exchange.reload} />}
              <Link to={["trace"]} query={{ vhost, exchange: isDefault ? "" : name }} class="button">
                Where would a message go?
              </Link>
              {!isDefault && !name.startsWith("amq.") && <Delete vhost={vhost} name={name} />}
              {data.arguments["x-super-stream"] === true && <DeleteSuperStream vhost={vhost} name={name} />}
            </div>
            <Curve exchange={data} />
            <Facts
              of={[
                ["Type", <Name name={data.type} />],
                ["Features", <Features of={data} />],
                data.messages_delayed !== undefined && ["Delayed messages", count(data.messages_delayed)],
                ["Policy", data.policy ? <Name name={data.policy} /> : "none"],
              ]}
              wide={[["Arguments", <Pairs of={data.arguments} />]]}
            />
            {isDefault ? (
              <p>The default exchange routes each message to the queue named by its routing key.</p>
            ) : (
              <Loaded of={outgoing}>
                {(list) => (
                  <Bindings
                    of={{ kind: "exchange", vhost, name }}
                    bindings={[...(incoming.data ?? []), ...list]}
                    changed={reload}
                  />
                )}
              </Loaded>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}

function Delete({ vhost, name }: { vhost: string; name: string }) {
  return (
    <Action
      label="Delete…"
      title="Delete this exchange?"
      kind="danger"
      typed={name}
      run={async () => {
        await request(path`exchanges/${vhost}/${name}`, { method: "DELETE" });
        return `Exchange ${name} deleted.`;
      }}
      done={() => go(["exchanges"])}
    >
      <p>Its bindings are also deleted. Clients that publish to it will get an error.</p>
    </Action>
  );
}

function Curve({ exchange: { message_stats: stats } }: { exchange: Document }) {
  const flow = useMemo(
    () =>
      rates([
        { label: "In", details: stats?.publish_in_details },
        { label: "Out", details: stats?.publish_out_details },
      ]),
    [stats],
  );
  return (
    <section class="charts">
      <Chart title="Messages per second" labels={["In", "Out"]} data={flow} show={rate} />
    </section>
  );
}
