import { beforeEach, describe, expect, it } from "vitest";
import { createClusterBuilder, buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { createMemoryStore } from "../../../test/support/fakes/memory-store.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import {
  SWITCHOVER_RECORD,
  type MasterMoveMeasurements,
  type SwitchoverRecord,
} from "../../state/switchover-record.ts";
import { getRequestedFailoverFlag, MasterChangeDetector } from "./master-change-detector.ts";

const [A, B] = ["redis-master", "redis-slave-1"];
const CHANGE = { from: A, to: B };
const records = new Map<string, unknown>();
let detector: MasterChangeDetector;

beforeEach(() => {
  records.clear();
  detector = new MasterChangeDetector(createMemoryStore({}, records));
});

/** Builds a snapshot with the given master and, optionally, a running operation. */
function createSnapshot(master: string | null, operation: string | null = null): Snapshot {
  const builder = buildDefaultCluster();
  builder.reportedMaster(master === null ? null : { ...builder.getAddress(master), node: master });
  return (operation === null ? builder : builder.operation(operation)).snapshot;
}

/** Stores the record of a switchover from A to B whose failover has been requested from a Sentinel. */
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

const moved = { promoted: B, epoch: 1 } as MasterMoveMeasurements;

describe("detecting master changes", () => {
  it("reports a change that no other component records", async () => {
    expect(await detector.detect(A, createSnapshot(A))).toBeNull();
    expect(await detector.detect(null, createSnapshot(B))).toBeNull();
    expect(await detector.detect(A, createSnapshot(null))).toBeNull();
    expect(await detector.detect(A, createSnapshot(B))).toEqual(CHANGE);
  });

  it("skips a change once after it was marked as recorded", async () => {
    detector.markRecorded(B, 1);
    expect(await detector.detect(A, createSnapshot(B))).toBeNull();
    expect(await detector.detect(A, createSnapshot(B))).toEqual(CHANGE);
  });

  it("skips two recorded changes although the first is observed only after the second", async () => {
    detector.markRecorded(B, 1);
    detector.markRecorded("redis-slave-2", 2);
    expect(await detector.detect(A, { ...createSnapshot(B), epoch: 1 })).toBeNull();
    expect(await detector.detect(B, { ...createSnapshot("redis-slave-2"), epoch: 2 })).toBeNull();
  });

  it("skips a change that a switchover has recorded", async () => {
    storeSwitchover({ moved });
    expect(await detector.detect(A, { ...createSnapshot(B, "switchover"), epoch: moved.epoch })).toBeNull();
    expect(await detector.detect(B, createSnapshot(B))).toBeNull();
  });

  it.each([
    ["a switchover", () => storeSwitchover({ moved, state: "done" })],
    ["a failover", () => detector.markRecorded(B, 1)],
  ])("reports a change even if %s promoted the same node earlier", async (_, before) => {
    before();
    expect(await detector.detect(A, { ...createSnapshot(B), epoch: 3 })).toEqual(CHANGE);
  });

  it("defers a change during a switchover, and skips it once the switchover has recorded it", async () => {
    storeSwitchover({});
    expect(await detector.detect(A, createSnapshot(B, "switchover"))).toBeNull();
    storeSwitchover({ moved, state: "done" });
    expect(await detector.detect(B, createSnapshot(B))).toBeNull();
    expect(await detector.detect(B, createSnapshot(B))).toBeNull();
  });

  it.each<[string, Partial<SwitchoverRecord>]>([
    ["failed after the promotion and was cleaned up", { state: "done" }],
    ["died", {}],
  ])("reports the change if the switchover %s", async (_, outcome) => {
    storeSwitchover({});
    expect(await detector.detect(A, createSnapshot(B, "switchover"))).toBeNull();
    storeSwitchover(outcome);
    expect(await detector.detect(B, createSnapshot(B))).toEqual(CHANGE);
    expect(await detector.detect(B, createSnapshot(B))).toBeNull();
  });

  it("reports the change if the running switchover has not requested a failover yet", async () => {
    storeSwitchover({ requestedSentinel: null });
    expect(await detector.detect(A, createSnapshot(B, "switchover"))).toEqual(CHANGE);
  });
});

it("marks a failover as requested if the old master was stopped on request, but not if it crashed", () => {
  const snapshotWithDownMaster = (desired: boolean) =>
    createClusterBuilder().down(A, { shouldRun: desired }).replica(B).sentinels(1).snapshot;
  expect(getRequestedFailoverFlag({ kind: "failover", from: A }, snapshotWithDownMaster(false))).toEqual({
    onRequest: true,
  });
  expect(getRequestedFailoverFlag({ kind: "failover", from: A }, snapshotWithDownMaster(true))).toEqual({});
  expect(getRequestedFailoverFlag({ kind: "node-down" }, snapshotWithDownMaster(false))).toEqual({});
  expect(getRequestedFailoverFlag({ kind: "failover", from: A }, null)).toEqual({});
});
