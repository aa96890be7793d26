import { type Declared, features } from "../core/features";
import { visible } from "./name";

/** A badge for each notable property of a queue or exchange. Its tooltip has the values. */
export function Features({ of }: { of: Declared }) {
  return (
    <span class="features">
      {features(of).map(({ label, details }) => (
        <span key={label} class="badge" title={details.length === 0 ? undefined : details.map(visible).join("\n")}>
          {label}
        </span>
      ))}
    </span>
  );
}
