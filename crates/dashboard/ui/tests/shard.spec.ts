// The dashboard shows what the shard's engine decided, and has no effect on it.

import { allPages, eventually, expect, test } from "./fixtures";
import { ANY, offer, onType, pods } from "./processes";

test("the verdicts of 1,000 random Needs are those of the engine on the exported state", async ({ lab }) => {
  const small = offer("small", 60, 0.2, { resources: { cpu: "4", memory: "16Gi" } });
  const { url, shard } = await lab.allInOne([offer("large", 90, 0.4), small]);
  let seed = 1;
  const below = (limit: number) => (seed = (seed * 48271) % 2147483647) % limit;
  const types = [{}, onType("large"), onType("small"), onType("missing")];
  for (let cluster = 0; cluster < 10; cluster++) {
    const rows = Array.from({ length: 100 }, (_, row) =>
      pods(1 + below(3), { cpu: 1 + below(9) }, below(20), { group: `g${row}`, ...types[below(types.length)] }),
    );
    lab.operator(shard, `c${cluster}`).wants(...rows);
  }
  await eventually(url, "/needs/query", ({ total }) => total).toBe(1000);

  // They agree once the fleet is at rest, because the two are not read at the same instant.
  await expect(async () => {
    const file = `${lab.folder}/fleet-${Date.now()}.json`;
    lab.run("ctl", "export", file, `--shard=${shard}`);
    const decision = JSON.parse(lab.run("decide", file));
    expect(decision.actions).toEqual([]);
    const decided = decision.needs.map((need: any) => [
      `${need.cluster}/${need.group}`,
      [need.satisfied, need.residual, need.claimed, need.unmetReason ?? "UNSPECIFIED"],
    ]);
    const needs = await allPages(url, "/needs/query?limit=500", "needs");
    const shown = needs.map((need) => [
      `${need.clusterId}/${need.group}`,
      [need.satisfied, need.residualDeficit, need.claimedMachineCount, need.unmetReason],
    ]);
    expect(Object.fromEntries(shown)).toEqual(Object.fromEntries(decided));
    expect(new Set(needs.map((need) => need.unmetReason)).size).toBeGreaterThan(2);
  }).toPass({ timeout: 90_000, intervals: [2000] });
});

test("a shard binds machines while its dashboard is flooded, and after it is killed", async ({ lab }) => {
  const shard = await lab
    .shard("shard-0", await lab.provider([offer("large", 40, 0.4)]).ready("provider"))
    .ready("shard");
  const dashboard = lab.start("dashboard", `--listen=${ANY}`, "--rate-limit=0", `--shard-addr=${shard}`);
  const url = `http://${await dashboard.ready("dashboard")}/`;
  const bound = () => lab.run("ctl", "machines", "--state=Configured", `--shard=${shard}`).match(/large-\d+/g)?.length;

  // Each request has another page size, so the cache answers few of them.
  let requests = 0;
  const flood = async () => {
    while (requests < 20_000) await (await fetch(`${url}api/v1/machines?limit=${1 + (requests++ % 500)}`)).text();
  };
  const floods = Promise.allSettled(Array.from({ length: 32 }, flood));
  await expect.poll(() => requests).toBeGreaterThan(200);
  const operator = lab.operator(shard, "shop").wants(pods(10, { cpu: 8 }, 100));
  await expect.poll(bound).toBe(10);
  expect(requests).toBeLessThan(20_000);

  await dashboard.kill();
  await floods;
  operator.wants(pods(20, { cpu: 8 }, 100));
  await expect.poll(bound).toBe(20);
});
