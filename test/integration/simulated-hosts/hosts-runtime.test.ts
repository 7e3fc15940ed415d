import { afterEach, beforeEach, expect, it, onTestFinished } from "vitest";
import { listConvergenceIssues } from "../../../src/cluster/availability/convergence.ts";
import { selectLeadHost } from "../../../src/cluster/status/lead-supervisor.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { queryNode, requireNode, withNodeConnection } from "../../../src/engine/context.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import { SWITCHOVER_RECORD } from "../../../src/state/switchover-record.ts";
import { parseSentinelMaster } from "../../../src/redis/sentinel-replies.ts";
import { readRecordedPositions } from "../../../src/runtimes/control-plane/supervisor/supervisor-records.ts";
import {
  createAgentKeyReader,
  createAgentServer,
  listenOnBindEntry,
} from "../../../src/runtimes/hosts/agent-transport.ts";
import { getStatePaths } from "../../../src/state/state-paths.ts";
import { LoopbackHosts } from "../../support/hosts/loopback-hosts.ts";
import { waitFor, WaitTimeoutError } from "../../support/wait-timeout.ts";

let hosts: LoopbackHosts;

beforeEach(async () => {
  // With this down-after, Sentinel starts no failover by itself during a test.
  hosts = await LoopbackHosts.create("sentinel: { downAfter: 2m, failoverTimeout: 2m }\n");
  const up = await hosts.run("b", "up");
  if (up.code !== 0) throw new WaitTimeoutError(up.err);
  await withNodeConnection(
    hosts.openContext("c"),
    "redis-a",
    async (redis) => {
      await redis.call("SET", "order", "1");
      await redis.call("WAIT", 2, 10_000);
    },
    20_000,
  );
});
afterEach(() => hosts.destroy());

async function waitForSnapshot(
  host: string,
  description: string,
  isDone: (snapshot: Snapshot) => boolean,
): Promise<Snapshot> {
  const ctx = hosts.openContext(host);
  const observe = async () => {
    const snapshot = await observeCluster(ctx);
    return isDone(snapshot) && snapshot;
  };
  return waitFor(description, observe, {
    timeoutMs: 60_000,
    intervalMs: 500,
    describeState: () => observeCluster(ctx),
  });
}

const waitForConvergence = (host: string) =>
  waitForSnapshot(
    host,
    "the cluster converges",
    (snapshot) => listConvergenceIssues(hosts.getTopology(host), snapshot).length === 0,
  );

const waitForMasterOtherThan = (host: string, old: string) =>
  waitForSnapshot(host, `${old} is replaced`, ({ master }) => master !== null && master.node !== old);

it("fails over after a crash, hands over at shutdown, and refuses operations while a host is down", async () => {
  const ctx = hosts.openContext("c");
  await hosts.crash("redis-a");
  const second = (await waitForMasterOtherThan("c", "redis-a")).master!.node!;
  await waitForConvergence("c");
  const countFailovers = async () =>
    (await hosts.openContext("a").runtime.store.readHistory()).filter(({ kind }) => kind === "failover")
      .length;
  expect(await countFailovers()).toBe(1);

  const secondHost = requireNode(ctx.topology, second).hostName!;
  await hosts.shutDown(secondHost);
  const { master, unreachableHosts } = await waitForMasterOtherThan("a", second);
  expect([...unreachableHosts!.keys()]).toEqual([secondHost]);
  expect(await queryNode(ctx, master!.node!, "GET", "order")).toBe("1");
  const refused = await hosts.run("a", "up");
  expect(refused.code).toBe(1);
  expect(refused.err).toContain(`--exclude-host ${secondHost}`);

  await hosts.boot(secondHost);
  expect((await waitForConvergence("a")).master).toEqual(master);
});

