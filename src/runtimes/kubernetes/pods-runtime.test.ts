import { afterEach, expect, it, vi } from "vitest";
import { systemClock } from "../../clock.ts";
import { parseTopology } from "../../topology/load.ts";
import { NO_SECRETS } from "../secrets.ts";
import { processOfPod } from "./pod-process.ts";
import { PodsRuntime } from "./pods-runtime.ts";
import { Pods } from "./pods.ts";

afterEach(() => vi.restoreAllMocks());

it("gives up a hold on a pod whose machine says nothing, while Kubernetes still takes it for running", async () => {
  const { topology } = parseTopology("runtime: kubernetes", "/srv/vedette.yaml", "vedette.yaml");
  const running = { ...processOfPod("redis-0", null), state: "running" as const, pid: 7 };
  vi.spyOn(Pods.prototype, "inspect").mockResolvedValue([running]);
  vi.spyOn(Pods.prototype, "shellIn").mockReturnValue(() => new Promise(() => {}));
  vi.spyOn(systemClock, "sleep").mockResolvedValue();
  const held = new PodsRuntime(topology, NO_SECRETS, "data").hold("redis-0", Date.now() + 60_000, "a test");
  await expect(held).rejects.toThrow("holding redis-0 back: its pod has not answered");
});
