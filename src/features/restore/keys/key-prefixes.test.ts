import { expect, it } from "vitest";
import { PrefixCounter, renderPrefixCounts } from "./key-prefixes.ts";

it("counts keys by database and prefix, and escapes control characters", () => {
  const counter = new PrefixCounter();
  counter.add(10, Buffer.from("a:1"));
  for (const name of ["\x1b:1", "plain", "b:1", "b:2:3"]) counter.add(2, Buffer.from(name));
  expect(renderPrefixCounts(counter.list(), "")).toEqual([
    "2 db2 b:*",
    String.raw`1 db2 \x1b:*`,
    "1 db2 (other names)",
    "1 db10 a:*",
  ]);
});

it("sums up the smallest groups when every key has its own prefix", () => {
  const counter = new PrefixCounter();
  for (let i = 0; i < 20_000; i += 1) counter.add(0, Buffer.from(`${i}:name`));
  expect(counter.list().slice(20)).toEqual([{ db: 0, prefix: null, keys: 19_980 }]);
});
