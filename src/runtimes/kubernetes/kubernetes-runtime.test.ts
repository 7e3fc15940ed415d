import { afterEach, expect, it, vi } from "vitest";
import { systemClock } from "../../base/clock.ts";
import { parseTopology } from "../../config/load-topology.ts";
import { NO_SECRETS } from "../interface/credentials.ts";
import { getPodProcessStatus, ClusterPods } from "./cluster-pods.ts";
import { createKubernetesRuntime } from "./kubernetes-runtime.ts";

afterEach(() => vi.restoreAllMocks());

it("times out a hold on a pod whose host is unresponsive while Kubernetes reports it as running", async () => {
  const { topology } = parseTopology("runtime: kubernetes", "/srv/vedette.yaml", "vedette.yaml");
  const running = { ...getPodProcessStatus("redis-0", null), state: "running" as const, pid: 7 };
  vi.spyOn(ClusterPods.prototype, "inspect").mockResolvedValue([running]);
  vi.spyOn(ClusterPods.prototype, "createShell").mockReturnValue(() => new Promise(() => {}));
  vi.spyOn(systemClock, "sleep").mockResolvedValue();
  const holdAttempt = createKubernetesRuntime(topology, NO_SECRETS, "data").holds.set(
    "redis-0",
    Date.now() + 60_000,
    "a test",
  );
  await expect(holdAttempt).rejects.toThrow("setting a restart hold on redis-0: the pod did not respond");
});
