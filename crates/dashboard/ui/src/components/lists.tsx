// The tables of Needs, actions and clusters, which several screens show.

import type { ComponentChildren, VNode } from "preact";
import type { Schema } from "../api";
import { count, counted, dollars, duration, parseQuantity, percent, price, resources, sentence } from "../format";
import { href } from "../router";
import { isImplied, label } from "../terms";
import { Facts, Meter } from "./layout";
import { PolicySummary } from "./policy";
import { Table, type Column } from "./table";
import { Age, Clock, Name, Resources, Status, Unknown } from "./values";

interface Props<Row> {
  rows: Row[];
  empty: ComponentChildren;
}

/** The share of a resource that the Need has machines for. */
export function coverage(need: Schema<"Need">, resource: string): number {
  const wanted = parseQuantity(need.aggregateResources[resource] ?? "0");
  return wanted > 0 ? Math.max(0, 1 - parseQuantity(need.residualDeficit[resource] ?? "0") / wanted) : 1;
}

function Coverage({ need }: { need: Schema<"Need"> }): VNode {
  const lacking = Object.keys(need.residualDeficit);
  if (need.status === "unmet" && lacking.length === 0)
    return <Unknown why="Its pods are blocked for another reason than resources" />;
  const share = Math.min(1, ...lacking.map((resource) => coverage(need, resource)));
  return (
    <>
      <Meter fraction={share} tone={share < 1 ? "warn" : "good"} /> {percent(share)}
    </>
  );
}

export function NeedTable({ rows, empty }: Props<Schema<"Need">>): VNode {
  return (
    <Table
      {...{ rows, empty, label: "Needs" }}
      id={(need) => `${need.shard} ${need.clusterId} ${need.key}`}
      columns={[
        [
          "Need",
          (need) => (
            <>
              <a href={href("need", { shard: need.shard, cluster: need.clusterId, key: need.key })}>
                <Resources of={need.aggregateResources} none="no requests" />
              </a>
              <p class="muted small">
                {[...need.requirements.filter((term) => !isImplied(term)).map(({ text }) => text), need.group]
                  .filter(Boolean)
                  .join("; ")}
              </p>
            </>
          ),
          "prose",
        ],
        ["Status", (need) => <Status of={need.status} />],
        ["Cluster", (need) => <Name of="cluster" id={need.clusterId} />],
        ["Priority", (need) => count(need.priority), "number"],
        ["Covered", (need) => <Coverage need={need} />],
        ["Pending pods", (need) => count(need.pendingPods), "number"],
        ["Age", (need) => <Age of={need.firstSeen} />, "number"],
        ["Why", (need) => (need.status === "satisfied" ? "" : sentence(need.cause)), "prose"],
      ]}
    />
  );
}

const DETAILS = new Map([
  ["not_found", "the provider does not know this machine"],
  ["unimplemented", "the provider does not support this operation"],
]);

function summary(action: Schema<"Action">): string {
  if (action.kind === "Policy")
    return action.outcome === "success"
      ? "the policy file was read, and is in force"
      : "the policy file is invalid; the last valid one stays in force";
  if (action.outcome !== "success" && action.detail) return DETAILS.get(action.detail) ?? action.detail;
  if (!action.need || action.kind === "Preempt") return action.why ?? "";
  const size = resources(action.shape);
  const purpose =
    action.purpose ?? `pods${size && ` of up to ${size}`} at priority ${count(action.priority)} need a node`;
  return action.why ? `${purpose}; ${action.why}` : purpose;
}

export function OfferTable({ action }: { action: Schema<"Action"> }): VNode {
  return (
    <Table
      label="Machines considered"
      rows={[...(action.chosen ? [action.chosen] : []), ...action.alternatives]}
      empty="The machine was gone when this was recorded."
      columns={[
        ["Choice", (offer) => (offer === action.chosen ? <b>chosen</b> : "runner-up")],
        ["Type", (offer) => `${offer.instanceType} (${offer.capacityType})`],
        ["Zone", (offer) => offer.zone],
        ["Machine", (offer) => (offer.state === "Speculative" ? "new" : label(offer.state).toLowerCase())],
        ["List price", (offer) => price(offer.pricePerHour), "number"],
        ["With interruption risk", (offer) => price(offer.effectiveCost), "number"],
      ]}
    />
  );
}

