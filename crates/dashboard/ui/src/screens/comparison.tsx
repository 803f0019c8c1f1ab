// Has the takeover from Karpenter paid?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Card, Text } from "../components/layout";
import { Table, type Column } from "../components/table";
import { count, dollars, duration, HOURS_A_MONTH, percent, perHour, sentence, UNKNOWN } from "../format";

type Pool = Schema<"ComparedPool">;
type Period = NonNullable<Pool["karpenter"]>;

function column(title: string, show: (period: Period) => string): Column<Pool> {
  return [
    title,
    ({ karpenter, bigfleet }) => (
      <>
        <p class="muted">{karpenter ? show(karpenter) : UNKNOWN}</p>
        <p>{bigfleet ? show(bigfleet) : UNKNOWN}</p>
      </>
    ),
    "number",
  ];
}

const COLUMNS: Column<Pool>[] = [
  [
    "Pool",
    ({ pool, cluster }) => (
      <>
        <span class="name">{pool}</span>
        <p class="muted small name below">{cluster}</p>
      </>
    ),
  ],
  [
    "With",
    () => (
      <>
        <p class="muted">Karpenter</p>
        <p>BigFleet</p>
      </>
    ),
  ],
  column(
    "Recorded",
    ({ hours, gapHours }) => duration(hours * 3600) + (gapHours > 0 ? `, gaps ${duration(gapHours * 3600)}` : ""),
  ),
  column("List prices", (period) => perHour(period.dollarsPerHour)),
  column("Requested cores", (period) => count(period.requestedCores)),
  column("Evictions per 1,000 pod hours", (period) => count(period.evictionRate)),
  column("Waits over 1 min", (period) => percent(period.longWaits)),
  ["Result", ({ verdict }) => sentence(verdict), "prose"],
];

/** Empty in a fleet without Karpenter. */
export function Comparison(): VNode | null {
  const { pools = [], savingPerHour } = useApi("/comparison").data ?? {};
  if (pools.length === 0) return null;
  return (
    <Card title="Before and after the takeover">
      <Text>
        <p>
          {savingPerHour == null
            ? "No NodePool can be compared yet."
            : `For equal requests, the NodePools that can be compared cost ${dollars(Math.abs(savingPerHour) * HOURS_A_MONTH)} a month ${savingPerHour < 0 ? "more" : "less"} than with Karpenter.`}
        </p>
      </Text>
      <Table
        label="Comparison with Karpenter"
        rows={pools}
        id={({ cluster, pool }) => `${cluster} ${pool}`}
        columns={COLUMNS}
        empty=""
      />
    </Card>
  );
}
