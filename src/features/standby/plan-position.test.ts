import { describe, expect, it } from "vitest";
import type { ArchiveChain, ChainSegment } from "../../data/archive/format/archive-chain.ts";
import { locatePosition } from "./plan-position.ts";
import { FIRST_OFFSET, formatReplicationId, isFedReplicationId } from "./replication-id.ts";

const createSegment = (file: number, start: number, end: number, lastTime: number | null = null) =>
  ({ aof: `appendonly.aof.${file}.incr.aof`, start, end, firstTime: lastTime, lastTime }) as ChainSegment;

function createChain(id: string, segments: ChainSegment[], fields: Partial<ArchiveChain> = {}) {
  const base = { sha256: id, changedMs: 5_000 };
  const times = { from: 10_000, until: 60_000, delays: [], ended: null };
  return { id, base, first: segments[0]?.aof ?? null, segments, ...times, ...fields } as ArchiveChain;
}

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
