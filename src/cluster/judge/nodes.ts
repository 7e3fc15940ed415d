import prettyBytes from "pretty-bytes";
import { finding, type Finding } from "../finding.ts";
import type { RedisSeen } from "../snapshot.ts";
import { configured, nameAt, sameNode, type View } from "../view.ts";
import { because, cureOfLink, cureOfFiles } from "./cure.ts";
import { showBytes } from "../../topology/units.ts";
import { settingOf } from "../../topology/model.ts";
import { nodeAbsence } from "./absence.ts";

/** A replica further behind than this would lose too much if it were promoted: bytes, seconds. */
const LAG_LIMIT = { bytes: 10e6, seconds: 10 };
/** Time for a replica to find its master after its start: no reason to read its log yet. */
const LINKS_UP_SECONDS = 5;
/** Part of `maxmemory`. */
const MEMORY_LIMIT = 0.9;

/** Is each data node there, in its place, and able to keep its data? */
export function judgeNodes(view: View): Finding[] {
  return view.snapshot.nodes.flatMap((node) => {
    const state =
      node.state === "up"
        ? [replication(view, node), checkTrackingTable(node) ?? memoryHigh(view, node)]
        : [];
    const persistence = [saveFailing(node), aofOff(view, node) ?? aofFailing(node)];
    return [nodeAbsence(view, node), ...state, ...persistence].filter((each) => each !== null);
  });
}

/** At most one finding a replica: the first of these explains the rest. */
function replication(view: View, node: RedisSeen): Finding | null {
  if (node.role !== "replica" || node.node === view.master?.node) return null;
  if (view.failover) return null;
  const wrong = wrongMaster(view, node);
  if (wrong !== null) return wrong;
  if (node.link === "sync" && node.complaints.link === undefined) return replicaSyncing(node);
  if (!view.masterUp) return null;
  if (node.link !== "up") return linkDown(view, node);
  return replicaLags(node) ?? notPromotable(view, node);
}

function wrongMaster({ topology, snapshot: { master } }: View, node: RedisSeen): Finding | null {
  if (master === null || node.follows === null || sameNode(topology, node.follows, master)) return null;
  return finding("REPLICA_WRONG_MASTER", "warning", node.node, {
    message: `${node.node} follows ${nameAt(topology, node.follows)}, expected ${nameAt(topology, master)}`,
    action: `wait for the Sentinels to redirect it (vedette status --watch), else vedette restart ${node.node}`,
  });
}

function linkDown({ master }: View, { node, lagSeconds, uptimeSeconds, complaints }: RedisSeen): Finding {
  const look = (uptimeSeconds ?? 0) < LINKS_UP_SECONDS ? "vedette status --watch" : `vedette logs ${node}`;
  const since = lagSeconds === null ? "" : ` for ${lagSeconds} s`;
  return finding("REPLICA_LINK_DOWN", "warning", node, {
    message: `${node} has had no link to ${master?.node ?? "its master"}${since}${because(complaints.link)}`,
    action: cureOfLink(node, master?.node ?? "its master", complaints.link) ?? look,
  });
}

function replicaSyncing({ node }: RedisSeen): Finding {
  return finding("REPLICA_SYNCING", "warning", node, {
    message: `${node} copies the data set from its master and cannot be promoted yet`,
    action: "vedette status --watch",
  });
}

function replicaLags({ node, lagBytes, lagSeconds }: RedisSeen): Finding | null {
  const bytes = lagBytes ?? 0;
  const seconds = lagSeconds ?? 0;
  if (bytes <= LAG_LIMIT.bytes && seconds <= LAG_LIMIT.seconds) return null;
  return finding("REPLICA_LAGS", "warning", node, {
    message: `${node} is ${prettyBytes(bytes)} behind and last heard from the master ${seconds} s ago (limits: ${prettyBytes(LAG_LIMIT.bytes)}, ${LAG_LIMIT.seconds} s)`,
    action: `vedette logs ${node}`,
  });
}

/** Safe start keeps a replica at priority 0 until it has the data; then it must get its own back. */
function notPromotable(view: View, node: RedisSeen): Finding | null {
  const priority = configured(view, node.node)?.priority ?? 0;
  if (node.priority !== 0 || priority === 0) return null;
  return finding("REPLICA_NOT_PROMOTABLE", "warning", node.node, {
    message: `${node.node} has synced but its replica-priority is still 0, expected ${priority}: no failover would choose it`,
    action: "vedette up",
  });
}

/**
 * INFO reports the number of tracked key names but not their size. Redis removes a name when its key changes or is evicted, so on a
 * full node more names than keys means that eviction cannot free the table. Replicas have their own table and may be promoted.
 */
