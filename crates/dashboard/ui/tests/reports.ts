// Workload reports as an operator sends them, and cost histories as a shard stores them.

import { mkdirSync, writeFileSync } from "node:fs";
import { api, eventually } from "./fixtures";
import { offer, pods, type Lab } from "./processes";

export const OFFERS = [offer("m7.large", 80, 0.4), offer("r7.large", 4, 0.53)];
export const TOO_LARGE = "The pod requests cpu 12, and no machine holds that. Lower the requests.";
export const KEPT = "PodDisruptionBudget payments/ledger allows no disruption";

const NAMESPACES = ["payments", "search", "storefront", "analytics"];
const NAMES = ["api", "worker", "ledger", "gateway", "cache"];

/** FNV-1a. */
function hash(name: string): number {
  return [...Buffer.from(name)].reduce((hash, byte) => Math.imul(hash ^ byte, 0x01000193) >>> 0, 0x811c9dc5);
}

/** The namespace and name of a cluster's workload with this number. */
export function named(number: number): [string, string] {
  const round = Math.floor(number / 20);
  return [NAMESPACES[number % 4], NAMES[number % 5] + (round > 0 ? `-${round}` : "")];
}

interface Shape {
  workloads: number;
  nodes: number;
  /** Appended to every name. */
  suffix?: string;
}

/**
 * Connects a cluster whose workloads have two bound pods each, `NAME-a` and `NAME-b`, and use 70 % of its nodes. The
 * first also has the pending pod `NAME-big`, which fits nowhere, and the second one that waits for the last machine.
 */
export async function cluster(lab: Lab, fleet: { url: string; shard: string }, id: string, shape: Shape) {
  const { workloads, nodes, suffix = "" } = shape;
  const needs = [
    pods(nodes, { cpu: 8 }, 100, {
      requirements: [{ key: "node.kubernetes.io/instance-type", operator: "OPERATOR_EXISTS" }],
    }),
  ];
  const operator = lab.operator(fleet.shard, id).wants(...needs);
  const path = `/machines?state=Configured&cluster=${encodeURIComponent(id)}`;
  await eventually(fleet.url, path, ({ machines }) => machines?.length).toBe(nodes);
  const machines: string[] = (await api(fleet.url, path)).machines.map((machine: any) => machine.id);
  const byNamespace = new Map<string, any[]>();
  for (let number = 0; number < workloads; number++) {
    const [namespace, name] = named(number).map((part) => part + suffix);
    const pending = [
      { state: "PENDING_STATE_NO_MACHINE", message: 0, podHashes: [hash(`${name}-big`)] },
      { state: "PENDING_STATE_MACHINE_COMING", message: 1, machineIds: [machines.at(-1)] },
    ].slice(number, number + 1);
    byNamespace.set(namespace, byNamespace.get(namespace) ?? []);
    byNamespace.get(namespace)?.push({
      ...{ name, kind: name.startsWith("ledger") ? "StatefulSet" : "", boundPods: 2, cpuMillis: 1500, memoryMib: 3072 },
      dollarsPerHour: ((nodes * 0.4 * 0.7) / workloads) * (0.05 + (19 - (number % 20)) / 10),
      pending: pending.map((group) => ({ ...group, count: 1 })),
      podHashes: [hash(`${name}-a`), hash(`${name}-b`)],
      podNodes: [1 + (number % nodes), 1 + ((number + 1) % nodes)],
    });
  }
  const byName = (a: any, b: any) => (a.name < b.name ? -1 : 1);
  const workloadReport = {
    namespaces: [...byNamespace].map(([name, workloads]) => ({ name, workloads: workloads.sort(byName) })).sort(byName),
    nodes: machines.map((machineId, at) => ({
      ...{ machineId, name: `ip-10-0-0-${at}${suffix}`, pods: Math.ceil((workloads * 2) / nodes) },
      ...{ requestedCpuMillis: 7200 - (at % 4) * 1600, allocatableCpuMillis: 8000 },
      ...{ requestedMemoryMib: 16384 + (at % 3) * 4096, allocatableMemoryMib: 32768 },
    })),
    messages: [TOO_LARGE + suffix, "A machine (m7.large, zone-b) is joining the cluster for this pod."],
  };
  const nodeReport = {
    nodes: machines.map((machineId) => ({ machineId, use: "USE_BUSY", reason: KEPT + suffix, priority: 100 })),
  };
  operator.reports({ needs, placement: true, nodeReport, workloadReport });
  await eventually(fleet.url, `/workloads?cluster=${encodeURIComponent(id)}`, ({ total }) => total).toBe(workloads);
  return { operator, machines };
}

export function date(daysAgo: number): string {
  return new Date(Date.now() - daysAgo * 86_400_000).toISOString().slice(0, 10);
}

/** Stores 29 past days for a shard that has yet to start; it was down for half of the tenth. Gives their dollars. */
export function seedHistory(folder: string, cluster: string, workloads: number, dollarsADay: number): number {
  const days = Array.from({ length: 29 }, (_, at) => at + 1);
  const share = (ago: number) => (ago === 10 ? 0.5 : 1);
  let total = 0;
  const spend = (weight: number, phase: number) => {
    const on = (ago: number) => dollarsADay * weight * share(ago) * (1.2 - ago / 60 + Math.sin(ago + phase) / 8);
    total += days.reduce((sum, ago) => sum + on(ago), 0);
    return Object.fromEntries(days.map((ago) => [date(ago), on(ago)]));
  };
  const series = Array.from({ length: workloads }, (_, number) => {
    const [namespace, name] = named(number);
    const dollars = spend((0.7 / workloads) * (0.05 + (19 - (number % 20)) / 10), number / 10);
    return {
      category: "pods",
      cluster,
      namespace,
      kind: name.startsWith("ledger") ? "StatefulSet" : "Deployment",
      name,
      dollars,
    };
  });
  const apart = [
    { category: "unused", cluster, dollars: spend(0.22, 2) },
    { category: "idle", dollars: spend(0.08, 4) },
  ];
  const recorded = Object.fromEntries(days.map((ago) => [date(ago), 86_400 * share(ago)]));
  mkdirSync(folder, { recursive: true });
  writeFileSync(
    `${folder}/cost-history.json`,
    JSON.stringify({ version: 1, recorded_seconds: recorded, series: [...series, ...apart] }),
  );
  return total;
}
