import {
  advise,
  APPLY_CONFIG,
  CONFIG_FILE,
  joinAdvice,
  setting,
  shell,
  START_PROCESSES,
  vedette,
  type Advice,
} from "../../base/remedy.ts";
import { getEngineBinaryName } from "../../config/settings/server-engine.ts";
import { shellQuoteIfNeeded } from "../../base/shell-quote.ts";
import { CONTAINER_DATA_DIR } from "../../config/container-view.ts";
import { getContainerName } from "../../config/settings/docker-settings.ts";
import { getHostUnitName } from "../../config/settings/host-settings.ts";
import { getKubernetesObjectName } from "../../config/settings/kubernetes-settings.ts";
import { formatHostSuffix, getDirectiveValue, type RedisNode, type Topology } from "../../config/topology.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { isExternalMaster } from "../status/external-master.ts";
import { canSentinelsReplaceMaster } from "../failover/failover-readiness.ts";
import { listUnreachableHosts, type UnreachableHost } from "../status/host-status.ts";
import type { RedisStatus, SentinelStatus } from "../snapshot.ts";
import { isQuorumUnknown } from "../resources/client-limits.ts";
import { isAtMaxClients, isOnlyLate } from "../advice/failure-cause.ts";
import { findRedisNodeConfig, type SnapshotWithTopology } from "../cluster-view.ts";
import { getHostTargetName } from "../../render/systemd/host-layout.ts";
import type { LoggedError } from "../advice/node-causes.ts";
import { SERVER_USER } from "../../config/server-user.ts";
import { adviseLoadingModule } from "../../config/bundled-modules.ts";

/**
 * Returns the suggested fix for a node that exited, based on the error in its log. Returns null if the cause
 * is not recognized.
 */
export function getNodeExitHint(
  view: SnapshotWithTopology,
  { node, port, logErrors }: RedisStatus | SentinelStatus,
): Advice | null {
  const onHost = formatHostSuffix(view.topology, node);
  const { exit } = logErrors;
  switch (exit?.cause) {
    case "newer data":
    case "missing module":
    case "too few databases":
      return getIncompatibleDataHint(view, exit);
    case "corrupt data":
      return getCorruptDataHint(view, node, exit);
    case "port in use":
      return advise`stop the process that listens on port ${port}${onHost}, then run ${APPLY_CONFIG}`;
    case "full disk":
      return advise`free up disk space${onHost}, then run ${vedette`start ${node}`}`;
    case "permission denied":
      return advise`give the user that runs ${node} access to the affected path${onHost}, then run ${vedette`start ${node}`}`;
    case "wrong configuration":
      return advise`fix the errors that ${vedette`validate`} reports, then run ${vedette`start ${node}`}`;
    default:
      return null;
  }
}

/**
 * Returns the suggested fix for a replica whose replication link is down, based on the error in its log.
 * Returns null if the cause is not recognized.
 */
export function getLinkDownHint(
  node: string,
  master: string,
  logError: LoggedError | undefined,
): Advice | null {
  if (logError?.cause === "wrong password")
    return advise`${vedette`restart ${node}`}, so that it authenticates with the password configured in ${CONFIG_FILE}`;
  const isMasterError = logError?.isFromMaster === true;
  const affectedNode = isMasterError ? master : node;
  return (
    getDiskWriteHint(affectedNode, logError) ??
    getConnectivityHint(node, master, logError?.cause ?? null) ??
    (isMasterError ? vedette`logs ${master}` : null)
  );
}

/** Returns the suggested fix when a replica cannot connect to its master. */
function getConnectivityHint(node: string, master: string, cause: LoggedError["cause"]): Advice | null {
  if (cause === "protected mode")
    return advise`set ${setting("security", "on")} in ${CONFIG_FILE}, then run ${vedette`restart --all-at-once`}; without a password, a node accepts only local connections (protected mode)`;
  if (cause === "tls")
    return advise`run ${vedette`certs show`}; if a certificate is expired or untrusted, run ${vedette`certs renew`}`;
  if (cause === "network")
    return `check why ${node} cannot reach ${master} (firewall, routing or a wrong address)`;
  return null;
}

/**
 * Returns the suggested fix for a running node that cannot write its data files, or null if the cause is not
 * recognized.
 */
export function getDiskWriteHint(node: string, logError: LoggedError | undefined): Advice | null {
  const retryStep = advise`then run ${vedette`connect ${node} -- BGSAVE`}`; // otherwise Redis retries only at the next `save` point
  switch (logError?.cause) {
    case "full disk":
      return advise`free up space on the data disk of ${node}, ${retryStep}`;
    case "permission denied":
      return advise`give the user that runs ${node} write access to its data directory, ${retryStep}`;
    default:
      return null;
  }
}

/**
 * Returns the suggested fix for intact data that this server cannot load. The fix must never replace that
 * data.
 */
