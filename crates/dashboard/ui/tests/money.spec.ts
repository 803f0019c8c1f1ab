// Dollars, against the provider's List and the metrics, and predictions.

import { api, card, eventually, expect, menu, test, tile } from "./fixtures";
import { offer, onType, pods, type Lab } from "./processes";

/** From the provider's own List. */
function listed(lab: Lab, provider: string): any[] {
  const machines = JSON.parse(lab.run("ctl", "machines", `--provider=${provider}`, "--output=json"));
  return machines.filter((machine: any) => machine.state !== "Speculative");
}

const cents = (values: number[]) => values.reduce((sum, value) => sum + value, 0).toFixed(2);

test("every sum agrees with the provider's List and the metrics to the cent", async ({ lab, page }) => {
  const spot = { capacity_type: "spot", interruption_probability: 0.1, instance_type: "large" };
  const offers = [
    offer("large", 40, 0.3847),
    offer("spot", 9, 0.1213, spot),
    offer("spare", 3, 1.0071, { idle: true }),
  ];
  const { url, shard, provider, program } = await lab.allInOne(offers);
  lab.operator(shard, "east").wants(pods(17, { cpu: 8 }, 100, onType("large")));
  lab.operator(shard, "west").wants(pods(6, { cpu: 8 }, 10, onType("large")));
  await eventually(
    url,
    "/cost/breakdown?by=state",
    ({ lines }) => lines.find((line: any) => line.value === "Configured")?.machines,
  ).toBe(23);
  const machines = listed(lab, provider);
  const expected = cents(machines.map((machine) => machine.price_per_hour));
  expect(expected).toBe(cents([14 * 0.3847, 9 * 0.1213, 3 * 1.0071]));
  const metrics = await (await fetch(`http://${await program.ready("shard-metrics")}/metrics`)).text();
  expect(
    cents(
      [...metrics.matchAll(/^bigfleet_shard_capacity_dollars_per_hour(?!.*Speculative)\S* (\S+)/gm)].map((match) =>
        Number(match[1]),
      ),
    ),
  ).toBe(expected);
  for (const [by, field] of Object.entries({
    cluster: "cluster",
    type: "instance_type",
    zone: "zone",
    state: "state",
  })) {
    const { lines } = await api(url, `/cost/breakdown?by=${by}`);
    expect(cents(lines.map((line: any) => line.dollarsPerHour))).toBe(expected);
    for (const { value, dollarsPerHour } of lines) {
      expect(cents([dollarsPerHour])).toBe(
        cents(machines.filter((machine) => machine[field] === (value ?? "")).map((machine) => machine.price_per_hour)),
      );
    }
  }
  const total = JSON.parse(lab.run("ctl", "cost", `--shard=${shard}`, "--output=json")).at(-1);
  expect([cents([total.dollars_per_hour]), cents([total.idle_waste_per_hour])]).toEqual([expected, "3.02"]);
  await page.goto(`${url}cost`);
  await expect(tile(page, "Run rate")).toHaveText(`$${expected}/h`);
  await expect(tile(page, "Idle waste")).toHaveText("$3.02/h");
  await expect(tile(page, "Spot saving")).toHaveText(`$${cents([9 * (0.3847 - 0.1213)])}/h`);
  await page.goto(url);
  await expect(tile(page, "Run rate")).toHaveText(`$${expected}/h`);
});

test("a spot machine without an interruption probability is flagged with its provider", async ({ lab, page }) => {
  // The provider kit refuses to list such a machine.
  const slot = {
    id: "risky-0",
    state: "MACHINE_STATE_SPECULATIVE",
    capacityType: "CAPACITY_TYPE_SPOT",
    pricePerHour: 0.1,
  };
  const provider = await lab.fixedProvider([
    { ...slot, instanceType: "large", resources: { resources: { cpu: "8" } } },
  ]);
  const url = await lab.dashboard(`--shard-addr=${await lab.shard("one", provider).ready("shard")}`);
  await page.goto(`${url}cost`);
  await expect(page.locator(".notice", { hasText: "probability of 0" })).toContainText(
    `1 machine of provider ${provider}, $0.00/h: risky-0`,
  );
});

