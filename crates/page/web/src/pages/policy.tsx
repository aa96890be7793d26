/** Sets a policy, and shows before what it would change. */

import { useEffect, useState } from "preact/hooks";
import { create, RequestError, request } from "../core/client";
import { useCalm } from "../core/debounce";
import type { Policy } from "../core/documents";
import { plural } from "../core/format";
import { here } from "../core/router";
import { path } from "../core/url";
import { Action } from "../ui/action";
import { Choice, Field, Values } from "../ui/field";
import { Name } from "../ui/name";
import { Notice } from "../ui/notice";
import { existing, useVhosts } from "../ui/vhosts";
import type { Kind } from "./policies";

const SETTINGS = {
  "message-ttl": "number",
  expires: "number",
  "max-length": "number",
  "max-length-bytes": "number",
  overflow: "text",
  "dead-letter-exchange": "text",
  "dead-letter-routing-key": "text",
  "delivery-limit": "number",
  "target-group-size": "number",
  "consumer-timeout": "number",
  "max-age": "text",
  "stream-max-segment-size-bytes": "number",
  "alternate-exchange": "text",
  "federation-upstream": "text",
  "federation-upstream-set": "text",
} as const;

/** How many names the preview lists. */
const LISTED = 8;

interface Draft {
  vhost: string;
  name: string;
  pattern: string;
  "apply-to": string;
  definition: Record<string, unknown> | undefined;
  priority: string;
}

export function PolicyForm({ kind, of, done }: { kind: Kind; of?: Policy; done: () => void }) {
  return (
    <Action
      label={of === undefined ? (kind === "policies" ? "Add a policy…" : "Add an operator policy…") : "Change…"}
      title={kind === "policies" ? "Policy" : "Operator policy"}
      run={async (form) => {
        const [vhost, name] = [of?.vhost ?? form.text("vhost"), of?.name ?? form.text("name")];
        const body = {
          pattern: form.text("pattern"),
          "apply-to": form.text("apply-to"),
          priority: form.number("priority") ?? 0,
          definition: form.json("definition"),
        };
        const way = `${kind}/${path`${vhost}/${name}`}`;
        if (of === undefined)
          await create(way, body, `Policy ${name} already exists in ${vhost}. Use “Change…” in its row.`);
        else await request(way, { method: "PUT", body });
        return `Policy ${name} saved.`;
      }}
      done={done}
    >
      <Fields kind={kind} of={of} />
    </Action>
  );
}

function Fields({ kind, of }: { kind: Kind; of: Policy | undefined }) {
  const vhosts = useVhosts();
  const [edited, setDraft] = useState<Draft>({
    vhost: of?.vhost ?? here.value.query.get("vhost") ?? "/",
    name: of?.name ?? "",
    pattern: of?.pattern ?? "",
    "apply-to": of?.["apply-to"] ?? (kind === "policies" ? "all" : "queues"),
    definition: of?.definition ?? {},
    priority: String(of?.priority ?? 0),
  });
  const draft = of === undefined ? { ...edited, vhost: existing(edited.vhost, vhosts) } : edited;
  const set = (part: Partial<Draft>): void => setDraft((before) => ({ ...before, ...part }));
  const targets = ["queues", "classic_queues", "quorum_queues", "streams"];
  return (
    <>
      {of === undefined && (
        <>
          <Choice
            name="vhost"
            label="Virtual host"
            options={vhosts}
            value={draft.vhost}
            onChange={(vhost) => set({ vhost })}
          />
          <Field name="name" label="Name" required onInput={(name) => set({ name })} />
        </>
      )}
      <Field
        name="pattern"
        label="Pattern"
        value={of?.pattern}
        hint="An unanchored regular expression: ^orders\. matches names that begin with “orders.”."
        onInput={(pattern) => set({ pattern })}
      />
      <Choice
        name="apply-to"
        label="Applies to"
        options={kind === "policies" ? ["all", ...targets, "exchanges"] : targets}
        value={draft["apply-to"]}
        onChange={(target) => set({ "apply-to": target })}
      />
      <Field
        name="priority"
        label="Priority"
        type="number"
        value={of?.priority ?? 0}
        hint="If several policies match, the one with the highest priority applies."
        onInput={(priority) => set({ priority })}
      />
      <Values
        name="definition"
        label="Settings"
        known={SETTINGS}
        value={of?.definition ?? {}}
        onChange={(definition) => set({ definition })}
      />
      <Preview draft={draft} isOperator={kind !== "policies"} />
    </>
  );
}

interface Matched {
  matches: number;
  first: string[];
  changes: number;
  changed: { name: string; from: string | null; to: string | null }[];
}

interface Previewed {
  valid: boolean;
  errors: string[];
  warnings: string[];
  queues: Matched;
  exchanges: Matched;
}

function Preview({ draft, isOperator }: { draft: Draft; isOperator: boolean }) {
  const calm = useCalm(draft);
  const asked = JSON.stringify({
    ...calm,
    priority: Number(calm.priority) || 0,
    definition: calm.definition ?? {},
    operator: isOperator,
  });
  const [preview, setPreview] = useState<Previewed>();
  const [error, setError] = useState<string>();
  useEffect(() => {
    const stop = new AbortController();
    request<Previewed>("quorate/policies/preview", {
      method: "POST",
      body: JSON.parse(asked),
      signal: stop.signal,
    }).then(
      (answer) => {
        setPreview(answer);
        setError(undefined);
      },
      (failure: unknown) => {
        if (!stop.signal.aborted) setError(failure instanceof RequestError ? failure.message : String(failure));
      },
    );
    return () => stop.abort();
  }, [asked]);

  // A form without settings is not wrong yet.
  if (Object.keys(calm.definition ?? {}).length === 0) return null;
  if (error !== undefined) return <Notice kind="warning">No preview: {error}</Notice>;
  if (preview === undefined) return null;
  return (
    <section class="preview" aria-live="polite" aria-label="Preview">
      {preview.errors.map((text) => (
        <Notice key={text} kind="error">
          <Name name={text} />
        </Notice>
      ))}
      {preview.warnings.map((text) => (
        <Notice key={text} kind="warning">
          <Name name={text} />
        </Notice>
      ))}
      {preview.valid && (
        <Notice kind="good">
          <Change what="queue" of={preview.queues} />
          {!isOperator && <Change what="exchange" of={preview.exchanges} />}
        </Notice>
      )}
    </section>
  );
}

function Change({ what, of }: { what: string; of: Matched }) {
  return (
    <>
      <p>
        It matches {plural(of.matches, what)} and changes {of.changes === 0 ? "none of them" : plural(of.changes, what)}
        .
      </p>
      {of.changed.length > 0 && (
        <ul>
          {of.changed.slice(0, LISTED).map(({ name, from, to }) => (
            <li key={name}>
              <Name name={name} />: <Name name={from ?? "no policy"} /> →{" "}
              <Name name={to ?? "no policy"} empty="this one" />
            </li>
          ))}
          {of.changes > LISTED && <li>… {plural(of.changes - LISTED, "more", "more")}</li>}
        </ul>
      )}
    </>
  );
}
