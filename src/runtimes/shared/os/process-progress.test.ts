import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdirSync, mkdtempSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { removeTree } from "../../../state/state-files.ts";
import { readLoadOrSaveProgress } from "./process-progress.ts";

/**
 * Starts a process that opens descriptor 9 with `redirection`, in a data directory that has two AOF parts of
 * 100 bytes each. Returns its PID.
 */
async function spawnWithDescriptor(redirection: string): Promise<number> {
  const dir = mkdtempSync(join(tmpdir(), "vedette-progress-"));
  mkdirSync(join(dir, "appendonlydir"));
  for (const part of ["1.base.rdb", "1.incr.aof"])
    writeFileSync(join(dir, "appendonlydir", `appendonly.aof.${part}`), "x".repeat(100));
  writeFileSync(join(dir, "dump.rdb"), "x".repeat(100));
  const child = spawn("sh", ["-c", `exec 9${redirection}; echo; exec sleep 60`], { cwd: dir });
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await removeTree(dir);
  });
  await once(child.stdout, "data");
  return child.pid ?? 0;
}

const READ_40 = "; dd bs=40 count=1 <&9 2>/dev/null";

it.skipIf(process.platform !== "linux")(
  "reports how far a process has loaded or saved its data",
  async () => {
    const measureProgress = async (redirection: string) =>
      readLoadOrSaveProgress(await spawnWithDescriptor(redirection));
    const load = { work: "load", unit: "bytes" };
    expect(await measureProgress(`<dump.rdb${READ_40}`)).toEqual({ ...load, done: 40, total: 100 });
    expect(await measureProgress(`<appendonlydir/appendonly.aof.1.base.rdb${READ_40}`)).toEqual({
      ...load,
      done: 40,
      total: 200,
    });
    expect(await measureProgress(`<appendonlydir/appendonly.aof.1.incr.aof${READ_40}`)).toEqual({
      ...load,
      done: 140,
      total: 200,
    });
    const save = { work: "save", done: 7, total: null, unit: "bytes" };
    expect(await measureProgress(">temp-7.rdb; printf 1234567 >&9")).toEqual(save);
  },
);

it("returns null for a process that is neither loading nor saving, or does not exist", async () => {
  expect(
    readLoadOrSaveProgress(await spawnWithDescriptor(">>appendonlydir/appendonly.aof.1.incr.aof")),
  ).toBeNull();
  expect(readLoadOrSaveProgress(2 ** 30)).toBeNull();
});
