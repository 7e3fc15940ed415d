import { expect, it, onTestFinished, vi } from "vitest";
import { systemClock } from "../../base/clock.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { FrozenMasterDemoter } from "../../engine/actions/promotion/pending-demotion.ts";
import type { Context } from "../../engine/context.ts";
import { SplitBrainGuard } from "./split-brain-guard.ts";

it("retries a demotion after an error that is not from Redis, and logs that error once", async () => {
  const demote = vi
    .spyOn(FrozenMasterDemoter.prototype, "demote")
    .mockRejectedValueOnce(new Error("permission denied"))
    .mockRejectedValueOnce(new Error("permission denied"))
    .mockResolvedValue({ applied: Promise.resolve() });
  onTestFinished(() => demote.mockRestore());
  const lines: string[] = [];
  const { topology } = parseTopology("redis: { replicas: 1 }", "/srv/vedette.yaml", "vedette.yaml");
  const ctx = {
    topology,
    clock: systemClock,
    report: (line: string) => lines.push(line),
  } as unknown as Context;
  const demoted = await new Promise((resolve) => {
    const events = { onMasterReplaced: () => null, onDemoted: resolve };
    const guard = new SplitBrainGuard(ctx, { master: "redis-master", epoch: 0 }, events);
    guard.enforceDecision({ master: "redis-slave-1", epoch: 1 }, null);
  });
  expect(demoted).toBe("redis-master");
  expect(lines.filter((line) => line.includes("permission denied"))).toEqual([
    "redis-master: could not demote it; retrying: permission denied",
  ]);
});
