import { expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import { systemClock } from "../../base/clock.ts";
import type { ObservingContext } from "../../engine/context.ts";
import { createSlowLogMetricsTask } from "./slowlog-metrics-task.ts";
import { SupervisorMetrics } from "./supervisor-metrics.ts";

it("records the newest slow log ID of each node, and skips a node whose query fails", async () => {
  const { topology, snapshot } = buildDefaultCluster();
  const call = async (port: number) => {
    if (port === 6379) throw new Error("the reply exceeds the size limit");
    return port === 6380 ? [[7, 1, 1, ["GET"]]] : [];
  };
  const connections = {
    get: async ({ port }: { port: number }) => ({ connection: { call: () => call(port) } }),
  };
  const ctx = {
    topology,
    access: { tls: null },
    clock: systemClock,
    connections,
  } as unknown as ObservingContext;
  const metrics = new SupervisorMetrics("0", "local");
  metrics.recordLead(true);
  await createSlowLogMetricsTask(ctx, metrics).run(snapshot, new AbortController().signal);
  const text = await metrics.render();
  expect(text).toContain('vedette_slowlog_last_id{node="redis-slave-1"} 7');
  expect(text).toContain('vedette_slowlog_last_id{node="redis-slave-2"} -1');
  expect(text).not.toContain('vedette_slowlog_last_id{node="redis-master"}');
});
