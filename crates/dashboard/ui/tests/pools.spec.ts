// Pools with their limits, cost and commitments, and the machines that clusters compete for.

import { api, card, eventually, expect, menu, test } from "./fixtures";
import { inspect } from "./looks";
import { offer, pods } from "./processes";

const POLICY = `format: bigfleet.policy/v1
commitments: [{name: "savings-plan", covers: {machines: 5}, dollarsPerHour: 1, until: 2099-01-01}]
`;

test("a pool shows its limits, cost and rollout, and leads to its nodes", async ({ lab, page }) => {
  const flag = `--policy-file=${lab.file("policy.yaml", POLICY)}`;
  const { url, shard } = await lab.allInOne([offer("large", 30, 0.4)], flag);
  const needs = [pods(3, { cpu: 8 }, 100)];
  const operator = lab.operator(shard, "prod").wants(...needs);
  await eventually(url, "/machines?state=Configured", ({ machines }) => machines?.length).toBe(3);
  const { machines } = await api(url, "/machines?state=Configured");
  const nodes = machines.map(({ id }: any, at: number) => ({
    machineId: id,
    use: "USE_BUSY",
    priority: 100,
    pool: at < 2 ? "web" : "batch",
  }));
  const pools = [
    { name: "web", limits: [{ name: "nodes", limit: 2, used: 2 }], driftedNodes: 1 },
    { name: "batch", problem: "no machine meets <i>its</i> requirements" },
  ];
  operator.reports({ needs, placement: true, nodeReport: { nodes, pools } });
  await eventually(url, "/pools", ({ pools }) => pools?.[1]?.committedNodes).toBe(2);

  await page.goto(url);
  await menu(page, "Pools");
  const web = page.getByRole("row", { name: /^web/ });
  for (const text of ["Machines: 2, limit 2 reached", "$0.40/h", "2 nodes with a commitment", "1 drifted", "Ready"]) {
    await expect(web).toContainText(text);
  }
  await expect(page.getByRole("row", { name: /^batch/ })).toContainText("meets <i>its</i> requirements");
  await expect(card(page, "Commitments").getByRole("row", { name: /^savings-plan/ })).toContainText("machines: 3 of 5");
  await inspect(page, "pools", ["light", "dark", "narrow"]);
  await web.getByRole("link", { name: "web" }).click();
  await expect(card(page, "2 machines").locator("tbody tr")).toHaveCount(2);
  expect((await api(url, "/search?q=batch")).machines).toHaveLength(1);
  await page.goto(`${url}cluster?id=prod`);
  await expect(page.getByRole("columnheader", { name: "Pool" })).toBeVisible();
  await menu(page, "Cost");
  await expect(card(page, "Commitments")).toContainText("$0.40/h");

  const limited = await lab.dashboard(`--shard-addr=${shard}`, "--clusters=other");
  expect((await api(limited, "/pools")).pools ?? []).toEqual([]);
});

test("contention names who lacks a kind of machine, who holds it, and how many to add", async ({ lab, page }) => {
  const { url, shard } = await lab.allInOne([offer("large", 4, 0.4)]);
  lab.operator(shard, "shop").wants(pods(4, { cpu: 8 }, 1000));
  await eventually(url, "/fleet/overview", (totals) => totals.machinesByState.Configured).toBe(4);
  lab.operator(shard, "batch").wants(pods(2, { cpu: 8 }, 10));
  lab.operator(shard, "research").wants(pods(1, { cpu: 8 }, 100));
  await eventually(url, "/contention", ({ shapes }) => shapes?.[0]?.machinesToAdd).toBe(3);

  await page.goto(url);
  await menu(page, "Contention");
  await expect(card(page, "Who lacks them").getByRole("link")).toHaveText(["research", "batch"]);
  await expect(card(page, "Who holds them")).toContainText("for priorities of 1,000 and above");
  await expect(card(page, "Who holds them").getByRole("row", { name: /^shop/ })).toContainText("4");
  await expect(page.locator("main")).toContainText("Add at least 3 machines like large");
  await inspect(page, "contention", ["light", "dark", "narrow"]);
});
