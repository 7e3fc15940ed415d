import { describe, expect, it } from "vitest";
import type { ArchiveChain, ChainSegment } from "../format/archive-chain.ts";
import { dividePeriod, findReplayPath } from "./plan-reading.ts";

const getFile = (number: number) => `appendonly.aof.${number}.incr.aof`;

function createSegment(file: number, start: number, end: number, fields: Partial<ChainSegment> = {}) {
  const times = { firstTime: start, lastTime: end - 1, startsWithTime: true };
  return { aof: getFile(file), start, end, ...times, ...fields } as ChainSegment;
}

/** Creates a chain from and until a second, which has the given AOF files. */
function createChain(
  id: string,
  from: number,
  until: number,
  files: number[],
  fields: Partial<ArchiveChain> = {},
) {
  const segments = files.map((file) => createSegment(file, 0, 10));
  const [first, times] = [segments[0]?.aof, { from: from * 1000, until: until * 1000 }];
  return { id, node: "a", runId: "1", ...times, first, segments, delays: [], ...fields } as ArchiveChain;
}

describe("dividing a period among chains", () => {
  const divide = (...chains: ArchiveChain[]) =>
    dividePeriod(chains, { from: 10_000, until: 90_000 }).map(({ chain, from, until }) => [
      chain.id,
      from / 1000,
      until / 1000,
    ]);

  it("reads each second once, and never a chain's incomplete last second if another chain has it", () => {
    expect(divide(createChain("new", 30, 100, [1]), createChain("old", 0, 50, [1]))).toEqual([
      ["old", 10, 49],
      ["new", 50, 90],
    ]);
  });

  it("skips a gap, and the part of a chain after its damage", () => {
    const damage = { file: "x", problem: "missing", from: 20_000 } as const;
    expect(divide(createChain("old", 0, 50, [1], { damage }), createChain("new", 60, 70, [1]))).toEqual([
      ["old", 10, 20],
      ["new", 60, 70],
    ]);
  });
});

describe("finding the chains of an exact replay", () => {
  const find = (
    oldFields: Partial<ArchiveChain>,
    firstFile: number,
    newFields: Partial<ArchiveChain> = {},
  ) => {
    const chains = [
      createChain("old", 0, 50, [1, 2], oldFields),
      createChain("new", 40, 90, [firstFile], newFields),
    ];
    return findReplayPath(chains, 20_000, "new")?.map(({ id }) => id) ?? null;
  };

  it("joins the chains of one process if they share a file, or if one is the other's successor", () => {
    expect([find({}, 2), find({ successor: "new" }, 3)]).toEqual([
      ["old", "new"],
      ["old", "new"],
    ]);
  });

  it("uses only the active chain if it covers the period", () => {
    expect(find({}, 1, { node: "b", from: 5_000 })).toEqual(["new"]);
  });

  it("refuses a file that may follow a resync, another node and another process", () => {
    expect([find({}, 3), find({}, 2, { node: "b" }), find({}, 2, { runId: "2" })]).toEqual([
      null,
      null,
      null,
    ]);
  });
});
