/** Pages of a list whose length the server does not know. */

import { go, here } from "../core/router";

/** Each page is a step in the browser's history, so that Back leads to the previous one. */
export function CursorPager({ what, next }: { what: string; next: string | null }) {
  const { parts, query } = here.value;
  if (next === null && !query.has("after")) return null;
  const turn = (after?: string): void => go(parts, { ...Object.fromEntries(query), after });
  return (
    <nav class="pager" aria-label={`Pages of ${what}`}>
      <button type="button" disabled={!query.has("after")} onClick={() => turn()}>
        « First
      </button>
      <button type="button" disabled={next === null} onClick={() => turn(next ?? undefined)}>
        Next ›
      </button>
    </nav>
  );
}
