import path from "node:path";
import type { RedisNode, Topology } from "../topology.ts";
import { getNodeSettingKey, type RuleContext } from "./validation-rule.ts";

/**
 * Reports an error if `min-replicas-to-write` exceeds the number of replicas, so that no write could be
 * accepted.
 */

export function checkMinReplicasAttainable(topology: Topology, { problems, oncePerKey }: RuleContext): void {
  if (problems.hasError("redis.replicas")) return;
  const replicas = topology.redis.nodes.length - 1;
  for (const node of topology.redis.nodes) {
    if (node.minReplicas.toWrite <= replicas) continue;
    const origin = node.directives.find(({ name }) => name === "min-replicas-to-write")?.origin;
    const key =
      origin?.from === "file" ? origin.key : origin?.from === "durability" ? "durability" : "profile";
    const text = `asks for ${node.minReplicas.toWrite} connected replicas before a write, and there are ${replicas}`;
    oncePerKey.error(key, text, {
      hint: "no write would ever be accepted; add replicas or lower min-replicas-to-write",
    });
  }
}

/**
 * Reports an error if `rename-command` differs between data nodes. A replica drops a replicated command that
 * it does not know, and reports this only in its log.
 */
export function checkRenamedCommandsMatch(topology: Topology, { problems }: RuleContext): void {
  const listRenames = ({ directives }: RedisNode) =>
    directives.filter(({ name }) => name === "rename-command");
  const serializeRenames = (node: RedisNode) => JSON.stringify(listRenames(node).map(({ args }) => args));
  const [first, ...others] = topology.redis.nodes;
  const other = others.find((node) => serializeRenames(node) !== serializeRenames(first));
  if (other === undefined) return;
  const perNodeRename = [...listRenames(other), ...listRenames(first)].find(
    ({ origin }) => origin.from === "file" && origin.key.startsWith("redis.nodes."),
  );
  if (perNodeRename?.origin.from !== "file") return;
  const [, , nodeId = ""] = perNodeRename.origin.key.split(".");
  problems.error(
    perNodeRename.origin.key,
    `renames commands on ${nodeId} alone, which would lose the others' writes`,
    {
      hint: "set it in redis.config, for all nodes",
    },
  );
}

/**
 * Reports an error if two nodes share a data directory, or if `vedette clean` would delete backups or other
 * files along with the state or data directories.
 */
export function checkDirectoryOverlap(topology: Topology, { problems, getSourceKey }: RuleContext): void {
  const { stateDir, backup, baseDir } = topology;
  if (isWithin(backup.dir, stateDir)) {
    const hint = "clean deletes that directory; keep backups outside of it";
    problems.error("backup.dir", "lies inside the cluster's state directory", { found: backup.dir, hint });
  }
  const nodeByDataDir = new Map<string, string>();
  for (const node of topology.redis.nodes) {
    const key = getSourceKey(getNodeSettingKey(node, "dataDir"));
    const other = nodeByDataDir.get(node.dataDir);
    nodeByDataDir.set(node.dataDir, node.id);
    if (other !== undefined) {
      const hint = "two servers writing the same files destroy them";
      problems.error(key, `is the directory of both ${other} and ${node.id}`, { found: node.dataDir, hint });
    } else if (isWithin(baseDir, node.dataDir) || isWithin(stateDir, node.dataDir)) {
      const hint = "clean deletes data directories; give the data one of its own";
      problems.error(key, "holds more than the node's data", { found: node.dataDir, hint });
    }
  }
}

/** Returns whether `inner` is the same path as `outer` or is inside it. */
function isWithin(inner: string, outer: string): boolean {
  const relative = path.relative(outer, inner);
  return relative === "" || (relative !== ".." && !relative.startsWith("../"));
}

/**
 * Gives advice if a data node has neither an AOF nor save points, so that it restarts empty after a crash.
 */
export function checkPersistenceEnabled(topology: Topology, { problems }: RuleContext): void {
  const nonPersistent = topology.redis.nodes.filter(
    (node) =>
      !node.appendOnly &&
      node.directives.every(({ name, args }) => name !== "save" || (args[0] ?? "") === ""),
  );
  const [first] = nonPersistent;
  if (first === undefined) return;
  const affected = nonPersistent.length === topology.redis.nodes.length ? "every node" : first.id;
  const text = `with neither an append-only file nor snapshots ${affected} comes back empty after a crash`;
  problems.info("redis.config", text, { hint: "it must then wait for another master before it starts" });
}

/** Gives advice if a production cluster evicts keys only because that is the default policy. */
export function checkProductionEvictionPolicy(topology: Topology, { problems }: RuleContext): void {
  if (!topology.production) return;
  const directive = topology.redis.nodes[0].directives.find(({ name }) => name === "maxmemory-policy");
  const policy = directive?.args[0] ?? "";
  if (policy === "noeviction" || directive?.origin.from === "file" || directive?.origin.from === "profile")
    return;
  problems.info("production", `at maxmemory ${policy} evicts keys that nobody asked to lose`, {
    hint: "choose profile: store (refuse writes) or profile: cache (evict)",
  });
}

/** The minimum archive interval, in ms. Each run starts a process and adds a file to the archive. */
const MIN_ARCHIVE_INTERVAL_MS = 1_000;

/**
 * Reports an error if point-in-time recovery is enabled without its prerequisites: an AOF with timestamps and
 * an RDB preamble on every node, and an archive interval of at least one second.
 */
export function checkPointInTimePrerequisites(topology: Topology, { problems }: RuleContext): void {
  const { pointInTime, archiveIntervalMs } = topology.backup;
  if (!pointInTime) return;
  if (archiveIntervalMs < MIN_ARCHIVE_INTERVAL_MS)
    problems.error("backup.archiveInterval", "is less than a second", {
      hint: "each time is a process, and a file in the archive; 1m is a good one",
    });
  const { nodes } = topology.redis;
  const findNodeWith = (name: string, value: string) =>
    nodes.find(({ directives }) =>
      directives.some((directive) => directive.name === name && directive.args[0]?.toLowerCase() === value),
    );
  reportConflict(
    nodes.find(({ appendOnly }) => !appendOnly),
    "append-only files",
    "appendonly: no",
  );
  reportConflict(
    findNodeWith("aof-timestamp-enabled", "no"),
    "the time in append-only files",
    "aof-timestamp-enabled: no",
  );
  reportConflict(findNodeWith("aof-use-rdb-preamble", "no"), "bases in RDB form", "aof-use-rdb-preamble: no");

  function reportConflict(node: RedisNode | undefined, requirement: string, setting: string): void {
    if (node === undefined) return;
    problems.error("backup.pointInTime", `needs ${requirement}, and ${node.id} has ${setting}`, {
      hint: `remove ${setting}, or go without a point in time`,
    });
  }
}

/**
 * Gives advice if dual-channel replication is enabled. Valkey 9.1 writes RDB version 11 for a dual-channel
 * sync, and that version cannot store hash field TTLs.
 */
export function checkDualChannelReplication(topology: Topology, { oncePerKey }: RuleContext): void {
  for (const { name, args, origin } of topology.redis.nodes.flatMap(({ directives }) => directives)) {
    if (name !== "dual-channel-replication-enabled" || args[0] !== "yes" || origin.from !== "file") continue;
    oncePerKey.info(origin.key, "makes every full sync fail on Valkey 9.1 while any hash field has a TTL", {
      hint: "remove it if the application uses HEXPIRE or HSETEX",
    });
  }
}
