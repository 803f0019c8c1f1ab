// One text, looked up everywhere.

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Card, Empty, NoRows, Page } from "../components/layout";
import { ActionTable, ClusterTable, NeedTable } from "../components/lists";
import { Loaded } from "../components/loaded";
import { MachineTable } from "../components/machines";
import { Table } from "../components/table";
import { Name, Status } from "../components/values";
import { Notes, workloadLink, WorkloadTable } from "../components/workloads";
import { sentence } from "../format";
import { href, useParams } from "../router";

function Whereabouts({ workload: { pod, pending } }: { workload: Schema<"Workload"> }): VNode {
  const waiting = pending[pod?.pending ?? -1];
  if (waiting)
    return (
      <>
        <Status of={waiting.state} /> {sentence(waiting.message)}
      </>
    );
  if (pod?.machine)
    return (
      <>
        On Node <a href={href("machine", { id: pod.machine })}>{pod.node ?? pod.machine}</a>
      </>
    );
  return (
    <>{pod?.exact ? "On a node that BigFleet does not manage" : "Unknown: only the beginning of its name matches"}</>
  );
}

function Results({ q, found }: { q: string; found: Schema<"Found"> }): VNode {
  const { pods, namespaces, workloads, clusters, machines, needs, actions } = found;
  const all = (screen: string): VNode => <a href={href(screen, { q })}>All matching {screen}</a>;
  const [namespace, name] = q.includes("/") ? q.split("/") : ["", q];
  return (
    <>
      <Notes of={found.notes} />
      {pods.length > 0 && (
        <Card title="Pods">
          <Table
            label="Pods"
            rows={pods}
            empty=""
            columns={[
              ["Pod", () => <span class="name">{name}</span>],
              [
                "Workload",
                (row) => (
                  <a class="name" href={workloadLink(row)}>
                    {row.namespace}/{row.name}
                  </a>
                ),
              ],
              ["Cluster", (row) => <Name of="cluster" id={row.cluster} />],
              ["Status", (row) => <Whereabouts workload={row} />, "prose"],
            ]}
          />
        </Card>
      )}
      {namespaces.length > 0 && (
        <Card title="Namespaces">
          <Table
            label="Namespaces"
            rows={namespaces}
            empty=""
            columns={[
              [
                "Namespace",
                ({ cluster, name }) => (
                  <a class="name" href={href("workloads", { cluster, namespace: name })}>
                    {name}
                  </a>
                ),
              ],
              ["Cluster", (row) => <Name of="cluster" id={row.cluster} />],
              [
                "Cost",
                ({ cluster, name }) => (
                  <a href={href("cost", { by: "workload", cluster, namespace: name })}>Last 30 days</a>
                ),
              ],
            ]}
          />
        </Card>
      )}
      {clusters.length > 0 && (
        <Card title="Clusters" aside={all("clusters")}>
          <ClusterTable rows={clusters} empty="" />
        </Card>
      )}
      {workloads.length > 0 && (
        <Card title="Workloads" aside={<a href={href("workloads", { namespace, q: name })}>All matching workloads</a>}>
          <WorkloadTable rows={workloads} empty="" />
        </Card>
      )}
      {machines.length > 0 && (
        <Card title="Machines and nodes" aside={all("machines")}>
          <MachineTable rows={machines} empty="" />
        </Card>
      )}
      {needs.length > 0 && (
        <Card title="Needs: pods summed by priority and requirements" aside={all("needs")}>
          <NeedTable rows={needs} empty="" />
        </Card>
      )}
      {actions.length > 0 && (
        <Card title="Actions" aside={all("actions")}>
          <ActionTable rows={actions} empty="" />
        </Card>
      )}
      {[pods, workloads, clusters, machines, needs, actions].flat().length === 0 && (
        <NoRows>Nothing matches. A pod is found only by its whole name.</NoRows>
      )}
    </>
  );
}

function Query({ q }: { q: string }): VNode {
  return <Loaded reading={useApi("/search", { q })}>{(found) => <Results q={q} found={found} />}</Loaded>;
}

export function Search(): VNode {
  const { q } = useParams("q");
  return (
    <Page title={q ? `Search for “${q}”` : "Search"} question="The first ten of each kind.">
      {q ? <Query q={q} /> : <Empty>Type the name of a namespace, workload, pod, node, machine or cluster.</Empty>}
    </Page>
  );
}
