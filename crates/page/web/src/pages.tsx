/** Which page belongs to a place. */

import type { ComponentChildren } from "preact";
import { Channel } from "./pages/channel";
import { Channels } from "./pages/channels";
import { Cluster } from "./pages/cluster";
import { Connection } from "./pages/connection";
import { Connections } from "./pages/connections";
import { Definitions } from "./pages/definitions";
import { Events } from "./pages/events";
import { Exchange } from "./pages/exchange";
import { Exchanges } from "./pages/exchanges";
import { Links } from "./pages/links";
import { May } from "./pages/may";
import { MqttSession } from "./pages/mqtt-session";
import { MqttSessions } from "./pages/mqtt-sessions";
import { Overview } from "./pages/overview";
import { Policies } from "./pages/policies";
import { Queue } from "./pages/queue";
import { Queues } from "./pages/queues";
import { Retained } from "./pages/retained";
import { Trace } from "./pages/trace";
import { User } from "./pages/user";
import { Users } from "./pages/users";
import { Vhost } from "./pages/vhost";
import { Vhosts } from "./pages/vhosts";
import { Link } from "./ui/name";

interface Shown {
  title: string;
  page: ComponentChildren;
}

/** Pages of lists and of the cluster, by the first part of their place. */
const PAGES = new Map<string, Shown>([
  ["", { title: "Overview", page: <Overview /> }],
  ["queues", { title: "Queues", page: <Queues /> }],
  ["exchanges", { title: "Exchanges", page: <Exchanges /> }],
  ["connections", { title: "Connections", page: <Connections /> }],
  ["channels", { title: "Channels", page: <Channels /> }],
  ["mqtt", { title: "MQTT sessions", page: <MqttSessions /> }],
  ["retained", { title: "Retained messages", page: <Retained /> }],
  ["trace", { title: "Where is my message?", page: <Trace /> }],
  ["policies", { title: "Policies", page: <Policies /> }],
  ["links", { title: "Shovels and federation", page: <Links /> }],
  ["vhosts", { title: "Virtual hosts", page: <Vhosts /> }],
  ["users", { title: "Users", page: <Users /> }],
  ["may", { title: "Test permissions", page: <May /> }],
  ["cluster", { title: "Nodes", page: <Cluster /> }],
  // Links that were kept from RabbitMQ's page lead here.
  ["nodes", { title: "Nodes", page: <Cluster /> }],
  ["events", { title: "Events", page: <Events /> }],
  ["definitions", { title: "Definitions", page: <Definitions /> }],
]);

/** Pages of one thing, by the kind of thing. */
const THINGS = new Map<string, (name: string) => ComponentChildren>([
  ["connections", (name) => <Connection name={name} />],
  ["channels", (name) => <Channel name={name} />],
  ["vhosts", (name) => <Vhost name={name} />],
  ["users", (name) => <User name={name} />],
]);

export function pageOf([kind = "", first, second]: readonly string[]): Shown {
  if (first !== undefined && second !== undefined) {
    if (kind === "queues") return { title: second, page: <Queue vhost={first} name={second} /> };
    if (kind === "mqtt") return { title: second, page: <MqttSession vhost={first} id={second} /> };
    if (kind === "exchanges") return { title: second, page: <Exchange vhost={first} name={second} /> };
  }
  const thing = first === undefined ? undefined : THINGS.get(kind);
  if (first !== undefined && thing !== undefined) return { title: first, page: thing(first) };
  return PAGES.get(kind) ?? { title: "Not found", page: <NotFound /> };
}

function NotFound() {
  return (
    <>
      <h1>Page not found</h1>
      <p>
        Go to the <Link to={[]}>overview</Link>.
      </p>
    </>
  );
}
