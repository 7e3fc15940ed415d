import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { Redis } from "ioredis";
import { afterEach, describe, expect, it } from "vitest";
import { systemClock, until, type Clock } from "../../src/clock.ts";
import { findings } from "../../src/cluster/findings.ts";
import { readHistory } from "../../src/runtimes/history.ts";
import { SWITCHOVER } from "../../src/operations/actions/switchover/switchover-record.ts";
import { switchover } from "../../src/operations/switchover.ts";
import { clientOptions } from "../../src/redis/connector/sentinel-connector.ts";
import type { NodeId } from "../../src/topology/model.ts";
import { vedetteInline } from "../kit/cli.ts";
import { LiveCluster, ONE_SENTINEL, OPEN_DOORS } from "../kit/live-cluster.ts";
import { Prober } from "../kit/prober.ts";
import { seldom } from "../kit/seldom.ts";
import { Writer } from "../kit/writer.ts";

let cluster: LiveCluster;
const writers: Writer[] = [];
afterEach(async () => {
  await Promise.all(writers.splice(0).map((writer) => writer.stop()));
  await cluster.destroy();
});

const never = new AbortController().signal;

/** Quick hellos, so that a move is old enough for the next one after a second. */
const QUICK =
  "sentinel: { port: SENTINELS, downAfter: 5s, failoverTimeout: 5s, periods: { info: 500ms, publish: 300ms } }\n";

async function started(options: { steward?: boolean } = {}): Promise<void> {
  cluster = await LiveCluster.started(QUICK, options);
}

async function writing(count: number, round = ""): Promise<Writer[]> {
  const begun = Array.from({ length: count }, (_, i) => new Writer(cluster, `${round}w${i}:`).start());
  writers.push(...begun);
  await Promise.all(begun.map((writer) => writer.wroteAgain()));
  return begun;
}

async function setting(node: NodeId, name: string): Promise<string> {
  return String(((await cluster.call(node, "CONFIG", "GET", name)) as string[])[1]);
}

/** Settings in force, and those that a restart would find. */
async function settings(): Promise<Record<string, unknown>> {
  const all = await Promise.all(
    cluster.redis().map(async (node) => {
      const conf = readFileSync(join(cluster.runtime.paths.redis(node), "redis.conf"), "utf8");
      const onDisk = (name: string) => new RegExp(`^${name} (\\S+)`, "m").exec(conf)?.[1] ?? "default";
      return [
        node,
        {
          priority: await setting(node, "replica-priority"),
          minReplicas: await setting(node, "min-replicas-to-write"),
          onDisk: [onDisk("replica-priority"), onDisk("min-replicas-to-write")],
        },
      ] as const;
    }),
  );
  return Object.fromEntries(all);
}

/** Writes without a break, on the new master as soon as it is one. Returns what it was refused. */
async function hurried(key: string, end: AbortSignal): Promise<string[]> {
  const sentinels = cluster.topology.sentinel.nodes.map(({ host, port }) => ({ host, port }));
  const client = new Redis(
    clientOptions({ sentinels, name: cluster.topology.name }, cluster.ctx.accessOf("application")),
  );
  client.on("error", () => {}); // a connection that ends is no refusal
  const refusals: string[] = [];
  while (!end.aborted) await client.set(key, "1").catch((error: Error) => refusals.push(error.message));
  client.disconnect();
  return refusals;
}

/** The move is old enough for the next one. */
async function calm(): Promise<void> {
  await cluster.settled();
  const last = readHistory(cluster.runtime.paths.history).findLast(
    ({ kind }) => kind === "switchover" || kind === "failover",
  );
  const calmAt = (last?.time ?? 0) + 4 * cluster.topology.sentinel.periods.publish;
  await until(async () => Date.now() > calmAt, { deadlineMs: 20_000 });
}

