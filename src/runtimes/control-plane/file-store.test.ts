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
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { systemClock, type Clock } from "../../base/clock.ts";
import type { StateRecord, Lease } from "../../state/cluster-store.ts";
import { tryAcquireLock, isLockAcquired } from "../../state/file-locks.ts";
import { FileClusterStore } from "./file-store.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { NO_SECRETS } from "../interface/credentials.ts";
import type { OperationKind } from "../../cluster/snapshot.ts";
import { getProcessIdentity } from "../../state/process-identity.ts";
import { createLocalRuntime } from "../local/local-runtime.ts";
import type { SupervisableRuntime } from "../runtime.ts";

const COUNTS: StateRecord<Record<string, number>> = {
  name: "counts",
  scope: "host",
  ifDamaged: "rebuild",
  schema: z.record(z.string(), z.number()),
};
const stateDir = mkdtempSync(join(tmpdir(), "vedette-store-"));
afterEach(() => rmSync(stateDir, { recursive: true, force: true }));

it("waits for a concurrent update of a state record and keeps both changes", async () => {
  const topology = { ...buildDefaultCluster().topology, stateDir };
  const paths = getStatePaths(topology);
  const store = new FileClusterStore(topology, paths, systemClock);
  const other = tryAcquireLock(paths.lockDir("records"), COUNTS.name, 0);
  const changed = store.update(COUNTS, (before) => ({ ...before, ours: 1 }));
  await store.write(COUNTS, { theirs: 1 });
  if (isLockAcquired(other)) other.release();
  await changed;
  expect(await store.read(COUNTS)).toEqual({ theirs: 1, ours: 1 });
});

it("replaces stored bytes atomically, readable only by the owner", async () => {
  const topology = { ...buildDefaultCluster().topology, stateDir };
  const store = new FileClusterStore(topology, getStatePaths(topology), systemClock);
  const bytes = store.getBlob("kept/a.aof");
  async function* chunks(first: string, fails: boolean) {
    yield Buffer.from(first);
    if (fails) throw new Error("the node went away");
  }
  expect([await bytes.exists(), await store.listRecords("kept")]).toEqual([false, []]);
  await expect(text(bytes.read())).rejects.toThrow("ENOENT");
  await bytes.write(chunks("old", false));
  await expect(bytes.write(chunks("new", true))).rejects.toThrow("away");
  expect(await text(bytes.read())).toBe("old");
  expect(readdirSync(join(stateDir, "kept"))).toEqual(["a.aof"]);
  expect(statSync(join(stateDir, "kept/a.aof")).mode & 0o777).toBe(0o600);

  await store.write({ ...COUNTS, name: "kept/a" }, {});
  writeFileSync(join(stateDir, "kept/a.aof.part"), "left by a killed process");
  expect(await store.listRecords("kept")).toEqual(["a"]);
  await bytes.delete();
  expect(readdirSync(join(stateDir, "kept"))).toEqual(["a.json"]);
});

it("follows the history across rotation and skips partial or corrupt lines", async () => {
  const topology = { ...buildDefaultCluster().topology, stateDir };
  const paths = getStatePaths(topology);
  const store = new FileClusterStore(topology, paths, systemClock);
  const createEvent = (time: number) =>
    ({ time, kind: "supervisor", cause: "Überlast", by: "supervisor" }) as const;
  expect(await store.followHistory().tail(5)).toEqual([]);
  for (const time of [1, 2]) await store.appendEvent(createEvent(time));
  const reader = store.followHistory();
  expect(await reader.tail(1)).toEqual([createEvent(2)]);
  const line = JSON.stringify(createEvent(3));
  appendFileSync(paths.history, line.slice(0, 30));
  expect(await reader.readNew()).toEqual([]);
  appendFileSync(paths.history, `${line.slice(30)}\n{"time":4`);
  expect(await reader.readNew()).toEqual([createEvent(3)]);
  await store.appendEvent(createEvent(5));
  renameSync(paths.history, `${paths.history}.1`);
  await store.appendEvent(createEvent(6));
  expect(await reader.readNew()).toEqual([createEvent(5), createEvent(6)]);
  expect(await reader.readNew()).toEqual([]);
});

