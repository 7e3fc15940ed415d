import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { NOW, seedCluster } from "../../../../test/kit/cluster.ts";
import type { HistoryEvent } from "../../../runtimes/history.ts";
import { keptIn, newestBackup } from "./safety.ts";
import { restoreProved } from "../../history/last-tried.ts";
import { backupManifest } from "../../../../test/kit/backup-manifest.ts";

const HOUR = 3_600_000;
const at = (ago: number) => new Date(NOW - ago * HOUR).toISOString();

it("goes by backups that were loaded, and by none that says it is from the future", () => {
  const listed = {
    schema: 1,
    backups: [
      { time: at(-9), verified: true },
      { time: at(1), verified: null },
      { time: at(2), verified: true },
      { time: at(3), verified: false },
      { time: at(30), verified: true },
    ],
    archive: {
      bytes: 9,
      spans: [
        { from: at(20), until: at(15) },
        { from: at(10), until: at(0) },
      ],
    },
    unreadable: [{ id: "dump-1", why: "it is damaged" }],
  };
  expect(keptIn(JSON.stringify(listed), NOW)).toEqual({
    count: 5,
    newestGood: NOW - 2 * HOUR,
    oldestGood: NOW - 30 * HOUR,
    anyMoment: { from: NOW - 10 * HOUR, until: NOW },
    unreadable: 1,
  });
  expect(() => keptIn("{}", NOW)).toThrow();
});

it("knows when a restore was practised last, and passed", () => {
  const drill = (time: number, cause: string): HistoryEvent => ({ time, kind: "drill", cause, by: "x" });
  const history = [
    drill(1, "restore: passed, 0 lost"),
    drill(2, "restore: FAILED"),
    drill(3, "kill: passed"),
  ];
  expect(restoreProved(history)).toBe(1);
  expect(restoreProved(history.slice(1))).toBeNull();
});

it("the newest backup is told whatever others put beside it", async () => {
  const backupDir = mkdtempSync(join(tmpdir(), "vedette-newest-"));
  onTestFinished(() => rmSync(backupDir, { recursive: true }));
  const topology = { ...seedCluster().topology, backupDir };
  const put = (id: string, time: string, change = {}) =>
    writeFileSync(
      join(backupDir, `${id}.json`),
      JSON.stringify(backupManifest(id, { time, bytes: 7, ...change })),
    );
  put("dump-1", "2026-01-01T00:00:00.000Z");
  put("dump-2", "2026-01-02T00:00:00.000Z", { cluster: "other" });
  put("dump-3", "2099-01-02T00:00:00.000Z");
  writeFileSync(join(backupDir, "dump-4.json"), "{");
  symlinkSync(join(backupDir, "dump-3.json"), join(backupDir, "dump-5.json"));
  // A process that opened this pipe would wait until somebody writes to it: the steward for good.
  execFileSync("mkfifo", [join(backupDir, "dump-6.json")]);
  const now = Date.parse("2026-01-03T00:00:00Z");
  expect(await newestBackup(topology, [], now)).toEqual({ time: Date.parse("2026-01-01"), bytes: 7 });
  expect(await newestBackup({ ...topology, backupDir: join(backupDir, "none") }, [], now)).toBeNull();
});
