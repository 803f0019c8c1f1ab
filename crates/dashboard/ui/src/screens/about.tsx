// Versions, sources, terms and keys.

import type { VNode } from "preact";
import { useApi } from "../api";
import { Card, Columns, Facts, Page } from "../components/layout";
import { Loaded } from "../components/loaded";
import { KEYS } from "../keyboard";

const TERMS = {
  Need: "What one cluster wants for pods with the same requirements, priority and penalties.",
  "Roll-up": "A cluster's complete demand, as its operator sends it.",
  Speculative: "A slot at a provider. No host exists, and nothing is billed.",
  Idle: "A host that serves no cluster.",
  Configured: "A host that has joined a cluster.",
  "Effective cost": "Price plus interruption probability times the Need's interruption penalty. The lowest is chosen.",
  Preempt: "To take a machine from one cluster for a higher priority in another.",
  Reclaim: "To drain a machine that no Need claims.",
  Gang: "Pods that must share a zone, rack or other domain.",
};

export function About(): VNode {
  return (
    <Page title="About" question="The dashboard only reads. The fleet does not depend on it.">
      <Columns>
        <Card title="This dashboard">
          <Loaded reading={useApi("/config")}>
            {(config) => (
              <Facts
                of={{
                  Version: config.version,
                  Authentication: config.auth,
                  Sources: (
                    <>
                      <a href="shards">Shards</a>
                      {config.coordinatorWired && (
                        <>
                          {" "}
                          and the <a href="coordinator">coordinator</a>
                        </>
                      )}
                    </>
                  ),
                  History: (
                    <>
                      The last day, from the shards' memory
                      {config.grafanaUrl && (
                        <>
                          ; for more, see{" "}
                          <a href={config.grafanaUrl} target="_blank">
                            Grafana
                          </a>
                        </>
                      )}
                    </>
                  ),
                  API: (
                    <a href="api/v1/openapi.json" target="_blank">
                      OpenAPI document
                    </a>
                  ),
                }}
              />
            )}
          </Loaded>
        </Card>
        <Card title="Keys">
          <Facts of={Object.fromEntries(KEYS)} />
        </Card>
      </Columns>
      <Card title="Terms">
        <Facts of={TERMS} />
      </Card>
    </Page>
  );
}
