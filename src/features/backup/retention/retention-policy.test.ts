import { describe, expect, it } from "vitest";
import { createManifestFixture } from "../../../../test/support/recovery/backup-manifest.ts";
import { parseBackupManifest, type BackupManifest } from "../../../data/catalog/backup-manifest.ts";
import type { BackupOwnershipFields } from "../../../data/catalog/backup-ownership.ts";
import { evaluateDefaultRetention, evaluateRetention, listPrunableBackups } from "./retention-policy.ts";

describe("retention", () => {
  const keep = { hourly: 2, daily: 2, weekly: 1, monthly: 2 };
  const createBackupAt = (time: string, change: Partial<BackupManifest> = {}) =>
    createManifestFixture(`dump-${time}`, { time: new Date(`${time}Z`).toISOString(), ...change });
  const getKeepReasons = (backups: BackupManifest[], policy = keep, idsInHistory: string[] = []) => {
    const owner = {
      now: Date.parse("2026-03-11"),
      isInHistory: ({ id }: Pick<BackupOwnershipFields, "id">) => idsInHistory.includes(id),
    };
    return Object.fromEntries(
      evaluateRetention(backups, policy, owner).map(({ backup, keepReasons }) => [
        backup.id.slice(5),
        keepReasons,
      ]),
    );
  };

  it("keeps the newest verified backup of each hour, day, week and month, up to the configured counts", () => {
    const times = [
      "2026-03-10T10:50",
      "2026-03-10T10:10",
      "2026-03-10T09:00",
      "2026-03-10T08:00",
      "2026-03-09T23:00",
      "2026-02-27T12:00",
      "2026-01-31T12:00",
    ];
    expect(getKeepReasons(times.map((time) => createBackupAt(time)))).toEqual({
      "2026-03-10T10:50": ["hourly 1", "daily 1", "weekly 1", "monthly 1", "newest verified"],
      "2026-03-10T10:10": [],
      "2026-03-10T09:00": ["hourly 2"],
      "2026-03-10T08:00": [],
      "2026-03-09T23:00": ["daily 2"],
      "2026-02-27T12:00": ["monthly 2"],
      "2026-01-31T12:00": [],
    });
  });

  it("keeps a manual backup for seven days, whatever the policy", () => {
    const isScheduled = false;
    const backups = [
      createBackupAt("2026-03-10T10:00"),
      createBackupAt("2026-03-10T09:00"),
      createBackupAt("2026-03-04T00:01", { isScheduled }),
      createBackupAt("2026-03-04T00:00", { isScheduled }),
    ];
    expect(getKeepReasons(backups, { hourly: 0, daily: 0, weekly: 0, monthly: 0 })).toEqual({
      "2026-03-10T10:00": ["newest verified"],
      "2026-03-10T09:00": [],
      "2026-03-04T00:01": ["manual (until 2026-03-11 00:01:00 UTC)"],
      "2026-03-04T00:00": [],
    });
  });

  it("treats a backup as manual if its manifest does not say how it was created", () => {
    const text = JSON.stringify({ ...createManifestFixture("dump-1"), isScheduled: undefined });
    expect(parseBackupManifest(text).isScheduled).toBe(false);
  });

  it("does not prune an ordinary backup in favor of one from an isolated source", () => {
    const source = { ...createManifestFixture("dump-0").source, isIsolated: true };
    const backups = [createBackupAt("2026-03-10T10:10"), createBackupAt("2026-03-10T10:50", { source })];
    expect(getKeepReasons(backups)["2026-03-10T10:10"]).toContain(
      "newest verified (among backups without an isolated source)",
    );
  });

  it("keeps a backup with a future timestamp without pruning others in its favor", () => {
    const withoutFuture = getKeepReasons([
      createBackupAt("2026-03-10T10:50"),
      createBackupAt("2026-03-09T10:10"),
    ]);
    const future = ["2099-01-01T10:00", "2026-03-11T02:00"];
    const backups = [...future, "2026-03-10T10:50", "2026-03-09T10:10"].map((time) => createBackupAt(time));
    expect(getKeepReasons(backups)).toEqual({
      ...Object.fromEntries(future.map((time) => [time, ["timestamp in the future"]])),
      ...withoutFuture,
    });
    expect(getKeepReasons([createBackupAt(future[0] ?? "")])).toEqual({
      "2099-01-01T10:00": ["timestamp in the future"],
    });
  });

  it("never prunes backups in the cluster's history in favor of unknown backups", () => {
    const own = ["2026-03-10T10:10", "2026-03-09T10:10", "2026-03-08T10:10"].map((time) =>
      createBackupAt(time),
    );
    const forged = Array.from({ length: 48 }, (_, minute) =>
      createBackupAt(`2026-03-10T${10 + (minute % 12)}:${11 + (minute % 48)}`),
    );
    const withoutForged = getKeepReasons(own);
    const withForged = getKeepReasons(
      [...own, ...forged],
      keep,
      own.map(({ id }) => id),
    );
    for (const [time, kept] of Object.entries(withoutForged))
      expect([time, (withForged[time] ?? []).length > 0]).toEqual([time, kept.length > 0]);
    expect(
      getKeepReasons(
        own,
        keep,
        own.map(({ id }) => id),
      ),
    ).toEqual(withoutForged);
  });

  it("always keeps the last verified backup, the newest backup, and newer backups that failed verification", () => {
    const none = { hourly: 0, daily: 0, weekly: 0, monthly: 0 };
    const bad = {
      verified: { ...createManifestFixture("dump-0").verified, ok: false } as BackupManifest["verified"],
    };
    const newer = ["newer than the newest verified backup"];
    expect(
      getKeepReasons(
        [
          createBackupAt("2026-03-10T12:00", { verified: null }),
          createBackupAt("2026-03-10T11:00", { verified: null }),
          createBackupAt("2026-03-10T10:00", bad),
          createBackupAt("2026-03-09T10:00"),
          createBackupAt("2026-03-08T10:00", bad),
        ],
        none,
      ),
    ).toEqual({
      "2026-03-10T12:00": newer,
      "2026-03-10T11:00": [],
      "2026-03-10T10:00": newer,
      "2026-03-09T10:00": ["newest verified"],
      "2026-03-08T10:00": [],
    });
    expect(getKeepReasons([createBackupAt("2026-03-10T10:00", bad)], none)).toEqual({
      "2026-03-10T10:00": ["no verified backup exists"],
    });
    expect(getKeepReasons([], none)).toEqual({});
  });

  it("prefers a verified backup, and keeps an unverified one if the period has no other", () => {
    const unverified = { verified: null };
    const policy = { ...keep, hourly: 2, daily: 0, weekly: 0, monthly: 0 };
    expect(
      getKeepReasons(
        [
          createBackupAt("2026-03-10T10:50", unverified),
          createBackupAt("2026-03-10T10:10"),
          createBackupAt("2026-03-10T09:10", unverified),
        ],
        policy,
      ),
    ).toEqual({
      "2026-03-10T10:50": ["newer than the newest verified backup"],
      "2026-03-10T10:10": ["hourly 1", "newest verified"],
      "2026-03-10T09:10": ["hourly 2"],
    });
  });

  it("keeps the last backup before a key-count drop until it is released", () => {
    const many = { expected: { ...createManifestFixture("dump-0").expected, keys: { db0: 1000 } } };
    const none = { hourly: 0, daily: 0, weekly: 0, monthly: 0 };
    const keyDrop = { fall: { time: "", keys: 0 } };
    const dropReasons = ["pinned (key count later dropped to 0)"];
    expect(
      getKeepReasons(
        [
          createBackupAt("2026-03-10T10:04"),
          createBackupAt("2026-03-10T10:03", { ...many, ...keyDrop, released: true }),
          createBackupAt("2026-03-10T10:02", keyDrop),
          createBackupAt("2026-03-10T10:01", keyDrop),
          createBackupAt("2026-03-10T10:00", { ...many, ...keyDrop }),
          createBackupAt("2025-03-10T10:00", { ...many, ...keyDrop }),
          createBackupAt("2024-03-10T10:00", many),
        ],
        none,
      ),
    ).toEqual({
      "2026-03-10T10:04": ["newest verified"],
      "2026-03-10T10:03": [],
      "2026-03-10T10:02": dropReasons,
      "2026-03-10T10:01": [],
      "2026-03-10T10:00": dropReasons,
      "2025-03-10T10:00": dropReasons,
      "2024-03-10T10:00": [],
    });
  });

  it("counts only periods that have a backup, so downtime does not expire backups", () => {
    const times = ["2026-03-10T10:00", "2026-01-01T10:00"];
    expect(getKeepReasons(times.map((time) => createBackupAt(time)))["2026-01-01T10:00"]).toEqual([
      "hourly 2",
      "daily 2",
      "monthly 2",
    ]);
  });
});

describe("retention under the default schedule", () => {
  const keep = { hourly: 0, daily: 5, weekly: 0, monthly: 0 };
  const owner = { now: Date.parse("2026-03-11"), isInHistory: () => true };
  const createBackup = (day: number, change: Partial<BackupManifest> = {}) =>
    createManifestFixture(String(day), {
      time: `2026-02-0${day}T12:00:00.000Z`,
      bytes: 100,
      isScheduled: true,
      ...change,
    });
  const backups = [
    createBackup(1, { isScheduled: false }),
    createBackup(2, { fall: { time: "2026-02-03T00:00:00.000Z", keys: 0 } }),
    ...[3, 4, 5, 6, 7, 8].map((day) => createBackup(day)),
  ];

  it.each([
    [null, ["3"]],
    [1_300, ["3"]],
    [500, ["5", "4", "3"]],
    [-5_000, ["7", "6", "5", "4", "3"]],
  ])(
    "with %j spare bytes, prunes %j, but never a manual, a pinned or the newest backup",
    (spareBytes, ids) => {
      const decisions = evaluateDefaultRetention(backups, keep, owner, spareBytes);
      expect(listPrunableBackups(decisions).map(({ id }) => id)).toEqual(ids);
    },
  );
});
