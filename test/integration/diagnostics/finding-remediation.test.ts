import { execFileSync } from "node:child_process";
import { appendFileSync, readdirSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { renderAdvice } from "../../../src/base/remedy.ts";
import type { Finding } from "../../../src/cluster/finding.ts";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { requireNode } from "../../../src/engine/context.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { SETTLE_TIMEOUT_MS } from "../../../src/engine/common-steps.ts";
import type { FindingCode } from "../../../src/cluster/finding-codes/finding-table.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const SLOW_FAILOVER_CONFIG =
  "sentinel: { port: SENTINELS, downAfter: 20s, failoverTimeout: 10s, periods: { info: 500ms } }\n";

/**
 * Keeps the Sentinels from correcting a node's role during a test. They do so after four publish periods, so
 * this sets the period to 60 s.
 */
async function delayRoleCorrection(cluster: LiveCluster): Promise<void> {
  for (const id of cluster.listSentinelIds())
    await cluster.call(id, "SENTINEL", "DEBUG", "publish-period", "60000");
}

/**
 * Returns the current findings. Opens new connections, as a CLI command does, because a node at `maxclients`
 * still serves existing ones.
 */
async function collectFindings(cluster: LiveCluster): Promise<Finding[]> {
  return evaluateFindings(cluster.topology, await observeCluster(cluster.ctx));
}

async function waitForFinding(
  cluster: LiveCluster,
  code: FindingCode,
  node: string | null,
): Promise<Finding> {
  const findMatch = async () =>
    (await collectFindings(cluster)).find((each) => each.code === code && each.node === node) ?? null;
  return waitFor(`the finding ${code}`, findMatch, {
    timeoutMs: 40_000,
    intervalMs: 100,
    describeState: () => collectFindings(cluster),
  });
}

/** Runs every command in the finding's recommended action, in order and as written. */
async function runRecommendedAction(cluster: LiveCluster, { action, remedy }: Finding): Promise<void> {
  const commands = remedy
    .filter((part) => typeof part !== "string")
    .filter(({ type }) => type === "command" || type === "shell");
  expect(commands.length, action).toBeGreaterThan(0);
  for (const part of commands) {
    if (part.type === "shell") execFileSync("sh", ["-c", part.line], { input: "y\n" });
    if (part.type !== "command") continue;
    const args = part.args.map((word) => (typeof word === "string" ? word : word.placeholder));
    if (args[0] === "status") continue; // the action uses `--watch`; the test polls instead
    const { code, err } = await runVedetteInProcess(cluster.dir, ...args, "--yes");
    if (args[0] !== "doctor") expect(code, `${args.join(" ")}: ${err}`).toBe(0); // `doctor` also reports host problems
  }
}

async function expectResolved(cluster: LiveCluster, code: FindingCode | null = null): Promise<void> {
  const listRemaining = async () =>
    (await collectFindings(cluster)).filter((each) =>
      code === null ? each.severity !== "info" : each.code === code,
    );
  const isResolved = async () => (await listRemaining()).length === 0;
  await waitFor("the finding to be resolved", isResolved, {
    timeoutMs: 40_000,
    intervalMs: 200,
    describeState: listRemaining,
  });
}

/**
 * Stops a node without marking it as intentionally stopped, modifies one of its AOF files, and lets the
 * supervisor restart it.
 */
async function modifyAofFile(
  cluster: LiveCluster,
  id: string,
  kind: ".base.rdb" | ".incr.aof",
  change: (file: string) => void,
): Promise<void> {
  const node = requireNode(cluster.topology, id);
  if (node.kind !== "redis") throw new Error(`${id} is not a data node`);
  await cluster.runtime.supervisor.stop(10_000);
  await cluster.runtime.control.stop(id, "graceful", 10_000);
  const dir = join(node.dataDir, "appendonlydir");
  change(join(dir, readdirSync(dir).find((name) => name.endsWith(kind)) ?? ""));
  await cluster.runtime.supervisor.start();
}

const corruptIncrementalAof = (cluster: LiveCluster, id: string) =>
  modifyAofFile(cluster, id, ".incr.aof", (file) => appendFileSync(file, "damage\r\n"));

/** Overwrites the format version in the header of an RDB file. */
function addToRdbVersion(file: string, amount: number): void {
  const bytes = readFileSync(file);
  bytes.write(String(Number(bytes.toString("latin1", 7, 9)) + amount), 7, "latin1");
  writeFileSync(file, bytes);
}

/**
 * Requires two replicas for writes, then suspends one. That replica stays connected, so counting connections
 * alone would not detect the problem.
 */
async function suspendRequiredReplica(cluster: LiveCluster): Promise<void> {
  await cluster.call(
    "redis-master",
    "CONFIG",
    "SET",
    "min-replicas-to-write",
    "2",
    "min-replicas-max-lag",
    "2",
  );
  await cluster.runtime.control.injectFault("redis-slave-1", "hang");
}

describe("recommended actions of findings", () => {
  const shared = useSharedCluster(() => LiveCluster.createAndStart(SLOW_FAILOVER_CONFIG));
  let cluster: LiveCluster;
  beforeEach(async () => {
    cluster = shared();
    await cluster.waitForConvergence();
    await cluster.runtime.supervisor.stop(10_000); // the supervisor would repair most faults before the test sees them
  });

  it.each<[code: FindingCode, node: string | null, harm: (cluster: LiveCluster) => Promise<unknown>]>([
    ["ALL_DOWN", null, (target) => target.killAll()],
    ["NO_QUORUM", null, (target) => target.kill("redis-sentinel-1", "redis-sentinel-2")],
    [
      "SENTINEL_DOWN",
      "redis-sentinel-3",
      (target) => target.runtime.control.injectFault("redis-sentinel-3", "hang"),
    ],
    [
      "NODE_UNREACHABLE",
      "redis-slave-1",
      (target) => target.runtime.control.injectFault("redis-slave-1", "hang"),
    ],
    ["TOO_FEW_REPLICAS", "redis-master", suspendRequiredReplica],
    ["NODE_CRASH_LOOP", "redis-slave-1", (target) => corruptIncrementalAof(target, "redis-slave-1")],
    [
      "MASTER_IS_REPLICA",
      "redis-master",
      (target) => target.call("redis-master", "REPLICAOF", "127.0.0.1", "1"),
    ],
    ["TWO_MASTERS", "redis-slave-2", (target) => target.call("redis-slave-2", "REPLICAOF", "NO", "ONE")],
    [
      "REPLICA_WRONG_MASTER",
      "redis-slave-2",
      (target) =>
        target.call("redis-slave-2", "REPLICAOF", "127.0.0.1", String(target.topology.redis.nodes[1]?.port)),
    ],
    [
      "REPLICA_NOT_PROMOTABLE",
      "redis-slave-1",
      (target) => target.call("redis-slave-1", "CONFIG", "SET", "replica-priority", "0"),
    ],
    [
      "SENTINEL_QUORUM",
      "redis-sentinel-2",
      (target) => target.call("redis-sentinel-2", "SENTINEL", "SET", target.topology.name, "quorum", "3"),
    ],
    [
      "SENTINEL_NOT_MONITORING",
      "redis-sentinel-2",
      (target) => target.call("redis-sentinel-2", "SENTINEL", "REMOVE", target.topology.name),
    ],
  ])("resolves %s (%s)", async (code, node, injectFault) => {
    await delayRoleCorrection(cluster);
    await injectFault(cluster);
    await runRecommendedAction(cluster, await waitForFinding(cluster, code, node));
    await expectResolved(cluster, code); // resolved by the action alone, without the Sentinels or the supervisor
    await cluster.runtime.supervisor.start();
    await expectResolved(cluster);
  });

  it("reports CLIENT_LIMIT_NEAR, then CLIENT_LIMIT_REACHED, and applies the recommended maxclients increase", async () => {
    const node = requireNode(cluster.topology, "redis-master");
    await cluster.call(node.id, "CONFIG", "SET", "maxclients", "40");
    const clients: Socket[] = [];
    const openClients = (count: number) => {
      for (let i = 0; i < count; i++) clients.push(connect(node.port, node.host).on("error", () => {}));
    };
    openClients(26); // the cluster uses some connections itself
    expect((await waitForFinding(cluster, "CLIENT_LIMIT_NEAR", node.id)).action).toContain(
      "raise redis.config.maxclients",
    );
    openClients(20);
    const finding = await waitForFinding(cluster, "CLIENT_LIMIT_REACHED", node.id);
    expect(finding.action).toMatch(
      /^close unneeded client connections; to allow more, raise redis\.config\.maxclients/,
    );
    for (const client of clients) client.destroy();
    await waitFor(
      "CLIENT_LIMIT_REACHED to be resolved",
      async () => (await collectFindings(cluster)).every(({ code }) => code !== "CLIENT_LIMIT_REACHED"),
      { timeoutMs: 10_000, describeState: () => collectFindings(cluster) },
    );
    const file = join(cluster.dir, "vedette.yaml");
    writeFileSync(
      file,
      readFileSync(file, "utf8").replace(/^redis: \{/m, "redis: { config: { maxclients: 500 },"),
    );
    expect((await runVedetteInProcess(cluster.dir, "up")).code).toBe(0);
    expect(await cluster.call(node.id, "CONFIG", "GET", "maxclients")).toEqual(["maxclients", "500"]);
  });

  it("resolves NODE_CRASH_LOOP caused by a setting that the server rejects", async () => {
    const file = join(cluster.dir, "vedette.yaml");
    const valid = readFileSync(file, "utf8");
    await cluster.kill("redis-slave-1");
    writeFileSync(
      file,
      valid.replace(/^redis: \{/m, "redis: { nodes: { redis-slave-1: { config: { hz: many } } },"),
    );
    await cluster.runtime.supervisor.start();
    const finding = await waitForFinding(cluster, "NODE_CRASH_LOOP", "redis-slave-1");
    expect(finding.message).toContain("'hz many': argument couldn't be parsed into an integer");
    expect(finding.action).toContain("vedette validate");
    writeFileSync(file, valid);
    await runRecommendedAction(cluster, finding);
    await expectResolved(cluster);
  });
});

describe("a single node without replicas", () => {
  let cluster: LiveCluster;
  beforeAll(async () => {
    cluster = await LiveCluster.createAndStart(
      "redis: { port: BASE, replicas: 0 }\nsentinel: { port: SENTINELS, count: 1 }\n",
    );
    await cluster.writeReplicated("kept", "1");
  });
  afterAll(() => cluster.destroy());
  const readTestKey = () => cluster.call("redis-master", "GET", "kept");

  it("repairs a corrupt AOF with redis-check-aof, as the finding recommends", async () => {
    await corruptIncrementalAof(cluster, "redis-master");
    const finding = await waitForFinding(cluster, "NODE_CRASH_LOOP", "redis-master");
    expect(finding.message).toMatch(
      /is in a crash loop: Bad file format reading the append only file \S+( at offset \d+)?; the supervisor will restart it in \S+( \S+)?$/,
    );
    const up = await runVedetteInProcess(cluster.dir, "up");
    expect(up.code).toBe(1);
    expect(up.err).toContain(renderAdvice(finding.remedy));
    // `up` fails without waiting for the timeout
    expect(up.err).not.toContain(`after ${SETTLE_TIMEOUT_MS / 1000} s`);
    // Retry: on a busy host, the node may still be waiting for the Sentinels when `start` returns.
    const getStartError = async () => {
      const { code, err } = await runVedetteInProcess(cluster.dir, "start", "redis-master");
      return code === 1 ? err : null;
    };
    const startError = await waitFor(`\`vedette start\` to report an error`, getStartError, {
      timeoutMs: 60_000,
      intervalMs: 500,
    });
    expect(startError).toContain("the process exited during startup: Bad file format");
    expect(startError).toContain(renderAdvice(finding.remedy));
    await runRecommendedAction(cluster, finding).catch(async (error: unknown) => {
      // The finding describes this second step for Valkey 9.1.
      if (!/base\.rdb format error/.test(String((error as { stdout?: Buffer }).stdout))) throw error;
      const dir = `${cluster.topology.redis.nodes[0].dataDir}/appendonlydir`;
      execFileSync("sh", ["-c", "redis-check-aof --fix *.incr.aof"], { cwd: dir, input: "y\n" });
      expect((await runVedetteInProcess(cluster.dir, "start", "redis-master")).code).toBe(0);
    });
    await expectResolved(cluster);
    expect(await readTestKey()).toBe("1");
  });

  it("leaves data in a newer RDB format untouched until a server can read it", async () => {
    let base = "";
    await modifyAofFile(cluster, "redis-master", ".base.rdb", (file) => addToRdbVersion((base = file), 2));
    const finding = await waitForFinding(cluster, "NODE_CRASH_LOOP", "redis-master");
    expect(finding.message).toContain("Can't handle RDB format version");
    expect(finding.action).toContain("reinstall the newer Redis version");
    for (const command of [["up"], ["start", "redis-master"], ["restart"]]) {
      const { code, err } = await runVedetteInProcess(cluster.dir, ...command);
      expect(code, err).toBe(1);
      expect(err).toContain("cannot load the format of the existing data");
      expect(err).toContain("nothing was changed");
    }
    addToRdbVersion(base, -2); // simulates installing a Redis that can read the file
    await runRecommendedAction(cluster, finding);
    await expectResolved(cluster);
    expect(await readTestKey()).toBe("1");
  });

  it("restores a backup and keeps the old files if the AOF base file is corrupt", async () => {
    expect((await runVedetteInProcess(cluster.dir, "backup")).code).toBe(0);
    await modifyAofFile(cluster, "redis-master", ".base.rdb", (file) => truncateSync(file, 60));
    await runRecommendedAction(cluster, await waitForFinding(cluster, "NODE_CRASH_LOOP", "redis-master"));
    expect(await readTestKey()).toBe("1");
    expect((await cluster.runtime.data.getDiskUsage("redis-master")).asideLocations).not.toEqual([]);
  });
});
