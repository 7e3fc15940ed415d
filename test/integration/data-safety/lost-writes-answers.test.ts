import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import { listSafetyCopies } from "../../../src/data/copies/stored-copies.ts";
import { getDataDir } from "../../support/faults/host-crash.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { FORCED_FAILOVERS_YAML, LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

interface Listing {
  failovers: { id: string; epoch: number | null; answer: string; reason: string; from: string | null }[];
  lostWrites: { id: string; commands: number; writes: { keys: string[] }[] }[];
}

let cluster: LiveCluster;
const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
const list = async () => JSON.parse((await run("lost-writes", "--json")).out) as Listing;
const listIncidentKinds = async () =>
  (JSON.parse((await run("status", "--json")).out).incidents as { kind: string }[]).map(({ kind }) => kind);

async function startCluster(yaml: string, supervisor: boolean): Promise<void> {
  const started = await LiveCluster.createAndStart(yaml, { supervisor });
  onTestFinished(() => started.destroy());
  cluster = started;
}

/** Waits until the supervisor has observed the master with all replicas in sync. */
async function waitForCheckpoint(): Promise<void> {
  const { observedAt } = await cluster.waitForConvergence();
  const isRecorded = async () => ((await cluster.runtime.nodeRecords.read()).positions?.at ?? 0) > observedAt;
  await waitFor("the supervisor to record new positions", isRecorded, {
    timeoutMs: 30_000,
    describeState: () => cluster.runtime.nodeRecords.read(),
  });
}

/** Writes a key that only the master has, and returns the master. */
async function writeUnreplicated(key: string): Promise<NodeId> {
  await cluster.waitForConvergence();
  const master = await cluster.getMaster();
  // Nothing listens on port 1.
  for (const id of cluster.listDataNodeIds())
    if (id !== master) await cluster.call(id, "REPLICAOF", "127.0.0.1", "1");
  await cluster.call(master, "EVAL", "redis.call('SET', KEYS[1], 1)", "1", key);
  const isFlushed = async () =>
    /^aof_buffer_length:0/m.test(String(await cluster.call(master, "INFO", "persistence")));
  await waitFor(`${master} to flush its AOF buffer`, isFlushed, {
    timeoutMs: 10_000,
    intervalMs: 5,
    describeState: () => cluster.call(master, "INFO", "persistence"),
  });
  return master;
}

/** Loses a key in a crash failover, and restarts the old master. For a cluster whose supervisor is not running. */
async function loseInUnobservedCrash(key: string): Promise<NodeId> {
  const master = await writeUnreplicated(key);
  await cluster.forceFailover();
  await cluster.start(master);
  await cluster.waitForConvergence();
  return master;
}

/** Waits until `count` failovers are listed and checked. */
async function waitForAnswers(count: number): Promise<Listing> {
  const isChecked = async () => {
    const { failovers } = await list();
    return failovers.length >= count && failovers.every(({ reason }) => !reason.includes("not been checked"));
  };
  await waitFor(`${count} checked failovers`, isChecked, {
    timeoutMs: 45_000,
    intervalMs: 500,
    describeState: list,
  });
  return list();
}

/** Waits until a safety copy of the node contains the key. */
async function expectInCopy(id: NodeId, key: string): Promise<void> {
  const readCopies = async () =>
    (await listSafetyCopies(cluster.runtime.data, id))
      .flatMap(({ dir, files }) =>
        files.map(({ name }) => readFileSync(join(getDataDir(cluster, id), dir, name), "latin1")),
      )
      .join();
  await expect.poll(readCopies, { timeout: 30_000 }).toContain(key);
}

it("answers once for all failovers without a supervisor, and keeps the safety copies when that is acknowledged", async () => {
  await startCluster(`${FORCED_FAILOVERS_YAML}redis: { port: BASE, replicas: 1 }\n`, false);
  const first = await loseInUnobservedCrash("first-key");
  const second = await loseInUnobservedCrash("second-key");
  expect((await run("switchover", "--yes")).code).toBe(0);
  await cluster.waitForConvergence();
  const { failovers, lostWrites } = await waitForAnswers(2);
  expect(lostWrites).toEqual([]);
  expect(failovers.map(({ answer }) => answer)).toEqual(["unknown", "none"]);
  expect(await listIncidentKinds()).toEqual(["possible-loss"]);
  expect((await run("lost-writes", failovers[0]?.id ?? "", "--apply", "--yes")).code).toBe(1);
  expect((await run("acknowledge", "--all", "--reason", "test")).code).toBe(0);
  await expectInCopy(first, "first-key");
  await expectInCopy(second, "second-key");
  expect(await listIncidentKinds()).toEqual([]);
  expect((await run("report")).out).toContain("unknown for 1 failover");
});

it.each(["switchover", "crash"])(
  "keeps the writes of a node that was master again in the epoch of its %s",
  async (cause) => {
    await startCluster(ONE_SENTINEL_YAML, true);
    await waitForCheckpoint();
    const node = await cluster.getMaster();
    if (cause === "switchover") await run("switchover", "--yes");
    else await cluster.runtime.control.injectFault(node, "kill");
    await cluster.waitForNewMaster(node);
    await cluster.waitForConvergence();
    expect((await waitForAnswers(1)).failovers).toMatchObject([{ answer: "none" }]);
    await expect
      .poll(() => cluster.call(node, "INFO", "persistence"), { timeout: 30_000 })
      .toMatch(/aof_rewrite_in_progress:0\s+aof_rewrite_scheduled:0/);
    await cluster.runtime.supervisor.stop(10_000);
    // Sentinel sends these two commands in a failover that it may then abort.
    await cluster.call(node, "REPLICAOF", "NO", "ONE");
    await cluster.call(node, "CONFIG", "REWRITE");
    await cluster.call(node, "CONFIG", "SET", "appendfsync", "always");
    await cluster.call(node, "SET", "late-key", "1");
    await cluster.runtime.control.injectFault(node, "kill");
    await cluster.up({ supervisor: true });
    await cluster.waitForConvergence();
    expect(await cluster.call(node, "EXISTS", "late-key")).toBe(0);
    await expectInCopy(node, "late-key");
    expect((await run("backup", "list")).out).toContain("may have writes that the cluster lacks");
  },
);

