import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { probeWriteAvailability } from "../../../src/engine/probe-availability.ts";
import type { RedisNode } from "../../../src/config/topology.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { reserveTestPorts, LiveCluster, NO_AUTH_YAML } from "../../support/live-cluster.ts";
import { StandaloneServer } from "../../support/servers/standalone-server.ts";
import { DoctorHarness } from "../../support/clusters/doctor-harness.ts";
import { inspectAuxServices } from "../../../src/runtimes/interface/aux-service-host.ts";
import { waitFor } from "../../support/wait-timeout.ts";

// Covers the findings that the remediation and `doctor` tests do not. Each test injects a fault, expects the
// matching finding, and verifies that the recommended action resolves it.
let cluster: LiveCluster;
let harness: DoctorHarness;

beforeAll(async () => {
  cluster = await LiveCluster.createAndStart(NO_AUTH_YAML);
  await cluster.waitForConvergence();
});
afterAll(() => cluster?.destroy());

beforeEach(async () => {
  harness = await DoctorHarness.create(cluster, ["SUPERVISOR_DOWN"]);
});

async function runCommand(...args: string[]): Promise<void> {
  const { code, err } = await runVedetteInProcess(cluster.dir, ...args);
  expect(code, `vedette ${args.join(" ")}: ${err}`).toBe(0);
}

/**
 * Listens on a port, retrying until it is free. A killed process disappears shortly before its sockets are
 * closed.
 */
async function occupyPort(port: number): Promise<Server> {
  const attempt = async () => {
    const server = createServer().listen(port, "127.0.0.1");
    return once(server, "listening").then(
      () => server,
      () => null,
    );
  };
  return waitFor(`port ${port} to be free`, attempt, { timeoutMs: 10_000 });
}

/** Runs `vedette up` without a supervisor. The tests expect the resulting `SUPERVISOR_DOWN` finding. */
const runUp = () => runCommand("up", "--no-supervisor");

it("reports only informational findings for a healthy cluster", async () => {
  // On a busy host, any command can be slow.
  const ignoredCodes = ["SUPERVISOR_DOWN", "SLOW_COMMANDS"];
  const advice = (await harness.listFindings()).filter(({ code }) => !ignoredCodes.includes(code));
  expect(advice.map(({ code, severity }) => `${severity} ${code}`)).toEqual(
    ["ONE_HOST", "NO_BACKUP", "NO_WRITE_FENCE"].map((code) => `info ${code}`),
  );
});

it("dismisses only informational findings, and requires and records a reason", async () => {
  const readOutput = async (command: string) => (await runVedetteInProcess(cluster.dir, command)).out;
  expect(await runVedetteInProcess(cluster.dir, "dismiss", "ONE_HOST")).toMatchObject({ code: 2 });
  expect(await runVedetteInProcess(cluster.dir, "dismiss", "NO_SUCH", "--reason", "x")).toMatchObject({
    code: 2,
  });
  await runCommand("dismiss", "one_host", "--reason", "a second host arrives in May");
  const warning = await runVedetteInProcess(
    cluster.dir,
    "dismiss",
    "SUPERVISOR_DOWN",
    "--reason",
    "test cluster",
  );
  expect(warning).toMatchObject({
    code: 1,
    err: expect.stringContaining("only informational findings can be dismissed"),
  });
  expect(await readOutput("status")).not.toContain("ONE_HOST");
  expect(await readOutput("doctor")).toMatch(/dismissed: ONE_HOST, by .*: a second host arrives in May/);
  await runCommand("dismiss", "ONE_HOST", "--undo");
  expect(await readOutput("status")).toContain("ONE_HOST");
});

it("shows write availability in the first line of status, and waits for it in health --serving", async () => {
  const readStatus = async () => (await runVedetteInProcess(cluster.dir, "status")).out;
  const checkServing = (...args: string[]) =>
    runVedetteInProcess(cluster.dir, "health", "--serving", ...args);
  expect(await readStatus()).toMatch(/^\S+ +writes OK, failover OK, discovery OK\n/);
  const master = await cluster.getMaster();
  await cluster.call(master, "CONFIG", "SET", "min-replicas-to-write", "9");
  expect(await readStatus()).toMatch(
    /^\S+ +NO WRITES, .*\n +writes: the master .* does not accept writes: fewer replicas are in sync/,
  );
  expect(await checkServing("--wait", "1s")).toMatchObject({
    code: 1,
    out: expect.stringMatching(/^FAIL +writes/),
  });
  const waiting = checkServing("--wait", "60s");
  await cluster.call(master, "CONFIG", "SET", "min-replicas-to-write", "0");
  expect(await waiting).toMatchObject({ code: 0 });
  expect(await cluster.call(master, "DBSIZE")).toBe(0);
});

