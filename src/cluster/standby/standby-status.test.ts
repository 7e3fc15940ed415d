import { expect, it } from "vitest";
import {
  buildDefaultCluster,
  buildStandbyCluster,
  FIXTURE_NOW,
} from "../../../test/support/fixtures/cluster-builder.ts";
import {
  isSourceArchiving,
  toStandbyStatus,
  type StandbyProgress,
  type StandbyRecord,
} from "./standby-status.ts";
import { summarizeStandby, toStandbyJson } from "./standby-summary.ts";

const createRecord = (phase: StandbyRecord["phase"]): StandbyRecord => ({
  of: "shop",
  source: "shop-1a",
  phase,
});

it.each([
  ["an ordinary cluster without a master", null, null, false, null],
  ["a standby whose file no longer has the key", null, createRecord("following"), false, "following"],
  ["a promotion that has made a node master", "shop", createRecord("starting"), true, "starting"],
  ["a promoted cluster without a master", "shop", createRecord("promoted"), false, null],
  ["a running cluster whose file has gained the key", "shop", null, true, null],
  ["nodes that have started without a record", "shop", null, false, "unconfirmed"],
  [
    "a promoted cluster that is to follow another source",
    "other",
    createRecord("promoted"),
    false,
    "unconfirmed",
  ],
])("finds the phase of %s", (_, of, record, hasMaster, phase) => {
  const { topology, snapshot } = hasMaster ? buildDefaultCluster() : buildStandbyCluster();
  const standby = of === null ? null : { of };
  expect(toStandbyStatus({ ...topology, standby }, { record, progress: null }, snapshot)?.phase ?? null).toBe(
    phase,
  );
});

const getStandby = (progress: Partial<StandbyProgress> = {}) =>
  buildStandbyCluster(progress).snapshot.standby!;
const ARCHIVE = getStandby().progress!.archive!;

it.each<[boolean | null, string, Partial<StandbyProgress>]>([
  [true, "after three intervals of silence", { archive: { ...ARCHIVE, changedAt: FIXTURE_NOW - 31_000 } }],
  [false, "after a longer silence", { archive: { ...ARCHIVE, changedAt: FIXTURE_NOW - 31_001 } }],
  [
    true,
    "after 10 s of silence with a short interval",
    { archive: { ...ARCHIVE, intervalMs: 1_000, changedAt: FIXTURE_NOW - 11_000 } },
  ],
  [false, "after its shutdown", { archive: { ...ARCHIVE, isFinal: true } }],
  [true, "while a damaged segment stops the standby", { problem: { kind: "damage", message: "" } }],
  [null, "while the store is unreachable", { problem: { kind: "store", message: "" } }],
  [null, "before the store was read", { archive: null }],
  [null, "if the report is old", { at: FIXTURE_NOW - 31_000 }],
  [null, "if the report is from the future", { at: FIXTURE_NOW + 31_000 }],
])("answers %s to whether the source is archiving %s", (answer, _, progress) => {
  expect(isSourceArchiving(getStandby(progress), FIXTURE_NOW)).toBe(answer);
});

it("summarizes the source, the lag and whether the source is archiving", () => {
  expect(summarizeStandby(getStandby(), FIXTURE_NOW)).toBe(
    "standby of shop, complete up to 2026-01-02 03:04:01 UTC (4s ago); the source is archiving",
  );
  const ended = getStandby({ archive: { ...ARCHIVE, isFinal: true } });
  expect(summarizeStandby(ended, FIXTURE_NOW)).toMatch(/; the source is not archiving$/);
  expect(toStandbyJson({ ...buildStandbyCluster().snapshot, standby: ended })).toEqual({
    source: "shop",
    completeUntil: "2026-01-02T03:04:01.678Z",
    sourceArchiving: false,
  });
});

it("claims nothing before the feeder has reported", () => {
  const standby = { ...getStandby(), progress: null };
  expect(summarizeStandby(standby, FIXTURE_NOW)).toBe(
    "standby of shop, no data yet; it is unknown whether the source is archiving",
  );
  expect(toStandbyJson({ ...buildStandbyCluster().snapshot, standby })).toEqual({
    source: "shop",
    completeUntil: null,
    sourceArchiving: null,
  });
});
