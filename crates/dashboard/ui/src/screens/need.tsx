// What did the engine decide for one Need, and why?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Card, Columns, Facts, Meter, Notice, Page, type Tone } from "../components/layout";
import { ActionTable, coverage, OfferTable } from "../components/lists";
import { Loaded } from "../components/loaded";
import { MachineTable } from "../components/machines";
import { Table } from "../components/table";
import { Age, Command, Name, Resources, Status } from "../components/values";
import { amount, count, counted, duration, parseQuantity, penalty, percent, sentence, words } from "../format";
import { href, useParams } from "../router";
import { isImplied, label } from "../terms";

type Detail = Schema<"NeedDetail">;

const TONES: Record<string, Tone> = { unmet: "bad", waiting: "warn", satisfied: "good" };

function Verdict({ detail: { need, cycleIntervalSeconds, preemptedBy } }: { detail: Detail }): VNode {
  const cycles = need.ageCyclesUnmet;
  const [preemption] = preemptedBy;
  return (
    <Notice tone={TONES[need.status] ?? "info"}>
      <h2>
        {sentence(need.status)}
        {need.unmetReason !== "UNSPECIFIED" && `: ${words(need.unmetReason)}`}
      </h2>
      <p>
        {sentence(need.cause)}.
        {cycles > 0 &&
          ` Unmet for ${counted(cycles, "cycle")} (${duration(cycleIntervalSeconds && cycles * cycleIntervalSeconds)}).`}
        {need.heldUpSince && (
          <>
            {" "}
            Held up for <Age of={need.heldUpSince} />.
          </>
        )}
      </p>
      {preemption && !need.satisfied && (
        <p>
          Machines of this priority were preempted for priority {count(preemption.priority)} in{" "}
          {preemption.need?.cluster}, most recently <Age of={preemption.time} suffix=" ago" />.
        </p>
      )}
      {need.remedies.map((remedy) => (
        <p key={remedy}>
          <b>What to do:</b> {remedy}.
        </p>
      ))}
    </Notice>
  );
}

function Demand({ need }: { need: Schema<"Need"> }): VNode {
  const of = (amounts: Record<string, string>) => (name: string) => amount(name, parseQuantity(amounts[name] ?? "0"));
  const requirements = need.requirements.filter((term) => !isImplied(term));
  return (
    <Card title="What it asks for">
      <Table
        label="Resources"
        rows={Object.keys(need.aggregateResources)}
        empty="Its pods request no resources."
        columns={[
          ["Wanted", of(need.aggregateResources)],
          ["Missing", of(need.residualDeficit)],
          [
            "Covered",
            (name) => (
              <>
                <Meter fraction={coverage(need, name)} tone={coverage(need, name) < 1 ? "warn" : "good"} />{" "}
                {percent(coverage(need, name))}
              </>
            ),
          ],
        ]}
      />
      <Facts
        of={{
          Cluster: <Name of="cluster" id={need.clusterId} />,
          Priority: count(need.priority),
          "Largest pod": <Resources of={need.minUnit} />,
          "Pending pods":
            need.pendingPods != null && `${count(need.pendingPods)}${need.pendingPods > 0 ? `: ${need.shape}` : ""}`,
          Requires:
            requirements.length > 0
              ? requirements.map(({ text }) => (
                  <p key={text}>
                    <code>{text}</code>
                  </p>
                ))
              : "any machine",
          Spread: need.spread.map((term) => `over ${term.topologyKey}, skew ${term.maxSkew}`).join("; "),
          Group: need.group,
          Key: <code>{need.key}</code>,
          Penalties: `interruption ${penalty(need.interruptionPenaltyBucket)}, reclamation ${penalty(need.reclamationPenaltyBucket)}`,
          "First seen": <Age of={need.firstSeen} suffix=" ago" />,
        }}
      />
    </Card>
  );
}

