/** Numbers, sizes and times for people. */

const whole = new Intl.NumberFormat(undefined, { maximumFractionDigits: 0 });
const short = new Intl.NumberFormat(undefined, { maximumSignificantDigits: 3 });
const moment = new Intl.DateTimeFormat(undefined, {
  year: "numeric",
  month: "short",
  day: "numeric",
  hour: "numeric",
  minute: "2-digit",
  second: "2-digit",
  timeZoneName: "short",
});
const UNITS = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];

export function count(value: number | null | undefined): string {
  return value === undefined || value === null || !Number.isFinite(value) ? "–" : whole.format(value);
}

/** Shortens large numbers, for the axes of charts. */
export function compact(value: number): string {
  for (const [size, unit] of [
    [1e9, "G"],
    [1e6, "M"],
    [1e3, "k"],
  ] as const) {
    if (Math.abs(value) >= size) return `${short.format(value / size)}${unit}`;
  }
  return short.format(value);
}

export function rate(value: number | null | undefined): string {
  if (value === undefined || value === null || !Number.isFinite(value)) return "–";
  return `${value >= 100 ? whole.format(value) : short.format(Math.round(value * 10) / 10)}/s`;
}

export function bytes(value: number | null | undefined): string {
  if (value === undefined || value === null || !Number.isFinite(value)) return "–";
  let [left, unit] = [value, 0];
  while (Math.abs(left) >= 1024 && unit < UNITS.length - 1) [left, unit] = [left / 1024, unit + 1];
  return `${unit === 0 ? whole.format(left) : short.format(left)} ${UNITS[unit] ?? ""}`;
}

export function byteRate(value: number | null | undefined): string {
  return value === undefined || value === null ? "–" : `${bytes(value)}/s`;
}

export function duration(ms: number | null | undefined): string {
  if (ms === undefined || ms === null || !Number.isFinite(ms)) return "–";
  const seconds = Math.max(0, Math.round(ms / 1000));
  const parts = [
    [Math.floor(seconds / 86_400), "d"],
    [Math.floor(seconds / 3_600) % 24, "h"],
    [Math.floor(seconds / 60) % 60, "min"],
    [seconds % 60, "s"],
  ] as const;
  const first = parts.findIndex(([value]) => value > 0);
  if (first < 0) return "0 s";
  return parts
    .slice(first, first + 2)
    .filter(([value]) => value > 0)
    .map(([value, unit]) => `${value} ${unit}`)
    .join(" ");
}

export function time(ms: number | null | undefined): string {
  if (ms === undefined || ms === null || !Number.isFinite(ms)) return "–";
  const date = new Date(ms);
  return Number.isNaN(date.getTime()) ? "–" : moment.format(date);
}

export function plural(many: number, one: string, more = `${one}s`): string {
  return `${count(many)} ${many === 1 ? one : more}`;
}

/** Shows any value of a document as text. */
export function text(value: unknown): string {
  if (value === null || value === undefined) return "–";
  return typeof value === "string" ? value : JSON.stringify(value);
}

/** Formats an age that is given in seconds. */
export function age(seconds: number | null | undefined): string {
  return duration(seconds === undefined || seconds === null ? undefined : seconds * 1000);
}
