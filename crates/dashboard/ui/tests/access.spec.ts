// Who may read, in each mode.

import { readFileSync } from "node:fs";
import { get } from "node:http";
import { connect } from "node:http2";
import { api, eventually, expect, test, tile } from "./fixtures";
import { ANY, offer } from "./processes";

const TOKEN = "a-token-for-tests-0123456789";

test("without authentication, only loopback is served and nothing can be written", async ({ lab }) => {
  const { url, shard } = await lab.allInOne();
  const withHost = (host: string) =>
    new Promise((done) =>
      get(`${url}api/v1/overview`, { headers: { host } }, (response) => done(response.resume().statusCode)),
    );
  expect(
    await Promise.all(
      ["localhost:1", "[::1]", "fleet.example", "127.0.0.1.example", "localhost.example"].map(withHost),
    ),
  ).toEqual([200, 200, 403, 403, 403]);
  for (const method of ["POST", "PUT", "DELETE"]) {
    for (const path of ["api/v1/machines", "machines"]) expect((await fetch(url + path, { method })).status).toBe(405);
  }
  expect((await api(url, "/what-if", { method: "POST", body: "{}" })).httpStatus).toBe(415);
  const { headers } = await fetch(url);
  expect(headers.get("content-security-policy")).toMatch(/^default-src 'self';.*frame-ancestors 'none'/);
  expect(["x-content-type-options", "referrer-policy", "cache-control"].map((name) => headers.get(name))).toEqual([
    "nosniff",
    "no-referrer",
    "no-store",
  ]);

  const standalone = ["dashboard", `--shard-addr=${shard}`, `--listen=${ANY}`];
  for (const [args, message] of [
    [[...standalone, "--listen=:0"], "choose an --auth"],
    [["demo", "--dashboard-listen=:0"], "use 127.0.0.1"],
    [[...standalone, "--auth=token"], "needs --auth-token-file"],
    [[...standalone, `--auth-token-file=${lab.file("short", "short")}`], "no effect without --auth=token"],
    [[...standalone, "--auth=token", `--auth-token-file=${lab.folder}/short`], "at least 16"],
    [[...standalone, "--auth=proxy"], "--trusted-proxy"],
    [[...standalone, '--base-path=/"x'], "--base-path"],
  ] as [string[], string][]) {
    const program = lab.start(...args);
    expect([await program.exitCode(), program.output]).toEqual([2, expect.stringContaining(message)]);
  }
});

test("a token logs in, under a base path, and the link survives", async ({ lab, page, expectedErrors }) => {
  const { shard } = await lab.allInOne([offer("large", 2, 0.5, { idle: true })]);
  const program = lab.start(
    "dashboard",
    `--listen=${ANY}`,
    `--shard-addr=${shard}`,
    "--base-path=/ops/fleet",
    "--auth=token",
    `--auth-token-file=${lab.file("token", `\ufeff${TOKEN}\r\n`)}`,
  );
  const url = `http://${await program.ready("dashboard")}/ops/fleet/`;
  const status = async (path: string, token = "wrong") =>
    (await fetch(`${url}api/v1${path}`, { headers: { authorization: `Bearer ${token}` } })).status;
  expect([
    await status("/health"),
    await status("/overview"),
    await status("/stream"),
    await status("/export/machines.csv"),
    await status("/overview", TOKEN),
  ]).toEqual([200, 401, 401, 401, 200]);
  expectedErrors.push(/status of 401/);
  await page.goto(`${url}cost`);
  await page.getByLabel("Token").fill("wrong");
  await page.keyboard.press("Enter");
  await expect(page.getByRole("alert")).toContainText("This is not the token");
  await page.getByLabel("Token").fill(TOKEN);
  await page.keyboard.press("Enter");
  await expect(tile(page, "Run rate")).toHaveText("$1.00/h");
  expect(await page.context().cookies()).toMatchObject([{ httpOnly: true, sameSite: "Strict", path: "/ops/fleet/" }]);
  expect(program.output).not.toContain(TOKEN);
});

