import { expect, it } from "vitest";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import { appendOffsetCheckpoint, type OffsetCheckpointLog } from "./offset-checkpoints.ts";

const createSnapshot = (masterOffset: number, replicaOffset: number, link: "up" | "down" = "up") =>
  createClusterBuilder()
    .master("a", { offset: masterOffset })
    .replica("b", { offset: replicaOffset, link })
    .sentinels(3).snapshot;

const getOffsets = (log: OffsetCheckpointLog | null) => log?.checkpoints.map(({ offset }) => offset);

it("keeps the last checkpoint that every replica has reached, and all later ones", () => {
  let log = appendOffsetCheckpoint(null, createSnapshot(10, 10));
  log = appendOffsetCheckpoint(log, createSnapshot(20, 15));
  log = appendOffsetCheckpoint(log, createSnapshot(30, 25));
  expect(getOffsets(log)).toEqual([20, 30]);
  // A disconnected replica may be promoted with the offset it had when its link broke.
  for (const offset of [40, 50]) log = appendOffsetCheckpoint(log, createSnapshot(offset, offset, "down"));
  expect(getOffsets(log)).toEqual([20, 30, 40, 50]);
  expect(getOffsets(appendOffsetCheckpoint(log, createSnapshot(60, 60)))).toEqual([60]);
});

it("starts a new log for a new master, and keeps the log while there is no master", () => {
  const log = appendOffsetCheckpoint(null, createSnapshot(10, 10));
  const withoutMaster = createClusterBuilder()
    .down("a")
    .replica("b")
    .sentinels(3)
    .reportedMaster(null).snapshot;
  expect(appendOffsetCheckpoint(log, withoutMaster)).toBe(log);
  const afterFailover = createClusterBuilder().replica("a").master("b", { offset: 12 }).sentinels(3).snapshot;
  expect(appendOffsetCheckpoint(log, afterFailover)).toMatchObject({
    master: "b",
    checkpoints: [{ offset: 12 }],
  });
});

it("limits the number of checkpoints while a replica is disconnected", () => {
  let log = appendOffsetCheckpoint(null, createSnapshot(1, 1));
  for (let offset = 2; offset < 2_000; offset++)
    log = appendOffsetCheckpoint(log, createSnapshot(offset, 1, "down"));
  expect(log?.checkpoints.length).toBeLessThanOrEqual(400);
  expect(getOffsets(log)?.[0]).toBe(1);
  expect(getOffsets(log)?.at(-1)).toBe(1_999);
});
