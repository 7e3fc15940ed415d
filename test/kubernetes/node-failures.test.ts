import { describe, expect, it, onTestFinished } from "vitest";
import { runVedetteAsync } from "../support/cli.ts";
import {
  controlKubernetesNode,
  retryUntilResolved,
  NODE_CONTROL_COMMAND,
} from "../support/kubernetes/kubernetes-cluster.ts";
import { createClientPods, PodWriter, measureWritesInNodeOutage } from "../support/kubernetes/pod-writer.ts";
import { useKubernetesCluster } from "../support/kubernetes/shared-kubernetes-cluster.ts";

/**
 * Tests drains, power loss and network partitions of Kubernetes nodes. Runs only if `TEST_KUBERNETES_MACHINE`
 * specifies how to cause these faults.
 */
describe.runIf(NODE_CONTROL_COMMAND !== undefined)("Kubernetes node failures", () => {
  const cluster = useKubernetesCluster(async () => {
    cluster.configure("profile: cache\n");
    await cluster.vedette("up");
    await createClientPods(cluster);
  });

  it("switches over when the master's Kubernetes node is drained, even if the supervisor and a Sentinel are evicted too", async () => {
    const { kubernetesNode } = await cluster.placeMaster("with the supervisor");
    const { lost, longestGapMs } = await measureWritesInNodeOutage(cluster, kubernetesNode, "drain");
    expect(lost).toBe(0);
    expect(longestGapMs).toBeLessThan(cluster.topology.sentinel.downAfterMs);
  });

  it("loses no confirmed write and routes the master Service to the new master when the master's Kubernetes node stops", async () => {
    const { node: oldMaster, kubernetesNode } = await cluster.placeMaster("with the supervisor");
    const { confirmedLost, longestGapMs } = await measureWritesInNodeOutage(
      cluster,
      kubernetesNode,
      "stop",
      async () => {
        const status = await runVedetteAsync(cluster.dir, "status", "--json");
        expect(status.err).toContain("the Kubernetes node that runs the supervisor is not responding");
        const { node } = (JSON.parse(status.out) as { master: { node: string } }).master;
        expect(node).not.toBe(oldMaster);
        await retryUntilResolved(
          async () => expect(await cluster.getMasterEndpoint()).toBe(await cluster.getPodIp(node)),
          30_000,
        );
        expect(await cluster.readLogs("role-labeler")).toMatch(
          /propagated the failover to the other nodes|already announced the promotion/,
        );
      },
    );
    expect(confirmedLost).toBe(0);
    expect(longestGapMs).toBeLessThan(cluster.topology.slo.writeGapMs);
  });

  it.each(["first", "last"])(
    "loses no confirmed write when all Kubernetes nodes lose power and the master's node returns %s",
    async (position) => {
      const masterHost = await cluster.getKubernetesNode(await cluster.getMaster());
      const otherHosts = (await cluster.getField("pods", ".items[*].spec.nodeName"))
        .split(" ")
        .filter((host) => host !== masterHost);
      const machines =
        position === "first" ? [masterHost, ...new Set(otherHosts)] : [...new Set(otherHosts), masterHost];
      const writer = await PodWriter.start(cluster);
      await Promise.all(machines.map((machine) => controlKubernetesNode("stop", machine)));
      const stoppedMachines = new Set(machines);
      onTestFinished(async () => {
        for (const machine of stoppedMachines) await controlKubernetesNode("start", machine);
      });
      for (const machine of machines) {
        await controlKubernetesNode("start", machine);
        stoppedMachines.delete(machine);
        const nodeSelector = `--field-selector=spec.nodeName=${machine}`;
        await retryUntilResolved(async () => {
          const pod = await cluster.kubectl("get", "pods", "-l", "app=writer", nodeSelector, "-o", "name");
          await cluster.kubectl("exec", pod, "--", "true");
        });
      }
      const secondWriter = await PodWriter.start(cluster);
      await cluster.waitUntilHealthy();
      for (const each of [writer, secondWriter]) expect((await each.stopAndVerify()).confirmedLost).toBe(0);
      expect(secondWriter.writes[0]?.at).toBeLessThan(
        (await cluster.getLastContainerStart()) + cluster.topology.slo.writeGapMs,
      );
    },
  );

  it("replaces the supervisor after its Kubernetes node is permanently lost, keeps its state, and never runs two at once", async () => {
    await cluster.placeMaster("apart");
    await cluster.vedette("dismiss", "EVICTION_ENABLED", "--reason", "it is a cache");
    const readClusterId = () =>
      cluster.kubectl("exec", "cache-supervisor-0", "--", "grep", '^  "id"', ".vedette/cache/cluster.json");
    const [machine, before] = [await cluster.getKubernetesNode("supervisor-0"), await readClusterId()];
    await controlKubernetesNode("cut", machine);
    try {
      // Follows the procedure in `docs/guides/kubernetes.md`.
      await cluster.kubectl("cordon", machine);
      await cluster.loseDisk("state", "supervisor-0");
      const readSupervisorLog = () => cluster.kubectl("logs", "cache-supervisor-0", "-c", "supervisor");
      await retryUntilResolved(async () =>
        expect(await readSupervisorLog()).toMatch(/waiting for the Lease[^]*supervisor started/),
      );
      expect(await readClusterId()).toBe(before);
    } finally {
      await controlKubernetesNode("heal", machine);
      await cluster.kubectl("uncordon", machine);
    }
    await cluster.waitUntilHealthy();
    expect(await cluster.vedette("status")).not.toContain("can evict any key");
    await retryUntilResolved(() => cluster.vedette("switchover", "--yes"), 60_000);
  });

  it("stops writes on a master whose Kubernetes node is partitioned, and rejoins it as a replica", async () => {
    // Prefer a master that shares its Kubernetes node with a replica, because that replica would still
    // satisfy `min-replicas-to-write`. On three Kubernetes nodes, that takes a fourth data node.
    cluster.configure("profile: cache\nredis: { replicas: 3 }\n");
    await cluster.vedette("up");
    const nodes = cluster.topology.redis.nodes.map(({ id }) => id);
    const machines = await Promise.all(nodes.map((id) => cluster.getKubernetesNode(id)));
    const oldMaster = nodes.find((_, index) => machines.indexOf(machines[index]!) !== index) ?? nodes[0]!;
    await cluster.ensureMaster(oldMaster);
    const machine = await cluster.getKubernetesNode(oldMaster);
    const partitionedWriter = await PodWriter.start(cluster, `=${machine}`);
    const initialMaster = partitionedWriter.writes[0]?.master;
    const getPodUid = () => cluster.getField(`pod/cache-${oldMaster}`, ".metadata.uid");
    const uidBefore = await getPodUid();
    let replacedAt = 0;
    const majorityResult = await measureWritesInNodeOutage(cluster, machine, "cut", async ({ writes }) => {
      replacedAt = writes.find(({ master }) => master !== initialMaster)?.at ?? 0;
    });
    await partitionedWriter.waitForWrites(true);
    const { confirmedLost, lost } = await partitionedWriter.stopAndVerify();
    expect([majorityResult.confirmedLost, confirmedLost]).toEqual([0, 0]);
    expect(majorityResult.longestGapMs).toBeLessThan(cluster.topology.slo.writeGapMs);
    expect(partitionedWriter.writes.findLast(({ master }) => master === initialMaster)?.at).toBeLessThan(
      replacedAt,
    );

    // The writes that the old master accepted before it detected the partition must be recorded as lost
    // writes.
    expect(lost).toBeGreaterThan(0);
    await retryUntilResolved(async () => {
      await cluster.waitUntilHealthy();
      expect(cluster.lostWriteCounts.at(-1)).toBeGreaterThanOrEqual(lost);
    }, 30_000);
    expect(await cluster.getMaster()).not.toBe(oldMaster);
    expect(await getPodUid()).toBe(uidBefore); // the pod was not replaced during the partition
  });
});
