import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import { assessSafetyCopy, SAFETY_COPY_KEEP_MS } from "../../../src/cluster/recovery/safety-copy.ts";
import { requireNode } from "../../../src/engine/context.ts";
import { readFailoverLog } from "../../../src/state/failover-log.ts";
import { getStatePaths } from "../../../src/state/state-paths.ts";
import {
  MASTER,
  OTHER_REPLICA,
  RDB_ONLY_YAML,
  REPLICA,
  crashHost,
  expectKeysEverywhere,
  findIncrFile,
  getDataDir,
  listCopies,
  waitForCopy,
  removeLastWrites,
  runOrFail,
  startCluster,
  waitForFinding,
  waitForLoss,
  waitForObservation,
  waitForPositions,
  writeKeys,
} from "../../support/faults/host-crash.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { LiveCluster, MEDIUM_DOWN_AFTER_YAML } from "../../support/live-cluster.ts";

// The longer scenarios of outdated-files.test.ts.

describe("a host crash", () => {
  it("keeps all keys if `up` has just disabled the AOF, or is still enabling it", async () => {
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
      cluster = LiveCluster.open(cluster.dir);
      await cluster.up({ supervisor: true });
      await expectKeysEverywhere(cluster, 100);
    }
    cluster.disconnect();
  });

  it("is an incident if the host has rebooted, and the cluster is healthy", async () => {
    const cluster = await startCluster();
    await crashHost(cluster);
    writeFileSync(join(getStatePaths(cluster.topology).redis(MASTER), "boot-id"), "earlier-boot\n");
    await cluster.up({ supervisor: true });
    const { incidents } = await cluster.waitFor("the incident", (each) => Boolean(each.incidents));
    expect(incidents).toMatchObject([{ kind: "power-cut", node: MASTER }]);
    await runOrFail(cluster, "health", "--wait", "30s");
  });

  it("keeps all keys if a restart hold delays the master, and the replicas load older RDB files", async () => {
    const cluster = await startCluster("", true);
    const replicas = [REPLICA, OTHER_REPLICA];
    await waitForPositions(cluster, 100);
    await cluster.runtime.supervisor.stop(5_000);
    for (const id of replicas) await cluster.call(id, "CONFIG", "SET", "appendonly", "no");
    await Promise.all(replicas.map((id) => waitForObservation(cluster, id)));
    for (const id of replicas) await cluster.call(id, "SAVE");
    await writeKeys(cluster, "last", 100);
    await crashHost(cluster);
    // A switchover's hold outlasts several attempts to fail over, and is as long as the timeout of `up`.
    await cluster.runtime.holds.set(MASTER, Date.now() + 60_000, "a switchover is in progress");
    await cluster.up({ supervisor: true });
    await expectKeysEverywhere(cluster, 200);
  });

  it("is an incident if the master has lost the writes since its last save", async () => {
    const cluster = await startCluster(RDB_ONLY_YAML);
    // A replica that saved after the master could be ahead by a Sentinel's message, and the master would refuse to start.
    for (const id of [REPLICA, OTHER_REPLICA, MASTER]) await cluster.call(id, "SAVE");
    await writeKeys(cluster, "last", 100);
    await waitForObservation(cluster, MASTER);
    await crashHost(cluster);
    await cluster.up({ supervisor: true });
    await expectKeysEverywhere(cluster, 100);
    const { incidents } = await cluster.waitFor("the incident", (each) => Boolean(each.incidents));
    expect(incidents).toMatchObject([
      { kind: "possible-loss", message: expect.stringContaining("without an AOF") },
    ]);
  });

  it("keeps no copy without keys", async () => {
    const cluster = await startCluster(RDB_ONLY_YAML);
    await crashHost(cluster);
    await cluster.up();
    await waitForObservation(cluster, REPLICA);
    expect(await listCopies(cluster)).toEqual([]);
  });

  it("reports and restores the files of replicas that stopped cleanly after the master had crashed", async () => {
    const cluster = await startCluster();
    await writeKeys(cluster, "last", 100);
    await waitForObservation(cluster, REPLICA);
    for (const id of [...cluster.listSentinelIds(), MASTER]) await cluster.kill(id);
    await runOrFail(cluster, "down", "--accept", "lost-writes");
    removeLastWrites(cluster);
    await cluster.up({ supervisor: true });
    await expectKeysEverywhere(cluster, 100);
    await waitForLoss(cluster, REPLICA);
    await runOrFail(cluster, "restore", (await waitForCopy(cluster, REPLICA)).id, "--yes");
    await expectKeysEverywhere(cluster, 200);
  });
});