function checkTrackingTable(seen: RedisSeen): Finding | null {
  const { node, role, memoryBytes, maxMemoryBytes, trackedKeys } = seen;
  const keyCount = countKeys(seen);
  if (memoryBytes === null || !maxMemoryBytes || memoryBytes <= MEMORY_LIMIT * maxMemoryBytes) return null;
  if (keyCount === null || (trackedKeys ?? 0) <= keyCount) return null;
  const isMaster = role === "master";
  const refusesWrites = isMaster && isOutOfMemory(seen, seen.evictionPolicy);
  return finding("TRACKING_TABLE_LARGE", refusesWrites ? "error" : "warning", node, {
    message: `${node} uses ${showBytes(memoryBytes)} of ${showBytes(maxMemoryBytes)} maxmemory${refusesWrites ? " and refuses writes (OOM)" : ""}: it has ${keyCount} keys, but CLIENT TRACKING stores ${trackedKeys} key names, which cannot be evicted`,
    action: `stop the client that uses CLIENT TRACKING, then ${isMaster ? "vedette switchover and " : ""}vedette restart ${node}`,
  });
}

function countKeys({ keys }: RedisSeen): number | null {
  return keys === null ? null : Object.values(keys).reduce((sum, count) => sum + count, 0);
}

/** At `maxmemory` with nothing to evict, Redis answers OOM to every command that needs memory (processCommand). */
function isOutOfMemory(seen: RedisSeen, policy: string | null): boolean {
  const isFull = (seen.memoryBytes ?? 0) >= (seen.maxMemoryBytes || Infinity);
  return isFull && (policy === "noeviction" || countKeys(seen) === 0);
}

/** Of a master only, since replicas ignore maxmemory. A full cache is how a cache works: advice. */
function memoryHigh(view: View, seen: RedisSeen): Finding | null {
  const { node, role, memoryBytes, maxMemoryBytes } = seen;
  if (role !== "master" || memoryBytes === null || maxMemoryBytes === null || maxMemoryBytes === 0)
    return null;
  if (memoryBytes <= MEMORY_LIMIT * maxMemoryBytes) return null;
  const policy = seen.evictionPolicy ?? evictionPolicy(view, node);
  const refuses = isOutOfMemory(seen, policy);
  const evicts = !refuses && policy.startsWith("allkeys-");
  const used = `${showBytes(memoryBytes)} of ${showBytes(maxMemoryBytes)} maxmemory`;
  const tracking = seen.trackedKeys
    ? `; this includes ${seen.trackedKeys} key names stored for CLIENT TRACKING`
    : "";
  // The ACL log stores denied key, channel and user names at full length. INFO does not report its size.
  const aclLog =
    refuses && view.topology.security.auth === "acl"
      ? `; if the data does not explain it, a client may have filled the ACL log with long names: vedette connect ${node} -- ACL LOG RESET`
      : "";
  const severity = refuses ? "error" : evicts ? "info" : "warning";
  return finding("MEMORY_HIGH", severity, node, {
    message: `${node} uses ${used}: ${evicts ? "it evicts keys to stay below" : refuses ? "it refuses writes (OOM)" : "at the limit it may refuse writes"}${tracking}`,
    action: `raise maxmemory in vedette.yaml, then vedette up${aclLog}`,
  });
}

/** `maxmemory-policy` as configured; Redis's own default is `noeviction`. */
export function evictionPolicy(view: View, node: string): string {
  return settingOf(configured(view, node) ?? { directives: [] }, "maxmemory-policy") ?? "noeviction";
}

/** Redis refuses writes when a snapshot fails (stop-writes-on-bgsave-error). */
function saveFailing({ node, persistence, complaints }: RedisSeen): Finding | null {
  if (persistence === null || persistence.lastSaveOk) return null;
  return finding("SAVE_FAILING", "error", node, {
    message: `the last snapshot (RDB) of ${node} failed, and it may refuse writes until one succeeds${because(complaints.save)}`,
    action:
      cureOfFiles(node, complaints.save) ?? `check free disk space and memory, then vedette logs ${node}`,
  });
}

/**
 * `CONFIG SET appendonly no` leaves the old file behind, and a start reads it and nothing else: an RDB beside it, however new,
 * is not looked at. While a replica copies its master Redis itself has it off (replication.c, readSyncBulkPayload).
 */
function aofOff(view: View, { node, role, link, persistence }: RedisSeen): Finding | null {
  const wanted = configured(view, node)?.appendOnly === true;
  if (!wanted || persistence === null || persistence.aofEnabled) return null;
  if (role !== "master" && link !== "up") return null;
  return finding("AOF_OFF", "error", node, {
    message: `${node} writes no append-only file any more (appendonly is no, expected yes): after a crash it would start with what the file had when it was switched off`,
    action: "vedette doctor --fix",
  });
}

function aofFailing({ node, persistence, complaints }: RedisSeen): Finding | null {
  if (persistence === null || !persistence.aofEnabled) return null;
  if (persistence.lastAofWriteOk && persistence.lastAofRewriteOk) return null;
  const severity = persistence.lastAofWriteOk ? "warning" : "error";
  return finding("AOF_FAILING", severity, node, {
    message: `${
      persistence.lastAofWriteOk
        ? `the last rewrite of ${node}'s append-only file failed, and the file keeps growing`
        : `${node} cannot write its append-only file, and refuses writes`
    }${because(complaints.append)}`,
    action: cureOfFiles(node, complaints.append) ?? `check free disk space, then vedette logs ${node}`,
  });
}
