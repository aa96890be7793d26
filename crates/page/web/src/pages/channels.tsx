import type { Channel } from "../core/documents";
import { count, rate } from "../core/format";
import { State } from "../ui/facts";
import { Link, Name } from "../ui/name";
import { type Column, List } from "../ui/table";

export const CHANNEL_COLUMNS: readonly Column<Channel>[] = [
  {
    title: "Channel",
    sort: "name",
    cell: ({ name }) => (
      <Link to={["channels", name]}>
        <Name name={name} />
      </Link>
    ),
  },
  { title: "State", sort: "state", cell: (channel) => <State state={channel.state} /> },
  { title: "User", sort: "user", cell: (channel) => <Name name={channel.user} /> },
  { title: "Virtual host", sort: "vhost", cell: (channel) => <Name name={channel.vhost} /> },
  { title: "Mode", cell: (channel) => (channel.confirm ? "confirms" : channel.transactional ? "transactions" : "–") },
  {
    title: "Prefetch",
    sort: "prefetch_count",
    isNumber: true,
    cell: ({ prefetch_count: most }) => (most === 0 ? "–" : count(most)),
  },
  { title: "Consumers", sort: "consumer_count", isNumber: true, cell: (channel) => count(channel.consumer_count) },
  {
    title: "Unacked",
    sort: "messages_unacknowledged",
    isNumber: true,
    cell: (channel) => count(channel.messages_unacknowledged),
  },
  {
    title: "Published",
    sort: "message_stats.publish_details.rate",
    isNumber: true,
    cell: ({ message_stats: stats }) => rate(stats?.publish_details?.rate ?? 0),
  },
  {
    title: "Delivered",
    sort: "message_stats.deliver_get_details.rate",
    isNumber: true,
    cell: ({ message_stats: stats }) => rate(stats?.deliver_get_details?.rate ?? 0),
  },
];

export function Channels() {
  return (
    <>
      <h1>Channels</h1>
      <List<Channel>
        what="channels"
        path="channels"
        columns={CHANNEL_COLUMNS}
        id={(channel) => channel.name}
        empty="No open channels."
      />
    </>
  );
}
