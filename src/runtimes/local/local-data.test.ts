import { mkdir, mkdtemp, readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { seedCluster } from "../../../test/kit/cluster.ts";
import { LocalData } from "./local-data.ts";
import { statePaths } from "../state/paths.ts";

it("sets all files aside that their manifest names, though a server writes them anew meanwhile", async () => {
  const dataDir = await mkdtemp(join(tmpdir(), "vedette-held-"));
  onTestFinished(() => rm(dataDir, { recursive: true }));
  const { topology } = seedCluster();
  const [node] = topology.redis.nodes;
  node.dataDir = dataDir;
  const from = join(dataDir, "aof");
  await mkdir(from);
  // As Redis does: the new file, then the manifest that names it, then the old one goes.
  const writeAnew = async (round: number) => {
    await writeFile(join(from, `${round}.incr.aof`), `${round}`);
    await writeFile(join(from, "temp"), `file ${round}.incr.aof`);
    await rename(join(from, "temp"), join(from, "aof.manifest"));
    await rm(join(from, `${round - 1}.incr.aof`), { force: true });
  };
  await writeAnew(1);
  const server = (async () => {
    for (let round = 2; round < 6; round++) await writeAnew(round);
  })();
  await new LocalData(topology, statePaths(topology)).holdAll(node.id, "lost-writes", "aof", "7.");
  await server;
  const held = join(dataDir, "held/lost-writes");
  const named = (await readFile(join(held, "7.aof.manifest"), "utf8")).replace("file ", "7.");
  expect(await readdir(held)).toContain(named);
});

it("preserves every file when another caller creates the same hard links concurrently", async () => {
  const dataDir = await mkdtemp(join(tmpdir(), "vedette-held-"));
  onTestFinished(() => rm(dataDir, { recursive: true }));
  const { topology } = seedCluster();
  const [node] = topology.redis.nodes;
  node.dataDir = dataDir;
  await mkdir(join(dataDir, "aof"));
  for (let n = 0; n < 20; n++) await writeFile(join(dataDir, "aof", `${n}.incr.aof`), "");
  const data = new LocalData(topology, statePaths(topology));
  await Promise.all(Array.from({ length: 10 }, () => data.holdAll(node.id, "lost-writes", "aof", "7.")));
  expect(await readdir(join(dataDir, "held/lost-writes"))).toHaveLength(20);
});
