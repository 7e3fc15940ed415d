import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, describe, expect, it, vi } from "vitest";
import { tryAcquireLock, getLockHolder, isLockAcquired } from "./file-locks.ts";
import { getProcessIdentity } from "./process-identity.ts";

let dir: string;
beforeEach(() => {
  dir = join(mkdtempSync(join(tmpdir(), "vedette-claims-")), "operation");
});

function acquire(name = "up") {
  const result = tryAcquireLock(dir, name, 1000);
  if (!isLockAcquired(result)) throw new Error(`held by ${result.name}`);
  return result;
}

describe("file locks", () => {
  it("allows only one holder and reports it to other contenders", () => {
    acquire("up");
    const second = tryAcquireLock(dir, "down", 2000);
    expect(isLockAcquired(second)).toBe(false);
    expect(second).toMatchObject({ name: "up", pid: process.pid, since: 1000 });
    expect(getLockHolder(dir)).toMatchObject({ name: "up" });
  });

  it("increases the token after a release", () => {
    const first = acquire();
    first.release();
    expect(getLockHolder(dir)).toBeNull();
    const second = acquire();
    expect(second.token).toBe(first.token + 1);
  });

  it("reports the holder to a contender that stalled while its token was used and deleted", () => {
    // The record is serialized after the latest lock is read and before the new file is linked.
    const stringify = vi.spyOn(JSON, "stringify").mockImplementationOnce((record) => {
      stringify.mockRestore();
      acquire("backup").release();
      acquire("down");
      return JSON.stringify(record);
    });
    expect(tryAcquireLock(dir, "up", 1000)).toMatchObject({ name: "down", token: 2 });
    expect(readdirSync(dir)).toEqual(["00000002.json"]);
  });

  it("frees the lock when its holder exits", async () => {
    const child = spawn("sleep", ["60"]);
    const identity = getProcessIdentity(child.pid!);
    acquire().release();
    writeFileSync(
      join(dir, "00000002.json"),
      JSON.stringify({ token: 2, name: "up", ...identity, since: 1, released: false }),
    );
    expect(isLockAcquired(tryAcquireLock(dir, "down", 3))).toBe(false);
    child.kill("SIGKILL");
    await once(child, "exit");
    expect(acquire("down").token).toBe(3);
  });

  it("does not mistake a later process with the same PID for the holder", () => {
    const identity = { ...getProcessIdentity(process.pid)!, start: "1" };
    acquire().release();
    writeFileSync(
      join(dir, "00000002.json"),
      JSON.stringify({ token: 2, name: "up", ...identity, since: 1, released: false }),
    );
    expect(getLockHolder(dir)).toBeNull();
    expect(acquire().token).toBe(3);
  });

  it.skipIf(process.platform !== "linux")(
    "releases a lock even if writes fail, and leaves no temporary files",
    () => {
      const setFileSizeLimit = (bytes: string) =>
        execFileSync("prlimit", [`--pid=${process.pid}`, `--fsize=${bytes}:`]);
      const held = acquire();
      process.on("SIGXFSZ", () => {}); // write-file-atomic exits on a signal that has no other listener
      setFileSizeLimit("0");
      try {
        held.release();
        expect(() => acquire()).toThrow("EFBIG");
      } finally {
        setFileSizeLimit("unlimited");
      }
      expect(readdirSync(dir)).toEqual(["00000001.json"]);
      expect(acquire().token).toBe(2);
    },
  );

  it("keeps tokens increasing after a corrupt lock file", () => {
    acquire().release();
    writeFileSync(join(dir, "00000007.json"), "{ half");
    expect(acquire().token).toBe(8);
  });
});
