import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished } from "vitest";
import { stopContainer } from "./container-control.ts";
import type { DockerEngine } from "./docker-engine.ts";

const TIMEOUT_MS = 1_000;

/**
 * Starts the process tree of a container whose server is saving: an init, and a child named `redis-server`
 * that has a temporary RDB file open in its working directory. A write to `rdb` advances the save.
 */
async function spawnSavingContainer(): Promise<{ initPid: number; rdb: number }> {
  const dir = mkdtempSync(join(tmpdir(), "vedette-container-"));
  for (const name of ["init", "data"]) mkdirSync(join(dir, name));
  const rdb = openSync(join(dir, "data", "temp-7.rdb"), "w");
  const script = "(cd ../data; printf redis-server >/proc/self/comm; echo; read -r line); exit";
  const init = spawn("sh", ["-c", script], {
    cwd: join(dir, "init"),
    stdio: ["pipe", "pipe", "ignore", rdb],
  });
  onTestFinished(() => {
    init.stdin!.end();
    closeSync(rdb);
    rmSync(dir, { recursive: true });
  });
  await once(init.stdout!, "data");
  return { initPid: init.pid!, rdb };
}

/** Stops a container that exits after five timeouts, and whose save makes progress for `progressMs`. */
async function stopSavingContainer(progressMs: number) {
  const { initPid, rdb } = await spawnSavingContainer();
  let time = 0;
  const sleep = async (ms: number) => {
    time += ms;
    if (time <= progressMs) writeSync(rdb, "x");
  };
  const engine = { json: async () => null } as unknown as DockerEngine;
  const getPid = async () => (time < 5 * TIMEOUT_MS ? initPid : null);
  const target = { node: "redis-master", name: "shop-redis-master", getPid, killLosesData: true };
  const clock = { now: () => time, monotonic: () => time, sleep };
  return stopContainer(engine, target, "graceful", { timeoutMs: TIMEOUT_MS, clock });
}

describe.skipIf(process.platform !== "linux")("stopping a container whose server is saving", () => {
  it("waits beyond the timeout while the save makes progress", async () => {
    expect(await stopSavingContainer(Infinity)).toBe("graceful");
  });

  it("fails when the save stops making progress", async () => {
    await expect(stopSavingContainer(2 * TIMEOUT_MS)).rejects.toThrow("would lose unsaved data");
  });
});
