import { describe, expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import {
  NodeProgressStallTracker,
  listLoadSyncSaveProgress,
  describeLoadSyncSaveProgress,
  type LoadSyncSaveProgress,
} from "./node-progress.ts";
import type { Progress } from "../snapshot.ts";

const GB = 1e9;
const createLoadTask = (done: number, total: number | null = 2 * GB): LoadSyncSaveProgress => ({
  node: "redis-master",
  progress: { work: "load", done, total, unit: "bytes" },
});

describe("node progress", () => {
  it.each<[LoadSyncSaveProgress, number | null, string]>([
    [createLoadTask(0.5 * GB), null, "redis-master is loading its data: 25 % of 2 GB"],
    [
      createLoadTask(0.5 * GB),
      25e6,
      "redis-master is loading its data: 25 % of 2 GB, 25 MB/s, about 1m left",
    ],
    [createLoadTask(2 * GB), 25e6, "redis-master is loading its data: 100 % of 2 GB, 25 MB/s"],
    [createLoadTask(0.5 * GB, null), 25e6, "redis-master is loading its data: 500 MB, 25 MB/s"],
    [
      { node: "a", progress: { work: "save", done: 10, total: 1000, unit: "keys" } },
      99.6,
      "a is saving its data: 1 % of 1000 keys, 100 keys/s, about 10s left",
    ],
  ])("describes %o at %s per second as: %s", (task, perSecond, sentence) => {
    expect(describeLoadSyncSaveProgress(task, perSecond)).toBe(sentence);
  });

  it("lists the least advanced node first, and a save only when a replica waits for it", () => {
    const save: Progress = { work: "save", done: 1, total: 100, unit: "keys" };
    const copy: Progress = { work: "sync", done: 50, total: 100, unit: "bytes" };
    const listBusyNodes = (link: "up" | "sync", done: number) =>
      listLoadSyncSaveProgress(
        createClusterBuilder()
          .master("m", { progress: save })
          .replica("a", { link, progress: { ...copy, done } })
          .replica("b", { progress: { ...copy, done: 90 } })
          .sentinels(3).snapshot,
      ).map(({ node }) => node);
    expect(listBusyNodes("sync", 50)).toEqual(["a", "b"]);
    expect(listBusyNodes("sync", 0)).toEqual(["a", "m", "b"]);
  });
});

describe("progress tracking", () => {
  it("computes the rate from recent samples only", () => {
    const tracker = new NodeProgressStallTracker();
    tracker.record(1_000, [createLoadTask(100)]);
    tracker.record(3_000, [createLoadTask(500)]);
    expect(tracker.getElapsedMs(3_000, createLoadTask(500))).toBe(2_000);
    expect(tracker.getRatePerSecond(3_000, createLoadTask(500))).toBe(200);
    for (const at of [20_000, 40_000, 60_000]) tracker.record(at, [createLoadTask(500)]);
    expect(tracker.getRatePerSecond(60_000, createLoadTask(500)), "the task has stalled").toBe(0);
    tracker.record(61_000, []);
    tracker.record(62_000, [createLoadTask(600)]);
    expect(tracker.getRatePerSecond(62_000, createLoadTask(600)), "the task has restarted").toBeNull();
  });

  it("stops counting progress when a sync keeps restarting", () => {
    const tracker = new NodeProgressStallTracker();
    const countAdvancesInAttempt = () => {
      const before = tracker.advances;
      for (const done of [0, 40, 80]) tracker.record(0, [createLoadTask(done)]);
      return tracker.advances - before;
    };
    expect([
      countAdvancesInAttempt(),
      countAdvancesInAttempt(),
      countAdvancesInAttempt(),
      countAdvancesInAttempt(),
      countAdvancesInAttempt(),
    ]).toEqual([3, 3, 3, 0, 0]);
    for (const done of [81, 82, 100]) tracker.record(0, [createLoadTask(done)]);
    expect(tracker.advances, "beyond the previous best").toBe(10);
  });
});
