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
import { until } from "../../src/clock.ts";
import { findings } from "../../src/cluster/findings.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { readHistory } from "../../src/runtimes/history.ts";
import { restartNode, startNode } from "../../src/operations/one-node.ts";
import { look } from "../../src/operations/look.ts";
import { ConnectionPool } from "../../src/redis/pool.ts";
import { silentAtFirst } from "../kit/late-answers.ts";
import { LiveCluster, ONE_SENTINEL } from "../kit/live-cluster.ts";
import { seldom } from "../kit/seldom.ts";
import { sharedWhole } from "../kit/shared-cluster.ts";
import { Writer } from "../kit/writer.ts";

let cluster: LiveCluster;

async function pids(): Promise<Partial<Record<string, number | null>>> {
  return Object.fromEntries((await cluster.runtime.inspect()).map((each) => [each.node, each.pid]));
}

function history(): string[] {
  return readHistory(cluster.runtime.paths.history).map((each) =>
    `${each.kind} ${each.node ?? each.to ?? ""}`.trim(),
  );
}

/** The steward writes down what it saw at its next pass. */
async function toldOf(line: string): Promise<void> {
  const told = async () => history().includes(line);
  expect(await until(told, { deadlineMs: 20_000 }), `${line} in ${history().join("; ")}`).toBe(true);
}

async function back(node: string, before: number | null | undefined): Promise<void> {
  const again = await until(
    async () => {
      const pid = (await pids())[node];
      return pid !== null && pid !== before;
    },
    { deadlineMs: 20_000 },
  );
  expect(again, `${node} came back`).toBe(true);
}

async function killSteward(): Promise<number> {
  const { pid } = await cluster.runtime.steward();
  if (pid === null) throw new Error("no steward runs");
  process.kill(pid, "SIGKILL");
  await until(async () => !(await cluster.runtime.steward()).running, { deadlineMs: 5_000, everyMs: 10 });
  return pid;
}

