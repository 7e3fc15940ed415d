import { rmSync } from "node:fs";
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from "vitest";
import { until } from "../../src/clock.ts";
import type { Snapshot } from "../../src/cluster/snapshot.ts";
import { readHistory } from "../../src/runtimes/history.ts";
import { requestFailover } from "../../src/operations/actions/promotion/request-failover.ts";
import { restartNode, stopVerb } from "../../src/operations/one-node.ts";
import { LiveCluster, LONG_DOWN_AFTER, SHORT_DOWN_AFTER, THREE_REPLICAS } from "../kit/live-cluster.ts";
import { Prober } from "../kit/prober.ts";
import { sharedCluster } from "../kit/shared-cluster.ts";
import { Writer } from "../kit/writer.ts";

let cluster: LiveCluster;

// With a long down-after Sentinel's own pace is far slower: what happens before it is the steward's doing.

function failovers() {
  return readHistory(cluster.runtime.paths.history).filter((each) => each.kind === "failover");
}

describe("a master that ends", () => {
  const shared = sharedCluster(() => LiveCluster.started(LONG_DOWN_AFTER, { steward: true }));
  beforeEach(async () => {
    cluster = shared();
    await cluster.settled();
  });

  it("is not failed over at once when it was stopped on request", async () => {
    const { master, epoch } = await cluster.look();
    await restartNode(cluster.ctx, master?.node ?? "");
    await cluster.settled();
    expect(await cluster.look()).toMatchObject({ master: { node: master?.node }, epoch });
  });

  it("is failed over long before down-after, by Sentinel's decision, without a second master or a lost write", async () => {
    const master = await cluster.master();
    const [moves, told] = [await cluster.moves(), failovers().length];
    const before = await cluster.settled();
    const writer = new Writer(cluster).start();
    await writer.wroteAgain();
    const prober = new Prober(cluster).start();
    const begun = performance.now();
    await cluster.runtime.fault(master, "kill");
    const moved = await cluster.movedFrom(master);
    expect(performance.now() - begun).toBeLessThan(cluster.topology.sentinel.downAfterMs);
    await writer.wroteAgain();
    await cluster.settled();
    await prober.stop();
    await writer.stop();
    // As a steward would that has been held up since its look.
    await expect(requestFailover(cluster.ctx, "redis-sentinel-1", before)).rejects.toThrow("another master");
    expect(await cluster.moves(), "one failover for one death").toBe(moves + 1);
    expect(prober.secondMasters()).toEqual([]);
    expect(await writer.lost()).toEqual([]);
    const [failover, ...others] = failovers().slice(told);
    expect(others).toEqual([]);
    expect(failover).toMatchObject({ from: master, to: moved.master?.node, epoch: moved.epoch });
    expect(failover?.durationsMs?.["promoted"]).toBeGreaterThan(0);
  });

  it("is failed over as fast while the last Sentinel has polled no replica, as right after a failover", async () => {
    const master = await cluster.master();
    const tell = (...words: string[]) => cluster.call("redis-sentinel-3", "SENTINEL", ...words);
    const pollBy = (command: string) => tell("SET", cluster.topology.name, "rename-command", "INFO", command);
    await pollBy("UNKNOWN");
    onTestFinished(async () => void (await pollBy("INFO")));
    await tell("RESET", cluster.topology.name);
    const begun = performance.now();
    await cluster.runtime.fault(master, "kill");
    await cluster.movedFrom(master);
    expect(performance.now() - begun, cluster.logs()).toBeLessThan(cluster.topology.sentinel.downAfterMs);
  });

  it("has a successor that is not stopped by a plan from when it was a replica", async () => {
    const master = await cluster.master();
    const propose = (node: string) => stopVerb.propose(cluster.ctx, { node, force: true }, true);
    const plans = new Map(
      await Promise.all(cluster.redis().map(async (node) => [node, await propose(node)] as const)),
    );
    await cluster.runtime.fault(master, "kill");
    const node = (await cluster.movedFrom(master)).master?.node ?? "";
    const { plan, question } = plans.get(node)!;
    expect(question).toBeNull();
    await expect(
      stopVerb.run(cluster.ctx, { node, force: true }, plan, new AbortController().signal),
    ).rejects.toThrow(`stopping ${node}: it has become the master meanwhile`);
    expect(await cluster.call(node, "PING")).toBe("PONG");
  });

  it("is failed over as fast by a steward that has just come", async () => {
    await cluster.runtime.stopSteward(10_000);
    const master = await cluster.master();
    rmSync(cluster.runtime.paths.positions);
    await cluster.up({ steward: true });
    const watches = async () => (await cluster.runtime.records()).positions?.master === master;
    expect(await until(watches, { deadlineMs: 20_000 })).toBe(true);
    const begun = performance.now();
    await cluster.runtime.fault(master, "kill");
    await cluster.movedFrom(master);
    expect(performance.now() - begun).toBeLessThan(cluster.topology.sentinel.downAfterMs);
  });
});

