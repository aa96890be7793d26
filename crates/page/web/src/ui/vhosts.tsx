/** The choice of a virtual host, for lists and forms. */

import type { ComponentChildren } from "preact";
import { useLive } from "../core/live";
import { ask, here } from "../core/router";
import { Choice } from "./field";
import { Loaded } from "./notice";

const CALM_MS = 60_000;

export function useVhosts(): string[] {
  const { data } = useLive<{ name: string }[]>("vhosts", { columns: "name" }, CALM_MS);
  return data?.map(({ name }) => name) ?? [];
}

/** Returns `wanted`, or the first virtual host if there is none of that name: the one that a select then shows. */
export function existing(wanted: string, vhosts: readonly string[]): string {
  return vhosts.includes(wanted) ? wanted : (vhosts[0] ?? wanted);
}

/** Narrows a list to one virtual host. With a single one there is nothing to choose. */
export function VhostFilter() {
  const vhosts = useVhosts();
  const chosen = here.value.query.get("vhost") ?? "";
  if (vhosts.length < 2 && chosen === "") return null;
  return (
    <select
      aria-label="Virtual host"
      value={chosen}
      onChange={(event) => ask({ vhost: event.currentTarget.value, page: undefined })}
    >
      <option value="">All virtual hosts</option>
      {vhosts.map((name) => (
        <option key={name} value={name} selected={name === chosen}>
          {name}
        </option>
      ))}
    </select>
  );
}

/** Shows a list that the API has only for one virtual host, below the choice of that. */
export function InVhost({ children }: { children: (vhost: string) => ComponentChildren }) {
  const live = useLive<{ name: string }[]>("vhosts", { columns: "name" }, CALM_MS);
  const vhosts = live.data?.map(({ name }) => name) ?? [];
  const chosen = here.value.query.get("vhost") ?? existing("/", vhosts);
  return (
    <Loaded of={live}>
      {() => (
        <>
          {vhosts.length > 1 && (
            <div class="tools">
              <select
                aria-label="Virtual host"
                value={chosen}
                onChange={(event) => ask({ vhost: event.currentTarget.value, after: undefined })}
              >
                {vhosts.map((name) => (
                  <option key={name} value={name}>
                    {name}
                  </option>
                ))}
              </select>
            </div>
          )}
          {children(chosen)}
        </>
      )}
    </Loaded>
  );
}

export function VhostField({ value }: { value?: string | undefined }) {
  const vhosts = useVhosts();
  return (
    <Choice name="vhost" label="Virtual host" options={vhosts} value={value ?? here.value.query.get("vhost") ?? "/"} />
  );
}