describe("a steward", () => {
  // One node is killed a dozen times here, and would be one that keeps ending.
  sharedWhole({ steward: true, yaml: "supervise: { window: 2s }\n" }, (it) => (cluster = it));

  it("brings back a replica and a Sentinel, and writes it down", async () => {
    const before = await pids();
    for (const node of ["redis-slave-2", "redis-sentinel-3"]) {
      await cluster.runtime.fault(node, "kill");
      await back(node, before[node]);
    }
    await cluster.settled();
    expect(await cluster.master()).toBe("redis-master");
    for (const node of ["redis-slave-2", "redis-sentinel-3"]) {
      await toldOf(`node-up ${node}`);
      const story = history();
      expect(story.indexOf(`node-down ${node}`)).toBeGreaterThan(-1);
      expect(story.lastIndexOf(`node-up ${node}`)).toBeGreaterThan(story.indexOf(`node-down ${node}`));
    }
  });

  it("tells how a node has ended that it had started itself", async () => {
    const node = "redis-slave-2";
    for (let kills = 0; kills < 2; kills++) {
      const before = (await pids())[node];
      await cluster.runtime.fault(node, "kill");
      await back(node, before);
      await cluster.settled();
    }
    const ends = readHistory(cluster.runtime.paths.history).filter(({ kind }) => kind === "node-down");
    expect(ends.at(-1)).toMatchObject({ node, cause: expect.stringContaining("ended by SIGKILL") });
  });

  it("leaves alone what was stopped on purpose", async () => {
    const { stopNode } = await import("../../src/operations/one-node.ts");
    await stopNode(cluster.ctx, "redis-slave-1", false);
    const { "redis-slave-2": pid } = await pids();
    await cluster.runtime.fault("redis-slave-2", "kill");
    await back("redis-slave-2", pid); // the steward has been round: it saw both
    expect((await pids())["redis-slave-1"]).toBeNull();
    await startNode(cluster.ctx, "redis-slave-1", false);
  });

  it("goes on when it can read again what was closed to it", async () => {
    const { pid } = await cluster.runtime.steward();
    const claims = cluster.runtime.paths.claims("operation");
    const before = (await pids())["redis-slave-2"];
    // As files of another user would be: root may read everything.
    renameSync(claims, `${claims}.away`);
    writeFileSync(claims, "");
    process.kill(before ?? NaN, "SIGKILL");
    await toldOf("node-down redis-slave-2");
    rmSync(claims);
    renameSync(`${claims}.away`, claims);
    await back("redis-slave-2", before);
    expect((await cluster.runtime.steward()).pid).toBe(pid);
  });

  seldom("survives the loss of each of its files, one after the other", async () => {
    const { pid } = await cluster.runtime.steward();
    const { paths } = cluster.runtime;
    const files = [paths.history, paths.positions, paths.wanted, paths.supervision, paths.marker, paths.logs];
    for (const file of files) {
      const before = (await pids())["redis-slave-2"];
      const known = statSync(file, { throwIfNoEntry: false });
      if (known !== undefined) renameSync(file, `${file}.away`);
      // Neither to be read nor to be written.
      if (known?.isDirectory() === true) writeFileSync(file, "");
      else mkdirSync(file);
      process.kill(before ?? NaN, "SIGKILL");
      // Nor can we read it.
      const isBack = async () =>
        ![null, undefined, before].includes((await pids().catch(() => null))?.["redis-slave-2"]);
      await until(isBack, { deadlineMs: 3_000 }); // some of them it can do without
      rmSync(file, { recursive: true });
      if (known !== undefined) renameSync(`${file}.away`, file);
      expect(await until(isBack, { deadlineMs: 20_000 }), `without ${file}`).toBe(true);
      expect((await cluster.runtime.steward()).pid, `without ${file}`).toBe(pid);
      await cluster.settled();
    }
  });

  it("has one steward per cluster", async () => {
    const { pid } = await cluster.runtime.steward();
    const second = spawnSync(process.execPath, ["dist/steward.js", "-f", join(cluster.dir, "vedette.yaml")], {
      encoding: "utf8",
    });
    expect(second.status).toBe(0);
    expect(second.stdout).toContain(`has a steward already (pid ${pid})`);
    expect((await cluster.runtime.steward()).pid).toBe(pid);
  });

  it("sets Sentinel's periods again after its restart", { timeout: 60_000 }, async () => {
    const { "redis-sentinel-1": pid } = await pids();
    await cluster.runtime.fault("redis-sentinel-1", "kill");
    await back("redis-sentinel-1", pid);
    const set = await until(
      async () => {
        const reply = (await cluster
          .call("redis-sentinel-1", "SENTINEL", "DEBUG")
          .catch(() => [])) as string[];
        return reply[reply.indexOf("INFO-PERIOD") + 1] === "500";
      },
      { deadlineMs: 25_000 },
    );
    expect(set).toBe(true);
  });

  it("kill -9 of the steward changes nothing, and the next up adopts what runs", async () => {
    const writer = new Writer(cluster).start();
    await writer.wroteAgain();
    const before = await pids();
    const steward = await killSteward();
    await writer.wroteAgain();
    expect(findings(cluster.topology, await cluster.look()).map((each) => each.code)).toContain(
      "STEWARD_DOWN",
    );
    await cluster.up({ steward: true });
    expect(await pids()).toEqual(before);
    expect((await cluster.runtime.steward()).pid).not.toBe(steward);
    await cluster.runtime.fault("redis-slave-1", "kill"); // adopted, not its child
    await back("redis-slave-1", before["redis-slave-1"]);
    await cluster.settled();
    await writer.stop();
    expect(await writer.lost()).toEqual([]);
  });
});