it("reports writes as unavailable if the reported master is a replica or has paused writes", async () => {
  const snapshot = await cluster.observe();
  const [master, replica] = cluster.topology.redis.nodes as [RedisNode, RedisNode];
  const probeWritesOn = ({ id, host, port }: RedisNode) =>
    probeWriteAvailability(cluster.ctx, {
      ...snapshot,
      master: { ...snapshot.master!, node: id, host, port },
    });
  expect(await probeWritesOn(master)).toMatchObject({ ok: true });
  expect(await probeWritesOn(replica)).toMatchObject({
    ok: false,
    reason: expect.stringContaining("it has become a replica"),
  });

  // Use a separate server: pausing the cluster's master would block the Sentinels' hello messages, and they
  // would mark it as down.
  const paused = await StandaloneServer.start();
  onTestFinished(() => paused.stop());
  const { port } = paused;
  const externalMaster = { host: master.host, port, isSynced: true } as NonNullable<
    Snapshot["externalMaster"]
  >;
  const probeExternalMaster = () =>
    probeWriteAvailability(cluster.ctx, {
      ...snapshot,
      externalMaster,
      master: { ...snapshot.master!, node: null, port },
    });
  expect(await probeExternalMaster()).toMatchObject({ ok: true });
  await paused.call("CLIENT", "PAUSE", "60000", "WRITE");
  expect(await probeExternalMaster()).toMatchObject({
    ok: false,
    reason: expect.stringContaining("is not responding"),
  });
});

it("leaves no trace of the write probe in the data, the hit rate, the errors or the replication stream", async () => {
  const server = await StandaloneServer.start();
  onTestFinished(() => server.stop());
  const snapshot = await cluster.observe();
  const address = { host: snapshot.master!.host, port: server.port };
  const externalMaster = { ...address, isSynced: true } as NonNullable<Snapshot["externalMaster"]>;
  const probe = () =>
    probeWriteAvailability(cluster.ctx, { ...snapshot, externalMaster, master: { ...address, node: null } });
  const readCounters = async () =>
    String(await server.call("INFO")).match(
      /^(?:keyspace_\w+|total_error_replies|rdb_changes_since_last_save|db0):.*/gm,
    );
  const before = await readCounters();
  expect(await probe()).toMatchObject({ ok: true });
  expect(before).toHaveLength(4);
  expect(await readCounters()).toEqual(before);
  await server.call("CONFIG", "SET", "maxmemory", "1");
  expect(await probe()).toMatchObject({ ok: false, cause: "maxmemory" });
});

describe("Sentinel findings", () => {
  it("reports SENTINELS_DISAGREE when one Sentinel is manually pointed at another master", async () => {
    const { name, redis } = cluster.topology;
    const id = "redis-sentinel-2";
    await cluster.call(id, "SENTINEL", "REMOVE", name);
    const { host, port } = redis.nodes[1] ?? redis.nodes[0];
    await cluster.call(id, "SENTINEL", "MONITOR", name, host, String(port), "2");
    const finding = await harness.waitForFinding("SENTINELS_DISAGREE");
    const [, call = ""] =
      /vedette connect (\S+ -- SENTINEL REMOVE \S+), then vedette restart/.exec(finding.action) ?? [];
    expect(call).toBe(`${id} -- SENTINEL REMOVE ${name}`);
    await cluster.call(id, "SENTINEL", "REMOVE", name);
    await runCommand("restart", id);
    await harness.waitForBaseline();
  });
});

