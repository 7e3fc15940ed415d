import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { requireNode, withNodeConnection } from "../../../src/engine/context.ts";
import { checkDroppedClientWrites } from "../../../src/features/drills/run-drill.ts";
import { collectLostWrites } from "../../../src/features/lost-writes/collect-lost-writes.ts";
import { replayLostWritesOperation } from "../../../src/features/lost-writes/replay-lost-writes.ts";
import { connect } from "../../../src/redis/connection.ts";
import { readFailoverLog } from "../../../src/state/failover-log.ts";
import { readLostWrites } from "../../../src/state/lost-writes-store.ts";
import type { NodeDataFileManager } from "../../../src/runtimes/interface/node-data.ts";
import { LostWritesRecorder } from "../../../src/features/lost-writes/lost-writes-recorder.ts";
import { getConnectTarget, type NodeId } from "../../../src/config/topology.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { runDrillScenario } from "../../support/fixtures/drill-helpers.ts";
import { LiveCluster, SHORT_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";
import { createMemoryStore } from "../../support/fakes/memory-store.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { runTasks } from "../../support/fakes/supervisor-tasks.ts";
import { waitForSupervisorObservation } from "../../support/clusters/supervisor-observation.ts";
import { listOpenIncidents } from "../../../src/cluster/incident.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let getCluster: () => LiveCluster;

/** Sets up a cluster with these settings, shared by the tests of the enclosing `describe` block. */
function useLostWritesCluster(settings = ""): void {
  const getSharedCluster = useSharedCluster(() =>
    LiveCluster.createAndStart(SHORT_DOWN_AFTER_YAML + settings, { supervisor: true }),
  );
  beforeEach(async () => {
    getCluster = getSharedCluster;
    await waitForSupervisorObservation(getCluster());
  });
}

/** Disconnects all replicas, runs the commands on the master, and returns the master's ID. */
async function writeUnreplicated(...commands: string[][]): Promise<NodeId> {
  const converged = await getCluster().waitForConvergence();
  const masterOffset = converged.nodes.find(({ role }) => role === "master")?.offset ?? 0;
  await getCluster().waitFor("the replicas have all earlier writes", ({ nodes }) =>
    nodes.every(({ offset }) => (offset ?? -1) >= masterOffset),
  );
  const master = await getCluster().getMaster();
  await getCluster().waitForHeldFiles(master);
  const replicas = getCluster()
    .listDataNodeIds()
    .filter((id) => id !== master);
  // Nothing listens on port 1.
  for (const id of replicas) await getCluster().call(id, "REPLICAOF", "127.0.0.1", "1");
  for (const [name = "", ...args] of commands) await getCluster().call(master, name, ...args);
  await waitForAofFlush(master);
  return master;
}

/**
 * Waits until the node's AOF buffer is empty. While an fsync is in progress, acknowledged writes stay in
 * memory for up to 2 s (`flushAppendOnlyFile`), and a kill would lose them.
 */
async function waitForAofFlush(node: NodeId): Promise<void> {
  const isFlushed = async () =>
    !/^aof_buffer_length:[1-9]/m.test(String(await getCluster().call(node, "INFO", "persistence")));
  await waitFor(`${node} to flush its AOF buffer`, isFlushed, {
    timeoutMs: 10_000,
    intervalMs: 5,
    describeState: () => getCluster().call(node, "INFO", "persistence"),
  });
}

const returnedEntryIds = new Set<string>();

async function waitForLostWrites(node: NodeId) {
  const findNewEntry = async () =>
    (await readLostWrites(getCluster().runtime.store)).findLast(
      (each) => each.node === node && !returnedEntryIds.has(each.id),
    );
  const entry = await waitFor(`the lost writes of ${node}`, findNewEntry, {
    timeoutMs: 60_000,
    describeState: async () => (await readFailoverLog(getCluster().runtime.store)).at(-1),
  });
  returnedEntryIds.add(entry.id);
  // The collection saves the writes before it updates the failover log and releases its lock.
  const isCollecting = () => getCluster().runtime.store.isLocked("lost-writes");
  await expect.poll(isCollecting, { timeout: 30_000 }).toBe(false);
  return entry;
}

/** Waits until the last failover is checked, and returns its entry. */
async function waitForAnswer(node: NodeId) {
  const findEntry = async () => {
    const last = (await readFailoverLog(getCluster().runtime.store)).at(-1);
    // The collection records the verdict after the check, and before it releases its lock.
    const isCollecting = await getCluster().runtime.store.isLocked("lost-writes");
    return last?.from === node && last.state !== "pending" && !isCollecting ? last : null;
  };
  return waitFor(`the failover from ${node} to be checked`, findEntry, {
    timeoutMs: 60_000,
    describeState: async () => (await readFailoverLog(getCluster().runtime.store)).at(-1),
  });
}

const run = (...args: string[]) => runVedetteInProcess(getCluster().dir, ...args);
const readKey = async (key: string) => getCluster().call(await getCluster().getMaster(), "GET", key);

describe("lost writes with the AOF enabled", () => {
  useLostWritesCluster();

  it("collects, reports and reapplies the unreplicated writes of a killed master", async () => {
    await getCluster().writeReplicated("shared", "1");
    const oldMaster = await writeUnreplicated(
      ["SET", "alone", "a value"],
      ["MSET", "shared", "2", "beside", "2"],
      ["INCR", "counter"],
      ["INCR", "counter"],
    );
    await getCluster().runtime.control.injectFault(oldMaster, "kill");
    await getCluster().waitForNewMaster(oldMaster);
    const { id } = await waitForLostWrites(oldMaster);
    expect(JSON.parse((await run("status", "--json")).out).incidents).toMatchObject([
      { id, kind: "lost-writes", node: oldMaster, amount: expect.stringMatching(/^4 writes/) },
    ]);
    expect((await run("history", "--incidents")).out).toContain(`vedette lost-writes ${id}`);
    const list = await run("lost-writes", id);
    expect(list.out).toMatch(
      /4 writes [^]*cause: the master's process exited[^]*SET +alone\n[^]*MSET +shared beside\n/,
    );
    expect(list.out).not.toContain("a value");
    expect((await run("lost-writes", "--values")).out).toContain("a value");
    const file = join(getCluster().dir, "lost.aof");
    expect((await run("lost-writes", "--export", file)).code).toBe(0);
    expect(readFileSync(file, "latin1")).toContain("\r\na value\r\n");

    // A client overwrites one of the keys on the new master.
    await getCluster().waitForConvergence();
    await getCluster().writeReplicated("shared", "3");
    expect((await run("lost-writes", "--apply")).code).toBe(2);
    const applied = await run("lost-writes", "--apply", "--yes");
    expect(applied).toMatchObject({ code: 1, out: expect.stringContaining("not recovered: 1 write ") });
    expect(applied.err).toContain("logged out of since");
    expect(applied.out).toMatch(
      /3 writes replayed, 1 skipped \(still saved\)\n +keys that were or may have been modified since the failover: shared/,
    );
    expect([
      await readKey("alone"),
      await readKey("counter"),
      await readKey("shared"),
      await readKey("beside"),
    ]).toEqual(["a value", "2", "3", null]);
    expect((await run("lost-writes", "--apply", "--yes")).err).toContain(
      "0 writes can be replayed, 1 skipped",
    );
    expect((await run("lost-writes")).out).toMatch(/lost 1 write .* 3 writes already replayed/);
    expect(await run("status")).toMatchObject({
      code: 0,
      out: expect.stringContaining("1 incident awaits review, with data loss"),
    });
    const acknowledge = (...flags: string[]) => run("acknowledge", id, "--reason", "replayed", ...flags);
    expect((await acknowledge()).code).toBe(0);
    expect((await run("status")).out).not.toContain("incident");
    expect((await acknowledge("--delete")).code).toBe(2);
    expect(await readLostWrites(getCluster().runtime.store)).toHaveLength(1);
    expect((await acknowledge("--delete", "--yes")).out).toMatch(
      /deleted the saved writes.*deleted the safety copy/s,
    );
    expect(await readLostWrites(getCluster().runtime.store)).toEqual([]);
  });

  it("answers that none were lost when a master crashes with every write replicated", async () => {
    await getCluster().waitForConvergence();
    const oldMaster = await getCluster().getMaster();
    await getCluster().writeReplicated("shared", "4");
    await waitForAofFlush(oldMaster);
    await getCluster().runtime.control.injectFault(oldMaster, "kill");
    await getCluster().waitForNewMaster(oldMaster);
    expect(await waitForAnswer(oldMaster)).toMatchObject({ answer: "none" });
    expect(listOpenIncidents(await getCluster().waitForConvergence())).toEqual([]);
  });

  it("reports a corrupt record, exports its writes, and deletes it only by ID", async () => {
    const id = "20260101-000000-redis-master";
    const dir = join(getCluster().topology.stateDir, "lost-writes");
    mkdirSync(dir, { recursive: true });
    writeFileSync(join(dir, `${id}.json`), '{ "schema": 1, "id');
    writeFileSync(join(dir, `${id}.aof`), "*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n");
    const mentionsRecord = expect.stringContaining(`${id}.json`);
    expect(await run("lost-writes")).toMatchObject({ code: 1, err: mentionsRecord });
    expect(JSON.parse((await run("lost-writes", "--json")).out).unreadable).toMatchObject([
      { id, reason: mentionsRecord },
    ]);
    await run("acknowledge", "--all", "--reason", "test", "--delete", "--yes");
    expect(await run("lost-writes", id, "--apply", "--yes")).toMatchObject({ code: 1, err: mentionsRecord });
    writeFileSync(join(dir, `${id}.json`), '{ "schema": 1 }');
    expect((await run("lost-writes")).err).toMatch(/: id is invalid \([^{}]+\); make that file readable/);

    // The supervisor collects lost writes with this command, so an error here would make every collection
    // appear to fail.
    vi.stubEnv("VEDETTE_VIA", "supervisor");
    expect(await run("lost-writes").finally(vi.unstubAllEnvs)).toEqual({ code: 0, out: "", err: "" });

    const file = join(getCluster().dir, "saved.aof");
    expect((await run("lost-writes", id, "--export", file)).code).toBe(0);
    expect(readFileSync(file, "latin1")).toContain("INCR");
    expect((await run("acknowledge", id, "--reason", "test", "--delete", "--yes")).code).toBe(0);
    expect(existsSync(join(dir, `${id}.aof`))).toBe(false);
  });

  it("collects exactly the unreplicated writes of a hung master among identical commands", async () => {
    await getCluster().waitForConvergence();
    const master = await getCluster().getMaster();
    for (let i = 0; i < 50; i++) await getCluster().call(master, "INCR", "same");
    const oldMaster = await writeUnreplicated(...Array.from({ length: 7 }, () => ["INCR", "same"]));
    await getCluster().runtime.control.injectFault(oldMaster, "hang");
    await getCluster().waitForNewMaster(oldMaster);
    await getCluster().runtime.control.injectFault(oldMaster, "continue");
    expect(await waitForLostWrites(oldMaster)).toMatchObject({ commands: 7, incompleteReason: null });
    expect((await run("lost-writes", "--apply", "--yes")).code).toBe(0);
    expect(await readKey("same")).toBe("57");
    const { incidents } = JSON.parse((await run("history", "--incidents", "--json")).out) as {
      incidents: { message: string; action: string }[];
    };
    expect(incidents.find(({ message }) => message.includes(" 7 writes"))?.action).toMatch(
      /were replayed; .* acknowledge /,
    );
  });

  it("answers unknown and counts nothing if no backlog shows the divergence point", async () => {
    await getCluster().waitForConvergence();
    const master = await getCluster().getMaster();
    const { host, port } = requireNode(getCluster().topology, master);
    const { pid } = await getCluster().runtime.supervisor.getStatus();
    process.kill(pid ?? NaN, "SIGSTOP"); // keeps the supervisor from recording offsets
    try {
      await getCluster().call(master, "INCR", "copied");
      for (const id of getCluster().listDataNodeIds()) {
        if (id === master) continue;
        await getCluster().call(id, "REPLICAOF", "NO", "ONE");
        await getCluster().call(id, "SET", "own", "history");
        await getCluster().call(id, "REPLICAOF", host, String(port));
      }
      const areAllResynced = ({ nodes }: Snapshot) =>
        nodes.every(
          ({ node, replicaOf, link }) => node === master || (replicaOf?.port === port && link === "up"),
        );
      await getCluster().waitFor("the replicas have completed a full resync", areAllResynced);
      for (const id of getCluster().listDataNodeIds())
        if (id !== master) await getCluster().call(id, "REPLICAOF", "127.0.0.1", "1");
      await waitForAofFlush(master);
      await getCluster().runtime.control.injectFault(master, "kill");
      await getCluster().waitForNewMaster(master);
    } finally {
      process.kill(pid ?? NaN, "SIGCONT");
    }
    await getCluster().waitForConvergence();
    const entry = await waitForAnswer(master);
    // The new master has the write, and a replay would count it twice.
    expect(await readLostWrites(getCluster().runtime.store)).toEqual([]);
    expect(entry).toMatchObject({ answer: "unknown", safetyCopy: expect.stringContaining(master) });
    expect(await readKey("copied")).toBe("1");
    expect((await run("acknowledge", "--all", "--reason", "test", "--delete", "--yes")).code).toBe(0);
  });

  it("collects a write that finishes after its master was failed over", async () => {
    await getCluster().waitForConvergence();
    const oldMaster = await getCluster().getMaster();
    const node = requireNode(getCluster().topology, oldMaster);
    // Sentinel kills a script once the server answers BUSY.
    await getCluster().call(oldMaster, "CONFIG", "SET", "busy-reply-threshold", "60000");
    // On Redis 8 and Valkey 9, TIME does not advance during a script, so the loop uses os.clock there.
    const slowScript = `
    local function now() local t = redis.call('TIME'); return t[1] + t[2] / 1e6 end
    if rawget(_G, 'os') then now = os.clock end
    local ends = now() + 4
    while now() < ends do end
    return redis.call('SET', KEYS[1], 'yes')`;
    const { ctx, runtime } = getCluster();
    const isBlocked = async () =>
      (await withNodeConnection(ctx, node, (redis) => redis.call("PING"), 1_000).catch(() => null)) === null;
    await withNodeConnection(ctx, node, async (redis) => {
      // the connection may close first
      const finished = redis.callWithTimeout(60_000, "EVAL", slowScript, "1", "late").catch(() => {});
      await waitFor("the script to block the master", isBlocked, { timeoutMs: 10_000 });
      // Suspend the running script, so that it also outlasts a slow election.
      await runtime.control.injectFault(oldMaster, "hang");
      await getCluster().waitForNewMaster(oldMaster);
      await runtime.control.injectFault(oldMaster, "continue");
      await finished;
    });
    const entry = await waitForLostWrites(oldMaster);
    await getCluster().call(oldMaster, "CONFIG", "SET", "busy-reply-threshold", "5000");
    expect(entry).toMatchObject({
      commands: 1,
      cause: expect.stringMatching(/^EVAL blocked the master for \d+\.\d s/),
    });
    expect((await run("lost-writes", "--apply", "--yes")).code).toBe(0);
    expect(await readKey("late")).toBe("yes");
  });

  it("collects only the application's writes that a drill loses, and lists them in the drill report", async () => {
    await getCluster().waitForConvergence();
    const oldMaster = await getCluster().getMaster();
    // An application client on the master's side of the partition.
    const client = await connect({
      ...getConnectTarget(requireNode(getCluster().topology, oldMaster)),
      ...getCluster().ctx.access,
      timeoutMs: 5_000,
    });
    const written: Promise<unknown>[] = [];
    const drillRun = await runDrillScenario(getCluster(), "partition", 0, ({ channel }) => {
      if (channel === "+sdown" && written.length === 0) written.push(client.call("SET", "others", "1"));
    });
    expect(await Promise.all(written)).toEqual(["OK"]);
    client.close();
    expect(drillRun.writes.lost).toBeGreaterThan(0);
    const { id: entryId, commands } = await waitForLostWrites(oldMaster);
    expect(commands).toBe(1);
    expect(drillRun.checks.find(({ id }) => id === "dropped")?.measured).toMatch(/^1 write /);
    expect((await run("lost-writes", entryId, "--apply", "--yes")).out).toContain("1 write replayed");
  });

  it("reports when a drill cannot determine which writes it lost", async () => {
    const { ctx, runtime } = getCluster();
    const measureDropped = async (
      list: NodeDataFileManager["list"],
      oldMaster: NodeId | null = "redis-master",
    ) => {
      let waited = false;
      const clock = {
        ...ctx.clock,
        monotonic: () => (waited ? 60_000 : 0),
        sleep: async () => void (waited = true),
      };
      const data: unknown = Object.create(runtime.data, { list: { value: list } });
      const stubbedCtx = { ...ctx, clock, runtime: Object.create(runtime, { data: { value: data } }) };
      const checks = await checkDroppedClientWrites(stubbedCtx, oldMaster, "a drill", Infinity);
      return checks.map(({ measured }) => measured);
    };
    await getCluster().waitForConvergence();
    expect(await measureDropped(async () => [])).toEqual([]);
    const failingList = () => Promise.reject(new Error("input/output error"));
    expect(await measureDropped(failingList)).toEqual(["unknown: input/output error"]);
    expect(await measureDropped(failingList, null), "no writes are lost without a failover").toEqual([]);
  });
});

it("collects and reapplies lost writes with a state store that is not file-based", async () => {
  const dedicated = await LiveCluster.createAndStart(
    `${SHORT_DOWN_AFTER_YAML}redis: { port: BASE, replicas: 1 }\n`,
  );
  onTestFinished(() => dedicated.destroy());
  getCluster = () => dedicated;
  const store = createMemoryStore();
  const ctx = { ...dedicated.ctx, runtime: Object.create(dedicated.runtime, { store: { value: store } }) };
  const tracker = new LostWritesRecorder(ctx, null);
  await dedicated.writeReplicated("shared", "1");
  await runTasks(tracker.tasks, await dedicated.waitForConvergence());
  const oldMaster = await writeUnreplicated(["SET", "alone", "a value"]);
  await dedicated.kill(oldMaster);
  // Like the supervisor, pass on each observation until the evidence is complete.
  const recordDivergence = async () => {
    await runTasks(tracker.tasks, await dedicated.waitForNewMaster(oldMaster));
    return (await readFailoverLog(store))[0]?.divergence?.aof;
  };
  await waitFor("the failover's divergence to be recorded", recordDivergence, {
    timeoutMs: 30_000,
    intervalMs: 200,
  });
  await dedicated.start(oldMaster);
  // Advance the clock, so that the collection does not wait for other nodes to narrow down the divergence
  // point.
  const ctxLater = { ...ctx, clock: { ...ctx.clock, now: () => Date.now() + 60_000 } };
  const tryCollect = async () => {
    await collectLostWrites(ctxLater, "a test");
    return (await readFailoverLog(store)).find(({ state }) => state !== "pending");
  };
  const entry = await waitFor("the lost writes to be collected", tryCollect, {
    timeoutMs: 60_000,
    intervalMs: 200,
  });
  expect(await readLostWrites(store), JSON.stringify(entry)).toMatchObject([{ commands: 1 }]);
  expect(await readKey("alone")).toBeNull();
  const request = { entries: await readLostWrites(store) };
  const { plan } = await replayLostWritesOperation.propose(ctx, request, false);
  await replayLostWritesOperation.run(ctx, request, plan, new AbortController().signal);
  expect(await readKey("alone")).toBe("a value");
  expect(existsSync(join(dedicated.topology.stateDir, "lost-writes"))).toBe(false);
});

describe("lost writes with the AOF disabled", () => {
  useLostWritesCluster("redis: { port: BASE, replicas: 2, config: { appendonly: no } }\n");

  it("reports the loss of a killed master by its offset, although its last writes were only in memory", async () => {
    const oldMaster = await writeUnreplicated(["SET", "alone", "x".repeat(10_000)]);
    const writtenAt = Date.now();
    const readObservedAt = async () => (await getCluster().runtime.nodeRecords.read()).positions?.at;
    await expect.poll(readObservedAt, { timeout: 30_000 }).toBeGreaterThan(writtenAt + 2_000);
    await getCluster().runtime.control.injectFault(oldMaster, "kill");
    await getCluster().waitForNewMaster(oldMaster);
    expect(await waitForAnswer(oldMaster)).toMatchObject({ answer: "unknown" });
    expect(JSON.parse((await run("status", "--json")).out).incidents).toMatchObject([
      { kind: "lost-writes", node: oldMaster, amount: expect.stringMatching(/^at least 1\d[\d.]* kB$/) },
    ]);
  });
});
