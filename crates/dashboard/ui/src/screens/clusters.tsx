// Is each cluster connected, and is its demand believed?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Choice, CsvLink, Filters, Input } from "../components/filters";
import { Card, Facts, Notice, Page, Tile, Tiles } from "../components/layout";
import { ActionTable, ClusterTable, Connection, demand, NeedTable } from "../components/lists";
import { Loaded } from "../components/loaded";
import { NodeTable } from "../components/machines";
import { ClusterPolicy } from "../components/policy";
import { Pager } from "../components/table";
import { Age, Name } from "../components/values";
import { Notes, WorkloadTable } from "../components/workloads";
import { count, counted, perHour } from "../format";
import { href, useParams } from "../router";

export function Clusters(): VNode {
  const params = useParams("shard", "q", "disconnected", "held", "page");
  const sessions = useApi("/sessions", params);
  const none = "No operator has connected. Start one in each cluster with --shard-addr.";
  return (
    <Page
      title="Clusters"
      question="Is each cluster connected, and is its demand believed?"
      tools={<CsvLink view="sessions" params={params} />}
    >
      <Filters>
        <Input label="Contains" name="q" />
        <Choice label="Operator" name="disconnected" options={[["true", "disconnected"]]} />
        <Choice label="Demand" name="held" options={[["true", "a sudden drop awaits confirmation"]]} />
      </Filters>
      <Card title={sessions.data?.total == null ? "Clusters" : counted(sessions.data.total, "cluster")}>
        <Loaded reading={sessions}>
          {({ sessions, nextPage }) => (
            <>
              <ClusterTable
                rows={sessions}
                empty={Object.values(params).some(Boolean) ? "No cluster matches these filters." : none}
              />
              <Pager next={nextPage} />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

function Report({ session }: { session: Schema<"Session"> }): VNode {
  const { cluster, namesNote } = session;
  const nodes = useApi("/machines", { cluster, limit: "50", ...useParams("page") });
  const [workloads, waiting] = [
    useApi("/workloads", { cluster, limit: "1" }),
    useApi("/workloads", { cluster, pending: "true", limit: "10" }),
  ];
  const [needs, cost] = [
    useApi("/needs/query", { cluster, limit: "20" }),
    useApi("/cost/breakdown", { cluster, by: "state" }),
  ];
  const actions = useApi("/actions", { cluster, limit: "10" });
  const hasNames = Boolean(workloads.data?.total);
  return (
    <>
      {!session.connected && (
        <Notice tone="bad">
          <h2>Disconnected</h2>
          <p>Its last demand stays in force, and no machine can join or leave it. Its pods keep running.</p>
          <p>
            <b>What to do:</b> start the cluster's operator, or check its --shard-addr.
          </p>
        </Notice>
      )}
      {session.unreportedPods > 0 && (
        <Notice tone="bad">
          <h2>{counted(session.unreportedPods, "Pending pod")} that nothing reports</h2>
          <p>
            No machine will come for them: the operator runs without --pod-demand, and no pod controller has written
            their CapacityRequests.
          </p>
          <p>
            <b>What to do:</b> run the cluster's operator with --pod-demand, or run the pod controller.
          </p>
        </Notice>
      )}
      <Notes of={namesNote ? [namesNote] : (workloads.data?.notes ?? [])} />
      <Tiles>
        <Tile
          label="Workloads"
          link={href("workloads", { cluster })}
          value={count(namesNote && !hasNames ? null : workloads.data?.total)}
        />
        <Tile
          label="Pending pods"
          link={href("workloads", { cluster, pending: "true" })}
          value={count(hasNames ? workloads.data?.pendingPods : session.pendingPods)}
          note={!hasNames && session.pendingPods == null && "it sends only totals"}
        />
        <Tile
          label="Nodes"
          link={href("machines", { cluster })}
          value={count(session.configuredMachines)}
          note="that BigFleet manages"
        />
        <Tile
          label="Run rate"
          link={href("cost", { by: "namespace", cluster })}
          value={perHour(cost.data?.total?.dollarsPerHour)}
          note="with its share of commitments"
        />
      </Tiles>
      {session.policy && <ClusterPolicy of={session.policy} />}
      {waiting.data && waiting.data.workloads.length > 0 && (
        <Card
          title="Workloads with pending pods"
          aside={<a href={href("workloads", { cluster, pending: "true" })}>All of them</a>}
        >
          <WorkloadTable rows={waiting.data.workloads} empty="" />
        </Card>
      )}
      <Card title="Nodes" aside="open a row to see its workloads">
        <Loaded reading={nodes}>
          {({ machines, nextPage }) => (
            <>
              <NodeTable rows={machines} empty="BigFleet manages no node of this cluster." />
              <Pager next={nextPage} />
            </>
          )}
        </Loaded>
      </Card>
      <Card title="Connection">
        <Facts
          of={{
            Operator: <Connection session={session} />,
            Demand: demand(session),
            "Last report": <Age of={session.rollupAt} suffix=" ago" />,
            "Unread messages": session.outboxFrames > 0 && count(session.outboxFrames),
            "Decided by": (
              <>
                shard <Name of="shard" id={session.shard} />
              </>
            ),
          }}
        />
      </Card>
      {!hasNames && (
        <Card
          title={session.connected ? "Needs" : "Needs, as last reported"}
          aside={<a href={href("needs", { cluster })}>All its Needs: pods summed by priority and requirements</a>}
        >
          <Loaded reading={needs}>
            {({ needs }) => (
              <NeedTable rows={needs} empty={session.reported ? "It asks for nothing." : "Its demand is unknown."} />
            )}
          </Loaded>
        </Card>
      )}
      <Card title="Latest actions" aside={<a href={href("actions", { cluster })}>All its actions</a>}>
        <Loaded reading={actions}>
          {({ actions }) => <ActionTable rows={actions} empty="No action for it since BigFleet last started." />}
        </Loaded>
      </Card>
    </>
  );
}

export function Cluster(): VNode {
  const { id } = useParams("id");
  return (
    <Page title={`Cluster ${id}`} parent={["clusters", "Clusters"]}>
      <Loaded reading={useApi("/clusters/{id}", { id })}>{({ session }) => <Report session={session} />}</Loaded>
    </Page>
  );
}
