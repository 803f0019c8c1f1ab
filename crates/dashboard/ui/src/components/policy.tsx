// Use against the limits and floors of the fleet policy.

import type { VNode } from "preact";
import type { Schema } from "../api";
import { count, counted, duration, percent, perHour, sentence } from "../format";
import { Badge, Card, Facts, Meter } from "./layout";
import { Table } from "./table";
import { Age, Name } from "./values";

function Bound({ of, kind }: { of: Schema<"BoundUse">; kind: "limit" | "floor" }): VNode {
  const { measure, used, bound } = of;
  const [label, use, value] =
    measure === "dollarsPerHour"
      ? ["List prices", perHour(used), perHour(bound)]
      : [measure === "machines" ? "Machines" : measure, of.usedText, of.boundText];
  // A limit of 0 that nothing uses forbids something, and is no warning.
  const isReached = kind === "limit" && used >= bound && used > 0;
  const note = isReached ? (used > bound ? "over" : "reached") : kind === "floor" && used < bound && "below";
  return (
    <p class="policy-use">
      <Meter fraction={used / bound} tone={isReached ? "warn" : kind === "floor" ? "neutral" : "info"} /> {label}: {use}
      , {kind} {value} {note && <Badge tone={isReached ? "warn" : "neutral"}>{note}</Badge>}
    </p>
  );
}

export function bounds(all: Schema<"BoundUse">[], kind: "limit" | "floor"): VNode[] | null {
  return all.length > 0 ? all.map((one) => <Bound key={one.measure} of={one} kind={kind} />) : null;
}

function rules({ maxPriority, preemption, sparePinned, capacityTypes }: Schema<"ClusterPolicy">) {
  return {
    "Priority ceiling": maxPriority != null && count(maxPriority),
    Preemption: [
      preemption &&
        `loses at most ${counted(preemption.machines, "machine")} in ${duration(preemption.seconds)}, ${count(preemption.available)} now`,
      sparePinned && "pinned pods are spared",
    ]
      .filter(Boolean)
      .join("; "),
    "Capacity types": capacityTypes.join(", "),
  };
}

/** A cluster's rules in one cell of a table. */
export function PolicySummary({ of }: { of: Schema<"ClusterPolicy"> }): VNode {
  const others = Object.entries(rules(of)).flatMap(([name, value]) => (value ? `${name}: ${value}.` : []));
  return (
    <>
      {bounds(of.limits, "limit") ?? <p class="muted">no limit</p>}
      {bounds(of.floor, "floor")}
      {others.length > 0 && <p class="muted small">{others.join(" ")}</p>}
      {of.restraint && (
        <p class="small">
          <Badge tone="warn">held back</Badge> {sentence(of.restraint)}.
        </p>
      )}
    </>
  );
}

export function ClusterPolicy({ of }: { of: Schema<"ClusterPolicy"> }): VNode {
  return (
    <Card title="Fleet policy">
      {of.restraint && <p class="caveat">Pods are held back: {of.restraint}.</p>}
      <Facts of={{ Limits: bounds(of.limits, "limit") ?? "none", Floor: bounds(of.floor, "floor"), ...rules(of) }} />
    </Card>
  );
}

/** Nothing, unless one of the shards has a policy. */
export function FleetPolicy({ shards }: { shards: Schema<"Shard">[] }): VNode | null {
  const rows = shards.flatMap(({ pod, policy }) => (policy ? { pod, ...policy } : []));
  if (rows.length === 0) return null;
  return (
    <Card title="Fleet policy" aside={<a href="clusters">Limits of each cluster</a>}>
      <Table
        {...{ rows, label: "Fleet policy", empty: "" }}
        id={({ pod }) => pod}
        columns={[
          ["Shard", ({ pod }) => <Name of="shard" id={pod} />],
          [
            "Its share of the fleet's limits",
            (row) => (row.lacksShare ? "none, so it buys nothing" : (bounds(row.fleetLimits, "limit") ?? "no limit")),
          ],
          ["In force", ({ sha256 }) => <code title={`SHA-256 ${sha256}`}>{sha256.slice(0, 12)}</code>],
          ["Loaded", ({ loadedAt }) => <Age of={loadedAt} suffix=" ago" />, "number"],
          [
            "File",
            ({ file, error }) => (
              <>
                {file}
                {error && (
                  <p>
                    <Badge tone="bad">invalid</Badge> The last valid policy stays in force: {error}
                  </p>
                )}
              </>
            ),
            "prose",
          ],
        ]}
      />
    </Card>
  );
}

/** Nothing, unless the policy of one of the shards has a commitment. */
export function Commitments({ shards }: { shards: Schema<"Shard">[] }): VNode | null {
  const rows = shards.flatMap(({ pod, policy }) => (policy?.commitments ?? []).map((one) => ({ pod, ...one })));
  if (rows.length === 0) return null;
  const known = (dollars?: number | null): string => (typeof dollars === "number" ? perHour(dollars) : "unknown");
  const use = ({ measure, used, bound, usedText, boundText }: Schema<"BoundUse">): VNode => (
    <>
      <Meter fraction={used / bound} /> {percent(used / bound)}
      <p class="muted small">
        {measure === "dollarsPerHour"
          ? `${perHour(used)} of ${perHour(bound)} at list prices`
          : `${measure}: ${usedText} of ${boundText}`}
      </p>
    </>
  );
  return (
    <Card title="Commitments" aside="the unused part is paid for, and is in no cluster's cost">
      <Table
        {...{ rows, label: "Commitments", empty: "" }}
        id={({ pod, name }) => `${pod} ${name}`}
        columns={[
          ["Commitment", ({ name, pod }) => (shards.length > 1 ? `${name} (${pod})` : name)],
          [
            "In use",
            ({ covers, hasExpired, problem }) => (
              <>
                {hasExpired ? <Badge tone="warn">expired</Badge> : covers && use(covers)}
                {problem && <p class="muted small">Its machines count at list prices, because {problem}.</p>}
              </>
            ),
          ],
          ["Machines", ({ machines }) => count(machines), "number"],
          ["Price", ({ dollarsPerHour }) => known(dollarsPerHour), "number"],
          ["Unused", ({ wastePerHour }) => known(wastePerHour), "number"],
          ["Ends", ({ until }) => until?.slice(0, 10) ?? "never"],
        ]}
      />
    </Card>
  );
}
