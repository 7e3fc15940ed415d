import { describe, expect, it } from "vitest";
import {
  estimateDurations,
  findResyncProblem,
  parseReplicationLimits,
  type ResyncFacts,
} from "./resync-decision.ts";

const MIB = 2 ** 20;
const exactly = (value: number) => ({ least: value, expected: value });
/** The limits of `size: large`. */
const LIMITS = {
  backlogBytes: 256 * MIB,
  hardBytes: 1024 * MIB,
  softBytes: 512 * MIB,
  softSeconds: 120,
  replicaBufferBytes: 0,
};

/** Decides for 16 GB, which take 270 s to save and load. */
function decide(mibPerSecond: number, change: Partial<ResyncFacts> = {}) {
  const durations = { saveMs: exactly(160_000), loadMs: exactly(110_000) };
  return findResyncProblem({
    bytesPerSecond: exactly(mibPerSecond * MIB),
    ...durations,
    limits: LIMITS,
    canResume: true,
    ...change,
  });
}

describe("findResyncProblem", () => {
  it.each([
    [0, null],
    [0.9, null],
    [1.1, { severity: "warning", directive: "repl-backlog-size", value: "594mb" }],
    [4, { severity: "warning", directive: "client-output-buffer-limit" }],
    [10, { severity: "refusal", value: "replica 10800mb 0 0" }],
  ])("decides about a restart at %d MiB/s", (rate, expected) => {
    expect(decide(rate)).toEqual(expected && expect.objectContaining(expected));
  });

  it("accepts a rebuild with the suggested limit", () => {
    const limits = { ...LIMITS, hardBytes: 10_800 * MIB, softBytes: 0, softSeconds: 0 };
    expect(decide(10, { limits, canResume: false })).toBeNull();
  });

  it("ignores the buffer if the backlog is large enough, unless the replica cannot resume", () => {
    const limits = { ...LIMITS, backlogBytes: 8_000 * MIB, softBytes: 64 * MIB, softSeconds: 60 };
    expect(decide(10, { limits })).toBeNull();
    expect(decide(10, { limits, canResume: false })?.severity).toBe("refusal");
  });

  it("only warns about a burst, and about durations that were not measured", () => {
    expect(decide(10, { bytesPerSecond: { least: 0, expected: 10 * MIB } })?.severity).toBe("warning");
    expect(decide(10, { saveMs: { least: 0, expected: 160_000 } })?.severity).toBe("warning");
  });

  it("does not refuse a resync that fits because of the backlog or the replica's own buffer", () => {
    for (const change of [{ backlogBytes: 2_000 * MIB }, { replicaBufferBytes: 1_024 * MIB }])
      expect(decide(10, { limits: { ...LIMITS, ...change }, canResume: false })?.severity).toBe("warning");
  });
});

it("reads the replica's own buffer only from a server that has one", () => {
  const common = {
    "client-output-buffer-limit": "normal 1 0 0 slave 300 200 60 pubsub 3 2 1",
    "repl-backlog-size": "100",
    "repl-diskless-sync": "yes",
  };
  const parse = (more: Record<string, string>) =>
    parseReplicationLimits(new Map(Object.entries({ ...common, ...more })));
  expect(parse({})).toEqual({
    backlogBytes: 100,
    hardBytes: 300,
    softBytes: 200,
    softSeconds: 60,
    replicaBufferBytes: 0,
  });
  expect(
    parse({ "repl-rdb-channel": "yes", "replica-full-sync-buffer-limit": "0" })?.replicaBufferBytes,
  ).toBe(300);
  expect(parseReplicationLimits(new Map())).toBeNull();
});

it("does not rely on durations from a time with much more data, or on one node's log", () => {
  const shrunk = { saveMs: 101_000, loadMs: 50_000, shareOfPeak: 0.01 };
  const forged = { saveMs: null, loadMs: 9e7, shareOfPeak: 1 };
  expect(estimateDurations([shrunk, forged], { memoryBytes: 0, minLoadMs: 0 })).toMatchObject({
    saveMs: { least: 1_000 },
    loadMs: { least: 500 },
  });
});
