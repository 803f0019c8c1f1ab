// What an on-call engineer sees when things happen to one shard.

import { rmSync, writeFileSync } from "node:fs";
import { api, card, eventually, expect, menu, test, tile } from "./fixtures";
import { offer, onType, pods } from "./processes";

const GPU = { "nvidia.com/gpu": 8 };

test("a fresh all-in-one shows live totals and its safety limits", async ({ lab, page }) => {
  const { url, shard } = await lab.allInOne();
  await page.goto(url);
  await expect(page.getByRole("heading", { name: "All is well" })).toBeVisible();
  await expect(page.getByRole("button", { name: "Live" })).toBeVisible();
  await expect(page.getByText("Safety limits:")).toContainText(
    "at most 5% of a cluster in 10 s; a sudden drop in demand must be confirmed first",
  );
  await expect(tile(page, "Machines in use")).toHaveText("0");
  lab.operator(shard, "east").wants(pods(1, { cpu: 1 }, 100));
  await expect(tile(page, "Machines in use")).toHaveText("1");
  await expect(tile(page, "Clusters")).toHaveText("1");
});

test("the keyboard alone leads from Home to the cause and remedy of a Need that is too large", async ({
  lab,
  page,
}) => {
  const { url, shard } = await lab.allInOne([offer("small", 4, 0.2)]);
  await page.goto(url);
  lab.operator(shard, "research").wants(pods(1, GPU, 1000));
  const finding = page.getByRole("link", { name: "Cluster research lacks nvidia.com/gpu 8" });
  await expect(finding).toBeVisible();
  await page.keyboard.press("Tab");
  await expect(page.getByRole("button", { name: "Skip to the content" })).toBeFocused();
  await page.keyboard.press("Enter");
  await page.keyboard.press("Tab");
  await expect(finding).toBeFocused();
  await page.keyboard.press("Enter");
  await expect(page.getByRole("main")).toBeFocused();
  await expect(page.getByRole("alert")).toContainText(
    /Unmet: no matching supply.*What to do: .*add a matching offering/,
  );
  await expect(card(page, "What was decided")).toContainText(
    /Missing8 nvidia.com\/gpu.*0 idle, 0 in clusters, 0 not created/,
  );
  await page.keyboard.press("/");
  await page.keyboard.type("small-3");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("link", { name: "small-3" })).toBeVisible();
  await page.keyboard.press("j");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("heading", { name: "Machine small-3" })).toBeVisible();
});

test("a gang of 8 on racks of 6 and 2 shows the best rack first", async ({ lab, page }) => {
  const rack = (name: string, count: number) =>
    offer(name, count, 0, { idle: true, capacity_type: "bare-metal", labels: { rack: name } });
  const { url, shard } = await lab.allInOne([rack("r1", 2), rack("r2", 6)]);
  lab
    .operator(shard, "train")
    .wants(pods(8, { cpu: 8 }, 100, { group: "job", requirements: [{ key: "rack", operator: "OPERATOR_SAME" }] }));
  await page.goto(url);
  await page.getByRole("link", { name: /Cluster train lacks/ }).click();
  await expect(page.getByRole("alert")).toContainText("topology unsatisfiable");
  await expect(card(page, "Domains that could").getByRole("row")).toHaveText([/Domain/, /r2\s*75%/, /r1\s*25%/]);
  await page.goto(`${url}topology?key=rack&gang=2`);
  await expect(page.getByRole("row", { name: /r1/ })).toContainText("fits");
});

test("a preemption is explained on Actions and on the victim's Need", async ({ lab, page }) => {
  const { url, shard } = await lab.allInOne([offer("large", 2, 0.4)]);
  lab.operator(shard, "batch").wants(pods(2, { cpu: 8 }, 10));
  await eventually(url, "/fleet/overview", (totals) => totals.machinesByState.Configured).toBe(2);
  lab.operator(shard, "shop").wants(pods(1, { cpu: 8 }, 1_000_000));
  await page.goto(`${url}actions?kind=Preempt`);
  await page.getByRole("button", { name: "Details" }).click();
  await expect(page.locator(".details")).toContainText(
    /Victimbatch at priority 10.*priority gap 999,990, interruption penalty \$0.00.*Grace10 s/,
  );
  await menu(page, "Home");
  await page.getByRole("link", { name: /Cluster batch lacks/ }).click();
  await expect(page.getByRole("alert")).toContainText("preempted for priority 1,000,000 in shop");
  await expect(card(page, "What was decided")).toContainText("shop: 1 machine");
});

