import { describe, expect, it } from "vitest";
import {
  buildStandbyCluster,
  FIXTURE_NOW,
  PARKED_STATUS,
} from "../../../test/support/fixtures/cluster-builder.ts";
import { buildHostsSnapshot } from "../../../test/support/fixtures/hosts-snapshot.ts";
import type { RedisStatus } from "../../cluster/snapshot.ts";
import type { ClusterOnDiskState, SentinelOnDiskState } from "../../runtimes/interface/node-records.ts";
import {
  describeLiveSource,
  planLatePromotion,
  planPromotion,
  selectPromotedNode,
  selectResumedPhase,
} from "./plan-promotion.ts";

describe("whether the source still runs", () => {
  const check = (silentMs: number, { isFinal = false, heartbeat = null as number | null } = {}) => {
    const until = FIXTURE_NOW - silentMs;
    const archive = { mark: "1", until, changedAt: until, intervalMs: 10_000, isFinal };
    return describeLiveSource(archive, { at: heartbeat, intervalMs: 30_000 }, FIXTURE_NOW);
  };

  it("waits for three silent intervals, unless down has ended the archive", () => {
    expect(check(30_000)).toContain("is still archiving");
    expect([check(30_001), check(0, { isFinal: true })]).toEqual([null, null]);
  });

  it("counts a source whose archive fails as running while its heartbeat continues", () => {
    expect(check(600_000, { heartbeat: FIXTURE_NOW - 1_000 })).toContain("was still running");
    expect(check(600_000, { heartbeat: FIXTURE_NOW - 590_000 })).toBeNull();
  });
});

describe("selecting the node to promote", () => {
  const at = (replId: string, completeUntil: number) => ({
    replId,
    offset: 1,
    completeUntil,
    lastWriteAt: 1,
  });
  const select = (positions: Record<string, ReturnType<typeof at>>, follower: Partial<RedisStatus>) => {
    const { topology, snapshot } = buildStandbyCluster({ positions }, follower);
    const nodes = snapshot.nodes.with(0, { ...snapshot.nodes[0]!, replId: "new", keys: { 0: 5 } });
    return selectPromotedNode(topology, { ...snapshot, nodes });
  };

  it("takes a parked node that is ahead of the reloaded one", () => {
    const positions = { "redis-1": at("new", 100), "redis-2": at("old", 200) };
    expect(select(positions, { replId: "old" })).toEqual({
      node: "redis-2",
      completeUntil: 200,
      lastWriteAt: 1,
    });
  });

  it.each([{ replId: "restarted" }, { replId: "old", rejectedCommands: 1 }])(
    "does not trust the reported position of a node with %j",
    (follower) => {
      expect(select({ "redis-1": at("new", 100), "redis-2": at("old", 200) }, follower).node).toBe("redis-1");
    },
  );

  it("takes the node with the most keys, and reports no time, if no position is known", () => {
    expect(select({}, { keys: { 0: 6 } })).toEqual({
      node: "redis-2",
      completeUntil: null,
      lastWriteAt: null,
    });
  });

  it("refuses a node that would evict keys, even while the store fails", () => {
    const { topology, snapshot } = buildStandbyCluster({ problem: { kind: "store", message: "timeout" } });
    for (const node of snapshot.nodes)
      Object.assign(node, { memoryBytes: 101, maxMemoryBytes: 100, evictionPolicy: "allkeys-lru" });
    expect(() => selectPromotedNode(topology, snapshot)).toThrow("would evict keys");
  });
});

