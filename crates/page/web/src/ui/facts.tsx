/** Facts about one thing, as pairs of a name and a value. */

import type { ComponentChildren } from "preact";

type Fact = readonly [name: string, value: ComponentChildren] | false | undefined;

/** Shows the facts `of` in columns, and below them those that need the whole width, such as arguments. */
export function Facts({ of, wide = [] }: { of: readonly Fact[]; wide?: readonly Fact[] }) {
  const shown = (fact: Fact, kind?: string) =>
    fact !== undefined &&
    fact !== false && (
      <div key={fact[0]} class={kind}>
        <dt>{fact[0]}</dt>
        <dd>{fact[1] ?? "–"}</dd>
      </div>
    );
  return (
    <dl class="facts">
      {of.map((fact) => shown(fact))}
      {wide.map((fact) => shown(fact, "wide"))}
    </dl>
  );
}

export function Badge({
  kind = "plain",
  children,
}: {
  kind?: "plain" | "good" | "warning" | "error";
  children: ComponentChildren;
}) {
  return <span class={`badge ${kind}`}>{children}</span>;
}

const STATES = new Map<string, "good" | "warning" | "error">([
  ...["running", "idle", "up", "connected", "single active"].map((state) => [state, "good"] as const),
  ...["flow", "blocked", "blocking", "starting", "closing", "joining", "draining", "leaving", "paused"].map(
    (state) => [state, "warning"] as const,
  ),
  ...["down", "minority"].map((state) => [state, "error"] as const),
]);

/** The state of a node, queue, connection, channel or consumer, in the colour that it deserves. */
export function State({ state }: { state: string | undefined }) {
  if (state === undefined) return <span class="quiet">–</span>;
  const words = state.replaceAll("_", " ");
  return <Badge kind={STATES.get(words) ?? "plain"}>{words}</Badge>;
}
