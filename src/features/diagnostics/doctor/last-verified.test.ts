import { expect, it } from "vitest";
import { createMemoryStore } from "../../../../test/support/memory-store.ts";
import { findLastSuccessfulDrills } from "./last-verified.ts";

it("counts only passed sandbox drills that caused a failover or restored a backup", async () => {
  const store = createMemoryStore();
  const drills = [
    { scenario: "kill", ok: true },
    { scenario: "restore", ok: true },
    { scenario: "replica-loss", ok: true },
    { scenario: "hang", ok: false },
    { scenario: "restore", ok: false },
  ];
  for (const [time, drill] of drills.entries())
    await store.appendEvent({ time, kind: "drill", ...drill, by: "vedette drill" });
  expect(await findLastSuccessfulDrills(store)).toEqual({ failover: 0, restore: 1 });
});

it("counts only the failover of a test-failover that passed", async () => {
  const store = createMemoryStore();
  const by = "vedette test-failover";
  const failover = { kind: "failover", from: "redis-master", to: "redis-slave-1", by } as const;
  await store.appendEvent({ ...failover, time: 0, ok: true });
  await store.appendEvent({ ...failover, time: 1, ok: false });
  // The command ends an expired failover pause before it checks its preconditions.
  await store.appendEvent({ time: 2, kind: "resume", by });
  expect((await findLastSuccessfulDrills(store)).failover).toBe(0);
});
