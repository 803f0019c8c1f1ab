// What do we spend, on what, for whom, and what is wasted?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Chart, seriesOf } from "../components/chart";
import { CsvLink, RangeChoice } from "../components/filters";
import { Card, Columns, Meter, Notice, Page, Tile, Tiles } from "../components/layout";
import { Loaded } from "../components/loaded";
import { Commitments } from "../components/policy";
import { Table } from "../components/table";
import { Name, STATES } from "../components/values";
import { count, counted, dollars, HOURS_A_MONTH, percent, perHour } from "../format";
import { href, useParams } from "../router";
import { label as labelOf } from "../terms";
import { Comparison } from "./comparison";
import { CostHistory } from "./cost-history";

const SHOWN = 12;
const BILLED = STATES.filter((state) => state !== "Speculative").join(",");
const DIMENSIONS = {
  cluster: "Cluster",
  type: "Instance type",
  capacity: "Capacity type",
  state: "State",
  zone: "Zone",
  provider: "Provider",
  pool: "Pool",
};

type Line = Schema<"CostLine">;

/** The most expensive lines, and the rest as one, so that the table still adds up to the total. */
function withRest(lines: Line[], total: Line): Line[] {
  const shown = lines.slice(0, SHOWN);
  const rest = (of: (line: Line) => number): number => shown.reduce((left, line) => left - of(line), of(total));
  const others = {
    ...{
      label: "(all others)",
      value: null,
      machines: rest((line) => line.machines),
      idleMachines: rest((line) => line.idleMachines),
    },
    dollarsPerHour: Math.max(
      0,
      rest((line) => line.dollarsPerHour),
    ),
    idleWastePerHour: Math.max(
      0,
      rest((line) => line.idleWastePerHour),
    ),
  };
  return lines.length > SHOWN || others.machines > 0 ? [...shown, others] : shown;
}

function Breakdown({ by, title, lines, total }: { by: string; title: string; lines: Line[]; total: Line }): VNode {
  const share = (line: Line): number | null =>
    total.dollarsPerHour > 0 ? line.dollarsPerHour / total.dollarsPerHour : null;
  return (
    <Card title={`By ${title.toLowerCase()}`} aside={<CsvLink view="cost" params={{ by }} name={`cost-by-${by}`} />}>
      <Table
        label={`Cost by ${title.toLowerCase()}`}
        rows={withRest(lines, total)}
        empty="No machine is billed."
        columns={[
          [
            title,
            ({ value, label }) =>
              value ? (
                <a class="name" href={href("machines", { state: BILLED, [by]: value })}>
                  {by === "state" ? labelOf(value) : value}
                </a>
              ) : (
                label
              ),
          ],
          ["Machines", (line) => count(line.machines), "number"],
          ["$/h", (line) => dollars(line.dollarsPerHour), "number"],
          [
            "Share",
            (line) => (
              <>
                <Meter fraction={share(line) ?? 0} /> {percent(share(line))}
              </>
            ),
          ],
          ["Waste $/h", (line) => dollars(line.idleWastePerHour), "number"],
        ]}
      />
    </Card>
  );
}

function Totals({ summary }: { summary: Schema<"CostSummary"> }): VNode {
  const { total, spotWithoutBasis } = summary;
  return (
    <>
      <Tiles>
        <Tile
          label="Run rate"
          value={perHour(total?.dollarsPerHour)}
          note={`${counted(total?.machines, "machine")}; ${dollars(total && total.dollarsPerHour * HOURS_A_MONTH)} a month at this rate`}
        />
        <Tile
          label="Idle waste"
          link="machines?state=Idle&capacity=on-demand,spot"
          value={perHour(total?.idleWastePerHour)}
          tone={total?.idleWastePerHour ? "warn" : undefined}
          note={`${count(total?.idleMachines)} Idle on-demand or spot, and unused commitments`}
        />
        <Tile
          label="Spot saving"
          value={perHour(summary.spotSavingPerHour)}
          note={
            spotWithoutBasis
              ? `${count(spotWithoutBasis)} without an on-demand price to compare`
              : "against on-demand of the same type and zone"
          }
        />
        <Tile
          label="Expected interruptions"
          value={perHour(summary.expectedInterruptionPerHour)}
          note="probability × penalty; not billed"
        />
      </Tiles>
      {summary.warnings.map((warning) => (
        <Notice key={warning.shard + warning.kind} tone="warn">
          <h2>{warning.title}</h2>
          <p>
            {counted(warning.machines, "machine")} of provider {warning.provider}, {perHour(warning.dollarsPerHour)}:{" "}
            {warning.machineIds.map((id, at) => (
              <>
                {at > 0 && ", "}
                <Name of="machine" id={id} />
              </>
            ))}
            {warning.machines > warning.machineIds.length && " and more"}
          </p>
          <p>
            <b>What to do:</b> {warning.remedy}.
          </p>
        </Notice>
      ))}
    </>
  );
}

function Fleet(): VNode {
  const [summary, history] = [useApi("/cost/summary"), useApi("/history", useParams("range"))];
  const shards = useApi("/shards");
  const { total, by } = summary.data ?? {};
  const trend = (history: Schema<"History">): VNode => {
    const idle = seriesOf(history, "dollars_per_hour/").filter(({ label }) => label === "Idle");
    const series = [{ label: "Total", colour: "green", values: history.series.dollars_per_hour ?? [] }, ...idle];
    return <Chart label="Run rate" times={history.timestamps} series={series} format={perHour} />;
  };
  return (
    <>
      <Loaded reading={summary}>{(summary) => <Totals summary={summary} />}</Loaded>
      <Commitments shards={shards.data?.shards ?? []} />
      <Comparison />
      <CostHistory />
      <div class="section-head">
        <h2>Machines now</h2>
      </div>
      {!history.data?.meta.clusters && (
        <Card title="Run rate over time" aside={<RangeChoice />}>
          <Loaded reading={history}>{trend}</Loaded>
        </Card>
      )}
      {total && (
        <>
          <Columns>
            {Object.entries(DIMENSIONS).map(([name, title]) => (
              <Breakdown key={name} by={name} title={title} lines={by?.[name] ?? []} total={total} />
            ))}
          </Columns>
          <p class="muted small">
            Each table adds up to {perHour(total.dollarsPerHour)}. Machines that serve no cluster are the shared pool.
            Bare-metal and reserved machines are already paid for, and count with the price that their provider
            declares.
          </p>
        </>
      )}
    </>
  );
}

export function Cost(): VNode {
  const { cluster, namespace } = useParams("cluster", "namespace");
  return (
    <Page
      title="Cost"
      question="What do we spend, on what, and for whom? Amounts follow the providers' prices and the policy's commitments."
    >
      {cluster || namespace ? <CostHistory /> : <Fleet />}
    </Page>
  );
}
