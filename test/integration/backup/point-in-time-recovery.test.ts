import { existsSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeEach, describe, expect, it, onTestFinished, vi } from "vitest";
import { getErrorCode } from "../../../src/base/errors.ts";
import { systemClock } from "../../../src/base/clock.ts";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { waitForCompleteAof } from "../../../src/engine/actions/persist-before-stop.ts";
import { archiveAof } from "../../../src/data/archive/write/archive-aof.ts";
import { listRecoveryWindows, type ArchiveChain } from "../../../src/data/archive/format/archive-chain.ts";
import { DAY_MS } from "../../../src/base/units.ts";
import { readAofChainCatalog, writeAofChainManifest } from "../../../src/data/archive/format/chain-store.ts";
import { StoreFullError } from "../../../src/data/store/store-space.ts";
import { createBackup } from "../../../src/features/backup/create-backup.ts";
import { loadBackupOwnerIdentity } from "../../../src/data/catalog/backup-ownership.ts";
import { getBackupStoreLocation } from "../../../src/config/topology.ts";
import { DirectoryBackupStore } from "../../../src/data/store/directory-store.ts";
import { getTaskHardLinkDir } from "../../../src/runtimes/interface/node-data.ts";
import { generateIdentity, identityToRecipient } from "../../support/recovery/age-keys.ts";
import { runVedetteSync, runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { overrideRuntimePart } from "../../support/fakes/fake-runtime.ts";
import { formatTime, getUnixTime, waitForNextSecond } from "../../support/recovery/next-second.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";
import { waitFor } from "../../support/wait-timeout.ts";
import { AOF_ARCHIVE_POSITION_RECORD } from "../../../src/state/state-records.ts";
import { INCIDENTS_RECORD } from "../../../src/state/incident-record.ts";

describe("archiving by the supervisor", () => {
  const shared = useSharedCluster(() =>
    LiveCluster.createAndStart(`${ONE_SENTINEL_YAML}backup: { pointInTime: true, archiveInterval: 1s }\n`, {
      supervisor: true,
    }),
  );
  let cluster: LiveCluster;
  beforeEach(async () => {
    cluster = shared();
    await cluster.waitForConvergence();
  });

  const run = (...args: string[]) => runVedetteInProcess(cluster.dir, ...args);
  const getArchiveEnd = async () =>
    Math.floor(
      ((await cluster.runtime.store.read(AOF_ARCHIVE_POSITION_RECORD))?.restorableUntil ?? 0) / 1000,
    );
  const waitUntilArchived = (time: number) =>
    waitFor(`the archive to reach ${time}`, async () => (await getArchiveEnd()) >= time, {
      timeoutMs: 30_000,
      describeState: getArchiveEnd,
    });
  const waitForFirstArchive = () =>
    waitFor("the first archive", async () => (await getArchiveEnd()) > 0, { timeoutMs: 30_000 });
  const listReplicatedKeys = async () => {
    await cluster.waitForConvergence();
    const keysPerNode = await Promise.all(
      cluster
        .listDataNodeIds()
        .map(async (node) => ((await cluster.call(node, "KEYS", "*")) as string[]).toSorted()),
    );
    for (const nodeKeys of keysPerNode) expect(nodeKeys).toEqual(keysPerNode[0]);
    return keysPerNode[0];
  };

  it("undoes a FLUSHALL by restoring all writes before it and none after it, then continues archiving", async () => {
    const master = await cluster.getMaster();
    // The archive starts at its first base file. Its timestamps are the times at which the replica received
    // each write.
    await waitUntilArchived(getUnixTime());
    for (const name of ["a", "b", "c"]) await cluster.writeReplicated(name, name);
    const before = await waitForNextSecond();
    await cluster.call(master, "FLUSHALL");
    await cluster.call(master, "SET", "after", "1");
    await waitUntilArchived(await waitForNextSecond());
    const result = await run("restore", "--to-time", formatTime(before), "--yes", "--json");
    expect(result.code, result.err).toBe(0);
    expect(JSON.parse(result.out)).toMatchObject({ keys: { db0: 3 }, problems: [] });
    expect(await listReplicatedKeys()).toEqual(["a", "b", "c"]);
    expect((await run("restore", "--commit", "--yes")).code).toBe(0);

    // A restore ends the chain, and the time until the next base is a gap. Choose a time after the gap.
    await waitUntilArchived(getUnixTime() + 1);
    await cluster.writeReplicated("later", "1");
    const now = await waitForNextSecond();
    await waitUntilArchived(now + 1);
    const listed = await run("backup", "list");
    expect(listed.out).toMatch(/time ranges available to restore --to-time/);
    const preview = runVedetteSync(
      cluster.dir,
      "restore",
      "--to-time",
      formatTime(now),
      "--inspect",
      "--",
      "DBSIZE",
    );
    expect(preview.out.trim(), preview.err).toBe(
      String(await cluster.call(await cluster.getMaster(), "DBSIZE")),
    );
    const found = evaluateFindings(cluster.topology, await cluster.observe());
    expect(found.map(({ code }) => code)).not.toContain("ARCHIVE_BEHIND");
  });

  it("reports ARCHIVE_BEHIND when the supervisor is stopped", async () => {
    await waitForFirstArchive();
    await cluster.runtime.supervisor.stop(5_000);
    const getFindingsAt = (time: number) =>
      cluster
        .observe()
        .then((snapshot) => evaluateFindings(cluster.topology, { ...snapshot, observedAt: time }));
    const finding = (await getFindingsAt(Date.now() + 60_000)).find(({ code }) => code === "ARCHIVE_BEHIND");
    expect(finding?.message).toMatch(/no process is updating it/);
  });

  it("rejects a time outside the archive, an invalid time, and a time combined with a backup name", async () => {
    await waitForFirstArchive();
    const early = await run("restore", "--to-time", "2020-01-01T00:00:00Z", "--yes");
    expect([early.code, early.err]).toEqual([
      1,
      expect.stringMatching(/does not cover the requested time[^]*choose a time from/),
    ]);
    expect(await run("restore", "--to-time", "yesterday", "--yes")).toMatchObject({
      code: 2,
      err: expect.stringContaining("--to-time yesterday"),
    });
    expect((await run("restore", "latest", "--to-time", "10m", "--yes")).code).toBe(2);
  });
});

describe("AOF archive", () => {
  let cluster: LiveCluster;
  let store: DirectoryBackupStore;
  let testIndex = 0;
  const neverAborted = new AbortController().signal;
  const runArchiver = () => archiveAof(cluster.ctx, store, neverAborted);
  const listChains = async (): Promise<ArchiveChain[]> =>
    (await readAofChainCatalog(store, await loadBackupOwnerIdentity(cluster.ctx))).own;
  const shared = useSharedCluster(async () => {
    const identity = await generateIdentity();
    const recipient = await identityToRecipient(identity);
    const backupYaml = `backup: { pointInTime: true, recipients: [${recipient}], identityFile: ./identity }\n`;
    const created = await LiveCluster.createAndStart(ONE_SENTINEL_YAML + backupYaml);
    writeFileSync(join(created.dir, "identity"), identity);
    return created;
  });

  /** Each test starts with a new archive and an empty cluster. */
  beforeEach(async () => {
    cluster = shared();
    store = new DirectoryBackupStore(join(cluster.dir, `archive-${testIndex++}`));
    await cluster.waitForConvergence();
    await cluster.call(await cluster.getMaster(), "FLUSHALL");
    await cluster.waitForConvergence();
    await cluster.runtime.store.write(AOF_ARCHIVE_POSITION_RECORD, null);
    releaseHeldFiles();
  });

  const restore = (time: number, ...extraArgs: string[]) =>
    runVedetteSync(
      cluster.dir,
      "restore",
      "--store",
      store.location,
      "--to-time",
      formatTime(time),
      ...extraArgs,
    );

  /** Returns the keys that existed at `time` (Unix time), using only the archive. */
  function listKeysAt(time: number): string[] {
    const preview = restore(time, "--inspect", "--", "--raw", "KEYS", "*");
    expect(preview.code, preview.err).toBe(0);
    return preview.out.trim().split("\n").toSorted();
  }

  const getHeldDir = (node: string) => join(getDataDir(node), getTaskHardLinkDir("archive"));
  const listHeld = (node: string) => (existsSync(getHeldDir(node)) ? readdirSync(getHeldDir(node)) : []);

  /** Waits until a node that holds files for the archive has labeled its current base. */
  async function waitForLabel(node: string): Promise<void> {
    const hasLabel = async () => {
      const manifest = readFileSync(join(getDataDir(node), "appendonlydir/appendonly.aof.manifest"), "utf8");
      return listHeld(node).some((name) => name.startsWith(`${/seq (\d+) type b/.exec(manifest)?.[1]}-`));
    };
    if (existsSync(getHeldDir(node)))
      await waitFor(`a label on ${node}`, hasLabel, {
        timeoutMs: 20_000,
        describeState: () => listHeld(node),
      });
  }

  const rewriteAll = (nodes = cluster.listDataNodeIds()) => Promise.all(nodes.map(rewriteAof));

  /** Makes the nodes forget their earlier files, as on a full disk. Their observers may be adding one. */
  function releaseHeldFiles(nodes = cluster.listDataNodeIds()): void {
    // `maxRetries` would not help, because it does not list the directory again.
    try {
      for (const node of nodes) rmSync(getHeldDir(node), { recursive: true, force: true });
    } catch (error) {
      if (getErrorCode(error) !== "ENOTEMPTY") throw error;
      releaseHeldFiles(nodes);
    }
  }

  async function rewriteAof(node: string): Promise<void> {
    await waitForLabel(node);
    const findBaseFile = () =>
      readdirSync(join(getDataDir(node), "appendonlydir")).find((name) => name.includes(".base."));
    const oldBaseFile = findBaseFile();
    await cluster.call(node, "BGREWRITEAOF");
    await waitFor("a new AOF base file", async () => findBaseFile() !== oldBaseFile, {
      timeoutMs: 20_000,
      describeState: findBaseFile,
    });
    await waitForLabel(node);
  }

  /**
   * Writes a key, waits until every replica has it, and returns a Unix time that includes this write and no
   * later one.
   *
   * The wait is needed because, after a full resync, a replica's link can be up for up to a second before it
   * receives any commands (replication.c, replicaStartCommandStream).
   */
  async function writeKeyAndGetTime(name: string): Promise<number> {
    await cluster.writeReplicated(name, "1");
    return waitForNextSecond();
  }

  async function archiveUpTo(time: number): Promise<void> {
    await waitFor(`the archive to reach ${time}`, async () => (await runArchiver()).until >= time * 1000, {
      timeoutMs: 15_000,
      describeState: runArchiver,
    });
  }

  it("fails if the AOF rewrite is killed, and the next run waits for a slow rewrite", async () => {
    const setSaveDelay = async (seconds: number) => {
      for (const node of cluster.listDataNodeIds())
        await cluster.call(node, "CONFIG", "SET", "rdb-key-save-delay", String(seconds * 1e6));
    };
    const listRewritePids = () =>
      cluster.listDataNodeIds().flatMap((node) => {
        const log = readFileSync(cluster.runtime.paths.log(node), "utf8");
        return [...log.matchAll(/rewriting started by pid (\d+)/g)].map(([, pid]) => Number(pid));
      });
    await cluster.writeReplicated("key", "1");
    await setSaveDelay(13); // longer than the idle timeout
    onTestFinished(() => setSaveDelay(0));
    const earlier = listRewritePids();
    const outcome = archiveAof(cluster.ctx, store, AbortSignal.timeout(60_000)).catch(String);
    const findRewrite = async () => listRewritePids().find((pid) => !earlier.includes(pid));
    process.kill(await waitFor("the AOF rewrite", findRewrite, { timeoutMs: 30_000 }), "SIGKILL");
    expect(await outcome).toContain("did not produce a new base file");
    await runArchiver();
    expect(await listChains()).toHaveLength(1);
  });

  it("starts from a new base file on a replica, appends new writes, and continues across an AOF rewrite", async () => {
    const first = await runArchiver();
    expect(first).toMatchObject({ newChainReason: "there is no active chain" });
    expect((await cluster.observe()).master?.node).not.toBe(first.node);
    const one = await writeKeyAndGetTime("one");
    await archiveUpTo(one);
    expect(await runArchiver()).toMatchObject({ chain: first.chain, newChainReason: null });
    const two = await writeKeyAndGetTime("two");
    await rewriteAof(first.node);
    const three = await writeKeyAndGetTime("three");
    await archiveUpTo(three);
    const found = await listChains();
    expect(found).toMatchObject([{ id: first.chain, ended: null }]);
    expect(listRecoveryWindows(found)).toHaveLength(1);
    expect([listKeysAt(one), listKeysAt(two), listKeysAt(three)]).toEqual([
      ["one"],
      ["one", "two"],
      ["one", "three", "two"],
    ]);
    const stored = readdirSync(store.location).filter((name) => !/\.(?:json|stamp)$/.test(name));
    for (const name of stored)
      expect(readFileSync(join(store.location, name)).subarray(0, 21).toString()).toBe(
        "age-encryption.org/v1",
      );
  });

  it("ignores a manifest that refers to a file outside the archive, and does not write through a symlinked manifest", async () => {
    const { chain } = await runArchiver();
    const outsideFile = join(cluster.dir, "theirs");
    writeFileSync(outsideFile, "theirs");
    const [manifest] = await listChains();
    const forgedFields = {
      id: "chain-1",
      from: 0,
      until: 1,
      ended: "x",
      base: { ...manifest?.base, file: "../theirs" },
    };
    writeFileSync(join(store.location, "chain-1.json"), JSON.stringify({ ...manifest, ...forgedFields }));
    rmSync(join(store.location, `${chain}.json`));
    symlinkSync(outsideFile, join(store.location, `${chain}.json`));
    expect((await runArchiver()).chain).not.toBe(chain);
    expect(readFileSync(outsideFile, "utf8")).toBe("theirs");
    const { unreadable } = await readAofChainCatalog(store, await loadBackupOwnerIdentity(cluster.ctx));
    expect(unreadable).toEqual([
      { id: chain, reason: expect.stringContaining("not a regular file"), isNewerFormat: false },
      {
        id: "chain-1",
        reason: "chain-1.json: the manifest refers to a file that does not belong to this archive chain",
        isNewerFormat: false,
      },
    ]);
    const one = await writeKeyAndGetTime("one");
    await archiveUpTo(one);
    expect(listKeysAt(one)).toEqual(["one"]);
  });

  it("continues the chain through several rewrites between two runs, and then releases the files", async () => {
    const { chain } = await runArchiver();
    const times: number[] = [];
    for (const key of ["a", "b", "c"]) {
      times.push(await writeKeyAndGetTime(key));
      await rewriteAll();
    }
    await archiveUpTo(getUnixTime() + 6);
    expect(await listChains()).toMatchObject([{ id: chain, ended: null }]);
    expect(times.map(listKeysAt)).toEqual([["a"], ["a", "b"], ["a", "b", "c"]]);
    for (const node of cluster.listDataNodeIds())
      expect(listHeld(node).filter((name) => name.includes(".base."))).toHaveLength(1);
  });

  it("continues from another node's held files if its source has released them", async () => {
    const { node } = await runArchiver();
    await rewriteAll();
    await archiveUpTo(getUnixTime());
    const between = await writeKeyAndGetTime("between");
    releaseHeldFiles([node]);
    await waitForNextSecond().then(waitForNextSecond);
    await rewriteAll();
    expect((await runArchiver()).node).not.toBe(node);
    expect(listRecoveryWindows(await listChains())).toHaveLength(1);
    expect(listKeysAt(between)).toEqual(["between"]);
  });

  it("does not continue a chain through writes that the node received while its AOF was disabled", async () => {
    const { node, chain } = await runArchiver();
    await waitForLabel(node);
    await cluster.call(node, "CONFIG", "SET", "appendonly", "no");
    const time = await writeKeyAndGetTime("unlogged");
    await waitFor("the release of the files", async () => listHeld(node).length === 0, { timeoutMs: 20_000 });
    await cluster.call(node, "CONFIG", "SET", "appendonly", "yes");
    await waitForLabel(node);
    await archiveUpTo(await writeKeyAndGetTime("later"));
    expect((await runArchiver()).chain).not.toBe(chain);
    expect([time, getUnixTime() - 4].map(listKeysAt)).toEqual([
      ["unlogged"],
      expect.arrayContaining(["unlogged"]),
    ]);
  });

  it("refuses to fill the disk of the store, and continues without a gap once there is room", async () => {
    const { chain } = await runArchiver();
    const one = await writeKeyAndGetTime("one");
    await rewriteAll();
    const fullDisk = vi.spyOn(store, "getFreeBytes").mockResolvedValue(300 * 1024 * 1024);
    await expect(runArchiver()).rejects.toThrow("must stay free for the nodes");
    fullDisk.mockRestore();
    expect(await runArchiver()).toMatchObject({ chain });
    expect(listKeysAt(one)).toEqual(["one"]);
  });

  it("stores a backlog that has itself used up the reserve of the store's disk", async () => {
    const { chain } = await runArchiver();
    await rewriteAll();
    await cluster.writeReplicated("large", "x".repeat(2 * 1024 * 1024));
    await rewriteAll();
    vi.spyOn(store, "getFreeBytes").mockResolvedValue(383 * 1024 * 1024);
    expect(await runArchiver()).toMatchObject({ chain });
  });

  it("leaves a manifest for the files of a chain that fails to start, but restores no time from it", async () => {
    await archiveUpTo(getUnixTime() + 1);
    await writeKeyAndGetTime("one");
    const before = await listChains();
    await cluster.runtime.store.write(AOF_ARCHIVE_POSITION_RECORD, null);
    const create = store.create.bind(store);
    vi.spyOn(store, "create").mockImplementation((name, content, options) =>
      name.includes(".base.")
        ? create(name, content, options)
        : Promise.reject(new StoreFullError("no room")),
    );
    await expect(runArchiver()).rejects.toThrow("no room");
    const chains = await listChains();
    const files = chains.flatMap(({ id, base, segments }) => [
      `${id}.json`,
      ...[base, ...segments].map(({ file }) => file),
    ]);
    expect(
      readdirSync(store.location)
        .filter((name) => !name.endsWith(".stamp"))
        .toSorted(),
    ).toEqual(files.toSorted());
    expect([chains.length, listRecoveryWindows(chains)]).toEqual([2, listRecoveryWindows(before)]);
  });

  /** Writes a key, and runs the archiver three seconds later, while the given nodes are frozen. */
  async function archiveWhileFrozen(
    nodes: string[],
    prepare = async (): Promise<unknown> => null,
  ): Promise<{ time: number; outcome: unknown }> {
    const time = await writeKeyAndGetTime("unarchived");
    for (let second = 0; second < 3; second++) await waitForNextSecond();
    await prepare();
    for (const node of nodes) await cluster.runtime.control.injectFault(node, "hang");
    const outcome = await runArchiver().catch(String);
    for (const node of nodes) await cluster.runtime.control.injectFault(node, "continue");
    await cluster.waitForConvergence();
    return { time, outcome };
  }

  it("continues the chain after a run in which no node responded", async () => {
    const { chain } = await runArchiver();
    const { time, outcome } = await archiveWhileFrozen(cluster.listDataNodeIds());
    expect(outcome).toContain("no master or connected replica is available");
    expect(await runArchiver()).toMatchObject({ chain, newChainReason: null });
    expect(listKeysAt(time)).toEqual(["unarchived"]);
  });

  it("archives from another node while its source does not respond, and then fills the gap", async () => {
    const { node } = await runArchiver();
    // The files of the other nodes then do not reach back to the end of the chain.
    const rewriteOthers = async () => {
      const master = await cluster.getMaster();
      for (const id of cluster.listDataNodeIds()) if (id !== node && id !== master) await rewriteAof(id);
      await rewriteAof(master);
      releaseHeldFiles(cluster.listDataNodeIds().filter((id) => id !== node));
    };
    const { time, outcome } = await archiveWhileFrozen([node], rewriteOthers);
    expect(outcome).toMatchObject({ newChainReason: `${node} is not responding` });
    const isOldChainClosed = async () => {
      await runArchiver();
      return (await listChains()).some(({ ended }) => ended !== null);
    };
    await waitFor("the old chain is closed", isOldChainClosed, { timeoutMs: 30_000, intervalMs: 500 });
    expect(listRecoveryWindows(await listChains())).toHaveLength(1);
    expect(listKeysAt(time)).toEqual(["unarchived"]);
    expect((await cluster.observe()).incidents ?? []).not.toContainEqual(
      expect.objectContaining({ kind: "archive-gap" }),
    );
  });

  it("starts a chain from a new base after a day, and loses no write if that fails at first", async () => {
    const { node, chain } = await runArchiver();
    await archiveUpTo(await writeKeyAndGetTime("one"));
    const [active] = await listChains();
    await writeAofChainManifest(store, { ...active!, from: active!.from - DAY_MS });
    const two = await writeKeyAndGetTime("two");
    await rewriteAof(node);
    await writeKeyAndGetTime("three");
    const fetch = () => Promise.reject(new Error("timed out"));
    const runtime = overrideRuntimePart(cluster.runtime, "data", { fetch });
    await expect(archiveAof({ ...cluster.ctx, runtime }, store, neverAborted)).rejects.toThrow("timed out");
    await archiveUpTo(getUnixTime());
    expect(await listChains()).toHaveLength(2);
    expect(listRecoveryWindows(await listChains())).toHaveLength(1);
    for (const { id } of await listChains()) if (id !== chain) rmSync(join(store.location, `${id}.json`));
    expect(listKeysAt(two)).toEqual(["one", "two"]);
  });

  it("waits for a run that is in progress instead of failing", async () => {
    const lock = await cluster.runtime.store.acquireLock("archive");
    const command = runVedetteInProcess(cluster.dir, "backup", "archive", "--store", store.location);
    await systemClock.sleep(2_000); // allow-sleep: the command must not end in this time
    await lock.release();
    expect(await command).toMatchObject({
      code: 0,
      err: expect.stringContaining("waiting for the archive run"),
    });
  });

  it("overwrites a partial segment that a killed run left behind", async () => {
    const { chain } = await runArchiver();
    const manifest = (await listChains()).find(({ id }) => id === chain);
    const number = String((manifest?.segments.length ?? 0) + 1).padStart(6, "0");
    writeFileSync(join(store.location, `${chain}.${number}.aof.gz.age`), "partial segment");
    const one = await writeKeyAndGetTime("one");
    await archiveUpTo(one);
    expect(listKeysAt(one)).toEqual(["one"]);
  });

  it("starts a new chain after a full resync or a restart of the archived node", async () => {
    const { node, chain } = await runArchiver();
    const master = await cluster.getMaster();
    const limits = (await cluster.call(master, "CONFIG", "GET", "client-output-buffer-limit")) as string[];
    await cluster.call(master, "CONFIG", "SET", "client-output-buffer-limit", "replica 64kb 64kb 0");
    await cluster.call(master, "CONFIG", "SET", "repl-backlog-size", "16kb");
    const countFullResyncs = async () =>
      Number(/sync_full:(\d+)/.exec(String(await cluster.call(master, "INFO", "stats")))?.[1]);
    const before = await countFullResyncs();
    await cluster.runtime.control.injectFault(node, "hang");
    try {
      const script = "for i=1,200 do redis.call('SET','big',string.rep('x',100000)) end";
      await cluster.call(master, "EVAL", script, "0");
    } finally {
      await cluster.runtime.control.injectFault(node, "continue");
    }
    await waitFor("a full resync", async () => (await countFullResyncs()) > before, {
      timeoutMs: 20_000,
      describeState: countFullResyncs,
    });
    await cluster.waitForConvergence();
    await cluster.call(master, "CONFIG", "SET", "client-output-buffer-limit", limits[1] ?? "");
    await waitForCompleteAof(cluster.ctx, node, neverAborted);
    const next = await runArchiver();
    expect(next.newChainReason).toMatch(/performed a full resync/);
    expect(next.chain).not.toBe(chain);
    // The new base file holds the data from the full resync, and the new chain holds the writes after it.
    const one = await writeKeyAndGetTime("one");
    await archiveUpTo(one);
    expect(listKeysAt(one)).toEqual(["big", "one"]);

    const last = await runArchiver();
    await cluster.kill(last.node);
    await cluster.start(last.node);
    await cluster.waitForConvergence();
    expect((await runArchiver()).newChainReason).toMatch(/was restarted/);
    const two = await writeKeyAndGetTime("two");
    await archiveUpTo(two);
    expect(listKeysAt(two)).toEqual(["big", "one", "two"]);
  });

  it("leaves no gap when its source, and then the whole cluster, restarts after some rewrites", async () => {
    // `down` archives to the configured store, and releases the files that any other store would need.
    store = new DirectoryBackupStore(getBackupStoreLocation(cluster.topology));
    const { node } = await runArchiver();
    await rewriteAll();
    await archiveUpTo(getUnixTime());
    const one = await writeKeyAndGetTime("one");
    await rewriteAll();
    await cluster.kill(node);
    const two = await cluster.call(await cluster.getMaster(), "SET", "two", "1").then(waitForNextSecond);
    await cluster.start(node);
    await cluster.waitForConvergence();
    await archiveUpTo(two);
    const three = await writeKeyAndGetTime("three");
    await rewriteAll();
    expect(runVedetteSync(cluster.dir, "down").code).toBe(0);
    const whileDown = await waitForNextSecond().then(waitForNextSecond);
    await cluster.up();
    await archiveUpTo(await writeKeyAndGetTime("four"));
    expect(listRecoveryWindows(await listChains())).toHaveLength(1);
    const all = ["one", "three", "two"];
    expect([one, two, three, whileDown].map(listKeysAt)).toEqual([["one"], ["one", "two"], all, all]);
  });

  it("never returns the previous data for a time between a restore and its rollback", async () => {
    await runArchiver();
    const empty = await writeKeyAndGetTime("first");
    await writeKeyAndGetTime("previous");
    await archiveUpTo(getUnixTime());
    expect(restore(empty, "--yes").code).toBe(0);
    await cluster.runtime.supervisor.stop(5_000);
    const restored = await writeKeyAndGetTime("restored");
    await archiveUpTo(restored);
    expect(runVedetteSync(cluster.dir, "restore", "--rollback", "--yes").code).toBe(0);
    await cluster.runtime.supervisor.stop(5_000);
    const now = await writeKeyAndGetTime("later");
    await archiveUpTo(now);
    const last = (await listChains()).toSorted((a, b) => a.until - b.until).at(-1);
    expect(last?.from).toBeGreaterThan(restored * 1000);
    expect(listKeysAt(now)).toEqual(["first", "later", "previous"]);
  });

  it("reports a finding and an incident if no node has held the files of a long time", async () => {
    await runArchiver();
    // A slow earlier test can have left a gap too.
    const earlier = (await cluster.observe()).incidents?.length ?? 0;
    releaseHeldFiles();
    await systemClock.sleep(18_000); // allow-sleep: only a gap of more than 15 s and one interval is an incident
    await rewriteAll();
    const backup = { ...cluster.topology.backup, archiveIntervalMs: 1_000 };
    await archiveAof({ ...cluster.ctx, topology: { ...cluster.topology, backup } }, store, neverAborted);
    const snapshot = await cluster.observe();
    expect(snapshot.incidents?.slice(earlier)).toMatchObject([{ kind: "archive-gap" }]);
    expect(evaluateFindings(cluster.topology, snapshot).map(({ code }) => code)).toContain("ARCHIVE_BEHIND");
    expect(runVedetteSync(cluster.dir, "acknowledge", "--all", "--reason", "test").code).toBe(0);
    await cluster.runtime.store.write(INCIDENTS_RECORD, null);
  });

  it("continues across a failover", async () => {
    const { node } = await runArchiver();
    const one = await writeKeyAndGetTime("one");
    await archiveUpTo(one);
    const master = await cluster.getMaster();
    // Make the archived node the only replica that can be promoted.
    const others = cluster.listDataNodeIds().filter((id) => id !== node && id !== master);
    const setPriorityOfOthers = (priority: string) =>
      Promise.all(others.map((id) => cluster.call(id, "CONFIG", "SET", "replica-priority", priority)));
    await setPriorityOfOthers("0");
    await cluster.waitFor("the Sentinels see the new priorities", ({ sentinels }) =>
      sentinels.every(
        ({ replicas }) => replicas.filter((replica) => replica.priority === 0).length === others.length,
      ),
    );
    await cluster.forceFailover();
    // Sentinel closes the client connections of each replica that it reconfigures.
    await cluster.waitFor("the failover has ended", ({ sentinels }) =>
      sentinels.every(({ flags }) => !flags.includes("failover_in_progress")),
    );
    await setPriorityOfOthers("100");
    await cluster.start(master);
    await cluster.waitForConvergence();
    expect((await runArchiver()).node).not.toBe(await cluster.getMaster());
    const two = await writeKeyAndGetTime("two");
    await archiveUpTo(two);
    expect([listKeysAt(one), listKeysAt(two)]).toEqual([["one"], ["one", "two"]]);
  });

  it("does not disturb a backup that is in progress", async () => {
    await writeKeyAndGetTime("one");
    const replicas = (await cluster.observe()).nodes.filter(({ role }) => role === "replica");
    const setSaveDelay = (delay: string) =>
      Promise.all(
        replicas.map(({ node }) => cluster.call(node, "CONFIG", "SET", "rdb-key-save-delay", delay)),
      );
    await setSaveDelay("2000000");
    const pendingBackup = createBackup(cluster.ctx, { store, from: null, full: false }, neverAborted);
    const hasBackupStarted = async () =>
      existsSync(store.location) && readdirSync(store.location).some((name) => name.startsWith(".tmp-"));
    await waitFor("the backup's temporary file", hasBackupStarted, {
      timeoutMs: 10_000,
      describeState: () => readdirSync(store.location),
    });
    const archiving = runArchiver();
    await setSaveDelay("0");
    expect((await pendingBackup).verified).toMatchObject({ ok: true, problems: [] });
    expect((await archiving).newChainReason).toBe("there is no active chain");
  });

  it("refuses to restore from a corrupted file or with the wrong decryption key", async () => {
    const { chain } = await runArchiver();
    const one = await writeKeyAndGetTime("one");
    await archiveUpTo(one);
    const manifest = (await listChains()).find(({ id }) => id === chain);
    const file = join(store.location, manifest?.base.file ?? "");
    const original = readFileSync(file);
    for (const damaged of [original.subarray(0, -20), flipOneBit(original)]) {
      writeFileSync(file, damaged);
      expect(restore(one, "--yes")).toMatchObject({ code: 1, err: expect.stringMatching(/base\.rdb/) });
    }
    writeFileSync(file, original);
    writeFileSync(join(cluster.dir, "other"), await generateIdentity());
    expect(restore(one, "--identity", "other", "--yes")).toMatchObject({
      code: 1,
      err: expect.stringContaining("no age identity matches"),
    });
    expect(listKeysAt(one)).toEqual(["one"]);
  });

  function getDataDir(node: string): string {
    return cluster.topology.redis.nodes.find(({ id }) => id === node)?.dataDir ?? "";
  }
});

function flipOneBit(bytes: Buffer): Buffer {
  const copy = Buffer.from(bytes);
  const offset = copy.length - 30;
  copy[offset] = (copy[offset] ?? 0) ^ 1;
  return copy;
}
