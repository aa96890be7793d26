/** Everything that is declared, as a file: down from one cluster, up into another. */

import { request, send } from "../core/client";
import { download } from "../core/download";
import { plural } from "../core/format";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Choice, Field } from "../ui/field";
import { Notice } from "../ui/notice";
import { useVhosts } from "../ui/vhosts";

const EVERYTHING = "";
/** What a file of definitions holds, for the question before it is taken. */
const PARTS = [
  ["vhosts", "virtual host"],
  ["users", "user"],
  ["permissions", "permission"],
  ["policies", "policy", "policies"],
  ["queues", "queue"],
  ["exchanges", "exchange"],
  ["bindings", "binding"],
] as const;

export function Definitions() {
  const vhosts = useVhosts();
  const places = [
    [EVERYTHING, "the whole cluster"] as const,
    ...vhosts.map((name) => [`vhost ${name}`, `virtual host ${name}`] as const),
  ];
  return (
    <>
      <h1>Definitions</h1>
      <p>
        Virtual hosts, users, permissions, policies, queues, exchanges and bindings, without messages. You can also
        upload RabbitMQ exports.
      </p>
      <div class="tools">
        <Action
          label="Download…"
          title="Download definitions"
          kind="primary"
          run={async (form) => {
            const response = await send(pathOf(form.text("place")));
            const day = new Date().toISOString().slice(0, 10);
            download(`definitions ${day}.json`, await response.blob(), "application/json");
            return "Definitions downloaded. The file contains password hashes, so keep it private.";
          }}
        >
          <Choice name="place" label="Export from" options={places} />
        </Action>
        <Action
          label="Upload…"
          title="Upload definitions"
          run={async (form) => {
            const file = form.file("file");
            if (file === undefined) throw new Error("Choose a file first.");
            const json = await file.text();
            const held = read(json);
            await request(pathOf(form.text("place")), { method: "POST", json });
            const parts = PARTS.flatMap(([part, one, more]) => {
              const items = held[part];
              return Array.isArray(items) ? plural(items.length, one, more) : [];
            });
            return parts.length === 0 ? "Definitions imported." : `Definitions imported: ${parts.join(", ")}.`;
          }}
        >
          <Field name="file" label="File" type="file" required />
          <Choice name="place" label="Import into" options={places} />
          <Notice kind="warning">
            The file overwrites users (with their passwords and tags), permissions, policies and virtual host settings
            of the same name. Existing queues and exchanges stay as they are, and nothing is deleted.
          </Notice>
        </Action>
      </div>
    </>
  );
}

function pathOf(place: string): string {
  return place === EVERYTHING ? "definitions" : path`definitions/${place.slice("vhost ".length)}`;
}

function read(text: string): Record<string, unknown> {
  // Text of Western languages in UTF-16 has a zero in every other byte.
  if (text.includes("\0")) throw new Error("The file is UTF-16, which Windows calls Unicode: save it as UTF-8.");
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw new Error("The file is not valid JSON.");
  }
  if (typeof value !== "object" || value === null || Array.isArray(value))
    throw new Error("The file contains no definitions.");
  return value as Record<string, unknown>;
}
