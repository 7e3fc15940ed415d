import { setImmediate as turn } from "node:timers/promises";
import { expect, it } from "vitest";
import { RequestCoalescer } from "./request-coalescer.ts";

it.each([
  ["same-tick", ["1", "1", "2", "3"]],
  ["in-flight", ["1", "1", "2", "1"]],
] as const)("shares one result between identical requests in %s mode", async (mode, expected) => {
  let executionCount = 0;
  const release: (() => void)[] = [];
  const coalescer = new RequestCoalescer<{ who: string }, string>(async () => {
    const result = String(++executionCount);
    await new Promise<void>((resolve) => release.push(resolve));
    return result;
  }, mode);
  const results = [
    coalescer.request({ who: "a" }),
    coalescer.request({ who: "a" }),
    coalescer.request({ who: "b" }),
  ];
  await turn();
  results.push(coalescer.request({ who: "a" }));
  for (const resolve of release) resolve();
  expect(await Promise.all(results)).toEqual(expected);
  await turn();
  const later = coalescer.request({ who: "a" });
  release.at(-1)?.();
  expect(await later).toBe(String(executionCount));
  expect(executionCount).toBe(mode === "same-tick" ? 4 : 3);
});
