import type { ComponentChildren } from "preact";

interface MeterProps {
  label: string;
  value: number;
  most: number;
  isBad?: boolean;
  children: ComponentChildren;
}

/** How much of something is used, as a bar and in words. */
export function Meter({ label, value, most, isBad = false, children }: MeterProps) {
  const share = most > 0 ? Math.min(1, value / most) : 0;
  return (
    <div class="meter">
      <p class="pair">
        <span>{label}</span>
        <span class={isBad ? "bad" : undefined}>{children}</span>
      </p>
      <progress
        class={isBad ? "error" : share > 0.8 ? "warning" : undefined}
        max={1}
        value={share}
        aria-label={label}
      />
    </div>
  );
}
