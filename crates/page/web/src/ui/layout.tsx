/** The frame around each page: navigation, the cluster's name, the user, and troubles with the node that is asked. */

import type { ComponentChildren } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import type { LostMajority } from "../core/documents";
import { areKeysShown, PLACES } from "../core/keys";
import { troubles, useLive } from "../core/live";
import { signOut } from "../core/login";
import { here } from "../core/router";
import { nextTheme, theme } from "../core/theme";
import { me, monitors, administrates, setsPolicies } from "../core/user";
import { Link, Name } from "./name";
import { Notes } from "./notice";

const FOR_MONITORS = ["cluster", "events"];
const FOR_ADMINISTRATORS = ["users", "definitions"];

export function Layout({ children }: { children: ComponentChildren }) {
  const [isOpen, setOpen] = useState(false);
  const at = here.value.parts[0] ?? "";
  const main = useRef<HTMLElement>(null);
  const way = here.value.parts.join("/");
  const isFirst = useRef(true);

  // Who reads with a screen reader or goes by keys starts at the top of the new page, as after any link.
  useEffect(() => {
    setOpen(false);
    if (isFirst.current) isFirst.current = false;
    else main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [way]);

  const places = PLACES.filter(
    ([, , place]) =>
      (monitors() || !FOR_MONITORS.includes(place)) &&
      (monitors() || setsPolicies() || place !== "links") &&
      (administrates() || !FOR_ADMINISTRATORS.includes(place)),
  );
  return (
    <div class="frame">
      <a class="skip" href="#main" onClick={(event) => (event.preventDefault(), main.current?.focus())}>
        Skip to content
      </a>
      <header>
        <button
          type="button"
          class="menu"
          aria-expanded={isOpen}
          aria-controls="places"
          onClick={() => setOpen(!isOpen)}
        >
          ☰ <span class="hidden">Menu</span>
        </button>
        <Link to={[]} class="brand">
          <img src="icon.svg" alt="" width="24" height="24" /> Quorate
        </Link>
        <Cluster />
        <span class="grow" />
        <button
          type="button"
          class="flat"
          onClick={nextTheme}
          aria-label={`Theme: ${theme.value}. Change`}
          title={`Theme: ${theme.value}`}
        >
          {{ system: "◐", light: "☀", dark: "☾" }[theme.value]}
        </button>
        <button
          type="button"
          class="flat"
          onClick={() => (areKeysShown.value = true)}
          aria-label="Keyboard shortcuts"
          title="Keyboard shortcuts ( ? )"
        >
          ?
        </button>
        <span class="user">{me.value !== undefined && <Name name={me.value.name} />}</span>
        <button type="button" onClick={() => void signOut()}>
          Sign out
        </button>
      </header>
      <nav id="places" class={isOpen ? "open" : undefined} aria-label="Pages">
        {places.map(([key, name, place]) => (
          <a key={key} href={`#/${place}`} aria-current={at === place ? "page" : undefined}>
            {name} <kbd aria-hidden="true">g {key}</kbd>
          </a>
        ))}
      </nav>
      <main ref={main} id="main" tabIndex={-1} class={troubles.value.size > 0 ? "stale" : undefined}>
        <Troubles />
        {monitors() && <Majority />}
        {children}
      </main>
      <Notes />
      {areKeysShown.value && <Keys />}
    </div>
  );
}

function Cluster() {
  const { data } = useLive<{ name: string }>("cluster-name", undefined, 60_000);
  return <span class="cluster">{data !== undefined && <Name name={data.name} />}</span>;
}

function Troubles() {
  const [first] = troubles.value.values();
  if (first === undefined) return null;
  return (
    <p class="notice warning" role="alert">
      {first} Showing the last known data, and retrying every few seconds.
    </p>
  );
}

/** Warns on every page while the node shows its own copy of data that it cannot keep current. */
function Majority() {
  const { data, error } = useLive<{ lost_majority?: LostMajority }>("cluster", { columns: "lost_majority" });
  const lost = error === undefined ? data?.lost_majority : undefined;
  if (lost === undefined) return null;
  return (
    <p class="notice error" role="alert">
      This node cannot reach a majority without <Name name={lost.missing.join(", ")} />. Lists and counts may be
      incomplete or out of date.
    </p>
  );
}

function Keys() {
  const dialogue = useRef<HTMLDialogElement>(null);
  useEffect(() => dialogue.current?.showModal(), []);
  const keys = [
    ["/", "search"],
    ["j k", "next and previous row"],
    ["?", "this list"],
    ...PLACES.map(([key, name]) => [`g ${key}`, name]),
  ] as const;
  return (
    <dialog ref={dialogue} aria-labelledby="keys" onClose={() => (areKeysShown.value = false)}>
      <form method="dialog">
        <h2 id="keys">Keys</h2>
        <dl class="keys">
          {keys.map(([key, what]) => (
            <div key={key}>
              <dt>
                <kbd>{key}</kbd>
              </dt>
              <dd>{what}</dd>
            </div>
          ))}
        </dl>
        <div class="buttons">
          <a href="licenses.txt">Third-party licences</a>
          <span class="grow" />
          <button type="submit" class="primary">
            Close
          </button>
        </div>
      </form>
    </dialog>
  );
}
