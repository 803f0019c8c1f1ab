// Workloads, pods and nodes by name, and their cost over 30 days.

import { allPages, api, card, eventually, expect, menu, test, tile } from "./fixtures";
import { inspect } from "./looks";
import { offer, pods } from "./processes";
import { cluster, date, KEPT, OFFERS, seedHistory, TOO_LARGE } from "./reports";

const ALL = ["light", "dark", "narrow"] as const;

test("among 20 workloads, names lead to why a pod is pending and what keeps a node", async ({ lab, page }) => {
  const fleet = await lab.allInOne([...OFFERS, offer("spare", 1, 0.2, { idle: true, resources: { cpu: "1" } })]);
  const { machines } = await cluster(lab, fleet, "prod", { workloads: 20, nodes: 4 });
  const search = async (text: string) => {
    await page.getByRole("searchbox", { name: "Search" }).fill(text);
    await page.keyboard.press("Enter");
  };
  await page.goto(fleet.url);
  await expect(tile(page, "Pending pods")).toHaveText("2");
  await expect(page.locator("main")).not.toContainText(/Speculative|roll-up|\bNeeds?\b/);
  await inspect(page, "home", ALL);
  await page.getByRole("link", { name: "Deployment payments/api has 1 pending pod in cluster prod" }).click();
  await expect(page.getByRole("alert")).toHaveText(`1 pending pod: no machine${TOO_LARGE}`);
  await expect(tile(page, "Pods on nodes")).toHaveText("2 of 3");
  await expect(card(page, "Its nodes").getByRole("link")).toHaveText(["ip-10-0-0-0", "ip-10-0-0-1"]);

  await menu(page, "Workloads");
  await expect(page.locator("tbody tr")).toHaveCount(20);
  await expect(page.getByRole("row", { name: /api Deployment payments/ })).toContainText("prod2/3$0.11/hno machine");
  await inspect(page, "workloads", ALL);
  await page.getByLabel("Pods", { exact: true }).selectOption("true");
  await expect(page.locator("tbody tr")).toHaveCount(2);
  await page.getByRole("link", { name: "worker" }).click();
  await expect(card(page, "Machines chosen")).toContainText(machines[3]);
  await expect(card(page, "Why m7.large")).toContainText("before r7.large (on-demand) at $0.53 an hour");
  await inspect(page, "workload", ALL);

  await search("payments");
  await expect(card(page, "Namespaces").locator("tbody tr")).toHaveCount(1);
  await expect(card(page, "Workloads").locator("tbody tr")).toHaveCount(5);
  await inspect(page, "search", ["light", "narrow"]);
  await search("api-big");
  await expect(card(page, "Pods")).toContainText(TOO_LARGE);
  await search("storefront/ledger-a");
  await card(page, "Pods").getByRole("link", { name: "ip-10-0-0-2" }).click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText(`Machine ${machines[2]}`);
  await expect(card(page, "Its workloads").locator("tbody tr")).toHaveCount(10);
  await inspect(page, "machine", ["light", "narrow"]);
  await search("ip-10-0-0-3");
  await expect(card(page, "Machines and nodes")).toContainText(machines[3]);

  await page.goto(`${fleet.url}cluster?id=prod`);
  const node = card(page, "Nodes").getByRole("row", { name: /ip-10-0-0-0/ });
  await expect(node).toContainText(/90%7.2 cores of 8 cores\s*50%16 GiB of 32 GiB\$0.40\/h/);
  await expect(node).toContainText(KEPT);
  await inspect(page, "cluster", ALL);
  await node.getByRole("button", { name: "Details" }).click();
  await expect(page.locator(".details tbody tr")).toHaveCount(10);
  await menu(page, "Needs");
  await expect(card(page, "1 Need")).not.toContainText("instance-type");

  await page.goto(`${fleet.url}cost?by=namespace`);
  const costs = card(page, "Last 30 days");
  await expect(costs.getByRole("row", { name: /Unused capacity/ })).toContainText("$0.48/h");
  await expect(costs.getByRole("row", { name: /Idle machines/ })).toContainText("$0.20/h");
  await expect(costs.getByRole("link", { name: "payments" })).toBeVisible();
  await expect(costs.locator(".bar.partial").last()).toBeVisible();
  await inspect(page, "cost-first-day", ALL);
});

