import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, it } from "vitest";
import type { NodeId } from "../../../src/config/topology.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import {
  crashHost,
  getDataDir,
  MASTER,
  OTHER_REPLICA,
  RDB_ONLY_YAML,
  REPLICA,
  runOrFail,
  startCluster,
  waitForLoss,
  waitForObservation,
  writeKeys,
} from "../../support/faults/host-crash.ts";
import type { LiveCluster } from "../../support/live-cluster.ts";

/** Copies a node's whole directory. Returns a function that puts the copy back, in place of the files or over them. */
function copyNodeDir(cluster: LiveCluster, id: NodeId): (isOverlay?: boolean) => void {
  const [dir, copy] = [cluster.runtime.paths.redis(id), join(cluster.dir, `copy-${id}`)];
  cpSync(dir, copy, { recursive: true });
  return (isOverlay = false) => {
    if (!isOverlay) rmSync(dir, { recursive: true });
    cpSync(copy, dir, { recursive: true });
  };
}

/** Starts a cluster whose files have the value "old". The next value changes neither the key count nor an RDB file's size. */
async function startWithOldValue(yaml = ""): Promise<LiveCluster> {
  const cluster = await startCluster(yaml);
  await cluster.writeReplicated("value", "old");
  for (const id of cluster.listDataNodeIds()) await cluster.call(id, "SAVE");
  return cluster;
}

async function stopWithNewValue(cluster: LiveCluster): Promise<void> {
  await cluster.writeReplicated("value", "new");
  await runOrFail(cluster, "down");
  cluster.disconnect();
}

async function expectRefusal(cluster: LiveCluster, ...args: string[]): Promise<string> {
  const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
  expect(code, out + err).toBe(1);
  expect(err).toContain("nothing was changed");
  expect((await cluster.runtime.nodes.inspect()).filter(({ pid }) => pid !== null)).toEqual([]);
  return err;
}

async function expectValueEverywhere(cluster: LiveCluster, value: string): Promise<void> {
  await cluster.waitForConvergence();
  for (const id of cluster.listDataNodeIds()) expect(await cluster.call(id, "GET", "value"), id).toBe(value);
}

describe("a master whose directory was replaced with an older copy after `down`", () => {
  it.each([
    ["an AOF", ""],
    ["only an RDB file", RDB_ONLY_YAML],
  ])("is refused with %s, and the advised replica has the last writes", async (_, yaml) => {
    const cluster = await startWithOldValue(yaml);
    const revert = copyNodeDir(cluster, MASTER);
    await stopWithNewValue(cluster);
    revert();
    await runOrFail(cluster, "down");
    await expectRefusal(cluster, "start", MASTER);
    await expectRefusal(cluster, "up", "--dry-run");
    expect(await expectRefusal(cluster, "up", "--yes")).toContain(`vedette up --force-master ${REPLICA}`);
    await runOrFail(cluster, "up", "--force-master", REPLICA, "--yes");
    await expectValueEverywhere(cluster, "new");
  });

  it("is refused if the copy was put over a rewritten AOF, and starts with the older data if forced", async () => {
    const cluster = await startWithOldValue();
    const revert = copyNodeDir(cluster, MASTER);
    await cluster.call(MASTER, "BGREWRITEAOF");
    await stopWithNewValue(cluster);
    revert(true);
    expect(await expectRefusal(cluster, "up")).toContain(`vedette up --force-master ${MASTER}`);
    await runOrFail(cluster, "up", "--force-master", MASTER, "--yes");
    await expectValueEverywhere(cluster, "old");
  });

  it("does not advise a replica that was reverted too", async () => {
    const cluster = await startWithOldValue();
    const reverts = [MASTER, REPLICA].map((id) => copyNodeDir(cluster, id));
    await stopWithNewValue(cluster);
    for (const revert of reverts) revert();
    expect(await expectRefusal(cluster, "up")).toContain(`vedette up --force-master ${OTHER_REPLICA}`);
    await runOrFail(cluster, "up", "--force-master", OTHER_REPLICA, "--yes");
    await expectValueEverywhere(cluster, "new");
  });

  it("advises a restore if every node was reverted", async () => {
    const cluster = await startWithOldValue();
    const reverts = cluster.listDataNodeIds().map((id) => copyNodeDir(cluster, id));
    await cluster.writeReplicated("value", "new");
    await runOrFail(cluster, "backup");
    await stopWithNewValue(cluster);
    for (const revert of reverts) revert();
    expect(await expectRefusal(cluster, "up")).toContain("vedette restore latest");
    await runOrFail(cluster, "restore", "latest", "--yes");
    await expectValueEverywhere(cluster, "new");
  });

  it("starts once its own files are back", async () => {
    const cluster = await startWithOldValue();
    const revert = copyNodeDir(cluster, MASTER);
    await stopWithNewValue(cluster);
    const [dir, kept] = [cluster.runtime.paths.redis(MASTER), join(cluster.dir, "kept")];
    cpSync(dir, kept, { recursive: true });
    revert();
    await expectRefusal(cluster, "up");
    rmSync(dir, { recursive: true });
    renameSync(kept, dir);
    await runOrFail(cluster, "up", "--no-supervisor");
    await expectValueEverywhere(cluster, "new");
  });
});

