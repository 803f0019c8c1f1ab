// Every screen, empty, busy and failing: accessible, without overflow, and with other programs' text as text.

import { execFileSync } from "node:child_process";
import { chmodSync } from "node:fs";
import type { Page } from "@playwright/test";
import { api, card, eventually, expect, test } from "./fixtures";
import { inspect, type Look } from "./looks";
import { offer, onType, pods } from "./processes";

const LISTS = [
  "",
  "workloads",
  "needs",
  "pools",
  "contention",
  "machines",
  "actions",
  "cost",
  "clusters",
  "what-if",
  "dry-run",
  "topology",
  "shards",
  "coordinator",
  "providers",
  "about",
];

async function visit(page: Page, url: string, screens: string[], looks: Look[]) {
  for (const screen of screens) {
    await page.goto(url + screen);
    await inspect(page, screen.split("?")[0] || "home", looks);
  }
}

test("empty", async ({ lab, page }) => {
  const { url } = await lab.allInOne(undefined, "--seed-profile=none");
  await eventually(url, "/overview", ({ verdict }) => verdict).toBe("ok");
  await visit(page, url, LISTS, ["light"]);
});

test("busy", async ({ lab, page }) => {
  const spot = { capacity_type: "spot", interruption_probability: 0.05, instance_type: "m7.large" };
  const gpu = { resources: { cpu: "32", memory: "256Gi", "nvidia.com/gpu": "4" } };
  const offers = [
    offer("m7.large", 10, 0.4032),
    offer("spot", 5, 0.1419, spot),
    offer("g6.xlarge", 2, 4.6, gpu),
    offer("c7.large", 2, 0.357, { idle: true }),
  ];
  const { url, shard } = await lab.allInOne(offers);
  const size = { cpu: 4, memory: 2 ** 33 };
  lab.operator(shard, "batch-eu").wants(pods(20, size, 10, onType("m7.large")));
  lab.operator(shard, "research").wants(pods(3, { "nvidia.com/gpu": 4 }, 1000));
  await eventually(url, "/fleet/overview", (totals) => totals.machinesByState.Configured).toBe(12);
  lab
    .operator(shard, "shop-eu")
    .wants(pods(14, size, 1_000_000, { ...onType("m7.large"), interruptionPenaltyBucket: "PENALTY_BUCKET_64" }));
  await eventually(url, "/history", ({ timestamps }) => timestamps.length).toBeGreaterThan(2);
  const { key } = (await api(url, "/needs/query?cluster=batch-eu")).needs[0];
  const details = [
    `need?shard=shard-0&cluster=batch-eu&key=${key}`,
    "machine?id=spot-0",
    "cluster?id=shop-eu",
    "shard?id=shard-0",
    "search?q=shop",
  ];
  await visit(page, url, [...LISTS, ...details], ["light", "dark", "narrow"]);
  await page.goto(`${url}what-if`);
  await page.getByRole("combobox", { name: "Change" }).selectOption("Lose a zone");
  await page.getByLabel("Zone", { exact: true }).fill("zone-a");
  await page.getByRole("button", { name: "Predict" }).click();
  await expect(card(page, "Lost")).toBeVisible();
  await inspect(page, "prediction", ["light", "dark", "narrow"]);
});

test("failing, with names and errors that look like markup, formulas and commands", async ({ lab, page }) => {
  const [cluster, error] = ["=2+5<img/src=x/onerror=alert(1)>';$(id)", "<script>alert(2)</script> kubelet refused"];
  const boot = lab.file("boot.sh", `#!/bin/sh\necho '${error}' >&2\nexit 1\n`);
  chmodSync(boot, 0o755);
  const provider = lab.provider(
    [offer("<b>big", 6, 0.4, { name: "big", labels: { note: "<i>label</i>" } })],
    `--boot-command=${boot}`,
  );
  const shard = await lab.shard("shard-0", await provider.ready("provider")).ready("shard");
  const silent = lab.shard("shard-1", await lab.provider([]).ready("provider"));
  const url = await lab.dashboard(`--shard-addr=${shard},${await silent.ready("shard")}`);
  lab.operator(shard, cluster).wants(pods(1, { cpu: 8 }, 100));
  await eventually(url, "/fleet/overview", (totals) => totals.machinesByState.Failed).toBeGreaterThan(2);

  const csv = await (await fetch(`${url}api/v1/export/needs.csv`)).text();
  expect(csv).toContain(`"shard-0","'${cluster}"`);
  await page.goto(url);
  await expect(page.locator(".findings")).toContainText(error);
  await page.getByRole("link", { name: `Cluster ${cluster}` }).click();
  await expect(page.getByRole("heading", { level: 1 })).toHaveText(`A Need of ${cluster}`);
  const command = await page.locator(".command code").innerText();
  const words = execFileSync("sh", ["-c", command.replace("bigfleet", "printf '%s\\n'")], { encoding: "utf8" });
  expect(words.split("\n")).toContain(`--cluster=${cluster}`);
  await inspect(page, "need", ["light"]);

  await eventually(url, "/shards", ({ shards }) => shards[1].state).toBe("live");
  await silent.kill();
  await eventually(url, "/shards", ({ shards }) => shards[1].state).toBe("stale");
  await visit(page, url, [...LISTS, "shard?id=shard-1", "machine?id=big-0"], ["light", "narrow"]);
  await expect(page.getByText("note=<i>label</i>")).toBeVisible();
  await expect(page.locator("main img, main script, main i")).toHaveCount(0);
  await page.goto(`${url}machines?state=Draining`);
  await expect(page.locator("main")).toContainText("Unknown: the sources that answer have none.");
});
