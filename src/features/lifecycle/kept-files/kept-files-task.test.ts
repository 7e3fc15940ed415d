import { existsSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/cluster-builder.ts";
import { createMemoryStore } from "../../../../test/support/memory-store.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { LocalNodeDataFileManager } from "../../../runtimes/local/local-data.ts";
import { getStatePaths } from "../../../state/state-paths.ts";
import { KEPT_FILES_RECORD } from "../../../state/state-records.ts";
import { KeptFilesMonitor } from "./kept-files-task.ts";

const REPLICA = "redis-slave-1";

/** Creates data directories in which the replica has kept an AOF that it last wrote at Unix time 100. */
function setUpCluster() {
  const { topology, snapshot } = buildDefaultCluster();
  const root = mkdtempSync(join(tmpdir(), "vedette-kept-"));
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const node of topology.redis.nodes) node.dataDir = join(root, node.id);
  const write = (node: string, name: string, content: string, modifiedAt = 100): void => {
    const path = join(root, node, "held/unclean-stop", name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
    utimesSync(path, modifiedAt, modifiedAt);
    if (/^(?:served\.\d|loaded)$/.test(name)) write(node, `${name}.at`, "", modifiedAt + 100);
  };
  write(REPLICA, "1/a.manifest", "");
  write(REPLICA, "1/a.aof", "ABC");
  write(REPLICA, "1/description", "current no 0 - - 3 a.aof\nC");
  const store = createMemoryStore();
  const data = new LocalNodeDataFileManager(topology, getStatePaths(topology));
  const check = async (fields: Partial<Snapshot> = {}) => {
    const keptFiles = await store.read(KEPT_FILES_RECORD);
    await new KeptFilesMonitor({ store, data }).run({ ...snapshot, keptFiles, ...fields });
    const isKept = existsSync(join(root, REPLICA, "held/unclean-stop/1"));
    return { isKept, olderMasters: (await store.read(KEPT_FILES_RECORD))?.map(({ master }) => master) };
  };
  return { snapshot, write, check };
}

const [SAME_DATA, OLDER_DATA] = ["current no 0 - - 3 a.aof\nC", "current no 0 - - 2 a.aof\nB"];

it("deletes kept files if the master started with the same data", async () => {
  const { write, check } = setUpCluster();
  write("redis-master", "served.1", SAME_DATA);
  expect(await check()).toEqual({ isKept: false });
});

it.each([
  ["redis-master", "served.1"],
  ["redis-master", "loaded"],
  ["redis-slave-2", "served.1"],
])("reports kept files if %s was master with older data (%s)", async (node, name) => {
  const { write, check } = setUpCluster();
  write(node, name, OLDER_DATA, 99);
  expect(await check()).toEqual({ isKept: true, olderMasters: [node] });
});

it("keeps reporting the files after the master has restarted with later writes", async () => {
  const { write, check } = setUpCluster();
  write("redis-master", "served.1", OLDER_DATA, 99);
  await check();
  write("redis-master", "served.1", "current no 0 - - 3 a.aof\nX", 300);
  expect(await check()).toEqual({ isKept: true, olderMasters: ["redis-master"] });
});

it("reports kept files although the master has restarted before the first check", async () => {
  const { write, check } = setUpCluster();
  write("redis-master", "served.1", OLDER_DATA, 99);
  write("redis-master", "served.2", "current no 0 - - 3 a.aof\nX", 300);
  expect(await check()).toEqual({ isKept: true, olderMasters: ["redis-master"] });
});

it("deletes nothing while a node is down", async () => {
  const { snapshot, check } = setUpCluster();
  const nodes = snapshot.nodes.map((each) =>
    each.node === "redis-slave-2" ? { ...each, state: "down" as const } : each,
  );
  expect(await check({ nodes })).toEqual({ isKept: true });
});

it("deletes nothing if the description of a master's files is damaged", async () => {
  const { write, check } = setUpCluster();
  write("redis-master", "served.1", "");
  expect(await check()).toEqual({ isKept: true });
});