describe("a master whose directory was replaced with an older copy without a clean `down`", () => {
  /** Copies the directory of the master once it has been idle for 3 s, so that no crash could explain a loss. */
  async function copyIdleMaster(cluster: LiveCluster): Promise<() => void> {
    const isIdle = () => {
      const record = readFileSync(join(getDataDir(cluster, MASTER), "held/current/position"), "utf8");
      const [observedAt = 0, writtenAt = 0] = record.split(" ").slice(3, 5).map(Number);
      return observedAt - writtenAt > 2;
    };
    for (const id of cluster.listDataNodeIds()) await waitForObservation(cluster, id);
    await cluster.waitFor("the master is idle", isIdle);
    return copyNodeDir(cluster, MASTER);
  }

  /** Copies the directory of the stopped master, and starts the cluster again. */
  async function copyStoppedMaster(cluster: LiveCluster): Promise<() => void> {
    for (const id of cluster.listDataNodeIds()) await waitForObservation(cluster, id);
    await runOrFail(cluster, "down");
    cluster.disconnect();
    const revert = copyNodeDir(cluster, MASTER);
    await runOrFail(cluster, "up", "--no-supervisor");
    for (const id of cluster.listDataNodeIds()) await waitForObservation(cluster, id);
    return revert;
  }

  async function changeValues(cluster: LiveCluster): Promise<void> {
    await cluster.writeReplicated("value", "new");
    await writeKeys(cluster, "first", 100);
  }

  const forceDown = async (cluster: LiveCluster) => {
    await runOrFail(cluster, "down", "--force", "--yes");
    cluster.disconnect();
  };

  const pretendReboot = (cluster: LiveCluster) => {
    for (const id of cluster.listDataNodeIds()) {
      writeFileSync(join(cluster.runtime.paths.redis(id), "boot-id"), "an-earlier-boot\n");
      rmSync(join(getDataDir(cluster, id), "dump.rdb")); // A newer one would show an orderly shutdown.
    }
  };

  it.each([
    ["`down --force`", forceDown],
    ["a crash", crashHost],
  ])("is refused after %s, and the advised replica has the last writes", async (_, stop) => {
    const cluster = await startWithOldValue();
    const revert = await copyIdleMaster(cluster);
    await changeValues(cluster);
    await stop(cluster);
    revert();
    await expectRefusal(cluster, "start", MASTER);
    const [, advised = ""] =
      /up --force-master ([\w-]+)/.exec(await expectRefusal(cluster, "up", "--yes")) ?? [];
    await runOrFail(cluster, "up", "--force-master", advised, "--yes");
    await expectValueEverywhere(cluster, "new");
  });

  it("is refused after a power cut if the copy is from before a restart, and starts if forced", async () => {
    const cluster = await startWithOldValue();
    const revert = await copyStoppedMaster(cluster);
    await changeValues(cluster);
    await crashHost(cluster);
    revert();
    pretendReboot(cluster);
    expect(await expectRefusal(cluster, "up")).toContain("has replicated from a later run of the master");
    await runOrFail(cluster, "up", "--force-master", MASTER, "--yes");
    await expectValueEverywhere(cluster, "old");
    await crashHost(cluster);
    await runOrFail(cluster, "up");
  });

  it("is refused if the copy is from before a switchover and back", async () => {
    const cluster = await startWithOldValue();
    const revert = await copyIdleMaster(cluster);
    for (const id of [REPLICA, MASTER]) await runOrFail(cluster, "switchover", "--to", id, "--yes");
    await changeValues(cluster);
    await waitForObservation(cluster, OTHER_REPLICA);
    await crashHost(cluster);
    revert();
    expect(await expectRefusal(cluster, "up")).toContain("has replicated from a later run of the master");
  });

  it("starts after a power cut that has cost it only the last seconds", async () => {
    const cluster = await startWithOldValue();
    const revert = await copyIdleMaster(cluster);
    await changeValues(cluster);
    await crashHost(cluster);
    revert();
    pretendReboot(cluster);
    await runOrFail(cluster, "up");
    expect(await waitForLoss(cluster, REPLICA)).toMatchObject({ kind: "power-cut" });
  });

  it.each([
    ["a running master", copyIdleMaster, "lost-writes"],
    ["a stopped master", copyStoppedMaster, "possible-loss"],
  ])("opens an incident if the nodes start without `up` from a copy of %s", async (_, copy, kind) => {
    const cluster = await startWithOldValue();
    const revert = await copy(cluster);
    await changeValues(cluster);
    await crashHost(cluster);
    revert();
    await cluster.start(...cluster.listSentinelIds(), ...cluster.listDataNodeIds());
    await expectValueEverywhere(cluster, "old");
    await runOrFail(cluster, "up");
    const incident = await waitForLoss(cluster, REPLICA);
    expect(incident.kind).toBe(kind);
    const { out } = await runVedetteInProcess(cluster.dir, "lost-writes");
    expect(out).toContain("started from older files");
    expect(out).not.toContain("none lost");
    await runOrFail(cluster, "restore", incident.safetyCopy ?? "", "--yes");
    await expectValueEverywhere(cluster, "new");
  });
});

