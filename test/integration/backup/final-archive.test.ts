import { mkdirSync, readdirSync, readFileSync, renameSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { expect, it, onTestFinished, vi } from "vitest";
import { withNodeConnection } from "../../../src/engine/context.ts";
import { parseArchiveChainManifest } from "../../../src/data/archive/format/archive-chain.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../src/state/state-records.ts";
import { runVedetteAsync } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";

async function startCluster({ replicas = 1, interval = "1h", supervisor = true } = {}) {
  const backup = `backup: { dir: disk, pointInTime: true, archiveInterval: ${interval} }\n`;
  const yaml = `redis: { port: BASE, replicas: ${replicas} }\n${ONE_SENTINEL_YAML}${backup}`;
  const cluster = await LiveCluster.createAndStart(yaml, { supervisor });
  onTestFinished(() => cluster.destroy());
  const run = async (...args: string[]) => {
    const { code, out, err } = await runVedetteAsync(cluster.dir, ...args);
    expect(code, `${args.join(" ")}\n${out}${err}`).toBe(0);
    return { out, err };
  };
  await cluster.waitForConvergence();
  await run("backup", "archive");
  const { dir } = cluster.topology.backup;
  const master = await cluster.getMaster();
  return {
    cluster,
    run,
    master,
    listFinalChains: () =>
      readdirSync(dir)
        .filter((name) => /^chain-.*\.json$/.test(name))
        .map((name) => parseArchiveChainManifest(readFileSync(join(dir, name), "utf8")))
        .filter(({ isFinal }) => isFinal),
    /** Increments a counter until the master rejects a write, and returns the last acknowledged value. */
    writeUntilRejected: () =>
      withNodeConnection(
        cluster.ctx,
        master,
        async (redis) => {
          for (let acknowledged = 0; ;)
            try {
              acknowledged = Number(await redis.call("INCR", "counter"));
            } catch (error) {
              expect(String(error)).toContain("NOREPLICAS");
              return acknowledged;
            }
        },
        30_000,
      ),
    readArchivedCounter: async () =>
      Number((await run("restore", "--to-time", "latest", "--inspect", "--", "--raw", "GET", "counter")).out),
  };
}

it.each([1, 0])(
  "archives every acknowledged write at down with %i replicas, and clears the mark after up",
  async (replicas) => {
    const { cluster, run, master, listFinalChains, writeUntilRejected, readArchivedCounter } =
      await startCluster({ replicas });
    expect((await run("down", "--dry-run")).out).toContain("archive the last writes");
    expect((await run("down", "--dry-run", "--force")).out).not.toContain("archive");
    const writing = writeUntilRejected().then((count) => ({ count, rejectedAt: Date.now() }));
    const [{ count, rejectedAt }, { out }] = await Promise.all([writing, run("down")]);
    expect(out).toContain("The archive has every acknowledged write");
    expect(count).toBeGreaterThan(0);
    expect(await readArchivedCounter()).toBe(count);
    const chains = listFinalChains();
    expect(chains).toMatchObject([{ ended: null, intervalMs: 3_600_000 }]);
    expect(chains[0]!.until).toBeGreaterThanOrEqual(rejectedAt);

    expect(JSON.parse((await run("down", "--json")).out).isArchiveComplete).toBe(true);
    await run("backup", "archive");
    expect(listFinalChains()).toEqual(chains);

    await run("up");
    await waitFor("no final chain", async () => listFinalChains().length === 0, { timeoutMs: 20_000 });
    expect(await cluster.call(master, "INCR", "counter")).toBe(count + 1);
  },
);

it("marks a new chain if the archived node has crashed, and clears the mark without a record of it", async () => {
  const { cluster, run, listFinalChains, writeUntilRejected, readArchivedCounter } = await startCluster({
    replicas: 2,
    supervisor: false,
  });
  const { node } = JSON.parse((await run("backup", "archive", "--json")).out);
  await cluster.kill(node);
  const [count] = await Promise.all([writeUntilRejected(), run("backup", "archive", "--final")]);
  expect(listFinalChains().map((chain) => chain.node === node)).toEqual([false]);
  expect(await readArchivedCounter()).toBe(count);
  await cluster.runtime.store.write(AOF_ARCHIVE_POSITION_RECORD, null);
  await run("backup", "archive");
  expect(listFinalChains()).toEqual([]);
});

/** Starts a cluster whose store is unavailable, and whose archive lacks the value 7 of `counter`. */
async function startWithoutStore() {
  const started = await startCluster({ supervisor: false });
  const { cluster } = started;
  const [dir, away] = [cluster.topology.backup.dir, join(cluster.dir, "unmounted")];
  renameSync(dir, away);
  mkdirSync(dir);
  await cluster.writeReplicated("counter", "7");
  return {
    ...started,
    restoreStore: () => {
      rmdirSync(dir);
      renameSync(away, dir);
    },
    listRunning: async () => (await cluster.runtime.nodes.inspect()).filter(({ pid }) => pid !== null),
  };
}

it("refuses down while the store fails, and archives the last writes once it is back", async () => {
  const { cluster, run, master, restoreStore, readArchivedCounter } = await startWithoutStore();
  const { code, err } = await runVedetteAsync(cluster.dir, "down");
  expect(code).toBe(1);
  expect(err).toMatch(/is its disk mounted.*nothing was changed[^]*down --accept unarchived-writes/);
  expect(await cluster.call(master, "INCR", "counter")).toBe(8);
  restoreStore();
  expect(JSON.parse((await run("down", "--json")).out).isArchiveComplete).toBe(true);
  expect(await readArchivedCounter()).toBe(8);
});

it("stops without the store if the risk is accepted, and fails every later down until the archive is complete", async () => {
  const { cluster, run, restoreStore, listRunning, readArchivedCounter } = await startWithoutStore();
  expect((await run("down", "--accept", "unarchived-writes")).out).toContain("may lack the last writes");
  expect(await listRunning()).toEqual([]);
  expect((await runVedetteAsync(cluster.dir, "down")).code).toBe(1);
  restoreStore();
  const repeated = await runVedetteAsync(cluster.dir, "down");
  expect([repeated.code, repeated.out]).toEqual([1, expect.stringMatching(/run .*up.* and .*down.* again/)]);
  await run("up");
  await run("down");
  expect(await readArchivedCounter()).toBe(7);
});

it("stops without the store if systemd stops the unit, and exits with 1", async () => {
  const { cluster, listRunning } = await startWithoutStore();
  vi.stubEnv("SERVICE_RESULT", "success");
  onTestFinished(() => void vi.unstubAllEnvs());
  const { code, out } = await runVedetteAsync(cluster.dir, "down");
  expect([code, out]).toEqual([1, expect.stringContaining("may lack the last writes")]);
  expect(await listRunning()).toEqual([]);
});

it("keeps the fences and the mark while a supervisor runs before a scale-down, and ends them if no stop follows", async () => {
  const { cluster, run, master, listFinalChains, writeUntilRejected, readArchivedCounter } =
    await startCluster({ interval: "1s" });
  const [count, { out }] = await Promise.all([
    writeUntilRejected(),
    run("backup", "archive", "--before-scale-down", "--json"),
  ]);
  expect(JSON.parse(out)).toMatchObject({ isComplete: true, failure: null });
  const markedAt = Date.now();
  expect(await readArchivedCounter()).toBe(count);
  await waitFor("the supervisor's repair delay", async () => Date.now() > markedAt + 6_000, {
    timeoutMs: 10_000,
  });
  await expect(cluster.call(master, "INCR", "counter")).rejects.toThrow("NOREPLICAS");
  expect((await cluster.observe()).nodes.filter(({ isFencedReplica }) => isFencedReplica)).toHaveLength(1);
  expect(listFinalChains()).toHaveLength(1);

  for (const node of cluster.listDataNodeIds()) await cluster.runtime.holds.release(node);
  await waitForNoFence(cluster);
  await waitFor("no final chain", async () => listFinalChains().length === 0, { timeoutMs: 20_000 });
});

it("accepts writes after up if down was killed after the fence", async () => {
  const { cluster, run, master, listFinalChains } = await startCluster({ supervisor: false });
  await cluster.kill(...cluster.listSentinelIds());
  await run("backup", "archive", "--final");
  expect(listFinalChains()).toHaveLength(1);
  await run("up");
  expect(await cluster.call(master, "INCR", "counter")).toBe(1);
  await waitForNoFence(cluster);
  await waitFor("no final chain", async () => listFinalChains().length === 0, { timeoutMs: 20_000 });
});

async function waitForNoFence(cluster: LiveCluster): Promise<void> {
  const hasNoFence = async () =>
    (await cluster.observe()).nodes.every(({ fenced, isFencedReplica }) => !fenced && !isFencedReplica);
  await waitFor("no fence on any node", hasNoFence, { timeoutMs: 30_000 });
}