function Decision({ detail: { need, fitting } }: { detail: Detail }): VNode {
  const supply = need.matchingSupply;
  const holders = (facet: string, show: (value: string) => VNode | string): VNode[] | undefined => {
    const values = fitting?.facets[facet]?.filter(({ value }) => value).slice(0, 5);
    return values?.length
      ? values.map(({ value, count: machines }) => (
          <p key={value}>
            {show(value ?? "")}: {counted(machines, "machine")}
          </p>
        ))
      : undefined;
  };
  const coming = need.deliveredMachineCount == null ? 0 : need.claimedMachineCount - need.deliveredMachineCount;
  return (
    <Card title="What was decided">
      <Facts
        of={{
          Status: <Status of={need.status} />,
          Holds:
            need.satisfied && need.claimedMachineCount === 0
              ? "no machine of its own; its pods have their nodes"
              : `${counted(need.claimedMachineCount, "machine")}${coming > 0 ? `, ${count(coming)} of them not delivered yet` : ""}`,
          "This cycle": `${count(need.bootstrapCount)} Idle to join, ${count(need.provisionCount)} to create`,
          Preemption: need.preemption && (
            <>
              {counted(need.preemption.victimsFound, "victim")}, freeing{" "}
              <Resources of={need.preemption.capacityFreed} />
            </>
          ),
          Missing: !need.satisfied && <Resources of={need.residualDeficit} />,
          Domain: need.sameDomain,
          "Machines that fit":
            supply &&
            `${count(supply.idle)} idle, ${count(supply.configured)} in clusters, ${count(supply.speculative)} not created${supply.capped ? " (or more)" : ""}`,
          "Held by cluster": holders("cluster", (id) => <Name of="cluster" id={id} />),
          "At priority": holders("priority", (priority) => count(Number(priority))),
          "They are": holders("disposition", (why) => <a href={href("machines", { why })}>{label(why)}</a>),
          "With the error": holders("last_error", (error) => error),
        }}
      />
    </Card>
  );
}

function Report({ detail }: { detail: Detail }): VNode {
  const { need, machines, actions, preemptedBy, command } = detail;
  const purchase = actions.find(({ kind }) => kind === "Provision") ?? actions.find(({ kind }) => kind === "Bootstrap");
  return (
    <>
      <Verdict detail={detail} />
      <Columns>
        <Demand need={need} />
        <Decision detail={detail} />
      </Columns>
      {need.sameCandidates.length > 0 && (
        <Card title="Domains that could hold the gang" aside="the best first">
          <Table
            label="Domains"
            rows={need.sameCandidates}
            empty=""
            columns={[
              ["Domain", ({ domain }) => domain],
              [
                "Coverage",
                ({ coveragePerMille, satisfiable }) => (
                  <>
                    <Meter fraction={coveragePerMille / 1000} tone={satisfiable ? "good" : "warn"} />{" "}
                    {percent(coveragePerMille / 1000)}
                  </>
                ),
              ],
              ["Holds all of it", ({ satisfiable }) => (satisfiable ? "yes" : "no")],
            ]}
          />
        </Card>
      )}
      {preemptedBy.length > 0 && (
        <Card title="Preemptions at its priority in its cluster">
          <ActionTable rows={preemptedBy} empty="" />
        </Card>
      )}
      {purchase && (
        <Card
          title="Its latest machine, and the runners-up"
          aside="effective cost = price + interruption probability × penalty"
        >
          <OfferTable action={purchase} />
        </Card>
      )}
      <Card
        title="Its machines"
        aside={need.claimedMachineCount > machines.length && machines.length > 0 && `the first ${machines.length}`}
      >
        <MachineTable rows={machines} empty="It claims no machine." />
      </Card>
      <Card title="Its latest actions">
        <ActionTable
          rows={actions}
          empty={
            <>
              None names this Need. Its pods' nodes are among the{" "}
              <a href={href("actions", { cluster: need.clusterId })}>actions of its cluster</a>.
            </>
          }
        />
      </Card>
      {command && <Command text={command} />}
    </>
  );
}

export function Need(): VNode {
  const params = useParams("shard", "cluster", "key");
  const detail = useApi("/needs/{shard}/{cluster}/{key}", params);
  return (
    <Page
      title={`A Need of ${params.cluster}`}
      parent={[href("needs", { cluster: params.cluster }), "Needs"]}
      question={
        <>
          The summed requests of its pods that have this priority and these node requirements.{" "}
          <a href={href("workloads", { cluster: params.cluster })}>Its workloads</a>
        </>
      }
    >
      <Loaded reading={detail}>{(detail) => <Report detail={detail} />}</Loaded>
    </Page>
  );
}
