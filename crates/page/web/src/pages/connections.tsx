import type { Connection } from "../core/documents";
import { byteRate, count, duration } from "../core/format";
import { State } from "../ui/facts";
import { Link, Name } from "../ui/name";
import { type Column, List } from "../ui/table";

const FIELDS =
  "name,user_provided_name,client_properties.connection_name,vhost,user,node,state,blocked_reason,type,protocol,ssl,channels,connected_at,recv_oct_details.rate,send_oct_details.rate";

/** The name that the client gave, which tells more than its address. */
export function givenName(connection: Connection): string {
  const given = connection.user_provided_name ?? connection.client_properties?.connection_name;
  return typeof given === "string" ? given : "";
}

/** Shows a fact about a socket, or a dash for a connection that has none. */
export function ofSocket(connection: Connection, text: string): string {
  return connection.type === "direct" ? "–" : text;
}

const COLUMNS: readonly Column<Connection>[] = [
  {
    title: "Name",
    sort: "name",
    cell: (connection) => (
      <>
        <Link to={["connections", connection.name]}>
          <Name name={connection.name} />
        </Link>
        {givenName(connection) !== "" && (
          <small>
            <Name name={givenName(connection)} />
          </small>
        )}
      </>
    ),
  },
  {
    title: "State",
    sort: "state",
    cell: ({ state, blocked_reason: reason }) => (
      <>
        <State state={state} />
        {reason !== undefined && (
          <small class="wrapped">
            <Name name={reason} />
          </small>
        )}
      </>
    ),
  },
  { title: "User", sort: "user", cell: (connection) => <Name name={connection.user} /> },
  { title: "Virtual host", sort: "vhost", cell: (connection) => <Name name={connection.vhost} /> },
  { title: "Node", sort: "node", cell: (connection) => <Name name={connection.node} /> },
  {
    title: "Protocol",
    sort: "protocol",
    cell: ({ protocol, ssl }) => (
      <>
        <Name name={protocol} />
        {ssl && <small>TLS</small>}
      </>
    ),
  },
  { title: "Channels", sort: "channels", isNumber: true, cell: (connection) => count(connection.channels) },
  {
    title: "In",
    sort: "recv_oct_details.rate",
    isNumber: true,
    cell: (connection) => ofSocket(connection, byteRate(connection.recv_oct_details?.rate)),
  },
  {
    title: "Out",
    sort: "send_oct_details.rate",
    isNumber: true,
    cell: (connection) => ofSocket(connection, byteRate(connection.send_oct_details?.rate)),
  },
  {
    title: "Age",
    sort: "connected_at",
    isNumber: true,
    cell: (connection) => duration(Date.now() - connection.connected_at),
  },
];

export function Connections() {
  return (
    <>
      <h1>Connections</h1>
      <List<Connection>
        what="connections"
        path="connections"
        fields={FIELDS}
        columns={COLUMNS}
        id={(connection) => connection.name}
        empty="No client is connected."
      />
    </>
  );
}
