import { expect, it } from "vitest";
import type { ArchivedWrite } from "./archived-writes.ts";
import { findBurst, WriteCounter } from "./write-counter.ts";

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
  [[5, 4, 90, 900, 40, 6, 5, 5], { firstInterval: 2, lastInterval: 4, writes: 1_030 }],
  [[0, 0, 0, 0, 30], { firstInterval: 4, lastInterval: 4, writes: 30 }],
  [[100, 120, 400, 90, 100], null],
  [[0, 0, 5, 0, 0], null],
])("finds the burst in %j", (counts, burst) => expect(findBurst(counts)).toEqual(burst));
