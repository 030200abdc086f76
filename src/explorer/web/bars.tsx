/** Bar chart of values over time (UTC). A table beside it has the same numbers. */
import type { JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import uPlot from "uplot";
import "uplot/dist/uPlot.min.css";

import { isSystemDark, theme } from "./settings.js";

const HEIGHT = 200;
const DAY = 86_400;

export interface BarsProps {
  /** The quantity that the bars show, with the unit: "Gas by day". */
  readonly label: string;
  /** Oldest first; times are seconds since 1970. */
  readonly points: readonly { readonly time: number; readonly value: number | undefined }[];
  /** Length of an interval in seconds. */
  readonly step: number;
  /** Formats a value of the axis. */
  readonly format: (value: number) => string;
  /** Whether values are whole numbers. */
  readonly isWhole?: boolean;
}

/** Formats "2.5M", "30k". */
export function thousands(value: number): string {
  return value >= 1e6 ? `${value / 1e6}M` : value >= 1e3 ? `${value / 1e3}k` : String(value);
}

export function Bars({ label, points, step, format, isWhole = false }: BarsProps): JSX.Element {
  const place = useRef<HTMLDivElement>(null);
  const [chosen, isDark] = [theme.value, isSystemDark.value];
  // Serialise the points, so that the chart is redrawn only if their values change. Callers create a new array on each
  // render.
  const shown = JSON.stringify(points);
  useEffect(() => {
    const target = place.current;
    if (target === null) return;
    // Read from the style sheet, since a canvas cannot use CSS variables.
    const { color: ink, accentColor: accent, borderTopColor: line } = getComputedStyle(target);
    const [first, newest] = [points[0]?.time ?? 0, points.at(-1)?.time ?? 0];
    const axis = {
      stroke: ink,
      grid: { stroke: line, width: 1 },
      ticks: { stroke: line, width: 1 },
      font: "12px system-ui",
    };
    // Select the part of an ISO date for the axis labels: the time of day if the chart spans less than a day, otherwise
    // month and day.
    const part = newest - first < DAY ? ([11, 16] as const) : ([5, 10] as const);
    const chart = new uPlot(
      {
        width: target.clientWidth,
        height: HEIGHT,
        cursor: { show: false },
        legend: { show: false },
        scales: {
          x: { time: true, range: [first - step / 2, newest + step / 2] },
          y: { range: (_, __, most) => [0, most * 1.1 || 1] },
        },
        tzDate: (seconds) => uPlot.tzDate(new Date(1000 * seconds), "Etc/UTC"),
        series: [
          {},
          {
            fill: accent,
            stroke: accent,
            width: 0,
            paths: uPlot.paths.bars?.({ size: [0.7, 40] }) ?? (() => null),
            points: { show: false },
          },
        ],
        axes: [
          {
            ...axis,
            values: (_, ticks) => ticks.map((tick) => new Date(1000 * tick).toISOString().slice(...part)),
          },
          {
            ...axis,
            size: 70,
            values: (_, ticks) => ticks.map((tick) => (isWhole && !Number.isInteger(tick) ? "" : format(tick))),
          },
        ],
      },
      [points.map(({ time }) => time), points.map(({ value }) => value ?? null)],
      target,
    );
    const observer = new ResizeObserver(() => chart.setSize({ width: target.clientWidth, height: HEIGHT }));
    observer.observe(target);
    return () => {
      observer.disconnect();
      chart.destroy();
    };
  }, [shown, chosen, isDark, step]);
  return <div ref={place} class="chart" role="img" aria-label={`${label}, the same as in the table below`} />;
}
