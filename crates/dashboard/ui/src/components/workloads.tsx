// The table of workloads, which several screens show.

import type { ComponentChildren, VNode } from "preact";
import { useApi, type Schema } from "../api";
import { count, price, sentence } from "../format";
import { href } from "../router";
import { Notice } from "./layout";
import { Loaded } from "./loaded";
import { Table } from "./table";
import { Name, Status } from "./values";

type Workload = Schema<"Workload">;

export function workloadLink({ cluster, namespace, kind, name }: Workload): string {
  return href("workload", { cluster, namespace, kind, name });
}

/** A workload's share of its machines is an estimate, so more digits would mislead. */
export function share(dollarsPerHour: number): string {
  return price(Number(dollarsPerHour.toFixed(dollarsPerHour < 0.01 ? 4 : 2)));
}

function Waiting({ workload: { pending, connected } }: { workload: Workload }): VNode | null {
  const [first] = pending;
  if (!connected) return <span class="muted">Its cluster is disconnected; this may be out of date</span>;
  if (!first) return null;
  return (
    <div class="one-line">
      {[...new Set(pending.map(({ state }) => state))].map((state) => (
        <Status key={state} of={state} />
      ))}
      <span class="muted" title={first.message}>
        {sentence(first.message)}
      </span>
    </div>
  );
}

export function WorkloadTable({ rows, empty }: { rows: Workload[]; empty: ComponentChildren }): VNode {
  return (
    <Table
      {...{ rows, empty, label: "Workloads" }}
      id={(row) => workloadLink(row)}
      columns={[
        [
          "Workload",
          (row) => (
            <>
              <a class="name" href={workloadLink(row)} title={row.name}>
                {row.name}
              </a>{" "}
              <span class="muted small name optional">{row.kind}</span>
            </>
          ),
        ],
        [
          "Namespace",
          ({ cluster, namespace }) => (
            <a class="name" href={href("workloads", { cluster, namespace })}>
              {namespace}
            </a>
          ),
        ],
        ["Cluster", (row) => <Name of="cluster" id={row.cluster} />],
        ["Pods on nodes", (row) => `${count(row.boundPods)}/${count(row.boundPods + row.pendingPods)}`, "number"],
        ["Cost", (row) => share(row.dollarsPerHour), "number"],
        ["Pending pods", (row) => <Waiting workload={row} />, "rest"],
      ]}
    />
  );
}

/** Why some workloads are not known by name. */
export function Notes({ of }: { of: string[] }): VNode | null {
  if (of.length === 0) return null;
  return (
    <Notice tone="info">
      <b>Some workloads are not shown by name.</b>
      {of.slice(0, 3).map((note) => (
        <p key={note}>{sentence(note)}.</p>
      ))}
      {of.length > 3 && <p>Each cluster's page says whether this applies to it.</p>}
    </Notice>
  );
}

export function WorkloadsOn({ machine: { id, shard, cluster } }: { machine: Schema<"Machine"> }): VNode {
  return (
    <Loaded reading={useApi("/workloads", { shard, cluster, machine: id })}>
      {({ workloads, notes }) => (
        <>
          <Notes of={notes} />
          <WorkloadTable rows={workloads} empty="No workload is known to have a pod on it." />
        </>
      )}
    </Loaded>
  );
}
