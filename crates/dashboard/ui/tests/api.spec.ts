// The API against its OpenAPI document, and against the fields of the Go dashboard.

import { api, eventually, expect, openapi, test } from "./fixtures";
import { offer, pods, type Lab } from "./processes";

/** A slash leads into an object, or into the first element of an array. */
const GO_FIELDS = {
  "/health": "status",
  "/config": "grafanaUrl prometheusWired coordinatorWired kubeconfigWired",
  "/fleet/overview": "shards clusters machines machinesByState shortfalls cycleP99Seconds queriedAt",
  "/fleet/actions?duration=1h&step=30s": "timestamps kinds values",
  "/shards": "shards/pod shards/cycleP99Seconds shards/machines shards/shortfalls shards/activeSessions",
  "/shards/shard-0":
    "pod cycleP99ByPhaseSeconds machinesByState machinesByCapacityType actionsByKindRatePerSec occCommittedPerSec occConflictPerSec",
  "/shards/shard-0/trends": "pod timestamps cycleP99Seconds actionRates",
  "/clusters": "clusters/id clusters/capacityRequests clusters/capacityRequestsPending clusters/upcomingNodes",
  "/clusters/east": "id capacityRequestsTotal capacityRequestsByPhase upcomingNodesTotal upcomingNodesByPhase",
  "/available-capacity":
    "clusters/id clusters/items/name clusters/items/resources clusters/items/availableCount clusters/items/availability clusters/items/cost clusters/items/requirements",
  "/topology":
    "coordinator/raftTerm coordinator/applyRatePerSec coordinator/applyErrorRatePerSec coordinator/pendingInstructionsTotal shards/shardId shards/address shards/registeredAtUnixSec shards/lastHeartbeatUnixSec shards/pendingInstructions domainAssignments warnings",
  "/shard-reports": "reports/shardId reports/cycle reports/receivedAtUnixNs reports/summary reports/shortfalls",
  "/needs?shard=shard-0": `shardId cycle computedAtUnixNanos totalNeeds ${"clusterId priority aggregateResources minUnit group requirements spread interruptionPenaltyBucket reclamationPenaltyBucket satisfied residualDeficit claimedMachineCount bootstrapCount provisionCount sameDomain sameSatisfiable acquisitionParked parkedAgeCycles ageCyclesUnmet unmetReason arrivalUnixNanos profileFingerprint matchingSupply preemption sameCandidates".replace(/\w+/g, "needs/$&")}`,
  "/finops/snapshot":
    "totals/configuredMachines totals/idleMachines totals/demandMachines totals/spotConfiguredFraction totals/pinnedConfiguredFraction capacityTypes buckets configuredByCapacityType idleByCapacityType configured configuredByBucket demand actionRatesPerSec redFlags",
};

async function busy(lab: Lab) {
  const fleet = await lab.allInOne([offer("large", 3, 0.4)]);
  lab.operator(fleet.shard, "east").reports({
    needs: [pods(2, { cpu: 8 }, 100), pods(1, { cpu: 500 }, 10)],
    workloadReport: { namespaces: [{ name: "shop", workloads: [{ name: "web", boundPods: 2 }] }] },
  });
  await eventually(fleet.url, "/fleet/overview", (totals) => totals.machinesByState.Configured).toBe(2);
  return fleet;
}

/** Every route that answers a GET with JSON: its path with valid parameters, and the names of its optional ones. */
function routes(key: string): [string, string[]][] {
  const json = Object.entries<any>(openapi.paths).filter(
    ([path, { get }]) => get?.responses[200].content["application/json"] && path !== "/openapi.json",
  );
  return json.map(([path, { get }]) => {
    const values: Record<string, string> = {
      shard: "shard-0",
      pod: "shard-0",
      cluster: "east",
      key,
      q: "large",
      by: "type",
      ...{ namespace: "shop", kind: "Deployment", name: "web" },
      id: path.includes("machines") ? "large-0" : "east",
    };
    const inQuery = (required: boolean) =>
      get.parameters.filter((one: any) => one.in === "query" && one.required === required).map(({ name }: any) => name);
    return [
      `${path.replace(/\{(\w+)\}/g, (_, name) => values[name])}?${inQuery(true)
        .map((name: string) => `${name}=${values[name]}`)
        .join("&")}`,
      inQuery(false),
    ];
  });
}

