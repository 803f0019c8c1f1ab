// Is the control plane healthy?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Card, Columns, Meter, Notice, Page, Tile, Tiles } from "../components/layout";
import { Loaded } from "../components/loaded";
import { Table } from "../components/table";
import { Age, Clock, Name, Resources, Status, Unknown } from "../components/values";
import { count, duration, sentence } from "../format";

type State = Schema<"Coordinator">;

const age = (ms: number): string => duration(Math.round(ms / 1000));

function Members({ replicas, shards }: State): VNode {
  return (
    <>
      <Card title="Replicas">
        <Table
          label="Replicas"
          rows={replicas}
          empty="The leader has not listed them."
          columns={[
            ["Replica", (replica) => replica.name],
            [
              "Role",
              ({ leader, reachable, voter }) => (
                <Status of={leader ? "leader" : !reachable ? "unreachable" : voter ? "follower" : "learner"} />
              ),
            ],
            ["Address", (replica) => replica.address],
            ["Log index", (replica) => count(replica.matchedIndex), "number"],
          ]}
        />
      </Card>
      <Card title="Registered shards">
        <Table
          label="Registered shards"
          rows={shards}
          empty="No shard has reported. Start shards with --coordinator-addr."
          columns={[
            ["Shard", (shard) => <Name of="shard" id={shard.id} />],
            ["Liveness", (shard) => <Status of={shard.liveness} />],
            ["Last report", (shard) => <Age of={shard.reportedAt} suffix=" ago" />, "number"],
            [
              "Assignment",
              ({ upToDate }) =>
                upToDate == null ? (
                  <Unknown why="It has not reported to this leader" />
                ) : upToDate ? (
                  "applied"
                ) : (
                  "pending"
                ),
            ],
            ["Domains", (shard) => (shard.domains == null ? "all" : count(shard.domains)), "number"],
            ["Clusters", (shard) => count(shard.clusters), "number"],
            ["Machines", (shard) => count(shard.machines), "number"],
            ["Free", (shard) => count(shard.freeMachines), "number"],
          ]}
        />
      </Card>
    </>
  );
}

function Capacity({ quotas, transfers, shortfalls, waitingDomains }: State): VNode {
  return (
    <>
      <Columns>
        <Card title="Quotas">
          <Table
            label="Quotas"
            rows={quotas}
            empty="No quota is set, so shards may buy whatever their provider offers."
            columns={[
              ["Provider", (quota) => `${quota.provider} ${quota.region}`],
              ["Shard", (quota) => <Name of="shard" id={quota.shard} />],
              [
                "Used",
                ({ used, limit }) => (
                  <>
                    <Meter fraction={(used ?? 0) / limit} /> {count(used)} of {count(limit)}
                  </>
                ),
              ],
              ["Incoming", (quota) => count(quota.incoming), "number"],
            ]}
          />
        </Card>
        <Card title="Loans of machines">
          <Table
            label="Loans"
            rows={transfers}
            empty="No shard has lent a machine."
            columns={[
              ["From", (loan) => <Name of="shard" id={loan.from} />],
              ["To", (loan) => <Name of="shard" id={loan.to} />],
              ["State", (loan) => <span title={loan.id}>{loan.state}</span>],
              ["Machines", (loan) => count(loan.machines), "number"],
              ["Age", (loan) => age(loan.ageMs), "number"],
            ]}
          />
        </Card>
      </Columns>
      <Card title="Demand that shards cannot meet">
        <Table
          label="Pod groups short of machines"
          rows={shortfalls}
          empty="No shard has reported a shortfall."
          columns={[
            ["Shard", (row) => <Name of="shard" id={row.shard} />],
            ["Priority", (row) => count(row.priority), "number"],
            ["Missing", (row) => <Resources of={row.deficit} />],
            ["Age", (row) => age(row.ageMs), "number"],
            ["What the rebalancer did", (row) => sentence(row.explanation), "prose"],
          ]}
        />
      </Card>
      {waitingDomains.length > 0 && (
        <Card title="Domains that are being handed over">
          <Table
            label="Domains"
            rows={waitingDomains}
            empty=""
            columns={[
              ["Domain", (row) => `${row.key}=${row.value}`],
              ["To", (row) => <Name of="shard" id={row.shard} />],
              ["Waits because", (row) => row.reason, "prose"],
            ]}
          />
        </Card>
      )}
    </>
  );
}

function Report(): VNode {
  const coordinator = useApi("/coordinator");
  const failing = coordinator.data?.meta.sources.find((source) => source.error);
  return (
    <>
      {failing && (
        <Notice tone="bad">
          <h2>
            Unreachable since <Clock of={failing.failingSince} />
          </h2>
          <p>{sentence(failing.error ?? "")}</p>
          <p>
            Shards keep binding and reclaiming machines, and the other screens keep working. Capacity does not move
            between shards.
          </p>
        </Notice>
      )}
      <Loaded reading={coordinator}>
        {({ status, ...state }) => (
          <>
            {Boolean(status?.shardsAwaitingAcceptance) && (
              <Notice tone="warn">
                After a restore, shards get no assignments until you run <code>bigfleet ctl accept-assignments</code>.
              </Notice>
            )}
            <Tiles>
              <Tile label="Leader" value={status?.leader ?? count(null)} note={status && `version ${status.version}`} />
              <Tile label="Raft term" value={count(status?.raftTerm)} />
              <Tile
                label="Applied index"
                value={count(status?.appliedIndex)}
                note={
                  status &&
                  (status.snapshotIndex > 0 ? `snapshot at ${count(status.snapshotIndex)}` : "no snapshot yet")
                }
              />
              <Tile label="Assigned domains" link="topology" value={count(status?.domains)} />
            </Tiles>
            <Members status={status} {...state} />
            <Capacity status={status} {...state} />
          </>
        )}
      </Loaded>
    </>
  );
}

export function Coordinator(): VNode {
  return (
    <Page title="Coordinator" question="Is the control plane healthy, and is capacity moving between shards?">
      <Loaded reading={useApi("/config")}>
        {({ coordinatorWired }) =>
          coordinatorWired ? (
            <Report />
          ) : (
            <Notice tone="info">
              No coordinator is configured. One shard needs none; for several, start the dashboard with{" "}
              <code>--coordinator-addr</code>.
            </Notice>
          )
        }
      </Loaded>
    </Page>
  );
}
