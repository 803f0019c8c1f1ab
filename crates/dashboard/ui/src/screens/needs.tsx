// Which demand is unmet, by how much, and why?

import type { VNode } from "preact";
import { useApi } from "../api";
import { Choice, counts, CsvLink, Filters, Input } from "../components/filters";
import { Card, Page } from "../components/layout";
import { NeedTable } from "../components/lists";
import { Loaded } from "../components/loaded";
import { Pager } from "../components/table";
import { counted, resources, words } from "../format";
import { useParams } from "../router";

export function Needs(): VNode {
  const params = useParams("shard", "cluster", "status", "reason", "q", "order", "page");
  const needs = useApi("/needs/query", params);
  // The counts of the whole fleet, so that one filter does not hide the choices of another.
  const facets = useApi("/needs/query", { limit: "1" }).data?.facets;
  const lack = resources(needs.data?.deficit ?? {});
  const isFiltered = Object.values({ ...params, order: "" }).some(Boolean);
  return (
    <Page
      title="Needs"
      question="A Need sums the requests of a cluster's pods that have the same priority and node requirements. Machines are chosen for Needs."
      tools={<CsvLink view="needs" params={params} />}
    >
      <Filters>
        <Choice
          label="Status"
          name="status"
          options={[["unmet,waiting", "unmet or waiting"], ...counts(facets?.status)]}
        />
        <Choice
          label="Reason"
          name="reason"
          options={counts(
            facets?.reason?.filter(({ value }) => value !== "UNSPECIFIED"),
            words,
          )}
        />
        <Choice label="Cluster" name="cluster" options={counts(facets?.cluster)} />
        <Input label="Contains" name="q" placeholder="cluster, resource, label" />
        <Choice
          label="Order"
          name="order"
          all="Highest priority"
          options={[
            ["arrival", "Oldest"],
            ["cluster", "Cluster"],
          ]}
        />
      </Filters>
      <Card
        title={needs.data?.total == null ? "Needs" : counted(needs.data.total, "Need")}
        aside={lack && `Together they lack ${lack}`}
      >
        <Loaded reading={needs}>
          {({ needs, nextPage }) => (
            <>
              <NeedTable
                rows={needs}
                empty={
                  isFiltered
                    ? "No Need matches these filters."
                    : "No cluster asks for machines. Needs appear when an operator reports pods."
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