it("keeps the master and its data while all agents and supervisors are dead, and restarts a crashed replica", async () => {
  const ctx = hosts.openContext("a");
  const before = await observeCluster(ctx);
  await Promise.all(hosts.names.map((name) => hosts.kill(name, "agent", "supervisor")));
  const crashed = before.nodes.find(({ node }) => node === "redis-b")!;
  process.kill(crashed.pid!, "SIGKILL");
  const after = await waitForSnapshot("a", "the replica is back in sync", ({ nodes }) =>
    nodes.some(({ node, runId, link }) => node === "redis-b" && runId !== crashed.runId && link === "up"),
  );
  expect(after.master).toEqual(before.master);
  expect(await queryNode(ctx, "redis-b", "GET", "order")).toBe("1");
});

it("keeps a stopped node stopped across a reboot of its host", async () => {
  expect(await hosts.run("a", "stop", "redis-c", "--yes")).toMatchObject({ code: 0 });
  await hosts.shutDown("c");
  await hosts.boot("c");
  const { nodes } = await waitForSnapshot("a", "the host's Sentinel is back", ({ sentinels }) =>
    sentinels.every(({ up, uptimeSeconds }) => up && (uptimeSeconds ?? 0) >= 3),
  );
  expect(nodes.find(({ node }) => node === "redis-c")).toMatchObject({ state: "down", shouldRun: false });
  expect(await hosts.run("b", "start", "redis-c")).toMatchObject({ code: 0 });
  await waitForConvergence("a");
});

it("rolls back an interrupted switchover while the host that ran it is lost", async () => {
  const ctx = hosts.openContext("a");
  const { store } = ctx.runtime;
  const lease = await store.acquireLease("switchover", "move-master");
  await queryNode(ctx, "redis-b", "CONFIG", "SET", "replica-priority", "1");
  await store.write(SWITCHOVER_RECORD, {
    from: "redis-a",
    to: "redis-b",
    epoch: 0,
    reason: null,
    startedAt: Date.now(),
    state: "running",
    requestedSentinel: null,
    changed: [{ node: "redis-b", name: "replica-priority", previous: "100", temporary: ["1"] }],
    moved: null,
  });
  await hosts.kill("c");
  await lease.release();
  const isUndone = async () => (await store.read(SWITCHOVER_RECORD))?.state === "undone";
  await waitFor("the switchover to be rolled back", isUndone, {
    timeoutMs: 60_000,
    intervalMs: 500,
    describeState: () => store.read(SWITCHOVER_RECORD),
  });
  expect(await queryNode(ctx, "redis-b", "CONFIG", "GET", "replica-priority")).toEqual([
    "replica-priority",
    "100",
  ]);
});

const POLL_OPTIONS = { timeoutMs: 60_000, intervalMs: 100 };

it("fails over after a crash while the calls to another host's agent never return", async () => {
  const ctx = hosts.openContext("a");
  const { topology } = ctx;
  const hasSeenMaster = async () => readRecordedPositions(getStatePaths(topology))?.master === "redis-a";
  await waitFor("the supervisor's first observation", hasSeenMaster, POLL_OPTIONS);
  const { pid } = (await observeCluster(ctx)).nodes.find(({ node }) => node === "redis-a")!;
  await Promise.all([hosts.kill("b", "agent", "supervisor"), hosts.kill("c", "supervisor")]);
  // The server keeps saying that it is working on each call, so no timeout ends the wait.
  let isMainLoopWaiting = false;
  const stuckAgent = createAgentServer({
    hostName: "b",
    getKey: createAgentKeyReader(topology),
    run: ({ method }) => {
      // An earlier call that hangs would keep the supervisor from making this one.
      isMainLoopWaiting ||= method.startsWith("nodes.");
      return isMainLoopWaiting ? new Promise(() => {}) : Promise.reject(new Error("not ready"));
    },
  });
  onTestFinished(() => stuckAgent.close().closeAllConnections());
  await listenOnBindEntry(stuckAgent, requireNode(topology, "redis-b").host, topology.agentPort);
  await waitFor("a call from the supervisor", async () => isMainLoopWaiting, POLL_OPTIONS);

  process.kill(pid!, "SIGKILL");
  const getEpoch = async () =>
    parseSentinelMaster(await queryNode(ctx, "redis-sentinel-a", "SENTINEL", "MASTER", topology.name))
      ?.configEpoch;
  await expect.poll(getEpoch, { timeout: 20_000 }).toBe(1);
});

