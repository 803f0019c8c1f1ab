// Which shard is slow, full or silent?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Chart, seriesOf } from "../components/chart";
import { RangeChoice } from "../components/filters";
import { Card, Columns, Facts, Meter, Notice, Page, Tile, Tiles } from "../components/layout";
import { Loaded } from "../components/loaded";
import { FleetPolicy } from "../components/policy";
import { Table } from "../components/table";
import { Age, Clock, Name, Status, Unknown } from "../components/values";
import { count, duration, percent, perHour, sentence, words } from "../format";
import { href, useParams } from "../router";

export function limits({ reclaimCapFraction, reclaimAfterSeconds, emptyRollupGuard }: Schema<"SafetyLimits">): string {
  const cap = reclaimCapFraction > 0 ? `, and at most ${percent(reclaimCapFraction)} of a cluster in 10 s` : "";
  const drop = emptyRollupGuard ? "must be confirmed first" : "is believed at once";
  return `a node is removed after it has been unneeded for ${duration(reclaimAfterSeconds)}${cap}; a sudden drop in demand ${drop}`;
}

function mode(shard: Schema<"Shard">): VNode | string {
  if (shard.paused == null) return <Unknown />;
  return shard.paused ? <Status of="paused" /> : shard.dryRun ? <Status of="dryrun" /> : (shard.halted ?? "acting");
}

export function Breakers({ of }: { of: Schema<"Breaker">[] }): VNode {
  return (
    <>
      {of.slice(0, 10).map((breaker) => (
        <Notice key={breaker.message} tone="warn">
          <b>
            {sentence(words(breaker.cause))}
            {breaker.since && (
              <>
                {" "}
                for <Age of={breaker.since} />
              </>
            )}
            :
          </b>{" "}
          {breaker.message}.
          <p>
            <b>What to do:</b> {breaker.remedy}.
          </p>
        </Notice>
      ))}
      {of.length > 10 && (
        <p class="caveat">
          {count(of.length - 10)} more: see <code>bigfleet ctl status</code>.
        </p>
      )}
    </>
  );
}

export function Shards(): VNode {
  return (
    <Page
      title="Shards"
      question="A shard is a BigFleet process that decides which machines its clusters get. Is one slow, full or silent?"
    >
      <Card title="All shards">
        <Loaded reading={useApi("/shards")} showsUnknown>
          {({ shards }) => (
            <Table
              label="Shards"
              rows={shards}
              id={(shard) => shard.pod}
              empty="No shard is known. Shards register with the coordinator, or are given with --shard-addr."
              columns={[
                ["Shard", (shard) => <Name of="shard" id={shard.pod} />],
                [
                  "State",
                  (shard) => (
                    <>
                      <Status of={shard.state} />
                      {shard.error && shard.asOf && (
                        <>
                          {" "}
                          last seen <Clock of={shard.asOf} />
                        </>
                      )}
                    </>
                  ),
                ],
                ["Mode", mode],
                ["Cycle p99", (shard) => duration(shard.cycleP99Seconds), "number"],
                ["Clusters", (shard) => count(shard.activeSessions), "number"],
                ["Pod groups", (shard) => count(shard.demandRows), "number"],
                ["Short of machines", (shard) => count(shard.shortfalls), "number"],
                ["Machines", (shard) => count(shard.machines), "number"],
                ["Run rate", (shard) => perHour(shard.dollarsPerHour), "number"],
                ["Version", (shard) => shard.version ?? <Unknown />],
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

function Report({ shard }: { shard: Schema<"Shard"> }): VNode {
  const history = useApi("/history", { shard: shard.pod, ...useParams("range") });
  const only = { shard: shard.pod };
  return (
    <>
      {shard.error && (
        <Notice tone="bad">
          <b>No answer from {shard.address}:</b> {shard.error}.
        </Notice>
      )}
      <Breakers of={shard.breakers} />
      <Tiles>
        <Tile label="Cycle p99" value={duration(shard.cycleP99Seconds)} note="highest in 5 minutes" />
        <Tile label="Clusters" link={href("clusters", only)} value={count(shard.activeSessions)} note="connected" />
        <Tile
          label="Pod groups"
          link={href("needs", only)}
          value={count(shard.demandRows)}
          note={`${count(shard.shortfalls)} short of machines`}
        />
        <Tile
          label="Machines"
          link={href("machines", only)}
          value={count(shard.machines)}
          note={perHour(shard.dollarsPerHour)}
        />
        <Tile
          label="Queued actions"
          link={href("actions", only)}
          value={count(shard.queuedActions)}
          note={`${count(shard.operationsInFlight)} in flight`}
        />
      </Tiles>
      <FleetPolicy shards={[shard]} />
      <Columns>
        <Card title="Cycle time">
          <Loaded reading={history}>
            {(history) => (
              <Chart
                label="Cycle time"
                times={history.timestamps}
                series={seriesOf(history, "cycle_seconds/")}
                format={duration}
              />
            )}
          </Loaded>
        </Card>
        <Card title="Phases of the last cycle" aside={duration(shard.cycleSeconds)}>
          <Table
            label="Phases"
            rows={Object.entries(shard.phaseSeconds)}
            empty="It has not run a cycle."
            columns={[
              ["Phase", ([name]) => name],
              [
                "Time",
                ([, seconds]) => (
                  <>
                    <Meter fraction={seconds / (shard.cycleSeconds ?? 1)} /> {duration(seconds)}
                  </>
                ),
              ],
            ]}
          />
        </Card>
      </Columns>
      <Card title="Process">
        <Facts
          of={{
            State: <Status of={shard.state} />,
            Mode: mode(shard),
            Address: shard.address,
            Version: shard.version && `${shard.version}, settings ${shard.configDigest}`,
            Started: shard.startedAt && (
              <>
                <Age of={shard.startedAt} suffix=" ago" />, epoch {shard.epoch}
              </>
            ),
            "Last cycle": shard.cycleAt && (
              <>
                <Age of={shard.cycleAt} suffix=" ago" />, number {count(shard.cycle)}
              </>
            ),
            Provider: shard.providerAddress && (
              <>
                <a href="providers">{shard.providerAddress}</a>, machines last listed{" "}
                <Age of={shard.listedAt} suffix=" ago" />
              </>
            ),
            "Safety limits": shard.limits && limits(shard.limits),
          }}
        />
      </Card>
    </>
  );
}

export function Shard(): VNode {
  const { id } = useParams("id");
  return (
    <Page
      title={`Shard ${id}`}
      parent={["shards", "Shards"]}
      question="A BigFleet process that decides which machines its clusters get."
      tools={<RangeChoice />}
    >
      <Loaded reading={useApi("/shards/{pod}", { pod: id })} showsUnknown>
        {(shard) => <Report shard={shard} />}
      </Loaded>
    </Page>
  );
}
