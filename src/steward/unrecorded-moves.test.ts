import { beforeEach, describe, expect, it } from "vitest";
import { createClusterBuilder, buildDefaultCluster } from "../../test/kit/cluster.ts";
import { createMemoryStore } from "../../test/kit/memory-store.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import {
  SWITCHOVER_RECORD,
  type MasterMoveResult,
  type SwitchoverRecord,
} from "../operations/actions/switchover/switchover-record.ts";
import { getRequestedFailoverFlag, MasterChangeDetector } from "./unrecorded-moves.ts";

const [A, B] = ["redis-master", "redis-slave-1"];
const CHANGE = { from: A, to: B };
const records = new Map<string, unknown>();
let detector: MasterChangeDetector;

beforeEach(() => {
  records.clear();
  detector = new MasterChangeDetector(createMemoryStore({}, records));
});

/** A look that finds this master, with or without an operation at work. */
function createSnapshot(master: string | null, operation: string | null = null): Snapshot {
  const builder = buildDefaultCluster();
  builder.reportedMaster(master === null ? null : { ...builder.getAddress(master), node: master });
  return (operation === null ? builder : builder.operation(operation)).snapshot;
}

/** A switchover from A to B that a Sentinel was asked for. */
function storeSwitchover(change: Partial<SwitchoverRecord>): void {
  const base = {
    from: A,
    to: B,
    epoch: 0,
    reason: null,
    startedAt: 1,
    requestedSentinel: "redis-sentinel-3",
  };
  records.set(SWITCHOVER_RECORD.name, { ...base, state: "running", changed: [], moved: null, ...change });
}

const moved = { promoted: B, epoch: 1 } as MasterMoveResult;

describe("a move of the master", () => {
  it("is to be told of when nobody else does", async () => {
    expect(await detector.detect(A, createSnapshot(A))).toBeNull();
    expect(await detector.detect(null, createSnapshot(B))).toBeNull();
    expect(await detector.detect(A, createSnapshot(null))).toBeNull();
    expect(await detector.detect(A, createSnapshot(B))).toEqual(CHANGE);
  });

  it("is not, once, when one of us tells of it", async () => {
    detector.markRecorded(B, 1);
    expect(await detector.detect(A, createSnapshot(B))).toBeNull();
    expect(await detector.detect(A, createSnapshot(B))).toEqual(CHANGE);
  });

  it("is a switchover's that has recorded it", async () => {
    storeSwitchover({ moved });
    expect(await detector.detect(A, { ...createSnapshot(B, "switchover"), epoch: moved.epoch })).toBeNull();
    expect(await detector.detect(B, createSnapshot(B))).toBeNull();
  });

  it.each([
    ["a switchover", () => storeSwitchover({ moved, state: "done" })],
    ["a failover", () => detector.markRecorded(B, 1)],
  ])("is to be told of though %s of before went the same way", async (_, before) => {
    before();
    expect(await detector.detect(A, { ...createSnapshot(B), epoch: 3 })).toEqual(CHANGE);
  });

  it("is left open while a switchover is at work, and is its own once that has recorded it", async () => {
    storeSwitchover({});
    expect(await detector.detect(A, createSnapshot(B, "switchover"))).toBeNull();
    storeSwitchover({ moved, state: "done" });
    expect(await detector.detect(B, createSnapshot(B))).toBeNull();
    expect(await detector.detect(B, createSnapshot(B))).toBeNull();
  });

  it.each<[string, Partial<SwitchoverRecord>]>([
    ["failed after it, and was finished", { state: "done" }],
    ["died", {}],
  ])("is to be told of when the switchover %s", async (_, outcome) => {
    storeSwitchover({});
    expect(await detector.detect(A, createSnapshot(B, "switchover"))).toBeNull();
    storeSwitchover(outcome);
    expect(await detector.detect(B, createSnapshot(B))).toEqual(CHANGE);
    expect(await detector.detect(B, createSnapshot(B))).toBeNull();
  });

  it("is to be told of when the switchover under way had asked nobody yet", async () => {
    storeSwitchover({ requestedSentinel: null });
    expect(await detector.detect(A, createSnapshot(B, "switchover"))).toEqual(CHANGE);
  });
});

it("a failover was asked for when its old master was stopped by name, and not when it died", () => {
  const snapshotWithDownMaster = (desired: boolean) =>
    createClusterBuilder().down(A, { wanted: desired }).replica(B).sentinels(1).snapshot;
  expect(getRequestedFailoverFlag({ kind: "failover", from: A }, snapshotWithDownMaster(false))).toEqual({
    onRequest: true,
  });
  expect(getRequestedFailoverFlag({ kind: "failover", from: A }, snapshotWithDownMaster(true))).toEqual({});
  expect(getRequestedFailoverFlag({ kind: "node-down" }, snapshotWithDownMaster(false))).toEqual({});
  expect(getRequestedFailoverFlag({ kind: "failover", from: A }, null)).toEqual({});
});
