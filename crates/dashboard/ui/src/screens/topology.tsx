// Which domains have room, and where would a gang fit?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Choice, counts, Filters, Input } from "../components/filters";
import { Badge, Card, Page } from "../components/layout";
import { Loaded } from "../components/loaded";
import { Pager, Table, type Column } from "../components/table";
import { Name, Resources } from "../components/values";
import { count, counted, perHour } from "../format";
import { href, useParams, withParams } from "../router";

const ZONE = "topology.kubernetes.io/zone";

type Domain = Schema<"Domain">;

const PARTS: [keyof Domain & ("bound" | "idle" | "other" | "speculative"), string][] = [
  ["bound", "In a cluster"],
  ["idle", "Idle"],
  ["other", "Other"],
  ["speculative", "Not created"],
];

function size(domain: Domain): number {
  return PARTS.reduce((sum, [part]) => sum + domain[part], 0);
}

function Domains({ answer }: { answer: Schema<"Domains"> }): VNode {
  const { key, domains, gangKeys } = answer;
  const { zone, type, gang } = useParams("zone", "type", "gang");
  const largest = Math.max(1, ...domains.map(size));
  const inside = key === ZONE ? gangKeys.find((other) => other !== ZONE) : undefined;
  const fits = (domain: Domain): VNode => {
    const short = Number(gang) - domain.idle - domain.speculative;
    return short > 0 ? <Badge tone="neutral">{count(short)} short</Badge> : <Badge tone="good">fits</Badge>;
  };
  const columns: Column<Domain>[] = [
    [
      "Domain",
      ({ value, shard }) => (
        <>
          <a class="name" href={href("machines", { label: `${key}=${value}`, shard, zone, type })}>
            {value}
          </a>
          {inside && (
            <p class="small">
              <a href={withParams({ key: inside, zone: value })}>by {inside}</a>
            </p>
          )}
        </>
      ),
    ],
    ...(Number(gang) > 0 ? [[`Gang of ${gang}`, fits] satisfies Column<Domain>] : []),
    ["Shard", (domain) => <Name of="shard" id={domain.shard} />],
    [
      "Machines",
      (domain) => (
        <span class="stack" aria-hidden="true">
          {PARTS.map(([part]) => (
            <span key={part} class={part} style={{ width: `${(domain[part] / largest) * 100}%` }} />
          ))}
        </span>
      ),
    ],
    ...PARTS.map<Column<Domain>>(([part, header]) => [header, (domain) => count(domain[part]), "number"]),
    ["Run rate", (domain) => perHour(domain.dollarsPerHour), "number"],
    [
      "Gangs",
      ({ gangsPlaced, gangsUnsatisfied, deficit }) =>
        gangsUnsatisfied > 0 ? (
          <>
            {count(gangsUnsatisfied)} short of <Resources of={deficit} />
          </>
        ) : (
          count(gangsPlaced)
        ),
    ],
  ];
  return (
    <>
      <Table
        label="Domains"
        rows={domains}
        columns={columns}
        id={({ shard, value }) => `${shard} ${value}`}
        empty={`No machine has the label ${key}.`}
      />
      <Pager next={answer.nextPage} />
      <p class="legend muted small">
        {PARTS.map(([part, label]) => (
          <span key={part}>
            <span class={`swatch ${part}`} /> {label}
          </span>
        ))}
        <span>
          {counted(answer.unlabelledMachines, "machine")} without this label;{" "}
          {counted(answer.gangsWithoutDomain, "gang")} without a domain.
        </span>
      </p>
    </>
  );
}

export function Topology(): VNode {
  const domains = useApi("/domains", useParams("key", "shard", "zone", "type", "page"));
  const facets = useApi("/machine-facets").data?.facets;
  return (
    <Page
      title="Topology"
      question="Which zones and racks have free machines, whose are they, and where would a gang fit?"
    >
      <Filters>
        <Input label="Label" name="key" placeholder={ZONE} />
        <Choice label="Zone" name="zone" options={counts(facets?.zone)} />
        <Choice label="Type" name="type" options={counts(facets?.instance_type)} />
        <Input label="Gang size, in machines" name="gang" type="number" />
      </Filters>
      <Card
        title={`By ${domains.data?.key ?? "domain"}`}
        aside="a gang (pods that must share a domain) fits if as many machines are idle or can be created"
      >
        <Loaded reading={domains}>{(answer) => <Domains answer={answer} />}</Loaded>
      </Card>
    </Page>
  );
}
