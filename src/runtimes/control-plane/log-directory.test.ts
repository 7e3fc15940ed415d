import {
  chmodSync,
  closeSync,
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from "vitest";
import { parseTestTopology } from "../../../test/support/fixtures/topology-text.ts";
import type { LogSettings } from "../../config/settings/log-settings.ts";
import { listLogSources } from "../shared/logs/log-sources.ts";
import { ensureLogDir, openLogFile } from "../../state/log-files.ts";
import { getStatePaths, type StatePaths } from "../../state/state-paths.ts";
import { applyLogDirSettings, deleteLogs, listLogDirResources } from "./log-directory.ts";

const { topology } = parseTestTopology("");
let base: string;
let dir: string;
let paths: StatePaths;

const getPaths = (name: string) => getStatePaths({ ...topology, stateDir: join(base, name) });
const apply = (settings: Partial<LogSettings>, target = paths) =>
  applyLogDirSettings({ ...topology.logs, ...settings }, target);
const getMode = (path: string) => (statSync(path).mode & 0o7777).toString(8);
const listLogs = (path: string) => readdirSync(path).filter((name) => !name.startsWith("."));

beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), "vedette-log-dir-"));
  [dir, paths] = [join(base, "logs"), getPaths("state")];
  ensureLogDir(paths.logs);
  writeFileSync(paths.log("redis-master"), "new\n");
  writeFileSync(`${paths.log("redis-master")}.1`, "old\n");
});
afterEach(() => {
  vi.restoreAllMocks();
  rmSync(base, { recursive: true });
});

it("moves the logs to the directory, to another one and back, and keeps their path valid", () => {
  const second = join(base, "parent", "second");
  for (const [next, previous] of [[dir], [second, dir], [null, second]]) {
    apply({ dir: next ?? null });
    expect(listLogs(next ?? paths.logs)).toEqual(["redis-master.log", "redis-master.log.1"]);
    expect(readFileSync(paths.log("redis-master"), "utf8")).toBe("new\n");
    if (previous) expect(listLogs(previous)).toEqual([]);
  }
  expect([lstatSync(paths.logs).isDirectory(), getMode(paths.logs)]).toEqual([true, "700"]);
  expect(readdirSync(paths.root)).toEqual(["log"]);
});

it.skipIf(!existsSync("/dev/shm"))("keeps the content and modification time on another file system", () => {
  const parent = mkdtempSync("/dev/shm/vedette-log-dir-");
  onTestFinished(() => rmSync(parent, { recursive: true }));
  const other = join(parent, "logs");
  utimesSync(paths.log("redis-master"), 1_000, 1_000);
  apply({ dir: other });
  expect(readFileSync(join(other, "redis-master.log"), "utf8")).toBe("new\n");
  expect(statSync(join(other, "redis-master.log")).mtimeMs).toBe(1_000_000);
});

it("finishes moving the logs back after a crash between removing the link and renaming the directory", () => {
  renameSync(paths.logs, `${paths.logs}.new`);
  ensureLogDir(paths.logs);
  writeFileSync(paths.log("redis-master"), "later\n");
  apply({ dir: null });
  expect(readFileSync(paths.log("redis-master"), "utf8")).toBe("new\nlater\n");
  expect(readdirSync(paths.root)).toEqual(["log"]);
});

it("refuses to move the logs if that would delete another file", () => {
  const archive = `${paths.log("redis-master")}.2.gz`;
  writeFileSync(archive, "");
  expect(() => apply({ dir })).toThrow("contains redis-master.log.2.gz");
  expect([existsSync(archive), existsSync(dir)]).toEqual([true, false]);
});

it("refuses a path that leads into the state directory through a symbolic link", () => {
  symlinkSync(paths.root, join(base, "alias"));
  expect(() => apply({ dir: join(base, "alias", "logs") })).toThrow("it is inside the state directory");
});

it("accepts a parent that the user's own group can write to, unless that group reads the logs", () => {
  chmodSync(base, 0o775);
  apply({ dir });
  expect(() => apply({ dir, group: process.getegid?.() ?? 0 })).toThrow(`${base} is writable by group`);
});

