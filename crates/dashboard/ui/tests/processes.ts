// The real executable as child processes on loopback, and operators that speak its gRPC protocol.

import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { credentials, loadPackageDefinition, Server, ServerCredentials } from "@grpc/grpc-js";
import { loadSync } from "@grpc/proto-loader";
import { expect } from "@playwright/test";

const BIGFLEET = process.env.BIGFLEET ?? "";
const includeDirs = [join(import.meta.dirname, "../../../proto/proto")];
const schema = loadSync(["bigfleet/v1alpha1/shard.proto", "bigfleet/v1alpha1/shardinspect.proto"], {
  includeDirs,
  enums: String,
  defaults: true,
});
const wire = (loadPackageDefinition(schema) as any).bigfleet.v1alpha1;

export const ANY = "127.0.0.1:0";

export class Program {
  output = "";
  private readonly child: ChildProcess;

  constructor(args: string[], folder: string) {
    if (!BIGFLEET) throw new Error("set BIGFLEET to the executable, or run `cargo xtask dashboard`");
    this.child = spawn(BIGFLEET, args, { env: { TMPDIR: folder }, stdio: ["ignore", "pipe", "pipe"] });
    for (const stream of [this.child.stdout, this.child.stderr]) stream?.on("data", (bytes) => (this.output += bytes));
  }

  /** The first group of `pattern`, once it is printed. */
  async prints(pattern: RegExp, timeout = 60_000): Promise<string> {
    await expect.poll(() => pattern.test(this.output) || this.child.exitCode !== null, { timeout }).toBe(true);
    expect(this.output).toMatch(pattern);
    return pattern.exec(this.output)?.[1] ?? "";
  }

  ready(name: string): Promise<string> {
    return this.prints(new RegExp(`^ready ${name} (\\S+)\\n`, "m"));
  }

  async exitCode(): Promise<number | null> {
    if (this.child.exitCode === null && this.child.signalCode === null) await once(this.child, "close");
    return this.child.exitCode;
  }

  async kill(): Promise<void> {
    this.child.kill("SIGKILL");
    await this.exitCode();
  }
}

/** One cluster's session. It gives every machine a blob and acknowledges every reclaim. */
export class Operator {
  private readonly client: any;
  private readonly stream: any;

  constructor(
    shard: string,
    private readonly clusterId: string,
  ) {
    this.client = new wire.Shard(shard, credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });
    this.stream = this.client.Session();
    // Tests end sessions from both sides.
    this.stream.on("error", () => undefined);
    this.stream.on("data", ({ bootstrapRequest, reclaimInstruction }: any) => {
      const blob = { requestId: bootstrapRequest?.requestId, userData: Buffer.from("blob"), ttlSeconds: 600 };
      if (bootstrapRequest) this.stream.write({ bootstrapResponse: blob });
      if (reclaimInstruction)
        this.stream.write({ reclaimAck: { instructionId: reclaimInstruction.instructionId, nodesStarted: 1 } });
    });
    this.stream.write({ hello: { clusterId, protocolVersion: "v1alpha1" } });
  }

  wants(...needs: object[]): this {
    return this.reports({ needs });
  }

  reports(rollup: object): this {
    this.stream.write({ rollup: { clusterId: this.clusterId, timestampUnixNanos: Date.now() * 1e6, ...rollup } });
    return this;
  }

  stop(): void {
    this.stream.cancel();
    this.client.close();
  }
}

/** So many pods of one size. */
export function pods(count: number, size: Record<string, number>, priority: number, more: object = {}): object {
  const times = (factor: number) =>
    Object.fromEntries(Object.entries(size).map(([name, amount]) => [name, String(amount * factor)]));
  return { aggregateResources: times(count), minUnit: times(1), priority, ...more };
}

export function onType(type: string): { requirements: object[] } {
  return { requirements: [{ key: "node.kubernetes.io/instance-type", operator: "OPERATOR_IN", values: [type] }] };
}

/** A class of fakecloud's machines: on-demand slots of 8 CPUs unless `more` says otherwise. */
export function offer(name: string, count: number, price: number, more: object = {}): object {
  const resources = { cpu: "8", memory: "32Gi" };
  return {
    name,
    count,
    instance_type: name,
    price_per_hour: price,
    capacity_type: "on-demand",
    zones: ["zone-a", "zone-b"],
    resources,
    ...more,
  };
}

