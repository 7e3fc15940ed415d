/** @module-tag extended */
import { expect, it } from "vitest";
import { runFaultSoak } from "../kit/soak.ts";

// The beginning of `make soak`: with this seed a replica, the master, a Sentinel and the steward are killed.
it("survives the death of any process", async () => {
  const result = await runFaultSoak({ seed: 12, limit: { faults: 4 }, faults: "any", log: () => {} });
  expect(result.faults).toEqual([
    "killed redis-slave-2",
    "killed redis-master (master)",
    "killed redis-sentinel-1",
    "killed steward",
  ]);
  expect(result.confirmed).toBeGreaterThan(50);
});