it("names a reverted and an emptied replica, and resyncs them from the intact master", async () => {
  const cluster = await startWithOldValue();
  const revert = copyNodeDir(cluster, REPLICA);
  await stopWithNewValue(cluster);
  revert();
  rmSync(cluster.runtime.paths.redis(OTHER_REPLICA), { recursive: true });
  const { code, out, err } = await runVedetteInProcess(cluster.dir, "up", "--no-supervisor");
  expect(code, out + err).toBe(0);
  for (const id of [REPLICA, OTHER_REPLICA]) expect(out + err).toMatch(`warning: ${id} has`);
  await expectValueEverywhere(cluster, "new");
});

it.each([
  ["an AOF", ""],
  ["only an RDB file", RDB_ONLY_YAML],
])("accepts the files of nodes with %s that ran without a command after `down`", async (_, yaml) => {
  const cluster = await startWithOldValue(yaml);
  await runOrFail(cluster, "down");
  cluster.disconnect();
  await cluster.start(...cluster.listSentinelIds(), ...cluster.listDataNodeIds());
  await cluster.waitForConvergence();
  await cluster.writeReplicated("value", "new");
  await cluster.call(MASTER, "SAVE");
  await crashHost(cluster);
  await runOrFail(cluster, "up");
  await expectValueEverywhere(cluster, "new");
});
