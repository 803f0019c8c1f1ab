// Which machines do pods lack, and who holds them?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Card, Columns, Empty, Page } from "../components/layout";
import { Loaded } from "../components/loaded";
import { Table } from "../components/table";
import { Name, Resources } from "../components/values";
import { count, counted, perHour, resources, sentence } from "../format";
import { href } from "../router";

function Shape({ shape }: { shape: Schema<"ContestedShape"> }): VNode | null {
  const { needs, holders, priorities, instanceType, machinesToAdd } = shape;
  const [first] = needs;
  if (!first) return null;
  const title = `Pods of ${resources(first.minUnit) || "any size"}`;
  const served = priorities.flatMap(({ value }) => (value ? Number(value) : [])).filter(Number.isFinite);
  return (
    <>
      <div class="section-head">
        <h2>{title}</h2>
        <p class="muted">
          {first.requirements.map(({ text }) => `${text}. `)}
          {machinesToAdd != null &&
            `Add at least ${counted(machinesToAdd, "machine")} like ${instanceType} to serve them all.`}
        </p>
      </div>
      <Columns>
        <Card title="Who lacks them">
          <Table
            label={`Who lacks machines for: ${title}, in ${first.clusterId}, ${first.key}`}
            rows={needs}
            empty=""
            columns={[
              [
                "Cluster",
                ({ shard, clusterId, key }) => (
                  <a class="name" href={href("need", { shard, cluster: clusterId, key })}>
                    {clusterId}
                  </a>
                ),
              ],
              ["Priority", ({ priority }) => count(priority), "number"],
              ["Lacks", ({ residualDeficit }) => <Resources of={residualDeficit} />],
              ["Why", ({ cause }) => sentence(cause), "prose"],
            ]}
          />
        </Card>
        <Card
          title="Who holds them"
          aside={served.length > 0 && `for priorities of ${count(Math.min(...served))} and above`}
        >
          <Table
            label={`Who holds machines for: ${title}, in ${first.clusterId}, ${first.key}`}
            rows={holders}
            empty="No cluster holds a machine that would fit."
            columns={[
              ["Cluster", ({ value }) => (value ? <Name of="cluster" id={value} /> : "others")],
              ["Machines", (row) => count(row.count), "number"],
              ["Cost", (row) => perHour(row.dollarsPerHour), "number"],
            ]}
          />
        </Card>
      </Columns>
    </>
  );
}

export function Contention(): VNode {
  return (
    <Page title="Contention" question="Which machines do pods lack, and who holds them?">
      <Loaded reading={useApi("/contention")}>
        {({ shapes, hasMore }) => (
          <>
            {shapes.length === 0 && <Empty>No pods lack machines.</Empty>}
            {shapes.map((shape, at) => (
              <Shape key={at} shape={shape} />
            ))}
            {hasMore && (
              <p class="muted">
                These have the highest priorities. <a href="needs?status=unmet">All unmet Needs</a>
              </p>
            )}
          </>
        )}
      </Loaded>
    </Page>
  );
}
