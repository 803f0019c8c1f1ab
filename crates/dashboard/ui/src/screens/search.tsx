// One text, looked up everywhere.

import type { VNode } from "preact";
import { useApi } from "../api";
import { Card, Empty, Page } from "../components/layout";
import { ClusterTable, MachineTable, NeedTable } from "../components/lists";
import { Loaded } from "../components/loaded";
import { href, useParams } from "../router";

function Results({ q }: { q: string }): VNode {
  const all = (screen: string): VNode => <a href={href(screen, { q })}>All matching {screen}</a>;
  return (
    <Loaded reading={useApi("/search", { q })}>
      {({ clusters, needs, machines }) => (
        <>
          <Card title="Clusters" aside={all("clusters")}>
            <ClusterTable rows={clusters} empty="No cluster matches." />
          </Card>
          <Card title="Needs" aside={all("needs")}>
            <NeedTable rows={needs} empty="No Need matches." />
          </Card>
          <Card title="Machines" aside={all("machines")}>
            <MachineTable rows={machines} empty="No machine matches." />
          </Card>
        </>
      )}
    </Loaded>
  );
}

export function Search(): VNode {
  const { q } = useParams("q");
  return (
    <Page title={q ? `Search for “${q}”` : "Search"} question="The first ten of each kind.">
      {q ? <Results q={q} /> : <Empty>Type part of a name, fingerprint, zone, requirement or error.</Empty>}
    </Page>
  );
}
