// If BigFleet were switched on, what would it do?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Card, Notice, Page, Text, Tile, Tiles } from "../components/layout";
import { Loaded } from "../components/loaded";
import { Table } from "../components/table";
import { Clock, Name } from "../components/values";
import { count, perHour, signed } from "../format";
import { href } from "../router";

const MEANINGS: Record<string, string> = {
  Bootstrap: "Idle machines would join the cluster",
  Provision: "Machines would be created and join the cluster",
  Preempt: "Machines would be taken from the cluster for a higher priority",
  Reclaim: "Nodes that are no longer needed would be drained",
  Delete: "Idle machines would be given back",
};

function Report({ lines, since, truncated, dollarsPerHourChange }: Schema<"DryRun">): VNode {
  const machines = (...kinds: string[]): number =>
    lines.reduce((sum, line) => sum + (kinds.includes(line.kind) ? line.machines : 0), 0);
  return (
    <>
      <Tiles>
        <Tile
          label="Change in run rate"
          value={signed(dollarsPerHourChange, perHour)}
          note="creations less deletions, at list prices"
        />
        <Tile
          label="Would create"
          value={count(machines("Provision"))}
          note={`and join ${count(machines("Bootstrap"))} Idle`}
        />
        <Tile
          label="Would drain"
          value={count(machines("Reclaim", "Preempt"))}
          tone={machines("Preempt") > 0 ? "warn" : undefined}
          note={`${count(machines("Preempt"))} by preemption`}
        />
        <Tile label="Would give back" value={count(machines("Delete"))} />
      </Tiles>
      <Card
        title="By cluster and action"
        aside={
          since && (
            <>
              since <Clock of={since} />
              {truncated && "; older records are left out"}
            </>
          )
        }
      >
        <Table
          label="Intended actions"
          rows={lines}
          empty="It has wanted to do nothing since it started."
          columns={[
            [
              "Action",
              ({ kind, cluster }) => <a href={href("actions", { outcome: "dryrun", kind, cluster })}>{kind}</a>,
            ],
            ["Cluster", (line) => <Name of="cluster" id={line.cluster} />],
            ["Machines", (line) => count(line.machines), "number"],
            ["Their price", (line) => perHour(line.dollarsPerHour), "number"],
            ["Change", (line) => signed(line.dollarsPerHourChange, perHour), "number"],
            ["Meaning", (line) => MEANINGS[line.kind], "prose"],
          ]}
        />
      </Card>
      <Card title="What this report cannot say">
        <Text>
          <p>
            Nothing is executed, so BigFleet sees only the first step. A drained machine would later serve another
            cluster or be given back, and that is not counted.
          </p>
          <p>
            Each machine counts once, with the last action that was intended for it, even if that demand has gone since.{" "}
            <a href="what-if">What if</a> follows all steps.
          </p>
        </Text>
      </Card>
    </>
  );
}

export function DryRun(): VNode {
  return (
    <Page title="Dry run" question="If BigFleet were switched on, what would it do?">
      <Loaded reading={useApi("/dry-run")}>
        {(report) =>
          report.shards.length > 0 ? (
            <Report {...report} />
          ) : (
            <Notice tone="info">
              BigFleet is not in a dry run. Start <code>bigfleet shard</code> with <code>--dry-run</code> to see its
              decisions without acting on them.
            </Notice>
          )
        }
      </Loaded>
    </Page>
  );
}
