import { describe, expect, it } from "vitest";
import type { RestoreRecord } from "../../state/restore-record.ts";
import {
  chooseCopyName,
  findRollbackSpaceProblem,
  planRolledBackData,
  selectCopySources,
} from "./displaced-data-policy.ts";

const AOF = { "aof/a.1.base.rdb": 10, "aof/a.1.incr.aof": 5, "aof/a.manifest": 1 };
const OTHER_FILES = {
  "dump.rdb": 10,
  "temp-1.rdb": 1,
  "held/current/rdb/dump.rdb": 10,
  "vedette-data-id": 1,
};

describe("selectCopySources", () => {
  const select = (currentNodes: string[], files: Record<string, Record<string, number>>) =>
    selectCopySources({
      replacedBy: "restore",
      stamp: 1,
      master: "b",
      currentNodes,
      nodes: Object.entries(files).map(([id, each]) => ({ id, files: each, dataPath: "aof/a" })),
    });

  it("keeps only the AOF of the master and of one replica if all were in sync", () => {
    const files = { ...AOF, ...OTHER_FILES };
    expect(select(["b", "c", "a"], { a: files, b: files, c: files })).toEqual(
      ["b", "c"].map((node) => ({ node, paths: Object.keys(AOF) })),
    );
  });

  it("keeps the replicas' AOF if the master has lost its files", () => {
    expect(select(["b", "a", "c"], { a: AOF, b: {}, c: AOF }).map(({ node }) => node)).toEqual(["a", "c"]);
  });

  it("also keeps every data file of a node that was not in sync", () => {
    expect(select(["b"], { a: { ...AOF, ...OTHER_FILES, "aof/temp-a.incr": 1 }, b: AOF }).slice(1)).toEqual([
      { node: "a", paths: [...Object.keys(AOF), "aof/temp-a.incr"] },
      { node: "a", paths: ["dump.rdb"] },
    ]);
  });

  it("keeps the files of all nodes of a stopped cluster, those of the last master first", () => {
    expect(select([], { a: AOF, b: AOF, c: {} }).map(({ node }) => node)).toEqual(["b", "a"]);
  });
});

it("names a copy after an unused second in the past", () => {
  expect(chooseCopyName(["98.label", "97/dump.rdb", "96.dropped"], 100_500)).toBe("95");
});

describe("planRolledBackData", () => {
  const moved = { stamp: 20, master: "a", currentNodes: ["a"], dataPaths: {}, isMoved: true };
  const plan = (phase: RestoreRecord["phase"], ...rolledBackData: (typeof moved)[]) =>
    planRolledBackData(
      { phase, stamp: 10, rolledBackData } as RestoreRecord,
      { master: "b", currentNodes: ["b"], dataPaths: {} },
      5,
    );

  it("sets aside the data of a cluster that has started, under a new stamp even if the clock went back", () => {
    expect(plan("done")).toMatchObject([{ stamp: 11, currentNodes: ["b"], isMoved: false }]);
    expect(plan("rollback-start", moved)).toMatchObject([
      moved,
      { stamp: 21, currentNodes: ["b"], isMoved: false },
    ]);
  });

  it("sets aside nothing that was only being installed or copied back", () => {
    expect([plan("aside"), plan("install"), plan("rollback", moved)]).toEqual([[], [], [moved]]);
  });

  it("observes the master again if an interrupted rollback has not moved the data", () => {
    expect(plan("rollback", { ...moved, isMoved: false })).toMatchObject([{ currentNodes: ["b"] }]);
  });
});

it("adds up the space that a rollback needs on a shared disk", () => {
  const findProblem = (freeBytes: number, secondDisk: string) =>
    findRollbackSpaceProblem(
      { files: { a: AOF } },
      "a",
      new Map([
        ["a", { disk: "1", freeBytes }],
        ["b", { disk: secondDisk, freeBytes }],
      ]),
    );
  expect([findProblem(38, "1"), findProblem(32, "2")]).toEqual([null, null]);
  expect(findProblem(37, "1")).toMatch(/a and b has 37 B free, but the previous data needs 38 B/);
});
