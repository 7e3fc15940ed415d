import { isDeepStrictEqual } from "node:util";
import type { Redis } from "ioredis";
import { queryMaster, withServer, type ClusterAccess, type Server } from "../../workload/cluster-access.ts";
import type { ClusterUnderTest } from "./cluster-under-test.ts";
import { getExpiry } from "../../workload/actions.ts";
import { readData, type NodeData } from "../../workload/read-data.ts";

/** The settings of all servers, by `SERVER NAME`. */
export type Settings = Map<string, string>;

/** The settings that a failover or a password rotation changes permanently. */
const VARIABLE_SETTING = /^(replicaof|slaveof|requirepass|(master|primary)auth)$/;
const SENTINEL_SETTINGS = ["down-after-milliseconds", "failover-timeout", "parallel-syncs", "quorum"];

/** Returns a field of a server's `INFO`, or null if the server does not answer or lacks the field. */
export async function queryInfoField(
  cluster: ClusterAccess,
  server: Server,
  field: string,
): Promise<string | null> {
  return getField(await queryInfo(cluster, server), field);
}

function queryInfo(cluster: ClusterAccess, server: Server): Promise<string> {
  return withServer(cluster, server, (redis) => redis.info()).catch(() => "");
}

function getField(info: string, field: string): string | null {
  return new RegExp(`^${field}:(.*)$`, "m").exec(info)?.[1] ?? null;
}

/** Checks that all Sentinels report the same master, and that every other node replicates from it. Returns the problems. */
export async function listRoleProblems(cluster: ClusterUnderTest): Promise<string[]> {
  const reported = await Promise.all(cluster.sentinels.map((sentinel) => queryMaster(cluster, sentinel)));
  const [master] = reported;
  if (!master || reported.some((each) => each?.id !== master.id))
    return [`the Sentinels report ${reported.map((each) => each?.id ?? "nothing").join(", ")}`];
  const masterInfo = await queryInfo(cluster, master);
  if (getField(masterInfo, "role") !== "master") return [`${master.id} is not a running master`];
  const problems = cluster.dataNodes
    .filter(({ id }) => id !== master.id)
    .map(async (node) => {
      const info = await queryInfo(cluster, node);
      if (getField(info, "role") === "master") return [`${node.id} is a second master`];
      const isLinked =
        getField(info, "master_link_status") === "up" &&
        getField(info, "master_replid") === getField(masterInfo, "master_replid");
      return isLinked ? [] : [`${node.id} does not replicate from ${master.id}`];
    });
  return (await Promise.all(problems)).flat();
}

/** Describes the nodes that are about to replace their AOF, which can still have the data from before a resync. */
export async function listRewrites(cluster: ClusterUnderTest): Promise<string[]> {
  const infos = await Promise.all(cluster.dataNodes.map((node) => queryInfo(cluster, node)));
  return cluster.dataNodes
    .filter((_, index) => /^aof_rewrite_(in_progress|scheduled):1/m.test(infos[index]!))
    .map(({ id }) => `${id} is still rewriting its AOF`);
}

/** Reads the settings of every node and Sentinel. Throws if one does not answer. */
export async function readSettings(cluster: ClusterUnderTest): Promise<Settings> {
  const read = async (server: Server, query: (redis: Redis) => Promise<[string, string][]>) =>
    (await withServer(cluster, server, query)).map(
      ([name, value]) => [`${server.id} ${name}`, value] as const,
    );
  const queryNode = async (redis: Redis) =>
    toPairs(await redis.call("CONFIG", "GET", "*")).filter(([name]) => !VARIABLE_SETTING.test(name));
  const querySentinel = async (redis: Redis) => [
    ...toPairs(await redis.call("SENTINEL", "MASTER", cluster.name)).filter(([name]) =>
      SENTINEL_SETTINGS.includes(name),
    ),
    ...toPairs(await redis.call("SENTINEL", "DEBUG")),
  ];
  const entries = await Promise.all([
    ...cluster.dataNodes.map((node) => read(node, queryNode)),
    ...cluster.sentinels.map((sentinel) => read(sentinel, querySentinel)),
  ]);
  return new Map(entries.flat());
}

function toPairs(reply: unknown): [string, string][] {
  const words = (reply as unknown[]).map(String);
  return words.flatMap((word, index) => (index % 2 === 0 ? [[word, words[index + 1]!]] : []));
}

/** Lists the settings that differ from `baseline`. Throws if a server does not answer. */
export async function listChangedSettings(cluster: ClusterUnderTest, baseline: Settings): Promise<string[]> {
  return [...(await readSettings(cluster))]
    .filter(([name, value]) => baseline.has(name) && baseline.get(name) !== value)
    .map(([name, value]) => `${name} is "${value}" instead of "${baseline.get(name)}"`);
}

/** Describes the nodes' data if it differs. The clients must have stopped. */
export async function listDataDifferences(cluster: ClusterUnderTest): Promise<string[]> {
  const all = await Promise.all(cluster.dataNodes.map((node) => readData(cluster, node)));
  // Keys expire between the reads.
  const readUntil = Math.max(...all.map((data) => data.readUntil));
  const getLasting = ({ dataSet, otherKeyCount, values }: NodeData) => ({
    dataSet,
    otherKeyCount,
    values: new Map([...values].filter(([, value]) => getExpiry(value) > readUntil)),
  });
  const lasting = all.map(getLasting);
  if (lasting.every((data) => isDeepStrictEqual(data, lasting[0]))) return [];
  const counts = lasting.map(({ values, otherKeyCount }) => values.size + otherKeyCount);
  return [`the nodes hold different data, with ${counts.join(", ")} keys and queue entries`];
}
