import path from "node:path";
import type { RedisNode, Topology } from "../model.ts";
import { keyOf, type Report } from "./rule.ts";

/** Data: writes are taken, kept, and not deleted together with something else. */

export function writesArePossible(topology: Topology, { problems, once }: Report): void {
  if (problems.isBroken("redis.replicas")) return;
  const replicas = topology.redis.nodes.length - 1;
  for (const node of topology.redis.nodes) {
    if (node.minReplicas.toWrite <= replicas) continue;
    const origin = node.directives.find(({ name }) => name === "min-replicas-to-write")?.origin;
    const key =
      origin?.from === "file" ? origin.key : origin?.from === "durability" ? "durability" : "profile";
    const text = `asks for ${node.minReplicas.toWrite} connected replicas before a write, and there are ${replicas}`;
    once.error(key, text, {
      hint: "no write would ever be accepted; add replicas or lower min-replicas-to-write",
    });
  }
}

/** A replica that does not know a command of its master's stream loses that write, and says so in its log alone. */
export function nodesKnowTheSameCommands(topology: Topology, { problems }: Report): void {
  const renamed = ({ directives }: RedisNode) => directives.filter(({ name }) => name === "rename-command");
  const namesOf = (node: RedisNode) => JSON.stringify(renamed(node).map(({ args }) => args));
  const [first, ...others] = topology.redis.nodes;
  const other = others.find((node) => namesOf(node) !== namesOf(first));
  if (other === undefined) return;
  const own = [...renamed(other), ...renamed(first)].find(
    ({ origin }) => origin.from === "file" && origin.key.startsWith("redis.nodes."),
  );
  if (own?.origin.from !== "file") return;
  const [, , who = ""] = own.origin.key.split(".");
  problems.error(own.origin.key, `renames commands on ${who} alone, which would lose the others' writes`, {
    hint: "set it in redis.config, for all nodes",
  });
}

export function directoriesAreApart(topology: Topology, { problems, source }: Report): void {
  const { stateDir, backupDir, baseDir } = topology;
  if (isWithin(backupDir, stateDir)) {
    const hint = "clean deletes that directory; keep backups outside of it";
    problems.error("backupDir", "lies inside the cluster's state directory", { found: backupDir, hint });
  }
  const users = new Map<string, string>();
  for (const node of topology.redis.nodes) {
    const key = source(keyOf(node, "dataDir"));
    const other = users.get(node.dataDir);
    users.set(node.dataDir, node.id);
    if (other !== undefined) {
      const hint = "two servers writing the same files destroy them";
      problems.error(key, `is the directory of both ${other} and ${node.id}`, { found: node.dataDir, hint });
    } else if (isWithin(baseDir, node.dataDir) || isWithin(stateDir, node.dataDir)) {
      const hint = "clean deletes data directories; give the data one of its own";
      problems.error(key, "holds more than the node's data", { found: node.dataDir, hint });
    }
  }
}

/** True when `inner` is `outer` or lies inside of it. */
function isWithin(inner: string, outer: string): boolean {
  const relative = path.relative(outer, inner);
  return relative === "" || (relative !== ".." && !relative.startsWith("../"));
}

export function dataSurvivesRestarts(topology: Topology, { problems }: Report): void {
  const bare = topology.redis.nodes.filter(
    (node) =>
      !node.appendOnly &&
      node.directives.every(({ name, args }) => name !== "save" || (args[0] ?? "") === ""),
  );
  const [first] = bare;
  if (first === undefined) return;
  const who = bare.length === topology.redis.nodes.length ? "every node" : first.id;
  const text = `with neither an append-only file nor snapshots ${who} comes back empty after a crash`;
  problems.info("redis.config", text, { hint: "it must then wait for another master before it starts" });
}

export function productionKeepsKeys(topology: Topology, { problems }: Report): void {
  if (!topology.production) return;
  const directive = topology.redis.nodes[0].directives.find(({ name }) => name === "maxmemory-policy");
  const policy = directive?.args[0] ?? "";
  if (policy === "noeviction" || directive?.origin.from === "file" || directive?.origin.from === "profile")
    return;
  problems.info("production", `at maxmemory ${policy} evicts keys that nobody asked to lose`, {
    hint: "choose profile: store (refuse writes) or profile: cache (evict)",
  });
}

/** Each time is a process, and a file in the archive: ms. */
const LEAST_ARCHIVE_MS = 1_000;

/** An archive needs append-only files to copy, and times in them to go back to. */
export function archivesTellTheTime(topology: Topology, { problems }: Report): void {
  const { pointInTime, archiveEveryMs } = topology.backup;
  if (!pointInTime) return;
  if (archiveEveryMs < LEAST_ARCHIVE_MS)
    problems.error("backup.archiveEvery", "is less than a second", {
      hint: "each time is a process, and a file in the archive; 1m is a good one",
    });
  const { nodes } = topology.redis;
  const told = (name: string, value: string) =>
    nodes.find(({ directives }) =>
      directives.some((each) => each.name === name && each.args[0]?.toLowerCase() === value),
    );
  refuse(
    nodes.find(({ appendOnly }) => !appendOnly),
    "append-only files",
    "appendonly: no",
  );
  refuse(told("aof-timestamp-enabled", "no"), "the time in append-only files", "aof-timestamp-enabled: no");
  refuse(told("aof-use-rdb-preamble", "no"), "bases in RDB form", "aof-use-rdb-preamble: no");

  function refuse(node: RedisNode | undefined, needs: string, setting: string): void {
    if (node === undefined) return;
    problems.error("backup.pointInTime", `needs ${needs}, and ${node.id} has ${setting}`, {
      hint: `remove ${setting}, or go without a point in time`,
    });
  }
}

/** Valkey 9.1 writes RDB version 11 for a dual-channel sync, and that version cannot store hash field TTLs. */
export function warnAboutDualChannelReplication(topology: Topology, { once }: Report): void {
  for (const { name, args, origin } of topology.redis.nodes.flatMap(({ directives }) => directives)) {
    if (name !== "dual-channel-replication-enabled" || args[0] !== "yes" || origin.from !== "file") continue;
    once.info(origin.key, "makes every full sync fail on Valkey 9.1 while any hash field has a TTL", {
      hint: "remove it if the application uses HEXPIRE or HSETEX",
    });
  }
}
