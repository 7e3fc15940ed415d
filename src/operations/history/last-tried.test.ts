import { expect, it } from "vitest";
import { memoryStore } from "../../../test/kit/memory-store.ts";
import { lastTried } from "./last-tried.ts";

it("counts drills in a sandbox that have passed, and moved the master or restored", async () => {
  const store = memoryStore();
  const marks = [
    "kill: passed",
    "restore: passed",
    "replica-loss: passed",
    "hang: FAILED",
    "restore: FAILED",
  ];
  for (const [time, mark] of marks.entries()) {
    const by = `vedette drill ${mark.split(":")[0]} --sandbox`;
    await store.tell({ time, kind: "drill", cause: `${mark}, 0 of 9 acknowledged writes lost`, by });
  }
  expect(await lastTried(store)).toEqual({ failover: 0, restore: 1 });
});