it("restores the settings of a candidate whose host was frozen while the switchover was rolled back", async () => {
  const ctx = hosts.openContext("a");
  const { store } = ctx.runtime;
  const readRecord = () => store.read(SWITCHOVER_RECORD);
  const { pid } = (await observeCluster(ctx)).nodes.find(({ node }) => node === "redis-b")!;
  const lease = await store.acquireLease("switchover", "move-master");
  await queryNode(ctx, "redis-b", "CONFIG", "SET", "replica-priority", "1");
  await store.write(SWITCHOVER_RECORD, {
    from: "redis-a",
    to: "redis-b",
    epoch: 0,
    reason: null,
    startedAt: Date.now(),
    state: "running",
    requestedSentinel: null,
    changed: [{ node: "redis-b", name: "replica-priority", previous: "100", temporary: ["1"] }],
    moved: null,
  });
  await hosts.kill("b", "agent", "supervisor");
  process.kill(pid!, "SIGSTOP");
  await lease.release();
  const options = { ...POLL_OPTIONS, describeState: readRecord };
  await waitFor("the rollback", async () => (await readRecord())?.state === "undone", options).finally(() =>
    process.kill(pid!, "SIGCONT"),
  );

  await waitFor("a record without settings", async () => (await readRecord())?.changed.length === 0, options);
  expect(await queryNode(ctx, "redis-b", "CONFIG", "GET", "replica-priority")).toEqual([
    "replica-priority",
    "100",
  ]);
});

it("accepts writes and restores the settings if a host is lost during a switchover", async () => {
  const ctx = hosts.openContext("a");
  const readRecord = () => ctx.runtime.store.read(SWITCHOVER_RECORD);
  const command = hosts.run("a", "switchover", "--to", "redis-b", "--yes");
  const hasSelectedSentinel = async () => (await readRecord())?.requestedSentinel === "redis-sentinel-c";
  await waitFor("the switchover", hasSelectedSentinel, { ...POLL_OPTIONS, intervalMs: 1 });
  await hosts.kill("c");
  const { code, out, err } = await command;
  expect(code, err).toBe(1);
  expect(err).toContain("host c");

  await waitFor("the conclusion", async () => (await readRecord())?.state !== "running", POLL_OPTIONS);
  const master = (await observeCluster(ctx)).master!.node!;
  expect((out + err).includes("redis-b is now master"), out + err).toBe(master === "redis-b");
  expect(await queryNode(ctx, master, "SET", "order", "2")).toBe("OK");
  for (const node of ["redis-a", "redis-b"]) {
    const getSetting = async (name: string) =>
      ((await queryNode(ctx, node, "CONFIG", "GET", name)) as string[])[1];
    expect([await getSetting("min-replicas-to-write"), await getSetting("replica-priority")]).toEqual([
      "1",
      "100",
    ]);
  }
});

it("reports an excluded host as outdated, and lets another host lead, until the next operation", async () => {
  expect(await hosts.run("b", "up", "--exclude-host", "a")).toMatchObject({ code: 0 });
  for (const name of ["a", "b"]) {
    const ctx = hosts.openContext(name);
    expect(selectLeadHost(ctx.topology, await observeCluster(ctx))).toBe("b");
  }
  expect((await hosts.run("a", "status")).out).toContain("HOST_OUTDATED");
  expect(await hosts.run("a", "up")).toMatchObject({ code: 0 });
  expect((await observeCluster(hosts.openContext("b"))).outdatedHosts).toBeUndefined();
});
