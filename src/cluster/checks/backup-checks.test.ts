import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { evaluateFindings } from "../evaluate-findings.ts";
import type { Snapshot } from "../snapshot.ts";

const { topology, snapshot } = buildDefaultCluster();
const withBackup = (change: Partial<typeof topology.backup>) => ({
  ...topology,
  backup: { ...topology.backup, ...change },
});
const archiving = withBackup({ pointInTime: true, archiveIntervalMs: 60_000 });
const listBackupFindings = (change: Partial<Snapshot>, config = topology) =>
  evaluateFindings(config, { ...snapshot, ...change })
    .filter(({ code }) => /BACKUP|PRUNE|ARCHIVE|DRILL/.test(code))
    .map(({ code, message }) => `${code}: ${message}`);

it("reports failed scheduled backups, pruning and drills only while a schedule is configured", () => {
  const at = Date.parse("2026-01-31T02:00:00Z");
  const nightly = withBackup({ schedule: "0 2 * * *", drill: "0 3 1 * *" });
  const succeeded = { lastDueAt: 1, at, running: false, attempts: 1, error: null };
  const failed = { ...succeeded, error: "the disk is full" };
  expect(listBackupFindings({}, nightly)).toEqual([]);
  expect(listBackupFindings({ backup: succeeded, drill: succeeded }, nightly)).toEqual([]);
  expect(listBackupFindings({ backup: failed, prune: failed, drill: failed })).toEqual([]);
  expect(listBackupFindings({ backup: failed, prune: failed, drill: failed }, nightly)).toEqual([
    "BACKUP_FAILED: the scheduled backup at 2026-01-31T02:00:00.000Z failed: the disk is full",
    "PRUNE_FAILED: pruning old backups failed at 2026-01-31T02:00:00.000Z: the disk is full",
    "DRILL_FAILED: the restore test at 2026-01-31T02:00:00.000Z did not pass: the disk is full",
  ]);
});

describe("the AOF archive check", () => {
  const { observedAt } = snapshot;
  const createArchiveStatus = (agoMs: number | null, error: string | null = null) => ({
    node: "redis-slave-1",
    at: observedAt,
    restorableUntil: agoMs === null ? null : observedAt - agoMs,
    error,
  });

  it("reports an archive that is more than three intervals behind, with the reason", () => {
    expect(listBackupFindings({ archive: createArchiveStatus(180_000) }, archiving)).toEqual([]);
    const describeLag = (running: boolean) => {
      const supervisor = { ...snapshot.supervisor, running, startedAt: 0 };
      return listBackupFindings({ archive: createArchiveStatus(180_001), supervisor }, archiving)[0];
    };
    expect(describeLag(false)).toMatch(
      /^ARCHIVE_BEHIND: the AOF archive covers writes only up to .*: no process is updating it$/,
    );
    expect(describeLag(true)).toMatch(/the store may be too slow$/);
    expect(listBackupFindings({ archive: createArchiveStatus(null, "no node") }, archiving)).toEqual([
      "ARCHIVE_BEHIND: the AOF archive has no recovery point yet: no node",
    ]);
  });

  it("reports an archive that ends in the future, or is behind under a supervisor that started in the future", () => {
    expect(listBackupFindings({ archive: createArchiveStatus(-7_200_000) }, archiving)[0]).toMatch(
      /^ARCHIVE_BEHIND: the AOF archive ends in the future/,
    );
    const supervisor = { ...snapshot.supervisor, running: true, startedAt: observedAt + 7_200_000 };
    expect(listBackupFindings({ archive: createArchiveStatus(999_999), supervisor }, archiving)).toHaveLength(
      1,
    );
  });

  it("reports a node that is running out of space as soon as the archive is late", () => {
    const listFindings = (archive: Snapshot["archive"] = null) =>
      listBackupFindings({ archive, archiveLowSpaceNodes: ["redis-master"] }, archiving);
    expect(listFindings(createArchiveStatus(60_000))).toEqual([]);
    for (const archive of [createArchiveStatus(76_000), createArchiveStatus(60_000, "no store")])
      expect(listFindings(archive)).toEqual([
        expect.stringContaining("more than half of it is used on redis-master"),
      ]);
  });

  it("reports an archive that is current, but has lost files", () => {
    const archive = { ...createArchiveStatus(1_000), isLosingFiles: true };
    expect(listBackupFindings({ archive }, archiving)).toEqual([expect.stringContaining("does not keep up")]);
  });

  it("gives a new supervisor time to catch up, unless the store is failing", () => {
    const supervisor = { ...snapshot.supervisor, running: true, startedAt: observedAt };
    const countFindings = (isStoreFailing: boolean) =>
      listBackupFindings(
        { archive: { ...createArchiveStatus(999_999, "failed"), isStoreFailing }, supervisor },
        archiving,
      ).length;
    expect([countFindings(false), countFindings(true)]).toEqual([0, 1]);
  });

  it("allows 15 s of lag even with a very short interval, and 3 minutes for a run that has not failed", () => {
    const frequent = { ...archiving, backup: { ...archiving.backup, archiveIntervalMs: 1_000 } };
    const countFindings = (lagMs: number, error: string | null) =>
      listBackupFindings({ archive: createArchiveStatus(lagMs, error) }, frequent).length;
    expect([countFindings(14_000, "no store"), countFindings(15_001, "no store")]).toEqual([0, 1]);
    expect([countFindings(180_000, null), countFindings(180_001, null)]).toEqual([0, 1]);
  });

  it("reports nothing before the first archive, when archiving is disabled, or during an operation", () => {
    expect(listBackupFindings({ archive: null }, archiving)).toEqual([]);
    expect(listBackupFindings({ archive: createArchiveStatus(999_999) })).toEqual([]);
    const operation = { name: "restore", pid: 1, since: observedAt, token: 1 } as Snapshot["operation"];
    expect(listBackupFindings({ archive: createArchiveStatus(999_999), operation }, archiving)).toEqual([]);
  });
});
