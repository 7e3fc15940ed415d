import { describe, expect, it } from "vitest";
import type { ArchiveChain, ChainSegment } from "../../data/archive/format/archive-chain.ts";
import { locatePosition } from "./plan-position.ts";
import {
  convertPosition,
  findSegmentAfterGap,
  getPositionTimes,
  selectRemainingSegments,
} from "../../data/archive/read/plan-position.ts";
import { selectLatestChain } from "../../data/archive/read/plan-reading.ts";
import { FIRST_OFFSET, formatReplicationId, isFedReplicationId } from "./replication-id.ts";

const createSegment = (file: number, start: number, end: number, lastTime: number | null = null) =>
  ({ aof: `appendonly.aof.${file}.incr.aof`, start, end, firstTime: lastTime, lastTime }) as ChainSegment;

function createChain(id: string, segments: ChainSegment[], fields: Partial<ArchiveChain> = {}) {
  const base = { sha256: id, changedMs: 5_000 };
  const times = { from: 10_000, until: 60_000, delays: [], ended: null };
  return { id, base, first: segments[0]?.aof ?? null, segments, ...times, ...fields } as ArchiveChain;
}

const index = (chain: ArchiveChain) => ({ chain, segments: chain.segments, damage: null });
const CHAIN = createChain("a", [createSegment(1, 0, 100, 20), createSegment(1, 100, 300, 30)]);

describe("locating a node in the archive", () => {
  const other = createChain("b", CHAIN.segments);

  it.each([FIRST_OFFSET, 2 ** 52])("finds the chain whose commands begin at offset %i", (start) => {
    const replId = formatReplicationId(CHAIN, start);
    expect([replId, isFedReplicationId(replId)]).toEqual([expect.stringMatching(/^[0-9a-f]{40}$/), true]);
    expect(locatePosition([other, CHAIN], { replId, offset: start + 120 })).toEqual({
      chain: CHAIN,
      bytes: 120,
    });
  });

  it.each([
    ["the ID of a server", "f".repeat(40), FIRST_OFFSET],
    [
      "the ID of another base",
      formatReplicationId({ ...CHAIN, base: other.base }, FIRST_OFFSET),
      FIRST_OFFSET,
    ],
    ["a lost offset", formatReplicationId(CHAIN, 1), 1],
    ["more than the chain has", formatReplicationId(CHAIN, FIRST_OFFSET), FIRST_OFFSET + 301],
  ])("finds no position for a node with %s", (_, replId, offset) => {
    expect(locatePosition([CHAIN], { replId, offset })).toBeNull();
  });
});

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

it("finds a gap within an AOF file and at the start of the next one", () => {
  const [inside, atStart] = [createSegment(1, 301, 400), createSegment(2, 10, 20)];
  expect(findSegmentAfterGap([...CHAIN.segments, createSegment(2, 0, 20)])).toBeUndefined();
  expect(findSegmentAfterGap([...CHAIN.segments, inside])).toBe(inside);
  expect(findSegmentAfterGap([...CHAIN.segments, atStart])).toBe(atStart);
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

  it("refuses a chain that ends before the node's position", () => {
    expect(convert(300, createSegment(1, 0, 250))).toBeNull();
  });
});
