import { once } from "node:events";
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, vi } from "vitest";
import { reservePorts } from "./port-reservation.ts";

describe("port reservation", () => {
  it("never gives a port to two callers, even before either listens on it", async () => {
    const blocks = await Promise.all(Array.from({ length: 40 }, () => reservePorts(15, 1)));
    const ports = blocks.flatMap(({ first }) => Array.from({ length: 15 }, (_, i) => first + i));
    for (const block of blocks) block.release();
    expect(new Set(ports).size).toBe(40 * 15);
  });

  it("returns usable ports below the ephemeral range", async () => {
    const block = await reservePorts(3, 1);
    const server = createServer().listen({ host: "127.0.0.1", port: block.first + 2 });
    await once(server, "listening");
    server.close();
    block.release();
    expect(block.first).toBeGreaterThanOrEqual(20_000);
    expect(block.first + 2).toBeLessThan(32_000);
  });

  it("fails with a clear error if not enough ports are available", async () => {
    await expect(reservePorts(12_001, 1)).rejects.toThrow("reserving 12001 consecutive ports: no free block");
  });

  // In a world-writable directory, an attacker can create the path first and redirect writes to this user's
  // files.
  it.each<[string, (locksDir: string, attackerDir: string) => void]>([
    ["a symbolic link", (locksDir, attackerDir) => symlinkSync(attackerDir, locksDir)],
    [
      "a world-writable directory",
      (locksDir) => {
        mkdirSync(locksDir);
        chmodSync(locksDir, 0o777);
      },
    ],
  ])("refuses to store its locks in %s", async (_, prepare) => {
    const temporary = mkdtempSync(join(tmpdir(), "vedette-free-ports-"));
    vi.stubEnv("TMPDIR", temporary);
    onTestFinished(() => {
      vi.unstubAllEnvs();
      rmSync(temporary, { recursive: true });
    });
    const attackerDir = join(temporary, "theirs");
    const locksDir = join(temporary, `vedette-ports-${process.getuid?.()}`);
    mkdirSync(attackerDir);
    prepare(locksDir, attackerDir);
    await expect(reservePorts(1, 1)).rejects.toThrow(
      `${locksDir} must be a directory that the current user owns`,
    );
    expect([readdirSync(attackerDir), readdirSync(locksDir)]).toEqual([[], []]);
  });
});
