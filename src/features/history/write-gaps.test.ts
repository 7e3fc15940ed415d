import { expect, it } from "vitest";
import type { HistoryEvent } from "../../state/history-file.ts";
import type { ReconstructedFailover } from "./failover-history.ts";
import { computeWriteGaps, findObservedOutages, omitFailoverOutages } from "./write-gaps.ts";

const MINUTE_MS = 60_000;
const createEvent = (
  time: number,
  kind: HistoryEvent["kind"],
  overrides: Partial<HistoryEvent> = {},
): HistoryEvent => ({
  time,
  kind,
  by: "supervisor",
  ...overrides,
});
const writesStoppedAt = (time: number) =>
  createEvent(time, "writes-stopped", { cause: "it has reached maxmemory" });
const writesResumedAt = (time: number) => createEvent(time, "writes-resumed");
const toRanges = (gaps: readonly { fromMs: number; toMs: number }[]) =>
  gaps.map(({ fromMs, toMs }) => [fromMs, toMs]);

it("reports only recorded outages and drops those whose end was not observed", () => {
  expect(
    toRanges(findObservedOutages([writesStoppedAt(1), writesResumedAt(5), writesStoppedAt(8)], 10)),
  ).toEqual([
    [1, 5],
    [8, 10],
  ]);
  expect(findObservedOutages([writesStoppedAt(1)], null)).toEqual([]);
  expect(
    toRanges(
      findObservedOutages(
        [writesStoppedAt(1), writesStoppedAt(8), createEvent(9, "operation", { by: "vedette down" })],
        20,
      ),
    ),
  ).toEqual([[8, 9]]);
  // The clock was set back between the two entries.
  expect(findObservedOutages([writesStoppedAt(9), writesResumedAt(5)], 20)).toEqual([]);
});

it("merges an observed outage with the failover that ended it and reports other outages separately", () => {
  const failover = {
    kind: "failover",
    time: 10 * MINUTE_MS + 6_000,
    from: "a",
    to: "b",
    writeGapMs: 500,
    durationsMs: {},
  } as ReconstructedFailover;
  const roles = new Map([["b", [{ fromMs: 0, toMs: 60 * MINUTE_MS, state: "master" as const }]]]);
  const outageEvents = [
    writesStoppedAt(5 * MINUTE_MS),
    writesResumedAt(6 * MINUTE_MS),
    writesStoppedAt(10 * MINUTE_MS),
    writesResumedAt(10 * MINUTE_MS + 8_000),
  ];
  const computeGaps = (history: HistoryEvent[]) =>
    computeWriteGaps(roles, [failover], [], findObservedOutages(history, null));
  expect(computeGaps(outageEvents)).toEqual([
    { fromMs: 5 * MINUTE_MS, toMs: 6 * MINUTE_MS, reason: "it has reached maxmemory" },
    { fromMs: 10 * MINUTE_MS, toMs: 10 * MINUTE_MS + 6_500, reason: "failover from a to b" },
  ]);
  // The new master also rejected writes at first.
  expect(toRanges(computeGaps([writesStoppedAt(10 * MINUTE_MS), writesResumedAt(12 * MINUTE_MS)]))).toEqual([
    [10 * MINUTE_MS, 12 * MINUTE_MS],
  ]);
  const failoverEvent = createEvent(10 * MINUTE_MS + 7_000, "failover", { from: "a", to: "b" });
  expect(omitFailoverOutages([...outageEvents, failoverEvent])).toEqual([
    ...outageEvents.slice(0, 2),
    failoverEvent,
  ]);
});