test("a proxy's headers count only from its addresses, and each user has a rate limit", async ({ lab }) => {
  const { shard } = await lab.allInOne();
  const start = (proxy: string) =>
    lab.dashboard(`--shard-addr=${shard}`, "--auth=proxy", `--trusted-proxy=${proxy}`, "--rate-limit=1");
  const [trusting, other] = await Promise.all([start("127.0.0.0/8"), start("192.0.2.1")]);
  const as = async (url: string, user: string) =>
    (await fetch(`${url}api/v1/config`, { headers: { "x-forwarded-user": user } })).status;
  expect([await as(trusting, "ana"), await as(trusting, ""), await as(other, "ana")]).toEqual([200, 403, 403]);
  expect(await Promise.all(Array.from({ length: 40 }, () => as(trusting, "busy")))).toContain(429);
  expect(await as(trusting, "ana")).toBe(200);
  const base = async (url: string, prefix: string) =>
    /<base href="(.*?)"/.exec(await (await fetch(url, { headers: { "x-forwarded-prefix": prefix } })).text())?.[1];
  expect([
    await base(trusting, "/fleet"),
    await base(other, "/fleet"),
    await base(trusting, '/"><b>'),
    await base(trusting, "//example"),
  ]).toEqual(["/fleet/", "/", "/", "/"]);
});

test("one readonly certificate reads a fleet with TLS, and mtls admits only readers", async ({ lab }) => {
  const certs = `${lab.folder}/certs`;
  lab.run("certs", `--dir=${certs}`, "--host=127.0.0.1", "readonly", "shard/shard-0", "cluster/east");
  const flags = (id: string, prefix = "tls") => [
    `--${prefix}-cert=${certs}/${id}/tls.crt`,
    `--${prefix}-key=${certs}/${id}/tls.key`,
    `--${prefix}-ca=${certs}/${id}/ca.crt`,
  ];
  const shard = await lab
    .start(
      "all-in-one",
      `--data-dir=${lab.folder}/all`,
      `--shard-listen=${ANY}`,
      "--shard-metrics-addr=0",
      "--coordinator-listen=0",
      ...flags("shard-0"),
    )
    .ready("shard");
  const url = await lab.dashboard(`--shard-addr=${shard}`, ...flags("readonly"));
  await eventually(url, "/cost/summary", ({ meta }) => meta.sources[0].state).toBe("live");
  const question = JSON.stringify({
    changes: [
      { kind: "setPrice", instanceType: (await api(url, "/machines")).machines[0].instanceType, dollarsPerHour: 1 },
    ],
  });
  expect(
    (await api(url, "/what-if", { method: "POST", headers: { "content-type": "application/json" }, body: question }))
      .httpStatus,
  ).toBe(200);
  expect((await api(await lab.dashboard(`--shard-addr=${shard}`), "/overview")).verdict).toBe("blind");

  const secure = (
    await lab.dashboard(`--shard-addr=${shard}`, ...flags("readonly"), "--auth=mtls", ...flags("shard-0", "serve-tls"))
  ).replace("http", "https");
  const as = (id?: string) =>
    new Promise((done) => {
      const read = (name: string) => id && readFileSync(`${certs}/${id}/${name}`);
      const session = connect(secure, {
        ca: readFileSync(`${certs}/readonly/ca.crt`),
        cert: read("tls.crt"),
        key: read("tls.key"),
      });
      const finish = (result: unknown) => [done(result), session.destroy()];
      session.on("error", () => finish("refused"));
      session
        .request({ ":path": "/api/v1/overview" })
        .on("error", () => finish("refused"))
        .on("response", (headers) => finish(headers[":status"]));
    });
  expect([await as("readonly"), await as("east"), await as()]).toEqual([200, 403, "refused"]);
});
