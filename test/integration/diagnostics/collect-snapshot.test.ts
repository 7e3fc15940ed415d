import { createPasswordAccess } from "../../support/fixtures/security-fixtures.ts";
import { spawn, type ChildProcess } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, it } from "vitest";
import { systemClock, pollLastValue } from "../../../src/base/clock.ts";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { collectSnapshot } from "../../../src/cluster/status/collect-snapshot.ts";
import type { ProcessAndStoredState, Snapshot } from "../../../src/cluster/snapshot.ts";
import { connect } from "../../../src/redis/connection.ts";
import type { ClusterNode, Topology } from "../../../src/config/topology.ts";
import { createClusterBuilder } from "../../support/fixtures/cluster-builder.ts";
import { reserveTestPorts } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const HOST = "127.0.0.1";
const BASE_PORT = await reserveTestPorts(10);
const PORTS = {
  "redis-master": BASE_PORT,
  "redis-slave-1": BASE_PORT + 1,
  closed: BASE_PORT + 2,
  alone: BASE_PORT + 3,
};
const SENTINEL_PORT = BASE_PORT + 5;
/**
 * Query timeout. On a busy host, a server that replies more slowly than this would be mistaken for a hung
 * one.
 */
const QUERY_TIMEOUT_MS = 1_000;
/**
 * Extra time that an observation may take on a busy host. Keep it short: a Sentinel that is frozen for more
 * than 2 s enters TILT mode for 30 s.
 */
const SLACK_MS = 800;

const root = mkdtempSync(join(tmpdir(), "vedette-observe-"));
const running = new Map<string, ChildProcess>();

function startProcess(name: string, command: string, args: string[]): ChildProcess {
  const child = spawn(command, args, { cwd: root, stdio: "ignore" });
  running.set(name, child);
  return child;
}

function startRedis(name: string, port: number, ...extra: string[]): ChildProcess {
  const common = ["--port", String(port), "--bind", HOST, "--save", "", "--repl-diskless-sync-delay", "0"];
  return startProcess(name, "redis-server", [
    ...common,
    "--dbfilename",
    `${name}.rdb`,
    "--dir",
    root,
    ...extra,
  ]);
}

function startSentinel(index: number): void {
  const file = join(root, `sentinel-${index}.conf`);
  const lines = [
    `port ${SENTINEL_PORT + index}`,
    `bind ${HOST}`,
    `dir "${root}"`,
    `sentinel monitor mymaster ${HOST} ${PORTS["redis-master"]} 2`,
    "sentinel down-after-milliseconds mymaster 60000",
  ];
  writeFileSync(file, `${lines.join("\n")}\n`);
  startProcess(`redis-sentinel-${index + 1}`, "redis-sentinel", [file]);
}

async function killProcess(name: string): Promise<void> {
  const child = running.get(name);
  running.delete(name);
  if (!child || child.exitCode !== null || child.signalCode !== null) return;
  const exited = new Promise((resolve) => child.once("exit", resolve));
  child.kill("SIGKILL");
  await exited;
}

/** Returns a topology with the default node names and this test's ports. */
function createTopology(
  builder: ReturnType<typeof createClusterBuilder>,
  ports: Record<string, number>,
): Topology {
  const { topology } = builder;
  const setPort = (node: ClusterNode, port: number) =>
    Object.assign(node, { port, connectAddress: { host: HOST, port } });
  for (const node of topology.redis.nodes) setPort(node, ports[node.id] ?? node.port);
  for (const [index, node] of topology.sentinel.nodes.entries()) setPort(node, SENTINEL_PORT + index);
  // Match the settings that the test's servers are started with.
  for (const node of topology.redis.nodes) node.appendOnly = false;
  topology.sentinel.downAfterMs = topology.sentinel.startDownAfterMs = 60_000;
  return topology;
}

function getRuntimeFacts(): ProcessAndStoredState {
  const processes = [...running].map(([node, child]) => ({
    node,
    state: "running" as const,
    pid: child.pid ?? null,
    startedAt: null,
    reason: null,
    shouldRun: true,
    isInBackoff: false,
  }));
  return {
    processes,
    supervisor: { running: true, pid: 1, startedAt: null },
    operation: null,
    pause: null,
    auxServices: [],
  };
}

