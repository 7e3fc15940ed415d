import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import {
  buildDefaultCluster,
  createClusterBuilder,
  createUnreachableStatus,
} from "../../../test/support/fixtures/cluster-builder.ts";
import {
  evaluateDiscovery,
  evaluateFailover,
  findServingMaster,
  isConfirmedMaster,
  planWriteProbe,
} from "./availability.ts";
import { describeFailoverForecast } from "../failover/failover-candidates.ts";
import type { RedisStatus, SentinelStatus } from "../snapshot.ts";

type Cluster = ReturnType<typeof createClusterBuilder>;

const [A, B, C] = ["redis-a", "redis-b", "redis-c"] as const;
const ADDRESSES = {
  [A]: { host: "127.0.0.1", port: 6379 },
  [B]: { host: "127.0.0.1", port: 6380 },
  [C]: { host: "127.0.0.1", port: 6381 },
};
type Id = keyof typeof ADDRESSES;

const MASTER = { role: "master", link: null } as const;
const DOWN = createUnreachableStatus("down");
const HUNG = { ...createUnreachableStatus("unreachable"), queryFailure: "timeout" } as const;
const DENIED = { ...HUNG, queryFailure: "inconclusive" } as const;
const NO_ROUTE = { ...DOWN, queryFailure: "network", shouldRun: false } as const;
const replicaOf = (id: Id) => ({ replicaOf: ADDRESSES[id] });

const FROZEN = { up: false, pid: 800, queryFailure: "timeout" } as const;
const STOPPED = { up: false } as const;
const REJECTING = { ...FROZEN, queryFailure: "inconclusive" } as const;
const reports = (id: Id, epoch = 0, flags = ["master"]) => ({
  master: ADDRESSES[id],
  masterNode: id,
  monitoredNode: id,
  epoch,
  flags,
});

/** Builds a cluster of the data nodes A, B and C, which are replicas by default, and three Sentinels. */
function build(nodes: Partial<RedisStatus>[], sentinels: Partial<SentinelStatus>[] = [{}, {}, {}]): Cluster {
  const cluster = createClusterBuilder();
  for (const [index, id] of [A, B, C].entries()) cluster.replica(id, nodes[index]);
  for (const [index, status] of sentinels.entries())
    if (status.up === false) cluster.sentinelDown(`sentinel-${index}`, status);
    else cluster.sentinel(`sentinel-${index}`, status);
  return cluster;
}

const listConfirmed = ({ snapshot }: Cluster) => [A, B, C].filter((id) => isConfirmedMaster(snapshot, id));
const FAILING_OVER = ["master", "s_down", "o_down", "failover_in_progress"];

describe("the answers for writes, discovery and failover", () => {
  it.each<[string, Cluster, (boolean | null)[]]>([
    ["a healthy cluster", build([MASTER]), [true, true, true]],
    ["two frozen Sentinels", build([MASTER], [{}, FROZEN, FROZEN]), [true, true, false]],
    ["no running Sentinel", build([MASTER], [STOPPED, STOPPED, STOPPED]), [true, false, false]],
    ["a stale Sentinel", build([MASTER], [reports(A, 1), reports(A, 1), reports(B)]), [true, false, true]],
    ["a stale second master", build([MASTER, MASTER]), [true, true, true]],
    [
      "two masters and no Sentinel",
      build([MASTER, MASTER], [STOPPED, STOPPED, STOPPED]),
      [null, false, false],
    ],
    ["a dead master", build([DOWN]), [false, false, true]],
    ["a failover in progress", build([DOWN], [reports(A, 0, FAILING_OVER), {}, {}]), [false, false, true]],
    [
      "a master that is a replica",
      build([replicaOf(B), MASTER], [reports(A), reports(A), reports(A)]),
      [false, false, true],
    ],
    ["a loading master", build([{ ...MASTER, state: "loading" }]), [false, true, true]],
    ["Sentinels in TILT mode", build([MASTER], [{}, { tilt: true }, { tilt: true }]), [true, true, false]],
    ["a failover pause", build([MASTER]).paused(), [true, true, false]],
    ["no replicas", createClusterBuilder().master(A).sentinels(3), [true, true, false]],
    ["replicas with priority 0", build([MASTER, { priority: 0 }, { priority: 0 }]), [true, true, false]],
    ["a long-lost replica", build([MASTER, DOWN, { link: "down", lagSeconds: 51 }]), [true, true, false]],
    [
      "undiscovered replicas",
      build([MASTER], [{ replicas: [] }, { replicas: [] }, STOPPED]),
      [true, true, false],
    ],
    [
      "isolated Sentinels",
      build([MASTER], [{ quorumOk: false }, { quorumOk: false }, STOPPED]),
      [true, true, false],
    ],
    ["a stopped cluster", build([DOWN, DOWN, DOWN], [STOPPED, STOPPED, STOPPED]), [false, false, false]],
    ["a master that rejects Vedette", build([DENIED]), [null, true, true]],
    ["a foreign listener", build([{ ...DOWN, foreignListener: "another process" }]), [null, true, true]],
    ["a master at maxclients", build([{ ...HUNG, cause: "max-clients" }]), [null, true, true]],
    ["replicas that reject Vedette", build([MASTER, DENIED, DENIED]), [true, true, null]],
    ["Sentinels that reject Vedette", build([MASTER], [REJECTING, REJECTING, REJECTING]), [true, null, null]],
    ["no reply at all", build([HUNG, HUNG, HUNG], [FROZEN, FROZEN, FROZEN]), [null, null, null]],
    ["no network", build([NO_ROUTE, NO_ROUTE, NO_ROUTE], [STOPPED, STOPPED, STOPPED]), [null, null, null]],
  ])("are correct with %s, if a probe succeeds", (_, { availability }, expected) => {
    const answers = [availability.writes, availability.discovery, availability.failover];
    expect(answers.map(({ ok }) => ok)).toEqual(expected);
    expect(answers.map(({ reason }) => reason === null)).toEqual(expected.map((ok) => ok === true));
  });

  it("are unknown if other nodes may be at the configured addresses", () => {
    const { topology, snapshot } = buildDefaultCluster();
    const moved = { ...snapshot, addressMismatch: "the ports have changed" };
    const unknown = { ok: null, reason: "the ports have changed" };
    expect(planWriteProbe(moved)).toMatchObject({ answer: unknown });
    expect([evaluateDiscovery(topology, moved), evaluateFailover(topology, moved)]).toEqual([
      unknown,
      unknown,
    ]);
  });

  it.each([3, 1])(
    "cover a server outside the topology only if it was adopted, with %i Sentinels up",
    (count) => {
      const address = { host: "10.0.0.9", port: 6379 };
      const external = { master: address, masterNode: null, monitoredNode: null };
      const sentinels = [0, 1, 2].map((index) => (index < count ? external : FROZEN));
      const { topology, snapshot } = build([{ replicaOf: address }, { replicaOf: address }, DOWN], sentinels);
      expect(planWriteProbe(snapshot)).toMatchObject({ answer: { ok: null } });
      expect(evaluateDiscovery(topology, snapshot).ok).toBe(false);
      const adopting = { ...snapshot, externalMaster: { ...address, isSynced: true } };
      expect(planWriteProbe(adopting)).toMatchObject({ externalMaster: address });
      expect(evaluateDiscovery(topology, adopting).ok).toBe(true);
      expect(evaluateFailover(topology, adopting).ok).toBe(count === 3);
    },
  );
});

