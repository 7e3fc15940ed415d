import { expect, it } from "vitest";
import type { RestoreResult } from "./restore.ts";
import { renderRestoreResult } from "./restore-command.ts";
import { NO_COLORS } from "../../terminal/colors.ts";

it("reports expired keys without treating them as a restore failure", () => {
  const renderHeadline = (found: number, expected: number) => {
    const result: RestoreResult = {
      cluster: "mymaster",
      source: "dump-1",
      master: "redis-master",
      keys: { db0: found },
      expected: { db0: expected },
      problems: [],
      epoch: 1,
      durationMs: 1,
    };
    return renderRestoreResult(result, NO_COLORS).split("\n")[0];
  };
  expect(renderHeadline(1010, 1010)).toBe("restored dump-1 to mymaster: 1010 keys, as expected");
  expect(renderHeadline(10, 1010)).toBe(
    "restored dump-1 to mymaster: 10 keys; another 1000 had expired, or clients have deleted them",
  );
});
