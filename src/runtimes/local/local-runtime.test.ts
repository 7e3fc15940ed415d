import { NO_SECRETS } from "../secrets.ts";
import { chmodSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { spawn } from "node:child_process";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, describe, expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { until, type Clock } from "../../clock.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import type { Topology } from "../../topology/model.ts";
import { claim, isClaim } from "../state/claims.ts";
import { identify } from "../state/identity.ts";
import type { Lease } from "../cluster-store.ts";
import { LocalRuntime } from "./local-runtime.ts";

// Real processes, stubs in the place of Redis: no Sentinel answers, so a data node waits to start.

const SENTINEL = "redis-sentinel-1";
const NODE = "redis-slave-1";
const FIRST = { master: { host: "127.0.0.1", port: 6379 }, epoch: 0 };
const path = process.env["PATH"];

let dir: string;
let topology: Topology;
let runtime: LocalRuntime;

beforeEach(() => {
  dir = join(mkdtempSync(join(tmpdir(), "vedette-runtime-")), `it's "here"`);
  mkdirSync(join(dir, "bin"), { recursive: true });
  stub("redis-cli", "exit 1");
  stub("redis-server", `echo "$@" >>'${dir.replaceAll("'", `'\\''`)}/starts'; exec sleep 60`);
  process.env["PATH"] = `${join(dir, "bin")}:${path}`;
  topology = { ...seedCluster().topology, stateDir: join(dir, "state") };
  topology.redis.nodes.forEach((node) => (node.dataDir = join(dir, "data", node.id)));
  runtime = new LocalRuntime(topology, NO_SECRETS);
});

afterEach(async () => {
  for (const { node } of await runtime.inspect()) await runtime.stop(node, "kill", 5_000);
  process.env["PATH"] = path;
  rmSync(join(dir, ".."), { recursive: true, force: true });
});

function stub(name: string, text: string): void {
  writeFileSync(join(dir, "bin", name), `#!/bin/sh\n${text}\n`);
  chmodSync(join(dir, "bin", name), 0o755);
}

async function start(node: string, options: { force?: boolean } = {}) {
  await runtime.prepare(node, FIRST);
  return runtime.start(node, options);
}

async function state(node: string): Promise<string | undefined> {
  return (await runtime.inspect()).find((each) => each.node === node)?.state;
}

const becomes = (node: string, wanted: string) =>
  until(async () => (await state(node)) === wanted, { deadlineMs: 10_000, everyMs: 10 });

const starts = (): number =>
  existsSync(join(dir, "starts")) ? readFileSync(join(dir, "starts"), "utf8").trim().split("\n").length : 0;

describe("start", () => {
  it("starts a process once", async () => {
    const first = await start(SENTINEL);
    expect(first.already).toBe(false);
    expect(await start(SENTINEL)).toEqual({ pid: first.pid, already: true });
    expect(await state(SENTINEL)).toBe("running");
  });

  it("says what to install when Redis is missing, and starts nothing", async () => {
    process.env["PATH"] = "/nowhere";
    await expect(runtime.prepare(SENTINEL, FIRST)).rejects.toThrow(
      "looking for redis-server: it is not on PATH",
    );
  });

  it("says what the server said when it ends at once", async () => {
    writeFileSync(join(dir, "bin", "redis-server"), "#!/bin/sh\necho 'bad directive' >&2; exit 3\n");
    await runtime.prepare(SENTINEL, FIRST);
    // It may have claimed its pid file before it ended.
    const outcome = await runtime.start(SENTINEL).then(
      () => "",
      (error: unknown) => String(error),
    );
    if (outcome !== "") expect(outcome).toContain("exit code 3");
    await becomes(SENTINEL, "stopped");
    await until(async () => runtime.endingOf(SENTINEL, null) !== null, { deadlineMs: 5_000 });
    expect(runtime.endingOf(SENTINEL, null)).toBe("exit code 3");
    expect(runtime.logTail(SENTINEL)).toContain("bad directive");
  });
});

describe("a node that is forced to be master", () => {
  it("starts without any Sentinel, and the order is used up", async () => {
    await start(NODE, { force: true });
    expect(await until(async () => starts() === 1, { deadlineMs: 10_000 })).toBe(true);
    expect(existsSync(runtime.paths.force(NODE))).toBe(false);
  });

  it("may be waiting already", async () => {
    await start(NODE);
    await becomes(NODE, "waiting");
    expect(await start(NODE, { force: true })).toMatchObject({ already: true });
    expect(await until(async () => starts() === 1, { deadlineMs: 10_000 })).toBe(true);
  });

  it("is not forced at a later start, when it ran already as it was told", async () => {
    await start(NODE, { force: true });
    await until(async () => starts() === 1, { deadlineMs: 10_000 });
    expect(await start(NODE, { force: true })).toMatchObject({ already: true });
    expect(existsSync(runtime.paths.force(NODE))).toBe(false);
    await runtime.stop(NODE, "kill", 5_000);
    await start(NODE);
    await becomes(NODE, "waiting");
    expect(await state(NODE)).toBe("waiting");
    expect(starts()).toBe(1);
  });

  it("is not forced by an order that an earlier start left behind", async () => {
    await runtime.prepare(NODE, FIRST);
    writeFileSync(runtime.paths.force(NODE), "");
    await runtime.start(NODE);
    await becomes(NODE, "waiting");
    expect(starts()).toBe(0);
  });
});

describe("stop", () => {
  it("ends a process politely, and one that does not listen by force", async () => {
    await start(SENTINEL);
    expect(await runtime.stop(SENTINEL, "graceful", 5_000)).toMatchObject({ how: "graceful" });
    expect(await runtime.stop(SENTINEL, "graceful", 5_000)).toEqual({
      node: SENTINEL,
      how: "already",
      ms: 0,
    });
    stub(
      "redis-server",
      `trap '' TERM; touch '${dir.replaceAll("'", `'\\''`)}/deaf'; while :; do sleep 1; done`,
    );
    await start(SENTINEL);
    await until(async () => existsSync(join(dir, "deaf")), { deadlineMs: 5_000 });
    expect(await runtime.stop(SENTINEL, "graceful", 300)).toMatchObject({ how: "killed" });
    expect(await state(SENTINEL)).toBe("stopped");
  });

  it("ends a process that hangs", async () => {
    await start(SENTINEL);
    await runtime.fault(SENTINEL, "hang");
    expect(await runtime.stop(SENTINEL, "graceful", 5_000)).toMatchObject({ how: "graceful" });
  });

  it("does not kill a node that has not saved what it holds", async () => {
    const node = topology.redis.nodes.find(({ id }) => id === NODE)!;
    node.appendOnly = false;
    stub(
      "redis-server",
      `trap '' TERM; touch '${dir.replaceAll("'", `'\\''`)}/deaf'; while :; do sleep 1; done`,
    );
    await start(NODE, { force: true });
    await until(async () => existsSync(join(dir, "deaf")), { deadlineMs: 5_000 });
    await expect(runtime.stop(NODE, "graceful", 300)).rejects.toThrow(
      /killing it would lose what it has not saved/,
    );
    expect(await state(NODE)).toBe("running");
  });

  it("notes a clean stop of a server, not of a node that only waited to become one", async () => {
    const note = join(runtime.paths.redis(NODE), "clean-stop");
    await start(NODE);
    await becomes(NODE, "waiting");
    await runtime.stop(NODE, "graceful", 5_000);
    expect(existsSync(note)).toBe(false);
    await start(NODE, { force: true });
    await until(async () => starts() === 1, { deadlineMs: 10_000 });
    await runtime.stop(NODE, "graceful", 5_000);
    expect(existsSync(note)).toBe(true);
  });

  it("has no process to send a fault to", async () => {
    await expect(runtime.fault(SENTINEL, "kill")).rejects.toThrow(/it has no process/);
  });
});

describe("the lease", () => {
  it("is one at a time, and its refusal names the holder", async () => {
    const clock = { now: () => 1, monotonic: () => (ticks += 1_000), sleep: async () => {} };
    let ticks = 0;
    runtime = new LocalRuntime(topology, NO_SECRETS, clock);
    const lease = await runtime.lease("up", "change");
    await expect(runtime.lease("down", "stop")).rejects.toThrow(
      `\`up\` (pid ${process.pid}) is at work on cluster mymaster`,
    );
    expect(await runtime.store.operation()).toMatchObject({ name: "up", token: lease.token });
    await lease.release();
    expect(await runtime.store.operation()).toBeNull();
    const next = await runtime.lease("down", "stop");
    expect(next.token).toBe(lease.token + 1);
    await next.release();
  });

  it("is waited for while the steward repairs, and whoever waits is told of it once", async () => {
    const end = heldElsewhere("restart of redis-slave-2", "steward");
    const told: string[] = [];
    const time = waiting((ms) => ms > 20_000 && end());
    const lease = await runtime.lease("up", "change", {
      onWait: (holder) => told.push(`${holder} after ${time.now()} ms`),
    });
    expect(told).toEqual(["the steward, which is at work: restart of redis-slave-2 after 1000 ms"]);
    await lease.release();
  });

  it("is waited for while an `up` changes the way in, for that may be the stand-in of one that was killed", async () => {
    const end = heldElsewhere("up", "command", "new-way");
    waiting((ms) => ms > 20_000 && end());
    await expect(runtime.lease("restart of redis-slave-2", "repair")).rejects.toThrow("`up` (pid");
    await (await runtime.lease("down", "stop")).release();
  });

  it("is refused where the steward never ends", async () => {
    const end = heldElsewhere("restart of redis-slave-2", "steward");
    waiting();
    await expect(runtime.lease("up", "change")).rejects.toThrow("`restart of redis-slave-2` (pid");
    end();
  });

  it("is refused after a moment where another command has it", async () => {
    const end = heldElsewhere("switchover", "command");
    const time = waiting();
    await expect(runtime.lease("up", "change")).rejects.toThrow("`switchover` (pid");
    expect(time.now()).toBeLessThan(10_000);
    end();
  });

  it("is not waited for any longer once whoever waits is interrupted", async () => {
    const end = heldElsewhere("restart of redis-slave-2", "steward");
    const interrupt = new AbortController();
    const time = waiting((ms) => ms > 5_000 && interrupt.abort(new Error("interrupted")));
    await expect(runtime.lease("switchover", "move-master", { signal: interrupt.signal })).rejects.toThrow(
      "interrupted",
    );
    expect(time.now()).toBeLessThan(6_000);
    end();
  });

  it("keeps the steward waiting for its own other work no longer than for anybody's", async () => {
    const time = waiting();
    const steward = claim(runtime.paths.claims("steward"), "steward", 0);
    const work = await runtime.lease("failover of redis-master", "repair");
    await expect(runtime.lease("restart of redis-slave-2", "repair")).rejects.toThrow(
      "`failover of redis-master`",
    );
    expect(time.now()).toBeLessThan(10_000);
    await work.release();
    if (isClaim(steward)) steward.release();
  });

  it("leaves repairs to others while its holder only waits, and is theirs no longer than that", async () => {
    const repairing: Lease[] = [];
    let over = false;
    waiting(() => over && void repairing.pop()?.release());
    const lease = await runtime.lease("up", "change");
    const repair = () => runtime.lease("restart of redis-slave-2", "repair");
    await expect(repair()).rejects.toThrow("`up`");
    await lease.waiting(async () => {
      expect(await runtime.store.operation()).toMatchObject({ name: "up", waits: true });
      await expect(runtime.lease("down", "stop")).rejects.toThrow("`up`");
      repairing.push(await repair());
      expect(await runtime.store.operation()).toMatchObject({
        name: "restart of redis-slave-2",
        waits: false,
      });
      await expect(repair()).rejects.toThrow("`restart of redis-slave-2`");
      over = true;
    });
    expect(repairing, "went on while somebody still repaired").toEqual([]);
    expect(await runtime.store.operation()).toMatchObject({ name: "up", waits: false });
    await expect(repair()).rejects.toThrow("`up`");
    await lease.release();
  });

  /** Time that passes only while somebody waits for the lease. */
  function waiting(onTick: (ms: number) => void = () => {}): Clock {
    let ms = 0;
    const clock = { now: () => ms, monotonic: () => ms, sleep: async (by: number) => onTick((ms += by)) };
    runtime = new LocalRuntime(topology, NO_SECRETS, clock);
    return clock;
  }

  /** Another process that has the lease, be it the steward; gives what releases the lease. */
  function heldElsewhere(operation: string, by: "steward" | "command", kind?: OperationKind): () => void {
    const holder = spawn("sleep", ["60"]);
    const identity = { ...identify(holder.pid ?? 0), since: 0, released: false };
    for (const [dir, name] of [
      [runtime.paths.claims(by === "steward" ? "steward" : "backup"), by],
      [runtime.paths.claims("operation"), operation],
    ] as const) {
      mkdirSync(dir, { recursive: true });
      writeFileSync(join(dir, "00000001.json"), JSON.stringify({ token: 1, name, kind, ...identity }));
    }
    return () => {
      rmSync(join(runtime.paths.claims("operation"), "00000001.json"), { force: true });
      holder.kill();
    };
  }
});

describe("notes for whoever comes next", () => {
  it("are merged, not replaced", async () => {
    await runtime.want({ [NODE]: true });
    await runtime.want({ [SENTINEL]: true });
    await runtime.want({ [NODE]: false });
    const wanted = Object.fromEntries((await runtime.inspect()).map((each) => [each.node, each.wanted]));
    expect(wanted).toMatchObject({ [NODE]: false, [SENTINEL]: true, "redis-master": false });
  });

  it("hold a node back in one line, in whole seconds, rounded up", async () => {
    await runtime.hold(NODE, 1_001, "a\nreason");
    expect(readFileSync(runtime.paths.hold(NODE), "utf8")).toBe("2 a reason\n");
    await runtime.releaseHold(NODE);
    expect(existsSync(runtime.paths.hold(NODE))).toBe(false);
  });
});

describe("the state directory", () => {
  it("is taken to other addresses while nothing runs, and by nobody while a node does", async () => {
    await runtime.claimState();
    for (const id of ["redis-master", NODE, SENTINEL]) await runtime.prepare(id, FIRST);
    topology.redis.nodes[0].port = 7000;
    const moved = new LocalRuntime(topology, NO_SECRETS);
    await moved.start(SENTINEL);
    await expect(moved.lease("up", "change")).rejects.toThrow(/redis-master \d+ → 7000/);
    await moved.stop(SENTINEL, "kill", 5_000);
    const follows = async () => (await moved.records()).redis[1]?.follows;
    expect(await follows()).toEqual({ host: "127.0.0.1", port: 7000 });
    await moved.claimState();
    expect(await moved.addressDrift()).toBeNull();
    expect(await follows()).toEqual({ host: "127.0.0.1", port: 7000 });
  });

  it("and data kept elsewhere are what a cluster leaves, each once", async () => {
    expect(await runtime.ownedResources()).toEqual([]);
    await runtime.prepare(NODE, FIRST);
    const names = async () => (await runtime.ownedResources()).map(({ name }) => name);
    expect(await names()).toEqual([topology.stateDir, join(dir, "data", NODE)]);
    topology.redis.nodes.forEach((node) => (node.dataDir = join(topology.stateDir, "redis", node.id)));
    expect(await names()).toEqual([topology.stateDir]);
  });
});
