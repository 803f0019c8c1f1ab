// Why are this workload's pods pending, which machines were chosen for them, and where do the others run?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Card, Notice, Page, Text, Tile, Tiles } from "../components/layout";
import { ActionTable, OfferTable } from "../components/lists";
import { Loaded } from "../components/loaded";
import { NodeTable } from "../components/machines";
import { Table } from "../components/table";
import { Age, Name, Status, toneOf, Unknown } from "../components/values";
import { share } from "../components/workloads";
import { amount, count, counted, dollars, HOURS_A_MONTH, price, sentence } from "../format";
import { href, useParams } from "../router";
import { label } from "../terms";

type Offer = Schema<"Offer">;

function offering({ instanceType, capacityType, zone }: Offer): string {
  return `${instanceType} (${[capacityType, zone].filter(Boolean).join(", ")})`;
}

function Choice({ action }: { action: Schema<"Action"> }): VNode | null {
  const { chosen, why } = action;
  if (!chosen) return null;
  return (
    <Card
      title={`Why ${offering(chosen)}`}
      aside={
        <>
          chosen <Age of={action.time} suffix=" ago" />
          {action.outcome !== "success" && ", and not executed"}
        </>
      }
    >
      {why && (
        <Text>
          <p>{sentence(why)}.</p>
        </Text>
      )}
      <OfferTable action={action} />
    </Card>
  );
}

function Coming({ rows }: { rows: Schema<"WorkloadMachine">[] }): VNode {
  return (
    <Card title="Machines chosen for its pending pods">
      <Table
        label="Machines chosen"
        rows={rows.map((row) => ({ ...row, offer: row.machine ?? row.choice?.chosen }))}
        id={({ id }) => id}
        empty=""
        columns={[
          ["Machine", ({ id, machine }) => (machine ? <Name of="machine" id={id} /> : id)],
          ["State", ({ machine }) => (machine ? <Status of={machine.state} /> : <Unknown />)],
          ["For", ({ machine }) => <Age of={machine?.since} />, "number"],
          ["Type", ({ offer }) => (offer ? `${offer.instanceType} (${offer.capacityType})` : <Unknown />)],
          ["Zone", ({ offer }) => offer?.zone],
          ["List price", ({ offer }) => price(offer?.pricePerHour), "number"],
        ]}
      />
    </Card>
  );
}

function Report({ workload, coming, nodes, preemptions }: Schema<"WorkloadDetail">): VNode {
  const { cluster, namespace, boundPods, pendingPods, dollarsPerHour } = workload;
  const choices = [...coming, ...nodes].flatMap(({ choice }) => (choice?.chosen ? [choice] : []));
  const types = choices.map(({ chosen }) => `${chosen?.instanceType} ${chosen?.capacityType}`);
  // The pods of a reservation do not exist; it holds room for them.
  const isRoom = ["CapacityBuffer", "ProvisioningRequest"].includes(workload.kind);
  const requester = isRoom ? "by the pods that have room" : "by all of its pods";
  const podsOn = new Map(nodes.map(({ id, pods }) => [id, pods]));
  return (
    <>
      {!workload.connected && (
        <Notice tone="warn">
          The cluster's operator is disconnected. This was reported <Age of={workload.reportedAt} suffix=" ago" />.
        </Notice>
      )}
      {workload.pending.map((pods, at) => (
        <Notice key={at} tone={toneOf(pods.state)}>
          <h2>
            {isRoom ? "Room is missing" : counted(pods.count, "pending pod")}: {label(pods.state)}
          </h2>
          <p>{sentence(pods.message).replace(/([^.])$/, "$1.")}</p>
          {pods.remedy && (
            <p>
              <b>What to do:</b> {pods.remedy}.
            </p>
          )}
        </Notice>
      ))}
      <Tiles>
        <Tile
          label={isRoom ? "Pods with reserved room" : "Pods on nodes"}
          value={`${count(boundPods)} of ${count(boundPods + pendingPods)}`}
          tone={pendingPods > 0 ? "warn" : undefined}
          note={`${count(pendingPods)} ${isRoom ? "without room" : "pending"}`}
        />
        <Tile label="CPU requested" value={amount("cpu", workload.cpuCores)} note={requester} />
        <Tile label="Memory requested" value={amount("memory", workload.memoryBytes)} note={requester} />
        <Tile
          label="Cost"
          link={href("cost", { by: "workload", cluster, namespace })}
          value={share(dollarsPerHour)}
          note={`its share of its nodes; ${dollars(dollarsPerHour * HOURS_A_MONTH)} a month`}
        />
      </Tiles>
      {preemptions.length > 0 && (
        <Card title="Machines were preempted from its cluster" aside="in the last hour">
          <ActionTable rows={preemptions} empty="" />
        </Card>
      )}
      {coming.length > 0 && <Coming rows={coming} />}
      {choices.map((action, at) => types.indexOf(types[at] ?? "") === at && <Choice key={action.id} action={action} />)}
      <Card title="Its nodes" aside={nodes.length === 20 && "the 20 with the most of its pods"}>
        <NodeTable
          rows={nodes.flatMap(({ machine }) => (machine ? [machine] : []))}
          pods={["Its pods", ({ id }) => count(podsOn.get(id)), "number"]}
          empty={
            boundPods > 0
              ? "Its pods run on nodes that BigFleet does not manage, or its cluster is too large to report them singly."
              : "None of its pods is on a node."
          }
        />
      </Card>
    </>
  );
}

export function Workload(): VNode {
  const params = useParams("cluster", "namespace", "kind", "name");
  const { cluster, namespace, kind, name } = params;
  return (
    <Page
      title={`${namespace}/${name}`}
      parent={[href("workloads", { cluster, namespace }), "Workloads"]}
      question={
        <>
          {kind} in cluster <Name of="cluster" id={cluster} />
        </>
      }
    >
      <Loaded reading={useApi("/workload", params)}>{(detail) => <Report {...detail} />}</Loaded>
    </Page>
  );
}
