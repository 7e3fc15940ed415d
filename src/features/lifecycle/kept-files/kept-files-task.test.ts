import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { expect, it, onTestFinished } from "vitest";
import { buildDefaultCluster } from "../../../../test/support/cluster-builder.ts";
import { createMemoryStore } from "../../../../test/support/memory-store.ts";
import { evaluateFindings } from "../../../cluster/evaluate-findings.ts";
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
    const record = await store.read(KEPT_FILES_RECORD);
    return { isKept, verdicts: record?.map(({ verdict, master }) => `${verdict} ${master}`) };
  };
  const listFindings = async () =>
    evaluateFindings(topology, { ...snapshot, keptFiles: await store.read(KEPT_FILES_RECORD) })
      .filter(({ code }) => code.includes("KEPT"))
      .map(({ severity, code, node }) => `${severity} ${code} ${node}`);
  const keepSecondSet = () => write(REPLICA, "2/description", "current no 0 - - - dump.rdb\n");
  const nodesWithOneDown = snapshot.nodes.map((each) =>
    each.node === "redis-slave-2" ? { ...each, state: "down" as const } : each,
  );
  return { root, store, nodesWithOneDown, write, keepSecondSet, check, listFindings };
}

const [SAME_DATA, OLDER_DATA] = ["current no 0 - - 3 a.aof\nC", "current no 0 - - 2 a.aof\nB"];

it("deletes kept files if the master started with the same data", async () => {
  const { root, write, check } = setUpCluster();
  write("redis-master", "served.1", SAME_DATA);
  expect(await check()).toEqual({ isKept: false });
  expect(readdirSync(join(root, "redis-master/held/unclean-stop"))).toEqual([]);
});

it.each([
  ["redis-master", "served.1"],
  ["redis-master", "loaded"],
  ["redis-slave-2", "served.1"],
])("reports kept files if %s was master with older data (%s)", async (node, name) => {
  const { write, check } = setUpCluster();
  write(node, name, OLDER_DATA, 99);
  expect(await check()).toEqual({ isKept: true, verdicts: [`newer ${node}`] });
});

it("keeps reporting the files after the master has restarted with later writes", async () => {
  const { write, check } = setUpCluster();
  write("redis-master", "served.1", OLDER_DATA, 99);
  await check();
  write("redis-master", "served.1", "current no 0 - - 3 a.aof\nX", 300);
  expect(await check()).toEqual({ isKept: true, verdicts: ["newer redis-master"] });
});

it("reports kept files although the master has restarted before the first check", async () => {
  const { write, check } = setUpCluster();
  write("redis-master", "served.1", OLDER_DATA, 99);
  write("redis-master", "served.2", "current no 0 - - 3 a.aof\nX", 300);
  expect(await check()).toEqual({ isKept: true, verdicts: ["newer redis-master"] });
});

it("keeps reporting the files after their record was lost", async () => {
  const { store, write, check } = setUpCluster();
  write("redis-master", "served.1", OLDER_DATA, 99);
  await check();
  await store.write(KEPT_FILES_RECORD, null);
  expect(await check()).toEqual({ isKept: true, verdicts: ["newer redis-master"] });
});

it("deletes and reports nothing until all nodes are up", async () => {
  const { nodesWithOneDown, check, listFindings } = setUpCluster();
  expect(await check({ nodes: nodesWithOneDown })).toEqual({ isKept: true, verdicts: ["pending null"] });
  expect(await listFindings()).toEqual([]);
  expect(await check()).toEqual({ isKept: false });
});

it.each([
  ["the AOFs share no write", "redis-master", "served.1", "current no 0 - - 3 a.aof\nX"],
  ["the master's description is damaged", "redis-master", "served.1", ""],
  ["the master could not describe a start", "redis-master", "served.2.at", ""],
  ["their own description is damaged", REPLICA, "1/description", ""],
  ["they have a temporary AOF", REPLICA, "1/temp-a.incr", "D"],
])("keeps the files, with an informational finding, if %s", async (_, node, name, content) => {
  const { write, check, listFindings } = setUpCluster();
  write("redis-master", "served.1", SAME_DATA);
  write(node, name, content);
  for (const _ of [1, 2]) expect(await check()).toEqual({ isKept: true, verdicts: ["unknown redis-master"] });
  expect(await listFindings()).toEqual([`info KEPT_FILES_UNVERIFIED ${REPLICA}`]);
});

it.each([
  ["keeps", "an earlier start", 150, { isKept: true, verdicts: ["unknown redis-master"] }],
  ["deletes", "the start whose description is being renamed", 200, { isKept: false }],
])("%s the files if a start time without a description belongs to %s", async (_, __, time, result) => {
  const { write, check } = setUpCluster();
  write("redis-master", "loaded", SAME_DATA);
  write("redis-master", "served.1.at", "", time);
  expect(await check()).toEqual(result);
});

it("reports that a node has both sets, until one is deleted", async () => {
  const { root, write, keepSecondSet, check, listFindings } = setUpCluster();
  keepSecondSet();
  write("redis-master", "served.1", "");
  await check();
  expect(await listFindings()).toContain(`info KEPT_FILES_FULL ${REPLICA}`);
  rmSync(join(root, REPLICA, "held/unclean-stop/2"), { recursive: true });
  await check();
  expect(await listFindings()).toEqual([`info KEPT_FILES_UNVERIFIED ${REPLICA}`]);
});

it("reports that both sets wait for a node that is down", async () => {
  const { nodesWithOneDown, keepSecondSet, check, listFindings } = setUpCluster();
  keepSecondSet();
  await check({ nodes: nodesWithOneDown });
  expect(await listFindings()).toEqual([`info KEPT_FILES_FULL ${REPLICA}`]);
});
