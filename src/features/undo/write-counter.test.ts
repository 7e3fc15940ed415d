import { expect, it } from "vitest";
import { NO_COLORS } from "../../terminal/colors.ts";
import type { ArchivedWrite } from "./archived-writes.ts";
import { renderWriteCounts } from "./render-writes.ts";
import { findBursts, WriteCounter } from "./write-counter.ts";
import { toWriteCountsJson } from "./writes-json.ts";

it("counts every write when key names without numbers would create a group each", () => {
  const counter = new WriteCounter({ from: 0, until: 3_599_000 });
  const toWord = (number: number) =>
    String(number).replaceAll(/\d/g, (digit) => "ghijklmnop".charAt(Number(digit)));
  for (let index = 0; index < 36_000; index++) {
    const write = { name: "set", db: 0, time: Math.floor(index / 10) * 1000 } as ArchivedWrite;
    counter.add(write, { db: 0, name: Buffer.from(`user:${toWord(index)}:cart`) });
  }
  const [group, ...others] = counter.list();
  expect([group?.prefix, group?.writes, group?.last, others]).toEqual(["user:*:cart", 36_000, 3_599_000, []]);
  expect([counter.intervalMs, new Set(group?.counts.values())]).toEqual([6_000, new Set([60])]);
});

it.each([
  [[5, 4, 90, 900, 40, 6, 5, 5], [{ firstInterval: 2, lastInterval: 4, writes: 1_030, peak: 900 }]],
  [[0, 9, 0, 0, 30], [{ firstInterval: 4, lastInterval: 4, writes: 30, peak: 30 }]],
  [[100, 120, 400, 90, 100], []],
  [[0, 0, 5, 0, 0], []],
])("finds the bursts in %j", (counts, bursts) => expect(findBursts(counts)).toEqual(bursts));

/** Returns the output for ten minutes with these writes. */
function countWrites(...runs: [name: string, firstSecond: number, seconds: number, perSecond: number][]) {
  const period = { from: 0, until: 599_000 };
  const counter = new WriteCounter(period);
  for (const [name, firstSecond, seconds, perSecond] of runs)
    for (let index = 0; index < seconds * perSecond; index++) {
      const write = {
        name,
        db: 0,
        time: (firstSecond + Math.floor(index / perSecond)) * 1000,
      } as ArchivedWrite;
      counter.add(write, name === "flushdb" ? null : { db: 0, name: Buffer.from(`price:${index}`) });
    }
  const json = toWriteCountsJson("shop", period, [], counter);
  return { json, text: renderWriteCounts(json, NO_COLORS) };
}

it("shows a smaller burst after a larger one of the same group, and keeps the busiest in `burst`", () => {
  const { json, text } = countWrites(["set", 60, 2, 2_500], ["set", 300, 10, 200]);
  const first = { from: "1970-01-01T00:01:00Z", until: "1970-01-01T00:01:01Z", writes: 5_000 };
  const second = { from: "1970-01-01T00:05:00Z", until: "1970-01-01T00:05:09Z", writes: 2_000 };
  expect(json.groups).toMatchObject([{ burst: first, bursts: [first, second] }]);
  expect(text).toMatch(new RegExp(`2000 .* ${second.from}..${second.until}`));
});

it("shows each flush with its own period", () => {
  const { text } = countWrites(["flushdb", 60, 1, 1], ["flushdb", 300, 1, 1]);
  for (const time of ["1970-01-01T00:01:00Z", "1970-01-01T00:05:00Z"])
    expect(text).toContain(`${time}..${time}`);
});

it("says how many bursts do not fit into the table", () => {
  const runs = Array.from({ length: 53 }, (_, run): Parameters<typeof countWrites>[0] => [
    "set",
    run * 10,
    1,
    30,
  ]);
  expect(countWrites(...runs).text).toContain("and 3 smaller bursts");
});
