import { request } from "../core/client";
import type { Policy } from "../core/documents";
import { count } from "../core/format";
import { useLive } from "../core/live";
import { here } from "../core/router";
import { path } from "../core/url";
import { administrates, setsPolicies } from "../core/user";
import { Action } from "../ui/action";
import { Link, Name } from "../ui/name";
import { Loaded } from "../ui/notice";
import { Pairs } from "../ui/pairs";
import { Search, Table } from "../ui/table";
import { VhostFilter } from "../ui/vhosts";
import { PolicyForm } from "./policy";

/** Policies of users, and those of operators, which override them. */
export type Kind = "policies" | "operator-policies";

export function Policies() {
  return (
    <>
      <h1>Policies</h1>
      <div class="tools">
        <Search what="policies" />
        <VhostFilter />
      </div>
      <Section kind="policies" />
      <h2>Operator policies</h2>
      <p class="quiet">Operator policies cap the values that queue arguments and ordinary policies can set.</p>
      <Section kind="operator-policies" />
    </>
  );
}

function Section({ kind }: { kind: Kind }) {
  const { query } = here.value;
  const [vhost, wanted] = [query.get("vhost") ?? "", (query.get("name") ?? "").toLowerCase()];
  const policies = useLive<Policy[]>(vhost === "" ? kind : `${kind}/${path`${vhost}`}`);
  const mayChange = kind === "policies" ? setsPolicies() : administrates();
  return (
    <section>
      <Loaded of={policies}>
        {(list) => (
          <Table
            label={kind === "policies" ? "Policies" : "Operator policies"}
            items={list.filter((policy) => policy.name.toLowerCase().includes(wanted))}
            id={(policy) => `${policy.vhost}\n${policy.name}`}
            columns={[
              { title: "Name", cell: (policy) => <Name name={policy.name} /> },
              {
                title: "Virtual host",
                cell: (policy) => (
                  <Link to={["vhosts", policy.vhost]}>
                    <Name name={policy.vhost} />
                  </Link>
                ),
              },
              { title: "Pattern", cell: (policy) => <Name name={policy.pattern} empty="(all)" /> },
              { title: "Applies to", cell: (policy) => policy["apply-to"] },
              { title: "Priority", isNumber: true, cell: (policy) => count(policy.priority) },
              { title: "Settings", cell: (policy) => <Pairs of={policy.definition} /> },
              {
                title: "Actions",
                isUntitled: true,
                cell: (policy) =>
                  mayChange && (
                    <>
                      <PolicyForm kind={kind} of={policy} done={policies.reload} />{" "}
                      <Delete kind={kind} policy={policy} done={policies.reload} />
                    </>
                  ),
              },
            ]}
          />
        )}
      </Loaded>
      <p>{mayChange && <PolicyForm kind={kind} done={policies.reload} />}</p>
    </section>
  );
}

function Delete({ kind, policy: { vhost, name }, done }: { kind: Kind; policy: Policy; done: () => void }) {
  return (
    <Action
      label="Delete…"
      title="Delete this policy?"
      kind="danger"
      run={async () => {
        await request(`${kind}/${path`${vhost}/${name}`}`, { method: "DELETE" });
        return `Policy ${name} deleted.`;
      }}
      done={done}
    >
      <p>
        Queues and exchanges that use <Name name={name} /> switch to the next matching policy, if there is one.
      </p>
    </Action>
  );
}
