import { cpSync, mkdirSync, mkdtempSync, renameSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { buildDefaultCluster } from "../../../test/kit/cluster.ts";
import type { Topology } from "../../topology/model.ts";
import { getStatePaths } from "../state/paths.ts";
import { writeStateMarker } from "../state/state-dir.ts";
import { listOwnedDirs, markDataOwner, findDataDirConflicts } from "./data-owner.ts";

// Two topology files that name the same directory for their data.
let base: string;
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), "vedette-data-"));
});

function createTopologyIn(dirName: string): Topology {
  const { topology } = buildDefaultCluster();
  for (const node of topology.redis.nodes) {
    node.dataDir = join(base, "data", node.id);
    mkdirSync(node.dataDir, { recursive: true });
  }
  return { ...topology, baseDir: join(base, dirName), file: null, stateDir: join(base, dirName, ".vedette") };
}

function createStartedCluster(dirName: string): Topology {
  const topology = createTopologyIn(dirName);
  writeStateMarker(topology, getStatePaths(topology));
  for (const node of topology.redis.nodes) markDataOwner(node, getStatePaths(topology));
  return topology;
}

const findConflicts = (topology: Topology) => findDataDirConflicts(topology, getStatePaths(topology));
const listDeletable = (topology: Topology) => listOwnedDirs(topology, getStatePaths(topology));

it("data belongs to the cluster that was started on it: another one neither uses nor deletes it", () => {
  const first = createStartedCluster("one");
  const second = createTopologyIn("two");
  expect(findConflicts(first)).toEqual([]);
  expect(listDeletable(first)).toHaveLength(5);
  expect(findConflicts(second)[0]).toContain(
    `of cluster ${first.name} in ${base}/one: set another redis.dataDir`,
  );
  expect(listDeletable(second)).toEqual([]);
});

it("nothing is written for nothing: on a full disk that would keep the node from its start", () => {
  const topology = createStartedCluster("one");
  const listInodes = () =>
    topology.redis.nodes.map(({ dataDir }) => statSync(join(dataDir, "vedette-owner")).ino);
  const before = listInodes();
  for (const node of topology.redis.nodes) markDataOwner(node, getStatePaths(topology));
  expect(listInodes()).toEqual(before);
});

it("data stays that of the original when its directory is copied, and of a directory that is moved", () => {
  createStartedCluster("one");
  cpSync(join(base, "one"), join(base, "copy"), { recursive: true });
  expect(findConflicts(createTopologyIn("copy"))).toHaveLength(4);
  expect(listDeletable(createTopologyIn("copy"))).toEqual([join(base, "copy", ".vedette")]);
  renameSync(join(base, "one"), join(base, "moved"));
  expect(findConflicts(createTopologyIn("moved"))).toEqual([]);
  expect(listDeletable(createTopologyIn("moved"))).toHaveLength(5);
});

it("data of a cluster that is nowhere to be found is taken only when somebody says so", () => {
  createStartedCluster("one");
  renameSync(join(base, "one"), join(base, "who knows where"));
  expect(findConflicts(createTopologyIn("two"))[0]).toContain("if that one is gone for good, delete");
  expect(listDeletable(createTopologyIn("two"))).toEqual([]);
});