describe("a switchover", () => {
  it("moves the master round the cluster under four writers, and loses no acknowledged write", async () => {
    await started();
    const before = await settings();
    const busy = await writing(4);
    for (const to of ["redis-slave-1", "redis-slave-2", "redis-master"]) {
      await calm();
      const from = await cluster.master();
      const prober = new Prober(cluster).start();
      const result = await switchover(cluster.ctx, { to, reason: "practice" }, never);
      await Promise.all(busy.map((writer) => writer.wroteAgain()));
      await prober.stop();
      expect(result).toMatchObject({ from, to, promoted: to, lost: 0, reason: "practice" });
      expect(result.epoch).toBe((result.epochBefore ?? 0) + 1);
      expect(await cluster.master()).toBe(to);
      expect(prober.secondMasters()).toEqual([]);
      const event = readHistory(cluster.runtime.paths.history).findLast(({ kind }) => kind === "switchover");
      expect(event).toMatchObject({ from, to, epoch: result.epoch, by: "vedette switchover" });
      expect(event?.cause).toContain("practice");
    }
    await Promise.all(busy.map((writer) => writer.stop()));
    for (const writer of busy) expect(await writer.lost(true)).toEqual([]);
    await cluster.settled();
    expect(await cluster.moves()).toBe(3);
    expect(await settings()).toEqual({ ...before });
  });

  it("without a wish takes a fit replica; one event for one move, also where a steward watches", async () => {
    await started({ steward: true });
    const from = await cluster.master();
    const result = await switchover(cluster.ctx, { to: null, reason: null }, never);
    expect(result.promoted).not.toBe(from);
    await cluster.settled();
    const seen = async () => (await cluster.runtime.records()).positions?.master === result.promoted;
    expect(await until(seen, { deadlineMs: 15_000 })).not.toBeNull();
    const moves = readHistory(cluster.runtime.paths.history).filter(({ kind }) =>
      ["failover", "switchover"].includes(kind),
    );
    expect(moves).toHaveLength(1);
    // As if the master had moved this moment.
    const { promoted } = result;
    const event = { kind: "switchover", from, to: promoted, cause: "practice", by: "vedette" } as const;
    await cluster.runtime.store.tell({ time: Date.now(), ...event });
    const again = await vedetteInline(cluster.dir, "switchover", "--yes");
    expect(again, again.err).toMatchObject({
      code: 0,
      err: expect.stringContaining("the master was moved just now"),
    });
  });

  it("refuses no write for want of replicas: for a program that copies the master, or a new one whom none follows yet", async () => {
    cluster = await LiveCluster.started(`${QUICK}durability: fenced\n${OPEN_DOORS}`, { steward: true });
    const from = await cluster.master();
    const port = cluster.topology.redis.nodes.find(({ id }) => id === from)?.port;
    const copier = spawn("redis-cli", ["-p", `${port}`, "--replica"], { stdio: "ignore" });
    const gone = new Promise((resolve) => copier.once("exit", resolve));
    await cluster.call(from, "CONFIG", "SET", "min-replicas-max-lag", "2");
    // Until then the master takes it for a replica like any other, and so must we.
    const silent = async () =>
      /port=0,state=online,offset=0,lag=([3-9]|\d\d)/.test(
        String(await cluster.call(from, "INFO", "replication")),
      );
    expect(await until(silent, { deadlineMs: 15_000 })).toBe(true);
    await cluster.eventually("the Sentinels have seen it", ({ sentinels }) =>
      sentinels.every(({ replicas }) => replicas.some((each) => each.port === 0)),
    );
    const ending = new AbortController();
    const clients = Array.from({ length: 5 }, (_, i) => hurried(`c:${i}`, ending.signal));
    const { lost, promoted } = await switchover(cluster.ctx, { to: null, reason: null }, never);
    expect(lost).toBe(0);
    ending.abort();
    expect(await Promise.all(clients)).toEqual(clients.map(() => []));
    expect(await setting(promoted, "min-replicas-to-write")).toBe("1");
    copier.kill();
    await gone;
    await cluster.settled();
    const found = findings(cluster.topology, await cluster.look());
    expect(found.filter(({ severity }) => severity !== "info")).toEqual([]);
    expect(found).toContainEqual(expect.objectContaining({ code: "FOREIGN_REPLICA", severity: "info" }));
  });

  it("is refused with the reason, and touches nothing", async () => {
    await started();
    const refused = (to: NodeId | null, expectation?: { master: NodeId; epoch: number }) =>
      switchover(cluster.ctx, { to, reason: null, ...(expectation && { expect: expectation }) }, never).then(
        () => "done",
        (error: Error) => error.message,
      );
    const before = await settings();
    expect(await refused("redis-master")).toContain("redis-master is the master already");
    expect(await refused("redis-slave-9")).toContain("no node called redis-slave-9");
    expect(await refused("redis-sentinel-1")).toContain("is a Sentinel");
    expect(await refused(null, { master: "redis-slave-1", epoch: 0 })).toContain(
      "by now; nothing was touched",
    );
    await cluster.kill("redis-slave-2");
    expect(await refused("redis-slave-2")).toContain("redis-slave-2 is down");
    await cluster.call("redis-slave-1", "CONFIG", "SET", "replica-priority", "0");
    expect(await refused("redis-slave-1")).toContain("may not be promoted");
    await cluster.call("redis-slave-1", "CONFIG", "SET", "replica-priority", "100");
    await cluster.start("redis-slave-2");
    await cluster.settled();
    expect(await settings()).toEqual(before);
    await cluster.kill("redis-sentinel-1", "redis-sentinel-2");
    expect(await refused("redis-slave-1")).toMatch(/no majority|Sentinels answer/);
    expect(await cluster.runtime.store.read(SWITCHOVER)).toBeNull();
  });
});