function getIncompatibleDataHint({ topology }: SnapshotWithTopology, logError: LoggedError): Advice {
  const restartStep = advise`then run ${APPLY_CONFIG}; the data is intact`;
  const { requires } = logError;
  if (logError.cause === "missing module")
    return advise`load the module that provides ${requires ?? "the stored data types"} (${adviseLoadingModule(requires)}), ${restartStep}`;
  if (logError.cause === "too few databases")
    return advise`set ${setting("redis.config.databases")} back to its previous value, ${restartStep}`;
  const upgradeStep = RUNTIME_TRAITS[topology.runtime].usesImages
    ? advise`set ${setting("images.redis")} to the newer Redis version`
    : "reinstall the newer Redis version";
  return requires === undefined
    ? advise`${upgradeStep} that wrote the data, ${restartStep}`
    : advise`${upgradeStep} that supports ${requires}, or load the module that provides it, ${restartStep}`;
}

/**
 * Returns the suggested fix for corrupt data. Prefers a reinit from another node, because that loses nothing.
 */
function getCorruptDataHint(view: SnapshotWithTopology, id: string, logError: LoggedError): Advice | null {
  const { topology, snapshot, master, masterUp } = view;
  const node = findRedisNodeConfig(view, id);
  if (node === null) return null;
  const reinit = vedette`reinit ${id}`;
  const isOnlyNode = topology.redis.nodes.length === 1;
  if (!isOnlyNode && master?.node !== id)
    return masterUp ? reinit : advise`when a master is available again, run ${reinit}`;
  if (!isOnlyNode && canSentinelsReplaceMaster(topology, snapshot, id))
    return advise`${vedette`status --watch`}; when another node is master, run ${reinit}`;
  return getFileRepairHint(view, node, logError);
}

/**
 * Returns the suggested fix for corrupt data that no other node can supply.
 *
 * An AOF starts with an RDB base file, which cannot be repaired by truncation. Every suggestion copies the
 * files first, because they may be the only copy of the data.
 */
function getFileRepairHint(
  { topology }: SnapshotWithTopology,
  node: RedisNode,
  logError: LoggedError,
): Advice {
  const dataDir = RUNTIME_TRAITS[topology.runtime].usesImages ? CONTAINER_DATA_DIR : node.dataDir;
  if (!node.appendOnly || logError.isInRdb === true)
    return advise`run ${vedette`restore latest`}, which keeps a copy of the corrupt data; if there is no backup, copy ${dataDir}${formatHostSuffix(topology, node.id)} before you attempt a repair`;
  // Try the manifest first, because older checkers mistake an incremental file with a key such as "file:1"
  // for a manifest.
  const fallback =
    "if it rejects the base file, as Valkey 9.1 does, pass it the last file that the manifest lists instead";
  return advise`${buildAofRepairCommand(topology, node, dataDir)}, which truncates the AOF at the first unreadable command (${fallback}), then run ${vedette`start ${node.id}`}`;
}

/** Returns the shell command that copies and repairs a node's AOF. */
function buildAofRepairCommand(topology: Topology, node: RedisNode, dataDir: string): Advice {
  const dir = `${dataDir}/${getDirectiveValue(node, "appenddirname") ?? "appendonlydir"}`;
  const manifest = `${dir}/${getDirectiveValue(node, "appendfilename") ?? "appendonly.aof"}.manifest`;
  const checker = getEngineBinaryName(topology.engine, "redis-check-aof");
  const repair = shell`cp -a ${dir} ${`${dir}.damaged`} && ${checker} --fix ${manifest}`;
  const script = `cp -a ${shellQuoteIfNeeded(dir)} ${shellQuoteIfNeeded(`${dir}.damaged`)} && ${checker} --fix ${shellQuoteIfNeeded(manifest)}`;
  switch (topology.runtime) {
    case "local":
      return repair;
    case "hosts":
      return advise`on host ${node.hostName ?? ""}, as the user ${SERVER_USER}: ${repair}`;
    case "docker":
      return shell`docker run --rm -it --volumes-from ${getContainerName(topology.name, node.id)} ${topology.images.redis} sh -c ${script}`;
    case "kubernetes":
      return shell`kubectl exec -it ${getKubernetesObjectName(topology.name, node.id)} -c redis -- sh -c ${script}`;
  }
}

/** Formats a reason as a message suffix (`: reason`), or returns an empty string if there is none. */
export function formatReasonSuffix(reason: string | null | undefined): string {
  return reason == null ? "" : `: ${reason}`;
}

/** Returns the advice for a host whose agent does not respond. */
export function getUnreachableHostHint(
  { topology }: Pick<SnapshotWithTopology, "topology">,
  { name, condition }: UnreachableHost,
): Advice {
  switch (condition) {
    case "agent-down":
      return advise`on host ${name}, run ${shell`sudo systemctl restart ${getHostUnitName(topology.name, "agent")} ${getHostUnitName(topology.name, "server-agent")}`}; if that does not help, check that port ${topology.agentPort} is open between the hosts`;
    case "refusing":
      return advise`on host ${name}, run ${shell`sudo systemctl start ${getHostTargetName(topology.name)}`}; if that fails because of a missing mount, mount that disk; if the host was reinstalled, run ${vedette`up`} from a workstation; if the target is active, check the host's firewall`;
    case "silent":
      return `check the power and the network of host ${name}; until it is back, operations need --exclude-host ${name}`;
  }
}

