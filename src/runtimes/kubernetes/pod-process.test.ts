import type { ContainerStatus, Pod } from "kubernetes-types/core/v1.d.ts";
import { expect, it } from "vitest";
import { getPodProcessStatus } from "./cluster-pods.ts";

const createPod = (status: Partial<ContainerStatus>): Pod => ({
  status: {
    containerStatuses: [{ name: "redis", image: "", imageID: "", ready: false, restartCount: 0, ...status }],
  },
});

it("derives a distinct pseudo-PID from each container, above the range of local PIDs", () => {
  const running = { state: { running: { startedAt: "2026-01-02T03:04:05Z" } }, started: true };
  const first = getPodProcessStatus(
    "redis-0",
    createPod({ ...running, containerID: "containerd://0a1b2c3d4e5f" }),
  );
  const next = getPodProcessStatus(
    "redis-0",
    createPod({ ...running, containerID: "containerd://1a1b2c3d4e5f" }),
  );
  expect(first).toMatchObject({ state: "running", startedAt: Date.parse("2026-01-02T03:04:05Z") });
  expect(first.pid).not.toBe(next.pid);
  expect(first.pid).toBeGreaterThan(4_194_304);
});

it("reports waiting while the container runs but its server has not started", () => {
  const status = getPodProcessStatus(
    "redis-0",
    createPod({ state: { running: {} }, started: false, containerID: "x://1" }),
  );
  expect(status.state).toBe("waiting");
});

it("reports the Kubernetes node of a scheduled pod", () => {
  expect(getPodProcessStatus("redis-0", { spec: { nodeName: "node-2", containers: [] } }).hostName).toBe(
    "node-2",
  );
  expect(getPodProcessStatus("redis-0", {}).hostName).toBeUndefined();
});

it("reports why a node has no process", () => {
  expect(getPodProcessStatus("redis-0", null)).toMatchObject({
    state: "stopped",
    reason: "the pod does not exist",
  });
  const killed = createPod({
    state: { waiting: { reason: "CrashLoopBackOff", message: "back-off 40s restarting failed container" } },
    lastState: { terminated: { exitCode: 137, reason: "OOMKilled" } },
  });
  expect(getPodProcessStatus("redis-0", killed).reason).toBe(
    "back-off 40s restarting failed container; OOMKilled (exit code 137)",
  );
  const unscheduled: Pod = {
    status: {
      conditions: [{ type: "PodScheduled", status: "False", message: "0/3 nodes are available" }],
    },
  };
  expect(getPodProcessStatus("redis-0", unscheduled).reason).toBe(
    "the pod cannot be scheduled: 0/3 nodes are available",
  );
});
