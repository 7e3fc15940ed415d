import { cpSync, mkdirSync, mkdtempSync, renameSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { beforeEach, expect, it } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import type { Topology } from "../../topology/model.ts";
import { statePaths } from "../state/paths.ts";
import { writeMarker } from "../state/state-dir.ts";
import { ownedResources, ownData, takenData } from "./data-owner.ts";

// Two topology files that name the same directory for their data.
let base: string;
beforeEach(() => {
  base = mkdtempSync(join(tmpdir(), "vedette-data-"));
});

function clusterIn(place: string): Topology {
  const { topology } = seedCluster();
  for (const node of topology.redis.nodes) {
    node.dataDir = join(base, "data", node.id);
    mkdirSync(node.dataDir, { recursive: true });
  }
  return { ...topology, baseDir: join(base, place), file: null, stateDir: join(base, place, ".vedette") };
}

function started(place: string): Topology {
  const topology = clusterIn(place);
  writeMarker(topology, statePaths(topology));
  for (const node of topology.redis.nodes) ownData(node, statePaths(topology));
  return topology;
}

const taken = (topology: Topology) => takenData(topology, statePaths(topology));
const deleted = (topology: Topology) => ownedResources(topology, statePaths(topology));

it("data belongs to the cluster that was started on it: another one neither uses nor deletes it", () => {
  const first = started("one");
  const second = clusterIn("two");
  expect(taken(first)).toEqual([]);
  expect(deleted(first)).toHaveLength(5);
  expect(taken(second)[0]).toContain(`of cluster ${first.name} in ${base}/one: set another redis.dataDir`);
  expect(deleted(second)).toEqual([]);
});

it("nothing is written for nothing: on a full disk that would keep the node from its start", () => {
  const topology = started("one");
  const files = () => topology.redis.nodes.map(({ dataDir }) => statSync(join(dataDir, "vedette-owner")).ino);
  const before = files();
  for (const node of topology.redis.nodes) ownData(node, statePaths(topology));
  expect(files()).toEqual(before);
});

it("data stays that of the original when its directory is copied, and of a directory that is moved", () => {
  started("one");
  cpSync(join(base, "one"), join(base, "copy"), { recursive: true });
  expect(taken(clusterIn("copy"))).toHaveLength(4);
  expect(deleted(clusterIn("copy"))).toEqual([join(base, "copy", ".vedette")]);
  renameSync(join(base, "one"), join(base, "moved"));
  expect(taken(clusterIn("moved"))).toEqual([]);
  expect(deleted(clusterIn("moved"))).toHaveLength(5);
});

it("data of a cluster that is nowhere to be found is taken only when somebody says so", () => {
  started("one");
  renameSync(join(base, "one"), join(base, "who knows where"));
  expect(taken(clusterIn("two"))[0]).toContain("if that one is gone for good, delete");
  expect(deleted(clusterIn("two"))).toEqual([]);
});
