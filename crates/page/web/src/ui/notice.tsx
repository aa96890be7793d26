/** What the page tells: short notes of what was done, and why something cannot be shown. */

import type { ComponentChildren } from "preact";
import type { RequestError } from "../core/client";
import { forget, notes } from "../core/notes";

export function Notes() {
  return (
    <div class="notes" role="status" aria-live="polite">
      {notes.value.map(({ id, text, isWarning }) => (
        <div key={id} class="note">
          {isWarning && <strong>Note: </strong>}
          {text}
          <button type="button" class="flat" aria-label="Dismiss" onClick={() => forget(id)}>
            ×
          </button>
        </div>
      ))}
    </div>
  );
}

export function Notice({
  kind = "info",
  children,
}: {
  kind?: "info" | "good" | "warning" | "error";
  children: ComponentChildren;
}) {
  return (
    <div class={`notice ${kind}`} role={kind === "error" ? "alert" : undefined}>
      {children}
    </div>
  );
}

/** Stands in the place of what could not be asked for. */
export function Failure({ error, what = "This" }: { error: RequestError; what?: string }) {
  if (error.status === 401 || error.status === 403) {
    return <Notice kind="warning">You do not have permission to view this: {error.message}.</Notice>;
  }
  if (error.status === 404) return <Notice kind="warning">{what} does not exist. It may have been deleted.</Notice>;
  return <Notice kind="error">{error.message}</Notice>;
}

/** Shows `children` once there are data, and until then why there are none. */
export function Loaded<T>(props: {
  of: { data: T | undefined; error: RequestError | undefined };
  what?: string;
  children: (data: T) => ComponentChildren;
}) {
  const { data, error } = props.of;
  return (
    <>
      {error !== undefined && (data === undefined || error.status === 404) && (
        <Failure error={error} {...(props.what === undefined ? {} : { what: props.what })} />
      )}
      {data === undefined && error === undefined && <p class="quiet loading">Loading…</p>}
      {data !== undefined && error?.status !== 404 && props.children(data)}
    </>
  );
}