test("2,000 workloads on two shards are paged, and their 30 days add up in charts and CSV", async ({ lab, page }) => {
  const seeded =
    seedHistory(`${lab.folder}/one`, "east", 1500, 280) + seedHistory(`${lab.folder}/two`, "west", 500, 100);
  const start = async (id: string) =>
    lab.shard(id, await lab.provider([offer("m7.large", 40, 0.4, { name: id })]).ready("provider")).ready("shard");
  const [one, two] = await Promise.all([start("one"), start("two")]);
  const url = await lab.dashboard(`--shard-addr=${one},${two}`);
  await cluster(lab, { url, shard: one }, "east", { workloads: 1500, nodes: 30 });
  await cluster(lab, { url, shard: two }, "west", { workloads: 500, nodes: 10 });
  const keys = (await allPages(url, "/workloads?limit=700", "workloads")).map(
    (row) => `${row.cluster} ${row.namespace} ${row.name}`,
  );
  expect([keys.length, keys]).toEqual([2000, [...new Set(keys)].sort()]);
  const csv = async (path: string) =>
    (await (await fetch(`${url}api/v1/export/${path}`)).text()).trim().split("\n").slice(1);
  expect(await csv("workloads.csv")).toHaveLength(2000);

  await page.goto(`${url}workloads`);
  await expect(page.getByRole("heading", { name: "2,000 workloads" })).toBeVisible();
  await inspect(page, "workloads", ["light"]);
  await page.getByLabel("Cluster").selectOption("west");
  await page.getByLabel("Namespace").fill("search");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("heading", { name: "125 workloads" })).toBeVisible();
  await page.getByRole("link", { name: "Next page" }).click();
  await expect(page.locator("tbody tr")).toHaveCount(25);

  const sum = (values: number[]) => values.reduce((sum, value) => sum + value, 0);
  for (const by of ["cluster", "namespace", "workload"]) {
    const { days, series } = await api(url, `/cost/history?by=${by}&limit=25`);
    expect(days.filter((day: any) => day.partial).map((day: any) => day.date)).toEqual([date(10), date(0)]);
    expect(sum(series.flatMap((one: any) => one.dollars.slice(0, -1)))).toBeCloseTo(seeded, 2);
    const past = (await csv(`cost-history.csv?by=${by}`)).filter((row) => !row.includes(date(0)));
    expect(sum(past.map((row) => Number(row.split(",")[6])))).toBeCloseTo(seeded, 2);
  }
  await menu(page, "Cost");
  const costs = card(page, "Last 30 days");
  await expect(costs.locator(".bar")).toHaveCount(30);
  await expect(costs.locator(".bar.partial")).toHaveCount(2);
  await inspect(page, "cost-by-cluster", ["light"]);
  await costs.getByRole("link", { name: "Workload", exact: true }).click();
  await expect(costs.getByRole("row", { name: /Others/ })).toBeVisible();
  await inspect(page, "cost-by-workload", ["light"]);
  await costs.getByRole("link", { name: "Cluster", exact: true }).click();
  await costs.getByRole("link", { name: "east", exact: true }).click();
  await expect(costs.getByRole("link", { name: "payments", exact: true })).toBeVisible();
  await inspect(page, "cost-by-namespace", ALL);
  await costs.getByRole("button", { name: "Show days as table" }).click();
  await expect(costs.getByRole("row", { name: date(10) })).toContainText("12 h recorded");
  await costs.getByRole("link", { name: "payments", exact: true }).click();
  await costs
    .getByRole("link", { name: /^payments\/api/ })
    .first()
    .click();
  await expect(tile(page, "CPU requested")).toHaveText("1.5 cores");
});

