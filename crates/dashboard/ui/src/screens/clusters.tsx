// Is each cluster connected, and is its demand believed?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Choice, CsvLink, Filters, Input } from "../components/filters";
import { Card, Facts, Notice, Page, Tile, Tiles } from "../components/layout";
import { ActionTable, ClusterTable, Connection, demand, NeedTable } from "../components/lists";
import { Loaded } from "../components/loaded";
import { Pager } from "../components/table";
import { Age, Name } from "../components/values";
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
        <Choice label="Session" name="disconnected" options={[["true", "disconnected"]]} />
        <Choice label="Demand" name="held" options={[["true", "held"]]} />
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
  const { cluster, nodes } = session;
  const [needs, cost] = [
    useApi("/needs/query", { cluster, limit: "20" }),
    useApi("/cost/breakdown", { cluster, by: "state" }),
  ];
  const actions = useApi("/actions", { cluster, limit: "10" });
  const unmet =
    needs.data?.total == null ? null : (needs.data.facets.status?.find(({ value }) => value === "unmet")?.count ?? 0);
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
      <Tiles>
        <Tile
          label="Unmet Needs"
          link={href("needs", { cluster, status: "unmet" })}
          value={count(unmet)}
          tone={unmet ? "warn" : undefined}
          note={`of ${count(session.rows)}`}
        />
        <Tile
          label="Pending pods"
          value={count(session.pendingPods)}
          note={session.pendingPods == null && "it sends only totals"}
        />
        <Tile
          label="Machines"
          link={href("machines", { cluster })}
          value={count(session.configuredMachines)}
          note="Configured"
        />
        <Tile label="Run rate" value={perHour(cost.data?.total?.dollarsPerHour)} note="at declared prices" />
      </Tiles>
      <Card title="Session">
        <Facts
          of={{
            Operator: <Connection session={session} />,
            Demand: demand(session),
            "Last roll-up": <Age of={session.rollupAt} suffix=" ago" />,
            Nodes:
              nodes &&
              (Object.entries(nodes)
                .map(([use, nodes]) => `${count(nodes)} ${use}`)
                .join(", ") ||
                "none"),
            "Unread frames": count(session.outboxFrames),
            Shard: <Name of="shard" id={session.shard} />,
          }}
        />
      </Card>
      <Card
        title={session.connected ? "Needs" : "Needs, as last reported"}
        aside={<a href={href("needs", { cluster })}>All its Needs</a>}
      >
        <Loaded reading={needs}>
          {({ needs }) => (
            <NeedTable rows={needs} empty={session.reported ? "It asks for nothing." : "Its demand is unknown."} />
          )}
        </Loaded>
      </Card>
      <Card title="Latest actions" aside={<a href={href("actions", { cluster })}>All its actions</a>}>
        <Loaded reading={actions}>
          {({ actions }) => <ActionTable rows={actions} empty="No action for it since the shard started." />}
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