describe("the operation lease", () => {
  const topology = { ...buildDefaultCluster().topology, stateDir };
  let runtime: SupervisableRuntime;

  it("allows one holder at a time and names the holder when it refuses", async () => {
    const clock = { now: () => 1, monotonic: () => (ticks += 1_000), sleep: async () => {} };
    let ticks = 0;
    runtime = createLocalRuntime(topology, NO_SECRETS, clock);
    const lease = await runtime.stateDirectory.acquireLease("up", "change");
    await expect(runtime.stateDirectory.acquireLease("down", "stop")).rejects.toThrow(
      `\`up\` (pid ${process.pid}) is in progress on cluster mymaster`,
    );
    expect(await runtime.store.getOperation()).toMatchObject({ name: "up", token: lease.token });
    await lease.release();
    expect(await runtime.store.getOperation()).toBeNull();
    const next = await runtime.stateDirectory.acquireLease("down", "stop");
    expect(next.token).toBe(lease.token + 1);
    await next.release();
  });

  it("waits for a supervisor repair and reports the wait once", async () => {
    const release = holdLeaseInOtherProcess("restart of redis-slave-2", "supervisor");
    const messages: string[] = [];
    const clock = useFakeClock((ms) => ms > 20_000 && release());
    const lease = await runtime.stateDirectory.acquireLease("up", "change", {
      onWait: (holder) => messages.push(`${holder} after ${clock.now()} ms`),
    });
    expect(messages).toEqual(["the supervisor (in progress: restart of redis-slave-2) after 1000 ms"]);
    await lease.release();
  });

  it("is refused if the supervisor never finishes", async () => {
    const release = holdLeaseInOtherProcess("restart of redis-slave-2", "supervisor");
    useFakeClock();
    await expect(runtime.stateDirectory.acquireLease("up", "change")).rejects.toThrow(
      "`restart of redis-slave-2` (pid",
    );
    release();
  });

  it("is refused after a short wait if another command holds it", async () => {
    const release = holdLeaseInOtherProcess("switchover", "command");
    const clock = useFakeClock();
    await expect(runtime.stateDirectory.acquireLease("up", "change")).rejects.toThrow("`switchover` (pid");
    expect(clock.now()).toBeLessThan(10_000);
    release();
  });

  it("stops waiting when the caller is interrupted", async () => {
    const release = holdLeaseInOtherProcess("restart of redis-slave-2", "supervisor");
    const interrupt = new AbortController();
    const clock = useFakeClock((ms) => ms > 5_000 && interrupt.abort(new Error("interrupted")));
    await expect(
      runtime.stateDirectory.acquireLease("switchover", "move-master", { signal: interrupt.signal }),
    ).rejects.toThrow("interrupted");
    expect(clock.now()).toBeLessThan(6_000);
    release();
  });

  it("uses the short timeout when the supervisor waits for another of its own tasks", async () => {
    const clock = useFakeClock();
    const supervisorLock = tryAcquireLock(runtime.paths.lockDir("supervisor"), "supervisor", 0);
    const work = await runtime.stateDirectory.acquireLease("failover of redis-master", "repair");
    await expect(runtime.stateDirectory.acquireLease("restart of redis-slave-2", "repair")).rejects.toThrow(
      "`failover of redis-master`",
    );
    expect(clock.now()).toBeLessThan(10_000);
    await work.release();
    if (isLockAcquired(supervisorLock)) supervisorLock.release();
  });

  it("allows repairs only while the holder is waiting", async () => {
    const repairing: Lease[] = [];
    let waitFinished = false;
    useFakeClock(() => waitFinished && void repairing.pop()?.release());
    const lease = await runtime.stateDirectory.acquireLease("up", "change");
    const acquireRepairLease = () =>
      runtime.stateDirectory.acquireLease("restart of redis-slave-2", "repair");
    await expect(acquireRepairLease()).rejects.toThrow("`up`");
    await lease.whileWaiting(async () => {
      expect(await runtime.store.getOperation()).toMatchObject({ name: "up", isWaiting: true });
      await expect(runtime.stateDirectory.acquireLease("down", "stop")).rejects.toThrow("`up`");
      repairing.push(await acquireRepairLease());
      expect(await runtime.store.getOperation()).toMatchObject({
        name: "restart of redis-slave-2",
        isWaiting: false,
      });
      await expect(acquireRepairLease()).rejects.toThrow("`restart of redis-slave-2`");
      waitFinished = true;
    });
    expect(repairing, "the operation continued during a repair").toEqual([]);
    expect(await runtime.store.getOperation()).toMatchObject({ name: "up", isWaiting: false });
    await expect(acquireRepairLease()).rejects.toThrow("`up`");
    await lease.release();
  });

  /** Recreates the runtime with a fake clock that advances only while a caller waits for the lease. */
  function useFakeClock(onTick: (ms: number) => void = () => {}): Clock {
    let ms = 0;
    const clock = { now: () => ms, monotonic: () => ms, sleep: async (by: number) => onTick((ms += by)) };
    runtime = createLocalRuntime(topology, NO_SECRETS, clock);
    return clock;
  }

  /**
   * Simulates another process (the supervisor or a command) that holds the lease. Returns a function that
   * releases it.
   */
  function holdLeaseInOtherProcess(
    operation: string,
    by: "supervisor" | "command",
    kind?: OperationKind,
  ): () => void {
    const holder = spawn("sleep", ["60"]);
    const identity = { ...getProcessIdentity(holder.pid ?? 0), since: 0, released: false };
    for (const [dir, name] of [
      [runtime.paths.lockDir(by === "supervisor" ? "supervisor" : "backup"), by],
      [runtime.paths.lockDir("operation"), operation],
    ] as const) {
      mkdirSync(dir, { recursive: true });
      writeFileSync(join(dir, "00000001.json"), JSON.stringify({ token: 1, name, kind, ...identity }));
    }
    return () => {
      rmSync(join(runtime.paths.lockDir("operation"), "00000001.json"), { force: true });
      holder.kill();
    };
  }
});
