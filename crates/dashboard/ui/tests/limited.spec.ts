// A reader who is limited to some clusters sees no other cluster's names or costs.

import { allPages, api, eventually, expect, menu, openapi, test, tile } from "./fixtures";
import { inspect } from "./looks";
import { ANY, offer, onType, pods } from "./processes";
import { cluster, seedHistory } from "./reports";

test("no route shows a limited reader another cluster's names or costs", async ({ lab, page }) => {
  seedHistory(`${lab.folder}/all/shard`, "secret", 20, 5000);
  const fleet = await lab.allInOne([
    offer("m7.large", 3, 0.4),
    offer("dear", 2, 7.77),
    offer("moved", 4, 0.1, { resources: { cpu: "1" } }),
  ]);
  await cluster(lab, fleet, "east", { workloads: 20, nodes: 3 });
  const { operator } = await cluster(lab, fleet, "secret", { workloads: 20, nodes: 2, suffix: "-secret" });
  // Machines move to and from another cluster, and between two of the reader's own.
  const wants = (id: string, count: number, priority: number) =>
    lab.operator(fleet.shard, id).wants(pods(count, { cpu: 1 }, priority, onType("moved")));
  const preempted = (count: number) =>
    eventually(fleet.url, "/actions?kind=Preempt&outcome=success", ({ actions }) => actions.length).toBe(count);
  const holds = (id: string, count: number) =>
    eventually(fleet.url, `/machines?state=Configured&cluster=${id}`, ({ machines }) => machines?.length).toBe(count);
  const low = wants("secret-low", 4, 1);
  await holds("secret-low", 4);
  wants("west", 2, 2);
  await holds("west", 2);
  low.stop();
  wants("north", 1, 3);
  await holds("north", 1);
  wants("secret-high", 1, 4);
  await preempted(4);
  await holds("secret-high", 1);
  operator.stop();
  await eventually(fleet.url, "/needs/query?cluster=west", ({ needs }) => needs[0].cause).toContain("secret-low");

  const flags = [`--shard-addr=${fleet.shard}`, "--auth=proxy", "--trusted-proxy=127.0.0.1"];
  const proxied = await lab.dashboard(...flags, "--auth-proxy-clusters-header=X-Clusters");
  const as = (clusters: string) => ({ headers: { "x-forwarded-user": "ana", "x-clusters": clusters } });
  const key = (await api(fleet.url, "/needs/query?cluster=west")).needs[0].key;
  const refused = new Set();
  for (const [route, { get }] of Object.entries<any>(openapi.paths)) {
    if (!get || route === "/stream") continue;
    const required = get.parameters
      .filter((one: any) => one.required && one.in === "query")
      .map((one: any) => one.name);
    for (const q of ["e", "api-a", "moved"]) {
      const values: Record<string, string> = {
        shard: "shard-0",
        pod: "shard-0",
        cluster: route === "/workload" ? "east" : "west",
        key,
        q,
        by: "cluster",
        namespace: "payments",
        kind: "Deployment",
        name: "api",
        id: route.includes("machines") ? "m7.large-0" : "east",
      };
      const path = `${route.replace(/\{(\w+)\}/g, (_, name) => values[name])}?${required.map((name: string) => `${name}=${values[name]}`).join("&")}`;
      // The unlimited reader fills the cache that both share.
      await (await fetch(`${proxied}api/v1${path}`, as("*"))).text();
      const response = await fetch(`${proxied}api/v1${path}`, as("east, west,north,not-yet"));
      if (response.status === 403) refused.add(route);
      else expect(response.status, path).toBe(200);
      expect(await response.text(), path).not.toMatch(/secret|15\.54/);
    }
  }
  expect([...refused].sort()).toEqual([
    "/available-capacity",
    "/capacity/forecast",
    "/contention",
    "/coordinator",
    "/domains",
    "/finops/snapshot",
    "/fleet/actions",
    "/providers",
    "/shard-reports",
    "/shards/{pod}/trends",
    "/topology",
  ]);
  expect((await api(proxied, "/sessions", as("*"))).total).toBe(6);
  expect((await api(proxied, "/sessions", as(""))).httpStatus).toBe(403);

  const url = await lab.dashboard(`--shard-addr=${fleet.shard}`, "--clusters=east,west,north");
  const answer = async (path: string, name: string) => {
    const response = await fetch(`${url}api/v1${path}${name}`);
    return [response.status, (await response.text()).replaceAll(name, "")];
  };
  // What is hidden cannot be told from what does not exist.
  for (const path of ["/clusters/", "/workloads?cluster=", "/cost/history?cluster=", "/export/machines.csv?cluster="])
    expect(await answer(path, "secret")).toEqual([404, (await answer(path, "nobody"))[1]]);
  expect(await answer("/machines/", "dear-0")).toEqual([404, (await answer("/machines/", "nothing-0"))[1]]);
  const found = await api(url, "/search?q=secret");
  expect(["clusters", "machines", "needs", "namespaces", "workloads", "pods"].flatMap((kind) => found[kind])).toEqual(
    [],
  );
  expect((await api(url, "/actions?q=secret")).actions).toEqual([]);
  expect(await api(url, "/needs/query?q=secret")).toMatchObject({ needs: [], total: null });
  expect((await api(url, "/history")).timestamps).toEqual([]);
  expect((await api(url, "/shards")).shards[0]).toMatchObject({ dollarsPerHour: null, machines: null });
  const { series } = await api(url, "/cost/history?by=workload");
  expect(series.filter((one: any) => one.totalDollars > 1 || one.category === "idle")).toEqual([]);
  const ids = (await allPages(url, "/actions?kind=Preempt&outcome=success&limit=1", "actions")).map(({ id }) => id);
  expect([ids.length, new Set(ids).size]).toEqual([4, 4]);
  const post = {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: '{"changes":[{"kind":"loseSpot"}]}',
  };
  expect((await api(url, "/what-if", post)).httpStatus).toBe(403);
  const notices = (await fetch(`${url}api/v1/stream`)).body?.pipeThrough(new TextDecoderStream()).getReader();
  expect((await notices?.read())?.value).toMatch(
    /^id: [\w.-]+\nretry: ?\d+\ndata: \{"topics":\["shards","coordinator"\]\}\s+$/,
  );
  await notices?.cancel();

  await page.goto(url);
  await expect(tile(page, "Run rate")).toHaveText("$1.30/h");
  await expect(tile(page, "Clusters")).toHaveText("3");
  await inspect(page, "home", ["light"]);
  await expect(page.getByRole("link", { name: "What if" })).toBeHidden();
  for (const screen of ["Workloads", "Clusters", "Machines", "Actions", "Cost", "Needs", "Shards"]) {
    await menu(page, screen);
    await expect(page.locator("tbody tr").first()).toBeVisible();
    await expect(page.locator("main")).not.toContainText("secret");
  }
});

test("a limit that would have no effect is refused at the start", async ({ lab }) => {
  const program = lab.start(
    "dashboard",
    `--listen=${ANY}`,
    "--shard-addr=127.0.0.1:1",
    "--auth-proxy-clusters-header=X",
  );
  expect([await program.exitCode(), program.output]).toEqual([2, expect.stringContaining("without --auth=proxy")]);
});