describe("master findings", () => {
  it("reports STALE_MASTER when the roles are swapped manually", async () => {
    const [{ port }, other] = cluster.topology.redis.nodes;
    expect(await cluster.getMaster()).toBe("redis-master");
    const setPublishPeriod = async (ms: number) => {
      for (const id of cluster.listSentinelIds())
        await cluster.call(id, "SENTINEL", "DEBUG", "publish-period", String(ms));
    };
    const setDownAfter = async (ms: number) => {
      for (const id of cluster.listSentinelIds())
        await cluster.call(
          id,
          "SENTINEL",
          "SET",
          cluster.topology.name,
          "down-after-milliseconds",
          String(ms),
        );
    };
    await setPublishPeriod(60_000); // the Sentinels correct a node's role after four publish periods
    await setDownAfter(600_000); // they also fail over a master that keeps reporting the replica role
    await cluster.call(other?.id ?? "", "REPLICAOF", "NO", "ONE");
    await cluster.call("redis-master", "REPLICAOF", "127.0.0.1", String(other?.port));
    const finding = await harness.waitForFinding(`STALE_MASTER ${other?.id}`);
    expect(finding.action).toContain(`then vedette restart ${other?.id}`);
    await cluster.call("redis-master", "REPLICAOF", "NO", "ONE");
    expect(await runVedetteInProcess(cluster.dir, "stop", other?.id ?? "")).toMatchObject({
      code: 2,
      err: expect.stringContaining("has the master role, although no majority"),
    });
    await runCommand("restart", other?.id ?? "");
    await setPublishPeriod(cluster.topology.sentinel.periods.publish);
    await setDownAfter(cluster.topology.sentinel.downAfterMs);
    await cluster.waitFor(
      "the node replicates from the master again",
      ({ nodes }) => nodes[1]?.replicaOf?.port === port,
    );
    await harness.waitForBaseline();
  });

  it("reports NODE_DOWN, and nothing once it is back, after a failover without a supervisor", async () => {
    const oldMaster = await cluster.getMaster();
    await cluster.forceFailover();
    await harness.waitForFinding(`NODE_DOWN ${oldMaster}`);
    await runUp();
    await harness.waitForBaseline();
  });
});

describe("cluster-wide findings", () => {
  it("reports only NOT_STARTED for a stopped cluster", async () => {
    await runCommand("down", "--yes");
    const all = await harness.listFindings();
    expect(all.map(({ code, action }) => [code, action])).toEqual([["NOT_STARTED", "vedette up"]]);
    await runUp();
    await harness.waitForBaseline();
  });
});

describe("a single-node cluster with auxiliary services", () => {
  let small: LiveCluster;
  let smallHarness: DoctorHarness;
  beforeAll(async () => {
    const port = await reserveTestPorts(5);
    small = await LiveCluster.createAndStart(
      `redis: { port: BASE, replicas: 0, config: { appendonly: no, save: "" } }
sentinel: { port: SENTINELS, count: 1, quorum: 1 }
monitoring: { exporters: { port: ${port} }, supervisor: { port: ${port + 2} }, prometheus: off, grafana: off }
proxy: { writePort: ${port + 3}, readPort: ${port + 4} }
${NO_AUTH_YAML}`,
    );
    smallHarness = await DoctorHarness.create(small, ["SUPERVISOR_DOWN"]);
  });
  afterAll(() => small?.destroy());

  const inspectAuxService = async (id: string) =>
    (await inspectAuxServices(small.runtime.auxServices)).find(({ node }) => node === id);
  const startSmallCluster = async () => {
    const { code, err } = await runVedetteInProcess(small.dir, "up", "--no-supervisor");
    expect(code, err).toBe(0);
  };

  it.each([
    ["AUX_SERVICE_DOWN", "redis-exporter-master"],
    ["PROXY_DOWN", "redis-proxy"],
  ])("reports %s when %s is killed", async (code, id) => {
    process.kill((await inspectAuxService(id))?.pid ?? NaN, "SIGKILL");
    const finding = await smallHarness.waitForOnlyFinding(`${code} ${id}`);
    expect(finding.action).toBe("vedette up");
    await startSmallCluster();
    await smallHarness.waitForBaseline();
    // The kernel closes a dead process's sockets shortly after it exits. `up` must not mistake them for a
    // foreign listener.
    process.kill((await inspectAuxService(id))?.pid ?? NaN, "SIGKILL");
    await startSmallCluster();
    expect((await inspectAuxService(id))?.state).toBe("running");
  });

  it("reports AUX_SERVICE_PORT_CONFLICT for a port in use, and AUX_SERVICE_MISSING and PROXY_MISSING for missing binaries", async () => {
    const [exporter, proxy] = ["redis-exporter-master", "redis-proxy"];
    const { url = "" } = (await inspectAuxService(exporter)) ?? {};
    for (const id of [exporter, proxy]) await small.runtime.control.stop(id, "kill", 5_000);
    const foreignListener = await occupyPort(Number(new URL(url).port));
    const blocked = await smallHarness.waitForFinding(`AUX_SERVICE_PORT_CONFLICT ${exporter}`);
    expect(blocked.action).toContain("monitoring.exporters.port");
    foreignListener.close();
    const path = process.env["PATH"];
    process.env["PATH"] = "/nowhere";
    try {
      expect((await smallHarness.waitForFinding(`PROXY_MISSING ${proxy}`)).action).toContain(
        "install the missing binary",
      );
      expect((await smallHarness.waitForFinding(`AUX_SERVICE_MISSING ${exporter}`)).severity).toBe("info");
    } finally {
      process.env["PATH"] = path;
    }
    await startSmallCluster();
    await smallHarness.waitForBaseline();
  });
});
