import { execFileSync } from "node:child_process";
import { once } from "node:events";
import {
  chmodSync,
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import { requireNode } from "../../../src/engine/context.ts";
import { upgradeOperation } from "../../../src/features/upgrade/upgrade.ts";
import { requireBinary } from "../../../src/runtimes/control-plane/processes/binaries.ts";
import { freezeForFirstObservation } from "../../support/faults/transient-hang.ts";
import { runVedetteInProcess, spawnVedette } from "../../support/cli.ts";
import { writeSafetyCopy } from "../../support/recovery/safety-copies.ts";
import { LiveCluster } from "../../support/live-cluster.ts";
import { installFakeNextVersion } from "../../support/servers/fake-next-version.ts";
import { CURRENT_SERVERS } from "../../support/servers/current-servers.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

const PATH = process.env["PATH"] ?? "";
let cluster: LiveCluster;

beforeAll(async () => {
  cluster = await LiveCluster.createAndStart("redis: { port: BASE, replicas: 2 }\n");
  await cluster.waitForConvergence();
}, 60_000);

afterAll(async () => {
  process.env["PATH"] = PATH;
  await cluster?.destroy();
});

const runDoctor = async () => (await runVedetteInProcess(cluster.dir, "doctor")).out;

async function getNodeVersions() {
  const snapshot = await cluster.waitFor("all nodes respond", ({ nodes }) =>
    nodes.every(({ state }) => state === "up"),
  );
  return snapshot.nodes.map(({ version }) => version);
}

/** Installs the next version in the cluster's `installed` directory, puts it on the PATH, and returns the version. */
function installNextVersion(): string {
  const installed = join(cluster.dir, "installed");
  const version = installFakeNextVersion(installed);
  process.env["PATH"] = `${installed}:${PATH}`;
  return version;
}

/** Upgrades the cluster to the next version, unless that version is already installed. */
async function ensureUpgraded(): Promise<void> {
  if (existsSync(join(cluster.dir, "installed"))) return;
  installNextVersion();
  const { code, err } = await runVedetteInProcess(cluster.dir, "upgrade");
  expect(code, err).toBe(0);
}

it("restarts only the outdated nodes on the installed version while clients write", async () => {
  const upToDate = await runVedetteInProcess(cluster.dir, "upgrade");
  expect(upToDate).toMatchObject({
    code: 0,
    out: expect.stringContaining("all nodes already run the installed version"),
  });
  expect(await runDoctor()).not.toContain("UPGRADE_DUE");

  const nextVersion = installNextVersion();
  expect(await runDoctor()).toMatch(
    new RegExp(`UPGRADE_DUE +(Redis|Valkey) ${nextVersion} is installed, but redis-master and 5 more`),
  );
  const planned = JSON.parse((await runVedetteInProcess(cluster.dir, "upgrade", "--dry-run", "--json")).out);
  expect(planned).toMatchObject({ to: { version: nextVersion }, switchoverFrom: "redis-master" });
  expect(await getNodeVersions()).not.toContain(nextVersion);

  const writer = new TrackingWriter(cluster).start();
  try {
    await writer.waitForWrite();
    // Simulate an interrupted upgrade. The next run must continue from the observed state.
    expect((await runVedetteInProcess(cluster.dir, "restart", "redis-slave-1")).code).toBe(0);
    expect(await getNodeVersions()).toEqual([
      expect.not.stringContaining(nextVersion),
      nextVersion,
      expect.not.stringContaining(nextVersion),
    ]);
    const slowCtx = await freezeForFirstObservation(cluster, "redis-slave-2");
    const { plan } = await upgradeOperation.propose(slowCtx, { isRollback: false }, true);
    expect(plan.order).toContain("redis-slave-2");
    const upgraded = await runVedetteInProcess(cluster.dir, "upgrade", "--json");
    expect(upgraded, upgraded.err).toMatchObject({ code: 0 });
    expect(JSON.parse(upgraded.out).restarted).toHaveLength(planned.order.length - 1);
    await writer.waitForWrite();
  } finally {
    await writer.stop();
  }
  expect(await getNodeVersions()).toEqual([nextVersion, nextVersion, nextVersion]);
  expect(await writer.findLostWrites(true)).toEqual([]);
  expect(await runDoctor()).not.toContain("UPGRADE_DUE");
});

it("does not restart a node that was down during planning and has since become master", async () => {
  await ensureUpgraded();
  const { plan } = await upgradeOperation.propose(cluster.ctx, { isRollback: true }, true);
  const stale = { ...plan, failing: [await cluster.getMaster()] };
  await expect(
    upgradeOperation.run(cluster.ctx, { isRollback: true }, stale, new AbortController().signal),
  ).rejects.toThrow("the node has become the master since");
});

it("rolls back and upgrades to binaries in another directory, and updates vedette.yaml each time", async () => {
  await ensureUpgraded();
  const file = join(cluster.dir, "vedette.yaml");
  const before = readFileSync(file, "utf8");
  const [newerVersion] = await getNodeVersions();
  expect(await runVedetteInProcess(cluster.dir, "upgrade", "--target", cluster.dir)).toMatchObject({
    code: 2,
    err: expect.stringContaining("redis-server was not found at this path"),
  });
  const rollback = await runVedetteInProcess(cluster.dir, "upgrade", "--rollback", "--yes");
  expect(rollback.code, rollback.err).toBe(0);
  // Older replicas must not replicate from a newer master, so the switchover happens early: after the three
  // Sentinels and one replica have restarted.
  expect(rollback.err).toMatch(/\(4 of 6\)(?:(?!5 of 6)[^])*replaced \S+ as master/);
  expect(readFileSync(file, "utf8")).toBe(
    `${before}binaries: ${dirname(requireBinary("redis-server", { PATH }))}\n`,
  );
  expect(await getNodeVersions()).not.toContain(newerVersion);
  // A node that is started later uses the version configured in `vedette.yaml`.
  await cluster.kill("redis-slave-1");
  expect((await runVedetteInProcess(cluster.dir, "up", "--no-supervisor")).code).toBe(0);
  expect(await getNodeVersions()).not.toContain(newerVersion);
  // The rollback is idempotent, because an operator may rerun it without knowing whether it finished.
  const again = await runVedetteInProcess(cluster.dir, "upgrade", "--rollback", "--yes");
  expect(again).toMatchObject({ code: 0, out: expect.stringContaining("all nodes already run") });
  const installed = await runVedetteInProcess(
    cluster.dir,
    "upgrade",
    "--target",
    join(cluster.dir, "installed"),
    "--yes",
  );
  expect(installed.code, installed.err).toBe(0);
  expect(readFileSync(file, "utf8")).toBe(before);
  expect(await getNodeVersions()).toEqual([newerVersion, newerVersion, newerVersion]);
});

/**
 * Installs a `redis-server` wrapper that fails to load the data of one node. It works for all other nodes and
 * passes the config dry run.
 */
function installFailingServer(
  dir: string,
  server: string,
  { dir: clusterDir }: LiveCluster,
  node: string,
): void {
  chmodSync(clusterDir, 0o755); // root's servers have another user, and another path to their configuration
  const failForNode = `case "$1 $(pwd -P)" in */redis/${node}/*) echo "1:M 01 Jan 2030 00:00:00.000 # Fatal error loading the DB: Invalid argument. Exiting."; exit 1; esac`;
  writeFileSync(join(dir, "redis-server"), `#!/bin/sh\n${failForNode}\nexec ${server} "$@"\n`, {
    mode: 0o755,
  });
}

it("stops at a node that fails to restart, keeps the others serving, and can be rolled back", async () => {
  const [before, master] = [await getNodeVersions(), await cluster.getMaster()];
  const replica = cluster.listDataNodeIds().find((id) => id !== master) ?? "";
  const broken = join(cluster.dir, "broken");
  installFakeNextVersion(broken);
  renameSync(join(broken, "redis-server"), join(broken, "real-server"));
  installFailingServer(broken, join(broken, "real-server"), cluster, replica);

  const failed = await runVedetteInProcess(cluster.dir, "upgrade", "--target", broken, "--yes");
  expect(failed).toMatchObject({
    code: 1,
    // If the start check ends before the exit, the wait for the replica's sync reports it.
    err: expect.stringMatching(
      `vedette: .*${replica}(: the process exited during startup| is down): Fatal error loading the DB[^]*upgrade --rollback`,
    ),
  });
  expect(await cluster.call(master, "SET", "serves", "1")).toBe("OK");
  const rollback = await runVedetteInProcess(cluster.dir, "upgrade", "--rollback", "--yes");
  expect(rollback.code, rollback.err).toBe(0);
  expect((await cluster.waitForConvergence()).master?.node).toBe(master);
  expect(await getNodeVersions()).toEqual(before);
  expect(await runDoctor()).not.toContain("UPGRADE_DUE");
});

it("keeps a copy of a server binary that a package update replaced, for rollback", async () => {
  await ensureUpgraded();
  const { runtime } = cluster;
  const path = join(cluster.dir, "installed", "redis-server");
  renameSync(path, `${path}.old`);
  cpSync(`${path}.old`, path);
  rmSync(`${path}.old`);
  const savedBinDir = (await runtime.binaries.getSource("redis-master")) ?? "";
  expect(savedBinDir).toContain(cluster.topology.stateDir);
  expect(readFileSync(join(savedBinDir, "redis-server")).equals(readFileSync(path))).toBe(true);
});

it("resumes after being killed during a Sentinel restart, a replica restart and the switchover", async () => {
  const ownCluster = await LiveCluster.createAndStart("", { supervisor: true });
  onTestFinished(() => ownCluster.destroy());
  await ownCluster.waitForConvergence();
  const installed = join(ownCluster.dir, "installed");
  const nextVersion = installFakeNextVersion(installed);
  const isAnyDown = (nodes: string[]) => async () =>
    (await ownCluster.runtime.nodes.inspect()).some(({ node, pid }) => nodes.includes(node) && pid === null);
  const isMovingMaster = async () => (await ownCluster.runtime.store.getOperation())?.kind === "move-master";
  const writer = new TrackingWriter(ownCluster).start();
  onTestFinished(() => writer.stop());
  for (const isAtKillPoint of [
    isAnyDown(ownCluster.listSentinelIds()),
    isAnyDown(ownCluster.listDataNodeIds()),
    isMovingMaster,
  ]) {
    const upgrading = spawnVedette(ownCluster.dir, "upgrade", "--target", installed, "--yes");
    const closed = once(upgrading, "close");
    let stderr = "";
    upgrading.stderr?.on("data", (part) => (stderr += part));
    const shouldKill = async () => upgrading.exitCode !== null || isAtKillPoint();
    // allow-poll: the test must kill the command before it asserts the result
    const reached = await pollUntil(shouldKill, { timeoutMs: 60_000, intervalMs: 2 });
    upgrading.kill("SIGKILL");
    expect(reached, stderr).toBe(true);
    expect(await closed, stderr).toEqual([null, "SIGKILL"]);
    await writer.waitForWrite();
  }
  const upgraded = await runVedetteInProcess(ownCluster.dir, "upgrade", "--target", installed, "--yes");
  expect(upgraded.code, upgraded.err).toBe(0);
  await writer.stop();
  const { nodes, sentinels } = await ownCluster.waitForConvergence();
  expect(new Set([...nodes, ...sentinels].map(({ version }) => version))).toEqual(new Set([nextVersion]));
  expect(await writer.findLostWrites(true)).toEqual([]);
});

describe.each(CURRENT_SERVERS)("upgrade to $name", (server) => {
  const newBinDir = server.binDir;

  it("requires confirmation if there is no verified backup, and loses no write", async () => {
    const ownCluster = await LiveCluster.createAndStart("redis: { port: BASE, replicas: 2 }\n");
    onTestFinished(() => ownCluster.destroy());
    await ownCluster.waitForConvergence();
    const unconfirmed = await runVedetteInProcess(ownCluster.dir, "upgrade", "--target", newBinDir);
    expect(unconfirmed).toMatchObject({
      code: 2,
      err: expect.stringContaining("there is no verified backup"),
    });
    const writer = new TrackingWriter(ownCluster).start();
    await writer.waitForWrite();
    const upgraded = await runVedetteInProcess(
      ownCluster.dir,
      "upgrade",
      "--target",
      newBinDir,
      "--yes",
      "--json",
    );
    await writer.waitForWrite();
    await writer.stop();
    expect(upgraded.code, upgraded.err).toBe(0);
    const running = (await ownCluster.observe()).nodes.map(({ version }) => version);
    expect(new Set(running)).toEqual(new Set([JSON.parse(upgraded.out).to.version]));
    expect(await writer.findLostWrites(true)).toEqual([]);
  });

  /** Gives the first master a history of its own, so that it needs a full resync from its successor. */
  function forceFullResync({ topology }: LiveCluster, successor: string): void {
    const [oldMaster, newMaster] = ["redis-master", successor].map((id) => requireNode(topology, id));
    execFileSync("redis-cli", ["-p", String(oldMaster!.port)], {
      input: `REPLICAOF NO ONE\nREPLICAOF ${newMaster!.host} ${newMaster!.port}\n`,
    });
  }

  it("restarts an old master that needs a full resync from the new version", async () => {
    const ownCluster = await LiveCluster.createAndStart("redis: { port: BASE, replicas: 2 }\n");
    onTestFinished(() => ownCluster.destroy());
    await ownCluster.waitForConvergence();
    await ownCluster.writeReplicated("stays", "1");
    appendFileSync(join(ownCluster.dir, "vedette.yaml"), `binaries: ${newBinDir}\n`);
    let successor: string | undefined;
    const report = (message: string) => {
      const promoted = /^(\S+) is now master$/.exec(message)?.[1];
      if (promoted !== undefined) forceFullResync(ownCluster, (successor = promoted));
    };
    const ctx = { ...LiveCluster.open(ownCluster.dir).ctx, report };
    const request = { isRollback: false };
    const { plan } = await upgradeOperation.propose(ctx, request, true);
    await upgradeOperation.run(ctx, request, plan, new AbortController().signal);
    const { master, nodes } = await ownCluster.waitForConvergence();
    expect(master?.node).toBe(successor);
    expect(new Set(nodes.map(({ version }) => version))).toEqual(new Set([plan.to.version]));
    expect(await ownCluster.call("redis-master", "GET", "stays")).toBe("1");
  });

  it("resumes although a replica has failed to load the data of the upgraded master", async () => {
    const ownCluster = await LiveCluster.createAndStart("redis: { port: BASE, replicas: 2 }\n");
    onTestFinished(() => ownCluster.destroy());
    await ownCluster.waitForConvergence();
    await ownCluster.writeReplicated("stays", "1");
    appendFileSync(join(ownCluster.dir, "vedette.yaml"), `binaries: ${newBinDir}\n`);
    const run = async (...args: string[]) => {
      const { code, err } = await runVedetteInProcess(ownCluster.dir, ...args, "--yes");
      expect(code, err).toBe(0);
    };
    await run("restart", "redis-slave-1");
    await ownCluster.waitForConvergence();
    await run("switchover", "--to", "redis-slave-1");
    forceFullResync(ownCluster, "redis-slave-1");
    await ownCluster.waitFor("the failed resync", ({ nodes }) => nodes[0]?.logErrors.link !== undefined);
    await run("upgrade");
    const { nodes, sentinels } = await ownCluster.waitForConvergence();
    expect(new Set([...nodes, ...sentinels].map(({ version }) => version)).size).toBe(1);
    expect(await ownCluster.call("redis-master", "GET", "stays")).toBe("1");
  });

  it("rolls back a partial upgrade even though the old server cannot read the new data", async () => {
    const ownCluster = await LiveCluster.createAndStart("redis: { port: BASE, replicas: 2 }\n");
    onTestFinished(() => ownCluster.destroy());
    const before = (await ownCluster.waitForConvergence()).nodes.map(({ version }) => version);
    await ownCluster.call("redis-master", "SET", "stays", "1");
    const broken = join(ownCluster.dir, "broken");
    mkdirSync(broken);
    for (const name of ["redis-cli", "redis-check-rdb", "redis-check-aof"])
      symlinkSync(join(newBinDir, name), join(broken, name));
    const { order } = JSON.parse(
      (await runVedetteInProcess(ownCluster.dir, "restart", "--dry-run", "--json")).out,
    );
    const [upgradedReplica, failingReplica] = (order as string[]).filter((id) => id.includes("slave")) as [
      string,
      string,
    ];
    installFailingServer(broken, join(newBinDir, "redis-server"), ownCluster, failingReplica);
    const failed = await runVedetteInProcess(ownCluster.dir, "upgrade", "--target", broken, "--yes");
    expect(failed).toMatchObject({
      code: 1,
      err: expect.stringMatching(
        `vedette: .*${failingReplica}(: the process exited during startup| is down): Fatal error loading the DB`,
      ),
    });
    await ownCluster.call(upgradedReplica, "CONFIG", "REWRITE"); // writes the file in the new version's syntax
    await ownCluster.call(upgradedReplica, "BGREWRITEAOF").catch(() => {}); // a rewrite may already be in progress
    const getPlannedRebuild = async () => {
      const result = await runVedetteInProcess(
        ownCluster.dir,
        "upgrade",
        "--rollback",
        "--dry-run",
        "--json",
      );
      return JSON.parse(result.out).rebuilt?.[0] as string | undefined;
    };
    expect(await waitFor("the rollback to plan a rebuild", getPlannedRebuild, { timeoutMs: 30_000 })).toBe(
      upgradedReplica,
    );
    writeSafetyCopy(join(ownCluster.topology.stateDir, "redis", upgradedReplica, "data"));
    const dryRun = await runVedetteInProcess(ownCluster.dir, "upgrade", "--rollback", "--dry-run", "--json");
    const naming = expect.stringContaining(`deletes the safety copies of ${upgradedReplica}`);
    expect(JSON.parse(dryRun.out)).toMatchObject({ output: naming, question: { text: naming } });
    const rollback = await runVedetteInProcess(ownCluster.dir, "upgrade", "--rollback", "--yes");
    expect(rollback.code, rollback.err).toBe(0);
    expect((await ownCluster.waitForConvergence()).nodes.map(({ version }) => version)).toEqual(before);
    expect(await ownCluster.call(upgradedReplica, "GET", "stays")).toBe("1");
  });
});
