import { expect, it } from "vitest";
import { createMemoryStore } from "../../../../test/support/memory-store.ts";
import { findLastSuccessfulDrills } from "./last-verified.ts";

it("counts only passed sandbox drills that caused a failover or restored a backup", async () => {
  const store = createMemoryStore();
  const outcomes = [
    "kill: passed",
    "restore: passed",
    "replica-loss: passed",
    "hang: FAILED",
    "restore: FAILED",
  ];
  for (const [time, outcome] of outcomes.entries()) {
    const by = `vedette drill ${outcome.split(":")[0]} --sandbox`;
    await store.appendEvent({
      time,
      kind: "drill",
      cause: `${outcome}, 0 of 9 acknowledged writes lost`,
      by,
    });
  }
  expect(await findLastSuccessfulDrills(store)).toEqual({ failover: 0, restore: 1 });
});
