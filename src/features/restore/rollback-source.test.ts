import { expect, it } from "vitest";
import { vedette } from "../../base/remedy.ts";
import { createClusterBuilder } from "../../../test/support/fixtures/cluster-builder.ts";
import type { FileSizes } from "../../runtimes/interface/node-data.ts";
import { listCurrentNodes } from "./previous-data.ts";
import { chooseRollbackSource } from "./rollback-source.ts";

const FILES = { "aof/base": 100, "aof/incr": 20 };

/** Chooses among `a`, the previous master, and the replicas `b` and `c`. Copies are complete by default. */
function choose(
  found: Record<string, FileSizes>,
  currentNodes = ["a", "b"],
  requested: string | null = null,
) {
  const files = { a: FILES, b: FILES, c: FILES };
  const previousData = { currentNodes, keys: {}, expires: {}, files };
  return chooseRollbackSource(
    { phase: "done", previousMaster: "a", previousData },
    { ...files, ...found },
    requested,
  );
}

it("prefers the previous master, and leaves out a wiped replica", () => {
  expect(choose({ b: {} })).toEqual({ node: "a", isCurrent: true, intactNodes: ["a", "c"] });
});

it.each([
  ["wiped", {}],
  ["incomplete", { "aof/base": 100 }],
  ["truncated", { ...FILES, "aof/incr": 19 }],
])("chooses a replica that was in sync if the master's copy is %s", (_, a) => {
  expect(choose({ a })).toMatchObject({ node: "b", isCurrent: true });
});

it("chooses a replica that was not in sync only on request", () => {
  expect(choose({ a: {}, b: {} })).toMatchObject({
    evidence: [
      "a: its copy is missing",
      "b: its copy is missing",
      "c: has a copy that may lack recent writes",
    ],
    next: expect.arrayContaining([...vedette`restore --rollback --node c`]),
  });
  expect(choose({ a: {}, b: {} }, ["a", "b"], "c")).toMatchObject({ node: "c", isCurrent: false });
});

it("refuses a requested node without a copy", () => {
  expect(choose({ c: {} }, ["a"], "c")).toMatchObject({
    reason: "c has no complete copy of the previous data",
  });
});

it("trusts only the recorded master if the cluster was stopped before the restore", () => {
  expect(choose({}, [])).toMatchObject({ node: "a", isCurrent: false });
  expect(choose({ a: {} }, [])).toHaveProperty("reason");
});

it("counts only connected replicas with working persistence as current", () => {
  const persistence = { aofEnabled: true, lastSaveOk: true, lastAofWriteOk: true, lastAofRewriteOk: false };
  const { snapshot } = createClusterBuilder()
    .master("redis-master")
    .replica("redis-slave-1", { link: "sync" })
    .replica("redis-slave-2", { persistence })
    .replica("redis-slave-3")
    .sentinels(3);
  expect(listCurrentNodes(snapshot)).toEqual(["redis-master", "redis-slave-3"]);
  expect(listCurrentNodes({ ...snapshot, master: null })).toEqual([]);
});
