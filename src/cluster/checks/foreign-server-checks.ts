import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  setting,
  shell,
  vedette,
  type Advice,
} from "../../base/remedy.ts";
import { createFinding, type Finding } from "../finding.ts";
import {
  getForeignListenerHint,
  listNodesWithAddressTaken,
  describeForeignListeners,
  canHaveLeakedPasswords,
} from "../advice/foreign-listeners.ts";
import type { Address, RedisStatus, SentinelStatus } from "../snapshot.ts";
import {
  findRedisNodeConfig,
  findRedisNodeIdAt,
  isSameNode,
  formatList,
  type SnapshotWithTopology,
} from "../cluster-view.ts";
import { APPLY_BY_RESTART_ADVICE } from "../../config/drift-advice.ts";
import {
  listForeignSentinels,
  listRedisCliReplicaHosts,
  listForeignReplicas,
  type ReplicaEntry,
} from "../failover/sentinel-entries.ts";
import type { Topology } from "../../config/topology.ts";
import { isExternalMaster } from "../status/external-master.ts";

/**
 * Reports foreign processes that listen on node addresses. The affected node is down, or will fail at its
 * next start.
 */
export function checkForeignListeners(view: SnapshotWithTopology): Finding[] {
  const displaced = listNodesWithAddressTaken(view.snapshot);
  const [first, another] = displaced;
  if (first === undefined) return [];
  const isMistakenForReplica = view.masterUp && displaced.some((each) => isListedAsReplica(view, each));
  const consequence = isMistakenForReplica
    ? "; the Sentinels mistake it for a replica and will overwrite its data with the master's"
    : ", which is not part of this cluster; Vedette commands do not change it";
  const mayHavePasswords = canHaveLeakedPasswords(view.topology, displaced);
  const hint = isMistakenForReplica
    ? "stop that process or move it to another port immediately"
    : getForeignListenerHint(first);
  return [
    createFinding("FOREIGN_LISTENER", "error", another === undefined ? first.node : null, {
      message: `${describeForeignListeners(displaced)}${consequence}${mayHavePasswords ? "; Sentinels and replicas send their passwords to it" : ""}`,
      action: mayHavePasswords
        ? advise`stop that process immediately, then run ${APPLY_CONFIG} and ${vedette`rotate password`}; set ${setting("security.tls", "on")} to prevent such password leaks`
        : hint,
    }),
  ];
}

/**
 * Returns true if a Sentinel lists the address as a replica. Sentinel identifies nodes by address and sends
 * `REPLICAOF` to any server that listens there (sentinelRefreshInstanceInfo).
 */
function isListedAsReplica(
  { topology, reachableSentinels }: SnapshotWithTopology,
  other: RedisStatus | SentinelStatus,
): boolean {
  return reachableSentinels.some(({ replicas }) =>
    replicas.some((each) => isSameNode(topology, each, other)),
  );
}

/**
 * Reports that the running nodes do not match the configured addresses or access settings. No other check is
 * meaningful then, because queries reach the wrong node or are rejected.
 */
export function checkAddressMismatch({
  snapshot: { addressMismatch, changedDefaultsAdvice },
}: SnapshotWithTopology): Finding | null {
  if (addressMismatch == null) return null;
  return createFinding("ADDRESS_MISMATCH", "error", null, {
    message: addressMismatch,
    action: changedDefaultsAdvice ?? APPLY_BY_RESTART_ADVICE,
  });
}

/**
 * Reports changes to the configuration file that have not been applied. The cluster keeps serving with its
 * previous settings.
 */
export function checkUnappliedChanges({
  snapshot: { unappliedChanges, changedDefaultsAdvice },
}: SnapshotWithTopology): Finding | null {
  if (unappliedChanges == null) return null;
  return createFinding("CONFIG_NOT_APPLIED", "info", null, {
    message: unappliedChanges,
    action: changedDefaultsAdvice ?? APPLY_BY_RESTART_ADVICE,
  });
}

/**
 * Reports unmanaged Sentinels that monitor this cluster's master. They are usually left over on a
 * decommissioned host.
 */
