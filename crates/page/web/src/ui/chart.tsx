/** Lines over time. */

import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";
import { compact } from "../core/format";
import type { Drawn } from "../core/samples";
import { isDark } from "../core/theme";

const HEIGHT = 170;
const clock = new Intl.DateTimeFormat(undefined, { timeStyle: "short" });
const clockWithSeconds = new Intl.DateTimeFormat(undefined, { timeStyle: "medium" });
const COLOURS = ["--line-1", "--line-2", "--line-3", "--line-4", "--line-5"];

interface ChartProps {
  title: string;
  labels: readonly string[];
  data: Drawn;
  show?: (value: number) => string;
}

export function Chart({ title, labels, data, show = compact }: ChartProps) {
  const room = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot>(undefined);
  const latest = useRef(data);
  latest.current = data;
  const dark = isDark.value;
  const names = labels.join("\n");

  useEffect(() => {
    const place = room.current;
    if (place === null) return;
    const style = getComputedStyle(place);
    const colour = (name: string): string => style.getPropertyValue(name).trim();
    const axis = { stroke: colour("--quiet"), grid: { stroke: colour("--edge"), width: 1 }, ticks: { show: false } };
    const drawn = new uPlot(
      {
        width: place.clientWidth || 300,
        height: HEIGHT,
        legend: { show: false },
        // The last time stands in the middle below its line.
        padding: [8, 42, 0, 0],
        cursor: { y: false, points: { size: 6 } },
        scales: { y: { range: (_, __, most) => [0, Math.max(1, most * 1.1)] } },
        axes: [
          {
            ...axis,
            size: 26,
            space: 90,
            values: (_, times, __, ___, step) =>
              times.map((time) => (step < 60 ? clockWithSeconds : clock).format(time * 1000)),
          },
          {
            ...axis,
            size: 72,
            values: (_, values) => values.map((value) => (Number.isInteger(value) ? show(value) : "")),
          },
        ],
        series: [
          {},
          ...names.split("\n").map((label, at) => ({
            label,
            stroke: colour(COLOURS[at % COLOURS.length] ?? ""),
            width: 2,
            // Series of several nodes have their values at different moments.
            spanGaps: true,
            points: { show: false },
          })),
        ],
      },
      latest.current,
      place,
    );
    plot.current = drawn;
    const sizes = new ResizeObserver(() => drawn.setSize({ width: place.clientWidth || 300, height: HEIGHT }));
    sizes.observe(place);
    return () => {
      sizes.disconnect();
      drawn.destroy();
    };
  }, [names, dark, show]);

  useEffect(() => plot.current?.setData(data), [data]);

  const hasData = data[0].length > 1;
  const now = labels.map((_, at) => data[at + 1]?.findLast((value) => value !== null));
  return (
    <figure class="chart">
      <figcaption>
        <strong>{title}</strong>
        {labels.map((label, at) => (
          <span key={label} class={`key line-${(at % COLOURS.length) + 1}`}>
            {label} <b>{typeof now[at] === "number" ? show(now[at]) : "–"}</b>
          </span>
        ))}
      </figcaption>
      <div ref={room} class={hasData ? "plot" : "plot bare"} role="img" aria-label={`${title} over time`} />
      {!hasData && <p class="quiet over">Statistics will appear in a few seconds.</p>}
    </figure>
  );
}
