import prettyBytes from "pretty-bytes";
import { advise, APPLY_CONFIG, vedette } from "../../base/remedy.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { RedisStatus } from "../snapshot.ts";
import {
  findRedisNodeConfig,
  formatNodeOrAddress,
  isSameNode,
  type SnapshotWithTopology,
} from "../cluster-view.ts";
import { formatReasonSuffix, getLinkDownHint, getDiskWriteHint } from "./remediation-hints.ts";
import { checkMemory } from "./memory-checks.ts";
import { checkNodeAvailability } from "./availability-checks.ts";
import { describePromotionEviction, PROMOTION_EVICTION_HINT } from "../resources/eviction.ts";
import { getWrongMasterAdvice } from "../preconditions/preconditions.ts";
import { checkNotDiverged, describeRejectedCommands } from "../failover/divergence.ts";

/** The replication lag above which a replica is reported, because promoting it would lose too much data. */
const LAG_LIMIT = { bytes: 10e6, seconds: 10 };
/**
 * How long a replica may take to connect to its master after it starts. Until then, the finding suggests
 * waiting instead of reading the log.
 */
const LINK_STARTUP_GRACE_SECONDS = 5;

/** Checks the availability, replication, memory and persistence of each data node. */
export function checkDataNodes(view: SnapshotWithTopology): Finding[] {
  return view.snapshot.nodes.flatMap((node) => {
    const liveFindings =
      node.state === "up"
        ? [checkRejectedCommands(node) ?? checkReplica(view, node), checkMemory(view, node)]
        : [];
    const persistence = [checkLastSave(node), checkAofEnabled(view, node) ?? checkAofWrites(node)];
    return [checkNodeAvailability(view, node), ...liveFindings, ...persistence].filter(
      (each) => each !== null,
    );
  });
}

/** Reports a replica that has diverged, and a master that has rejected commands as a replica or while it loaded its AOF. */
function checkRejectedCommands(status: RedisStatus): Finding | null {
  const { node, rejectedCommands } = status;
  if (!rejectedCommands) return null;
  const refusal = checkNotDiverged(status);
  if (refusal !== null)
    return createFinding("COMMANDS_REJECTED", "error", node, {
      message: `${refusal.reason}; it cannot be promoted or backed up`,
      action: refusal.next,
    });
  return createFinding("COMMANDS_REJECTED", "warning", node, {
    message: `${describeRejectedCommands(node, rejectedCommands)} before it became master, so it may lack writes that its replicas have`,
    action: advise`find the commands with ${vedette`logs ${node}`}; to keep this node's data, run ${vedette`reinit NODE`} for each replica, then ${vedette`connect ${node} -- CONFIG RESETSTAT`}`,
  });
}

/**
 * Checks a replica's replication state. Returns only the first problem, because it explains the later ones.
 */
function checkReplica(view: SnapshotWithTopology, node: RedisStatus): Finding | null {
  if (node.role !== "replica" || node.node === view.master?.node) return null;
  if (view.isFailingOver) return null;
  const wrongSource = checkReplicaSource(view, node);
  if (wrongSource !== null) return wrongSource;
  if (node.link === "sync" && node.logErrors.link === undefined) return createSyncingFinding(node);
  if (!view.masterUp) return null;
  if (node.link !== "up") return createLinkDownFinding(view, node);
  return checkPromotionEviction(view, node) ?? checkReplicaLag(node) ?? checkReplicaPriority(view, node);
}

function checkReplicaSource(view: SnapshotWithTopology, node: RedisStatus): Finding | null {
  const { topology, reachableSentinels } = view;
  const { master } = view.snapshot;
  if (master === null || node.replicaOf === null || !node.hasWrongMaster) return null;
  // Sentinel discovers replicas only in the master's INFO, so it never reconfigures one that it does not know yet.
  const isKnown = reachableSentinels.some(({ replicas }) =>
    replicas.some((entry) => isSameNode(topology, entry, node)),
  );
  const advice = getWrongMasterAdvice(view, node);
  return createFinding("REPLICA_WRONG_MASTER", "warning", node.node, {
    message: `${node.node} replicates from ${formatNodeOrAddress(topology, node.replicaOf)}, expected ${formatNodeOrAddress(topology, master)}`,
    action: isKnown
      ? advise`wait for the Sentinels to reconfigure it (${vedette`status --watch`}); if they do not, ${advice}`
      : advice,
  });
}

function createLinkDownFinding(
  { master }: SnapshotWithTopology,
  { node, lagSeconds, uptimeSeconds, logErrors }: RedisStatus,
): Finding {
  const defaultAction =
    (uptimeSeconds ?? 0) < LINK_STARTUP_GRACE_SECONDS ? vedette`status --watch` : vedette`logs ${node}`;
  const durationText = lagSeconds === null ? "" : ` for ${lagSeconds} s`;
  return createFinding("REPLICA_LINK_DOWN", "warning", node, {
    message: `${node} has been disconnected from ${master?.node ?? "its master"}${durationText}${formatReasonSuffix(logErrors.link?.message)}`,
    action: getLinkDownHint(node, master?.node ?? "its master", logErrors.link) ?? defaultAction,
  });
}

function createSyncingFinding({ node }: RedisStatus): Finding {
  return createFinding("REPLICA_SYNCING", "warning", node, {
    message: `${node} is performing a full resync and cannot be promoted yet`,
    action: vedette`status --watch`,
  });
}

