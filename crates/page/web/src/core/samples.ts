/** Figures over time, as the API gives them: `x_details` with samples, newest first. */

export interface Details {
  rate?: number;
  samples?: { sample: number; timestamp: number }[];
}

export interface Series {
  label: string;
  details: Details | undefined;
}

/** Times in seconds, oldest first, and for each series a value (or null) at each of them. */
export type Drawn = [times: number[], ...values: (number | null)[][]];

/** Puts levels, such as numbers of messages, side by side. */
export function levels(series: readonly Series[]): Drawn {
  return aligned(series.map(({ details }) => points(details)));
}

/** Puts the speeds side by side at which counters grew. A counter that fell was set to zero: it has no speed there. */
export function rates(series: readonly Series[]): Drawn {
  return aligned(
    series.map(({ details }) =>
      points(details).flatMap(([time, value], at, all) => {
        const before = all[at - 1];
        if (before === undefined || time <= before[0]) return [];
        return [[time, value < before[1] ? null : (value - before[1]) / (time - before[0])] as const];
      }),
    ),
  );
}

type Point = readonly [time: number, value: number];

function points(details: Details | undefined): Point[] {
  const samples = details?.samples ?? [];
  return samples.map(({ sample, timestamp }) => [timestamp / 1000, sample] as const).sort(([a], [b]) => a - b);
}

function aligned(series: (readonly (readonly [number, number | null])[])[]): Drawn {
  const times = [...new Set(series.flatMap((points) => points.map(([time]) => time)))].sort((a, b) => a - b);
  return [
    times,
    ...series.map((points) => {
      const at = new Map(points);
      return times.map((time) => at.get(time) ?? null);
    }),
  ];
}

/** A forecast reaches at most this many times as far ahead as its samples reach back. */
const FORECAST_FACTOR = 10;

/**
 * Returns in how many days a disk falls to its limit if it goes on as in the samples, or null when it does not shrink
 * or the samples are too few to say. The slope is that of the line through all samples with the least squares.
 */
export function daysLeft(details: Details | undefined, free: number, limit: number): number | null {
  const known = points(details);
  const first = known[0];
  const last = known.at(-1);
  if (first === undefined || last === undefined || known.length < 3 || last[0] - first[0] < 60) return null;
  const mean = (of: 0 | 1): number => known.reduce((sum, point) => sum + point[of], 0) / known.length;
  const [time, value] = [mean(0), mean(1)];
  const spread = known.reduce((sum, point) => sum + (point[0] - time) ** 2, 0);
  const slope = known.reduce((sum, point) => sum + (point[0] - time) * (point[1] - value), 0) / spread;
  if (slope >= 0) return null;
  const seconds = Math.max(0, free - limit) / -slope;
  return seconds > FORECAST_FACTOR * (last[0] - first[0]) ? null : seconds / 86_400;
}
