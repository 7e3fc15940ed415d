import { execSync } from "node:child_process";
import {
  appendFileSync,
  cpSync,
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import type { Finding } from "../../../src/cluster/finding.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import { startNode, stopNode } from "../../../src/features/lifecycle/node-operations.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { CURRENT_SERVERS } from "../../support/current-servers.ts";
import { EXTENDED, itExtended } from "../../support/extended-tests.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

// Each test leaves the master's files older than its memory, crashes the whole host, and expects every key to survive.

const SERVERS = [{ name: "the installed server", yaml: "", isSkipped: false }, ...CURRENT_SERVERS];
const [MASTER, REPLICA, OTHER_REPLICA] = ["redis-master", "redis-slave-1", "redis-slave-2"];
const RDB_ONLY_YAML = "redis: { port: BASE, replicas: 2, config: { appendonly: 'no' } }\n";

for (const server of SERVERS)
  describe.skipIf(server.isSkipped)(`a host crash on ${server.name}`, () => {
    const startCluster = async (yaml = "", supervisor = false) => {
      const cluster = await LiveCluster.createAndStart(server.yaml + yaml, { supervisor });
      onTestFinished(() => cluster.destroy());
      await writeKeys(cluster, "first", 100);
      return cluster;
    };

    it("keeps all keys if the master was promoted before it had rewritten its AOF after a full resync", async () => {
      const cluster = await startCluster();
      await cluster.kill(REPLICA);
      await writeKeys(cluster, "missed", 4000, 1);
      const conf = getConfPath(cluster, REPLICA);
      appendFileSync(conf, "\nrdb-key-save-delay 50000\n");
      await startNode(cluster.ctx, REPLICA, false);
      await cluster.waitForConvergence();
      await runOrFail(cluster, "switchover", "--to", REPLICA, "--yes");
      await writeKeys(cluster, "last", 100);
      await crashHost(cluster);
      writeFileSync(conf, readFileSync(conf, "utf8").replaceAll(/^rdb-key-save-delay .*$/gm, ""));
      await recoverAsAdvised(cluster);
      await expectKeysEverywhere(cluster, 4200);
    });

    itExtended("recovers without a command, twice, and deletes the kept files", async () => {
      const cluster = await startCluster("", true);
      await cluster.call(MASTER, "BGREWRITEAOF");
      for (const round of [1, 2]) {
        await writeKeys(cluster, `round-${round}`, 100);
        await waitForObservation(cluster, MASTER);
        await crashHost(cluster);
        await cluster.up({ supervisor: true });
        expect(await cluster.getMaster()).toBe(MASTER);
        await expectKeysEverywhere(cluster, 100 + round * 100);
        await cluster.waitFor("no files are kept", () => listKeptSets(cluster).length === 0);
        expect((await cluster.observe()).keptFiles).toBeNull();
      }
    });

    itExtended(
      "shows what each node holds if the master's AOF was disabled, and continues as advised",
      async () => {
        const cluster = await startCluster();
        await cluster.call(MASTER, "CONFIG", "SET", "appendonly", "no");
        await writeKeys(cluster, "last", 100);
        await waitForObservation(cluster, MASTER);
        await crashHost(cluster);
        const finding = await recoverAsAdvised(cluster);
        expect(finding?.message).toMatch(
          /disabled.* the files of redis-master were last written .* redis-slave-1 has 200 keys .* redis-slave-2 has 200 keys/,
        );
        await expectKeysEverywhere(cluster, 200);
      },
    );

    itExtended("lets the supervisor promote a replica if the master's AOF was disabled", async () => {
      const cluster = await startCluster("", true);
      await cluster.call(MASTER, "CONFIG", "SET", "appendonly", "no");
      await writeKeys(cluster, "last", 100);
      await waitForObservation(cluster, MASTER);
      await waitForPositions(cluster, 200);
      await crashHost(cluster);
      await cluster.up({ supervisor: true });
      await expectKeysEverywhere(cluster, 200);
    });

    itExtended("does not start a master whose data directory was replaced with an older copy", async () => {
      const cluster = await startCluster();
      const [dataDir, copy] = [getDataDir(cluster, MASTER), join(cluster.dir, "copy")];
      cpSync(dataDir, copy, { recursive: true, preserveTimestamps: true });
      await writeKeys(cluster, "last", 100);
      await waitForObservation(cluster, MASTER);
      await runOrFail(cluster, "down", "--yes");
      rmSync(dataDir, { recursive: true });
      cpSync(copy, dataDir, { recursive: true, preserveTimestamps: true });
      expect((await recoverAsAdvised(cluster))?.message).toContain("older or shorter");
      await expectKeysEverywhere(cluster, 200);
    });

    it.each([
      ["a replica", REPLICA],
      ["the master", MASTER],
    ])("recovers the newest RDB file without a command if %s has it", EXTENDED, async (_, newest) => {
      const cluster = await startCluster(RDB_ONLY_YAML, true);
      for (const id of cluster.listDataNodeIds()) await cluster.call(id, "SAVE");
      await writeKeys(cluster, "last", 100);
      await cluster.call(newest, "SAVE");
      await waitForPositions(cluster, 200);
      await crashHost(cluster);
      await cluster.up({ supervisor: true });
      expect(await cluster.getMaster()).toBe(newest);
      await expectKeysEverywhere(cluster, 200);
    });

    itExtended("loads the RDB files if they were saved after the AOF was disabled on all nodes", async () => {
      const cluster = await startCluster("", true);
      for (const id of cluster.listDataNodeIds()) await cluster.call(id, "CONFIG", "SET", "appendonly", "no");
      await writeKeys(cluster, "last", 100);
      for (const id of cluster.listDataNodeIds()) {
        await cluster.call(id, "SAVE");
        await waitForObservation(cluster, id);
      }
      await crashHost(cluster);
      await cluster.up({ supervisor: true });
      await expectKeysEverywhere(cluster, 200);
      for (const id of cluster.listDataNodeIds())
        await expect
          .poll(() => cluster.call(id, "INFO", "persistence"), { timeout: 20_000 })
          .toContain("aof_enabled:1");
    });

    itExtended("keeps all keys if `up` has just disabled the AOF, or is still enabling it", async () => {
      let cluster = await startCluster(
        "redis: { port: BASE, replicas: 2, config: { appendonly: 'yes' } }\n",
        true,
      );
      const file = join(cluster.dir, "vedette.yaml");
      for (const [from, to] of [
        ["'yes'", "'no'"],
        ["'no'", "'yes'"],
      ] as const) {
        if (to === "'yes'")
          for (const id of cluster.listDataNodeIds()) {
            await cluster.call(id, "SAVE");
            rmSync(join(getDataDir(cluster, id), "appendonlydir"), { recursive: true });
            await cluster.call(id, "CONFIG", "SET", "rdb-key-save-delay", "1000000");
          }
        writeFileSync(file, readFileSync(file, "utf8").replace(from, to));
        await runOrFail(cluster, "up", "--yes");
        await crashHost(cluster);
        for (const conf of cluster.listDataNodeIds().map((id) => getConfPath(cluster, id)))
          writeFileSync(conf, readFileSync(conf, "utf8").replaceAll(/^rdb-key-save-delay .*$/gm, ""));
        cluster = LiveCluster.open(cluster.dir);
        await cluster.up({ supervisor: true });
        await expectKeysEverywhere(cluster, 100);
      }
      cluster.disconnect();
    });

    itExtended("keeps no files without keys", async () => {
      const cluster = await startCluster(RDB_ONLY_YAML);
      await crashHost(cluster);
      await cluster.up();
      expect(listKeptSets(cluster)).toEqual([]);
    });

    itExtended("removes null bytes from the end of the AOF, and keeps the original file", async () => {
      const cluster = await startCluster();
      await crashHost(cluster);
      const originals = [MASTER, REPLICA].map((id, index) => {
        const file = join(getDataDir(cluster, id), "appendonlydir", findIncrFile(cluster, id));
        appendFileSync(file, Buffer.alloc(index === 0 ? 12 : 100_000));
        return { id, content: readFileSync(file) };
      });
      await cluster.up();
      await expectKeysEverywhere(cluster, 100);
      for (const { id, content } of originals)
        expect(readFileSync(join(getDataDir(cluster, id), "held/null-tail.aof")).equals(content)).toBe(true);
    });

    itExtended(
      "reports and restores the replicas' files if a master with older data has erased them",
      async () => {
        const cluster = await startCluster();
        await crashWithOlderMaster(cluster);
        await cluster.up({ supervisor: true });
        await expectKeysEverywhere(cluster, 100);
        const finding = await waitForFinding(cluster, ({ code }) => code === "NEWER_DATA_KEPT");
        expect(finding).toMatchObject({ node: REPLICA, severity: "error" });
        const [, path = ""] = /vedette restore (\S+);/.exec(finding.action) ?? [];
        const reinit = await runVedetteInProcess(cluster.dir, "reinit", REPLICA, "--yes");
        expect(reinit.err).toContain("it has kept files that are newer");
        await runOrFail(cluster, "restore", path, "--yes");
        await expectKeysEverywhere(cluster, 200);
        await cluster.waitFor("the finding has ended", (each) => each.keptFiles?.[0]?.isSetAside === true);
        await runOrFail(cluster, "restore", "--rollback", "--yes");
        await waitForFinding(cluster, ({ code }) => code === "NEWER_DATA_KEPT");
        execSync(finding.action.replace(/.* to discard them, run /, ""));
        await cluster.waitFor("the finding has ended", ({ keptFiles }) => keptFiles === null);
      },
    );

    itExtended(
      "reports and restores the files of replicas that stopped cleanly after the master had crashed",
      async () => {
        const cluster = await startCluster();
        await writeKeys(cluster, "last", 100);
        for (const id of [...cluster.listSentinelIds(), MASTER]) await cluster.kill(id);
        await runOrFail(cluster, "down", "--yes");
        removeLastWrites(cluster);
        await cluster.up({ supervisor: true });
        await expectKeysEverywhere(cluster, 100);
        const { action } = await waitForFinding(cluster, ({ code }) => code === "NEWER_DATA_KEPT");
        await runOrFail(cluster, "restore", /vedette restore (\S+);/.exec(action)![1]!, "--yes");
        await expectKeysEverywhere(cluster, 200);
      },
    );

    itExtended("leaves no kept files after a restore and its rollback", async () => {
      const cluster = await startCluster("", true);
      await runOrFail(cluster, "switchover", "--to", REPLICA, "--yes");
      await runOrFail(cluster, "backup");
      await cluster.call(REPLICA, "EVAL", "for i = 1, 9 do redis.call('INCR', 'n') end", "0");
      for (const source of ["latest", "--rollback"]) {
        await runOrFail(cluster, "restore", source, "--yes");
        await cluster.waitFor("no files are kept", () => listKeptSets(cluster).length === 0);
      }
    });

    for (const [persistence, yaml] of [
      ["an AOF", ""],
      ["only RDB files", RDB_ONLY_YAML],
    ]) {
      itExtended(`leaves no kept files after ordinary restarts, with ${persistence}`, async () => {
        const cluster = await startCluster(yaml, true);
        for (const args of [["--all-at-once"], [], ["--all-at-once"]]) {
          // The AOFs of a counter cannot be compared by their last commands.
          await cluster.call(
            await cluster.getMaster(),
            "EVAL",
            "for i = 1, 9 do redis.call('INCR', 'n') end",
            "0",
          );
          await runOrFail(cluster, "restart", ...args, "--yes");
        }
        await cluster.waitFor("no files are kept", () => listKeptSets(cluster).length === 0);
        expect((await cluster.observe()).keptFiles).toBeNull();
      });

      itExtended(
        `keeps newer files if the older master's disk is replaced, with ${persistence}`,
        async () => {
          const cluster = await startCluster(yaml);
          await crashWithOlderMaster(cluster);
          await runOrFail(cluster, "up", "--force-master", MASTER, "--no-supervisor", "--yes");
          await expectKeysEverywhere(cluster, 100);
          await runOrFail(cluster, "switchover", "--to", OTHER_REPLICA, "--yes");
          await stopNode(cluster.ctx, MASTER, false);
          rmSync(getDataDir(cluster, MASTER), { recursive: true });
          await cluster.up({ supervisor: true });
          await expectUnverifiedSet(cluster);
        },
      );

      itExtended(
        `deletes the kept files that it can compare after single crashes, with ${persistence}`,
        async () => {
          const cluster = await startCluster(yaml);
          for (const id of cluster.listDataNodeIds()) await cluster.call(id, "SAVE");
          for (const id of [REPLICA, MASTER]) {
            // The supervisor is not running, so it later has to follow the replica's files through the failover.
            await waitForObservation(cluster, OTHER_REPLICA);
            await cluster.kill(id);
            if (id === MASTER) await cluster.waitFor("a failover", ({ master }) => master?.node !== MASTER);
            await startNode(cluster.ctx, id, false);
            await expectKeysEverywhere(cluster, 100);
          }
          expect(listKeptSets(cluster)).toHaveLength(2);
          await cluster.up({ supervisor: true });
          // An AOF has no offset to compare with that of the promoted replica.
          const hasAof = yaml !== RDB_ONLY_YAML;
          if (hasAof) await expectUnverifiedSet(cluster);
          await cluster.waitFor(
            "the other files are deleted",
            () => listKeptSets(cluster).length === Number(hasAof),
          );
        },
      );
    }

    itExtended("keeps newer files if only a later start of the older master is on record", async () => {
      const cluster = await startCluster();
      await crashWithOlderMaster(cluster);
      await cluster.up();
      await expectKeysEverywhere(cluster, 100);
      await cluster.call(MASTER, "BGREWRITEAOF");
      // The master's next files must be clearly later than the kept ones.
      for (const _ of [1, 2]) await waitForObservation(cluster, MASTER);
      await writeKeys(cluster, "latest", 10);
      await runOrFail(cluster, "down", "--yes");
      rmSync(join(getDataDir(cluster, MASTER), "held"), { recursive: true });
      await cluster.up({ supervisor: true });
      await expectUnverifiedSet(cluster);
    });
  });

/** Crashes the host, and leaves the master with 100 keys on disk, and REPLICA with 200. */
async function crashWithOlderMaster(cluster: LiveCluster): Promise<void> {
  await cluster.call(MASTER, "SAVE");
  await stopNode(cluster.ctx, OTHER_REPLICA, false);
  await writeKeys(cluster, "last", 100, 1);
  await cluster.call(REPLICA, "SAVE");
  await crashHost(cluster);
  if (existsSync(join(getDataDir(cluster, MASTER), "appendonlydir"))) removeLastWrites(cluster);
}

/** Removes the keys `last:*` from the AOF of the stopped master. */
function removeLastWrites(cluster: LiveCluster): void {
  // The master's files and its evidence go back together, as with a snapshot of the whole disk.
  const file = join(getDataDir(cluster, MASTER), "appendonlydir", findIncrFile(cluster, MASTER));
  const [aof, writtenAt] = [readFileSync(file, "latin1"), statSync(file).mtimeMs / 1000 - 1];
  writeFileSync(file, aof.slice(0, aof.lastIndexOf("*", aof.indexOf("last:1\r"))), "latin1");
  utimesSync(file, writtenAt, writtenAt);
  rmSync(join(cluster.runtime.paths.redis(MASTER), "last-seen"), { force: true });
}

/** Waits for the supervisor's decision about the files of REPLICA, and expects that it keeps and reports them. */
async function expectUnverifiedSet(cluster: LiveCluster): Promise<void> {
  const dir = join(getDataDir(cluster, REPLICA), "held/unclean-stop/1");
  const isReported = ({ code, node }: Finding) => code === "KEPT_FILES_UNVERIFIED" && node === REPLICA;
  await cluster.waitFor(
    "the files are reported or deleted",
    (each) => !existsSync(dir) || evaluateFindings(cluster.topology, each).some(isReported),
  );
  expect(listKeptSets(cluster)).toContain(dir);
}

/** Writes `count` keys, and waits until the replicas have them. */
async function writeKeys(cluster: LiveCluster, prefix: string, count: number, replicas = 2): Promise<void> {
  const script = "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. ':' .. i, i) end";
  const master = await cluster.getMaster();
  await cluster.call(master, "EVAL", script, "0", prefix, String(count - 1));
  await cluster.call(master, "SET", `${prefix}:0`, "0");
  const expected = { db0: await cluster.call(master, "DBSIZE") };
  const hasKeys = ({ keys }: { keys: object | null }) => JSON.stringify(keys) === JSON.stringify(expected);
  await cluster.waitFor("the replicas have the keys", ({ nodes }) => nodes.filter(hasKeys).length > replicas);
  // With `appendfsync everysec`, Redis postpones its writes to the AOF while a sync is running.
  for (const { node } of (await cluster.observe()).nodes.filter(hasKeys))
    await expect
      .poll(() => cluster.call(node, "INFO", "persistence"), { timeout: 20_000 })
      .not.toMatch(/aof_buffer_length:[1-9]/);
}

/** Waits until the start script has observed the node in its current state. */
async function waitForObservation(cluster: LiveCluster, id: NodeId): Promise<void> {
  const file = join(cluster.runtime.paths.redis(id), "last-seen");
  for (const _ of [1, 2]) {
    rmSync(file, { force: true });
    await cluster.waitFor(`${id} was observed`, () => existsSync(file) && readFileSync(file, "utf8") !== "");
  }
}

async function waitForPositions(cluster: LiveCluster, keyCount: number): Promise<void> {
  const readKeyCounts = async () =>
    Object.values((await cluster.runtime.nodeRecords.read()).positions?.nodes ?? {}).map(({ keys }) => keys);
  await expect.poll(readKeyCounts, { timeout: 30_000 }).toEqual([keyCount, keyCount, keyCount]);
}

/** Kills every process of the cluster at once, including the servers' children and the start scripts' helpers. */
async function crashHost(cluster: LiveCluster): Promise<void> {
  await cluster.runtime.supervisor.stop(5_000);
  for (const { pid } of await cluster.runtime.nodes.inspect())
    if (pid !== null) process.kill(-pid, "SIGKILL");
  await cluster.killAll();
  cluster.disconnect();
}

/**
 * Starts all nodes without the supervisor. If the cluster then waits for an operator, runs the command that `status`
 * prints, and returns that finding.
 */
async function recoverAsAdvised(cluster: LiveCluster): Promise<Finding | undefined> {
  await cluster.start(...cluster.listSentinelIds(), ...cluster.listDataNodeIds());
  const isAdvice = ({ action, message }: Finding) =>
    /^vedette up --force-master \S+$/.test(action) && message.includes("may have newer writes");
  const snapshot = await cluster.waitFor(
    "the master runs, or status names a command",
    (each) =>
      each.nodes.some(({ role }) => role === "master") ||
      evaluateFindings(cluster.topology, each).some(isAdvice),
  );
  const finding = evaluateFindings(cluster.topology, snapshot).find(isAdvice);
  await runOrFail(cluster, ...(finding?.action.split(" ").slice(1) ?? ["up"]), "--yes");
  return finding;
}

async function waitForFinding(
  cluster: LiveCluster,
  matches: (finding: Finding) => boolean,
): Promise<Finding> {
  const snapshot = await cluster.waitFor("the finding", (each) =>
    evaluateFindings(cluster.topology, each).some(matches),
  );
  return evaluateFindings(cluster.topology, snapshot).find(matches)!;
}

async function expectKeysEverywhere(cluster: LiveCluster, count: number): Promise<void> {
  await cluster.waitForConvergence();
  for (const id of cluster.listDataNodeIds()) expect(await cluster.call(id, "DBSIZE"), id).toBe(count);
}

async function runOrFail(cluster: LiveCluster, ...args: string[]): Promise<void> {
  const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
  expect(code, out + err).toBe(0);
}

function listKeptSets(cluster: LiveCluster): string[] {
  return cluster
    .listDataNodeIds()
    .flatMap((id) => ["1", "2", "3"].map((set) => join(getDataDir(cluster, id), "held/unclean-stop", set)))
    .filter((dir) => existsSync(dir));
}

function findIncrFile(cluster: LiveCluster, id: NodeId): string {
  return readdirSync(join(getDataDir(cluster, id), "appendonlydir")).find((name) =>
    name.endsWith(".incr.aof"),
  )!;
}

function getDataDir(cluster: LiveCluster, id: NodeId): string {
  return cluster.topology.redis.nodes.find((node) => node.id === id)!.dataDir;
}

function getConfPath(cluster: LiveCluster, id: NodeId): string {
  return join(cluster.runtime.paths.redis(id), "redis.conf");
}
