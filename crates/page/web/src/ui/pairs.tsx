/** Objects with free keys, such as arguments or headers. */

import { text } from "../core/format";
import { meaning } from "../core/meaning";
import { Name } from "./name";

/** Tables and arrays that are nested more deeply are shown as JSON. */
const DEPTH_MAX = 3;

interface PairsProps {
  of: Readonly<Record<string, unknown>> | null | undefined;
  empty?: string;
  depth?: number;
}

export function Pairs({ of, empty = "none", depth = 0 }: PairsProps) {
  const pairs = Object.entries(of ?? {});
  if (pairs.length === 0) return <span class="quiet">{empty}</span>;
  return (
    <ul class="pairs">
      {pairs.map(([key, value]) => (
        <li key={key}>
          <span class="quiet">
            <Name name={key} />:
          </span>{" "}
          <Value name={key} value={value} depth={depth + 1} />
        </li>
      ))}
    </ul>
  );
}

function Value({ name, value, depth }: { name: string; value: unknown; depth: number }) {
  if (depth <= DEPTH_MAX && isTable(value)) return <Pairs of={value} empty="{}" depth={depth} />;
  if (depth <= DEPTH_MAX && Array.isArray(value) && value.length > 0 && value.every(isTable)) {
    return (
      <>
        {value.map((item, at) => (
          <Pairs key={at} of={item} empty="{}" depth={depth} />
        ))}
      </>
    );
  }
  const meant = meaning(name, value);
  if (meant === undefined)
    return (
      <span class="value">
        <Name name={text(value)} empty="(empty)" />
      </span>
    );
  return (
    <span class="value">
      {meant} <span class="quiet">({text(value)})</span>
    </span>
  );
}

function isTable(value: unknown): value is Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value);
}
