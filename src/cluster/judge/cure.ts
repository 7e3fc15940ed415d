import { getEngineBinaryName } from "../../render/start-facts.ts";
import { shellQuoteIfNeeded } from "../../render/shell-word.ts";
import { CONTAINER_DATA_DIR, CONTAINER_NODE_DIR } from "../../topology/container-view.ts";
import { getContainerName } from "../../topology/docker.ts";
import { getDirectiveValue, type RedisNode, type Topology } from "../../topology/model.ts";
import { canReplaceMaster } from "../replaceable.ts";
import type { RedisStatus, SentinelStatus } from "../snapshot.ts";
import { classifyFailure, isAtMaxClients, NOT_LISTENING_YET_REASON } from "../trouble.ts";
import { findRedisNodeConfig, type ClusterView } from "../view.ts";

/** The cure for a node that has ended and said why; null when its words do not tell. */
export function getExitHint(
  view: ClusterView,
  { node, port, complaints: logErrors }: RedisStatus | SentinelStatus,
): string | null {
  switch (classifyFailure(logErrors.end)) {
    case "newer data":
    case "missing module":
    case "few databases":
      return getIncompatibleDataHint(view, logErrors.end ?? "");
    case "damaged data":
      return getCorruptDataHint(view, node, logErrors.end ?? "");
    case "taken port":
      return `stop whoever listens at port ${port}, then vedette up`;
    case "full disk":
      return `free disk space, then vedette start ${node}`;
    case "closed file":
      return `let the user that runs ${node} have access to it, then vedette start ${node}`;
    case "wrong configuration":
      return `fix what vedette validate names, or the line in ${describeServerConfPath(view, node)} itself, then vedette start ${node}`;
    default:
      return null;
  }
}

/** The cure for a replica without a link. */
export function getLinkDownHint(node: string, master: string, logError: string | undefined): string | null {
  if (classifyFailure(logError) === "wrong password")
    return `vedette restart ${node}, which has it log in with the password of vedette.yaml`;
  // A master that cannot write answers everybody so, its replicas too.
  const isMasterError = /\b(?:from master|MASTER aborted|MISCONF)\b/.test(logError ?? "");
  const affectedNode = isMasterError ? master : node;
  return (
    getDiskWriteHint(affectedNode, logError) ??
    getConnectivityHint(node, master, logError ?? "") ??
    (isMasterError ? `vedette logs ${master}` : null)
  );
}

/** The obstacle between a replica and its master, by the words of replication.c. */
function getConnectivityHint(node: string, master: string, logError: string): string | null {
  if (/DENIED|protected mode/i.test(logError))
    return "security: on in vedette.yaml, then vedette restart --all-at-once: without a password a node lets in its own machine alone";
  if (/\bSSL\b|certificate/i.test(logError))
    return "vedette certs show; vedette certs renew where one has run out or is not trusted";
  if (
    /refused|time(?:d |)out|no route|unreachable|host is down|reset by peer|assign requested/i.test(logError)
  )
    return `see what keeps ${node} from ${master} (a firewall, a route, a wrong address): vedette addresses`;
  return null;
}

/** The cure for a node that runs and cannot write its files. */
export function getDiskWriteHint(node: string, logError: string | undefined): string | null {
  const retryStep = `then vedette connect ${node} -- BGSAVE`; // by itself it tries at the next `save` line that is due
  switch (classifyFailure(logError)) {
    case "full disk":
      return `free disk space where ${node} keeps its data, ${retryStep}`;
    case "closed file":
      return `let the user that runs ${node} write there, ${retryStep}`;
    default:
      return null;
  }
}

/** Data that is whole, and that this server cannot read: nothing of it may be replaced. */
function getIncompatibleDataHint({ topology }: ClusterView, logError: string): string {
  const restartStep = "then vedette up: the data is well";
  const [, module] = /(?:module|module type) '([^']+)'/.exec(logError) ?? [];
  if (classifyFailure(logError) === "missing module")
    return `load the module that has ${module ?? "its data"} again (loadmodule under redis.config), ${restartStep}`;
  if (classifyFailure(logError) === "few databases")
    return `set redis.config.databases to as many as there were, ${restartStep}`;
  const [, command] = /^Unknown command '([^']*)'/.exec(logError) ?? [];
  const upgradeStep =
    topology.runtime === "local"
      ? "install the newer Redis again"
      : "set docker.images.redis to the newer Redis";
  return command === undefined
    ? `${upgradeStep} that has written its data, ${restartStep}`
    : `${upgradeStep}, or load the module, that knows ${command}, ${restartStep}`;
}

