// What did each cluster, namespace and workload cost in the last 30 days?

import type { VNode } from "preact";
import { useState } from "preact/hooks";
import { useApi, type Schema } from "../api";
import { Bars, dayName, recorded, type Layer } from "../components/bars";
import { CsvLink } from "../components/filters";
import { Card, Meter, NoRows } from "../components/layout";
import { Loaded } from "../components/loaded";
import { Table, type Column } from "../components/table";
import { Notes, share } from "../components/workloads";
import { percent, sentence, spent } from "../format";
import { href, useParams, withParams } from "../router";

type Series = Schema<"CostSeries">;

const GROUPINGS = ["cluster", "namespace", "workload"];
const COLOURS = ["blue", "green", "amber", "violet", "teal", "orange", "red"];
const ROWS = "25";
const APART = { other: "Others", unused: "Unused capacity", idle: "Idle machines and unused commitments" };
const MEANINGS = {
  other: "smaller, or not known by name",
  unused: "on nodes, and requested by no pod",
  idle: "billed, and in no cluster",
};

function title({ cluster, namespace, name }: Series): string {
  return name ? `${namespace}/${name}` : (namespace ?? cluster ?? "");
}

/** The first series have a colour of their own; the others share that of their category. */
function fill({ category }: Series, at: number): string {
  return `fill-${category === "requested" ? (COLOURS[at] ?? "other") : category}`;
}

function layers(series: Series[]): Layer[] {
  const named = series.slice(0, COLOURS.length).filter(({ category }) => category === "requested");
  const all = new Map<string, Layer>();
  series.forEach((one, at) => {
    const hasTwin = named.some((other) => other !== one && title(other) === title(one));
    const own = hasTwin ? `${title(one)} (${[one.kind, one.cluster].filter(Boolean).join(", ")})` : title(one);
    const label = named.includes(one) ? own : APART[one.category === "requested" ? "other" : one.category];
    const known = all.get(fill(one, at))?.dollars;
    const dollars = one.dollars.map((value, day) => value + (known?.[day] ?? 0));
    all.set(fill(one, at), { label, dollars, fill: fill(one, at) });
  });
  return [...all.values()];
}

/** Leads one level down: from a cluster to its namespaces, to their workloads, to a workload's page. */
function Subject({ of }: { of: Series }): VNode {
  const { category, cluster, namespace, kind, name } = of;
  if (category !== "requested")
    return (
      <>
        {APART[category]}
        {cluster && (
          <>
            {" "}
            in <span class="name">{cluster}</span>
          </>
        )}{" "}
        <span class="muted small optional">{MEANINGS[category]}</span>
      </>
    );
  const link = name
    ? href("workload", { cluster, namespace, kind, name })
    : href("cost", { by: namespace ? "workload" : "namespace", cluster, namespace });
  return (
    <>
      <a class="name" href={link}>
        {title(of)}
      </a>{" "}
      {namespace && (
        <span class="muted small name optional">
          {kind} in {cluster}
        </span>
      )}
    </>
  );
}

function Report({ days, series, by }: Schema<"CostHistory"> & { by: string }): VNode {
  const [byDay, setByDay] = useState(false);
  const [first] = days;
  if (!first || series.length === 0)
    return <NoRows>No cost is recorded. It starts with the first billed machine.</NoRows>;
  const sum = (of: (one: Series) => number): number => series.reduce((sum, one) => sum + of(one), 0);
  const [total, stack] = [sum((one) => one.totalDollars), layers(series)];
  const apart = (["unused", "idle"] as const).flatMap((category) => {
    const dollars = sum((one) => (one.category === category ? one.totalDollars : 0));
    return dollars > 0 ? [`${percent(dollars / total)} for ${APART[category].toLowerCase()}`] : [];
  });
  const columns: Column<Series>[] = [
    [
      sentence(by),
      (one) => (
        <>
          <span class={`swatch ${fill(one, series.indexOf(one))}`} /> <Subject of={one} />
        </>
      ),
    ],
    ["Total", (one) => spent(one.totalDollars), "number"],
    [
      "Share",
      (one) => (
        <>
          <Meter fraction={one.totalDollars / total} /> {percent(total > 0 ? one.totalDollars / total : null)}
        </>
      ),
    ],
    ["An hour, now", (one) => share(one.dollarsPerHour), "number"],
  ];
  return (
    <>
      <p class="bars-total">
        <span class="figure">{spent(total)}</span>{" "}
        <span class="muted">
          {days.length > 1 ? `since ${dayName(first.date)}` : `today, in ${recorded(first)}`}
          {apart.length > 0 && `; ${apart.join(" and ")}`}
        </span>
      </p>
      {byDay ? (
        <Table
          label="Cost by day"
          rows={days.map((day, at) => ({ day, at })).reverse()}
          empty=""
          columns={[
            ["Day", ({ day }) => day.date],
            ["Record", ({ day }) => recorded(day)],
            ["Total", ({ at }) => spent(sum((one) => one.dollars[at] ?? 0)), "number"],
            ...stack.map<Column<{ at: number }>>(({ label, dollars }) => [
              label,
              ({ at }) => spent(dollars[at] ?? 0),
              "number",
            ]),
          ]}
        />
      ) : (
        <Bars days={days} layers={stack} />
      )}
      <p class="bars-foot muted small">
        Dollars a day (UTC). A faded bar is a day that was recorded only in part.
        <button class="link" onClick={() => setByDay(!byDay)}>
          {byDay ? "Show as chart" : "Show days as table"}
        </button>
      </p>
      <Table label={`Cost of 30 days by ${by}`} rows={series} columns={columns} empty="" />
    </>
  );
}

export function CostHistory(): VNode {
  const { cluster, namespace, by: chosen } = useParams("by", "cluster", "namespace");
  const by = chosen || "cluster";
  const history = useApi("/cost/history", { by, cluster, namespace, limit: ROWS });
  const where = [namespace && `namespace ${namespace}`, cluster && `cluster ${cluster}`].filter(Boolean).join(" of ");
  return (
    <Card
      title={where ? `Last 30 days in ${where}` : "Last 30 days"}
      aside={
        <div class="card-tools">
          {namespace && cluster && <a href={href("cost", { by: "namespace", cluster })}>Whole cluster</a>}
          {where && <a href={href("cost")}>All clusters</a>}
          <span class="tabs" role="group" aria-label="Group by">
            {GROUPINGS.map((name) => (
              <a
                key={name}
                class="button"
                href={withParams({ by: name })}
                aria-current={name === by ? "true" : undefined}
              >
                {sentence(name)}
              </a>
            ))}
          </span>
          <CsvLink view="cost-history" params={{ by, cluster, namespace }} name={`cost-history-by-${by}`} />
        </div>
      }
    >
      <Loaded reading={history}>
        {(history) => (
          <>
            <Notes of={history.notes} />
            {(history.notes.length === 0 || history.series.length > 0) && <Report {...history} by={by} />}
          </>
        )}
      </Loaded>
    </Card>
  );
}