it("applies a changed group to the directory and to existing logs", () => {
  const getModes = () => [dir, `${paths.log("redis-master")}.1`].map(getMode);
  apply({ dir, group: process.getegid?.() ?? 0 });
  expect(getModes()).toEqual(["2750", "640"]);
  apply({ dir });
  expect(getModes()).toEqual(["2700", "600"]);
});

it.each<[string, () => void, Partial<LogSettings>?]>([
  ["no such group", () => {}, { group: "no-such-group-here" }],
  ["not a member", () => void vi.spyOn(process, "geteuid").mockReturnValue(54_321), { group: 54_322 }],
  ["it is a symbolic link", () => symlinkSync(base, dir)],
  ["it is not a directory", () => writeFileSync(dir, "")],
  ["other users can write to it", () => (mkdirSync(dir), chmodSync(dir, 0o757))],
  ["other users can write to it", () => (mkdirSync(dir), chmodSync(dir, 0o770))],
  [" is world-writable", () => chmodSync(base, 0o777)],
  [" is world-writable", () => chmodSync(base, 0o1777)],
  [
    "supervisor.log is not a regular file of the cluster's user",
    () => {
      mkdirSync(dir, 0o700);
      writeFileSync(join(dir, ".vedette-owner"), "");
      symlinkSync(paths.marker, join(dir, "supervisor.log"));
    },
  ],
  ["it contains other files", () => (mkdirSync(dir, 0o700), writeFileSync(join(dir, "syslog"), ""))],
  ["it holds the logs of the cluster in", () => apply({ dir }, getPaths("other"))],
])("changes nothing and refuses with: %s", (message, prepare, settings) => {
  prepare();
  const before = readdirSync(base);
  expect(() => apply({ dir, ...settings })).toThrow(message);
  expect(readdirSync(base)).toEqual(before);
  expect([lstatSync(paths.logs).isDirectory(), listLogs(paths.logs).length]).toEqual([true, 2]);
});

it("lets a moved cluster keep its directory, and leaves the original's logs alone in a copy", () => {
  apply({ dir });
  const [moved, copy] = [getPaths("moved"), getPaths("copy")];
  renameSync(paths.root, moved.root);
  apply({ dir }, moved);
  cpSync(moved.root, copy.root, { recursive: true });
  expect(listLogDirResources(moved)).toEqual([{ kind: "logs", name: dir }]);
  expect(listLogDirResources(copy)).toEqual([]);
  expect(() => apply({ dir }, copy)).toThrow("it holds the logs of the cluster in");
  apply({ dir: join(base, "copy-logs") }, copy);
  expect(listLogs(dir)).toHaveLength(2);
});

it("deletes the log of every node and service, and no other file", () => {
  apply({ dir });
  const names = [
    "proxy: on\nmonitoring: { alertmanager: { webhook: 'http://a' } }",
    "naming: numbered",
  ].flatMap((text) => listLogSources(parseTestTopology(text).topology).map(({ id }) => id));
  const others = ["notes.txt", "redis-master.log.1.gz", "redis-server.log"];
  for (const name of [...names.map((each) => `${each}.log`), ...others]) writeFileSync(join(dir, name), "");
  deleteLogs(dir);
  expect(listLogs(dir)).toEqual(others);
});

it("logs to the state directory if the configured directory is gone, until the settings are applied again", () => {
  apply({ dir });
  rmSync(dir, { recursive: true });
  ensureLogDir(paths.logs);
  writeFileSync(paths.log("supervisor"), "");
  apply({ dir });
  expect(listLogs(dir)).toEqual(["supervisor.log"]);
});

it("opens the log of a scheduled job although the configured directory is gone", () => {
  apply({ dir });
  rmSync(dir, { recursive: true });
  closeSync(openLogFile(paths.log("backup"), "w"));
  expect(listLogs(paths.logs)).toEqual(["backup.log"]);
});
