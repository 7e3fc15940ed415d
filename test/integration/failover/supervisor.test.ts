import { spawn, spawnSync } from "node:child_process";
import {
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { afterEach, describe, expect, it } from "vitest";
import { pollUntil } from "../../../src/base/clock.ts";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";
import { readHistoryFile } from "../../../src/state/history-file.ts";
import { restartNode, startNode } from "../../../src/features/lifecycle/node-operations.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import { ConnectionPool } from "../../../src/redis/connection-pool.ts";
import { runVedetteInProcess } from "../../support/cli.ts";
import { freezeForFirstObservation } from "../../support/faults/transient-hang.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useHealthySharedCluster } from "../../support/shared-cluster.ts";
import { TrackingWriter } from "../../support/load/tracking-writer.ts";
import { waitFor } from "../../support/wait-timeout.ts";

let cluster: LiveCluster;

async function getNodePids(): Promise<Partial<Record<string, number | null>>> {
  return Object.fromEntries((await cluster.runtime.nodes.inspect()).map((each) => [each.node, each.pid]));
}

function listHistoryLines(): string[] {
  return readHistoryFile(cluster.runtime.paths.history).map((each) =>
    `${each.kind} ${each.node ?? each.to ?? ""}`.trim(),
  );
}

/** Waits for a history entry. The supervisor records an event only in its next pass. */
async function waitForHistoryLine(line: string): Promise<void> {
  const isRecorded = async () => listHistoryLines().includes(line);
  await waitFor(`"${line}" in the history`, isRecorded, {
    timeoutMs: 20_000,
    describeState: listHistoryLines,
  });
}

async function waitForRestart(node: string, previousPid: number | null | undefined): Promise<void> {
  await waitFor(
    `${node} to be restarted`,
    async () => {
      const pid = (await getNodePids())[node];
      return pid !== null && pid !== previousPid;
    },
    { timeoutMs: 20_000, describeState: getNodePids },
  );
}

async function killSupervisor(): Promise<number> {
  const { pid } = await cluster.runtime.supervisor.getStatus();
  if (pid === null) throw new Error("the supervisor is not running");
  process.kill(pid, "SIGKILL");
  await waitFor(
    "the supervisor to exit",
    async () => !(await cluster.runtime.supervisor.getStatus()).running,
    { timeoutMs: 5_000, intervalMs: 10, describeState: () => cluster.runtime.supervisor.getStatus() },
  );
  return pid;
}

describe("supervisor on a shared cluster", () => {
  // These tests kill one node about a dozen times. The short window keeps that from counting as a crash loop.
  useHealthySharedCluster({ supervisor: true, yaml: "supervisor: { window: 2s }\n" }, (it) => (cluster = it));

  it("restarts a killed replica and Sentinel, and records both in the history", async () => {
    const before = await getNodePids();
    for (const node of ["redis-slave-2", "redis-sentinel-3"]) {
      await cluster.runtime.control.injectFault(node, "kill");
      await waitForRestart(node, before[node]);
    }
    await cluster.waitForConvergence();
    expect(await cluster.getMaster()).toBe("redis-master");
    for (const node of ["redis-slave-2", "redis-sentinel-3"]) {
      await waitForHistoryLine(`node-up ${node}`);
      const lines = listHistoryLines();
      expect(lines.indexOf(`node-down ${node}`)).toBeGreaterThan(-1);
      expect(lines.lastIndexOf(`node-up ${node}`)).toBeGreaterThan(lines.indexOf(`node-down ${node}`));
    }
  });

  it("records the exit signal of a node that it started", async () => {
    const node = "redis-slave-2";
    for (let kills = 0; kills < 2; kills++) {
      const before = (await getNodePids())[node];
      await cluster.runtime.control.injectFault(node, "kill");
      await waitForRestart(node, before);
      await cluster.waitForConvergence();
    }
    const nodeDownEvents = readHistoryFile(cluster.runtime.paths.history).filter(
      ({ kind }) => kind === "node-down",
    );
    expect(nodeDownEvents.at(-1)).toMatchObject({
      node,
      cause: expect.stringContaining("killed by SIGKILL"),
    });
  });

  it("does not restart a node that was stopped on purpose", async () => {
    const { stopNode } = await import("../../../src/features/lifecycle/node-operations.ts");
    await stopNode(cluster.ctx, "redis-slave-1", false);
    const { "redis-slave-2": pid } = await getNodePids();
    await cluster.runtime.control.injectFault("redis-slave-2", "kill");
    await waitForRestart("redis-slave-2", pid); // proves that the supervisor has checked both nodes
    expect((await getNodePids())["redis-slave-1"]).toBeNull();
    await startNode(cluster.ctx, "redis-slave-1", false);
  });

  it("resumes restarting nodes once the lock directory is readable again", async () => {
    const { pid } = await cluster.runtime.supervisor.getStatus();
    const lockDir = cluster.runtime.paths.lockDir("operation");
    const before = (await getNodePids())["redis-slave-2"];
    // Simulate a permission error by replacing the directory with a file, because root ignores file
    // permissions.
    renameSync(lockDir, `${lockDir}.away`);
    writeFileSync(lockDir, "");
    process.kill(before ?? NaN, "SIGKILL");
    await waitForHistoryLine("node-down redis-slave-2");
    rmSync(lockDir);
    renameSync(`${lockDir}.away`, lockDir);
    await waitForRestart("redis-slave-2", before);
    expect((await cluster.runtime.supervisor.getStatus()).pid).toBe(pid);
  });

  it("keeps running while each of its state files in turn is inaccessible", async () => {
    const { pid } = await cluster.runtime.supervisor.getStatus();
    const { paths } = cluster.runtime;
    const files = [
      paths.history,
      paths.positions,
      paths.desiredState,
      paths.restartState,
      paths.marker,
      paths.logs,
    ];
    for (const file of files) {
      const before = (await getNodePids())["redis-slave-2"];
      const stats = statSync(file, { throwIfNoEntry: false });
      if (stats !== undefined) renameSync(file, `${file}.away`);
      // Swap a directory for a file, or a file for a directory, so that the path can be neither read nor
      // written.
      if (stats?.isDirectory() === true) writeFileSync(file, "");
      else mkdirSync(file);
      process.kill(before ?? NaN, "SIGKILL");
      // The test cannot read the blocked path either, so ignore errors from inspecting the nodes.
      const hasRestarted = async () =>
        ![null, undefined, before].includes((await getNodePids().catch(() => null))?.["redis-slave-2"]);
      // allow-poll: a restart needs only some of these files, so both outcomes are valid
      await pollUntil(hasRestarted, { timeoutMs: 3_000 }); // a restart does not need all of these files
      rmSync(file, { recursive: true });
      if (stats !== undefined) renameSync(`${file}.away`, file);
      await waitFor(`a restart after ${file} was blocked`, hasRestarted, {
        timeoutMs: 20_000,
        describeState: () => cluster.collectLogs(),
      });
      expect((await cluster.runtime.supervisor.getStatus()).pid, `without ${file}`).toBe(pid);
      await cluster.waitForConvergence();
    }
  });

  it("is reported while it is frozen, and replaced by the next up", async () => {
    const nodePids = await getNodePids();
    const { pid } = await cluster.runtime.supervisor.getStatus();
    process.kill(pid ?? NaN, "SIGSTOP");
    await cluster.waitFor("the supervisor counts as hung", ({ supervisor }) => !supervisor.running, 60_000);
    const status = await runVedetteInProcess(cluster.dir, "status");
    expect(status.out).toMatch(/supervisor not responding[^]*SUPERVISOR_DOWN/);
    const up = await runVedetteInProcess(cluster.dir, "up");
    expect(up).toMatchObject({ code: 0, err: expect.stringContaining(`killed the supervisor (pid ${pid})`) });
    const replacement = await cluster.runtime.supervisor.getStatus();
    expect(replacement.running).toBe(true);
    expect(replacement.pid).not.toBe(pid);
    expect(await getNodePids()).toEqual(nodePids);
    const lockDir = cluster.runtime.paths.lockDir("supervisor");
    const readHeartbeat = () => statSync(join(lockDir, readdirSync(lockDir).at(-1) ?? "")).mtimeMs;
    const first = readHeartbeat();
    await waitFor("a new heartbeat", async () => readHeartbeat() > first, {
      timeoutMs: 20_000,
      describeState: readHeartbeat,
    });
  });

  it("exits if the cluster already has a supervisor", async () => {
    const { pid } = await cluster.runtime.supervisor.getStatus();
    const second = spawnSync(
      process.execPath,
      ["dist/supervisor.js", "-f", join(cluster.dir, "vedette.yaml")],
      {
        encoding: "utf8",
      },
    );
    expect(second.status).toBe(0);
    expect(second.stdout).toContain(`already has a supervisor (pid ${pid})`);
    expect((await cluster.runtime.supervisor.getStatus()).pid).toBe(pid);
  });

  it("reapplies the Sentinel periods after a Sentinel restarts", { timeout: 60_000 }, async () => {
    const { "redis-sentinel-1": pid } = await getNodePids();
    await cluster.runtime.control.injectFault("redis-sentinel-1", "kill");
    await waitForRestart("redis-sentinel-1", pid);
    await waitFor(
      "the supervisor to reapply the INFO period",
      async () => {
        const reply = (await cluster
          .call("redis-sentinel-1", "SENTINEL", "DEBUG")
          .catch(() => [])) as string[];
        return reply[reply.indexOf("INFO-PERIOD") + 1] === "500";
      },
      { timeoutMs: 25_000, describeState: () => cluster.call("redis-sentinel-1", "SENTINEL", "DEBUG") },
    );
  });

  it("leaves the nodes running when it is killed, and adopts them after the next up", async () => {
    const writer = new TrackingWriter(cluster).start();
    await writer.waitForWrite();
    const before = await getNodePids();
    const supervisorPid = await killSupervisor();
    await writer.waitForWrite();
    expect(evaluateFindings(cluster.topology, await cluster.observe()).map((each) => each.code)).toContain(
      "SUPERVISOR_DOWN",
    );
    await cluster.up({ supervisor: true });
    expect(await getNodePids()).toEqual(before);
    expect((await cluster.runtime.supervisor.getStatus()).pid).not.toBe(supervisorPid);
    await cluster.runtime.control.injectFault("redis-slave-1", "kill"); // an adopted node, not a child of the supervisor
    await waitForRestart("redis-slave-1", before["redis-slave-1"]);
    await cluster.waitForConvergence();
    await writer.stop();
    expect(await writer.findLostWrites()).toEqual([]);
  });
});

describe("supervisor on a new cluster for each test", () => {
  afterEach(() => cluster.destroy());

  it("waits for the failover of a crashed master, then restarts it as a replica", async () => {
    cluster = await LiveCluster.createAndStart("", { supervisor: true });
    const writer = new TrackingWriter(cluster).start();
    await writer.waitForWrite();
    const before = (await getNodePids())["redis-master"];
    await cluster.runtime.control.injectFault("redis-master", "kill");
    const afterFailover = await cluster.waitForNewMaster("redis-master");
    await waitForRestart("redis-master", before);
    await cluster.waitForConvergence();
    await writer.waitForWrite();
    await writer.stop();
    expect(await cluster.getMaster()).toBe(afterFailover.master?.node);
    await waitForHistoryLine("node-up redis-master");
    expect(await writer.findLostWrites()).toEqual([]);
    const events = readHistoryFile(cluster.runtime.paths.history);
    const restartIndex = events.findIndex(
      (event) =>
        event.kind === "node-up" &&
        event.node === "redis-master" &&
        event.time > 0 &&
        events.some(
          (down) => down.kind === "node-down" && down.node === "redis-master" && down.time < event.time,
        ),
    );
    const failoverIndex = events.findIndex((each) => each.kind === "failover");
    expect(events[failoverIndex]).toMatchObject({ from: "redis-master", to: afterFailover.master?.node });
    expect(await cluster.countMasterChanges(), "one failover").toBe(1);
    expect(restartIndex).toBeGreaterThan(-1);
  });

  it("reports a crash-looping node as an error and still restarts it", async () => {
    cluster = await LiveCluster.createAndStart(
      `${ONE_SENTINEL_YAML}supervisor: { restarts: 2, window: 60s }`,
      {
        supervisor: true,
      },
    );
    for (let n = 0; n < 3; n++) {
      const { "redis-slave-1": pid } = await getNodePids();
      await cluster.runtime.control.injectFault("redis-slave-1", "kill");
      if (n < 2) await waitForRestart("redis-slave-1", pid);
    }
    const findCrashLoopFinding = (snapshot: Snapshot) =>
      evaluateFindings(cluster.topology, snapshot).find((each) => each.code === "NODE_CRASH_LOOP");
    const crashLooping = await cluster.waitFor("the crash loop is reported", (now) =>
      now.nodes.some((each) => each.isInBackoff),
    );
    expect(findCrashLoopFinding(crashLooping)).toMatchObject({ severity: "error", node: "redis-slave-1" });
    expect(findCrashLoopFinding(crashLooping)?.message).toMatch(
      /exited 3 times within 60 s.*; the supervisor (will restart it in \d+s|is restarting it now)/,
    );
    expect(listHistoryLines()).toContain("crash-loop redis-slave-1"); // recorded before it appears in a snapshot
    const recovered = await cluster.waitForConvergence();
    expect(findCrashLoopFinding(recovered)?.message).toContain(
      "redis-slave-1 is running again after a crash loop",
    );
    await restartNode(cluster.ctx, "redis-slave-1"); // a manual restart resets the crash count
    expect(findCrashLoopFinding(await cluster.waitForConvergence())).toBeUndefined();
  });

  it("exits when the cluster's state directory is deleted", async () => {
    cluster = await LiveCluster.createAndStart(ONE_SENTINEL_YAML, { supervisor: true });
    const { pid } = await cluster.runtime.supervisor.getStatus();
    const { bringClusterDown } = await import("../../../src/features/lifecycle/down.ts");
    // Set the desired state of all nodes to stopped. Otherwise the supervisor would first react to the
    // master's exit.
    const all = [...cluster.listDataNodeIds(), ...cluster.listSentinelIds()];
    await cluster.runtime.supervisor.setDesiredState(Object.fromEntries(all.map((node) => [node, false])));
    await cluster.killAll();
    const { rmSync } = await import("node:fs");
    // Retry the deletion: it can fail if the supervisor writes a file at the same moment.
    const tryDeleteStateDir = async () => {
      try {
        rmSync(cluster.topology.stateDir, { recursive: true, force: true });
        return true;
      } catch {
        return null;
      }
    };
    await waitFor("the state directory to be deleted", tryDeleteStateDir, { timeoutMs: 5_000 });
    await waitFor(
      "the supervisor to exit",
      async () => !existsSync(`/proc/${pid}`) || readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z"),
      { timeoutMs: 20_000 },
    );
    expect(existsSync(cluster.topology.stateDir)).toBe(false);
    await bringClusterDown(cluster.ctx, false);
  });

  it("rotates logs without losing lines", async () => {
    cluster = await LiveCluster.createAndStart(`${ONE_SENTINEL_YAML}logs: { maxSize: 1kb, keep: 3 }`, {
      supervisor: true,
    });
    const log = cluster.runtime.paths.log("redis-slave-1");
    await waitFor("the log to be rotated", async () => existsSync(`${log}.1`), { timeoutMs: 20_000 });
    // The first rotation may happen during the server's startup, so the line can be in any file.
    const readAllLogs = async () =>
      (await cluster.runtime.logs.listFiles("redis-slave-1")).map((file) => readFileSync(file)).join("");
    await expect.poll(readAllLogs).toContain("Ready to accept connections");
    await cluster.call("redis-slave-1", "BGREWRITEAOF");
    await waitFor(
      "the node to write to its new log",
      async () => existsSync(log) && readFileSync(log, "utf8").includes("rewriting"),
      { timeoutMs: 10_000, describeState: () => readFileSync(log, "utf8") },
    );
    expect((await cluster.runtime.logs.listFiles("redis-slave-1")).length).toBeGreaterThan(1);
  });
});

describe("cluster started without a supervisor", () => {
  useHealthySharedCluster({ supervisor: false }, (it) => (cluster = it));

  it("reuses pooled connections for observations and reports when one closes", async () => {
    const closedPorts: number[] = [];
    const pool = new ConnectionPool((_, port) => closedPorts.push(port));
    await observeCluster({ ...cluster.ctx, pool });
    for (const { host, port } of [...cluster.topology.redis.nodes, ...cluster.topology.sentinel.nodes]) {
      expect((await pool.get({ host, port, timeoutMs: 1_000 })).reused).toBe(true);
    }
    const [, replica, frozen] = cluster.topology.redis.nodes;
    const getFrozenNodeTimeout = () => pool.getTimeoutMs(frozen?.host ?? "", frozen?.port ?? 0, 1_000);
    await cluster.runtime.control.injectFault("redis-slave-2", "hang");
    await observeCluster({ ...cluster.ctx, pool });
    expect(
      getFrozenNodeTimeout(),
      "the next observation uses a shorter timeout for the frozen node",
    ).toBeLessThan(1_000);
    await cluster.runtime.control.injectFault("redis-slave-2", "continue");
    await waitFor(
      "the resumed node to get the normal timeout",
      async () => getFrozenNodeTimeout() === 1_000,
      { timeoutMs: 5_000, intervalMs: 5, describeState: getFrozenNodeTimeout },
    );
    expect((await observeCluster({ ...cluster.ctx, pool })).nodes[2]?.state).toBe("up");
    await cluster.runtime.control.injectFault("redis-slave-1", "kill");
    await waitFor("the pool to report the closed connection", async () => closedPorts.length > 0, {
      timeoutMs: 5_000,
      intervalMs: 5,
    });
    expect(closedPorts).toEqual([replica?.port]);
    // Poll, because the kernel closes the sockets of a dead process one by one. While the listening socket is
    // still open, a new connection is reset instead of refused.
    await expect
      .poll(async () => (await observeCluster({ ...cluster.ctx, pool })).nodes[1]?.state)
      .toBe("down");
    pool.close();
    expect(closedPorts).toHaveLength(1);
    const [{ host, port }] = cluster.topology.redis.nodes;
    await expect(pool.get({ host, port, timeoutMs: 1_000 })).rejects.toThrow(
      /the connection pool was closed/,
    );
    await cluster.start("redis-slave-1");
  });

  it("identifies the master when most Sentinels miss the first query, as on a busy host", async () => {
    const slowCtx = await freezeForFirstObservation(cluster, "redis-sentinel-2", "redis-sentinel-3");
    expect((await observeCluster(slowCtx)).master?.node).toBe("redis-master");
  });

  it("exits the supervisor with code 2 if the configuration is invalid", () => {
    const file = join(cluster.dir, "invalid.yaml");
    writeFileSync(file, "unknownKey: 1\n");
    const { status, stdout } = spawnSync(process.execPath, ["dist/supervisor.js", "-f", file], {
      encoding: "utf8",
    });
    expect(stdout).toContain("unknownKey");
    expect(status).toBe(2);
  });

  it("keeps a supervisor running after unhandled rejections, and logs each distinct error once", async () => {
    // An unhandled rejection is always a bug in Vedette, so the test has to inject them: two different
    // errors, each many times.
    const injectedScript = `let n = 0; setInterval(() => process.listenerCount("unhandledRejection") > 0 &&
      Promise.reject(new Error(n++ < 20 ? "first rejection" : "second rejection")), 5).unref()`;
    const supervisor = spawn(
      process.execPath,
      [
        `--import=data:text/javascript,${encodeURIComponent(injectedScript)}`,
        "dist/supervisor.js",
        "-f",
        join(cluster.dir, "vedette.yaml"),
      ],
      { stdio: "ignore" },
    );
    try {
      const log = `${cluster.runtime.paths.logs}/supervisor.log`;
      const listLoggedErrors = () =>
        (existsSync(log) ? readFileSync(log, "utf8") : "").match(/(first|second) rejection/g);
      const hasLoggedBothOrExited = async () =>
        listLoggedErrors()?.includes("second rejection") === true || supervisor.exitCode !== null;
      await waitFor("the supervisor to log both errors or exit", hasLoggedBothOrExited, {
        timeoutMs: 20_000,
        describeState: listLoggedErrors,
      });
      expect(supervisor.exitCode).toBeNull();
      expect(listLoggedErrors()).toEqual(["first rejection", "second rejection"]);
    } finally {
      supervisor.kill("SIGTERM");
      // allow-poll: an error in this cleanup would replace a failed assertion
      await pollUntil(async () => supervisor.exitCode !== null, { timeoutMs: 10_000 });
    }
  });

  it("does not mistake an unrelated process that reuses a node's PID for the node", async () => {
    await cluster.kill("redis-slave-1");
    const unrelatedProcess = spawn("sleep", ["120"]);
    try {
      const [, start, boot] = readFileSync(cluster.runtime.paths.pid("redis-slave-2"), "utf8").split(" ");
      writeFileSync(cluster.runtime.paths.pid("redis-slave-1"), `${unrelatedProcess.pid} ${start} ${boot}`);
      expect((await getNodePids())["redis-slave-1"]).toBeNull();
      expect((await cluster.runtime.control.stop("redis-slave-1", "kill", 1_000)).outcome).toBe(
        "already-stopped",
      );
      await cluster.start("redis-slave-1");
      await cluster.waitFor("the replica is in sync again", (now) => now.nodes[1]?.link === "up");
      expect(unrelatedProcess.exitCode).toBeNull();
      expect(unrelatedProcess.signalCode).toBeNull();
    } finally {
      unrelatedProcess.kill("SIGKILL");
    }
  });

  it("restores a synced replica's priority if the helper process of its start script was killed", async () => {
    await cluster.kill("redis-slave-1");
    const setSyncDelay = (seconds: number) =>
      cluster.call("redis-master", "CONFIG", "SET", "repl-diskless-sync-delay", String(seconds));
    await setSyncDelay(300); // postpones the full resync until the helper has been killed
    await cluster.start("redis-slave-1");
    const { "redis-slave-1": pid } = await getNodePids();
    await waitFor(
      "the start script's helper process",
      async () =>
        isRedisServer(pid ?? 0) &&
        findHelperPids("redis-slave-1", pid ?? 0)
          .map(tryKill)
          .includes(true),
      { timeoutMs: 20_000, intervalMs: 20 },
    );
    await setSyncDelay(0);
    const synced = await cluster.waitFor("the replica is in sync", (now) => now.nodes[1]?.link === "up");
    expect(synced.nodes[1]?.priority).toBe(0);
    await cluster.runtime.supervisor.start();
    await cluster.waitFor("the replica is eligible for promotion", (now) => now.nodes[1]?.priority === 100);
  });
});

/**
 * Returns true once the start script with this PID has been replaced by `redis-server`. Before that, other
 * subshells have the same command line as the helper process, and the helper may not exist yet.
 */
function isRedisServer(pid: number): boolean {
  return readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("redis-server");
}

/**
 * Sends SIGKILL to a process. Returns false if it has already exited, as the helper's short-lived children
 * do.
 */
function tryKill(pid: number): boolean {
  try {
    return process.kill(pid, "SIGKILL");
  } catch {
    return false;
  }
}

/** Returns the PIDs of the shell processes that belong to a node's start script, excluding the server. */
function findHelperPids(node: string, serverPid: number): number[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name) && Number(name) !== serverPid)
    .filter((pid) => {
      try {
        return (
          readFileSync(`/proc/${pid}/cmdline`, "utf8").includes(
            join(cluster.topology.stateDir, "redis", node),
          ) && readFileSync(`/proc/${pid}/cmdline`, "utf8").startsWith("sh")
        );
      } catch {
        return false;
      }
    })
    .map(Number);
}