describe("the master without a majority of Sentinels", () => {
  it.each<[string, Cluster, Id, Id[]]>([
    ["its replicas follow it", build([MASTER], [{}, FROZEN, FROZEN]), A, [A]],
    ["one replica is stopped", build([MASTER, {}, DOWN], [STOPPED, STOPPED, STOPPED]), A, [A]],
    ["an unreachable replica may have been promoted", build([MASTER, {}, HUNG], [{}, FROZEN, FROZEN]), A, []],
    ["no replica is left", build([MASTER, DOWN, DOWN], [{}, FROZEN, FROZEN]), A, []],
    [
      "a Sentinel reports its successor",
      build([MASTER, DOWN, replicaOf(B)], [reports(B, 1), FROZEN, FROZEN]),
      B,
      [],
    ],
    ["only a stale Sentinel is left", build([DOWN, MASTER], [reports(A), FROZEN, FROZEN]), B, []],
    ["a second master runs", build([MASTER, MASTER], [reports(A), reports(B, 1), FROZEN]), B, []],
    ["it hangs", build([HUNG], [STOPPED, STOPPED, STOPPED]), A, []],
  ])("is found, and confirmed only if that is safe, when %s", (_, cluster, serving, confirmed) => {
    expect(findServingMaster(cluster.snapshot)).toBe(serving);
    expect(listConfirmed(cluster)).toEqual(confirmed);
  });

  it("is named in the failover forecast", () => {
    const { topology, snapshot } = build([MASTER], [{}, FROZEN, FROZEN]);
    expect(describeFailoverForecast(topology, snapshot)).toMatch(/^If redis-a fails now, no replica can be/);
  });
});

it("confirms only the master that the majority reports, and only until a leader announces its successor", () => {
  expect(listConfirmed(build([MASTER, MASTER], [reports(B, 1), reports(B, 1), reports(A)]))).toEqual([B]);
  expect(listConfirmed(build([MASTER, MASTER], [reports(A), reports(A), reports(B, 1)]))).toEqual([]);
});

it("never confirms two masters, or one that a Sentinel has replaced", async () => {
  const id = fc.constantFrom(A, B, C);
  const node = fc.oneof(fc.constantFrom(MASTER, DOWN, HUNG, DENIED), id.map(replicaOf));
  const sentinel = fc.oneof(
    fc.constant(FROZEN),
    fc.tuple(id, fc.nat(2)).map(([master, epoch]) => reports(master, epoch)),
  );
  const getLatestEpoch = (sentinels: SentinelStatus[]) =>
    Math.max(-1, ...sentinels.map(({ epoch }) => epoch ?? -1));
  let confirmedCount = 0;
  await fc.assert(
    fc.property(fc.tuple(node, node, node), fc.tuple(sentinel, sentinel, sentinel), (nodes, sentinels) => {
      const cluster = build(nodes, sentinels);
      const [master, ...others] = listConfirmed(cluster);
      expect(others).toEqual([]);
      if (master === undefined) return;
      confirmedCount += 1;
      const all = cluster.snapshot.sentinels;
      expect(getLatestEpoch(all.filter(({ masterNode }) => masterNode === master))).toBe(getLatestEpoch(all));
    }),
    { numRuns: 2_000 },
  );
  expect(confirmedCount).toBeGreaterThan(10);
});
