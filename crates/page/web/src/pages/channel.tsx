import { useMemo } from "preact/hooks";
import type { Channel as Document } from "../core/documents";
import { count, rate } from "../core/format";
import { useLive } from "../core/live";
import { rates } from "../core/samples";
import { path } from "../core/url";
import { Chart } from "../ui/chart";
import { Facts, State } from "../ui/facts";
import { Link, Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { ConsumedQueues } from "./consumers";

const HISTORY = { msg_rates_age: 600, msg_rates_incr: 5 };

export function Channel({ name }: { name: string }) {
  const channel = useLive<Document>(path`channels/${name}`, HISTORY);
  return (
    <>
      <p class="crumbs">
        <Link to={["channels"]}>Channels</Link>
      </p>
      <h1>
        <Name name={name} /> <State state={channel.data?.state} />
      </h1>
      <Loaded of={channel} what="This channel">
        {(data) => (
          <>
            <Flow channel={data} />
            <Facts
              of={[
                data.connection_details !== undefined && [
                  "Connection",
                  <Link to={["connections", data.connection_details.name]}>
                    <Name name={data.connection_details.name} />
                  </Link>,
                ],
                [
                  "User",
                  <>
                    <Name name={data.user} /> in <Name name={data.vhost} />
                  </>,
                ],
                ["Node", <Name name={data.node} />],
                ["Mode", data.confirm ? "publisher confirms" : data.transactional ? "transactions" : "plain"],
                ["Unacknowledged", count(data.messages_unacknowledged)],
                ["Unconfirmed", count(data.messages_unconfirmed)],
                ["Prefetch", data.prefetch_count === 0 ? "unlimited" : count(data.prefetch_count)],
              ]}
            />
            <ConsumedQueues of={data.consumer_details ?? []} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Flow({ channel: { message_stats: stats } }: { channel: Document }) {
  const flow = useMemo(
    () =>
      rates([
        { label: "Published", details: stats?.publish_details },
        { label: "Delivered", details: stats?.deliver_get_details },
        { label: "Acknowledged", details: stats?.ack_details },
      ]),
    [stats],
  );
  return (
    <section class="charts">
      <Chart title="Messages per second" labels={["Published", "Delivered", "Acknowledged"]} data={flow} show={rate} />
    </section>
  );
}
