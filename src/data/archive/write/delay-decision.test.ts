import { describe, expect, it } from "vitest";
import {
  createClusterBuilder,
  createUnreachableStatus,
} from "../../../../test/support/fixtures/cluster-builder.ts";
import type { RedisStatus, Snapshot } from "../../../cluster/snapshot.ts";
import type { ReplicationDelays } from "../../../state/state-records.ts";
import { findAofChainsCoveringTime, listArchiveGaps, type ArchiveChain } from "../format/archive-chain.ts";
import { addDelaysToChain, getCurrentDelayMs, trackReplicationDelays } from "./delay-decision.ts";

type Observation = [second: number, master: Partial<RedisStatus>, replica: Partial<RedisStatus>];

const FROZEN = createUnreachableStatus("unreachable");

/** Returns the record after these observations of the master and the replica `r`. */
function track(observations: Observation[], change: Partial<Snapshot> = {}): ReplicationDelays | null {
  return observations.reduce<ReplicationDelays | null>((record, [second, master, replica]) => {
    const { snapshot } = createClusterBuilder()
      .master("m", { replId: "a", ...master })
      .replica("r", { replId: "a", ...replica })
      .sentinels(3);
    return trackReplicationDelays(record, { ...snapshot, ...change, observedAt: second * 1000 });
  }, null);
}

const listDelays = (...args: Parameters<typeof track>) => track(...args)?.nodes["r"]?.delays;

describe("tracking replication delays", () => {
  it.each<[string, Partial<RedisStatus>]>([
    ["has lost its link", { offset: 10, link: "down" }],
    ["receives nothing over a link that is up", { offset: 10 }],
    ["receives the writes too slowly", { offset: 15 }],
    ["does not respond", FROZEN],
    ["loads a full resync", { offset: 99, state: "loading" }],
    ["follows another master", { offset: 99, replId: "b" }],
  ])("records a delay from the last proven time while the replica %s", (_, status) => {
    const observations: Observation[] = [
      [100, { offset: 10 }, { offset: 10 }],
      [102, { offset: 20 }, status],
      [104, { offset: 30 }, status],
    ];
    expect(listDelays(observations)).toEqual([{ from: 100_000, until: null }]);
    expect(getCurrentDelayMs(track(observations), "r", 105_000)).toBe(5_000);
    expect(listDelays([...observations, [106, { offset: 40 }, { offset: 39 }]])).toEqual([
      { from: 100_000, until: 106_000 },
    ]);
  });

  it.each<[string, Observation[]]>([
    [
      "writes are in flight",
      [
        [100, { offset: 10 }, { offset: 9 }],
        [102, { offset: 20 }, { offset: 19 }],
        [104, { offset: 30 }, { offset: 29 }],
      ],
    ],
    [
      "the replica is promoted before the Sentinels name it",
      [
        [100, { offset: 10 }, { offset: 10 }],
        [102, { offset: 20 }, { offset: 20, role: "master", replId: "b", replId2: "a" }],
      ],
    ],
    [
      "the master crashes with writes that no replica has",
      [
        [100, { offset: 20 }, { offset: 10 }],
        [102, FROZEN, { offset: 10, link: "down" }],
        [108, { offset: 12, replId: "b" }, { offset: 10, link: "down" }],
        [109, { offset: 15, replId: "b" }, { offset: 14, replId: "b" }],
      ],
    ],
  ])("records no delay if %s", (_, observations) => expect(listDelays(observations)).toEqual([]));

  it("records a delay if neither the master nor a majority of Sentinels responds", () => {
    const observations: Observation[] = [
      [100, { offset: 10 }, { offset: 10 }],
      [102, FROZEN, { offset: 10 }],
    ];
    expect(listDelays(observations, { quorum: { ok: false, needed: 2, reachable: 1 } })).toEqual([
      { from: 100_000, until: null },
    ]);
  });

  it("counts the time in which it is cut off as unobserved for the nodes that it cannot reach", () => {
    const observations: Observation[] = [
      [100, { offset: 10 }, { offset: 10 }],
      [102, FROZEN, FROZEN],
    ];
    const record = track(observations, { quorum: { ok: false, needed: 2, reachable: 1 } });
    expect(record).toMatchObject({ observedSince: 102_000, nodes: { m: { delays: [] }, r: { delays: [] } } });
  });

  it("merges the oldest delays when there are too many", () => {
    const observations = Array.from({ length: 201 }, (_, second): Observation => [
      second,
      { offset: second },
      second % 2 === 0 ? { offset: second } : FROZEN,
    ]);
    const delays = listDelays(observations);
    expect([delays?.length, delays?.[0]]).toEqual([50, { from: 0, until: 102_000 }]);
  });
});

