/** The limits and quotas of a virtual host or a user, with their usage. */

import { request } from "../core/client";
import { bytes, count } from "../core/format";
import { useLive } from "../core/live";
import { administrates } from "../core/user";
import { Action } from "../ui/action";
import { Badge } from "../ui/facts";
import { Choice, Field } from "../ui/field";
import { Loaded } from "../ui/notice";
import { type Column, Table } from "../ui/table";

/** A kind of limit. It has no value and no usage unless it is in force. */
interface Limit {
  name: string;
  value: number | null;
  usage: number | null;
  /** The bytes of each kind that count against `max-stored-bytes`. */
  parts?: Record<string, number> | null;
}

const UNITS = "Sizes are in bytes, and rates per second.";

/** `path` is RabbitMQ's route for the limits of the virtual host or user. */
export function Limits({ path }: { path: string }) {
  const limits = useLive<Limit[]>(`quorate/${path}`);
  const columns: Column<Limit>[] = [
    { title: "Name", cell: ({ name }) => name },
    { title: "Limit", isNumber: true, cell: ({ name, value }) => amount(name, value) },
    { title: "Usage", isNumber: true, cell: ({ name, usage }) => amount(name, usage) },
    { title: "Used", isNumber: true, cell: (limit) => <Percentage {...limit} /> },
    { title: "Used by", cell: ({ parts }) => usedBy(parts ?? {}) },
  ];
  if (administrates()) {
    columns.push({
      title: "Actions",
      isUntitled: true,
      cell: ({ name, value }) => (
        <Action
          label="Change…"
          title={`Change ${name}`}
          run={(form) => set(path, name, form.number("value"))}
          done={limits.reload}
        >
          <Field
            name="value"
            label={name}
            type="number"
            value={value ?? undefined}
            hint={`${UNITS} Leave empty for no limit.`}
          />
        </Action>
      ),
    });
  }
  return (
    <section>
      <h2>Limits</h2>
      <Loaded of={limits}>
        {(all) => (
          <>
            <Table
              label="Limits"
              items={all.filter(({ value }) => value !== null)}
              id={({ name }) => name}
              empty="No limits are set."
              columns={columns}
            />
            {administrates() && (
              <div class="tools">
                <Action
                  label="Set a limit…"
                  title="Set a limit"
                  run={(form) => set(path, form.text("name"), form.number("value"))}
                  done={limits.reload}
                >
                  <Choice name="name" label="Limit" options={all.map(({ name }) => name)} />
                  <Field name="value" label="Value" type="number" hint={UNITS} required />
                </Action>
              </div>
            )}
          </>
        )}
      </Loaded>
    </section>
  );
}

/** The warning starts where the alert does, and the error where a byte quota blocks publishers. */
function Percentage({ value, usage }: Limit) {
  if (value === null || usage === null || value === 0) return <>–</>;
  const percent = (100 * usage) / value;
  return <Badge kind={percent >= 99 ? "error" : percent > 80 ? "warning" : "plain"}>{count(percent)} %</Badge>;
}

function usedBy(parts: Record<string, number>): string {
  const used = Object.entries(parts).filter(([, size]) => size > 0);
  const title = (part: string): string => part.replace(/^groups/, "message groups").replaceAll("_", " ");
  return used.map(([part, size]) => `${title(part)}: ${bytes(size)}`).join(", ") || "–";
}

function amount(name: string, value: number | null): string {
  return (name.includes("-byte") ? bytes(value) : count(value)) + (name.includes("-rate") ? "/s" : "");
}

async function set(path: string, name: string, value: number | undefined): Promise<string> {
  if (value === undefined) {
    await request(`${path}/${name}`, { method: "DELETE" });
    return `Limit ${name} removed.`;
  }
  await request(`${path}/${name}`, { method: "PUT", body: { value } });
  return `Limit ${name} set to ${amount(name, value)}.`;
}
