/** Users' names: text that may be of any length, in any script and direction. */

import type { ComponentChildren } from "preact";
import { place } from "../core/url";

/** Shows characters that cannot be seen, or that turn the text around them, as their number. */
export function visible(name: string): string {
  return name.replace(
    // eslint-disable-next-line no-control-regex -- These are what names may contain and people cannot see.
    /[\u0000-\u001F\u007F-\u009F\u00AD\u061C\u200B-\u200F\u2028-\u202E\u2060-\u206F\uFEFF]/g,
    (character) => `\\u{${character.charCodeAt(0).toString(16)}}`,
  );
}

/** In a table, a longer name may take several lines. None is cut, since names often differ only at their ends. */
const UNBROKEN_MAX = 16;

export function Name({ name, empty = "(no name)" }: { name: string; empty?: string }) {
  if (name === "") return <span class="quiet">{empty}</span>;
  return <bdi class={name.length > UNBROKEN_MAX ? "name long" : "name"}>{visible(name)}</bdi>;
}

interface LinkProps {
  to: string[];
  query?: Record<string, string | undefined>;
  children: ComponentChildren;
  class?: string;
}

export function Link({ to, query, children, class: kind }: LinkProps) {
  return (
    <a href={place(to, query)} class={kind}>
      {children}
    </a>
  );
}

export function QueueLink({ vhost, name }: { vhost: string; name: string }) {
  return (
    <Link to={["queues", vhost, name]}>
      <Name name={name} />
    </Link>
  );
}

export function ExchangeLink({ vhost, name }: { vhost: string; name: string }) {
  return (
    <Link to={["exchanges", vhost, name === "" ? "amq.default" : name]}>
      <Name name={name} empty="(default exchange)" />
    </Link>
  );
}
