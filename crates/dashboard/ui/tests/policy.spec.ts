// Use against the limits of a fleet policy, its problems, and what a limited reader sees of them.

import { createHash } from "node:crypto";
import { api, card, eventually, expect, menu, test, tile } from "./fixtures";
import { inspect } from "./looks";
import { offer, pods } from "./processes";

const POLICY = `format: bigfleet.policy/v1
fleet: {limits: {dollarsPerHour: 2.93}, shares: {shard-0: 1}}
defaults: {maxPriority: 1000}
clusters:
  secret:
    limits: {machines: 3, resources: {memory: 256Gi}}
    floor: {machines: 2}
    preemption: {machines: 5, per: 10m, sparePinned: true}
    capacityTypes: [bare-metal, on-demand]
  shop:
    limits: {machines: 20}
  secret-typo:
    limits: {machines: 1}
`;

test("the screens show use against a fleet policy, and a limited reader only its own", async ({ lab, page }) => {
  const file = lab.file("policy.yaml", POLICY);
  const { url, shard } = await lab.allInOne([offer("large", 30, 0.4)], `--policy-file=${file}`);
  const rule = (id: string) => eventually(url, `/clusters/${id}`, ({ session }) => session?.policy?.restraint ?? "");
  const machines = () => eventually(url, "/fleet/overview", (totals) => totals.machinesByState.Configured);
  lab.operator(shard, "secret").wants(pods(5, { cpu: 8 }, 100));
  await machines().toBe(3);
  lab.operator(shard, "shop").wants(pods(10, { cpu: 8 }, 100));
  await machines().toBe(7);
  await rule("secret").toContain("3 machines");
  await rule("shop").toContain("2.93");

  await page.goto(`${url}clusters`);
  await expect(page.getByRole("row", { name: /^shop/ })).toContainText("Machines: 4, limit 20");
  await expect(page.getByRole("row", { name: /^secret/ })).toContainText("held back");
  await inspect(page, "clusters", ["light", "narrow"]);
  await page.getByRole("link", { name: "secret" }).click();
  await expect(card(page, "Fleet policy").getByRole("definition")).toHaveText([
    /Machines: 3, limit 3 reached.*memory: 96Gi, limit 256Gi/,
    "Machines: 3, floor 2",
    "1,000",
    /^loses at most 5 machines in 10 min, \d now; pinned pods are spared$/,
    "bare-metal, on-demand",
  ]);
  await inspect(page, "cluster", ["light", "dark", "narrow"]);

  await menu(page, "What if");
  await page.getByLabel("Change", { exact: true }).selectOption("setPolicy");
  await page.getByLabel("Policy file").fill(POLICY.replace("2.93", "100"));
  await page.getByRole("button", { name: "Predict" }).click();
  await expect(tile(page, "Machines bought")).toHaveText("+6");

  lab.file("policy.yaml", `${POLICY}"<img src=secret>": 1\n`);
  await menu(page, "Home");
  const findings = page.getByRole("region", { name: "Findings" });
  await expect(findings).toContainText("Shard shard-0 has an invalid policy file");
  await expect(findings).toContainText("<img src=secret>");
  await expect(findings).toContainText("No rule takes effect for secret-typo");
  await expect(findings).toContainText("The fleet policy limits this cluster to 3 machines");
  await expect(card(page, "Fleet policy")).toContainText("List prices: $2.80/h, limit $2.93/h");
  await expect(card(page, "Fleet policy")).toContainText(
    createHash("sha256").update(POLICY).digest("hex").slice(0, 12),
  );
  await inspect(page, "home", ["light", "narrow"]);
  await menu(page, "Actions");
  await expect(page.getByRole("row", { name: /Policy invalid/ })).toContainText("last valid one stays in force");
  expect((await api(url, "/actions?kind=Policy&outcome=invalid")).actions).toHaveLength(1);
  await page
    .getByRole("row", { name: /Policy success/ })
    .getByLabel("Details")
    .click();
  await inspect(page, "actions", ["light"]);

  const limited = await lab.dashboard(`--shard-addr=${shard}`, "--clusters=shop");
  const { key } = (await api(limited, "/needs/query")).needs[0];
  const paths = ["/overview", "/shards", "/sessions", "/actions", "/needs/query", `/needs/shard-0/shop/${key}`];
  for (const path of [...paths, "/needs?shard=shard-0", "/workloads", "/export/needs.csv", "/export/actions.csv"]) {
    const response = await fetch(`${limited}api/v1${path}`);
    expect(response.status, path).toBe(200);
    expect(await response.text(), path).not.toMatch(/secret|(?<![\d:])2\.(93|80?)\b|policy\.yaml|\bPolicy\b/);
  }
  expect((await api(limited, "/needs/query?q=2.93")).needs).toEqual([]);
  await page.goto(limited);
  await expect(findings).toContainText("The fleet policy limits this shard's machines");
  await expect(card(page, "Fleet policy")).toBeHidden();
  await menu(page, "Clusters");
  await expect(page.getByRole("row", { name: /^shop/ })).toContainText("Machines: 4, limit 20");
});
