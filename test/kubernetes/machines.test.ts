import { afterAll, beforeAll, beforeEach, describe, expect, it } from "vitest";
import { vedetteBeside } from "../kit/cli.ts";
import { haveMachine, inTheEnd, KubernetesCluster, MACHINE } from "../kit/kubernetes-cluster.ts";
import { makeClientPods, PodWriter, writingWithout } from "../kit/pod-writer.ts";

/** Machines are drained, and lose their power and their network: only where TEST_KUBERNETES_MACHINE says how. */
describe.runIf(MACHINE !== undefined)("when machines fail", () => {
  const cluster = new KubernetesCluster();

  beforeAll(async () => {
    await cluster.create();
    await cluster.vedette("up");
    await makeClientPods(cluster);
  });
  beforeEach(() => cluster.whole());
  afterAll(() => cluster.destroy());

  it("a machine that is drained hands its master over, though the steward and a Sentinel leave with it", async () => {
    const { machine } = await cluster.placeMaster("with the steward");
    const { lost, longestGapMs } = await writingWithout(cluster, machine, "drain");
    expect(lost).toBe(0);
    expect(longestGapMs).toBeLessThan(cluster.topology.sentinel.downAfterMs);
  });

  it("the master's machine takes no confirmed write with it, and whoever asks for the master is led to the next", async () => {
    const { node: old, machine } = await cluster.placeMaster("with the steward");
    const { confirmedLost, longestGapMs } = await writingWithout(cluster, machine, "stop", async () => {
      const status = await vedetteBeside(cluster.dir, "status", "--json");
      expect(status.err).toContain("the machine with the steward does not answer");
      const { node } = (JSON.parse(status.out) as { master: { node: string } }).master;
      expect(node).not.toBe(old);
      await inTheEnd(async () => expect(await cluster.led()).toBe(await cluster.addressOf(node)), 30_000);
      expect(await cluster.kubectl("logs", "deployment/cache-guide")).toMatch(
        /has told the others|told of the promotion itself/,
      );
    });
    expect(confirmedLost).toBe(0);
    expect(longestGapMs).toBeLessThan(cluster.topology.slo.writeGapMs);
  });

  it("a master whose machine is cut off takes no writes, and comes back as a replica", async () => {
    // With a replica beside it where there is such a machine: that one would satisfy min-replicas-to-write.
    const nodes = cluster.topology.redis.nodes.map(({ id }) => id);
    const machines = await Promise.all(nodes.map((id) => cluster.machineOf(id)));
    const old = nodes.find((_, at) => machines.indexOf(machines[at]!) !== at) ?? nodes[0]!;
    if ((await cluster.master()) !== old)
      await inTheEnd(() => cluster.vedette("switchover", "--to", old, "--yes"));
    const machine = await cluster.machineOf(old);
    const inside = await PodWriter.start(cluster, `=${machine}`);
    const first = inside.writes[0]?.master;
    const pod = () => cluster.field(`pod/cache-${old}`, ".metadata.uid");
    const before = await pod();
    let replacedAt = 0;
    const outside = await writingWithout(cluster, machine, "cut", async ({ writes }) => {
      replacedAt = writes.find(({ master }) => master !== first)?.at ?? 0;
    });
    await inside.writesAgain(true);
    const { confirmedLost, lost } = await inside.end();
    expect([outside.confirmedLost, confirmedLost]).toEqual([0, 0]);
    expect(outside.longestGapMs).toBeLessThan(cluster.topology.slo.writeGapMs);
    expect(inside.writes.findLast(({ master }) => master === first)?.at).toBeLessThan(replacedAt);

    // The writes that the old master took until it knew are not gone.
    expect(lost).toBeGreaterThan(0);
    await inTheEnd(async () => {
      await cluster.whole();
      expect(cluster.dropped.at(-1)).toBeGreaterThanOrEqual(lost);
    }, 30_000);
    expect(await cluster.master()).not.toBe(old);
    expect(await pod()).toBe(before); // there was no second one meanwhile
  });

  it.each(["first", "last"])(
    "all machines lose their power, and the master's comes back %s",
    async (when) => {
      const masters = await cluster.machineOf(await cluster.master());
      const others = (await cluster.field("pods", ".items[*].spec.nodeName"))
        .split(" ")
        .filter((each) => each !== masters);
      const machines = when === "first" ? [masters, ...new Set(others)] : [...new Set(others), masters];
      const writer = await PodWriter.start(cluster);
      await Promise.all(machines.map((machine) => haveMachine("stop", machine)));
      for (const machine of machines) {
        await haveMachine("start", machine);
        const there = `--field-selector=spec.nodeName=${machine}`;
        const pod = await cluster.kubectl("get", "pods", "-l", "app=writer", there, "-o", "name");
        await inTheEnd(() => cluster.kubectl("exec", pod, "--", "true"));
      }
      const next = await PodWriter.start(cluster);
      await cluster.whole();
      for (const each of [writer, next]) expect((await each.end()).confirmedLost).toBe(0);
      expect(next.writes[0]?.at).toBeLessThan((await cluster.lastStart()) + cluster.topology.slo.writeGapMs);
    },
  );

  it("a steward whose machine is lost for good is replaced by one that has its notes, and never beside it", async () => {
    await cluster.placeMaster("apart");
    await cluster.vedette("dismiss", "EVICTION", "--reason", "it is a cache");
    const identity = () =>
      cluster.kubectl("exec", "cache-steward-0", "--", "grep", '^  "id"', ".vedette/cache/cluster.json");
    const [machine, before] = [await cluster.machineOf("steward-0"), await identity()];
    await haveMachine("cut", machine);
    try {
      // As docs/kubernetes.md has it.
      await cluster.kubectl("cordon", machine);
      await cluster.loseDisk("state", "steward-0");
      const log = () => cluster.kubectl("logs", "cache-steward-0", "-c", "steward");
      await inTheEnd(async () => expect(await log()).toMatch(/waits for the Lease[^]*steward started/));
      expect(await identity()).toBe(before);
    } finally {
      await haveMachine("heal", machine);
      await cluster.kubectl("uncordon", machine);
    }
    await cluster.whole();
    expect(await cluster.vedette("status")).not.toContain("drops any key");
    await inTheEnd(() => cluster.vedette("switchover", "--yes"), 60_000);
  });
});
