import { cpSync, mkdirSync, mkdtempSync, renameSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, beforeEach } from "vitest";
import { buildDefaultCluster } from "../../../test/support/fixtures/cluster-builder.ts";
import type { Topology } from "../../config/topology.ts";
import { writeStateDirMarker } from "../../state/state-marker.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import { listOwnedDirs, markDataDirOwnerCluster, findDataDirConflicts } from "./local-data.ts";

describe("data owner", () => {
  // Tests two configuration files that specify the same data directory.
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
    return {
      ...topology,
      baseDir: join(base, dirName),
      file: null,
      stateDir: join(base, dirName, ".vedette"),
    };
  }

  function createStartedCluster(dirName: string): Topology {
    const topology = createTopologyIn(dirName);
    writeStateDirMarker(topology, getStatePaths(topology));
    for (const node of topology.redis.nodes) markDataDirOwnerCluster(node, getStatePaths(topology));
    return topology;
  }

  const findConflicts = (topology: Topology) => findDataDirConflicts(topology, getStatePaths(topology));
  const listDeletable = (topology: Topology) => listOwnedDirs(topology, getStatePaths(topology));

  it("assigns data to the cluster that started on it, so that another neither uses nor deletes it", () => {
    const first = createStartedCluster("one");
    const second = createTopologyIn("two");
    expect(findConflicts(first)).toEqual([]);
    expect(listDeletable(first)).toHaveLength(5);
    expect(findConflicts(second)[0]).toContain(
      `of cluster ${first.name} in ${base}/one: set redis.dataDir to a different directory`,
    );
    expect(listDeletable(second)).toEqual([]);
  });

  it("does not rewrite an unchanged owner file, which would fail on a full disk", () => {
    const topology = createStartedCluster("one");
    const listInodes = () =>
      topology.redis.nodes.map(({ dataDir }) => statSync(join(dataDir, "vedette-owner")).ino);
    const before = listInodes();
    for (const node of topology.redis.nodes) markDataDirOwnerCluster(node, getStatePaths(topology));
    expect(listInodes()).toEqual(before);
  });

  it("keeps ownership when the project is moved, and does not give it to a copy", () => {
    createStartedCluster("one");
    cpSync(join(base, "one"), join(base, "copy"), { recursive: true });
    expect(findConflicts(createTopologyIn("copy"))).toHaveLength(4);
    expect(listDeletable(createTopologyIn("copy"))).toEqual([join(base, "copy", ".vedette")]);
    renameSync(join(base, "one"), join(base, "moved"));
    expect(findConflicts(createTopologyIn("moved"))).toEqual([]);
    expect(listDeletable(createTopologyIn("moved"))).toHaveLength(5);
  });

  it("refuses the data of a cluster that cannot be found until the owner file is deleted", () => {
    createStartedCluster("one");
    renameSync(join(base, "one"), join(base, "moved elsewhere"));
    expect(findConflicts(createTopologyIn("two"))[0]).toContain("if that cluster no longer exists, delete");
    expect(listDeletable(createTopologyIn("two"))).toEqual([]);
  });
});
