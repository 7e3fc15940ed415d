import { existsSync, readdirSync, readFileSync, rmSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { evaluateFindings } from "../../../src/cluster/evaluate-findings.ts";
import type { Finding } from "../../../src/cluster/finding.ts";
import type { NodeId } from "../../../src/config/topology.ts";
import { requireNode } from "../../../src/engine/context.ts";
import { listSafetyCopies, type StoredSafetyCopy } from "../../../src/data/copies/stored-copies.ts";
import { stopNode } from "../../../src/features/lifecycle/node-operations.ts";
import { runVedetteInProcess } from "../cli.ts";
import { LiveCluster } from "../live-cluster.ts";
import { listIncidentCopyIds, listOpenIncidents, type Incident } from "../../../src/cluster/incident.ts";
import type { Snapshot } from "../../../src/cluster/snapshot.ts";

export const [MASTER, REPLICA, OTHER_REPLICA] = ["redis-master", "redis-slave-1", "redis-slave-2"];
export const RDB_ONLY_YAML = "redis: { port: BASE, replicas: 2, config: { appendonly: 'no' } }\n";

/** Starts a cluster with 100 keys, which is destroyed when the test ends. */
export async function startCluster(yaml = "", supervisor = false): Promise<LiveCluster> {
  const cluster = await LiveCluster.createAndStart(yaml, { supervisor });
  onTestFinished(() => cluster.destroy());
  await writeKeys(cluster, "first", 100);
  return cluster;
}

/** Crashes the host, and leaves the master with 100 keys on disk, and REPLICA with 200. */
export async function crashWithOlderMaster(cluster: LiveCluster): Promise<void> {
  await cluster.call(MASTER, "SAVE");
  await stopNode(cluster.ctx, OTHER_REPLICA, false);
  await writeKeys(cluster, "last", 100, 1);
  await cluster.call(REPLICA, "SAVE");
  await waitForObservation(cluster, REPLICA);
  await crashHost(cluster);
  if (existsSync(join(getDataDir(cluster, MASTER), "appendonlydir"))) removeLastWrites(cluster);
}

/** Removes the keys `last:*` from the AOF of the stopped master. */
export function removeLastWrites(cluster: LiveCluster): void {
  // The master's files and its evidence go back together, as with a snapshot of the whole disk.
  const file = join(getDataDir(cluster, MASTER), "appendonlydir", findIncrFile(cluster, MASTER));
  const [aof, writtenAt] = [readFileSync(file, "latin1"), statSync(file).mtimeMs / 1000 - 1];
  writeFileSync(file, aof.slice(0, aof.lastIndexOf("*", aof.indexOf("last:1\r"))), "latin1");
  utimesSync(file, writtenAt, writtenAt);
  rmSync(join(cluster.runtime.paths.redis(MASTER), "last-seen"), { force: true });
  rmSync(join(getDataDir(cluster, MASTER), "held/current/position"), { force: true });
}

/** Writes `count` keys, and waits until the replicas have them. */
export async function writeKeys(
  cluster: LiveCluster,
  prefix: string,
  count: number,
  replicas = 2,
): Promise<void> {
  const script = "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. ':' .. i, i) end";
  const master = await cluster.getMaster();
  await cluster.call(master, "EVAL", script, "0", prefix, String(count - 1));
  await cluster.call(master, "SET", `${prefix}:0`, "0");
  const expected = { db0: await cluster.call(master, "DBSIZE") };
  const hasKeys = ({ keys }: { keys: object | null }) => JSON.stringify(keys) === JSON.stringify(expected);
  await cluster.waitFor("the replicas have the keys", ({ nodes }) => nodes.filter(hasKeys).length > replicas);
  // With `appendfsync everysec`, Redis postpones its writes to the AOF while a sync is running.
  for (const { node } of (await cluster.observe()).nodes.filter(hasKeys))
    await expect
      .poll(() => cluster.call(node, "INFO", "persistence"), { timeout: 20_000 })
      .not.toMatch(/aof_buffer_length:[1-9]/);
}

/** Waits until the start script has observed the node in its current state, and returns its record. */
export async function waitForObservation(cluster: LiveCluster, id: NodeId): Promise<string> {
  const file = join(cluster.runtime.paths.redis(id), "last-seen");
  let record = "";
  for (const _ of [1, 2]) {
    rmSync(file, { force: true });
    await cluster.waitFor(`${id} was observed`, () => {
      record = existsSync(file) ? readFileSync(file, "utf8") : "";
      return record !== "";
    });
  }
  return record;
}

export async function waitForPositions(cluster: LiveCluster, keyCount: number): Promise<void> {
  const readKeyCounts = async () =>
    Object.values((await cluster.runtime.nodeRecords.read()).positions?.nodes ?? {}).map(({ keys }) => keys);
  await expect.poll(readKeyCounts, { timeout: 30_000 }).toEqual([keyCount, keyCount, keyCount]);
}

/** Kills every process of the cluster at once, including the servers' children and the start scripts' helpers. */
export async function crashHost(cluster: LiveCluster): Promise<void> {
  await cluster.runtime.supervisor.stop(5_000);
  for (const { pid } of await cluster.runtime.nodes.inspect())
    if (pid !== null) process.kill(-pid, "SIGKILL");
  await cluster.killAll();
  cluster.disconnect();
}

/**
 * Starts all nodes without the supervisor. If the cluster then waits for an operator, runs the command that `status`
 * prints, and returns that finding.
 */
export async function recoverAsAdvised(cluster: LiveCluster): Promise<Finding | undefined> {
  await cluster.start(...cluster.listSentinelIds(), ...cluster.listDataNodeIds());
  const isAdvice = ({ action, message }: Finding) =>
    /^vedette up --force-master \S+$/.test(action) && message.includes("may have newer writes");
  const snapshot = await cluster.waitFor(
    "the master runs, or status names a command",
    (each) =>
      each.nodes.some(({ role }) => role === "master") ||
      evaluateFindings(cluster.topology, each).some(isAdvice),
  );
  const finding = evaluateFindings(cluster.topology, snapshot).find(isAdvice);
  await runOrFail(cluster, ...(finding?.action.split(" ").slice(1) ?? ["up"]), "--yes");
  return finding;
}

export async function waitForFinding(
  cluster: LiveCluster,
  matches: (finding: Finding) => boolean,
): Promise<Finding> {
  const snapshot = await cluster.waitFor("the finding", (each) =>
    evaluateFindings(cluster.topology, each).some(matches),
  );
  return evaluateFindings(cluster.topology, snapshot).find(matches) as Finding;
}

/** Waits for an open incident that names a safety copy of the node. */
export async function waitForLoss(cluster: LiveCluster, id: NodeId): Promise<Incident> {
  const find = (snapshot: Snapshot) =>
    listOpenIncidents(snapshot).find((each) => listIncidentCopyIds(each).some((copy) => copy.endsWith(id)));
  return find(await cluster.waitFor("the incident", (each) => find(each) !== undefined)) as Incident;
}

export async function expectKeysEverywhere(cluster: LiveCluster, count: number): Promise<void> {
  await cluster.waitForConvergence();
  for (const id of cluster.listDataNodeIds()) expect(await cluster.call(id, "DBSIZE"), id).toBe(count);
}

export async function runOrFail(cluster: LiveCluster, ...args: string[]): Promise<void> {
  const { code, out, err } = await runVedetteInProcess(cluster.dir, ...args);
  expect(code, out + err).toBe(0);
}

export async function listCopies(cluster: LiveCluster): Promise<StoredSafetyCopy[]> {
  return (
    await Promise.all(cluster.listDataNodeIds().map((id) => listSafetyCopies(cluster.runtime.data, id)))
  ).flat();
}

/** Waits until a node has a safety copy with files, and returns the latest one. */
export async function waitForCopy(cluster: LiveCluster, id: NodeId): Promise<StoredSafetyCopy> {
  const findCopy = async () =>
    (await listSafetyCopies(cluster.runtime.data, id)).findLast(({ files }) => files.length > 0);
  await expect.poll(findCopy, { timeout: 45_000 }).toBeDefined();
  return (await findCopy()) as StoredSafetyCopy;
}

export function findIncrFile(cluster: LiveCluster, id: NodeId): string {
  const dir = join(getDataDir(cluster, id), "appendonlydir");
  const file = readdirSync(dir).find((name) => name.endsWith(".incr.aof"));
  if (file === undefined) throw new Error(`${dir} has no incremental AOF file`);
  return file;
}

export function getDataDir(cluster: LiveCluster, id: NodeId): string {
  const node = cluster.topology.redis.nodes.find((each) => each.id === id);
  if (node === undefined) throw new Error(`${id} is not a data node`);
  return node.dataDir;
}

/** Adds a setting for the starts of a node through `cluster.runtime`. Returns a function that removes it again. */
export function addStartSetting(cluster: LiveCluster, id: NodeId, name: string, value: string): () => void {
  const node = requireNode(cluster.topology, id);
  const { directives } = node;
  node.directives = [...directives, { name, args: [value], origin: { from: "default" } }];
  return () => void (node.directives = directives);
}
