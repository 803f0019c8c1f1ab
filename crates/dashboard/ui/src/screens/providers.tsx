// Is a provider failing, slow or mispricing?

import type { VNode } from "preact";
import { useApi, type Schema } from "../api";
import { Card, Columns, Empty, Page } from "../components/layout";
import { Loaded } from "../components/loaded";
import { Table } from "../components/table";
import { Age, Resources } from "../components/values";
import { count, counted, duration, percent, price } from "../format";
import { href } from "../router";
import { Breakers } from "./shards";

function range([least, most]: number[], format: (value: number | undefined) => string): string {
  return least === most ? format(least) : `${format(least)} to ${format(most)}`;
}

const milliseconds = (ms: number | null | undefined): string => duration(ms == null ? null : ms / 1000);

function Provider({ provider }: { provider: Schema<"Provider"> }): VNode {
  const { name, region, address, shards } = provider;
  return (
    <>
      <div class="section-head">
        <h2>{name ? `${name} (${[region, address].filter(Boolean).join(", ")})` : address}</h2>
        <p class="muted">
          Used by {counted(shards.length, "shard")}; machines last listed <Age of={provider.listedAt} suffix=" ago" />
        </p>
      </div>
      <Breakers of={provider.breakers} />
      <Columns>
        <Card title="Operations" aside="time until accepted, in the last 500 records">
          <Table
            label={`Operations of ${address}`}
            rows={provider.operations}
            empty="It has not been asked to do anything."
            columns={[
              ["Action", ({ kind }) => <a href={href("actions", { kind })}>{kind}</a>],
              ["Accepted", (row) => count(row.accepted), "number"],
              [
                "Failed",
                (row) => <span class={row.failed > 0 ? "figure-bad" : ""}>{count(row.failed)}</span>,
                "number",
              ],
              ["p50", (row) => milliseconds(row.p50Ms), "number"],
              ["p95", (row) => milliseconds(row.p95Ms), "number"],
            ]}
          />
        </Card>
        <Card title="Errors" aside="in the same records">
          <Table
            label={`Errors of ${address}`}
            rows={provider.errors}
            empty="No operation has failed."
            columns={[
              ["Error", (row) => row.error, "prose"],
              ["Times", (row) => count(row.count), "number"],
            ]}
          />
        </Card>
      </Columns>
      <Card title="Offerings" aside={provider.moreOfferings && "the first 2,000 of each shard"}>
        <Table
          label={`Offerings of ${address}`}
          rows={provider.offerings}
          empty="No shard knows a machine of it."
          columns={[
            [
              "Type",
              (row) => (
                <>
                  <a
                    class="name"
                    href={href("machines", {
                      shard: row.shard,
                      type: row.instanceType,
                      zone: row.zone,
                      capacity: row.capacityType,
                    })}
                  >
                    {row.instanceType || "(none)"}
                  </a>
                  <p class="muted small">
                    <Resources of={row.allocatable} />
                  </p>
                </>
              ),
            ],
            ["Capacity", (row) => row.capacityType],
            [
              "Zone",
              (row) => (
                <>
                  {row.zone}
                  {shards.length > 1 && <p class="muted small">{row.shard}</p>}
                </>
              ),
            ],
            ["List price", (row) => range(row.pricePerHour, price), "number"],
            ["Interruption", (row) => range(row.interruptionProbability, percent), "number"],
            ["In use", (row) => count(row.configured), "number"],
            ["Changing", (row) => count(row.inTransition), "number"],
            ["Idle", (row) => count(row.idle), "number"],
            ["Failed", (row) => <span class={row.failed > 0 ? "figure-bad" : ""}>{count(row.failed)}</span>, "number"],
            ["Not created", (row) => count(row.speculative), "number"],
          ]}
        />
      </Card>
    </>
  );
}

export function Providers(): VNode {
  return (
    <Page title="Providers" question="Is a provider failing, slow or mispricing?">
      <Loaded reading={useApi("/providers")}>
        {({ providers }) =>
          providers.length > 0 ? (
            providers.map((provider) => <Provider key={provider.address} provider={provider} />)
          ) : (
            <Empty>No shard has named its provider.</Empty>
          )
        }
      </Loaded>
    </Page>
  );
}
