import { expect, it, onTestFinished } from "vitest";
import { VedetteError } from "../../../src/base/errors.ts";
import { bringClusterUp } from "../../../src/features/lifecycle/up.ts";
import { overrideRuntimePart } from "../../support/fakes/fake-runtime.ts";
import { LiveCluster } from "../../support/live-cluster.ts";

it("starts the data nodes while the supervisor is late, and then reports its failure", async () => {
  const cluster = await LiveCluster.create();
  onTestFinished(() => cluster.destroy());
  const runtime = overrideRuntimePart(cluster.runtime, "supervisor", {
    async start() {
      await cluster.waitFor("the data nodes are up", ({ nodes }) =>
        nodes.every(({ state }) => state === "up"),
      );
      throw new VedetteError("the supervisor has exited");
    },
  });
  await expect(
    bringClusterUp({ ...cluster.ctx, runtime }, { supervisor: true, force: null }),
  ).rejects.toThrow("the supervisor has exited");
});
