import { describe, expect, it } from "vitest";
import {
  findPromotingReplica,
  chooseMasterByEpoch,
  isConfirmedByMajority,
  toSentinelMasterView,
  type SentinelMasterView,
} from "./opinion.ts";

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

describe("the master according to the Sentinels", () => {
  it.each<[string, SentinelMasterView[], typeof A | null]>([
    ["nobody answers", [], null],
    ["all agree", [createView(A, 1), createView(A, 1), createView(A, 1)], A],
    ["two are at an older epoch", [createView(A, 1), createView(A, 1), createView(B, 2)], B],
    ["they differ at one epoch: most votes", [createView(A, 2), createView(B, 2), createView(B, 2)], B],
    ["they are even: the first of the list", [createView(B, 2), createView(A, 2)], B],
    ["one that tells no epoch does not overrule", [createView(B, -1), createView(A, 0)], A],
    ["one that tells no epoch is better than nobody", [createView(B, -1)], B],
  ])("when %s", (_, views, expected) => {
    expect(chooseMasterByEpoch(views)).toEqual(expected);
  });

  it("knows the replica that a leader promotes", () => {
    expect(findPromotingReplica([createView(A, 1), createView(A, 1, B)])).toEqual(B);
    expect(findPromotingReplica([createView(A, 1)])).toBeNull();
  });

  it.each<[string, SentinelMasterView[], boolean]>([
    ["a majority of all at the newest epoch", [createView(B, 2), createView(B, 2)], true],
    ["one of three", [createView(B, 2)], false],
    ["two of three, one of them behind", [createView(B, 2), createView(B, 1)], false],
    [
      "two that are overruled by a newer epoch",
      [createView(B, 2), createView(B, 2), createView(A, 3)],
      false,
    ],
    ["nobody", [], false],
  ])("confirms a master by %s", (_, views, expected) => {
    expect(isConfirmedByMajority(B, views, 3)).toBe(expected);
  });
});

describe("the replies of a Sentinel", () => {
  const master = { host: "10.0.0.1", port: 6379, configEpoch: 3 };
  const full = { ...createMasterDefaults(), ...master };

  it("count the address of GET-MASTER-ADDR-BY-NAME first: a leader is ahead there", () => {
    expect(toSentinelMasterView(full, B, [])).toEqual(createView(B, 3));
    expect(toSentinelMasterView(full, null, [])).toEqual(createView(A, 3));
  });

  it("are an opinion without SENTINEL MASTER, which an ACL may forbid", () => {
    expect(toSentinelMasterView(null, B, [])).toEqual(createView(B, -1));
    expect(toSentinelMasterView(null, null, [])).toBeNull();
  });

  it("show the replica under promotion by its flag", () => {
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
    pendingPingMs: null,
    failoverTimeoutMs: 10_000,
    parallelSyncs: 1,
  };
}