describe("a switchover that fails", () => {
  it("because the candidate does not catch up gives everything back", async () => {
    await started();
    const before = await settings();
    const [writer] = await writing(1);
    // Frozen in the last moment: every look before has found it well.
    let hung = false;
    const runtime = Object.assign(Object.create(cluster.runtime) as typeof cluster.runtime, {
      hold: async (...args: Parameters<typeof cluster.runtime.hold>) => {
        await cluster.runtime.hold(...args);
        await cluster.runtime.fault("redis-slave-1", "hang");
        hung = true;
      },
    });
    const failing = switchover({ ...cluster.ctx, runtime }, { to: "redis-slave-1", reason: null }, never);
    // Its own settings come back only once it answers; the writers need not wait for that.
    const failed = expect(failing).rejects.toThrow(/redis-slave-1/);
    expect(await until(async () => hung, { deadlineMs: 20_000 })).not.toBeNull();
    // Writes are paused once the fence stands, and come again when it is taken back.
    const raised = async () =>
      (await cluster.runtime.store.read(SWITCHOVER))?.changed.some(
        ({ name }) => name === "min-replicas-to-write",
      );
    expect(await until(raised, { deadlineMs: 20_000, everyMs: 5 })).toBe(true);
    const lowered = async () => (await setting("redis-master", "min-replicas-to-write")) === "0";
    expect(await until(lowered, { deadlineMs: 30_000 })).toBe(true);
    await writer?.wroteAgain();
    await cluster.runtime.fault("redis-slave-1", "continue");
    await failed;
    await cluster.settled();
    expect((await cluster.runtime.store.read(SWITCHOVER))?.state).toBe("undone");
    expect(await cluster.master()).toBe("redis-master");
    expect((await cluster.look()).epoch).toBe(0);
    expect(await settings()).toEqual(before);
    await writer?.stop();
    expect(await writer?.lost(true)).toEqual([]);
  });

  it("because its disk is slower than the pause of writes asks nobody for a failover", async () => {
    cluster = await LiveCluster.started(ONE_SENTINEL);
    const [writer] = await writing(1);
    const { store } = cluster.runtime;
    let wasSlow = false;
    const write: typeof store.write = async (note, value, options) => {
      await store.write(note, value, options);
      if (wasSlow || !(await store.read(SWITCHOVER))?.asked) return;
      wasSlow = true;
      await writer?.wroteAgain();
    };
    const slow = { value: Object.create(store, { write: { value: write } }) };
    const ctx = { ...cluster.ctx, runtime: Object.create(cluster.runtime, { store: slow }) };
    await expect(switchover(ctx, { to: "redis-slave-1", reason: null }, never)).rejects.toThrow(
      "too little is left",
    );
    expect(await cluster.settled()).toMatchObject({ master: { node: "redis-master" }, epoch: 0 });
    expect((await store.read(SWITCHOVER))?.state).toBe("undone");
    expect(cluster.notes.join("\n")).not.toContain("refuses writes");
    await writer?.wroteAgain();
  });

  it("because it was frozen past the pause of writes, right before its request, asks nobody either", async () => {
    cluster = await LiveCluster.started(ONE_SENTINEL);
    let frozenMs = 0;
    const clock: Clock = {
      ...systemClock,
      monotonic: () => systemClock.monotonic() + frozenMs,
      // The wait for the moment of the fence is the only one here that is ended from outside.
      sleep: (ms, signal) => {
        if (signal !== undefined && signal !== never) frozenMs = 60_000;
        return systemClock.sleep(ms, signal);
      },
    };
    const doing = switchover({ ...cluster.ctx, clock }, { to: "redis-slave-1", reason: null }, never);
    await expect(doing).rejects.toThrow("too little is left");
    expect(await cluster.settled()).toMatchObject({ master: { node: "redis-master" }, epoch: 0 });
  });

  it("because it was interrupted in time gives everything back", async () => {
    await started();
    const before = await settings();
    const end = new AbortController();
    const doing = switchover(cluster.ctx, { to: "redis-slave-1", reason: null }, end.signal);
    const ended = expect(doing).rejects.toThrow(/enough; everything is as it was before/);
    await until(async () => ((await cluster.runtime.store.read(SWITCHOVER))?.changed.length ?? 0) > 0, {
      deadlineMs: 10_000,
      everyMs: 1,
    });
    end.abort(new Error("enough"));
    await ended;
    await cluster.settled();
    expect(await cluster.master()).toBe("redis-master");
    expect(await settings()).toEqual(before);
  });
});

