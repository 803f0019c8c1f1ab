// What did BigFleet do, and why?

import type { VNode } from "preact";
import { useApi } from "../api";
import { Choice, CsvLink, Filters, Input, type Option } from "../components/filters";
import { Card, Page } from "../components/layout";
import { ActionTable } from "../components/lists";
import { Loaded } from "../components/loaded";
import { Pager } from "../components/table";
import { counted } from "../format";
import { useParams } from "../router";

const KINDS: Option[] = [
  ["Provision", "Provision: create a machine"],
  ["Bootstrap", "Bootstrap: join it to a cluster"],
  ["Preempt", "Preempt: take it for a higher priority"],
  ["Reclaim", "Reclaim: drain an unneeded node"],
  ["Delete", "Delete: give it back"],
  ["Policy", "Policy: read the policy file"],
];
const OUTCOMES: Option[] = [
  ["success", "success"],
  ["failed,no_session,transition_error,blob_error,configure_error,ctx_canceled,fenced", "any failure"],
  ["refused,unanswered,called_off,preempted", "reclaim without a drain"],
  ["suppressed", "suppressed by a pause"],
  ["dryrun", "dry run"],
  ["invalid", "invalid policy file"],
];

export function Actions(): VNode {
  const params = useParams("shard", "cluster", "machine", "kind", "outcome", "since", "until", "q", "page");
  const actions = useApi("/actions", params);
  const evicted = actions.data?.evicted;
  return (
    <Page title="Actions" question="What did BigFleet do, and why?" tools={<CsvLink view="actions" params={params} />}>
      <Filters>
        <Choice label="Action" name="kind" options={KINDS} />
        <Choice label="Outcome" name="outcome" options={OUTCOMES} />
        <Input label="Cluster" name="cluster" />
        <Input label="Contains" name="q" placeholder="node, workload, reason" />
        <Input label="From" name="since" type="datetime-local" />
        <Input label="Before" name="until" type="datetime-local" />
      </Filters>
      <Card
        title="Newest first"
        aside={evicted ? `${counted(evicted, "older record")} only in the audit log` : "since BigFleet last started"}
      >
        <Loaded reading={actions}>
          {({ actions, nextPage }) => (
            <>
              <ActionTable
                rows={actions}
                empty={
                  Object.values(params).some(Boolean)
                    ? "No action matches these filters."
                    : "No action since BigFleet last started."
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
