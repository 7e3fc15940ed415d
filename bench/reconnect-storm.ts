import { execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { systemClock } from "../src/base/clock.ts";
import { getTlsFiles } from "../src/config/settings/security-settings.ts";
import { connectNode, type Context } from "../src/engine/context.ts";
import { subscribeToSentinel } from "../src/engine/sentinel-subscription.ts";
import type { RedisConnection } from "../src/redis/connection.ts";
import { resolvePackageFile } from "../src/runtimes/control-plane/package-files.ts";
import { waitFor } from "../test/support/wait-timeout.ts";
import type { BenchContext, CleanupStack } from "./cleanup-stack.ts";
import { ManagedCluster } from "./managed-cluster.ts";
import { createMeasurement, type Measurement, type MeasurementUnit } from "./measurement.ts";
import { createProductionYaml, PRODUCTION_YAML } from "./production-settings.ts";
import { measureTimeUntil } from "./unmanaged-cluster.ts";
import { WriteLoad } from "./write-load.ts";

const CLIENT_COUNT = 1_500;
/** The size of an ordinary burst, such as a connection pool that fills. */
const BURST_SIZE = 100;
/** How long the clients get to reconnect, in ms. */
const RECOVERY_TIMEOUT_MS = 60_000;
/** How long after that a second failover may still begin, in ms. */
const SETTLE_MS = 3_000;

interface Variant {
  label: string;
  redisConfig?: Record<string, string>;
  downAfter?: string;
  /** Uses the ECDSA certificates that Vedette generates, instead of an RSA one. */
  usesEcdsa?: boolean;
  clientCount?: number;
}

/** The first one is the baseline. */
const VARIANTS: Variant[] = [
  { label: "defaults" },
  { label: "ECDSA certificates", usesEcdsa: true },
  { label: "downAfter 25s", downAfter: "25s" },
  { label: "tcp-backlog 16", redisConfig: { "tcp-backlog": "16" } },
];

interface StormRun {
  failovers: number;
  gapMs: number;
  reconnectMs: number;
  burstMs: number;
}

/** Kills the master of a cluster with many TLS clients, with the default settings and with three others. `--quick` omits those. */
export async function benchReconnectStorm(bench: BenchContext): Promise<Measurement[]> {
  const rsaYaml = createRsaCertificate(bench.cleanup.createTempDir());
  const results = VARIANTS.slice(0, bench.quick ? 1 : undefined).map((variant) => ({
    variant,
    runs: [] as StormRun[],
  }));
  for (let run = 0; run < bench.runs; run++)
    for (const { variant, runs } of results) {
      const cleanup = bench.cleanup.createChild();
      runs.push(
        await measureStorm(cleanup, variant, variant.usesEcdsa ? PRODUCTION_YAML : rsaYaml, bench.log),
      );
      await cleanup.dispose();
      bench.log(`${variant.label}: ${JSON.stringify(runs.at(-1))}`);
    }
  return results.flatMap(({ variant, runs }, index) => {
    const measure = (label: string, unit: MeasurementUnit, field: keyof StormRun) => {
      const baseline = { label: "defaults", samples: results[0]?.runs.map((run) => run[field]) ?? [] };
      return createMeasurement(
        "reconnect-storm",
        `${variant.label}: ${label}`,
        unit,
        runs.map((run) => run[field]),
        {
          ...(index > 0 && { baseline }),
          targets: field === "failovers" ? [{ field: "value", bound: "most", value: 1 }] : [],
        },
      );
    };
    return [
      measure(`failovers after a crash with ${CLIENT_COUNT} TLS clients`, "total", "failovers"),
      measure("longest write gap", "ms", "gapMs"),
      measure("until all clients are connected", "ms", "reconnectMs"),
      measure(`a burst of ${BURST_SIZE} new connections`, "ms", "burstMs"),
    ];
  });
}

/** Kills the master of a new cluster once, while many clients are connected. */
export async function measureStorm(
  cleanup: CleanupStack,
  variant: Omit<Variant, "label">,
  yaml: string,
  log: BenchContext["log"],
): Promise<StormRun> {
  const cluster = await ManagedCluster.create(cleanup, variant.redisConfig, yaml, 2, variant.downAfter);
  await cluster.timeCommand("up");
  const ctx = cluster.createContext();
  const { redis, sentinel } = cluster.topology;
  const burstMs = await measureBurstMs(ctx);
  const { clientCount = CLIENT_COUNT } = variant;
  const clients = startClients(cleanup, cluster, clientCount);
  const writer = new MasterWriter(ctx);
  cleanup.defer(async () => writer.moveTo(null));
  const follow = (port: number) => [clients, writer].forEach((each) => each.moveTo(port));
  follow(cluster.masterPort);
  for (const node of sentinel.nodes) {
    const subscription = await subscribeToSentinel(ctx, node, ({ event }) => {
      if (event.kind === "switch-master") follow(event.to.port);
    });
    cleanup.defer(async () => subscription.close());
  }
  const areAllConnected = async () => clients.getOpenCount() === clientCount;
  await waitFor("the clients to connect", areAllConnected, { timeoutMs: 120_000 });
  log(`doctor: ${await findStormWarning(cluster)}`);
  const load = new WriteLoad("storm", (key, value) => writer.write(key, value));
  cleanup.defer(() => load.stop());
  await waitFor("the first writes", async () => load.acknowledged.length > 100, {
    timeoutMs: RECOVERY_TIMEOUT_MS,
  });

  load.resetGap();
  const killedAt = performance.now();
  await cluster.kill(redis.nodes[0].id);
  await waitFor("the clients to notice", async () => !(await areAllConnected()), {
    timeoutMs: RECOVERY_TIMEOUT_MS,
    intervalMs: 5,
  });
  await cluster.waitForRecovery([load], "writing", RECOVERY_TIMEOUT_MS);
  await measureTimeUntil(RECOVERY_TIMEOUT_MS, areAllConnected);
  const reconnectMs = performance.now() - killedAt;
  await systemClock.sleep(SETTLE_MS);
  await cluster.waitForRecovery([load], "writing", RECOVERY_TIMEOUT_MS);
  const gapMs = Math.round(load.getLongestGapMs());
  return { failovers: writer.moveCount, gapMs, reconnectMs: Math.round(reconnectMs), burstMs };
}

async function findStormWarning(cluster: ManagedCluster): Promise<string> {
  // The command fails if it has a finding.
  const output = await cluster
    .runCommand("doctor", "--json")
    .catch(({ stdout }: { stdout: string }) => stdout);
  const { findings } = JSON.parse(output) as {
    findings: { code: string; message: string; action: string }[];
  };
  const finding = findings.find(({ code }) => code === "RECONNECT_STORM");
  return finding === undefined ? "no warning" : `${finding.message}; ${finding.action}`;
}

/**
 * Creates a certificate with a 4096-bit RSA key, and returns the production settings with it. Its handshake costs the server
 * much more than a client, so that one process can stand for the clients of many hosts.
 */
function createRsaCertificate(dir: string): string {
  const run = (args: string) =>
    execFileSync("openssl", `req -x509 -nodes -days 90 ${args}`.split(" "), { cwd: dir, stdio: "pipe" });
  run("-newkey rsa:2048 -keyout ca.key -out ca.crt -subj /CN=ca");
  run(
    "-newkey rsa:4096 -keyout server.key -out server.crt -subj /CN=server -CA ca.crt -CAkey ca.key " +
      "-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1,DNS:localhost",
  );
  return createProductionYaml({
    ca: join(dir, "ca.crt"),
    cert: join(dir, "server.crt"),
    key: join(dir, "server.key"),
  });
}

async function measureBurstMs(ctx: Context): Promise<number> {
  const startedAt = performance.now();
  const connect = () => connectNode(ctx, ctx.topology.redis.nodes[0], RECOVERY_TIMEOUT_MS);
  const connections = await Promise.all(Array.from({ length: BURST_SIZE }, connect));
  for (const connection of connections) connection.close();
  return Math.round(performance.now() - startedAt);
}

function startClients(cleanup: CleanupStack, { topology: { security } }: ManagedCluster, count: number) {
  if (security.tls === null) throw new Error("the cluster has no TLS");
  const args = [resolvePackageFile("bench/reconnecting-clients.mjs"), String(count)];
  const child = spawn(process.execPath, [...args, getTlsFiles(security.tls, "client").ca], {
    stdio: ["pipe", "pipe", "inherit"],
  });
  cleanup.defer(async () => void child.kill());
  let openCount = 0;
  createInterface({ input: child.stdout }).on("line", (line) => (openCount = Number(line)));
  return { moveTo: (port: number) => void child.stdin.write(`${port}\n`), getOpenCount: () => openCount };
}

/** Writes on one connection to the master that the Sentinels have last announced. */
class MasterWriter {
  /** How often the announced master has changed. */
  moveCount = -1;
  private port: number | null = null;
  private connection: Promise<RedisConnection> | null = null;

  constructor(private readonly ctx: Context) {}

  moveTo(port: number | null): void {
    if (port === this.port) return;
    this.port = port;
    this.moveCount += 1;
    void this.connection?.then((each) => each.close()).catch(() => {});
    this.connection = null;
  }

  async write(key: string, value: number): Promise<boolean> {
    await (await (this.connection ??= this.connect())).call("SET", key, value);
    return true;
  }

  private connect(): Promise<RedisConnection> {
    const node = this.ctx.topology.redis.nodes.find(({ port }) => port === this.port);
    if (node === undefined) throw new Error(`no node has the port ${this.port}`);
    const connection = connectNode(this.ctx, node, RECOVERY_TIMEOUT_MS);
    const forget = () => void (this.connection === connection && (this.connection = null));
    connection.then((each) => each.onClose(forget), forget);
    return connection;
  }
}
