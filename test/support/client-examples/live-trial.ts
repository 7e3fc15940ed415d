import { expect } from "vitest";
import { runVedetteAsync } from "../cli.ts";
import { LiveCluster, MEDIUM_DOWN_AFTER_YAML } from "../live-cluster.ts";
import type { TrialCluster } from "./failover-trial.ts";

/** Starts a cluster with a supervisor, passes it to `runTrial`, and then destroys it. */
export async function withTrialCluster<T>(
  yaml: string,
  runTrial: (cluster: TrialCluster) => Promise<T>,
): Promise<T> {
  const cluster = await LiveCluster.createAndStart(MEDIUM_DOWN_AFTER_YAML + yaml, { supervisor: true });
  try {
    return await runTrial({
      ctx: cluster.ctx,
      injectFault: (node, kind) => cluster.runtime.control.injectFault(node, kind),
      runCommand: async (...args) => {
        const { code, out, err } = await runVedetteAsync(cluster.dir, ...args);
        expect(code, err).toBe(0);
        return out;
      },
    });
  } finally {
    await cluster.destroy();
  }
}
