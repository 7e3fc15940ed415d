import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { expect, it, onTestFinished } from "vitest";
import { createClientPods, PodWriter } from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

const cluster = useKubernetesCluster(async () => {
  // Without propagation, the other replica stays attached to the old master for longer than `kubectl exec` takes.
  cluster.configure("durability: confirmed\nfailover: { propagate: off }\n");
  await cluster.vedette("up");
  await createClientPods(cluster);
});

/** Resolves when a Sentinel next logs the event. */
function waitForSentinelEvent(event: string): Promise<void> {
  return new Promise((resolve) => {
    for (const { id } of cluster.topology.sentinel.nodes) {
      const args = ["--namespace", cluster.namespace, "logs", "--follow", "--tail=0", `cache-${id}`];
      const logs = spawn("kubectl", args, { stdio: ["ignore", "pipe", "ignore"] });
      onTestFinished(() => void logs.kill());
      createInterface({ input: logs.stdout }).on("line", (line) => line.includes(event) && resolve());
    }
  });
}

function signalSupervisor(signal: "STOP" | "CONT"): Promise<string> {
  const script = `kill -${signal} $(grep -l "dist/[s]upervisor.js" /proc/[0-9]*/cmdline | cut -d/ -f3)`;
  return cluster.kubectl("exec", "cache-supervisor-0", "--", "sh", "-c", script);
}

it.each([
  ["the supervisor runs on another Kubernetes node", "apart", "supervisor"],
  ["the supervisor on its Kubernetes node stalls too", "with the supervisor", "role-labeler"],
] as const)(
  "loses no confirmed write when the master resumes during its successor's promotion, and %s",
  async (_, placement, component) => {
    const { node: oldMaster } = await cluster.placeMaster(placement);
    await cluster.waitUntilHealthy();
    // This client keeps its connection through the stall.
    const writer = await PodWriter.start(cluster, "!=", "master Service", [
      "TIMEOUT_MS=30000",
      "WAIT_MS=1000",
    ]);
    const selected = waitForSentinelEvent("+selected-slave");
    const ended = waitForSentinelEvent("+failover-end");
    if (placement !== "apart") await signalSupervisor("STOP");
    await cluster.signalServer(oldMaster, "STOP");
    await selected;
    await cluster.signalServer(oldMaster, "CONT");
    await ended;
    if (placement !== "apart") await signalSupervisor("CONT");
    await cluster.waitUntilHealthy();
    await writer.waitForWrites();
    expect((await writer.stopAndVerify()).confirmedLost).toBe(0);
    expect(await cluster.readLogs(component)).toContain(`${oldMaster}: pausing its writes`);
  },
);
