import { expect, it } from "vitest";
import { groupKeysByPrefix } from "./key-sample.ts";

it("groups memory usage by key prefix and hides prefixes that few keys share", () => {
  const createKeys = (prefix: string, count: number, bytes: number) =>
    Array.from({ length: count }, (_, i): [string, number] => [`${prefix}${i}`, bytes]);
  const sampled = [
    ...createKeys("session:", 50, 100),
    ...createKeys("cart:", 47, 1_000),
    ...createKeys("TOKEN:", 2, 10),
    ["x", 10],
  ];
  expect(
    groupKeysByPrefix([
      { database: 0, size: 1_000, keys: sampled as [string, number][] },
      { database: 1, size: 3, keys: createKeys("cart:", 3, 7) },
    ]),
  ).toEqual([
    { prefix: "cart:", keys: 473, bytes: 470_021 },
    { prefix: "session:", keys: 500, bytes: 50_000 },
    { prefix: null, keys: 30, bytes: 300 },
  ]);
  expect(groupKeysByPrefix([])).toEqual([]);
});