function ActionDetails({ action }: { action: Schema<"Action"> }): VNode {
  const { need, priority, victimPriority } = action;
  const isDrain = action.kind === "Preempt" || action.kind === "Reclaim";
  const gap = priority == null || victimPriority == null ? null : priority - victimPriority;
  return (
    <>
      <Facts
        of={{
          [action.kind === "Preempt" ? "Preemptor" : "For"]: need && (
            <a href={href("need", { shard: action.shard, ...need })}>
              pods of {need.cluster} at priority {count(priority)}
            </a>
          ),
          "Largest pod": need && <Resources of={action.shape} />,
          Victim:
            action.kind === "Preempt" && `${action.cluster ?? "another cluster"} at priority ${count(victimPriority)}`,
          "Score terms":
            action.kind === "Preempt" &&
            `priority gap ${count(gap)}, interruption penalty ${dollars(action.victimInterruptionPenalty)}, reclamation penalty ` +
              `${dollars(action.victimReclamationPenalty)}. The widest gap and the lowest penalties go first.`,
          Why: action.outcome !== "success" && action.why && sentence(action.why),
          Grace: isDrain && duration(action.graceSeconds),
          Took: action.durationMs != null && duration(action.durationMs / 1000),
          Detail: action.detail,
          Shard: <Name of="shard" id={action.shard} />,
        }}
      />
      {action.kind !== "Policy" && <OfferTable action={action} />}
    </>
  );
}

export function ActionTable({ rows, empty }: Props<Schema<"Action">>): VNode {
  return (
    <Table
      {...{ rows, empty, label: "Actions" }}
      id={(action) => action.id}
      details={(action) => <ActionDetails action={action} />}
      columns={[
        ["Time", (action) => <Clock of={action.time} />],
        ["Action", (action) => <b>{action.kind}</b>],
        ["Outcome", (action) => <Status of={action.outcome} />],
        [
          "Machine",
          ({ machine, node }) => (
            <>
              <Name of="machine" id={machine} />
              {node && node !== machine && <p class="muted small name below">Node {node}</p>}
            </>
          ),
        ],
        ["Cluster", (action) => <Name of="cluster" id={action.cluster} />],
        ["List price", (action) => price(action.chosen?.pricePerHour), "number"],
        ["Why", (action) => sentence(summary(action)), "prose"],
      ]}
    />
  );
}

export function ClusterTable({ rows, empty }: Props<Schema<"Session">>): VNode {
  const policy: Column<Schema<"Session">> = [
    "Fleet policy",
    (session) => session.policy && <PolicySummary of={session.policy} />,
    "prose",
  ];
  return (
    <Table
      {...{ rows, empty, label: "Clusters" }}
      id={(session) => `${session.shard} ${session.cluster}`}
      columns={[
        ["Cluster", (session) => <Name of="cluster" id={session.cluster} />],
        ["Operator", (session) => <Connection session={session} />],
        ["Demand", (session) => demand(session), "prose"],
        ["Last report", (session) => <Age of={session.rollupAt} suffix=" ago" />, "number"],
        ["Nodes", (session) => count(session.configuredMachines), "number"],
        ["Pending pods", (session) => count(session.pendingPods), "number"],
        ...(rows.some((session) => session.policy) ? [policy] : []),
      ]}
    />
  );
}

export function Connection({ session }: { session: Schema<"Session"> }): VNode {
  return (
    <>
      <Status of={session.connected ? "connected" : "disconnected"} />
      {session.since && (
        <>
          {" "}
          for <Age of={session.since} />
        </>
      )}
    </>
  );
}

/** Whether the shard believes a cluster's demand. */
export function demand(session: Schema<"Session">): string {
  if (session.unreportedPods > 0) return `${counted(session.unreportedPods, "Pending pod")} that nothing reports`;
  if (session.heldRollups > 0)
    return `a sudden drop awaits confirmation (${session.heldRollups} of ${session.heldRollupsLimit}); the earlier demand stays in force`;
  if (!session.reported) return "unknown; no node is removed";
  return session.connected ? "reported" : "as last reported";
}
