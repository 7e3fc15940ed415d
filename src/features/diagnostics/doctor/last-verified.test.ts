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