describe("a move of the directory", () => {
  it.each([
    ["keeps", "--preserve=all"],
    ["breaks", "--preserve=mode,timestamps,ownership"],
  ])("opens no incident if the copy %s the hard links", async (_, option) => {
    const cluster = await startCluster("", true);
    await waitForObservation(cluster, MASTER);
    await runOrFail(cluster, "down", "--yes");
    // Like `rsync -aH` and `rsync -a`.
    execFileSync("sh", [
      "-ec",
      'cp -RP "$2" "$1" "$1.new"; rm -r "$1"; mv "$1.new" "$1"',
      "sh",
      cluster.dir,
      option,
    ]);
    await runOrFail(cluster, "up", "--yes");
    await expectKeysEverywhere(cluster, 100);
    for (const id of cluster.listDataNodeIds()) await waitForObservation(cluster, id);
    await runOrFail(cluster, "lost-writes");
    expect((await cluster.observe()).incidents ?? []).toEqual([]);
  });
});

describe.each([
  ["an AOF", ""],
  ["only RDB files", RDB_ONLY_YAML],
])("a master with %s", (_, yaml) => {
  it("opens an incident if its disk is reverted to older values, and none for the restarts before", async () => {
    const cluster = await startCluster(yaml, true);
    const dir = getStatePaths(cluster.topology).redis(MASTER);
    const waitForObservations = () =>
      Promise.all(cluster.listDataNodeIds().map((id) => waitForObservation(cluster, id)));
    const restart = async (script: string) => {
      await waitForObservations();
      await runOrFail(cluster, "down", "--yes");
      execFileSync("sh", ["-ec", script, "sh", dir, join(cluster.dir, "snapshot")]);
      // `up` would refuse the files, so the nodes start without it, as in pods.
      cluster.disconnect();
      await cluster.start(...cluster.listSentinelIds(), ...cluster.listDataNodeIds());
      await cluster.waitForConvergence();
      await runOrFail(cluster, "up", "--yes");
      await waitForObservations();
      await runOrFail(cluster, "lost-writes");
      return (await cluster.observe()).incidents ?? [];
    };
    expect(await restart('cp -a "$1" "$2"')).toEqual([]);
    expect(await restart("true")).toEqual([]);
    await cluster.writeReplicated("first:1", "newer");

    const incidents = await restart('rm -r "$1"; mv "$2" "$1"');
    expect(await cluster.call(MASTER, "GET", "first:1")).toBe("1");
    expect(incidents).toMatchObject([{ kind: "possible-loss", message: expect.stringContaining("revert") }]);
    await runOrFail(cluster, "restore", incidents[0]!.safetyCopy!, "--keys", "*", "--overwrite", "--yes");
    expect(await cluster.call(MASTER, "GET", "first:1")).toBe("newer");
  });
});

