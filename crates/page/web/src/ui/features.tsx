import { type Declared, features } from "../core/features";
import { visible } from "./name";

/** A badge for each notable property of a queue or exchange. Its tooltip has the values. A list leaves "durable" out. */
export function Features({ of, isBrief = false }: { of: Declared; isBrief?: boolean }) {
  const shown = features(of).filter(({ label }) => !isBrief || label !== "durable");
  return (
    <span class="features">
      {shown.map(({ label, details }) => (
        <span key={label} class="badge" title={details.length === 0 ? undefined : details.map(visible).join("\n")}>
          {label}
        </span>
      ))}
    </span>
  );
}
