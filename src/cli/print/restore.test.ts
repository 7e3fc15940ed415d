import { expect, it } from "vitest";
import type { RestoreResult } from "../../operations/restore/restore.ts";
import { printRestored } from "./restore.ts";
import { PLAIN } from "./colours.ts";

it("keys that had run out are no fault of a restore, and are not passed over", () => {
  const told = (found: number, expected: number) => {
    const result: RestoreResult = {
      cluster: "mymaster",
      what: "dump-1",
      master: "redis-master",
      keys: { db0: found },
      expected: { db0: expected },
      problems: [],
      epoch: 1,
      ms: 1,
    };
    return printRestored(result, PLAIN).split("\n")[0];
  };
  expect(told(1010, 1010)).toBe("mymaster holds dump-1: 1010 keys, as many as it should");
  expect(told(10, 1010)).toBe("mymaster holds dump-1: 10 keys; 1000 more had run out");
});
