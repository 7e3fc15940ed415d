import path from "node:path";
import { advise, setting, vedette } from "../../base/remedy.ts";
import { pluralize } from "../../base/units.ts";
import { getMinReplicasToWrite } from "../settings/durability.ts";
import { getDirectiveValue, type RedisNode, type Topology } from "../topology.ts";
import {
  getNodeSettingKey,
  type ValidationRuleContext,
  findConfigKeyForDirective,
} from "./validation-rule.ts";

/**
 * Reports an error if `min-replicas-to-write` exceeds the number of replicas, so that no write could be
 * accepted.
 */

export function checkMinReplicasAttainable(
  topology: Topology,
  { problems, oncePerKey }: ValidationRuleContext,
): void {
  if (problems.hasError("redis.replicas")) return;
  const replicas = topology.redis.nodes.length - 1;
  for (const node of topology.redis.nodes) {
    if (node.minReplicas.toWrite <= replicas) continue;
    const text = `requires ${pluralize(node.minReplicas.toWrite, "connected replica")} to accept writes, but redis.replicas is ${replicas}`;
    oncePerKey.error(getMinReplicasKey(node), text, {
      hint: "no write would ever be accepted; add replicas or lower min-replicas-to-write",
    });
  }
}

/**
 * Reports an error if `rename-command` differs between data nodes. A replica drops a replicated command that
 * it does not know, and reports this only in its log.
 */
export function checkRenamedCommandsMatch(topology: Topology, { problems }: ValidationRuleContext): void {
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
    `renames commands only on ${nodeId}, so replicated writes that use those commands would be lost`,
    {
      hint: advise`set it in ${setting("redis.config")}, so that it applies to all nodes`,
    },
  );
}

/**
 * Reports an error if two nodes share a data directory, or if `vedette clean` would delete backups or other
 * files along with the state or data directories.
 */
export function checkDirectoryOverlap(
  topology: Topology,
  { problems, getSourceKey }: ValidationRuleContext,
): void {
  const { stateDir, backup, baseDir } = topology;
  if (isWithin(backup.dir, stateDir)) {
    const hint = advise`${vedette`clean`} deletes that directory, so store backups outside it`;
    problems.error("backup.dir", "is inside the cluster's state directory", { found: backup.dir, hint });
  }
  const nodeByDataDir = new Map<string, string>();
  for (const node of topology.redis.nodes) {
    const key = getSourceKey(getNodeSettingKey(node, "dataDir"));
    const location = `${node.hostName ?? ""}:${node.dataDir}`;
    const other = nodeByDataDir.get(location);
    nodeByDataDir.set(location, node.id);
    if (other !== undefined) {
      const hint = "use a separate directory for each node, or they will corrupt each other's files";
      problems.error(key, `is the data directory of both ${other} and ${node.id}`, {
        found: node.dataDir,
        hint,
      });
    } else if (isWithin(baseDir, node.dataDir) || isWithin(stateDir, node.dataDir)) {
      const hint = advise`use a dedicated directory, because ${vedette`clean`} deletes data directories`;
      problems.error(key, "contains the configuration directory or the state directory", {
        found: node.dataDir,
        hint,
      });
    }
  }
}

/** Returns whether `inner` is the same path as `outer` or is inside it. */
export function isWithin(inner: string, outer: string): boolean {
  const relative = path.relative(outer, inner);
  return relative === "" || (relative !== ".." && !relative.startsWith("../"));
}

/**
 * Gives advice if a data node has neither an AOF nor save points, so that it restarts empty after a crash.
 */
export function checkPersistenceEnabled(topology: Topology, { problems }: ValidationRuleContext): void {
  const nonPersistent = topology.redis.nodes.filter(
    (node) =>
      !node.appendOnly &&
      node.directives.every(({ name, args }) => name !== "save" || (args[0] ?? "") === ""),
  );
  const [first] = nonPersistent;
  if (first === undefined) return;
  const affected = nonPersistent.length === topology.redis.nodes.length ? "every node" : first.id;
  const text = `AOF and RDB persistence are both disabled, so ${affected} restarts empty after a crash`;
  problems.info("redis.config", text, { hint: "an empty node cannot start until another node is master" });
}

/** The minimum archive interval, in ms. Each run starts a process and adds a file to the archive. */
const MIN_ARCHIVE_INTERVAL_MS = 1_000;

/**
 * Reports an error if point-in-time recovery is enabled without its prerequisites: an AOF with timestamps and
 * an RDB preamble on every node, an uncompressed replication stream, and an archive interval of at least one second.
 */