it("keeps an earlier entry's writes when the same master loses more unobserved", async () => {
  await startCluster(ONE_SENTINEL_YAML, true);
  await waitForCheckpoint();
  const master = await writeUnreplicated("first-key");
  await cluster.runtime.control.injectFault(master, "kill");
  await cluster.waitForNewMaster(master);
  await waitFor("the lost writes to be listed", async () => (await list()).lostWrites.length > 0, {
    timeoutMs: 45_000,
    intervalMs: 500,
    describeState: list,
  });
  await cluster.waitForConvergence();
  expect((await run("switchover", "--to", master, "--yes")).code).toBe(0);
  await waitForCheckpoint();
  await cluster.runtime.supervisor.stop(10_000);
  const second = await loseInUnobservedCrash("second-key");
  const third = await loseInUnobservedCrash("third-key");
  await cluster.up({ supervisor: true });
  const { failovers, lostWrites } = await waitForAnswers(3);
  expect(lostWrites).toMatchObject([{ commands: 1, writes: [{ keys: ["first-key"] }] }]);
  expect(failovers.map(({ answer }) => answer)).toEqual(["lost", "none", "unknown"]);
  await expectInCopy(second, "second-key");
  await expectInCopy(third, "third-key");
});

it("lists the lost writes if a Sentinel replaced a running master while the supervisor was stopped", async () => {
  // A failover attempt during a slow start would skip an epoch, and the answer would be "unknown".
  await startCluster(FORCED_FAILOVERS_YAML, true);
  await waitForCheckpoint();
  await cluster.runtime.supervisor.stop(10_000);
  const master = await writeUnreplicated("alone");
  await cluster.call(cluster.listSentinelIds()[0] ?? "", "SENTINEL", "FAILOVER", cluster.topology.name);
  await cluster.waitForNewMaster(master);
  await cluster.waitForConvergence();
  await cluster.up({ supervisor: true });
  // Only the supervisor runs the check here. It has not seen whether the write came before the replacement.
  const isReported = async () => (await listIncidentKinds()).includes("possible-loss");
  await waitFor("an incident", isReported, {
    timeoutMs: 45_000,
    intervalMs: 1_000,
    describeState: listIncidentKinds,
  });
  expect(await list()).toMatchObject({
    failovers: [{ answer: "unknown", from: master }],
    lostWrites: [{ commands: 1, writes: [{ keys: ["alone"] }] }],
  });
  await expectInCopy(master, "alone");
});

it("counts only writes that are missing when the master and then its successor crash", async () => {
  await startCluster(ONE_SENTINEL_YAML, true);
  let [sequence, isWriting] = [0, true];
  const write = async () => cluster.call(await cluster.getMaster(), "SET", `key-${(sequence += 1)}`, "1");
  // allow-poll: a background writer that runs until the test stops it
  const writing = pollUntil(
    async () =>
      write().then(
        () => !isWriting,
        () => !isWriting,
      ),
    { timeoutMs: 300_000, intervalMs: 1 },
  );
  for (let round = 0; round < 3; round += 1) {
    await waitForCheckpoint();
    const master = await cluster.getMaster();
    await cluster.runtime.control.injectFault(master, "kill");
    const successor = (await cluster.waitForNewMaster(master)).master?.node ?? "";
    await cluster.runtime.control.injectFault(successor, "kill");
  }
  isWriting = false;
  await writing;
  await cluster.waitForConvergence();
  const { epoch } = await cluster.observe();
  const { failovers, lostWrites } = await waitForAnswers(3);
  const master = await cluster.getMaster();
  for (const key of lostWrites.flatMap(({ writes }) => writes.flatMap(({ keys }) => keys)))
    expect(await cluster.call(master, "EXISTS", key), key).toBe(0);
  expect(failovers.findLast((each) => each.epoch !== null)?.epoch).toBe(epoch);
});

it(
  "reports a killed observer, and then answers for a failover without its safety copy",
  { timeout: 300_000 },
  async () => {
    await startCluster(ONE_SENTINEL_YAML, true);
    await waitForCheckpoint();
    const master = await cluster.getMaster();
    const pid = (await cluster.runtime.nodes.inspect()).find(({ node }) => node === master)?.pid;
    execFileSync("pkill", ["-KILL", "-g", String(pid), "-f", "node-start"]);
    const listStopped = async () =>
      (JSON.parse((await run("status", "--json")).out).findings as { code: string; action: string }[])
        .filter(({ code }) => code === "NODE_SCRIPT_STOPPED")
        .map(({ action }) => action);
    await expect
      .poll(listStopped, { timeout: 150_000, interval: 2_000 })
      .toEqual([`vedette restart ${master}`]);

    await cluster.call(master, "BGREWRITEAOF");
    await writeUnreplicated("lost-key");
    await cluster.call(cluster.listSentinelIds()[0]!, "SENTINEL", "FAILOVER", cluster.topology.name);
    await cluster.waitForNewMaster(master);
    await cluster.waitForConvergence();
    expect((await waitForAnswers(1)).failovers).toMatchObject([{ answer: "unknown", from: master }]);
    expect(await listIncidentKinds()).toHaveLength(1);

    expect(await run("restart", master, "--yes")).toMatchObject({ code: 0 });
    expect(await listStopped()).toEqual([]);
  },
);