/** Owns the processes, sessions and files of one test. */
export class Lab {
  readonly folder = mkdtempSync(join(tmpdir(), "bigfleet-dashboard-"));
  private readonly programs: Program[] = [];
  private readonly operators: Operator[] = [];
  private readonly servers: Server[] = [];

  start(...args: string[]): Program {
    this.programs.push(new Program(args, this.folder));
    return this.programs.at(-1) as Program;
  }

  run(...args: string[]): string {
    return execFileSync(BIGFLEET, args, { env: {}, encoding: "utf8", stdio: "pipe" });
  }

  file(name: string, content: string): string {
    writeFileSync(join(this.folder, name), content);
    return join(this.folder, name);
  }

  operator(shard: string, cluster: string): Operator {
    this.operators.push(new Operator(shard, cluster));
    return this.operators.at(-1) as Operator;
  }

  provider(offers: object[], ...flags: string[]): Program {
    const archetypes = this.file(`offers-${this.programs.length}.json`, JSON.stringify(offers));
    return this.start(
      "provider",
      "fakecloud",
      `--addr=${ANY}`,
      "--metrics-addr=0",
      `--archetypes=${archetypes}`,
      ...flags,
    );
  }

  /** A provider that only lists these machines. Gives its address. */
  fixedProvider(machines: object[]): Promise<string> {
    return this.serve(wire.CapacityProvider.service, { List: (_: unknown, answer: any) => answer(null, { machines }) });
  }

  /** Passes on only the service that shards had before they knew workloads. Gives its address. */
  oldShard(shard: string): Promise<string> {
    const client = new wire.ShardInspect(shard, credentials.createInsecure(), { "grpc.enable_http_proxy": 0 });
    const pass = (name: string) => [name, ({ request }: any, answer: any) => client[name](request, answer)];
    return this.serve(wire.ShardInspect.service, Object.fromEntries(Object.keys(wire.ShardInspect.service).map(pass)));
  }

  private serve(service: any, methods: any): Promise<string> {
    const server = new Server();
    this.servers.push(server);
    server.addService(service, methods);
    return new Promise((done) =>
      server.bindAsync(ANY, ServerCredentials.createInsecure(), (_, port) => done(`127.0.0.1:${port}`)),
    );
  }

  shard(id: string, provider: string, ...flags: string[]): Program {
    const places = [
      `--listen=${ANY}`,
      "--metrics-addr=0",
      `--data-dir=${this.folder}/${id}`,
      `--provider-addr=${provider}`,
    ];
    return this.start("shard", `--id=${id}`, "--cycle-interval=1s", ...places, ...flags);
  }

  /** Gives its URL. */
  async dashboard(...flags: string[]): Promise<string> {
    return `http://${await this.start("dashboard", `--listen=${ANY}`, "--rate-limit=0", ...flags).ready("dashboard")}/`;
  }

  /** Without offers, it runs its own provider. */
  async allInOne(offers?: object[], ...flags: string[]) {
    const cloud = offers && (await this.provider(offers).ready("provider"));
    const listeners = ["shard-listen", "shard-metrics-addr", "coordinator-listen", "dashboard-listen"].map(
      (flag) => `--${flag}=${ANY}`,
    );
    const places = [
      `--data-dir=${this.folder}/all`,
      "--coordinator-metrics-addr=0",
      ...(cloud ? [`--provider-addr=${cloud}`] : []),
    ];
    const program = this.start("all-in-one", "--cycle-interval=1s", ...listeners, ...places, ...flags);
    const url = `http://${await program.ready("dashboard")}/`;
    return {
      program,
      url,
      shard: await program.ready("shard"),
      provider: cloud ?? (await program.ready("provider")),
      pause: `${this.folder}/all/shard/PAUSE`,
    };
  }

  async stop(): Promise<void> {
    this.operators.forEach((operator) => operator.stop());
    await Promise.all(this.programs.map((program) => program.kill()));
    this.servers.forEach((server) => server.forceShutdown());
    rmSync(this.folder, { recursive: true });
  }
}
