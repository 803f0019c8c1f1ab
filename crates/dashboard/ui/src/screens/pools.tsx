// How full is each pool, what does it cost, and is it being renewed?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { CsvLink, Filters, Input } from "../components/filters";
import { Badge, Card, Page } from "../components/layout";
import { Loaded } from "../components/loaded";
import { bounds, Commitments } from "../components/policy";
import { Pager, Table, type Column } from "../components/table";
import { Name, Resources } from "../components/values";
import { count, counted, perHour, sentence } from "../format";
import { href, useParams } from "../router";

type Pool = Schema<"Pool">;

function State({ pool: { connected, problem, pendingPods } }: { pool: Pool }): VNode {
  if (!connected) return <Badge tone="warn">operator not connected</Badge>;
  return (
    <>
      {problem ? <Badge tone="bad">problem</Badge> : <Badge tone="good">Ready</Badge>}
      {problem && <p class="small">{sentence(problem)}</p>}
      {pendingPods > 0 && <p class="muted small">{counted(pendingPods, "pending pod")}</p>}
    </>
  );
}

function rollout({ driftedNodes, leavingNodes }: Pool): string {
  const parts = [
    driftedNodes > 0 && `${count(driftedNodes)} drifted`,
    leavingNodes > 0 && `${count(leavingNodes)} leaving`,
  ];
  return parts.filter(Boolean).join(", ") || "none";
}

const COLUMNS: Column<Pool>[] = [
  [
    "Pool",
    ({ name, cluster }) => (
      <a class="name" href={href("machines", { cluster, pool: name })}>
        {name}
      </a>
    ),
  ],
  ["Cluster", ({ cluster }) => <Name of="cluster" id={cluster} />],
  [
    "Nodes",
    ({ nodes, allocatable }) => (
      <>
        {count(nodes)}
        {nodes > 0 && (
          <p class="muted small">
            <Resources of={allocatable} />
          </p>
        )}
      </>
    ),
  ],
  ["Limits", ({ limits }) => bounds(limits, "limit") ?? <span class="muted">no limit</span>],
  [
    "Cost",
    ({ dollarsPerHour, committedNodes }) => (
      <>
        {perHour(dollarsPerHour)}
        {committedNodes > 0 && <p class="muted small">{counted(committedNodes, "node")} with a commitment</p>}
      </>
    ),
    "number",
  ],
  ["Rollout", rollout],
  ["Status", (pool) => <State pool={pool} />, "prose"],
];

export function Pools(): VNode {
  const params = useParams("cluster", "page");
  const [pools, shards] = [useApi("/pools", params), useApi("/shards")];
  return (
    <Page
      title="Pools"
      question="How full is each pool, what does it cost, and is it being renewed?"
      tools={<CsvLink view="pools" params={params} />}
    >
      <Filters>
        <Input label="Cluster" name="cluster" placeholder="id" />
      </Filters>
      <Card title="CapacityPools" aside="a pool's name leads to its nodes, and to what keeps each">
        <Loaded reading={pools}>
          {({ pools, nextPage }) => (
            <>
              <Table
                label="Pools"
                rows={pools}
                id={({ shard, cluster, name }) => `${shard} ${cluster} ${name}`}
                empty="These clusters report no CapacityPool."
                columns={COLUMNS}
              />
              <Pager next={nextPage} />
            </>
          )}
        </Loaded>
      </Card>
      <Commitments shards={shards.data?.shards ?? []} />
    </Page>
  );
}
