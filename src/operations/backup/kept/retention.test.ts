import { describe, expect, it } from "vitest";
import { createManifestFixture } from "../../../../test/kit/backup-manifest.ts";
import type { BackupManifest } from "../manifest.ts";
import type { StoredItemSummary } from "./owner.ts";
import { evaluateRetention } from "./retention.ts";

describe("retention", () => {
  const keep = { hourly: 2, daily: 2, weekly: 1, monthly: 2 };
  const createBackupAt = (time: string, change: Partial<BackupManifest> = {}) =>
    createManifestFixture(`dump-${time}`, { time: new Date(`${time}Z`).toISOString(), ...change });
  const getKeepReasons = (backups: BackupManifest[], policy = keep, idsInHistory: string[] = []) => {
    const owner = {
      now: Date.parse("2026-03-11"),
      isInHistory: ({ id }: Pick<StoredItemSummary, "id">) => idsInHistory.includes(id),
    };
    return Object.fromEntries(
      evaluateRetention(backups, policy, owner).map(({ backup, keepReasons }) => [
        backup.id.slice(5),
        keepReasons,
      ]),
    );
  };

  it("keeps the newest good one of each hour, day, week and month, as many as wished", () => {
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
      "2026-03-10T10:50": ["hourly 1", "daily 1", "weekly 1", "monthly 1", "the last good one"],
      "2026-03-10T10:10": [],
      "2026-03-10T09:00": ["hourly 2"],
      "2026-03-10T08:00": [],
      "2026-03-09T23:00": ["daily 2"],
      "2026-02-27T12:00": ["monthly 2"],
      "2026-01-31T12:00": [],
    });
  });

  it("lets nothing go for one that says it is from the future, and keeps that, too", () => {
    const withoutFuture = getKeepReasons([
      createBackupAt("2026-03-10T10:50"),
      createBackupAt("2026-03-09T10:10"),
    ]);
    const future = ["2099-01-01T10:00", "2026-03-11T02:00"];
    const backups = [...future, "2026-03-10T10:50", "2026-03-09T10:10"].map((time) => createBackupAt(time));
    expect(getKeepReasons(backups)).toEqual({
      ...Object.fromEntries(future.map((time) => [time, ["dated later than now"]])),
      ...withoutFuture,
    });
    expect(getKeepReasons([createBackupAt(future[0] ?? "")])).toEqual({
      "2099-01-01T10:00": ["dated later than now"],
    });
  });

  it("lets nothing that the cluster remembers go for what it does not, however much of that there is", () => {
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

  it("never lets the last good one go, nor the newest, nor a bad one that is newer than the last good one", () => {
    const none = { hourly: 0, daily: 0, weekly: 0, monthly: 0 };
    const bad = {
      verified: { ...createManifestFixture("dump-0").verified, ok: false } as BackupManifest["verified"],
    };
    const newer = ["newer than the last good one"];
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
      "2026-03-09T10:00": ["the last good one"],
      "2026-03-08T10:00": [],
    });
    expect(getKeepReasons([createBackupAt("2026-03-10T10:00", bad)], none)).toEqual({
      "2026-03-10T10:00": ["no good one is left"],
    });
    expect(getKeepReasons([], none)).toEqual({});
  });

  it("prefers a good one to one that nobody could load, and has that rather than none", () => {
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
      "2026-03-10T10:50": ["newer than the last good one"],
      "2026-03-10T10:10": ["hourly 1", "the last good one"],
      "2026-03-10T09:10": ["hourly 2"],
    });
  });

  it("has the last one before keys went stay, until a person lets it go", () => {
    const many = { expected: { ...createManifestFixture("dump-0").expected, keys: { db0: 1000 } } };
    const none = { hourly: 0, daily: 0, weekly: 0, monthly: 0 };
    const keyDrop = { fall: { time: "", keys: 0 } };
    const dropReasons = ["before a fall to 0 keys"];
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
      "2026-03-10T10:04": ["the last good one"],
      "2026-03-10T10:03": [],
      "2026-03-10T10:02": dropReasons,
      "2026-03-10T10:01": [],
      "2026-03-10T10:00": dropReasons,
      "2025-03-10T10:00": dropReasons,
      "2024-03-10T10:00": [],
    });
  });

  it("counts periods that have a backup, not those on the calendar: a machine that was off loses nothing", () => {
    const times = ["2026-03-10T10:00", "2026-01-01T10:00"];
    expect(getKeepReasons(times.map((time) => createBackupAt(time)))["2026-01-01T10:00"]).toEqual([
      "hourly 2",
      "daily 2",
      "monthly 2",
    ]);
  });
});
