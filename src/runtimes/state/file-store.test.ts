import {
  appendFileSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmSync,
  statSync,
  mkdirSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { spawn } from "node:child_process";
import { text } from "node:stream/consumers";
import { afterEach, expect, it, describe } from "vitest";
import * as z from "zod";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { systemClock, type Clock } from "../../clock.ts";
import type { Note, Lease } from "../cluster-store.ts";
import { claim, isClaim } from "./claims.ts";
import { FileStore } from "./file-store.ts";
import { statePaths } from "./paths.ts";
import { NO_SECRETS } from "../secrets.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import { identify } from "./identity.ts";
import { LocalRuntime } from "../local/local-runtime.ts";

const COUNTS: Note<Record<string, number>> = { name: "counts", shape: z.record(z.string(), z.number()) };
const stateDir = mkdtempSync(join(tmpdir(), "vedette-store-"));
afterEach(() => rmSync(stateDir, { recursive: true, force: true }));

it("changes a note after whoever is changing it, and loses nothing of what he has written", async () => {
  const topology = { ...seedCluster().topology, stateDir };
  const paths = statePaths(topology);
  const store = new FileStore(topology, paths, systemClock);
  const other = claim(paths.claims("notes"), COUNTS.name, 0);
  const changed = store.change(COUNTS, (before) => ({ ...before, ours: 1 }));
  await store.write(COUNTS, { theirs: 1 });
  if (isClaim(other)) other.release();
  await changed;
  expect(await store.read(COUNTS)).toEqual({ theirs: 1, ours: 1 });
});

it("replaces bytes whole or not at all, for nobody else to read", async () => {
  const topology = { ...seedCluster().topology, stateDir };
  const store = new FileStore(topology, statePaths(topology), systemClock);
  const bytes = store.bytes("kept/a.aof");
  async function* chunks(first: string, fails: boolean) {
    yield Buffer.from(first);
    if (fails) throw new Error("the node is away");
  }
  expect([await bytes.exists(), await store.notesIn("kept")]).toEqual([false, []]);
  await expect(text(bytes.read())).rejects.toThrow("ENOENT");
  await bytes.write(chunks("old", false));
  await expect(bytes.write(chunks("new", true))).rejects.toThrow("away");
  expect(await text(bytes.read())).toBe("old");
  expect(readdirSync(join(stateDir, "kept"))).toEqual(["a.aof"]);
  expect(statSync(join(stateDir, "kept/a.aof")).mode & 0o777).toBe(0o600);

  await store.write({ ...COUNTS, name: "kept/a" }, {});
  writeFileSync(join(stateDir, "kept/a.aof.part"), "of one that was killed");
  expect(await store.notesIn("kept")).toEqual(["a"]);
  await bytes.delete();
  expect(readdirSync(join(stateDir, "kept"))).toEqual(["a.json"]);
});

it("follows its history: whole lines, none that is damaged, and none lost when the file is moved aside", async () => {
  const topology = { ...seedCluster().topology, stateDir };
  const paths = statePaths(topology);
  const store = new FileStore(topology, paths, systemClock);
  const event = (time: number) => ({ time, kind: "steward", cause: "Überlast", by: "steward" }) as const;
  expect(await store.followHistory().tail(5)).toEqual([]);
  for (const time of [1, 2]) await store.tell(event(time));
  const reader = store.followHistory();
  expect(await reader.tail(1)).toEqual([event(2)]);
  const line = JSON.stringify(event(3));
  appendFileSync(paths.history, line.slice(0, 30));
  expect(await reader.fresh()).toEqual([]);
  appendFileSync(paths.history, `${line.slice(30)}\n{"time":4`);
  expect(await reader.fresh()).toEqual([event(3)]);
  await store.tell(event(5));
  renameSync(paths.history, `${paths.history}.1`);
  await store.tell(event(6));
  expect(await reader.fresh()).toEqual([event(5), event(6)]);
  expect(await reader.fresh()).toEqual([]);
});

describe("the lease", () => {
  const topology = { ...seedCluster().topology, stateDir };
  let runtime: LocalRuntime;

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
