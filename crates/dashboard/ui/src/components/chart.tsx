// Time series. A time without a value is drawn as a gap, and the axis starts at zero.

import type { VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import uPlot from "uplot";
import type { Schema } from "../api";
import { clock } from "../format";
import { useStore } from "../store";
import { label as labelOf } from "../terms";
import { isDark } from "../theme";
import { Empty } from "./layout";
import { Table, type Column } from "./table";

type Values = (number | null)[];
type Format = (value: number | null) => string;

export interface Series {
  label: string;
  /** The name of a CSS variable. */
  colour: string;
  values: Values;
}

const PALETTE = ["blue", "green", "red", "amber", "violet", "teal"];
const FIXED: Record<string, string> = {
  ...{
    Configured: "green",
    Idle: "blue",
    Creating: "amber",
    Configuring: "teal",
    Draining: "orange",
    Deleting: "violet",
  },
  ...{
    Failed: "red",
    Speculative: "slate",
    Bootstrap: "green",
    Provision: "blue",
    Preempt: "red",
    Reclaim: "orange",
    Delete: "violet",
  },
};

/** The series whose names begin with `prefix`, labelled by the rest of their names. */
export function seriesOf(history: Schema<"History">, prefix: string): Series[] {
  const matching = Object.entries(history.series).filter(([name]) => name.startsWith(prefix));
  return matching.map(([name, values], at) => {
    const label = name.slice(prefix.length);
    return { label: labelOf(label), values, colour: FIXED[label] ?? PALETTE[at % PALETTE.length] ?? "blue" };
  });
}

/** The sum of those series at each time. A shard leaves out a series that has only ever been zero. */
export function totalOf(history: Schema<"History">, prefix: string): Values {
  const parts = seriesOf(history, prefix);
  const known = history.series.dollars_per_hour ?? [];
  return known.map((point, at) =>
    point === null ? null : parts.reduce((sum, part) => sum + (part.values[at] ?? 0), 0),
  );
}

function options(series: Series[], format: Format | undefined, width: number): uPlot.Options {
  const style = getComputedStyle(document.documentElement);
  const colour = (name: string): string => style.getPropertyValue(`--${name}`);
  const axis: uPlot.Axis = {
    show: Boolean(format),
    stroke: colour("muted"),
    font: `12px ${style.fontFamily}`,
    grid: { stroke: colour("line"), width: 1 },
    ticks: { show: false },
  };
  const time = (seconds: number): string => new Date(seconds * 1000).toLocaleTimeString("en-GB");
  return {
    width,
    height: format ? 190 : 36,
    legend: { show: Boolean(format) },
    cursor: { show: Boolean(format), y: false, drag: { x: false } },
    padding: format ? [10, 24, 0, 0] : [3, 0, 1, 0],
    scales: { y: { range: (_, __, most) => [0, most > 0 ? most * 1.1 : 1] } },
    axes: [
      {
        ...axis,
        space: 90,
        size: 28,
        values: (_, ticks, __, ___, step) => ticks.map((tick) => time(tick).slice(0, step < 60 ? 8 : 5)),
      },
      { ...axis, size: 76, space: 36, values: (_, ticks) => ticks.map((tick) => format?.(tick) ?? "") },
    ],
    series: [
      { label: "Time", value: (_, seconds) => (seconds == null ? "" : time(seconds)) },
      ...series.map<uPlot.Series>(({ label, colour: name }) => ({
        label,
        stroke: colour(name),
        fill: series.length === 1 ? `${colour(name)}22` : undefined,
        width: 1.75,
        points: { show: false },
        value: (_, value, __, at) => (at === null ? "" : (format?.(value) ?? "")),
      })),
    ],
  };
}

interface PlotProps {
  times: number[];
  series: Series[];
  /** Without it, there are no axes and no legend. */
  format?: Format;
}

function Plot({ times, series, format }: PlotProps): VNode {
  const [element, plot, dark] = [useRef<HTMLDivElement>(null), useRef<uPlot>(null), useStore(isDark)];
  const data: uPlot.AlignedData = [times, ...series.map(({ values }) => values)];
  useLayoutEffect(() => {
    const parent = element.current;
    if (!parent) return;
    const chart = (plot.current = new uPlot(options(series, format, parent.clientWidth), data, parent));
    const resizing = new ResizeObserver(() => chart.setSize({ width: parent.clientWidth, height: chart.height }));
    resizing.observe(parent);
    return () => {
      resizing.disconnect();
      chart.destroy();
    };
  }, [dark, series.map(({ label }) => label).join()]);
  useLayoutEffect(() => plot.current?.setData(data), [times]);
  return <div ref={element} class="plot" aria-hidden="true" />;
}

export function Sparkline({ times, values }: { times: number[]; values: Values }): VNode | null {
  return times.length < 2 ? null : <Plot times={times} series={[{ label: "", colour: "blue", values }]} />;
}

export function Chart({ label, times, series, format }: Required<PlotProps> & { label: string }): VNode {
  const [asTable, setAsTable] = useState(false);
  if (times.length < 2) return <Empty>No history yet. A point is recorded every 10 seconds.</Empty>;
  if (series.length === 0) return <Empty>Nothing in this period.</Empty>;
  const columns: Column<number>[] = [
    ["Time", (at) => clock(new Date((times[at] ?? 0) * 1000))],
    ...series.map<Column<number>>(({ label, values }) => [label, (at) => format(values[at] ?? null), "number"]),
  ];
  return (
    <div class="chart">
      {asTable ? (
        <Table label={label} rows={times.map((_, at) => at).reverse()} columns={columns} empty="" />
      ) : (
        <Plot {...{ times, series, format }} />
      )}
      <button class="link" onClick={() => setAsTable(!asTable)}>
        {asTable ? "Show as chart" : "Show as table"}
        <span class="hidden">: {label}</span>
      </button>
    </div>
  );
}
