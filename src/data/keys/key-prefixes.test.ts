import { expect, it } from "vitest";
import { PrefixCounter, renderPrefixCounts } from "./key-prefixes.ts";

it("counts keys by database and the fixed parts of their names, without control characters", () => {
  const counter = new PrefixCounter();
  counter.add(10, Buffer.from("a:1"));
  for (const name of ["\x1b:1", "plain", "b:1", "b:2:3"]) counter.add(2, Buffer.from(name));
  expect(renderPrefixCounts(counter.list(), "")).toEqual([
    "2 db2 b:*",
    "1 db2 plain",
    "1 db2 (other names)",
    "1 db10 a:*",
  ]);
});

it("groups names that begin with an ID", () => {
  const counter = new PrefixCounter();
  for (let i = 0; i < 20_000; i += 1) counter.add(0, Buffer.from(`${i}:name`));
  expect(counter.list()).toEqual([{ db: 0, prefix: "*:name", keys: 20_000 }]);
});

it("sums up the groups after the twentieth", () => {
  const counter = new PrefixCounter();
  for (const letter of "abcdefghijklmnopqrstuvwxyz") counter.add(0, Buffer.from(`${letter}:1`));
  expect(counter.list().slice(20)).toEqual([{ db: 0, prefix: null, keys: 6 }]);
});
