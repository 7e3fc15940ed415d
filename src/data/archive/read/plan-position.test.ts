import { describe, expect, it } from "vitest";
import type { ArchiveChain, ChainSegment } from "../format/archive-chain.ts";
import {
  convertPosition,
  getPositionTimes,
  selectRemainingSegments,
  findPeriodStart,
} from "./plan-position.ts";
import { selectLatestChain } from "./plan-reading.ts";

const createSegment = (file: number, start: number, end: number, lastTime: number | null = null) =>
  ({ aof: `appendonly.aof.${file}.incr.aof`, start, end, firstTime: lastTime, lastTime }) as ChainSegment;

function createChain(id: string, segments: ChainSegment[], fields: Partial<ArchiveChain> = {}) {
  const base = { sha256: id, changedMs: 5_000 };
  const times = { from: 10_000, until: 60_000, delays: [], ended: null };
  return { id, base, first: segments[0]?.aof ?? null, segments, ...times, ...fields } as ArchiveChain;
}

const index = (chain: ArchiveChain) => ({ chain, segments: chain.segments, problem: null });
const CHAIN = createChain("a", [createSegment(1, 0, 100, 20), createSegment(1, 100, 300, 30)]);

it("follows the chain that ends last, and of two that end together the one that continues", () => {
  const ended = createChain("ended", [], { ended: "rollover" });
  const older = createChain("older", [], { from: 20_000, until: 50_000 });
  expect(selectLatestChain([older, ended, CHAIN])).toBe(CHAIN);
  expect(selectLatestChain([older, ended])).toBe(ended);
  expect(selectLatestChain([createChain("new", [], { from: 70_000 })])).toBeNull();
});

it.each([
  [0, 2, 0],
  [99, 2, 99],
  [100, 1, 0],
  [300, 0, 0],
])("after %i bytes, sends %i segments and skips %i bytes", (bytes, count, skippedBytes) => {
  const segments = CHAIN.segments.slice(2 - count);
  expect(selectRemainingSegments(CHAIN.segments, bytes)).toEqual({ segments, skippedBytes });
});

it.each([
  ["only the base", 0, false, 5_000, null],
  ["a part of the second segment", 299, false, 20_000, 20_000],
  ["all but an open transaction", 250, true, 30_000, 30_000],
  ["everything", 300, true, 60_000, 30_000],
])(
  "reports no later time than a node with %s has reached",
  (_, bytes, isAtEnd, completeUntil, lastWriteAt) => {
    expect(getPositionTimes(index(CHAIN), bytes, isAtEnd)).toEqual({ completeUntil, lastWriteAt });
  },
);

it("dates a base file to the first write during its rewrite", () => {
  const chain = { ...CHAIN, base: { ...CHAIN.base, changedMs: 25_000 } };
  expect(getPositionTimes(index(chain), 0, false).completeUntil).toBe(20_000);
  expect(getPositionTimes(index(chain), 0, false, 15_000).completeUntil).toBe(15_000);
});

it("dates a position within a delay of the archived replica to the start of that delay", () => {
  const chain = { ...CHAIN, delays: [{ from: 12_000, until: 25_000 }] };
  expect(getPositionTimes(index(chain), 100, false).completeUntil).toBe(12_000);
});

describe("continuing in the next chain", () => {
  const convert = (bytes: number, ...segments: ChainSegment[]) =>
    convertPosition({ chain: CHAIN, bytes }, index(createChain("next", segments)))?.bytes ?? null;

  it("skips the commands that both chains have", () => {
    expect(convert(300, createSegment(1, 0, 250), createSegment(1, 250, 400))).toBe(300);
  });

  it("starts at the beginning of a chain that has only later AOF files", () => {
    expect(convert(300, createSegment(2, 0, 50))).toBe(0);
  });

  it("counts the earlier AOF files that the next chain has too", () => {
    const chain = createChain("a", [createSegment(10, 0, 42)]);
    const next = createChain("next", [
      createSegment(9, 0, 50),
      createSegment(10, 0, 30),
      createSegment(10, 30, 60),
    ]);
    expect(convertPosition({ chain, bytes: 42 }, index(next))?.bytes).toBe(92);
  });

  it("refuses a chain that has not stored the shared AOF file yet", () => {
    const next = createChain("next", [], { first: CHAIN.first });
    expect(convertPosition({ chain: CHAIN, bytes: 300 }, index(next))).toBeNull();
  });

  it("refuses a chain that ends before the node's position", () => {
    expect(convert(300, createSegment(1, 0, 250))).toBeNull();
  });
});

it.each([
  ["at the period if the previous segment names its database", { db: 3 }, { bytes: 20, db: 3 }],
  ["at the beginning of the AOF file in an archive of 0.1.0", {}, { bytes: 0, db: null }],
])("starts reading %s", (_, fields, expected) => {
  const segments = [0, 10, 20, 30].map((start) => ({
    ...createSegment(1, start, start + 10, start + 9),
    ...fields,
  }));
  expect(findPeriodStart(index(createChain("a", segments)), { from: 25_000, until: 27_000 })).toMatchObject(
    expected,
  );
});