/** From another node if there is one, since that loses nothing. */
function getCorruptDataHint(view: ClusterView, id: string, logError: string): string | null {
  const { topology, snapshot, master, masterUp } = view;
  const node = findRedisNodeConfig(view, id);
  if (node === null) return null;
  const reinit = `vedette reinit ${id}`;
  const isOnlyNode = topology.redis.nodes.length === 1;
  if (!isOnlyNode && master?.node !== id)
    return masterUp ? reinit : `once there is a master again: ${reinit}`;
  if (!isOnlyNode && canReplaceMaster(topology, snapshot, id))
    return `vedette status --watch; once another node is master: ${reinit}`;
  return getFileRepairHint(view, node, logError);
}

/**
 * An append-only file begins with an RDB, its base, of which nothing can be cut off. Whatever is changed is set aside before:
 * it may be all that there is.
 */
function getFileRepairHint({ topology }: ClusterView, node: RedisNode, logError: string): string {
  const dataDir = topology.runtime === "local" ? node.dataDir : CONTAINER_DATA_DIR;
  // A pod whose server does not start has no container in which to type.
  if (topology.runtime === "kubernetes" || !node.appendOnly || /\bRDB\b|base/.test(logError))
    return `vedette restore latest, which keeps the damaged data aside; without a backup copy ${dataDir} before you try to fix it`;
  const dir = `${dataDir}/${getDirectiveValue(node, "appenddirname") ?? "appendonlydir"}`;
  const manifest = `${dir}/${getDirectiveValue(node, "appendfilename") ?? "appendonly.aof"}.manifest`;
  // The manifest comes first because older checkers mistake an increment with a key such as "file:1" for a manifest.
  const fallback =
    "if it rejects the base file, as Valkey 9.1 does, pass it the last file that the manifest lists instead";
  return `${buildAofRepairCommand(topology, node, dir, manifest)}, which cuts off what cannot be read (${fallback}), then vedette start ${node.id}`;
}

function buildAofRepairCommand(topology: Topology, node: RedisNode, dir: string, manifest: string): string {
  const { engine, images } = topology.docker;
  const isDocker = topology.runtime === "docker";
  const binary = isDocker ? getEngineBinaryName(engine, "redis-check-aof") : "redis-check-aof";
  const repairCommand = `cp -a ${shellQuoteIfNeeded(dir)} ${shellQuoteIfNeeded(`${dir}.damaged`)} && ${binary} --fix ${shellQuoteIfNeeded(manifest)}`;
  if (!isDocker) return repairCommand;
  const container = getContainerName(topology.name, node.id);
  return `docker run --rm -it --volumes-from ${container} ${images.redis} sh -c ${shellQuoteIfNeeded(repairCommand)}`;
}

/** The configuration that the server reads and rewrites. */
function describeServerConfPath({ topology }: ClusterView, id: string): string {
  const kind = topology.sentinel.nodes.some((node) => node.id === id) ? "sentinel" : "redis";
  return topology.runtime === "local"
    ? `${topology.stateDir}/${kind}/${id}/${kind}.conf`
    : `${CONTAINER_NODE_DIR}/${kind}.conf of its container`;
}

/** A reason as the end of a sentence, where there is one. */
export function formatReasonSuffix(reason: string | null | undefined): string {
  return reason == null ? "" : `: ${reason}`;
}

/** The command that brings missing Sentinels back. */
export function getQuorumHint({ snapshot }: ClusterView): string {
  const hung = snapshot.sentinels.filter(isHung).map(({ node }) => node);
  return hung.length === 0 ? "vedette up" : hung.map((id) => `vedette restart ${id}`).join(", then ");
}

function isHung(sentinel: SentinelStatus): boolean {
  const { up, pid, authError, reason } = sentinel;
  return (
    !up && pid !== null && !authError && !isAtMaxClients(sentinel) && reason !== NOT_LISTENING_YET_REASON
  );
}

/** The way out for a node that safe start holds back. To start it does nothing: its process is there. */
export function getWaitingNodeHint(view: ClusterView, { node, reason }: RedisStatus): string {
  const { quorum } = view.snapshot;
  if (quorum.reachable < quorum.needed)
    return `${getQuorumHint(view)}: it goes on by itself once the Sentinels answer`;
  // Beside a living master a forced one would be a second. A failover gives the Sentinels an epoch that every node trusts.
  if (view.masterUp) return "vedette sentinel-status; if waiting does not end: vedette switchover";
  // As master it would empty all others.
  const forceHint = /data directory is empty/.test(reason ?? "")
    ? "vedette up --force-master NODE, with the node that has the data"
    : `if ${node} holds the data that you want: vedette start ${node} --force-master`;
  return `vedette sentinel-status; if waiting does not end, ${forceHint}`;
}
