// Where is a machine, and why is it kept?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Choice, counts, CsvLink, Filters, Input } from "../components/filters";
import { Card, Columns, Facts, Notice, Page, Tile, Tiles } from "../components/layout";
import { ActionTable } from "../components/lists";
import { Loaded } from "../components/loaded";
import { MachineTable, Requested } from "../components/machines";
import { Pager, Table } from "../components/table";
import { Age, Command, Name, Resources, STATES, Status } from "../components/values";
import { WorkloadsOn } from "../components/workloads";
import { count, counted, dollars, percent, perHour, price, sentence } from "../format";
import { href, useParams, withParams } from "../router";
import { label } from "../terms";

function States({ facet = [] }: { facet?: Schema<"Count">[] }): VNode {
  const isAlwaysShown = (state: string): boolean => ["Configured", "Idle", "Failed", "Speculative"].includes(state);
  const tiles = STATES.map((state) => ({ state, found: facet.find(({ value }) => value === state) }));
  return (
    <Tiles>
      {tiles
        .filter(({ state, found }) => found ?? isAlwaysShown(state))
        .map(({ state, found }) => (
          <Tile
            key={state}
            label={label(state)}
            link={withParams({ state })}
            value={count(found?.count ?? 0)}
            tone={state === "Failed" && found ? "bad" : undefined}
            note={state === "Speculative" ? "on offer, not billed" : perHour(found?.dollarsPerHour ?? 0)}
          />
        ))}
    </Tiles>
  );
}

export function Machines(): VNode {
  const { page, ...filter } = useParams(
    "shard",
    "cluster",
    "pool",
    "state",
    "type",
    "zone",
    "capacity",
    "why",
    "label",
    "q",
    "page",
  );
  const machines = useApi("/machines", { ...filter, page });
  const [matching, fleet] = [useApi("/machine-facets", filter).data, useApi("/machine-facets")];
  const [facets, states] = [fleet.data?.facets, useApi("/machine-facets", { ...filter, state: "" })];
  const errors = matching?.facets.last_error?.filter(({ value }) => value) ?? [];
  return (
    <Page
      title="Machines"
      question="What is there, what does it cost, and why is each machine kept?"
      tools={<CsvLink view="machines" params={filter} />}
    >
      <Loaded reading={states}>{({ facets }) => <States facet={facets.state} />}</Loaded>
      <Filters>
        <Choice label="State" name="state" options={counts(facets?.state, label)} />
        <Choice label="Why" name="why" options={counts(facets?.disposition, label)} />
        <Choice label="Cluster" name="cluster" options={counts(facets?.cluster)} />
        <Choice label="Type" name="type" options={counts(facets?.instance_type)} />
        <Choice label="Capacity" name="capacity" options={counts(facets?.capacity_type)} />
        <Choice label="Zone" name="zone" options={counts(facets?.zone)} />
        <Input label="Pool" name="pool" placeholder="name" />
        <Input label="Contains" name="q" placeholder="id, node, pool, error" />
      </Filters>
      {errors.length > 0 && (
        <Card title="Errors" aside={errors.length > 10 && "the ten most frequent"}>
          <Table
            label="Errors"
            rows={errors.slice(0, 10)}
            empty=""
            columns={[
              ["Error", ({ value }) => value, "prose"],
              ["Machines", (row) => count(row.count), "number"],
              ["Cost", (row) => perHour(row.dollarsPerHour), "number"],
            ]}
          />
        </Card>
      )}
      <Card
        title={matching?.total == null ? "Machines" : counted(matching.total, "machine")}
        aside={[filter.label, matching && perHour(matching.dollarsPerHour)].filter(Boolean).join(", ")}
      >
        <Loaded reading={machines}>
          {({ machines, nextPage }) => (
            <>
              <MachineTable
                rows={machines}
                empty={
                  Object.values(filter).some(Boolean)
                    ? "No machine matches these filters."
                    : "The providers list no machine."
                }
              />
              <Pager next={nextPage} />
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

function Report({ machine, actions, command }: Schema<"MachineDetail">): VNode {
  const { node } = machine;
  const labels = Object.entries(machine.labels).map(([key, value]) => (
    <p key={key}>
      <code>
        {key}={value}
      </code>
    </p>
  ));
  return (
    <>
      <Notice tone={machine.state === "Failed" || machine.why === "stuck" ? "bad" : "info"}>
        <h2>
          {sentence(label(machine.why))}
          {machine.until && (
            <>
              {" "}
              for another <Age of={machine.until} />
            </>
          )}
        </h2>
        <p>{sentence(machine.cause)}.</p>
        {machine.lastError && (
          <p>
            <b>Error:</b> {machine.lastError}
          </p>
        )}
        {machine.remedy && (
          <p>
            <b>What to do:</b> {machine.remedy}.
          </p>
        )}
      </Notice>
      <Columns>
        <Card title="What it does">
          <Facts
            of={{
              State: (
                <>
                  <Status of={machine.state} /> for <Age of={machine.since} />
                </>
              ),
              Cluster: <Name of="cluster" id={machine.cluster} />,
              Node: node?.name,
              Pods: node && count(node.pods),
              "CPU requested": node && <Requested of="cpu" node={node} />,
              "Memory requested": node && <Requested of="memory" node={node} />,
              "Chosen for": machine.need && (
                <a href={href("need", { shard: machine.shard, ...machine.need })}>this group of pods</a>
              ),
              Priority: machine.priority != null && count(machine.priority),
              Penalties:
                machine.interruptionPenalty != null &&
                `interruption ${dollars(machine.interruptionPenalty)}, reclamation ${dollars(machine.reclamationPenalty)}`,
              "With interruption risk": machine.effectiveCost != null && price(machine.effectiveCost),
              Shard: <Name of="shard" id={machine.shard} />,
            }}
          />
        </Card>
        <Card title="What it is">
          <Facts
            of={{
              Type: `${machine.instanceType} (${machine.capacityType})`,
              Zone: machine.zone,
              ...(machine.pool ? { Pool: machine.pool } : {}),
              ...(machine.provider ? { Provider: machine.provider } : {}),
              Cost: machine.dollarsPerHour != null && price(machine.dollarsPerHour),
              "List price": price(machine.pricePerHour),
              Interruption: `${percent(machine.interruptionProbability)} an hour`,
              Allocatable: <Resources of={machine.allocatable} />,
              Host: machine.host,
              Labels: labels.length > 0 && labels,
            }}
          />
        </Card>
      </Columns>
      {machine.cluster && (
        <Card title="Its workloads">
          <WorkloadsOn machine={machine} />
        </Card>
      )}
      <Card title="Timeline">
        <ActionTable rows={actions} empty="No action on it since BigFleet last started." />
      </Card>
      {command && <Command text={command} />}
    </>
  );
}

export function Machine(): VNode {
  const { id } = useParams("id");
  return (
    <Page title={`Machine ${id}`} parent={["machines", "Machines"]}>
      <Loaded reading={useApi("/machines/{id}", { id })}>{(detail) => <Report {...detail} />}</Loaded>
    </Page>
  );
}
