import { expect, it } from "vitest";
import type { KeptFiles } from "../cluster/maintenance-status.ts";
import { createFailoverEntry, mergeFailoverLogs, type FailoverEntry } from "./failover-entries.ts";
import { KEPT_FILES_RECORD } from "./state-records.ts";

const createEntry = (epoch: number | null, at: number, fields: Partial<FailoverEntry> = {}) =>
  createFailoverEntry(`epoch-${epoch}`, at, { epoch, ...fields });

it("merges two failover logs into one entry per epoch, in order, with the most evidence", () => {
  const lost = createEntry(1, 1_000, { answer: "lost", state: "closed" });
  const second = createEntry(2, 2_000);
  const open = createEntry(3, 3_000, { state: "open" });
  const one = [lost, createEntry(3, 4_000, { state: "closed" })];
  const other = [createEntry(1, 5_000, { state: "open" }), second, open];
  expect(mergeFailoverLogs(one, other)).toEqual([lost, second, open]);
  expect(mergeFailoverLogs(other, one)).toEqual([lost, second, open]);
});

it("keeps the list of covered files when another host lacks it", () => {
  const final = createEntry(1, 0, { coveredFiles: [] });
  expect(mergeFailoverLogs([createEntry(1, 0)], [final])).toEqual([final]);
});

it("keeps every incident of two failover logs, but only one for the same files", () => {
  const createIncident = (at: number, prefix: string) =>
    createEntry(null, at, { files: [{ node: "a", prefix, count: 0 }] });
  const [first, again, other] = [
    createIncident(1_000, "x"),
    createIncident(2_000, "x"),
    createIncident(3_000, "y"),
  ];
  expect(mergeFailoverLogs([first], [again, other])).toEqual([first, other]);
});

it("keeps the verdict that files are newer when another host has recorded them as unknown", () => {
  const unknown: KeptFiles = {
    node: "a",
    dir: "held/unclean-stop/1",
    rdbFile: null,
    lastWriteAt: 1,
    verdict: "unknown",
    master: null,
    isSetAside: false,
  };
  const [newer, other]: [KeptFiles, KeptFiles] = [
    { ...unknown, verdict: "newer" },
    { ...unknown, node: "b" },
  ];
  expect(KEPT_FILES_RECORD.merge?.([unknown, other], [newer])).toEqual([newer, other]);
});