/** Returns true if a replica is known to be so far behind its master that `REPLICA_LAGS` applies. */
export function isReplicaLagging({ lagBytes, lagSeconds }: RedisStatus): boolean {
  return (lagBytes ?? 0) > LAG_LIMIT.bytes || (lagSeconds ?? 0) > LAG_LIMIT.seconds;
}

function checkReplicaLag(status: RedisStatus): Finding | null {
  if (!isReplicaLagging(status)) return null;
  const [node, bytes, seconds] = [status.node, status.lagBytes ?? 0, status.lagSeconds ?? 0];
  return createFinding("REPLICA_LAGS", "warning", node, {
    message: `${node} is ${prettyBytes(bytes)} behind and last received data from the master ${seconds} s ago (limits: ${prettyBytes(LAG_LIMIT.bytes)}, ${LAG_LIMIT.seconds} s)`,
    action: vedette`logs ${node}`,
  });
}

/** Reports a replica that would evict keys as master. The supervisor sets the priority of such a replica to 0. */
function checkPromotionEviction(view: SnapshotWithTopology, node: RedisStatus): Finding | null {
  const eviction = describePromotionEviction(view.snapshot, node);
  const isPromotable = node.priority !== 0;
  if (eviction === null || (!isPromotable && findRedisNodeConfig(view, node.node)?.priority === 0))
    return null;
  return createFinding("REPLICA_WOULD_EVICT", isPromotable ? "error" : "warning", node.node, {
    message: `${eviction}; ${isPromotable ? "a failover can still promote it" : "its replica-priority is 0 until that is fixed"}`,
    action: PROMOTION_EVICTION_HINT,
  });
}

/**
 * Reports a synced replica that still has priority 0. Safe start sets priority 0 until the initial sync
 * completes and should then restore the configured value.
 *
 * With `durability: confirmed`, it is an error, because the replica acknowledges `WAIT` but cannot be elected. It stays
 * a warning while a start is still creating the node's AOF.
 */
function checkReplicaPriority(view: SnapshotWithTopology, node: RedisStatus): Finding | null {
  const { priority = 0, appendOnly = false } = findRedisNodeConfig(view, node.node) ?? {};
  if (node.priority !== 0 || priority === 0) return null;
  const isStarting = node.persistence?.firstAofPending || (appendOnly && !node.persistence?.aofEnabled);
  const canLoseWrites = view.topology.durability === "confirmed" && !isStarting;
  return createFinding("REPLICA_NOT_PROMOTABLE", canLoseWrites ? "error" : "warning", node.node, {
    message: `${node.node} has synced but its replica-priority is still 0, expected ${priority}, so it cannot be promoted${canLoseWrites ? "; a failover can lose the writes that only it has confirmed" : ""}`,
    action: APPLY_CONFIG,
  });
}

/** Reports a failed RDB save, after which Redis may reject writes (`stop-writes-on-bgsave-error`). */
function checkLastSave({ node, persistence, logErrors }: RedisStatus): Finding | null {
  if (persistence === null || persistence.lastSaveOk) return null;
  return createFinding("SAVE_FAILING", "error", node, {
    message: `the last snapshot (RDB) of ${node} failed, and the node may reject writes until a snapshot succeeds${formatReasonSuffix(logErrors.save?.message)}`,
    action:
      getDiskWriteHint(node, logErrors.save) ??
      advise`check free disk space and memory, then run ${vedette`logs ${node}`}`,
  });
}

/**
 * Reports a node that has AOF disabled although the topology enables it.
 *
 * `CONFIG SET appendonly no` leaves the old AOF behind, and the next start loads only that file, even if a
 * newer RDB exists. Replicas that are not in sync are skipped, because Redis disables AOF during a full
 * resync (readSyncBulkPayload in replication.c). So are replicas that still have the priority 0 of safe start,
 * which enables the AOF before it restores the priority (assets/lib/rdb-start.sh).
 */
function checkAofEnabled(
  view: SnapshotWithTopology,
  { node, role, link, priority, persistence }: RedisStatus,
): Finding | null {
  const config = findRedisNodeConfig(view, node);
  if (config?.appendOnly !== true || persistence === null || persistence.aofEnabled) return null;
  const isStarting = priority === 0 && config.priority > 0;
  if (role !== "master" && (link !== "up" || isStarting)) return null;
  return createFinding("AOF_OFF", "error", node, {
    message: `AOF is disabled on ${node} (appendonly is no, expected yes): after a crash, its AOF would lack all later writes`,
    action: vedette`doctor --fix`,
  });
}

function checkAofWrites({ node, persistence, logErrors }: RedisStatus): Finding | null {
  if (persistence === null || !persistence.aofEnabled) return null;
  if (persistence.lastAofWriteOk && persistence.lastAofRewriteOk) return null;
  const severity = persistence.lastAofWriteOk ? "warning" : "error";
  return createFinding("AOF_FAILING", severity, node, {
    message: `${
      persistence.lastAofWriteOk
        ? `the last rewrite of ${node}'s append-only file failed, and the file keeps growing`
        : `${node} cannot write its append-only file and rejects writes`
    }${formatReasonSuffix(logErrors.aofWrite?.message)}`,
    action:
      getDiskWriteHint(node, logErrors.aofWrite) ??
      advise`check free disk space, then run ${vedette`logs ${node}`}`,
  });
}
