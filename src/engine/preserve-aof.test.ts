import { expect, it, vi } from "vitest";
import { buildDefaultCluster } from "../../test/support/cluster-builder.ts";
import { systemClock } from "../base/clock.ts";
import type { ObservingContext } from "./context.ts";
import { tryPreserveAof } from "./preserve-aof.ts";

it.each([
  ["input/output error", () => Promise.reject(new Error("input/output error"))],
  ["timed out after 4 s", () => new Promise(() => {})],
])("lets the demotion continue, and reports: %s", async (reason, pinAofFiles) => {
  const report = vi.fn<(line: string) => void>();
  const clock = { sleep: () => systemClock.sleep(0) };
  const ctx = { topology: buildDefaultCluster().topology, runtime: { data: { pinAofFiles } }, clock, report };
  await tryPreserveAof(ctx as unknown as ObservingContext, "redis-master", 1);
  expect(report.mock.calls.map(([line]) => line)).toEqual([
    `could not preserve the last writes of redis-master: ${reason}`,
  ]);
});
