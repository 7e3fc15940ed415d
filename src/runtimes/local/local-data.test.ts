import { cpSync, mkdirSync, mkdtempSync, renameSync, statSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, it, onTestFinished, beforeEach } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import type { Topology } from "../../config/topology.ts";
import { writeStateDirMarker } from "../../state/state-marker.ts";
import { getStatePaths } from "../../state/state-paths.ts";
import {
  LocalNodeDataFileManager,
  listOwnedDirs,
  markDataDirOwnerCluster,
  findDataDirConflicts,
} from "./local-data.ts";

it("pins all files that the manifest lists while the server rewrites its AOF", async () => {
  const dataDir = await mkdtemp(join(tmpdir(), "vedette-held-"));
  onTestFinished(() => rm(dataDir, { recursive: true }));
  const { topology } = buildDefaultCluster();
  const [node] = topology.redis.nodes;
  node.dataDir = dataDir;
  const from = join(dataDir, "aof");
  await mkdir(from);
  // Mimics Redis: write the new file, then the manifest that lists it, then delete the old file.
  const rewriteAof = async (round: number) => {
    await writeFile(join(from, `${round}.incr.aof`), `${round}`);
    await writeFile(join(from, "temp"), `file ${round}.incr.aof`);
    await rename(join(from, "temp"), join(from, "aof.manifest"));
    await rm(join(from, `${round - 1}.incr.aof`), { force: true });
  };
  await rewriteAof(1);
  const server = (async () => {
    for (let round = 2; round < 6; round++) await rewriteAof(round);
  })();
  await new LocalNodeDataFileManager(topology, getStatePaths(topology)).pinAofFiles(
    node.id,
    "lost-writes",
    "aof",
    "7.",
  );
  await server;
  const pinnedDir = join(dataDir, "held/lost-writes");
  const listedFile = (await readFile(join(pinnedDir, "7.aof.manifest"), "utf8")).replace("file ", "7.");
  expect(await readdir(pinnedDir)).toContain(listedFile);
});

it("preserves every file when another caller creates the same hard links concurrently", async () => {
  const dataDir = await mkdtemp(join(tmpdir(), "vedette-held-"));
  onTestFinished(() => rm(dataDir, { recursive: true }));
  const { topology } = buildDefaultCluster();
  const [node] = topology.redis.nodes;
  node.dataDir = dataDir;
  await mkdir(join(dataDir, "aof"));
  for (let n = 0; n < 20; n++) await writeFile(join(dataDir, "aof", `${n}.incr.aof`), "");
  const data = new LocalNodeDataFileManager(topology, getStatePaths(topology));
  await Promise.all(Array.from({ length: 10 }, () => data.pinAofFiles(node.id, "lost-writes", "aof", "7.")));
  expect(await readdir(join(dataDir, "held/lost-writes"))).toHaveLength(20);
});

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