/** Returns the command that starts a stopped systemd unit of the cluster. */
export function getUnitStartHint({ name }: Topology, component: string, hostName = ""): Advice {
  return advise`on host ${hostName}, run ${shell`sudo systemctl start ${getHostUnitName(name, component)}`}`;
}

/**
 * Returns the advice for a server that `vedette start` and `vedette restart` cannot help, because its host's agent
 * does not respond or its unit was stopped. Returns null for any other server.
 */
export function getHostRecoveryHint(
  view: Pick<SnapshotWithTopology, "topology" | "snapshot">,
  status: RedisStatus | SentinelStatus,
): Advice | null {
  const hostName = view.snapshot.hostByNode?.get(status.node);
  if (status.isUnitStopped === true)
    return getUnitStartHint(view.topology, "up" in status ? "sentinel" : "redis", hostName);
  const host = listUnreachableHosts(view.snapshot).find(({ name }) => name === hostName);
  return host === undefined ? null : getUnreachableHostHint(view, host);
}

/**
 * Returns the advice for a server that runs but does not respond. Every such finding uses it, so that none advises a
 * restart after a timeout alone.
 */
export function getUnresponsiveHint(
  view: Pick<SnapshotWithTopology, "topology" | "snapshot">,
  status: RedisStatus | SentinelStatus,
  restartHint: Advice = vedette`restart ${status.node}`,
): Advice {
  const lateHint = advise`${vedette`logs ${status.node}`}, and check its host for a lack of CPU time or memory, a slow disk or a network fault; a server that is only slow recovers by itself`;
  return getHostRecoveryHint(view, status) ?? (isOnlyLate(status) ? lateHint : restartHint);
}

/**
 * Returns the commands that restore the quorum: one for each Sentinel that hangs or whose host needs attention, or
 * `vedette up` if there is none. Sentinels that are only late share one.
 */
export function getQuorumHint(view: SnapshotWithTopology): Advice {
  if (isQuorumUnknown(view.snapshot))
    return "stop the client that holds the Sentinels' connections, as CLIENT_LIMIT_REACHED describes";
  const down = view.snapshot.sentinels.filter(({ up }) => !up);
  const late = down.filter(
    (each) => isOnlyLate(each) && getHostRecoveryHint(view, each) === null && isHung(each),
  );
  const hints = [...down.filter((each) => !late.includes(each)), ...late.slice(0, 1)]
    .map((each) => (isHung(each) ? getUnresponsiveHint(view, each) : getHostRecoveryHint(view, each)))
    .filter((hint) => hint !== null);
  return hints.length === 0 ? START_PROCESSES : joinAdvice(hints, ", then ");
}

function isHung(sentinel: SentinelStatus): boolean {
  const { up, pid, authError, cause } = sentinel;
  return !up && pid !== null && !authError && !isAtMaxClients(sentinel) && cause !== "starting";
}

/** The advice for a cluster whose master was removed by a scale-down. */
export const REMOVED_MASTER_HINT =
  "deploy the previous number of replicas, wait until the cluster is healthy, and then scale down again";

/**
 * Returns the suggested fix for a node that safe start is holding back. A plain `vedette start` would do
 * nothing, because its process is already running.
 */
export function getSafeStartWaitHint(view: SnapshotWithTopology, { node, cause }: RedisStatus): Advice {
  const { quorum, master } = view.snapshot;
  if (cause === "missing-data-dir")
    return advise`mount the disk${formatHostSuffix(view.topology, node)}, and the node starts by itself; if the data is permanently gone, run ${view.masterUp ? vedette`reinit ${node}` : advise`${vedette`up`}, which names the ways to continue`}`;
  if (quorum.reachable < quorum.needed)
    return advise`${getQuorumHint(view)}; the node continues starting automatically when the Sentinels respond`;
  if (cause === "master-removed") return REMOVED_MASTER_HINT;
  if (cause === "restart-hold") return advise`${vedette`status --watch`}; the hold expires by itself`;
  // Forcing a master while one is up would create a second master. A failover gives the Sentinels an epoch
  // that every node trusts.
  if (cause === "password-rejected")
    return advise`${vedette`restart ${node}`}, to give it the current passwords`;
  if (master !== null && isExternalMaster(view.snapshot, master))
    return advise`check that the node can reach the adopted server; if that server is permanently gone, run ${vedette`adopt --commit`}`;
  if (view.masterUp)
    return advise`${vedette`sentinel-status`}; if the node keeps waiting, run ${vedette`switchover`}`;
  // An empty node that became master would erase the data on all other nodes.
  const forceHint =
    cause === "empty-data"
      ? advise`run ${vedette`up --force-master NODE`}, where NODE is the node that has the data`
      : advise`run ${vedette`start ${node} --as-master`}, but only if ${node} has the data that you want to keep`;
  return advise`${vedette`sentinel-status`}; if the node keeps waiting, ${forceHint}`;
}