test("the demo's move costs nothing, and its saturate costs the declared prices", async ({ lab, page }) => {
  const [move, saturate] = ["move", "saturate"].map((story) => lab.start("demo", `--scenario=${story}`));
  const url = await move.prints(/^dashboard: (\S+)\n/m);
  await page.goto(`${url}cost`);
  await move.prints(/scenario move holds/, 300_000);
  await expect(tile(page, "Run rate")).toHaveText("$0.00/h");
  expect(new Set((await api(url, "/history")).series.dollars_per_hour.filter(Number.isFinite))).toEqual(new Set([0]));
  // The demo's operators are the real ones.
  await page.goto(`${url}workloads`);
  await page
    .getByRole("row", { name: /Deployment/ })
    .first()
    .getByRole("link")
    .first()
    .click();
  await expect(card(page, "Its nodes").getByRole("row").nth(1)).toContainText(/\d+%.* cores/);
  await saturate.prints(/scenario saturate holds/, 300_000);
  await page.goto(`${await saturate.prints(/^dashboard: (\S+)\n/m)}cost`);
  const provider = await saturate.ready("provider");
  await expect(async () => {
    const expected = cents(listed(lab, provider).map((machine) => machine.price_per_hour));
    expect(Number(expected)).toBeGreaterThan(0);
    await expect(tile(page, "Run rate")).toHaveText(`$${expected}/h`, { timeout: 5000 });
  }).toPass({ timeout: 60_000 });
});

test("a what-if predicts, can be shared as a link, and leaves the fleet alone", async ({
  lab,
  page,
  expectedErrors,
}) => {
  const { url, shard } = await lab.allInOne([offer("large", 6, 0.4)]);
  lab.operator(shard, "batch").wants(pods(3, { cpu: 8 }, -5));
  lab.operator(shard, "shop").wants();
  await eventually(url, "/fleet/overview", (totals) => totals.machinesByState.Configured).toBe(3);
  const actions = () => lab.run("ctl", "actions", `--shard=${shard}`);
  const before = actions();
  await page.goto(`${url}what-if`);
  expectedErrors.push(/status of 400/);
  await page.getByLabel("Cluster").fill("shpo");
  await page.getByRole("button", { name: "Predict" }).click();
  await expect(page.getByRole("alert")).toContainText('there is no cluster "shpo"; use one of: batch, shop');
  await page.getByLabel("Cluster").fill("shop");
  await page.getByRole("button", { name: "Predict" }).click();
  await expect(tile(page, "Change in run rate")).toHaveText("+$1.20/h");
  const tab = await page.context().newPage();
  await tab.goto(page.url());
  await expect(tile(tab, "Machines bought")).toHaveText("+3");
  await expect(card(tab, "Who is preempted").getByRole("row").last()).toHaveText("batch-52shop0");
  await expect(card(tab, "Demand left unmet")).toContainText("16 cores");
  expect(actions()).toBe(before);
  await page.getByLabel("Kubernetes manifest").fill("unsent");
  await expect(tile(page, "Change in run rate")).toHaveCount(0);
  await menu(page, "Home");
  await page.goBack();
  await expect(page.getByLabel("Kubernetes manifest")).toHaveValue("unsent");
  await page.goto(tab.url());
  await expect(tile(page, "Machines bought")).toHaveText("+3");
});

test("a what-if that is too large, or comes while another runs, is refused with the reason", async ({ lab }) => {
  const post = (url: string, changes: object[]) =>
    api(url, "/what-if", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ changes }),
    });
  const { url, shard } = await lab.allInOne([offer("large", 3000, 0.4)]);
  await eventually(url, "/fleet/overview", (totals) => totals.machines).toBe(3000);
  const zone = { kind: "loseZone", zone: "zone-a" };
  const answers = await Promise.all([1, 2, 3, 4].map(() => post(url, [zone])));
  expect(new Set(answers.map(({ error }) => error))).toEqual(new Set([undefined, "another prediction is running"]));
  expect((await post(url, Array(21).fill(zone))).error).toBe("21 changes were given; give 1 to 20");
  expect((await post(url, [{ ...zone, zone: "x".repeat(2_100_000) }])).httpStatus).toBe(413);
  const other = await lab.dashboard(`--shard-addr=${shard}`, "--what-if-max-machines=2999");
  expect(await post(other, [zone])).toMatchObject({
    httpStatus: 413,
    hint: expect.stringContaining("bigfleet ctl export"),
  });
});