export function checkForeignSentinels({
  topology,
  reachableSentinels,
  snapshot: { externalMaster },
}: SnapshotWithTopology): Finding[] {
  const all = reachableSentinels.flatMap((sentinel) => listForeignSentinels(topology, sentinel));
  const isAdopted = (address: Address) =>
    externalMaster?.sentinels?.some((known) => isSameNode(topology, address, known));
  const foreignSentinels = dedupeAddresses(topology, all).filter((address) => !isAdopted(address));
  return foreignSentinels.map(({ host, port }) =>
    createFinding("FOREIGN_SENTINEL", "warning", null, {
      message: `the Sentinel ${host}:${port} monitors the master but is not part of this cluster: it votes in elections and may start a failover based on its own settings`,
      action: advise`stop it, or run ${shell`redis-cli -h ${host} -p ${port} SENTINEL REMOVE ${topology.name}`}; then run ${vedette`sentinel reset`}`,
    }),
  );
}

/**
 * Reports unmanaged servers that replicate from the master. Sentinel treats them like any other replica and
 * may promote one, and the master counts them for the durability level.
 */
export function checkForeignReplicas(view: SnapshotWithTopology): Finding[] {
  const counted = view.snapshot.nodes.flatMap((master) => listCountedForeignReplicas(view, master));
  if (counted.length > 0) return [createCountedReplicasFinding(view, counted)];
  return checkForeignReplicaEntries(view);
}

/**
 * Returns the foreign connections that a master counts toward `durability: fenced` or `confirmed`.
 *
 * `min-replicas-to-write` and `WAIT` count every online replica that acknowledges, whatever its priority or port
 * (refreshGoodSlavesCount, replicationCountAcksByOffset). Only the master lists all of them: a Sentinel omits a replica
 * with `replica-announced no`, and considers one down that it cannot reach.
 */
function listCountedForeignReplicas(view: SnapshotWithTopology, master: RedisStatus): Address[] {
  const { topology } = view;
  if (topology.durability === "async") return [];
  const maxLag = findRedisNodeConfig(view, master.node)?.minReplicas.maxLag ?? Infinity;
  const links = (master.replicaLinks ?? []).filter(({ lagSeconds }) => (lagSeconds ?? 0) <= maxLag);
  // A server with a copy of a node's configuration announces that node's address. So does Vedette's backlog reader,
  // but it acknowledges nothing.
  const acknowledging = links.filter(({ offset }) => offset !== 0);
  const distinct = dedupeAddresses(topology, acknowledging);
  return links.filter(
    (link) =>
      findRedisNodeIdAt(topology, link) === null ||
      (acknowledging.includes(link) && (!distinct.includes(link) || isSameNode(topology, link, master))),
  );
}

function createCountedReplicasFinding(
  { topology, snapshot }: SnapshotWithTopology,
  replicas: readonly Address[],
): Finding {
  const names = replicas.map((replica) => {
    const node = findRedisNodeIdAt(topology, replica);
    if (node !== null) return `another server that announces the address of ${node}`;
    return replica.port === 0 ? `a tool on ${replica.host}` : `${replica.host}:${replica.port}`;
  });
  const isAdopted = replicas.some((replica) => isExternalMaster(snapshot, replica));
  return createFinding("FOREIGN_REPLICA", "error", null, {
    message: `durability: ${topology.durability} is not guaranteed, because the master counts replicas outside this cluster for min-replicas-to-write and WAIT: ${formatList([...new Set(names)])}; a failover can lose the writes that only they have acknowledged`,
    action: isAdopted
      ? advise`stop the old server and its replicas, then run ${vedette`adopt --commit`}`
      : advise`stop each of them, then run ${vedette`sentinel reset --all`}; to keep one, see "Replicas outside the cluster" in docs/concepts/guarantees.md`,
  });
}

