// Every place shows the same bill, and the reasons that the shard has recorded.

import { api, card, eventually, expect, test, tile } from "./fixtures";
import { inspect } from "./looks";
import { offer, pods } from "./processes";

/** Three machines run, at a list price of $0.40. The commitment costs $0.25 for each that it covers. */
const COMMITMENTS = [
  { use: "full", machines: 2, type: "large", bill: "0.90" },
  { use: "partly used", machines: 8, type: "large", bill: "2.00" },
  { use: "unused", machines: 4, type: "costly", bill: "2.20" },
];

for (const { use, machines, type, bill } of COMMITMENTS) {
  test(`every place shows the same run rate under a commitment that is ${use}`, async ({ lab, page }) => {
    const policy = `format: bigfleet.policy/v1
commitments:
  - name: plan
    requirements: [{key: node.kubernetes.io/instance-type, operator: In, values: [${type}]}]
    covers: {machines: ${machines}}
    dollarsPerHour: ${machines * 0.25}
`;
    const offers = [offer("large", 10, 0.4), offer("costly", 4, 0.4, { resources: { cpu: "2", memory: "4Gi" } })];
    const { url, shard, program } = await lab.allInOne(offers, `--policy-file=${lab.file("policy.yaml", policy)}`);
    lab.operator(shard, "prod").wants(pods(3, { cpu: 8 }, 100));
    await eventually(url, "/fleet/overview", (totals) => totals.machinesByState.Configured).toBe(3);
    const text = async (address: string) => (await fetch(address)).text();
    const sum = (values: number[]) => values.reduce((sum, value) => sum + value, 0);
    await expect(async () => {
      const metrics = await text(`http://${await program.ready("shard-metrics")}/metrics`);
      const [header = [], ...rows] = (await text(`${url}api/v1/export/cost.csv?by=cluster`))
        .trim()
        .replaceAll('"', "")
        .split(/\r?\n/)
        .map((line) => line.split(","));
      const change = { kind: "setPrice", instanceType: "costly", dollarsPerHour: 0.5 };
      const post = {
        method: "POST",
        headers: { "content-type": "application/json" },
        body: JSON.stringify({ changes: [change] }),
      };
      const places = {
        metric: Number(/^bigfleet_shard_dollars_per_hour (\S+)/m.exec(metrics)?.[1]),
        ctl: JSON.parse(lab.run("ctl", "cost", `--shard=${shard}`, "--output=json")).at(-1).dollars_per_hour,
        csv: sum(rows.map((row) => Number(row[header.indexOf("dollarsPerHour")]))),
        shards: (await api(url, "/shards")).shards[0].dollarsPerHour,
        days: sum((await api(url, "/cost/history")).series.map((one: any) => one.dollarsPerHour)),
        chart: (await api(url, "/history")).series.dollars_per_hour.findLast(Number.isFinite),
        whatIf: (await api(url, "/what-if", post)).prediction.without.dollarsPerHour,
      };
      expect(Object.entries(places).filter(([, value]) => value?.toFixed(2) !== bill)).toEqual([]);
    }).toPass({ timeout: 60_000 });
    for (const screen of ["", "cost"]) {
      await page.goto(url + screen);
      await expect(tile(page, "Run rate")).toHaveText(`$${bill}/h`);
    }
    // What a cluster or its machines cost is the same everywhere too.
    const share = (await api(url, "/cost/summary?cluster=prod")).total.dollarsPerHour;
    const rows = (await api(url, "/machines?cluster=prod")).machines;
    expect(sum(rows.map((row: any) => row.dollarsPerHour))).toBeCloseTo(share);
    expect((await api(url, "/machine-facets?cluster=prod")).dollarsPerHour).toBeCloseTo(share);
    if (use !== "partly used") return;
    await inspect(page, "cost", ["light", "narrow"]);
    await page.goto(`${url}actions?q=commitment`);
    await expect(card(page, "Newest first")).toContainText("the commitment plan has room for it");
    await inspect(page, "actions", ["light", "narrow"]);
    await page.goto(`${url}machines?cluster=prod`);
    await expect(tile(page, "Not created")).toHaveText("0");
    await inspect(page, "machines", ["light", "narrow"]);
    await expect(page.getByRole("row").nth(1)).toContainText("$0.25/hlist $0.40/h");
  });
}

test("the comparison shows both times of a NodePool, and says when there is too little data", async ({ lab, page }) => {
  const { url, shard } = await lab.allInOne([offer("large", 1, 0.4)]);
  const operator = lab.operator(shard, "prod");
  for (const [takenOver, dollarsPerHour, manager] of [
    [false, 2, "karpenter"],
    [true, 1.5, "bigfleet"],
  ] as const) {
    const nodePools = [{ name: "web", takenOver, dollarsPerHour, pods: 10, requestedMillis: 40_000 }];
    operator.reports({ needs: [], placement: true, workloadReport: { nodePools } });
    await eventually(url, "/comparison", ({ pools }) => pools?.[0]?.[manager]?.dollarsPerHour).toBeCloseTo(
      dollarsPerHour,
    );
  }
  await page.goto(`${url}cost`);
  const row = card(page, "Before and after the takeover").getByRole("row", { name: /^web/ });
  for (const text of ["$2.00/h$1.50/h", "Too little data"]) await expect(row).toContainText(text);
  await inspect(page, "comparison", ["light", "dark", "narrow"]);
  expect(lab.run("ctl", "compare", `--shard=${shard}`)).toMatch(
    /web +Karpenter .* 40\.0 +2\.0.*\n.*BigFleet .*too little data/,
  );
  const limited = await lab.dashboard(`--shard-addr=${shard}`, "--clusters=other");
  expect((await api(limited, "/comparison")).pools ?? []).toEqual([]);
});

test("a year can be typed into the time filter, and a refused download says why", async ({
  lab,
  page,
  expectedErrors,
}) => {
  const { url } = await lab.allInOne([offer("large", 1, 0.4)]);
  await page.goto(`${url}actions`);
  await page.getByLabel("From").fill("0002-01-01T10:00");
  await expect(page.getByLabel("From")).toHaveValue("0002-01-01T10:00");
  expect(page.url()).not.toContain("since");
  expectedErrors.push(/status of 400/);
  await page.goto(`${url}actions?kind=Wrong`);
  await page.getByRole("link", { name: "Download CSV" }).click();
  await expect(page.getByText(/^Not downloaded: .*Wrong/)).toBeVisible();
});