test("a cluster whose operator stops keeps its last demand", async ({ lab, page }) => {
  const { url, shard } = await lab.allInOne([offer("large", 2, 0.4)]);
  const operator = lab.operator(shard, "east").wants(pods(2, { cpu: 4 }, 100));
  await page.goto(`${url}clusters`);
  await expect(page.getByRole("row", { name: /east/ })).toContainText("reported");
  operator.stop();
  await expect(page.getByRole("row", { name: /east/ })).toContainText(/disconnected for \d+ s/);
  await page.getByRole("link", { name: "east" }).click();
  await expect(card(page, "Needs, as last reported")).toContainText("8 cores");
});

test("a roll-up that drops 95 % of its rows is held until the third", async ({ lab, page }) => {
  const { url, shard } = await lab.allInOne([offer("large", 4, 0.4)]);
  const rows = Array.from({ length: 20 }, (_, priority) => pods(1, { cpu: 1 }, priority));
  const operator = lab.operator(shard, "east").wants(...rows);
  await page.goto(url);
  await eventually(url, "/needs/query", (page) => page.total).toBe(20);
  for (const held of [1, 2]) {
    operator.wants(rows[0]);
    await expect(
      page.getByRole("link", { name: `Cluster east: a sudden drop in demand awaits confirmation (${held} of 3)` }),
    ).toBeVisible();
    expect((await api(url, "/needs/query")).total).toBe(20);
  }
  operator.wants(rows[0]);
  await eventually(url, "/needs/query", (page) => page.total).toBe(1);
  await expect(page.getByText("awaits confirmation")).toBeHidden();
});

test("a pause shows on every screen, and its suppressed actions are listed", async ({ lab, page }) => {
  const { url, shard, pause } = await lab.allInOne([offer("large", 2, 0.4)]);
  await page.goto(url);
  writeFileSync(pause, "");
  for (const screen of ["Needs", "Machines", "Cost", "Providers", "Home"]) {
    await menu(page, screen);
    await expect(page.getByRole("status")).toContainText("Paused: shard-0");
  }
  await page.getByRole("link", { name: "Suppressed actions" }).click();
  lab.operator(shard, "east").wants(pods(1, { cpu: 4 }, 100));
  await expect(page.getByRole("row", { name: /Provision/ })).toContainText("suppressed");
  rmSync(pause);
  await expect(page.getByText("Paused:")).toBeHidden();
});

test("the dry-run report prices what would be bought", async ({ lab, page }) => {
  const { url, shard } = await lab.allInOne([offer("large", 4, 0.4)], "--dry-run");
  lab.operator(shard, "east").wants(pods(3, { cpu: 8 }, 100, onType("large")));
  await page.goto(url);
  await page.getByRole("link", { name: "Report" }).click();
  await expect(tile(page, "Change in run rate")).toHaveText("+$1.20/h");
  await page.getByRole("link", { name: "Provision", exact: true }).click();
  await expect(page.getByRole("row", { name: /dry run/ })).toHaveCount(3);
});

test("50,000 Needs are filtered on the server, and the URL reproduces the view", async ({ lab, page }) => {
  const { url, shard } = await lab.allInOne([offer("large", 1, 0.4)], "--dry-run", "--cycle-interval=10s");
  for (let cluster = 0; cluster < 50; cluster++) {
    const rows = Array.from({ length: 1000 }, (_, row) =>
      pods(1, { cpu: 1 }, row % 10, { group: `g${row}`, ...onType(row < 150 ? "missing" : "large") }),
    );
    lab.operator(shard, `c${cluster}`).wants(...rows);
  }
  await page.goto(`${url}needs`);
  await expect(page.getByRole("heading", { name: "50,000 Needs" })).toBeVisible({ timeout: 240_000 });
  await page.getByLabel("Cluster").selectOption("c7");
  await page.getByLabel("Reason").selectOption("NO_MATCHING_SUPPLY");
  await expect(page.getByRole("heading", { name: "150 Needs" })).toBeVisible();
  await page.getByRole("link", { name: "Next page" }).click();
  const rows = page.locator("tbody tr td:first-child");
  await expect(rows).toHaveCount(50);
  const tab = await page.context().newPage();
  await tab.goto(page.url());
  await expect(tab.locator("tbody tr td:first-child")).toHaveText(await rows.allTextContents());
});
