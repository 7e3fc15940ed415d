import { expect, it } from "vitest";
import {
  createKeyGroup,
  createLargeKey,
  MIB,
  NO_OVERHEAD,
} from "../../../../test/support/fixtures/memory-fixtures.ts";
import { DAY_MS, HOUR_MS } from "../../../base/units.ts";
import type { PastKeyCensus } from "../../../state/memory-records.ts";
import { correctOverestimate, summarizeCensus } from "./census-history.ts";

/** Takes a census of 100 MiB of sessions and a queue of the given size. */
function count(
  time: number,
  queueMib: number,
  history: PastKeyCensus[],
  stopReason: string | null = null,
  isGrowing = false,
) {
  const groups = [createKeyGroup("session:*", 100), createKeyGroup("queue:mailers", queueMib)];
  const keyBytes = (100 + queueMib) * MIB;
  const largeKeys = [createLargeKey({ bytes: queueMib * MIB })];
  const scan = { keys: 1_001, keyBytes, dataBytes: keyBytes, stopReason, groups, largeKeys };
  const memory = {
    node: "m",
    usedBytes: keyBytes,
    maxBytes: 0,
    overhead: NO_OVERHEAD,
    keys: 1_001,
    evictedKeys: 0,
    replId: "a",
    offset: 0,
    replId2: null,
    previousHistoryEnd: null,
  };
  return summarizeCensus({ time, durationMs: 1, node: "r", memory, isGrowing, scan }, history);
}

const countHourly = (sizes: number[]) =>
  sizes
    .slice(1)
    .reduce(
      (last, size, index) => count((index + 1) * HOUR_MS, size, last.details.history),
      count(0, sizes[0] ?? 0, []),
    );

it("reports no growth at the first census", () => {
  expect(countHourly([5]).summary).toMatchObject({
    baseline: null,
    groups: [{ growthBytes: null }, { growthBytes: null }],
  });
});

it("still names the growth when the memory has been full for hours", () => {
  const { summary, details } = countHourly([1, 1, 1, 80, 80, 80]);
  expect(summary.baseline?.time).toBe(2 * HOUR_MS);
  expect(summary.groups.map(({ growthBytes }) => growthBytes)).toEqual([0, 79 * MIB]);
  expect(details.largeKeys[0]?.growthBytes).toBe(79 * MIB);
});

it("prefers major growth of the last hour to the last minor one, but not that of earlier days", () => {
  const findBaseline = (importedAt: number) => {
    const imported = count(importedAt + 1, 80, count(importedAt, 1, []).details.history);
    return count(DAY_MS, 92, imported.details.history).summary.baseline?.time;
  };
  expect(findBaseline(DAY_MS - 60_000)).toBe(DAY_MS - 60_000);
  expect(findBaseline(0)).toBe(1);
});

it("measures steady growth from the newest census that shows it, even after an import", () => {
  const imported = count(1_000, 80, count(0, 1, []).details.history);
  expect(count(60_000, 86, imported.details.history, null, true).summary.baseline?.time).toBe(1_000);
});

it("measures steady growth from its start", () => {
  const { history } = countHourly([1, 1, 1, 11, 21, 31]).details;
  const { summary } = count(6 * HOUR_MS, 41, history, null, true);
  expect(summary.baseline?.time).toBe(2 * HOUR_MS);
  expect(summary.groups[1]?.growthBytes).toBe(40 * MIB);
});

it("reduces a key whose estimate exceeds all data", () => {
  const groups = [createKeyGroup("queue:mailers", 1_900), createKeyGroup("session:*", 75)];
  const largeKeys = [createLargeKey({ bytes: 1_900 * MIB })];
  const scan = {
    keys: 1_001,
    keyBytes: 1_975 * MIB,
    dataBytes: 87 * MIB,
    stopReason: null,
    groups,
    largeKeys,
  };
  expect(correctOverestimate(scan)).toMatchObject({
    keyBytes: 87 * MIB,
    groups: [{ pattern: "session:*" }, { bytes: 12 * MIB, bytesWithoutTtl: 12 * MIB }],
    largeKeys: [{ bytes: 12 * MIB }],
  });
});

it("does not take the excess of other keys from the largest one", () => {
  const groups = [createKeyGroup("queue:mailers", 54), createKeyGroup("stream:*", 64)];
  const largeKeys = [createLargeKey({ bytes: 54 * MIB })];
  const scan = { keys: 4, keyBytes: 118 * MIB, dataBytes: 66 * MIB, stopReason: null, groups, largeKeys };
  expect(correctOverestimate(scan)).toEqual(scan);
});

it("measures from the oldest census if nothing has grown much", () => {
  expect(countHourly([1, 2, 3]).summary.baseline?.time).toBe(0);
});

it("does not take a change of the patterns for growth", () => {
  const [past] = countHourly([1]).details.history;
  const groups = { "0 string session:acme:*": 50 * MIB, "0 string session:globex:*": 49 * MIB };
  const { summary } = count(HOUR_MS, 20, [{ ...past!, groups }]);
  expect(summary.groups.map(({ growthBytes }) => growthBytes)).toEqual([null, 20 * MIB]);
});

it("takes no shrinkage from an incomplete census, and does not keep it", () => {
  const { history } = countHourly([80]).details;
  const { summary, details } = count(HOUR_MS, 40, history, "the replica lags");
  expect(summary.groups[1]?.growthBytes).toBeNull();
  expect(details.history).toEqual(history);
});

it("keeps a small history that covers a week", () => {
  let history: PastKeyCensus[] = [];
  for (let time = 0; time <= 9 * DAY_MS; time += 2 * 60_000)
    history = count(time, 1, history).details.history;
  expect(history.length).toBeLessThan(80);
  expect((9 * DAY_MS - history[0]!.time) / DAY_MS).toBeCloseTo(7, 0);
});