describe("kill -9 of the command", () => {
  /** Kills the command as soon as its record says so, and heals with the next one. */
  async function killedWhen(ready: () => Promise<boolean>, heal: () => Promise<unknown>): Promise<void> {
    const before = await settings();
    const busy = await writing(2, `${Math.random()}`.slice(2, 6));
    const from = await cluster.master();
    const to = from === "redis-slave-1" ? "redis-slave-2" : "redis-slave-1";
    const args = [
      "dist/vedette.js",
      "-f",
      join(cluster.dir, "vedette.yaml"),
      "switchover",
      "--yes",
      "--to",
      to,
    ];
    const command = spawn(process.execPath, args, { stdio: "ignore" });
    const exited = new Promise((resolve) => command.once("exit", resolve));
    expect(await until(ready, { deadlineMs: 20_000, everyMs: 1 })).not.toBeNull();
    command.kill("SIGKILL");
    await exited;
    await Promise.all(busy.map((writer) => writer.wroteAgain()));
    await heal();
    await cluster.settled();
    const named = await cluster.master();
    expect([from, to]).toContain(named);
    expect((await cluster.runtime.store.read(SWITCHOVER))?.state).not.toBe("running");
    expect(await settings()).toEqual(before);
    await Promise.all(busy.map((writer) => writer.stop()));
    for (const writer of busy) expect(await writer.lost(true)).toEqual([]);
  }
  const record = () => cluster.runtime.store.read(SWITCHOVER);
  const preferring = async () =>
    (await record())?.state === "running" && ((await record())?.changed.length ?? 0) > 0;
  const fenced = async () =>
    (await record())?.changed.some(({ name }) => name === "min-replicas-to-write") === true;
  const asked = async () => (await record())?.asked !== null && (await record())?.state === "running";
  const moved = async () => (await record())?.moved !== null && (await record())?.state === "running";

  async function endedByNext(...moments: (() => Promise<boolean>)[]): Promise<void> {
    await started();
    for (const ready of moments) {
      await calm();
      await killedWhen(ready, () => cluster.up());
    }
  }

  async function endedBySteward(ready: () => Promise<boolean>): Promise<void> {
    await started({ steward: true });
    await calm();
    await killedWhen(ready, async () =>
      until(async () => (await record())?.state !== "running", { deadlineMs: 30_000 }),
    );
  }

  // The choice of steps to undo and to finish is made by a pure function, for each moment: conclude-switchover.test.ts.
  it("before and after the master has moved: the next command ends it", () => endedByNext(fenced, moved));
  it("after the Sentinel was asked: a steward ends it by itself", () => endedBySteward(asked));
  seldom("while the Sentinels are being convinced or asked: the next command ends it", () =>
    endedByNext(preferring, asked),
  );
  seldom("before the Sentinel was asked: a steward ends it by itself", () => endedBySteward(preferring));
});
