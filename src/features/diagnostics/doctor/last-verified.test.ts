import { expect, it } from "vitest";
import { createMemoryStore } from "../../../../test/support/fakes/memory-store.ts";
import { findLastFailoverTestTime } from "./last-verified.ts";

it("counts only passed sandbox drills that caused a failover", async () => {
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
  expect(await findLastFailoverTestTime(store)).toBe(0);
});
