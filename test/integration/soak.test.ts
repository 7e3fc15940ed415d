/** @module-tag extended */
import { expect, it } from "vitest";
import { runFaultSoak } from "../support/fault-soak.ts";

// Runs the first four faults of `make soak`. With this random seed, it kills a replica, the master, a
// Sentinel and the supervisor.
it("survives a kill of a replica, the master, a Sentinel and the supervisor", async () => {
  const result = await runFaultSoak({ seed: 12, limit: { faults: 4 }, faults: "any", log: () => {} });
  expect(result.faults).toEqual([
    "killed redis-slave-2",
    "killed redis-master (master)",
    "killed redis-sentinel-1",
    "killed supervisor",
  ]);
  expect(result.confirmed).toBeGreaterThan(50);
});
