import { describe, expect, it } from "vitest";
import {
  findPromotingReplica,
  chooseMasterByEpoch,
  isConfirmedByMajority,
  toSentinelMasterView,
  type SentinelMasterView,
} from "./master-discovery.ts";

const A = { host: "10.0.0.1", port: 6379 };
const B = { host: "10.0.0.2", port: 6379 };
const createView = (
  master: typeof A,
  epoch: number,
  promoting: typeof A | null = null,
): SentinelMasterView => ({
  master,
  epoch,
  promoting,
});

describe("master selection from Sentinel views", () => {
  it.each<[string, SentinelMasterView[], typeof A | null]>([
    ["no Sentinel replies (none)", [], null],
    ["all Sentinels agree", [createView(A, 1), createView(A, 1), createView(A, 1)], A],
    ["two Sentinels have an older epoch", [createView(A, 1), createView(A, 1), createView(B, 2)], B],
    [
      "Sentinels disagree at the same epoch (most votes)",
      [createView(A, 2), createView(B, 2), createView(B, 2)],
      B,
    ],
    ["the votes are tied (first view)", [createView(B, 2), createView(A, 2)], B],
    ["only one of two Sentinels reports an epoch", [createView(B, -1), createView(A, 0)], A],
    ["the only reply has no epoch", [createView(B, -1)], B],
  ])("selects the expected master when %s", (_, views, expected) => {
    expect(chooseMasterByEpoch(views)).toEqual(expected);
  });

  it("finds the replica that a failover leader is promoting", () => {
    expect(findPromotingReplica([createView(A, 1), createView(A, 1, B)])).toEqual(B);
    expect(findPromotingReplica([createView(A, 1)])).toBeNull();
  });

  it.each<[string, SentinelMasterView[], boolean]>([
    ["a majority at the highest epoch", [createView(B, 2), createView(B, 2)], true],
    ["one of three Sentinels", [createView(B, 2)], false],
    ["two of three Sentinels, one with an older epoch", [createView(B, 2), createView(B, 1)], false],
    [
      "two Sentinels that are superseded by a higher epoch",
      [createView(B, 2), createView(B, 2), createView(A, 3)],
      false,
    ],
    ["no replies", [], false],
  ])("decides whether the master is confirmed, given %s", (_, views, expected) => {
    expect(isConfirmedByMajority(B, views, 3)).toBe(expected);
  });
});

describe("conversion of Sentinel replies to a view", () => {
  const master = { host: "10.0.0.1", port: 6379, configEpoch: 3 };
  const full = { ...createMasterDefaults(), ...master };

  it("prefers the address from GET-MASTER-ADDR-BY-NAME, which a leader updates first", () => {
    expect(toSentinelMasterView(full, B, [])).toEqual(createView(B, 3));
    expect(toSentinelMasterView(full, null, [])).toEqual(createView(A, 3));
  });

  it("builds a view without SENTINEL MASTER, which an ACL may deny", () => {
    expect(toSentinelMasterView(null, B, [])).toEqual(createView(B, -1));
    expect(toSentinelMasterView(null, null, [])).toBeNull();
  });

  it("identifies the replica that is being promoted by its flag", () => {
    const replica = {
      ...B,
      runId: null,
      linkUp: true,
      priority: 100,
      offset: 1,
    };
    const replicas = [
      { ...replica, ...A, flags: ["slave"] },
      { ...replica, flags: ["slave", "promoted"] },
    ];
    expect(toSentinelMasterView(full, A, replicas)?.promoting).toEqual(B);
  });
});

function createMasterDefaults() {
  return {
    name: "mymaster",
    runId: null,
    flags: ["master"],
    quorum: 2,
    replicas: 1,
    otherSentinels: 2,
    downAfterMs: 5000,
    lastPingReplyMs: null,
    failoverTimeoutMs: 10_000,
    parallelSyncs: 1,
  };
}
