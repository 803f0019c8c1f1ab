// The answer of a what-if.

import type { VNode } from "preact";
import type { Schema } from "../api";
import { Card, Text, Tile, Tiles } from "../components/layout";
import { Table } from "../components/table";
import { Clock, Name, Resources } from "../components/values";
import { count, perHour, sentence, signed } from "../format";

function Machines({
  title,
  rows,
  empty,
  sign = 1,
}: {
  title: string;
  rows: Schema<"WhatIfMachines">[];
  empty?: string;
  /** -1 for machines that leave the fleet. */
  sign?: number;
}): VNode | null {
  if (rows.length === 0 && !empty) return null;
  return (
    <Card title={title}>
      <Table
        {...{ label: title, rows, empty }}
        columns={[
          ["Cluster", (row) => <Name of="cluster" id={row.cluster} />],
          ["Type", (row) => `${row.instanceType} (${[row.capacityType, row.provider].filter(Boolean).join(", ")})`],
          ["Zone", (row) => row.zone],
          ["Machines", (row) => signed(sign * row.machines), "number"],
          ["List price", (row) => signed(sign * row.dollarsPerHour || 0, perHour), "number"],
        ]}
      />
    </Card>
  );
}

function Demand({ title, rows }: { title: string; rows: Schema<"WhatIfDemand">[] }): VNode | null {
  if (rows.length === 0) return null;
  return (
    <Card title={title}>
      <Table
        {...{ label: title, rows, empty: "" }}
        columns={[
          ["Cluster", (row) => <Name of="cluster" id={row.cluster} />],
          ["Priority", (row) => count(row.priority), "number"],
          ["Missing", (row) => <Resources of={row.missing} />],
          ["Pods", (row) => count(row.pods), "number"],
          ["Why", (row) => sentence(row.reason), "prose"],
        ]}
      />
    </Card>
  );
}

export function Prediction({ shard, asOf, prediction }: Schema<"WhatIf">): VNode {
  const { without, with: changed } = prediction;
  const tile = (label: string, field: "bought" | "preempted" | "unmetNeeds", isHarm: boolean): VNode => {
    const more = changed[field] - without[field];
    return (
      <Tile
        label={label}
        value={signed(more)}
        tone={isHarm && more > 0 ? "warn" : undefined}
        note={`${count(changed[field])} with the changes, ${count(without[field])} without`}
      />
    );
  };
  return (
    <>
      <Tiles>
        <Tile
          label="Change in run rate"
          value={signed(prediction.dollarsPerHourChange, perHour)}
          note={`${perHour(changed.dollarsPerHour)} with the changes, ${perHour(without.dollarsPerHour)} without; commitments are counted`}
        />
        {tile("Machines bought", "bought", false)}
        {tile("Machines preempted", "preempted", true)}
        {tile("Pod groups without machines", "unmetNeeds", true)}
      </Tiles>
      <Demand title="Demand left unmet" rows={prediction.unmet} />
      {prediction.preempted.length > 0 && (
        <Card title="Who is preempted">
          <Table
            label="Preemptions"
            rows={prediction.preempted}
            empty=""
            columns={[
              ["Cluster", (row) => <Name of="cluster" id={row.cluster} />],
              ["Its priority", (row) => count(row.priority), "number"],
              ["Machines", (row) => count(row.machines), "number"],
              ["For cluster", (row) => <Name of="cluster" id={row.byCluster} />],
              ["At priority", (row) => count(row.byPriority), "number"],
            ]}
          />
        </Card>
      )}
      <Machines title="Lost" rows={prediction.lost} sign={-1} />
      <Machines title="Bought" rows={prediction.bought} />
      <Machines title="Given back" rows={prediction.released} sign={-1} />
      <Demand title="Demand that is unmet only without the changes" rows={prediction.met} />
      <Machines title="The fleet at rest" rows={prediction.fleet} empty="It is the same as without the changes." />
      <Card title="Assumptions">
        <Text>
          <p>
            Shard {shard} as of <Clock of={asOf} />. Every machine comes and joins as asked, and other shards lend
            nothing.
          </p>
          {prediction.notes.map((note) => (
            <p key={note}>{sentence(note)}.</p>
          ))}
        </Text>
      </Card>
    </>
  );
}