describe("a node", () => {
  it("keeps writes that only it had while it was a running replica, without a supervisor", async () => {
    const cluster = await startCluster(MEDIUM_DOWN_AFTER_YAML);
    await cluster.call(OTHER_REPLICA, "CONFIG", "SET", "replica-priority", "0");
    await cluster.waitFor("the Sentinels know the priority", ({ sentinels }) =>
      sentinels.every(({ replicas }) => replicas.some(({ priority }) => priority === 0)),
    );
    // Sentinel would correct a wrong master address after `failoverTimeout`, but it cannot correct a password.
    const [, password = ""] = (await cluster.call(REPLICA, "CONFIG", "GET", "masterauth")) as string[];
    await cluster.call(REPLICA, "CONFIG", "SET", "masterauth", "wrong");
    await cluster.call(REPLICA, "CLIENT", "KILL", "TYPE", "master");
    await writeKeys(cluster, "last", 200, 1);
    await waitForObservation(cluster, OTHER_REPLICA);
    await cluster.kill(MASTER);
    await cluster.call(REPLICA, "CONFIG", "SET", "masterauth", password);
    rmSync(getDataDir(cluster, MASTER), { recursive: true });
    await cluster.waitForNewMaster(MASTER);
    const copy = await waitForCopy(cluster, OTHER_REPLICA);
    expect(copy.label).toMatchObject({ role: "replica", isAhead: true });
    await cluster.up({ supervisor: true });
    await expectKeysEverywhere(cluster, 100);
    expect(await waitForLoss(cluster, OTHER_REPLICA)).toMatchObject({
      safetyCopy: copy.id,
      amount: expect.stringMatching(/^at least .* kB$/),
    });
    await runOrFail(cluster, "restore", copy.id, "--keys", "*", "--yes");
    await expectKeysEverywhere(cluster, 300);
  });

  it("keeps the writes of a running master that is demoted, although its observer was killed", async () => {
    const cluster = await startCluster();
    const pid = (await cluster.runtime.nodes.inspect()).find(({ node }) => node === MASTER)?.pid;
    // The observer is the youngest shell in the server's process group.
    execFileSync("pkill", ["-KILL", "-n", "-g", String(pid), "-f", "node-start"]);
    await cluster.call(MASTER, "BGREWRITEAOF");
    await expect.poll(() => findIncrFile(cluster, MASTER)).toContain(".2.");
    await waitForObservation(cluster, MASTER);
    await cluster.call(REPLICA, "REPLICAOF", "NO", "ONE");
    await cluster.call(MASTER, "SET", "last-write", "1");
    await cluster.call(MASTER, "REPLICAOF", "127.0.0.1", String(requireNode(cluster.topology, REPLICA).port));
    const { dir } = await waitForCopy(cluster, MASTER);
    expect(
      readFileSync(join(getDataDir(cluster, MASTER), dir, "appendonly.aof.2.incr.aof"), "latin1"),
    ).toContain("last-write");
  });

  it("does not start as master from an AOF that was damaged after a clean stop", async () => {
    const cluster = await startCluster();
    await cluster.call(MASTER, "SET", "large", "x".repeat(100_000));
    await writeKeys(cluster, "last", 900);
    await runOrFail(cluster, "down", "--yes");
    const file = join(getDataDir(cluster, MASTER), "appendonlydir", findIncrFile(cluster, MASTER));
    const damaged = readFileSync(file, "latin1").replace("$100000", "$900000");
    writeFileSync(file, damaged, "latin1");
    // The second attempt no longer has the record of the clean stop.
    for (const _ of [1, 2]) {
      expect(await runVedetteInProcess(cluster.dir, "up", "--no-supervisor")).toMatchObject({ code: 1 });
      expect(readFileSync(file, "latin1")).toBe(damaged);
    }
    // Both replicas have all keys, so the advice names the one that happened to write last.
    const commands = [REPLICA, OTHER_REPLICA].map((id) => `vedette up --force-master ${id}`);
    const { action: advice } = await waitForFinding(
      cluster,
      ({ code, action }) => code === "MASTER_DOWN" && commands.includes(action),
    );
    // This reports the old master as down if that node fails once more before the promotion.
    await runVedetteInProcess(cluster.dir, ...advice.split(" ").slice(1), "--yes");
    await cluster.waitForNewMaster(MASTER);
    await runOrFail(cluster, "up");
    await expectKeysEverywhere(cluster, 1001);
  });

  it("removes the temporary files of a save and a rewrite that a crash has interrupted", async () => {
    const cluster = await startCluster();
    const listTemporaryFiles = () =>
      [MASTER, REPLICA].flatMap((id) =>
        readdirSync(getDataDir(cluster, id)).filter((name) => name.startsWith("temp-")),
      );
    for (const [id, command] of Object.entries({ [MASTER]: "BGSAVE", [REPLICA]: "BGREWRITEAOF" })) {
      await waitForObservation(cluster, id);
      await cluster.call(id, "CONFIG", "SET", "rdb-key-save-delay", "10000000");
      await cluster.call(id, command);
    }
    await expect.poll(listTemporaryFiles).toHaveLength(2);
    await crashHost(cluster);
    await cluster.up();
    await expectKeysEverywhere(cluster, 100);
    await expect.poll(listTemporaryFiles, { timeout: 20_000 }).toEqual([]);
  });
});

describe.each([
  ["an AOF", ""],
  ["only RDB files", RDB_ONLY_YAML],
])("planned work with %s", (persistence, yaml) => {
  it("leaves no copy after a rewrite, a save and a switchover, and nothing to review after restarts", async () => {
    const cluster = await startCluster(yaml, true);
    const waitForObservations = () =>
      Promise.all(cluster.listDataNodeIds().map((id) => waitForObservation(cluster, id)));
    await waitForObservations();
    await runOrFail(cluster, "switchover", "--yes");
    for (const id of cluster.listDataNodeIds())
      await cluster.call(id, persistence === "an AOF" ? "BGREWRITEAOF" : "SAVE");
    await waitForObservations();
    expect(await listCopies(cluster)).toEqual([]);
    for (const args of [[], ["--all-at-once"]]) {
      await runOrFail(cluster, "restart", ...args, "--yes");
      await waitForObservations();
    }
    const log = await readFailoverLog(cluster.runtime.store);
    for (const copy of await listCopies(cluster))
      expect(assessSafetyCopy(copy, log, [], Infinity)).toMatchObject({
        evidence: null,
        expiresAt: copy.createdAt + SAFETY_COPY_KEEP_MS,
      });
    expect((await cluster.observe()).incidents).toBeNull();
  });
});