describe("a crashed master", () => {
  afterEach(() => cluster.destroy());

  it("is failed over as fast when it had just been promoted itself", async () => {
    // That Sentinel still leads the first failover: it cannot end it now, and takes up no other.
    cluster = await LiveCluster.started(`${THREE_REPLICAS}${LONG_DOWN_AFTER}`, { steward: true });
    await cluster.settled();
    const writer = new Writer(cluster).start();
    await writer.wroteAgain();
    const prober = new Prober(cluster).start();
    await cluster.runtime.fault("redis-master", "kill");
    const second = (await cluster.movedFrom("redis-master")).master?.node ?? "";
    const begun = performance.now();
    await cluster.runtime.fault(second, "kill");
    await cluster.movedFrom(second);
    expect(performance.now() - begun, cluster.logs()).toBeLessThan(cluster.topology.sentinel.downAfterMs);
    await writer.wroteAgain();
    await cluster.settled();
    await prober.stop();
    await writer.stop();
    expect(prober.secondMasters()).toEqual([]);
    expect(await writer.lost()).toEqual([]);
    expect(failovers().map(({ cause }) => cause)).toEqual(
      Array(2).fill(expect.stringContaining("failover started immediately")),
    );
  });

  it("is succeeded by the replica that has the most, also when Sentinel's last poll says otherwise", async () => {
    cluster = await LiveCluster.create(
      "redis: { port: BASE }\nsentinel: { port: SENTINELS, downAfter: 10s, failoverTimeout: 10s }",
    );
    await cluster.up({ steward: true });
    const { nodes } = await cluster.settled();
    const replicas = nodes
      .filter((node) => node.role === "replica")
      .toSorted((a, b) => ((a.runId ?? "") < (b.runId ?? "") ? -1 : 1));
    // Among equals Sentinel takes the smallest run id: the greatest is the one that it must not pass over.
    const best = replicas.at(-1)?.node ?? "";
    const others = replicas.slice(0, -1).map(({ node }) => node);
    const link = (up: boolean) => (now: Snapshot) =>
      now.nodes.filter(({ node }) => others.includes(node)).every((node) => (node.link === "up") === up);
    for (const node of others) await cluster.call(node, "REPLICAOF", "127.0.0.1", "1");
    await cluster.eventually("two replicas without a link", link(false));
    await cluster.call("redis-master", "SET", "last", "word");
    const offset = (await cluster.look()).nodes.find(({ node }) => node === "redis-master")?.offset ?? 0;
    await cluster.eventually("the third has the last word", (now) =>
      now.nodes.some(({ node, offset: reached }) => node === best && (reached ?? 0) >= offset),
    );
    await cluster.runtime.fault("redis-master", "kill");
    const moved = await cluster.movedFrom("redis-master");
    expect(moved.master?.node).toBe(best);
    expect(await cluster.call(best, "GET", "last")).toBe("word");
    await cluster.settled();
  });

  it("is left to Sentinel with fastFailover off", async () => {
    cluster = await LiveCluster.started(`fastFailover: off\n${SHORT_DOWN_AFTER}`, { steward: true });
    const begun = performance.now();
    await cluster.runtime.fault("redis-master", "kill");
    await cluster.movedFrom("redis-master");
    expect(performance.now() - begun).toBeGreaterThan(1_000);
    await cluster.settled();
  });

  it("without spreading is fast too, at Sentinel's pace of telling", async () => {
    cluster = await LiveCluster.started(`spreadDecision: off\n${LONG_DOWN_AFTER}`, { steward: true });
    const begun = performance.now();
    await cluster.runtime.fault("redis-master", "kill");
    await cluster.movedFrom("redis-master");
    expect(performance.now() - begun).toBeLessThan(cluster.topology.sentinel.downAfterMs);
    await cluster.settled();
    expect(failovers()).toHaveLength(1);
  });
});

describe("no crash", () => {
  afterEach(() => cluster.destroy());

  it("a hung master is silence, and stays Sentinel's down-after", async () => {
    cluster = await LiveCluster.started(SHORT_DOWN_AFTER, { steward: true });
    const begun = performance.now();
    await cluster.runtime.fault("redis-master", "hang");
    await cluster.movedFrom("redis-master");
    expect(performance.now() - begun).toBeGreaterThan(1_000);
    await cluster.runtime.fault("redis-master", "continue");
    await cluster.settled();
  });
});