/** Reports the unmanaged replicas that the Sentinels list. A finding is a warning if a failover may promote the replica. */
export function checkForeignReplicaEntries(view: SnapshotWithTopology): Finding[] {
  const { topology, reachableSentinels, snapshot } = view;
  const all = reachableSentinels
    .flatMap((sentinel) => listForeignReplicas(topology, sentinel))
    .filter((replica) => !isExternalMaster(snapshot, replica));
  const replicas = dedupeAddresses(topology, all);
  const serverFindings = replicas.map((replica) => {
    const others = replicas.filter((other) => other !== replica);
    return createForeignReplicaFinding(view, replica, getBestPriority(view, others));
  });
  return [...serverFindings, checkReplicationTools(reachableSentinels)].filter((result) => result !== null);
}

function checkReplicationTools(sentinels: readonly SentinelStatus[]): Finding | null {
  const hosts = new Set(sentinels.flatMap(listRedisCliReplicaHosts));
  if (hosts.size === 0) return null;
  return createFinding("FOREIGN_REPLICA", "info", null, {
    message: `a tool on ${formatList([...hosts])} replicates or has replicated from the master; it announces no port and is never promoted`,
    action: advise`no action is needed; after the tool has disconnected, run ${vedette`sentinel reset`} to remove its entry`,
  });
}

function createForeignReplicaFinding(
  view: SnapshotWithTopology,
  { host, port, priority }: ReplicaEntry,
  lowestPriority: number,
): Finding {
  const address = `${host}:${port}`;
  const isUnpromotable = priority === 0;
  const consequence = isUnpromotable
    ? "it is never promoted"
    : priority < lowestPriority
      ? "the next failover would promote it first"
      : "a failover may promote it";
  return createFinding("FOREIGN_REPLICA", isUnpromotable ? "info" : "warning", null, {
    message: `${address} replicates from the master but is not a node of this cluster: ${consequence}`,
    action: advise`${APPLY_CONFIG}, if it was a node of this cluster; otherwise ${isUnpromotable ? "stop it if it is not needed" : getPreventPromotionHint(view, { host, port })}`,
  });
}

/** Returns advice on how to prevent an unmanaged replica from being promoted. */
export function getPreventPromotionHint(
  { topology: { security, durability }, snapshot }: SnapshotWithTopology,
  { host, port }: Address,
): Advice {
  if (snapshot.externalMaster)
    return "stop it or, if it is a replica of the adopted server, run CONFIG SET replica-priority 0 there";
  // Changing its priority would require authenticating to the unmanaged server.
  if (security.auth !== "off")
    return advise`stop it, and run ${vedette`rotate password`} unless you know how it got the password; if it should be part of this cluster, add it to ${CONFIG_FILE}`;
  // With priority 0, it would still count toward the durability level.
  if (durability !== "async")
    return advise`stop it; if it should be part of this cluster, add it to ${CONFIG_FILE}`;
  return advise`stop it, or run ${shell`redis-cli -h ${host} -p ${port} CONFIG SET replica-priority 0`}; if it should be part of this cluster, add it to ${CONFIG_FILE}`;
}

/**
 * Returns the command that replaces an unmanaged master without its cooperation. Its most recent writes may
 * be lost.
 */
export function getForcedFailoverCommand({ topology, reachableSentinels }: SnapshotWithTopology): Advice {
  const sentinel = reachableSentinels[0]?.node ?? topology.sentinel.nodes[0].id;
  return vedette`connect ${sentinel} -- SENTINEL FAILOVER ${topology.name}`;
}

/**
 * Returns the lowest priority above 0 among the managed replicas and `others`, which is the one that Sentinel
 * prefers (sentinelSelectSlave).
 */
function getBestPriority({ snapshot }: SnapshotWithTopology, others: readonly ReplicaEntry[]): number {
  const managed = snapshot.nodes.filter(({ role }) => role === "replica");
  const priorities = [...managed, ...others].map(({ priority }) => priority ?? 0);
  return Math.min(...priorities.filter((priority) => priority > 0));
}

/** Removes duplicate addresses, since several Sentinels may list the same server. */
function dedupeAddresses<T extends Address>(topology: Topology, all: readonly T[]): T[] {
  return all.filter((address, i) => i === all.findIndex((other) => isSameNode(topology, address, other)));
}