async function takeSnapshot(topology: Topology, password: string | null = null): Promise<Snapshot> {
  return collectSnapshot(topology, getRuntimeFacts(), {
    access: createPasswordAccess(password),
    timeoutMs: QUERY_TIMEOUT_MS,
    clock: systemClock,
  });
}

const listProblems = (topology: Topology, snapshot: Snapshot) =>
  evaluateFindings(topology, snapshot)
    .filter(({ severity }) => severity !== "info")
    .map(({ code, node }) => `${code} ${node ?? ""}`.trim());

const getNodeStatus = (snapshot: Snapshot, id: string) => {
  const found = snapshot.nodes.find(({ node }) => node === id);
  if (!found) throw new Error(`no ${id} in the snapshot`);
  return found;
};

/** Treats an error as "not yet", because the servers may still be starting. */
async function waitUntil(description: string, condition: () => Promise<unknown>): Promise<void> {
  const isMet = async () => Boolean(await condition().catch(() => false));
  await waitFor(description, isMet, { timeoutMs: 40_000, intervalMs: 100, describeState: condition });
}

afterAll(async () => {
  await Promise.all([...running.keys()].map(killProcess));
  rmSync(root, { recursive: true, force: true });
});

describe("snapshot of a master, a replica and three Sentinels", () => {
  const topology = createTopology(
    createClusterBuilder().master("redis-master").replica("redis-slave-1").sentinels(3),
    PORTS,
  );

  beforeAll(async () => {
    startRedis("redis-master", PORTS["redis-master"]);
    startRedis("redis-slave-1", PORTS["redis-slave-1"], "--replicaof", `${HOST} ${PORTS["redis-master"]}`);
    await waitUntil("the replication link is up", async () => {
      const snapshot = await takeSnapshot(topology);
      return getNodeStatus(snapshot, "redis-slave-1").link === "up";
    });
    for (const index of [0, 1, 2]) startSentinel(index);
    await waitUntil(
      "the cluster is healthy",
      async () => listProblems(topology, await takeSnapshot(topology)).length === 0,
    );
  });

  it("reports the state of a healthy cluster without warnings", async () => {
    const connection = await connect({ host: HOST, port: PORTS["redis-master"], timeoutMs: 5000 });
    await connection.call("SET", "a", "1");
    await connection.call("WAIT", 1, 1000);
    connection.close();
    // The Sentinels' hello messages are replicated too, so a single snapshot can show lag.
    const snapshot = await pollLastValue(
      () => takeSnapshot(topology),
      (each) => getNodeStatus(each, "redis-slave-1").lagBytes === 0,
      { timeoutMs: 20_000, intervalMs: 100 },
    );
    expect(listProblems(topology, snapshot)).toEqual([]);
    expect(snapshot.master).toEqual({ host: HOST, port: PORTS["redis-master"], node: "redis-master" });
    expect(snapshot).toMatchObject({ epoch: 0, quorum: { ok: true, needed: 2, reachable: 3 } });
    expect(getNodeStatus(snapshot, "redis-master")).toMatchObject({
      state: "up",
      role: "master",
      fenced: false,
      connectedReplicas: 1,
      keys: { db0: 1 },
      pid: running.get("redis-master")?.pid,
    });
    expect(getNodeStatus(snapshot, "redis-slave-1")).toMatchObject({
      role: "replica",
      link: "up",
      replicaOf: { host: HOST, port: PORTS["redis-master"] },
      lagBytes: 0,
      priority: 100,
    });
    for (const sentinel of snapshot.sentinels) {
      expect(sentinel).toMatchObject({
        up: true,
        masterNode: "redis-master",
        quorumOk: true,
        otherSentinels: 2,
        tilt: false,
      });
      expect(sentinel.replicas).toMatchObject([
        { port: PORTS["redis-slave-1"], linkUp: true, priority: 100 },
      ]);
    }
  });

  it("reports a fenced master and a replica with priority 0", async () => {
    const master = await connect({ host: HOST, port: PORTS["redis-master"], timeoutMs: 5000 });
    const replica = await connect({ host: HOST, port: PORTS["redis-slave-1"], timeoutMs: 5000 });
    await master.call("CONFIG", "SET", "min-replicas-to-write", 1000);
    await replica.call("CONFIG", "SET", "replica-priority", 0);
    const snapshot = await takeSnapshot(topology);
    await master.call("CONFIG", "SET", "min-replicas-to-write", 0);
    await replica.call("CONFIG", "SET", "replica-priority", 100);
    master.close();
    replica.close();
    expect(listProblems(topology, snapshot)).toEqual([
      "MASTER_FENCED redis-master",
      "REPLICA_NOT_PROMOTABLE redis-slave-1",
    ]);
  });

  it("returns within the timeout if a node and a Sentinel hang, and reports the others in full", async () => {
    const hung = ["redis-slave-1", "redis-sentinel-3"].map((name) => running.get(name));
    for (const child of hung) child?.kill("SIGSTOP");
    try {
      const started = performance.now();
      const snapshot = await takeSnapshot(topology);
      expect(performance.now() - started).toBeLessThan(QUERY_TIMEOUT_MS + SLACK_MS);
      expect(getNodeStatus(snapshot, "redis-slave-1")).toMatchObject({ state: "unreachable", role: null });
      expect(getNodeStatus(snapshot, "redis-slave-1").reason).toMatch(
        new RegExp(`querying 127\\.0\\.0\\.1:${PORTS["redis-slave-1"]}: timed out after \\d+ ms`),
      );
      expect(getNodeStatus(snapshot, "redis-master")).toMatchObject({ state: "up", role: "master" });
      expect(snapshot.quorum).toEqual({ ok: true, needed: 2, reachable: 2 });
      expect(listProblems(topology, snapshot)).toEqual([
        "NODE_UNREACHABLE redis-slave-1",
        "SENTINEL_DOWN redis-sentinel-3",
      ]);
    } finally {
      for (const child of hung) child?.kill("SIGCONT");
    }
    await waitUntil(
      "recovery",
      async () => listProblems(topology, await takeSnapshot(topology)).length === 0,
    );
  });

  it("reports a dead node as down without waiting for the timeout", async () => {
    await killProcess("redis-slave-1");
    const started = performance.now();
    const snapshot = await takeSnapshot(topology);
    expect(performance.now() - started).toBeLessThan(QUERY_TIMEOUT_MS);
    expect(getNodeStatus(snapshot, "redis-slave-1")).toMatchObject({ state: "down", pid: null });
  });
});

