import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { FIXTURE_NOW, buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { parseBackupList, findNewestLocalBackup } from "./backup-coverage.ts";
import { createManifestFixture } from "../../../test/support/recovery/backup-manifest.ts";

const HOUR_MS = 3_600_000;
const formatHoursAgo = (hours: number) => new Date(FIXTURE_NOW - hours * HOUR_MS).toISOString();

it("uses only verified backups and ignores future timestamps", () => {
  const listed = {
    schema: 1,
    backups: [
      { time: formatHoursAgo(-9), verified: true },
      { time: formatHoursAgo(1), verified: null },
      { time: formatHoursAgo(2), verified: true },
      { time: formatHoursAgo(3), verified: false },
      { time: formatHoursAgo(30), verified: true },
    ].map((backup, index) => ({
      id: `dump-${index}`,
      bytes: 9,
      keys: 1,
      problems: [],
      encrypted: false,
      ...backup,
    })),
    archive: {
      bytes: 9,
      spans: [
        { from: formatHoursAgo(20), until: formatHoursAgo(15), name: "old" },
        { from: formatHoursAgo(10), until: formatHoursAgo(0), name: "shop" },
      ],
    },
    unreadable: [{ id: "dump-1", why: "the manifest is corrupted" }],
  };
  expect(parseBackupList(JSON.stringify(listed), FIXTURE_NOW)).toEqual({
    backups: [0, 1, 2, 3, 4].map((index) => expect.objectContaining({ id: `dump-${index}` })),
    count: 5,
    newestVerified: FIXTURE_NOW - 2 * HOUR_MS,
    oldestVerified: FIXTURE_NOW - 30 * HOUR_MS,
    recoveryWindow: { from: FIXTURE_NOW - 10 * HOUR_MS, until: FIXTURE_NOW, name: "shop" },
    recoveryWindows: [
      { from: FIXTURE_NOW - 10 * HOUR_MS, until: FIXTURE_NOW, name: "shop" },
      { from: FIXTURE_NOW - 20 * HOUR_MS, until: FIXTURE_NOW - 15 * HOUR_MS, name: "old" },
    ],
    unreadable: 1,
  });
  expect(() => parseBackupList("{}", FIXTURE_NOW)).toThrow();
});

it("finds the newest backup despite foreign, damaged and special files in the directory", async () => {
  const backupDir = mkdtempSync(join(tmpdir(), "vedette-newest-"));
  onTestFinished(() => rmSync(backupDir, { recursive: true }));
  const defaults = buildDefaultCluster().topology;
  const topology = { ...defaults, backup: { ...defaults.backup, dir: backupDir } };
  const writeManifest = (id: string, time: string, change = {}) =>
    writeFileSync(
      join(backupDir, `${id}.json`),
      JSON.stringify(createManifestFixture(id, { time, bytes: 7, ...change })),
    );
  writeManifest("dump-1", "2026-01-01T00:00:00.000Z");
  writeManifest("dump-2", "2026-01-02T00:00:00.000Z", { cluster: "other" });
  writeManifest("dump-3", "2099-01-02T00:00:00.000Z");
  writeFileSync(join(backupDir, "dump-4.json"), "{");
  symlinkSync(join(backupDir, "dump-3.json"), join(backupDir, "dump-5.json"));
  // Opening this FIFO blocks until a writer appears, which would hang the supervisor.
  execFileSync("mkfifo", [join(backupDir, "dump-6.json")]);
  const now = Date.parse("2026-01-03T00:00:00Z");
  expect(await findNewestLocalBackup(topology, { originId: null, imported: [] }, now)).toEqual({
    time: Date.parse("2026-01-01"),
    bytes: 7,
  });
  expect(
    await findNewestLocalBackup(
      { ...topology, backup: { ...topology.backup, dir: join(backupDir, "none") } },
      { originId: null, imported: [] },
      now,
    ),
  ).toBeNull();
});
