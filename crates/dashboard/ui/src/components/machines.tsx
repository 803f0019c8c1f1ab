// The tables of machines and of a cluster's nodes.

import type { ComponentChildren, VNode } from "preact";
import type { Schema } from "../api";
import { amount, count, price, sentence } from "../format";
import { href } from "../router";
import { label } from "../terms";
import { Meter } from "./layout";
import { Table, type Column } from "./table";
import { Age, Name, Status, Unknown } from "./values";
import { WorkloadsOn } from "./workloads";

type Machine = Schema<"Machine">;

interface Props {
  rows: Machine[];
  empty: ComponentChildren;
}

function Kept({ machine }: { machine: Machine }): VNode {
  return (
    <>
      <b>{sentence(label(machine.why))}</b>
      {machine.until && (
        <>
          {" "}
          for another <Age of={machine.until} />
        </>
      )}
      <p class="muted small">{machine.lastError ?? sentence(machine.cause)}</p>
    </>
  );
}

function Type({ machine }: { machine: Machine }): VNode {
  return (
    <>
      {machine.instanceType}
      <p class="muted small">{[machine.capacityType, machine.zone].filter(Boolean).join(", ")}</p>
    </>
  );
}

/** What the node's pods request of a resource. */
export function Requested({ of, node }: { of: "cpu" | "memory"; node: Machine["node"] }): VNode {
  if (!node) return <Unknown why="Its cluster does not report on this node" />;
  const [used, all] =
    of === "cpu"
      ? [node.requestedCpuCores, node.allocatableCpuCores]
      : [node.requestedMemoryBytes, node.allocatableMemoryBytes];
  const fraction = all > 0 ? used / all : 0;
  return (
    <>
      <Meter fraction={fraction} /> {Math.round(fraction * 100)}%
      <p class="muted small">
        {amount(of, used)} of {amount(of, all)}
      </p>
    </>
  );
}

/** The Node's name, and the machine's id if that differs. */
export function NodeName({ machine: { id, node } }: { machine: Machine }): VNode {
  return (
    <>
      <a class="name" href={href("machine", { id })}>
        {node?.name ?? id}
      </a>
      {node?.name && node.name !== id && <p class="muted small name below">machine {id}</p>}
    </>
  );
}

function details(machine: Machine): VNode {
  return machine.cluster ? <WorkloadsOn machine={machine} /> : <p class="muted">It is in no cluster.</p>;
}

const COST: Column<Machine> = [
  "Cost",
  ({ dollarsPerHour, pricePerHour }) => (
    <>
      {dollarsPerHour != null && price(dollarsPerHour)}
      {price(dollarsPerHour) !== price(pricePerHour) && <p class="muted small">list {price(pricePerHour)}</p>}
    </>
  ),
  "number",
];

export function MachineTable({ rows, empty }: Props): VNode {
  return (
    <Table
      {...{ rows, empty, details, label: "Machines" }}
      id={(machine) => `${machine.shard} ${machine.id}`}
      columns={[
        [
          "Machine",
          ({ id, node }) => (
            <>
              <Name of="machine" id={id} />
              {node?.name && (
                <p class="muted small name below" title={node.name}>
                  Node {node.name}
                </p>
              )}
            </>
          ),
          "subject",
        ],
        ["State", (machine) => <Status of={machine.state} />],
        [
          "Cluster",
          (machine) => (
            <>
              <Name of="cluster" id={machine.cluster} />
              {machine.pool && <p class="muted small">pool {machine.pool}</p>}
            </>
          ),
        ],
        ["Type", (machine) => <Type machine={machine} />],
        COST,
        ["For", (machine) => <Age of={machine.since} />, "number"],
        ["Why it is kept", (machine) => <Kept machine={machine} />, "prose"],
      ]}
    />
  );
}

const POOL: Column<Machine> = [
  "Pool",
  ({ pool, cluster }) => pool && <a href={href("pools", { cluster: cluster ?? "" })}>{pool}</a>,
];
const ALL_PODS: Column<Machine> = ["Pods", ({ node }) => count(node?.pods), "number"];

export function NodeTable({ rows, empty, pods = ALL_PODS }: Props & { pods?: Column<Machine> }): VNode {
  return (
    <Table
      {...{ rows, empty, details, label: "Nodes" }}
      id={(machine) => `${machine.shard} ${machine.id}`}
      columns={[
        ["Node", (machine) => <NodeName machine={machine} />, "subject"],
        ...(rows.some(({ pool }) => pool) ? [POOL] : []),
        ["Type", (machine) => <Type machine={machine} />],
        pods,
        ["CPU requested", ({ node }) => <Requested of="cpu" node={node} />],
        ["Memory requested", ({ node }) => <Requested of="memory" node={node} />],
        COST,
        [
          "What keeps it",
          (machine) => (machine.why === "in-transition" ? <Status of={machine.state} /> : <Kept machine={machine} />),
          "prose",
        ],
      ]}
    />
  );
}
