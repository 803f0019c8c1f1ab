// Which workloads are there, what do they cost, and what do their pending pods wait for?

import type { VNode } from "preact";
import { useApi } from "../api";
import { Choice, CsvLink, Filters, Input, plain } from "../components/filters";
import { Card, Page } from "../components/layout";
import { Loaded } from "../components/loaded";
import { Pager } from "../components/table";
import { Notes, WorkloadTable } from "../components/workloads";
import { counted } from "../format";
import { useParams, withParams } from "../router";

const KINDS = [
  "Deployment",
  "StatefulSet",
  "DaemonSet",
  "Job",
  "CronJob",
  "Pod",
  "CapacityBuffer",
  "ProvisioningRequest",
];

export function Workloads(): VNode {
  const params = useParams("cluster", "namespace", "kind", "pending", "q", "page");
  const workloads = useApi("/workloads", params);
  const clusters = useApi("/sessions", { limit: "500" }).data?.sessions.map(({ cluster }) => cluster);
  const { total, pendingPods } = workloads.data ?? {};
  return (
    <Page
      title="Workloads"
      question="What runs where, what does it cost, and what do pending pods wait for?"
      tools={<CsvLink view="workloads" params={params} />}
    >
      <Filters>
        <Input label="Contains" name="q" placeholder="name, namespace" />
        <Choice label="Cluster" name="cluster" options={plain([...new Set(clusters)])} />
        <Input label="Namespace" name="namespace" placeholder="its whole name" />
        <Choice label="Kind" name="kind" options={plain(KINDS)} />
        <Choice label="Pods" name="pending" options={[["true", "some are pending"]]} />
      </Filters>
      <Card
        title={total == null ? "Workloads" : counted(total, "workload")}
        aside={
          Boolean(pendingPods) && <a href={withParams({ pending: "true" })}>{counted(pendingPods, "pending pod")}</a>
        }
      >
        <Loaded reading={workloads}>
          {({ workloads, nextPage, notes }) => (
            <>
              <Notes of={notes} />
              <WorkloadTable
                rows={workloads}
                empty={
                  Object.values(params).some(Boolean)
                    ? "No workload matches these filters."
                    : "No cluster has reported a workload."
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
