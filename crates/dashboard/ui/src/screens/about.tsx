// Versions, sources, terms and keys.

import type { VNode } from "preact";
import { useApi } from "../api";
import { Card, Columns, Facts, Page } from "../components/layout";
import { Loaded } from "../components/loaded";
import { KEYS } from "../keyboard";
import { TERMS } from "../terms";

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
                      Cost for 30 days, and other charts for a day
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
