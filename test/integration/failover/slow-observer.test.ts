import { expect, it, onTestFinished, vi } from "vitest";
import { runVedetteInProcess } from "../../support/cli.ts";
import { SlowdownMeter, stretchTimeout, watchCpuStarvation } from "../../../src/base/cpu-starvation.ts";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import { observeCluster } from "../../../src/engine/observe-cluster.ts";
import { LiveCluster, ONE_SENTINEL_YAML } from "../../support/live-cluster.ts";
import { useSharedCluster } from "../../support/shared-cluster.ts";

const getCluster = useSharedCluster(() =>
  LiveCluster.createAndStart(`${ONE_SENTINEL_YAML}redis: { port: BASE, replicas: 1 }\n`),
);

function pretendSlowdown(slowdown: number, stretchesTimeouts: boolean): void {
  const measure = vi.spyOn(SlowdownMeter.prototype, "measure").mockReturnValue(slowdown);
  onTestFinished(watchCpuStarvation({ stretchesTimeouts }));
  onTestFinished(() => measure.mockRestore());
}

/** Freezes the replica, and resumes it if a second observation begins. */
async function observeSlowReplica() {
  const cluster = getCluster();
  const { nodes } = cluster.ctx.runtime;
  const processes = await nodes.inspect();
  const resume = () => void process.kill(pid, "SIGCONT");
  const pid = processes.find(({ node }) => node === "redis-slave-1")!.pid!;
  const inspect = vi.spyOn(nodes, "inspect").mockImplementation(async () => {
    if (inspect.mock.calls.length > 1) resume();
    return processes;
  });
  process.kill(pid, "SIGSTOP");
  try {
    return await observeCluster(cluster.ctx);
  } finally {
    inspect.mockRestore();
    resume();
  }
}

it.each([
  [1, "unreachable"],
  [5, "up"],
])("at a slowdown of %i, a command sees a replica that misses one query as %s", async (slowdown, state) => {
  pretendSlowdown(slowdown, true);
  expect((await observeSlowReplica()).nodes[1]?.state).toBe(state);
});

it("keeps a starved supervisor's timeouts, and blames the host for a missing reply", async () => {
  pretendSlowdown(20, false);
  expect(stretchTimeout(1_000)).toBe(1_000);
  const codes = evaluateFindings(getCluster().topology, await observeSlowReplica()).map(({ code }) => code);
  expect(codes).toContain("HOST_OVERLOADED");
  expect(codes).not.toContain("NODE_UNREACHABLE");
});

it("refuses a drill on a starved host", async () => {
  pretendSlowdown(20, true);
  const { code, out, err } = await runVedetteInProcess(getCluster().dir, "drill", "replica-loss", "--yes");
  expect([code, out + err]).toEqual([1, expect.stringContaining("this host is overloaded")]);
});

it.each([
  [7, 1_000],
  [8, 2_000],
  [500, 15_000],
])("at a slowdown of %i, a command's timeout of 1 s becomes %i ms", (slowdown, expected) => {
  pretendSlowdown(slowdown, true);
  expect(stretchTimeout(1_000)).toBe(expected);
});
