import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../test/support/cluster-builder.ts";
import { LocalNodeDataFileManager } from "./local-data.ts";
import { getStatePaths } from "../../state/state-paths.ts";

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
