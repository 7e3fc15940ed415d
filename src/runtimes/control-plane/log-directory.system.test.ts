import { execFileSync } from "node:child_process";
import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import type { LogSettings } from "../../config/settings/log-settings.ts";
import { tryAcquireLock } from "../../state/file-locks.ts";
import { ensureLogDir } from "../../state/log-files.ts";
import { getStatePaths, type StatePaths } from "../../state/state-paths.ts";
import { mountSmallTmpfs } from "../local/temporary-cluster.ts";
import { applyLogDirSettings } from "./log-directory.ts";
import { createSupervisorFileAccessors } from "./supervisor/supervisor-files.ts";

const { topology } = parseTestTopology("");
const IS_ROOT = process.geteuid?.() === 0;
let base: string;
let dir: string;
let paths: StatePaths;

const apply = (settings: Partial<LogSettings>) =>
  applyLogDirSettings({ ...topology.logs, ...settings }, paths);
const getMode = (path: string) => (statSync(path).mode & 0o7777).toString(8);

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), "vedette-log-dir-"));
  [dir, paths] = [join(base, "logs"), getStatePaths({ ...topology, stateDir: join(base, "state") })];
  ensureLogDir(paths.logs);
  writeFileSync(paths.log("redis-master"), "new\n");
});
afterEach(() => rmSync(base, { recursive: true }));

it("moves each line once if the first attempt ran out of disk space", ({ skip }) => {
  const disk = join(base, "disk");
  skip(!mountSmallTmpfs(disk, 1), "cannot mount a file system");
  try {
    const content = "line\n".repeat(100_000);
    writeFileSync(paths.log("redis-master"), content);
    writeFileSync(join(disk, "filler"), Buffer.alloc(800_000));
    expect(() => apply({ dir: join(disk, "logs") })).toThrow("setting up the log directory");
    rmSync(join(disk, "filler"));
    apply({ dir: join(disk, "logs") });
    expect(statSync(paths.log("redis-master")).size).toBe(content.length);
  } finally {
    execFileSync("umount", [disk]);
  }
});

it.skipIf(!IS_ROOT)("refuses a directory that belongs to another user, and one inside it", () => {
  mkdirSync(dir);
  chownSync(dir, 54_321, 0);
  for (const each of [dir, join(dir, "inner")])
    expect(() => apply({ dir: each })).toThrow("belongs to another user (uid 54321)");
});

it.skipIf(!IS_ROOT)("refuses a parent that another group can write to", () => {
  chownSync(base, 0, 54_322);
  chmodSync(base, 0o775);
  expect(() => apply({ dir })).toThrow(`${base} is writable by group 54322`);
});

it.skipIf(!IS_ROOT)("makes the supervisor abandon a directory that another user has recreated", () => {
  const secret = join(base, "secret");
  writeFileSync(secret, "", { mode: 0o600 });
  apply({ dir });
  rmSync(dir, { recursive: true });
  mkdirSync(dir, 0o755);
  chownSync(dir, 54_321, 0);
  symlinkSync(secret, join(dir, "supervisor.log"));
  const { token } = tryAcquireLock(paths.lockDir("supervisor"), "supervisor", 0);
  createSupervisorFileAccessors(topology, { paths, processMonitor: null }, token).rotateLogs();
  expect([getMode(secret), lstatSync(paths.logs).isDirectory()]).toEqual(["600", true]);
});