describe("a steward on a cluster of its own", () => {
  afterEach(() => cluster.destroy());

  it("leaves a crashed master to the Sentinels and then brings it back as a replica", async () => {
    cluster = await LiveCluster.started("", { steward: true });
    const writer = new Writer(cluster).start();
    await writer.wroteAgain();
    const before = (await pids())["redis-master"];
    await cluster.runtime.fault("redis-master", "kill");
    const moved = await cluster.movedFrom("redis-master");
    await back("redis-master", before);
    await cluster.settled();
    await writer.wroteAgain();
    await writer.stop();
    expect(await cluster.master()).toBe(moved.master?.node);
    await toldOf("node-up redis-master");
    expect(await writer.lost()).toEqual([]);
    const told = readHistory(cluster.runtime.paths.history);
    const restarted = told.findIndex(
      (each) =>
        each.kind === "node-up" &&
        each.node === "redis-master" &&
        each.time > 0 &&
        told.some(
          (down) => down.kind === "node-down" && down.node === "redis-master" && down.time < each.time,
        ),
    );
    const failover = told.findIndex((each) => each.kind === "failover");
    expect(told[failover]).toMatchObject({ from: "redis-master", to: moved.master?.node });
    expect(await cluster.moves(), "one failover").toBe(1);
    expect(restarted).toBeGreaterThan(-1);
  });

  it("tells loudly of a node that keeps ending, and brings it back all the same", async () => {
    cluster = await LiveCluster.started(`${ONE_SENTINEL}supervise: { restarts: 2, window: 60s }`, {
      steward: true,
    });
    for (let n = 0; n < 3; n++) {
      const { "redis-slave-1": pid } = await pids();
      await cluster.runtime.fault("redis-slave-1", "kill");
      if (n < 2) await back("redis-slave-1", pid);
    }
    const told = (seen: Snapshot) =>
      findings(cluster.topology, seen).find((each) => each.code === "NODE_GAVE_UP");
    const seen = await cluster.eventually("it is told", (now) => now.nodes.some((each) => each.gaveUp));
    expect(told(seen)).toMatchObject({ severity: "error", node: "redis-slave-1" });
    expect(told(seen)?.message).toMatch(/ended 3 times within 60 s.*; the steward tries again (in \d+s|now)/);
    expect(history()).toContain("gave-up redis-slave-1"); // written down before it shows
    const again = await cluster.settled();
    expect(told(again)?.message).toContain("redis-slave-1 runs again, and did not stay up before");
    await restartNode(cluster.ctx, "redis-slave-1"); // by hand: a new beginning
    expect(told(await cluster.settled())).toBeUndefined();
  });

  it("whose cluster's state was deleted ends by itself", async () => {
    cluster = await LiveCluster.started(ONE_SENTINEL, { steward: true });
    const { pid } = await cluster.runtime.steward();
    const { down } = await import("../../src/operations/down.ts");
    // Not wanted any more, or the steward would first react to the master's death.
    const all = [...cluster.redis(), ...cluster.sentinels()];
    await cluster.runtime.want(Object.fromEntries(all.map((node) => [node, false])));
    await cluster.killAll();
    const { rmSync } = await import("node:fs");
    // A file that the steward writes in this very moment may be in the way of a deletion, which is then tried again.
    const deleted = async () => {
      try {
        rmSync(cluster.topology.stateDir, { recursive: true, force: true });
        return true;
      } catch {
        return null;
      }
    };
    expect(await until(deleted, { deadlineMs: 5_000 })).toBe(true);
    const gone = await until(
      async () => !existsSync(`/proc/${pid}`) || readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z"),
      { deadlineMs: 20_000 },
    );
    expect(gone).toBe(true);
    expect(existsSync(cluster.topology.stateDir)).toBe(false);
    await down(cluster.ctx, false);
  });

  it("rotates logs and loses no line", async () => {
    cluster = await LiveCluster.started(`${ONE_SENTINEL}logs: { maxSize: 1kb, keep: 3 }`, { steward: true });
    const log = cluster.runtime.paths.log("redis-slave-1");
    await until(async () => existsSync(`${log}.1`), { deadlineMs: 20_000 });
    const before = readFileSync(`${log}.1`, "utf8");
    expect(before).toContain("Ready to accept connections");
    await cluster.call("redis-slave-1", "BGREWRITEAOF");
    const written = await until(
      async () => existsSync(log) && readFileSync(log, "utf8").includes("rewriting"),
      { deadlineMs: 10_000 },
    );
    expect(written).toBe(true);
    expect((await cluster.runtime.logFiles("redis-slave-1")).length).toBeGreaterThan(1);
  });
});

