import { expect, it } from "vitest";
import { createClientPods, PodWriter } from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/** Tests changes that take a Service away from the master. Uses Valkey for additional coverage. */

const VALUES = { engine: "valkey", image: { repository: "", tag: "" } };
const POLL = { timeout: 90_000, interval: 2_000 };

const cluster = useKubernetesCluster(async (each) => {
  await each.deployChart("install", VALUES);
  await createClientPods(each);
});

const getStatus = () => cluster.vedetteInPod("status").catch(String);

it("reports a recreated Service of the master, and recovers with the suggested commands", async () => {
  await cluster.vedetteInPod("connect-master", "--", "SET", "outlives", "its address");
  await cluster.kubectl("delete", "service", `cache-${await cluster.getMaster()}`);
  await expect.poll(getStatus, POLL).toMatch(/was deleted, but[^]*helm upgrade cache/);
  await cluster.deployChart("upgrade", VALUES);
  // The new supervisor knows only the new address.
  await cluster.kubectl("delete", "pod", "cache-supervisor-0");
  await expect.poll(getStatus, POLL).toContain("was recreated with the address");
  const status = await getStatus();
  expect(status).not.toMatch(/discovery OK|not a node of this cluster/);
  await cluster.kubectl("delete", "pods", "-l", /kubectl delete pods -l (\S+)/.exec(status)![1]!);
  await cluster.waitUntilHealthy();
  expect(await cluster.vedetteInPod("connect-master", "--", "GET", "outlives")).toBe("its address");
});

// The label updates need a responsive API server. If all nodes share a small machine, give the control plane CPU priority.
it("moves the master Service without an outage when a scale-down removes the master", async ({
  annotate,
}) => {
  await cluster.ensureMaster("redis-2");
  const writer = await PodWriter.start(cluster, "!=", "master Service");
  await cluster.kubectl("annotate", "configmap", "cache-topology", "vedette.io/durability-");
  await cluster.deployChart("upgrade", { ...VALUES, replica: { replicas: 1 } });
  await cluster.kubectl("wait", "--for=delete", "pod/cache-redis-2", "--timeout=3m");
  await cluster.waitForUpdatedPods();
  await writer.waitForWrites();
  const { lost, longestGapMs } = await writer.stopAndVerify();
  await annotate(`longest write gap: ${longestGapMs} ms`);
  expect(lost).toBe(0);
  expect(longestGapMs).toBeLessThan(cluster.topology.sentinel.downAfterMs);
});