describe("snapshot of a single node", () => {
  const topology = createTopology(createClusterBuilder().master("alone").sentinel("redis-sentinel-1"), PORTS);
  Object.assign(topology.sentinel.nodes[0], {
    port: PORTS.closed,
    connectAddress: { host: HOST, port: PORTS.closed },
  });

  it("distinguishes a missing or wrong password from a node that is down", async () => {
    startRedis("alone", PORTS.alone, "--requirepass", "right");
    await waitUntil(
      "start",
      async () => getNodeStatus(await takeSnapshot(topology, "right"), "alone").state === "up",
    );
    for (const [password, reply] of [
      [null, "NOAUTH"],
      ["wrong", "WRONGPASS"],
    ] as const) {
      const snapshot = await takeSnapshot(topology, password);
      expect(getNodeStatus(snapshot, "alone")).toMatchObject({ state: "unreachable", authError: true });
      expect(getNodeStatus(snapshot, "alone").reason).toContain(reply);
      expect(listProblems(topology, snapshot)).toContain("NODE_AUTH alone");
    }
    await killProcess("alone");
  });

  it("reports a node that is loading its data", async () => {
    startRedis("alone", PORTS.alone, "--enable-debug-command", "yes");
    await waitUntil("start", async () => getNodeStatus(await takeSnapshot(topology), "alone").state === "up");
    const connection = await connect({ host: HOST, port: PORTS.alone, timeoutMs: 5000 });
    await connection.call("DEBUG", "POPULATE", 20_000);
    await connection.call("SAVE");
    connection.close();
    await killProcess("alone");
    // Redis' own test settings: delay the loading of each key, and serve clients while loading.
    startRedis(
      "alone",
      PORTS.alone,
      "--key-load-delay",
      "1000",
      "--loading-process-events-interval-bytes",
      "1024",
    );
    await waitUntil(
      "loading",
      async () => getNodeStatus(await takeSnapshot(topology), "alone").state === "loading",
    );
    const snapshot = await takeSnapshot(topology);
    expect(getNodeStatus(snapshot, "alone")).toMatchObject({ state: "loading", role: "master" });
    expect(listProblems(topology, snapshot)).toContain("NODE_LOADING alone");
    await killProcess("alone");
  });
});
