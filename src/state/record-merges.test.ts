import { expect, it } from "vitest";
import { createFailoverEntry, mergeFailoverLogs, type FailoverEntry } from "./failover-entries.ts";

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

it("keeps every incident of two failover logs, but only one for the same power cut", () => {
  const createIncident = (at: number, bootId: string) => createEntry(null, at, { from: "a", bootId });
  const [first, again, other] = [
    createIncident(1_000, "x"),
    createIncident(2_000, "x"),
    createIncident(3_000, "y"),
  ];
  expect(mergeFailoverLogs([first], [again, other])).toEqual([first, other]);
});