test("every path and field of the Go dashboard is there, under both prefixes", async ({ lab }) => {
  const { url } = await busy(lab);
  await eventually(url, "/shard-reports", ({ reports }) => reports?.length).toBe(1);
  for (const [path, fields] of Object.entries(GO_FIELDS)) {
    const body = await api(url, path);
    const member = (value: any, name: string) => (Array.isArray(value) ? value[0] : value)?.[name];
    for (const field of fields.split(" "))
      expect(field.split("/").reduce(member, body), `${path} ${field}`).not.toBeUndefined();
    expect((await fetch(`${url}api${path}`)).status).toBe(200);
  }
  expect((await api(url, "/needs?shard=shard-0")).needs[1]).toMatchObject({
    unmetReason: "NO_MATCHING_SUPPLY",
    interruptionPenaltyBucket: "ZERO",
    residualDeficit: { cpu: "500" },
  });
  const statuses = ["/needs", "/fleet/actions?duration=25h", "/shards/nobody", "/clusters/nobody"].map(
    async (path) => (await api(url, path)).httpStatus,
  );
  expect(await Promise.all(statuses)).toEqual([400, 400, 404, 404]);
});

test("every answer fits the document: live, with bad parameters, stale, and without a source", async ({ lab }) => {
  const fleet = await busy(lab);
  const all = routes((await api(fleet.url, "/needs/query")).needs[1].key);
  for (const [path, optional] of all) {
    expect((await api(fleet.url, path)).httpStatus, path).toBe(200);
    for (const name of optional) {
      for (const value of ["-1", "%00%ff", "9".repeat(300), "e30"])
        expect((await api(fleet.url, `${path}&${name}=${value}`)).httpStatus, `${path} ${name}=${value}`).toBeLessThan(
          500,
        );
    }
  }
  const url = await lab.dashboard(`--shard-addr=${fleet.shard}`);
  for (const [path] of all) await api(url, path);
  await fleet.program.kill();
  await eventually(url, "/cost/summary", ({ meta }) => meta.sources[0].state).toBe("stale");
  const blind = await lab.dashboard(`--shard-addr=${fleet.shard}`);
  for (const [path] of all)
    for (const server of [url, blind]) expect((await api(server, path)).httpStatus, path).not.toBe(500);
  expect(await api(blind, "/overview")).toMatchObject({
    verdict: "blind",
    unmetNeeds: null,
    totals: { machines: null, dollarsPerHour: null, shortfalls: null },
    meta: { partial: true },
  });
  expect(await api(blind, "/cost/summary")).toMatchObject({ total: null, spotSavingPerHour: null });
  expect((await api(blind, "/machines/large-0")).httpStatus).toBe(502);
});

test("answers have tags and are compressed, and notices name what changed", async ({ lab }) => {
  const { url } = await busy(lab);
  const first = await fetch(`${url}api/v1/cost/summary`);
  expect(first.headers.get("content-encoding")).toBe("gzip");
  const config = await fetch(`${url}api/v1/config`);
  expect((await fetch(config.url, { headers: { "if-none-match": config.headers.get("etag") ?? "" } })).status).toBe(
    304,
  );
  const script = await fetch(url + /src="(.*?)"/.exec(await (await fetch(url)).text())?.[1]);
  expect([script.headers.get("cache-control"), script.headers.get("content-encoding")]).toEqual([
    "max-age=31536000, immutable",
    "gzip",
  ]);
  const notices = (await fetch(`${url}api/v1/stream`)).body?.pipeThrough(new TextDecoderStream()).getReader();
  expect((await notices?.read())?.value).toContain('data: {"topics":["shards","coordinator"]}');
  await notices?.cancel();
});
