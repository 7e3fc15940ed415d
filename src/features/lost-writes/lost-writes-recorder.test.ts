import { expect, it } from "vitest";
import type { MasterMoveMeasurements, SwitchoverRecord } from "../../state/switchover-record.ts";
import { classifyMasterChangeWriteLoss } from "./lost-writes-recorder.ts";

const MOVE = { from: "a", to: "b", epoch: 2, offset: 100 };
const MOVED = { promoted: "b", epoch: 2, offset: 100, lost: 0 } as MasterMoveMeasurements;
const RECORD = { from: "a", startedAt: 50_000, state: "done", moved: MOVED } as SwitchoverRecord;

it.each<[string, Partial<SwitchoverRecord>, string]>([
  ["lost no writes", {}, "lossless"],
  ["could not rule out lost writes", { moved: { ...MOVED, lost: null } }, "may-have-lost"],
  ["promoted a replica that was behind", { moved: { ...MOVED, offset: 101 } }, "may-have-lost"],
  ["belongs to an earlier epoch", { moved: { ...MOVED, epoch: 1 } }, "may-have-lost"],
  ["started from another master", { from: "c" }, "may-have-lost"],
  ["was undone", { state: "undone", moved: null }, "may-have-lost"],
  ["is running", { state: "running", moved: null }, "undecided"],
  ["has been running for a long time", { state: "running", moved: null, startedAt: 0 }, "may-have-lost"],
])("classifies the master change when the last switchover %s", (_, change, expected) => {
  expect(classifyMasterChangeWriteLoss({ ...RECORD, ...change }, MOVE, 51_000)).toBe(expected);
});

it("a change of master without a switchover record may have lost writes", () => {
  expect(classifyMasterChangeWriteLoss(null, MOVE, 0)).toBe("may-have-lost");
});