describe("delays in an archive chain", () => {
  const createChain = (change: object = {}) =>
    ({
      node: "r",
      from: 50_000,
      until: 200_000,
      delays: [],
      unobserved: [],
      segments: [{ firstTime: 60, lastTime: 190 }],
      ...change,
    }) as unknown as ArchiveChain;
  const createRecord = (
    until: number | null,
    change: Partial<ReplicationDelays> = {},
  ): ReplicationDelays => ({
    observedSince: 0,
    observedUntil: 200_000,
    master: null,
    nodes: { r: { currentAt: 0, delays: [{ from: 100_000, until }] } },
    ...change,
  });
  const extend = (chain: ArchiveChain, record: ReplicationDelays | null, hasReconnected = false) =>
    addDelaysToChain(chain, { record, since: 90_000, now: 202_000, hasReconnected });
  const listCovered = (chain: ArchiveChain) =>
    [99, 100, 120, 121, 200].filter((second) => findAofChainsCoveringTime([chain], second * 1000).length > 0);

  it("restores nothing from the start of a delay until the node has caught up, and lists the gap", () => {
    const behind = extend(createChain(), createRecord(null));
    expect(listCovered(behind)).toEqual([99]);
    const caughtUp = extend(behind, createRecord(120_500));
    expect(listCovered(caughtUp)).toEqual([99, 121, 200]);
    expect(listArchiveGaps([caughtUp], 202_000)).toEqual([{ from: 100_000, until: 121_000 }]);
  });

  it("lists no gap if another chain covers the delay, or if the node caught up without receiving a write", () => {
    const record = createRecord(120_500);
    expect(listArchiveGaps([extend(createChain(), record), createChain({ node: "s" })], 202_000)).toEqual([]);
    const idle = createChain({ segments: [{ firstTime: 60, lastTime: 99 }] });
    expect(listCovered(extend(idle, record))).toEqual([99, 100, 120, 121, 200]);
    expect(listCovered(extend({ ...idle, until: 120_000 }, record))).toEqual([99]);
  });

  it("marks the time without a supervisor as unobserved, and as a delay if the node has reconnected", () => {
    const restarted = createRecord(null, { observedSince: 110_000, nodes: {} });
    const earlier = createChain({ unobserved: [{ from: 50_000, until: 92_000 }] });
    expect(extend(earlier, restarted)).toMatchObject({
      delays: [],
      unobserved: [{ from: 50_000, until: 110_000 }],
    });
    expect(extend(createChain(), restarted, true).delays).toEqual([{ from: 90_000, until: 110_000 }]);
    expect(extend(createChain(), null, true).delays).toEqual([{ from: 90_000, until: 202_000 }]);
    expect(extend(createChain(), createRecord(null, { nodes: {} }), true)).toEqual(createChain());
  });

  it("ends an open delay when the supervisor has stopped or its record is lost", () => {
    expect(extend(createChain(), createRecord(null, { observedUntil: 110_000 })).delays).toEqual([
      { from: 100_000, until: 110_000 },
    ]);
    const behind = extend(createChain(), createRecord(null));
    expect(extend(behind, null).delays).toEqual([{ from: 100_000, until: 202_000 }]);
  });
});
