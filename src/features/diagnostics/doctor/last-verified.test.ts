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

it("counts only the failover of a test-failover that passed", async () => {
  const store = createMemoryStore();
  const by = "vedette test-failover";
  const failover = { kind: "failover", from: "redis-master", to: "redis-slave-1", by } as const;
  const writes = "0 of 9 acknowledged writes lost";
  await store.appendEvent({ ...failover, time: 0, cause: `test-failover (kill): ${writes}` });
  await store.appendEvent({ ...failover, time: 1, cause: `test-failover (kill): FAILED, ${writes}` });
  // The command ends an expired failover pause before it checks its preconditions.
  await store.appendEvent({ time: 2, kind: "resume", by });
  expect((await findLastSuccessfulDrills(store)).failover).toBe(0);
});