export function checkPointInTimePrerequisites(topology: Topology, { problems }: ValidationRuleContext): void {
  const { pointInTime, archiveIntervalMs } = topology.backup;
  if (!pointInTime) return;
  if (archiveIntervalMs < MIN_ARCHIVE_INTERVAL_MS)
    problems.error("backup.archiveInterval", "must be at least 1s", {
      hint: "each run starts a process and adds a file to the archive; 1m is recommended",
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
  reportConflict(findNodeWith("aof-timestamp-enabled", "no"), "AOF timestamps", "aof-timestamp-enabled: no");
  reportConflict(
    findNodeWith("aof-use-rdb-preamble", "no"),
    "AOF base files in RDB format",
    "aof-use-rdb-preamble: no",
  );
  // A replica counts the compressed bytes, so every run would take it for a full resync and start a chain (aof-status.ts).
  for (const node of nodes) {
    const compression = getDirectiveValue(node, "repl-compression") ?? "no";
    if (/^(?:no|0)$/i.test(compression)) continue;
    reportConflict(node, "uncompressed replication", `repl-compression: ${compression}`);
    break;
  }

  function reportConflict(node: RedisNode | undefined, requirement: string, directive: string): void {
    if (node === undefined) return;
    problems.error("backup.pointInTime", `requires ${requirement}, but ${node.id} has ${directive}`, {
      hint: advise`remove ${directive}, or set ${setting("backup.pointInTime", "false")}`,
    });
  }
}

/**
 * Checks dual-channel replication, which has two defects in Valkey 9.1.0:
 * - A replica that stores the received RDB reuses it as the base of its AOF, which then lacks the writes made during the sync.
 *   After a diskless load, the replica rewrites its AOF instead.
 * - The master writes RDB version 11, which cannot store hash field TTLs.
 */
export function checkDualChannelReplication(topology: Topology, { oncePerKey }: ValidationRuleContext): void {
  const directive = "dual-channel-replication-enabled";
  for (const node of topology.redis.nodes) {
    const key = findConfigKeyForDirective(node, directive);
    if (key === null || getDirectiveValue(node, directive)?.toLowerCase() !== "yes") continue;
    const loadMode = getDirectiveValue(node, "repl-diskless-load")?.toLowerCase();
    if (node.appendOnly && loadMode !== "swapdb" && loadMode !== "flush-before-load")
      oncePerKey.error(
        key,
        "can lose data, because Valkey 9.1 omits the writes made during a full resync from the replica's AOF",
        {
          hint: "remove it, or add repl-diskless-load: swapdb, which needs memory for two copies of the data",
        },
      );
    else
      oncePerKey.info(key, "makes every full resync fail on Valkey 9.1 while any hash field has a TTL", {
        hint: "remove it if the application uses HEXPIRE or HSETEX",
      });
  }
}

/**
 * Reports an error if a `min-replicas-*` directive in the file weakens the guarantee of the durability level.
 */

export function checkMinReplicasForDurability(
  topology: Topology,
  { problems, oncePerKey }: ValidationRuleContext,
): void {
  const needed = getMinReplicasToWrite(topology.durability, topology.redis.nodes.length - 1);
  if (needed === 0 || problems.hasError("redis.replicas", "durability")) return;
  for (const node of topology.redis.nodes) {
    const { toWrite, maxLag } = node.minReplicas;
    const weakDirective =
      toWrite < needed ? "min-replicas-to-write" : maxLag === 0 ? "min-replicas-max-lag" : null;
    const key = weakDirective === null ? null : findConfigKeyForDirective(node, weakDirective);
    if (key === null) continue;
    const reason =
      weakDirective === "min-replicas-max-lag"
        ? "0 disables min-replicas-to-write"
        : `the value must be at least ${needed}`;
    oncePerKey.error(key, `breaks the guarantee of durability: ${topology.durability} (${reason})`, {
      found: weakDirective === "min-replicas-max-lag" ? maxLag : toWrite,
      hint: "remove it, or choose another durability level",
    });
  }
}

/**
 * Reports an error if `durability: confirmed` is combined with unequal replica priorities.
 *
 * `sentinelSelectSlave` compares priorities before replication offsets, so a preferred replica, or the only
 * promotable one, could be promoted without writes that a majority has.
 */
export function checkPrioritiesForDurability(topology: Topology, { problems }: ValidationRuleContext): void {
  if (topology.durability !== "confirmed") return;
  const [first, ...others] = topology.redis.nodes;
  const different = others.find((node) => node.priority !== first.priority);
  if (different === undefined) return;
  const key =
    findConfigKeyForDirective(different, "replica-priority") ??
    findConfigKeyForDirective(first, "replica-priority");
  problems.error(
    key ?? "durability",
    "durability: confirmed requires the same replica-priority on every node",
    {
      hint: "Sentinel compares priorities before replication offsets, so it could promote a replica that lacks confirmed writes",
    },
  );
}

/**
 * Gives advice if `min-replicas-to-write` requires every replica, because writes then fail while any node is down.
 * With `hosts`, `checkFailureDomains` names the hosts instead.
 */
export function checkSpareReplica({ redis, hosts }: Topology, { problems }: ValidationRuleContext): void {
  const replicas = redis.nodes.length - 1;
  const node = redis.nodes.find(({ minReplicas }) => minReplicas.toWrite === replicas);
  if (node === undefined || replicas === 0 || hosts.length > 0) return;
  const text =
    replicas === 1
      ? "with only one replica, writes are rejected while either node is down"
      : `min-replicas-to-write requires all ${replicas} replicas, so writes are rejected while any node is down`;
  problems.info(getMinReplicasKey(node), text, { hint: "add a replica to tolerate the loss of one node" });
}

/** Returns the key in the file that sets a node's `min-replicas-to-write`. */
function getMinReplicasKey({ directives }: RedisNode): string {
  const origin = directives.find(({ name }) => name === "min-replicas-to-write")?.origin;
  return origin?.from === "file" ? origin.key : origin?.from === "durability" ? "durability" : "profile";
}
