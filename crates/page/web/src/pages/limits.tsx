/** The limits of a virtual host or a user. */

import { request } from "../core/client";
import { count } from "../core/format";
import { useLive } from "../core/live";
import { administrates } from "../core/user";
import { Action } from "../ui/action";
import { Field } from "../ui/field";
import { Loaded } from "../ui/notice";

interface LimitsProps {
  /** The path of this thing's limits. */
  path: string;
  names: readonly string[];
}

export function Limits({ path, names }: LimitsProps) {
  const limits = useLive<{ value: Record<string, number> }[]>(path);
  return (
    <section>
      <h2>Limits</h2>
      <Loaded of={limits}>
        {([found]) => (
          <ul class="lines">
            {names.map((name) => (
              <li key={name}>
                <span>
                  {name}: <b>{found?.value[name] === undefined ? "none" : count(found.value[name])}</b>
                </span>
                {administrates() && (
                  <Change path={`${path}/${name}`} name={name} value={found?.value[name]} done={limits.reload} />
                )}
              </li>
            ))}
          </ul>
        )}
      </Loaded>
    </section>
  );
}

function Change({
  path,
  name,
  value,
  done,
}: {
  path: string;
  name: string;
  value: number | undefined;
  done: () => void;
}) {
  return (
    <Action
      label="Change…"
      title={`Change ${name}`}
      run={async (form) => {
        const most = form.number("value");
        if (most === undefined) {
          await request(path, { method: "DELETE" });
          return `Limit ${name} removed.`;
        }
        await request(path, { method: "PUT", body: { value: most } });
        return `Limit ${name} set to ${count(most)}.`;
      }}
      done={done}
    >
      <Field name="value" label={name} type="number" value={value} hint="Leave empty for no limit. 0 allows none." />
    </Action>
  );
}
