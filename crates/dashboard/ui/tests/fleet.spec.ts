// Several shards behind a coordinator, and what is shown when parts of them fail.

import { allPages, api, eventually, expect, menu, test, tile } from "./fixtures";
import { ANY, offer, pods, type Lab } from "./processes";

async function twoShards(lab: Lab) {
  const coordinator = lab.start(
    "coordinator",
    `--data-dir=${lab.folder}/coordinator`,
    `--listen=${ANY}`,
    `--raft-bind=${ANY}`,
    "--metrics-addr=0",
    "--bootstrap",
  );
  const flags = [`--coordinator-addr=${await coordinator.ready("coordinator")}`, "--coordinator-heartbeat-interval=1s"];
  const start = async (id: string, cluster: string, price: number, first: number) => {
    const provider = lab.provider([offer("large", 7, price, { name: id })]);
    const shard = lab.shard(id, await provider.ready("provider"), ...flags);
    // The priorities of the two shards alternate.
    lab
      .operator(await shard.ready("shard"), cluster)
      .wants(...[0, 2, 4, 6, 8].map((step) => pods(1, { cpu: 8 }, first + step)));
    return { shard, provider };
  };
  const [one, two] = await Promise.all([start("one", "east", 0.5, 0), start("two", "west", 0.25, 1)]);
  const url = await lab.dashboard(flags[0]);
  await eventually(url, "/fleet/overview", (totals) => totals.machinesByState.Configured).toBe(10);
  return { coordinator, one, two, url, flags };
}

test("pages of two shards are merged in order, with every row once", async ({ lab }) => {
  const { url } = await twoShards(lab);
  await eventually(url, "/actions?kind=Provision", ({ actions }) => actions.length).toBe(10);
  for (const limit of [1, 3, 5, 100]) {
    expect((await allPages(url, `/needs/query?limit=${limit}`, "needs")).map((need) => need.priority)).toEqual([
      9, 8, 7, 6, 5, 4, 3, 2, 1, 0,
    ]);
    const ids = ["one", "two"].flatMap((name) => [0, 1, 2, 3, 4, 5, 6].map((number) => `${name}-${number}`));
    expect((await allPages(url, `/machines?limit=${limit}`, "machines")).map((machine) => machine.id)).toEqual(ids);
    const actions = await allPages(url, `/actions?kind=Provision&limit=${limit}`, "actions");
    expect(new Set(actions.map((action) => action.id)).size).toBe(10);
    expect(actions.map((action) => action.time)).toEqual(
      actions
        .map((action) => action.time)
        .sort()
        .reverse(),
    );
  }
  expect((await api(url, "/needs/query?cluster=west")).total).toBe(5);
  expect((await api(url, "/needs/query?cluster=north")).httpStatus).toBe(404);
  expect((await api(url, "/cost/summary")).total.dollarsPerHour).toBe(3.75);
});

test("without the coordinator, the shards' screens keep working", async ({ lab, page }) => {
  const { url, coordinator } = await twoShards(lab);
  await page.goto(`${url}coordinator`);
  await expect(page.getByRole("row", { name: /two/ })).toContainText("live");
  await coordinator.kill();
  await expect(page.getByRole("heading", { name: /Unreachable since \d\d:\d\d:\d\d/ })).toBeVisible();
  for (const [screen, text] of [
    ["Needs", "10 Needs"],
    ["Machines", "14 machines"],
    ["Actions", "Provision"],
    ["Home", "The coordinator is unreachable"],
  ]) {
    await menu(page, screen);
    await expect(page.locator(".card", { hasText: text }).first()).toBeVisible();
    await expect(page.locator(".caveat")).toHaveCount(0);
  }
});

test("a shard that dies is stale, then rebuilding, and never zero", async ({ lab, page }) => {
  const provider = lab.provider([offer("large", 2, 0.5, { idle: true })], `--state=${lab.folder}/provider`);
  const [cloud, shard] = [await provider.ready("provider"), lab.shard("one", await provider.ready("provider"))];
  const address = await shard.ready("shard");
  const url = await lab.dashboard(`--shard-addr=${address}`);
  await page.goto(`${url}cost`);
  await expect(tile(page, "Run rate")).toHaveText("$1.00/h");
  await Promise.all([shard.kill(), provider.kill()]);
  await expect(page.getByRole("status")).toContainText("0 of 1 shard answering");
  await expect(page.locator("main > .caveat")).toContainText(/Stale since .*shard one does not answer/);
  await expect(tile(page, "Run rate")).toHaveText("$1.00/h");
  expect((await fetch(`${url}api/v1/export/machines.csv`)).status).toBe(502);

  lab.shard("one", cloud, `--listen=${address}`);
  await menu(page, "Home");
  await expect(page.getByRole("link", { name: "Shard one is rebuilding" })).toBeVisible();
  await expect(tile(page, "Run rate")).toHaveText("—");
  await expect(tile(page, "Pod groups without machines")).toHaveText("—");
  await menu(page, "Needs");
  await expect(page.getByText("Unknown: shard one is rebuilding")).toBeVisible();

  lab.provider([], `--state=${lab.folder}/provider`, `--addr=${cloud}`);
  await menu(page, "Home");
  await expect(tile(page, "Run rate")).toHaveText("$1.00/h");
  await expect(page.getByRole("heading", { name: "All is well" })).toBeVisible();
});

test("a page whose server ends says so, and keeps what it showed", async ({ lab, page, expectedErrors }) => {
  const { url, program } = await lab.allInOne([offer("large", 2, 0.5, { idle: true })]);
  await page.goto(url);
  await expect(tile(page, "Run rate")).toHaveText("$1.00/h");
  expectedErrors.push(/net::ERR_/);
  await program.kill();
  await expect(page.getByRole("status")).toContainText("Not updating");
  await expect(page.locator("main > .caveat")).toContainText("Stale since");
  await expect(tile(page, "Run rate")).toHaveText("$1.00/h");
});
