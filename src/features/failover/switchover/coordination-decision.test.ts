import { describe, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/fixtures/cluster-builder.ts";
import type { SentinelStatus } from "../../../cluster/snapshot.ts";
import {
  findClusterBlocker,
  findMasterBlocker,
  type MasterCoordinationFacts,
  type SwitchoverParticipants,
} from "./coordination-decision.ts";
import { renderAdvice } from "../../../base/remedy.ts";

const cluster = buildDefaultCluster();
const { topology, snapshot } = cluster;
const participants: SwitchoverParticipants = {
  from: "redis-master",
  to: "redis-slave-1",
  leader: "redis-sentinel-3",
  hasProxy: false,
};

function changeSentinel(node: string, change: (status: SentinelStatus) => Partial<SentinelStatus>) {
  const sentinels = snapshot.sentinels.map((each) =>
    each.node === node ? { ...each, ...change(each) } : each,
  );
  return { ...snapshot, sentinels };
}

describe("findClusterBlocker", () => {
  it("allows a coordinated failover in a healthy cluster", () => {
    expect(findClusterBlocker(topology, snapshot, participants)).toBeNull();
  });

  it("rules it out without propagation", () => {
    const failover = { ...topology.failover, propagate: false };
    expect(findClusterBlocker({ ...topology, failover }, snapshot, participants)).toMatch(/propagate is off/);
  });

  it("rules it out if the leader would abort for lack of time", () => {
    const sentinel = { ...topology.sentinel, failoverTimeoutMs: 1_000 };
    expect(findClusterBlocker({ ...topology, sentinel }, snapshot, participants)).toMatch(/failoverTimeout/);
  });

  it.each<[Partial<SwitchoverParticipants>, RegExp]>([
    [{ hasProxy: true }, /proxy/],
    [{ from: "10.0.0.9:6379" }, /not a node of this cluster/],
  ])("rules it out with %j", (change, reason) => {
    expect(findClusterBlocker(topology, snapshot, { ...participants, ...change })).toMatch(reason);
  });

  it.each<[string, string, Parameters<typeof changeSentinel>[1]]>([
    ["a voter is down", "redis-sentinel-1", () => ({ up: false })],
    ["the leader is in TILT mode", "redis-sentinel-3", () => ({ tilt: true })],
    ["the leader does not know a voter", "redis-sentinel-3", ({ peers }) => ({ peers: peers.slice(1) })],
    [
      "the leader cannot reach a voter",
      "redis-sentinel-3",
      ({ peers }) => ({ peers: peers.map((peer, i) => ({ ...peer, up: i > 0 })) }),
    ],
  ])("rules it out if %s", (_, node, change) => {
    expect(findClusterBlocker(topology, changeSentinel(node, change), participants)).toContain(node);
  });
});

describe("findMasterBlocker", () => {
  const candidate = cluster.getAddress("redis-slave-1");
  const facts: MasterCoordinationFacts = {
    canFilterClients: true,
    isLeaderConnected: true,
    deniedCommands: [],
    replicas: [candidate],
  };

  it("allows a coordinated failover if the master accepts the leader's commands", () => {
    expect(findMasterBlocker(topology, snapshot, participants, facts)).toBeNull();
  });

  it.each<[Partial<MasterCoordinationFacts>, RegExp]>([
    [{ canFilterClients: false }, /does not run Valkey 9/],
    [{ isLeaderConnected: false }, /redis-sentinel-3 is not connected to redis-master/],
    [{ deniedCommands: ["FAILOVER"] }, /may not run FAILOVER on redis-master; run `vedette up`/],
    [{ replicas: [{ ...candidate, host: "localhost" }] }, /no online replica at/],
  ])("rules it out with %j", (change, reason) => {
    const blocker = findMasterBlocker(topology, snapshot, participants, { ...facts, ...change });
    expect(renderAdvice(blocker ?? "")).toMatch(reason);
  });

  it("rules it out if the leader is disconnected from the candidate", () => {
    const disconnected = changeSentinel("redis-sentinel-3", ({ replicas }) => ({
      replicas: replicas.map((replica) => ({ ...replica, flags: ["slave", "disconnected"] })),
    }));
    expect(findMasterBlocker(topology, disconnected, participants, facts)).toMatch(
      /not connected to redis-slave-1/,
    );
  });
});