describe("the steps of a promotion", () => {
  const plan = (phase: "detaching" | "starting", follower = {}, sentinels: SentinelOnDiskState[] = []) => {
    const { topology, snapshot } = buildStandbyCluster({}, follower);
    const promotion = { node: "redis-1", epoch: 3, completeUntil: null, lastWriteAt: null };
    const onDisk = { redis: [], sentinels, positions: null };
    const steps = planPromotion(topology, { of: "a", source: "a", phase, promotion }, { snapshot, onDisk });
    return steps.map((step) => ("node" in step ? `${step.do} ${step.node}` : step.do));
  };

  it("records the node first, and removes the markers only once it is the master", () => {
    const steps = plan("detaching");
    expect(steps.slice(0, 2)).toEqual(["record-standby", "detach-standby redis-1"]);
    expect(steps.indexOf("mark-standby")).toBeLessThan(steps.indexOf("start redis-sentinel-1"));
  });

  it("replaces a node's other data only after its marker is gone, so that it keeps a safety copy", () => {
    const { topology, snapshot } = buildStandbyCluster({}, { ...PARKED_STATUS, replId: "other" });
    const promotion = { node: "redis-1", epoch: 3, completeUntil: null, lastWriteAt: null };
    const record = { of: "a", source: "a", phase: "detaching", promotion } as const;
    const steps = planPromotion(topology, record, {
      snapshot,
      onDisk: { redis: [], sentinels: [], positions: null },
    });
    expect(steps.filter((step) => /^(detach|mark|resync)/.test(step.do))).toMatchObject([
      { do: "detach-standby", replicas: [] },
      { do: "mark-standby" },
      { do: "resync-standby", replicas: ["redis-2"] },
    ]);
  });

  it("neither detaches again nor resets a Sentinel that may have decided on a failover", () => {
    const steps = plan("starting", {}, [
      { node: "redis-sentinel-1", hasConfig: true, master: null, epoch: 4 },
    ]);
    expect(steps.filter((step) => /^(detach|set-initial)/.test(step))).toEqual([
      "set-initial-master redis-sentinel-2",
      "set-initial-master redis-sentinel-3",
    ]);
  });

  it.each<[string, Partial<RedisStatus>, boolean]>([
    ["is parked", PARKED_STATUS, true],
    ["still waits for the feeder", { link: "down", replicaOf: { host: "127.0.0.1", port: 40_123 } }, true],
    ["could be promoted during its resync", { link: "sync" }, true],
    ["has been attached for a resync", { link: "sync", priority: 0 }, false],
    ["is in sync", {}, false],
  ])("decides on a safe start for a replica that %s", (_, status, isRestarted) => {
    const steps = plan("starting", status);
    expect(steps.filter((step) => /^mark|redis-2$/.test(step))).toEqual([
      "mark-standby",
      ...(isRestarted ? ["stop redis-2"] : []),
      "start redis-2",
    ]);
  });
});

it("completes a promotion on a host whose node is still parked, and on no ordinary one", () => {
  const { topology, snapshot } = buildHostsSnapshot();
  const promotion = { node: "redis-a", epoch: 1, completeUntil: null, lastWriteAt: null };
  const record = { of: "shop", source: "shop-1a2b3c4d", phase: "promoted", promotion } as const;
  const onDisk = { redis: [], sentinels: [], positions: null };
  expect(planLatePromotion(topology, record, { snapshot, onDisk })).toEqual([]);

  const nodes = snapshot.nodes.map((each) =>
    each.node === "redis-c" ? { ...each, ...PARKED_STATUS } : each,
  );
  expect(planLatePromotion(topology, record, { snapshot: { ...snapshot, nodes }, onDisk })).toMatchObject([
    { do: "set-desired-state", up: false },
    { do: "stop", node: "redis-sentinel-c" },
    { do: "mark-standby", nodes: ["redis-sentinel-c", "redis-c"], marker: { state: "promoted" } },
    { do: "stop", node: "redis-c" },
    { do: "set-initial-master", node: "redis-sentinel-c", initialMaster: { epoch: 1 } },
  ]);
});

it.each([
  [0, 3, "detaching"],
  [0, 4, "starting"],
  [null, 3, "starting"],
])("resumes a promotion whose master replicates from port %s at epoch %i with %s", (port, epoch, phase) => {
  const promotion = { node: "a", epoch: 3, completeUntil: null, lastWriteAt: null };
  const redis = [{ node: "a", replicaOf: port === null ? null : { host: "127.0.0.1", port } }];
  const onDisk = { redis, sentinels: [{ epoch }] } as ClusterOnDiskState;
  expect(selectResumedPhase({ of: "s", source: "s", phase: "starting", promotion }, onDisk)).toBe(phase);
});
