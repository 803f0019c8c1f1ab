// Is anything wrong, since when, and what should I open?

import type { VNode } from "preact";
import { useApi, type Answer, type Schema } from "../api";
import { Chart, seriesOf, Sparkline, totalOf } from "../components/chart";
import { Badge, Card, Columns, Page, Tile, Tiles, ToneIcon, type Tone } from "../components/layout";
import { ActionTable } from "../components/lists";
import { Loaded } from "../components/loaded";
import { FleetPolicy } from "../components/policy";
import { Age, Clock } from "../components/values";
import { WorkloadTable } from "../components/workloads";
import { count, counted, perHour, resources, sentence } from "../format";
import { label } from "../terms";
import { limits } from "./shards";

const SEVERITIES: Record<Schema<"Severity">, Tone> = { critical: "bad", warning: "warn", info: "info" };
const VERDICTS: Record<Schema<"Verdict">, [Tone, string]> = {
  ok: ["good", "All is well"],
  degraded: ["warn", "Attention required"],
  blind: ["bad", "No current view of the fleet"],
};

function Findings({ overview, isStale }: { overview: Answer<"/overview">; isStale: boolean }): VNode {
  const [tone, verdict] = VERDICTS[isStale ? "blind" : overview.verdict];
  const meaning = {
    ok: `${overview.pendingPods ? "No pending pod is stuck" : "No pod lacks a machine"}, and every cluster is connected.`,
    degraded: overview.findings.length > 1 && `${counted(overview.findings.length, "finding")}, the most severe first.`,
    blind: "No shard (the process that decides on machines) answers. Clusters keep running meanwhile.",
  };
  return (
    <section class="card" aria-label="Findings">
      <div class={`verdict ${tone}`}>
        <ToneIcon tone={tone} />
        <h2>{verdict}</h2>
        <p>
          {isStale
            ? "The dashboard does not answer, so the findings may be old."
            : overview.verdict === "ok" && overview.findings.length > 0
              ? "Nothing is failing."
              : meaning[overview.verdict]}
        </p>
        <p class="checked">
          Checked at <Clock of={overview.queriedAt} />
        </p>
      </div>
      <ul class="findings">
        {overview.findings.map((finding) => (
          <li key={finding.link + finding.title}>
            <Badge tone={SEVERITIES[finding.severity]}>{finding.severity}</Badge>
            <div>
              <a href={finding.link}>{finding.title}</a>
              <p>{sentence(finding.cause)}.</p>
              {finding.remedy && <p class="muted">What to do: {finding.remedy}.</p>}
            </div>
            {finding.since && (
              <span class="muted">
                for <Age of={finding.since} />
              </span>
            )}
          </li>
        ))}
      </ul>
    </section>
  );
}

function Totals({ overview, history }: { overview: Answer<"/overview">; history?: Schema<"History"> }): VNode {
  const { totals, unmetNeeds, deficit, pendingPods, pendingWorkloads, notes } = overview;
  // Where names are missing, a count of 0 pods would hide the demand that is known only as sums.
  const isNamed = pendingPods != null && (pendingPods > 0 || (notes.length === 0 && !unmetNeeds));
  const inState = (state: string): number | null =>
    totals.machines == null ? null : (totals.machinesByState[state] ?? 0);
  const spark = (prefix: string): VNode | undefined =>
    history && <Sparkline times={history.timestamps} values={totalOf(history, prefix)} />;
  return (
    <Tiles>
      {isNamed ? (
        <Tile
          label="Pending pods"
          link="workloads?pending=true"
          value={count(pendingPods)}
          tone={unmetNeeds ? "warn" : undefined}
          note={pendingPods ? `in ${counted(pendingWorkloads, "workload")}` : "no workload waits"}
        />
      ) : (
        <Tile
          label="Pod groups without machines"
          link="needs?status=unmet,waiting"
          value={count(unmetNeeds)}
          tone={unmetNeeds ? "warn" : undefined}
          note={resources(deficit) ? `lack ${resources(deficit)}` : `of ${count(totals.demandRows)}`}
        >
          {spark("unmet/")}
        </Tile>
      )}
      <Tile
        label="Machines in use"
        link="machines?state=Configured"
        value={count(inState("Configured"))}
        note={`${count(inState("Idle"))} idle, ${count(inState("Failed"))} failed`}
      >
        {spark("machines/Configured")}
      </Tile>
      <Tile label="Run rate" link="cost" value={perHour(totals.dollarsPerHour)} note="with commitments">
        {history && <Sparkline times={history.timestamps} values={history.series.dollars_per_hour ?? []} />}
      </Tile>
      <Tile label="Clusters" link="clusters" value={count(totals.clusters)} note="connected">
        {spark("sessions")}
      </Tile>
      <Tile
        label="Actions a minute"
        link="actions"
        value={count(totals.actionsPerMinute && Math.round(totals.actionsPerMinute * 10) / 10)}
        note="in the last 5 minutes"
      >
        {spark("actions/")}
      </Tile>
    </Tiles>
  );
}

export function Home(): VNode {
  const [overview, history] = [useApi("/overview"), useApi("/history")];
  const isStale = Boolean(overview.failure);
  const [actions, shards] = [useApi("/actions", { limit: "8" }), useApi("/shards")];
  const safety = [...new Set(shards.data?.shards.flatMap((shard) => (shard.limits ? limits(shard.limits) : [])))];
  return (
    <Page title="Home" question="Is anything wrong, since when, and where do I look?">
      <Loaded reading={overview} showsUnknown>
        {(overview) => (
          <>
            <Findings overview={overview} isStale={isStale} />
            <Totals overview={overview} history={history.data} />
            <FleetPolicy shards={shards.data?.shards ?? []} />
            {overview.waiting.length > 0 && (
              <Card title="Workloads with pending pods" aside={<a href="workloads?pending=true">All of them</a>}>
                <WorkloadTable rows={overview.waiting} empty="" />
              </Card>
            )}
          </>
        )}
      </Loaded>
      {!history.data?.meta.clusters && (
        <Columns>
          <Card title="Machines by state" aside="last hour">
            <Loaded reading={history}>
              {(history) => (
                <Chart
                  label="Machines by state"
                  times={history.timestamps}
                  format={count}
                  series={seriesOf(history, "machines/").filter((series) => series.label !== label("Speculative"))}
                />
              )}
            </Loaded>
          </Card>
          <Card title="Actions by kind" aside="last hour, per 10 s">
            <Loaded reading={history}>
              {(history) => (
                <Chart
                  label="Actions by kind"
                  times={history.timestamps}
                  format={count}
                  series={seriesOf(history, "actions/")}
                />
              )}
            </Loaded>
          </Card>
        </Columns>
      )}
      <Card title="Latest actions" aside={<a href="actions">All actions</a>}>
        <Loaded reading={actions}>
          {({ actions }) => <ActionTable rows={actions} empty="No action since BigFleet last started." />}
        </Loaded>
      </Card>
      {safety.length > 0 && <p class="muted small">Safety limits: {safety.join(". For other clusters: ")}.</p>}
    </Page>
  );
}
