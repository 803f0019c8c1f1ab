// Dollars a day as stacked bars. A table beside it has the same figures for screen readers.

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import type { Schema } from "../api";
import { dollars, duration, spent } from "../format";

export interface Layer {
  label: string;
  /** The CSS class of its colour. */
  fill: string;
  dollars: number[];
}

/** With fewer days, a bar would fill the chart. */
const MIN_DAYS = 7;
const DAY_MS = 86_400_000;

export function dayName(date: string | number): string {
  return new Date(date).toLocaleDateString("en-US", { month: "short", day: "numeric", timeZone: "UTC" });
}

export function recorded(day: Schema<"CostDay">): string {
  return day.partial ? `${duration(day.recordedSeconds)} recorded` : "all day";
}

/** Round values from 0 to at least `most`. */
function ticks(most: number): number[] {
  const power = 10 ** Math.floor(Math.log10(most / 4));
  const step = ([1, 2, 5].find((factor) => factor * power * 4 >= most) ?? 10) * power;
  return Array.from({ length: Math.ceil(most / step) + 1 }, (_, at) => at * step);
}

export function Bars({ days, layers }: { days: Schema<"CostDay">[]; layers: Layer[] }): VNode {
  const [pointed, setPointed] = useState<number>();
  const total = (at: number): number => layers.reduce((sum, layer) => sum + (layer.dollars[at] ?? 0), 0);
  const lines = ticks(Math.max(...days.map((_, at) => total(at))) || 1);
  const height = (value: number): string => `${(value / (lines.at(-1) ?? 1)) * 100}%`;
  const before = Math.max(0, MIN_DAYS - days.length);
  const slots = Array.from({ length: before + days.length }, (_, slot) => slot - before);
  const every = Math.ceil(slots.length / 5);
  // Today may have only just begun, so the legend rests on yesterday.
  const shown = Math.max(0, Math.min(pointed ?? days.length - 2, days.length - 1));
  const day = days[shown];
  return (
    <div class="bars" aria-hidden="true">
      <div class="bars-plot" onPointerLeave={() => setPointed(undefined)}>
        {lines.map((line) => (
          <span key={line} class="bars-line" style={{ bottom: height(line) }}>
            <span>{dollars(line, 6).replace(/\.00$/, "")}</span>
          </span>
        ))}
        {slots.map((at) => (
          <div
            key={at}
            class={`bar ${days[at]?.partial ? "partial" : ""} ${at === pointed ? "pointed" : ""}`}
            onPointerEnter={() => setPointed(at < 0 ? undefined : at)}
          >
            {layers.map((layer) => (
              <span key={layer.label} class={layer.fill} style={{ height: height(layer.dollars[at] ?? 0) }} />
            ))}
            {(days.length - 1 - at) % every === 0 && (
              <time>{dayName(Date.parse(days[0]?.date ?? "") + at * DAY_MS)}</time>
            )}
          </div>
        ))}
      </div>
      <div class="bars-legend small">
        {day && (
          <p>
            <b>{dayName(day.date)}</b>
            <span class="muted">{recorded(day)}</span>
            <b>{spent(total(shown))}</b>
          </p>
        )}
        {layers.toReversed().map((layer) => (
          <p key={layer.label}>
            <span class={`swatch ${layer.fill}`} />
            <span>{layer.label}</span>
            {spent(layer.dollars[shown] ?? 0)}
          </p>
        ))}
      </div>
    </div>
  );
}