describe("without a steward", () => {
  sharedWhole({ steward: false }, (it) => (cluster = it));

  it("looks over connections that it keeps, and hears of their end", async () => {
    const ended: number[] = [];
    const pool = new ConnectionPool((_, port) => ended.push(port));
    await look({ ...cluster.ctx, pool });
    for (const { host, port } of [...cluster.topology.redis.nodes, ...cluster.topology.sentinel.nodes]) {
      expect((await pool.get({ host, port, deadlineMs: 1_000 })).reused).toBe(true);
    }
    const [, replica, frozen] = cluster.topology.redis.nodes;
    const patience = () => pool.patience(frozen?.host ?? "", frozen?.port ?? 0, 1_000);
    await cluster.runtime.fault("redis-slave-2", "hang");
    await look({ ...cluster.ctx, pool });
    expect(patience(), "the next look does not wait for it as long again").toBeLessThan(1_000);
    await cluster.runtime.fault("redis-slave-2", "continue");
    expect(await until(async () => patience() === 1_000, { deadlineMs: 5_000, everyMs: 5 })).toBe(true);
    expect((await look({ ...cluster.ctx, pool })).nodes[2]?.state).toBe("up");
    await cluster.runtime.fault("redis-slave-1", "kill");
    expect(await until(async () => ended.length > 0, { deadlineMs: 5_000, everyMs: 5 })).toBe(true);
    expect(ended).toEqual([replica?.port]);
    // The kernel closes the sockets of a dead process one by one: a connection that its listener still takes is reset, not refused.
    await expect.poll(async () => (await look({ ...cluster.ctx, pool })).nodes[1]?.state).toBe("down");
    pool.close();
    expect(ended).toHaveLength(1);
    const [{ host, port }] = cluster.topology.redis.nodes;
    await expect(pool.get({ host, port, deadlineMs: 1_000 })).rejects.toThrow(/nobody asks any more/);
    await cluster.start("redis-slave-1");
  });

  it("names the master also when most Sentinels are late with their first answer, as on a busy machine", async () => {
    const late = await silentAtFirst(cluster, "redis-sentinel-2", "redis-sentinel-3");
    expect((await look(late)).master?.node).toBe("redis-master");
  });

  it("has one that survives a failure that nobody hears, and tells of it once", async () => {
    // Any such failure is a mistake of ours, so it is brought in from outside: two, each many times.
    const failing = `let n = 0; setInterval(() => process.listenerCount("unhandledRejection") > 0 &&
      Promise.reject(new Error(n++ < 20 ? "first unheard" : "second unheard")), 5).unref()`;
    const steward = spawn(
      process.execPath,
      [
        `--import=data:text/javascript,${encodeURIComponent(failing)}`,
        "dist/steward.js",
        "-f",
        join(cluster.dir, "vedette.yaml"),
      ],
      { stdio: "ignore" },
    );
    try {
      const log = `${cluster.runtime.paths.logs}/steward.log`;
      const told = () => (existsSync(log) ? readFileSync(log, "utf8") : "").match(/(first|second) unheard/g);
      const both = async () => told()?.includes("second unheard") === true || steward.exitCode !== null;
      expect(await until(both, { deadlineMs: 20_000 })).toBe(true);
      expect(steward.exitCode).toBeNull();
      expect(told()).toEqual(["first unheard", "second unheard"]);
    } finally {
      steward.kill("SIGTERM");
      await until(async () => steward.exitCode !== null, { deadlineMs: 10_000 });
    }
  });

  it("never takes a stranger that got a node's pid for the node", async () => {
    await cluster.kill("redis-slave-1");
    const stranger = spawn("sleep", ["120"]);
    try {
      const [, start, boot] = readFileSync(cluster.runtime.paths.pid("redis-slave-2"), "utf8").split(" ");
      writeFileSync(cluster.runtime.paths.pid("redis-slave-1"), `${stranger.pid} ${start} ${boot}`);
      expect((await pids())["redis-slave-1"]).toBeNull();
      expect((await cluster.runtime.stop("redis-slave-1", "kill", 1_000)).how).toBe("already");
      await cluster.start("redis-slave-1");
      await cluster.eventually("it is in sync again", (now) => now.nodes[1]?.link === "up");
      expect(stranger.exitCode).toBeNull();
      expect(stranger.signalCode).toBeNull();
    } finally {
      stranger.kill("SIGKILL");
    }
  });

  it("gives a synced replica its priority back when the helper of its start died", async () => {
    await cluster.kill("redis-slave-1");
    const copyAfter = (seconds: number) =>
      cluster.call("redis-master", "CONFIG", "SET", "repl-diskless-sync-delay", String(seconds));
    await copyAfter(300); // no copy while its helper lives, however long the kill takes
    await cluster.start("redis-slave-1");
    const { "redis-slave-1": pid } = await pids();
    const killed = await until(
      async () =>
        isServer(pid ?? 0) &&
        helpersOf("redis-slave-1", pid ?? 0)
          .map(wasKilled)
          .includes(true),
      { deadlineMs: 20_000, everyMs: 20 },
    );
    expect(killed).toBe(true);
    await copyAfter(0);
    const synced = await cluster.eventually("it is in sync", (now) => now.nodes[1]?.link === "up");
    expect(synced.nodes[1]?.priority).toBe(0);
    await cluster.runtime.startSteward();
    await cluster.eventually("it may be promoted", (now) => now.nodes[1]?.priority === 100);
  });
});

/**
 * Its start script has become the server. Until then other subshells than the helper bear its name, and the helper may
 * not be there yet.
 */
function isServer(pid: number): boolean {
  return readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("redis-server");
}

/** False where it ended by itself between the two looks, as its short-lived children do. */
function wasKilled(pid: number): boolean {
  try {
    return process.kill(pid, "SIGKILL");
  } catch {
    return false;
  }
}

/** The processes of a node's start script that are not the server itself. */
function helpersOf(node: string, server: number): number[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name) && Number(name) !== server)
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
