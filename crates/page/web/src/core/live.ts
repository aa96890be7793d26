/** Documents of the API that are asked for again while the page shows them. */

import { signal } from "@preact/signals";
import { useCallback, useEffect, useRef, useState } from "preact/hooks";
import { type Asked, RequestError, request } from "./client";

export const PAUSE_MS = 5_000;
/** After this time without an answer the page says that the node is slow. */
const SLOW_MS = 3_000;

/** The requests whose last try failed or that wait for long, for the line on top of the page. */
export const troubles = signal<ReadonlyMap<symbol, string>>(new Map());

export interface Live<T> {
  data: T | undefined;
  /** Why the last try failed. The data are those of the last one that did not. */
  error: RequestError | undefined;
  reload: () => void;
}

/**
 * Asks for a document, and for a newer one five seconds after each answer. There is never more than one request under
 * way, and none while the window is hidden. Nothing is asked for while `path` is null.
 */
export function useLive<T>(path: string | null, query?: Asked["query"], pause = PAUSE_MS, accept?: number): Live<T> {
  const key = path === null ? null : JSON.stringify([path, query ?? {}]);
  const [state, setState] = useState<{ key: string | null; data?: T; error?: RequestError }>({ key: null });
  const again = useRef<() => void>(() => undefined);

  useEffect(() => {
    if (key === null) return;
    const [asked, parameters] = JSON.parse(key) as [string, NonNullable<Asked["query"]>];
    return poll(
      (signal) => request<T>(asked, { query: parameters, signal, ...(accept === undefined ? {} : { accept }) }),
      (outcome) => setState((before) => ({ ...(before.key === key ? withoutError(before) : {}), key, ...outcome })),
      pause,
      again,
    );
  }, [key, pause, accept]);

  const reload = useCallback(() => again.current(), []);
  // While a page of a list is turned, the one before stays: it is better to look at than nothing.
  const isSame = state.key !== null && key !== null && pathOf(state.key) === pathOf(key);
  return { data: isSame ? state.data : undefined, error: state.key === key ? state.error : undefined, reload };
}

function pathOf(key: string): unknown {
  return (JSON.parse(key) as unknown[])[0];
}

function withoutError<S extends { error?: RequestError }>(state: S): S {
  const rest = { ...state };
  delete rest.error;
  return rest;
}

export type Outcome<T> = { data: T } | { error: RequestError };

/** Repeats a request, with a pause after each answer, until the function that it returns is called. */
export function poll<T>(
  ask: (signal: AbortSignal) => Promise<T>,
  tell: (outcome: Outcome<T>) => void,
  pause: number,
  again: { current: () => void } = { current: () => undefined },
): () => void {
  const me = Symbol();
  let stop = new AbortController();
  let timer: ReturnType<typeof setTimeout> | undefined;

  // The page shows a trouble until its request has succeeded.
  const nextPause = (): number => (troubles.value.has(me) ? Math.min(pause, PAUSE_MS) : pause);
  const run = async (): Promise<void> => {
    clearTimeout(timer);
    stop.abort();
    stop = new AbortController();
    const { signal } = stop;
    const slow = setTimeout(() => trouble(me, "The node is responding slowly."), SLOW_MS);
    try {
      tell({ data: await ask(signal) });
      trouble(me, undefined);
    } catch (error) {
      if (signal.aborted) return;
      const failure = error instanceof RequestError ? error : new RequestError(0, String(error));
      tell({ error: failure });
      trouble(me, failure.status === 0 || failure.status >= 500 ? failure.message : undefined);
    } finally {
      clearTimeout(slow);
    }
    const wait = nextPause();
    if (!signal.aborted && Number.isFinite(wait)) timer = setTimeout(tick, wait);
  };
  const tick = (): void => {
    // The listener below goes on when somebody looks again.
    if (!document.hidden) void run();
  };
  const seen = (): void => {
    if (!document.hidden && Number.isFinite(nextPause())) void run();
  };

  again.current = () => void run();
  document.addEventListener("visibilitychange", seen);
  void run();
  return () => {
    stop.abort();
    clearTimeout(timer);
    document.removeEventListener("visibilitychange", seen);
    trouble(me, undefined);
  };
}

function trouble(who: symbol, what: string | undefined): void {
  if (troubles.value.get(who) === what) return;
  const next = new Map(troubles.value);
  if (what === undefined) next.delete(who);
  else next.set(who, what);
  troubles.value = next;
}
