/** The status of shovels and federation links, and the upstreams. */

import type { LinkEnd, LinkStatus, Parameter } from "../core/documents";
import { count } from "../core/format";
import { useLive } from "../core/live";
import { setsPolicies } from "../core/user";
import { Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { Pairs } from "../ui/pairs";
import { type Column, List, Table } from "../ui/table";
import { Add, Change, Delete, Restart, Switch } from "./link-actions";

const BADGES = { starting: "", running: "good", blocked: "warning", failed: "error", stopped: "warning" };

const COLUMNS: Column<LinkStatus>[] = [
  {
    title: "Name",
    sort: "name",
    cell: (link) => (
      <div class="wrapped">
        <Name name={link.name} />
        <small>
          {link.kind}
          {link.upstream !== null && (
            <>
              {" "}
              from <Name name={link.upstream} />
            </>
          )}
        </small>
      </div>
    ),
  },
  {
    title: "Virtual host",
    sort: "vhost",
    cell: (link) => (
      <div class="wrapped">
        <Name name={link.vhost} />
      </div>
    ),
  },
  {
    title: "State",
    sort: "state",
    cell: (link) => (
      <div class="wrapped">
        <span class={`badge ${BADGES[link.state]}`}>{link.state}</span>
        {link.node !== "" && (
          <span class="quiet">
            {" "}
            on <Name name={link.node} />
          </span>
        )}
        {link.reason !== null && (
          <div>
            <Name name={link.reason} />
          </div>
        )}
      </div>
    ),
  },
  { title: "Source", cell: (link) => <End of={link.source} /> },
  { title: "Destination", cell: (link) => <End of={link.destination} /> },
  { title: "Forwarded", sort: "forwarded", isNumber: true, cell: (link) => count(link.forwarded) },
  { title: "Pending", sort: "pending", isNumber: true, cell: (link) => count(link.pending) },
  { title: "Actions", isUntitled: true, cell: (link) => setsPolicies() && <Actions link={link} /> },
];

export function Links() {
  return (
    <>
      <h1>Shovels and federation</h1>
      <List what="links" path="quorate/links" columns={COLUMNS} id={(link) => `${link.id}\n${link.name}`}>
        {(live) => setsPolicies() && <Add component="shovel" done={live.reload} />}
      </List>
      {setsPolicies() && <Upstreams />}
    </>
  );
}

function End({ of }: { of: LinkEnd | null }) {
  if (of === null) return null;
  return (
    <div class="wrapped">
      <Name name={of.queue ?? of.exchange ?? of.address ?? "(each message's exchange)"} empty="(default exchange)" />
      <small>
        <Name name={of.uri} />
      </small>
    </div>
  );
}

function Actions({ link }: { link: LinkStatus }) {
  const isShovel = link.upstream === null;
  const of = {
    component: isShovel ? "shovel" : "federation-upstream",
    vhost: link.vhost,
    name: link.upstream ?? link.name,
  } as const;
  return (
    <div class="row-actions">
      <Switch of={of} verb={link.state === "stopped" ? "Start" : "Stop"} />
      {link.state !== "stopped" && <Restart link={link} />}
      {isShovel && <Change of={of} />}
      {isShovel && <Delete of={of} />}
    </div>
  );
}

/** An administrator gets the passwords of URIs, which must not be on the screen unasked. */
function withoutPasswords<T extends object>(settings: T): T {
  const hide = (text: string): string =>
    text.replace(/(:\/\/[^:]*:).*@/, "$1****@").replace(/(password=)[^&]*/g, "$1****");
  return JSON.parse(JSON.stringify(settings), (_, one: unknown) => (typeof one === "string" ? hide(one) : one)) as T;
}

function Upstreams() {
  const component = "federation-upstream";
  const upstreams = useLive<Parameter[]>(`parameters/${component}`);
  return (
    <section>
      <h2>Upstreams</h2>
      <p class="quiet">
        An exchange or a queue gets a link when its policy names an upstream in <code>federation-upstream</code>.
      </p>
      <Loaded of={upstreams}>
        {(list) => (
          <Table
            label="Upstreams"
            items={list}
            id={({ vhost, name }) => `${vhost}\n${name}`}
            columns={[
              { title: "Name", cell: ({ name }) => <Name name={name} /> },
              { title: "Virtual host", cell: ({ vhost }) => <Name name={vhost} /> },
              { title: "Settings", cell: ({ value }) => <Pairs of={withoutPasswords({ ...value })} /> },
              {
                title: "Actions",
                isUntitled: true,
                cell: ({ vhost, name }) => (
                  <>
                    <Change of={{ component, vhost, name }} /> <Delete of={{ component, vhost, name }} />
                  </>
                ),
              },
            ]}
          />
        )}
      </Loaded>
      <p>
        <Add component={component} done={upstreams.reload} />
      </p>
    </section>
  );
}