test("Pending pods that nothing reports are not well", async ({ lab, page }) => {
  const { url, shard } = await lab.allInOne(OFFERS);
  const operator = lab.operator(shard, "prod").reports({ placement: true, workloadReport: { unreportedPods: 40 } });
  await eventually(url, "/overview", ({ verdict }) => verdict).toBe("degraded");
  await page.goto(url);
  await expect(page.locator(".findings")).toContainText(
    /Cluster prod has 40 Pending pods.*--pod-demand.*pod controller/,
  );
  await page.getByRole("link", { name: /Cluster prod has/ }).click();
  await expect(page.getByRole("alert")).toContainText("--pod-demand");
  operator.reports({ placement: true, workloadReport: {} });
  await eventually(url, "/overview", ({ verdict }) => verdict).toBe("ok");
});

test("names that are switched off, and a shard that is too old for them, give a note", async ({ lab, page }) => {
  const { url, shard } = await lab.allInOne(OFFERS);
  const workloadReport = { namesOff: true, namespaces: [{ omittedWorkloads: 3 }] };
  lab.operator(shard, "prod").reports({ needs: [pods(1, { cpu: 8 }, 100)], workloadReport });
  for (const screen of ["workloads", "cluster?id=prod", "search?q=payments"]) {
    await page.goto(url + screen);
    await expect(page.locator(".notice.info")).toContainText("--report-names");
  }
  const old = await lab.dashboard(`--shard-addr=${await lab.oldShard(shard)}`);
  await eventually(old, "/overview", ({ verdict, meta }) => [verdict, meta.partial]).toEqual(["ok", false]);
  for (const screen of ["workloads", "cost", "search?q=payments"]) {
    await page.goto(old + screen);
    await expect(page.locator(".notice.info")).toContainText("Shard shard-0 is too old to report workloads");
    await expect(page.locator(".caveat, .notice.bad")).toHaveCount(0);
  }
  expect((await fetch(`${old}api/v1/export/cost-history.csv`)).status).toBe(503);
});

test("names that look like markup or formulas stay text", async ({ lab, page }) => {
  const [fleet, suffix] = [await lab.allInOne(OFFERS), `<img/src=x/onerror=alert(1)>",=1&`];
  const { operator, machines } = await cluster(lab, fleet, "=2+5", { workloads: 2, nodes: 1, suffix });
  await eventually(
    fleet.url,
    "/cost/history?by=workload",
    ({ series }) => series[0]?.totalDollars > 0 && series[0].name,
  ).toContain(suffix);
  const [name, id] = [encodeURIComponent(suffix), encodeURIComponent("=2+5")];
  for (const screen of [
    "",
    "cost?by=workload",
    `cluster?id=${id}`,
    `machine?id=${machines[0]}`,
    `search?q=${name.slice(0, 6)}`,
    "workloads",
  ]) {
    await page.goto(fleet.url + screen);
    await expect(page.getByRole("link", { name: `api${suffix}` }).first()).toBeVisible();
    await expect(page.locator("main img")).toHaveCount(0);
  }
  await page.getByRole("link", { name: `api${suffix}` }).click();
  await expect(page.getByRole("alert")).toContainText(TOO_LARGE + suffix);
  await page.goto("about:blank");
  const workloads = [{ name: "=cmd()", boundPods: 1, dollarsPerHour: 0.1 }];
  operator.reports({
    needs: [pods(1, { cpu: 8 }, 100)],
    workloadReport: { namespaces: [{ name: "@sum", workloads }] },
  });
  for (const file of ["workloads.csv", "cost-history.csv?by=workload"]) {
    const text = async () => (await fetch(`${fleet.url}api/v1/export/${file}`)).text();
    await expect.poll(text).toContain(`"'=2+5","'@sum","Deployment","'=cmd()"`);
  }
});
