import prettyMs from "pretty-ms";
import { advise, START_PROCESSES, vedette, type Advice } from "../../base/remedy.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { createFinding, type Finding } from "../finding.ts";
import type { RedisStatus, SentinelStatus } from "../snapshot.ts";
import { describeNodeData, needsDataChoice, suggestNewestNode } from "../failover/data-choice.ts";
import {
  checkAdoptedMasterUp,
  checkInterruptedAdoption,
  isAdoptedMasterDown,
  isExternalMaster,
} from "../status/external-master.ts";
import { isFlaggedUnreachable } from "../failover/sentinel-entries.ts";
import { describeFailoverPause } from "../failover/failover-pause.ts";
import { isAtMaxClients } from "../advice/failure-cause.ts";
import { selectFailoverCandidate } from "../failover/failover-candidates.ts";
import { listConnectedReplicas } from "../preconditions/preconditions.ts";
import {
  isWritableMaster,
  findRedisNodeConfig,
  formatList,
  formatNodeOrAddress,
  type SnapshotWithTopology,
} from "../cluster-view.ts";
import { findFailoverBlocker } from "../failover/failover-readiness.ts";
import {
  getHostRecoveryHint,
  getNodeExitHint,
  getSafeStartWaitHint,
  getUnresponsiveHint,
  REMOVED_MASTER_HINT,
} from "./remediation-hints.ts";
import { getForcedFailoverCommand } from "./foreign-server-checks.ts";
import type { FindingCode } from "../finding-codes/finding-table.ts";

/** Checks that there is exactly one master, that the Sentinels report it, and that it accepts writes. */
export function checkMaster(view: SnapshotWithTopology): Finding[] {
  return [
    checkMasterMajority(view),
    checkUnmanagedMaster(view),
    checkAdoption(view),
    checkWaitingForMasterHost(view) ?? checkDataChoice(view) ?? checkMasterDown(view),
    checkMasterRole(view),
    ...checkStaleMasters(view),
    ...checkFencedMasters(view),
    checkMinReplicas(view),
    checkFailoverInProgress(view),
  ].filter((entry) => entry !== null);
}

/**
 * Reports that the Sentinels have no majority for one master. Skipped during a failover, and when too few
 * Sentinels are reachable, which is `NO_QUORUM`.
 */
function checkMasterMajority({
  topology,
  snapshot,
  reachableSentinels,
  isFailingOver,
}: SnapshotWithTopology): Finding | null {
  if (snapshot.master !== null || isFailingOver || snapshot.quorum.reachable < snapshot.quorum.needed)
    return null;
  const reports = reachableSentinels.map(
    ({ node, master }) =>
      `${node} reports ${master === null ? "no master" : formatNodeOrAddress(topology, master)}`,
  );
  if (reachableSentinels.every(({ master }) => master === null)) return null;
  return createFinding("NO_MASTER", "error", null, {
    message: `no master is reported by a majority of the Sentinels: ${formatList(reports)}`,
    action: vedette`sentinel-status`,
  });
}

function checkUnmanagedMaster(view: SnapshotWithTopology): Finding | null {
  const { master } = view.snapshot;
  if (master === null || master.node !== null || isExternalMaster(view.snapshot, master)) return null;
  // Fall back to any linked replica: one that the Sentinels have not polled yet becomes eligible shortly.
  const candidate = selectFailoverCandidate(view) ?? listConnectedReplicas(view)[0]?.node ?? null;
  return createFinding("MASTER_UNKNOWN", "error", null, {
    message: `the Sentinels report ${master.host}:${master.port} as master, which is not a node of this cluster`,
    action: view.snapshot.nodes.some(({ cause }) => cause === "master-removed")
      ? REMOVED_MASTER_HINT
      : candidate === null
        ? advise`${RUNTIME_TRAITS[view.topology.runtime].hasAddressPerNode ? vedette`stop NODE` : vedette`down`}, then ${vedette`up --force-master NODE`}, where NODE is the node whose data you want to keep`
        : view.topology.security.auth === "off"
          ? vedette`switchover --to ${candidate}`
          : getForcedFailoverCommand(view),
  });
}

/** Reports the stage of an adoption. The finding is expected until the external server is decommissioned. */
function checkAdoption(view: SnapshotWithTopology): Finding | null {
  const { topology, snapshot, reachableSentinels } = view;
  const { externalMaster, master } = snapshot;
  if (!externalMaster) return null;
  const server = `${externalMaster.host}:${externalMaster.port}`;
  const createAdoptionFinding = (severity: Finding["severity"], message: string, action: Advice) =>
    createFinding("ADOPTING", severity, null, { message, action });
  const down = checkAdoptedMasterUp({ snapshot });
  if (down !== null)
    return createFinding("MASTER_DOWN", "error", null, { message: down.reason, action: down.next });
  const interrupted = checkInterruptedAdoption(externalMaster);
  if (interrupted !== null) return createAdoptionFinding("warning", interrupted.reason, interrupted.next);
  if (master !== null && isExternalMaster(snapshot, master))
    return createAdoptionFinding(
      "info",
      `the master is the adopted server ${server}; ${topology.name} replicates from it in order to replace it`,
      advise`run ${vedette`switchover`} to promote a node of this cluster, or ${vedette`adopt --rollback`} to return that server to its original state`,
    );
  if (view.master === null || !isWritableMaster(view.master))
    return createAdoptionFinding(
      "info",
      `the adoption of ${server} is not finished, and no node of ${topology.name} is a working master`,
      "keep that server and its files until the cluster has recovered, because it may have the newest data",
    );
  // A failover resets what each Sentinel knows about replicas. An entry without a run ID has not been polled
  // since.
  const canBeReplicating = ({ linkUp, flags, runId }: SentinelStatus["replicas"][number]) =>
    runId === null ? !flags.includes("s_down") : linkUp && !isFlaggedUnreachable(flags);
  const isReplicating = reachableSentinels.some(({ replicas }) =>
    replicas.some((entry) => isExternalMaster(snapshot, entry) && canBeReplicating(entry)),
  );
  // Sentinel data is up to 10 s old and may date from when the external server was still a master, waiting
  // for the proxy.
  const replicaCount = snapshot.nodes.find(({ node }) => node === master?.node)?.connectedReplicas ?? 0;
  const isCounted =
    reachableSentinels.length > 0 &&
    reachableSentinels.every(
      ({ replicas }) =>
        replicas.some((entry) => isExternalMaster(snapshot, entry)) && replicas.length === replicaCount,
    );
  if (!isReplicating && !isCounted)
    return createAdoptionFinding(
      "warning",
      `the adopted server ${server} was replaced by ${topology.name} and does not replicate from the master: any writes that clients send to it are lost`,
      advise`stop that server, then run ${vedette`adopt --commit`}`,
    );
  return createAdoptionFinding(
    "info",
    `the adopted server ${server} was replaced by ${topology.name} and replicates from the master, so a rollback is still possible`,
    advise`when no client uses that server, stop it and run ${vedette`adopt --commit`}; to make it master again, run ${vedette`adopt --rollback`}`,
  );
}

/** The findings that follow from a stopped old deployment. Their own advice does not work without a master. */
const OLD_DEPLOYMENT_CONSEQUENCES: readonly FindingCode[] = [
  "MASTER_UNKNOWN",
  "FAILOVER_IN_PROGRESS",
  "SENTINEL_STALE_ENTRY",
];

/** Returns true if the finding is only a consequence of an adopted master that is down. */
export function isCausedByAdoptedMaster(
  { snapshot }: SnapshotWithTopology,
  { code, node }: Finding,
): boolean {
  // `NO_QUORUM` without a node means that the cluster's own Sentinels are missing.
  const isConsequence = OLD_DEPLOYMENT_CONSEQUENCES.includes(code) || (code === "NO_QUORUM" && node !== null);
  return isConsequence && isAdoptedMasterDown(snapshot);
}

/**
 * Reports that the cluster waits for the master's host, because every running replica has restarted since it was last
 * in sync, as after a power cut of all hosts.
 */
function checkWaitingForMasterHost({ master, masterUp, snapshot }: SnapshotWithTopology): Finding | null {
  if (master === null || masterUp) return null;
  const host = snapshot.hostByNode?.get(master.node);
  if (host === undefined || !snapshot.unreachableHosts?.has(host)) return null;
  const running = snapshot.nodes.filter(({ state }) => state === "up");
  if (running.length === 0 || running.some(({ role, priority }) => role !== "replica" || priority !== 0))
    return null;
  return createFinding("MASTER_DOWN", "error", master.node, {
    message: `the cluster is waiting for host ${host}: its master ${master.node} may have writes that ${formatList(running.map(({ node }) => node))} did not receive, so no replica is eligible for promotion`,
    action: advise`start host ${host}; if it will not return, run ${vedette`up --force-master NODE --exclude-host ${host}`}, which discards the writes that NODE lacks`,
  });
}

/**
 * Reports that the master cannot start with its files and that no replica can be promoted, with what each node holds
 * and the command that continues.
 */
function checkDataChoice(view: SnapshotWithTopology): Finding | null {
  const { master, snapshot } = view;
  if (master === null || snapshot.pause !== null || !needsDataChoice(snapshot)) return null;
  if (master.state !== "waiting" && master.logErrors.exit?.cause !== "corrupt data") return null;
  if (master.cause === "restart-hold") return null;
  const excluded = [...(snapshot.unreachableHosts?.keys() ?? [])].flatMap((host) => ["--exclude-host", host]);
  const newest = suggestNewestNode(snapshot);
  const force =
    newest === null
      ? vedette`up --force-master NODE ${excluded}`
      : vedette`up --force-master ${newest} ${excluded}`;
  const absent = snapshot.nodes.find(
    ({ node, state, logErrors }) =>
      node !== master.node && state !== "up" && logErrors.exit?.cause !== "corrupt data",
  );
  const start =
    absent?.state === "loading" ? vedette`status --watch` : absent && getNodeRecoveryHint(view, absent);
  return createFinding("MASTER_DOWN", "error", master.node, {
    message: `the master ${master.node} ${describeDownState(master)}; no replica is eligible for promotion: ${describeNodeData(snapshot)}`,
    action:
      absent === undefined || start === undefined
        ? force
        : advise`${start}, because ${absent.node} may have the newest data; if it will not return, run ${force}`,
  });
}

/**
 * Reports a master that is down and whether a failover will follow. A master that rejects the password, has
 * reached `maxclients` or is loading has its own finding.
 */
function checkMasterDown(view: SnapshotWithTopology): Finding | null {
  const { master, masterUp, isFailingOver, topology, snapshot } = view;
  if (master === null || masterUp || master.authError || isAtMaxClients(master)) return null;
  const downAfterText = prettyMs(topology.sentinel.downAfterMs);
  const { pause } = snapshot;
  const others = snapshot.nodes.filter(({ node, state }) => node !== master.node && state === "up");
  const blocker = findFailoverBlocker(topology, snapshot, master.node);
  // A Sentinel starts a failover even with no replica to promote, and sentinelFailoverSelectSlave then aborts
  // it.
  const isInProgress = isFailingOver && others.length > 0;
  const willFailOver = pause === null && blocker === null;
  const forecast = isInProgress
    ? "a failover is in progress"
    : willFailOver
      ? `the Sentinels will promote a replica after the master has been unreachable for ${downAfterText}`
      : pause === null
        ? `no failover is possible: ${blocker}`
        : `no replica will be promoted: ${describeFailoverPause(pause, snapshot.observedAt)}`;
  return createFinding("MASTER_DOWN", "error", master.node, {
    message: `the master ${master.node} ${describeDownState(master)}; ${forecast}`,
    action:
      willFailOver || isInProgress
        ? vedette`status --watch`
        : (getNodeExitHint(view, master) ??
          advise`${getNodeRecoveryHint(view, master)}${pause === null ? "" : advise`, or ${vedette`resume`}`}`),
  });
}

/**
 * Returns the command that brings a node back. `start` does nothing for a node that hangs or waits in
 * safe start, because its process is already running.
 */
function getNodeRecoveryHint(view: SnapshotWithTopology, status: RedisStatus): Advice {
  const { node, state, cause } = status;
  if (cause === "starting") return vedette`status --watch`;
  if (state === "waiting") return getSafeStartWaitHint(view, status);
  if (state === "unreachable") return getUnresponsiveHint(view, status);
  return getHostRecoveryHint(view, status) ?? vedette`start ${node}`;
}

function describeDownState({ state, reason }: RedisStatus): string {
  const stateText =
    state === "waiting"
      ? "is waiting to start"
      : state === "unreachable"
        ? "is not responding"
        : "is not running";
  return reason === null ? stateText : `${stateText} (${reason})`;
}

/**
 * Reports that the node that the Sentinels return to clients is a replica and rejects writes. This happens
 * when older configuration files are restored after a failover.
 */
function checkMasterRole({ master, topology, isFailingOver }: SnapshotWithTopology): Finding | null {
  if (master === null || master.role !== "replica" || isFailingOver) return null;
  const sourceName =
    master.replicaOf === null ? "another node" : formatNodeOrAddress(topology, master.replicaOf);
  return createFinding("MASTER_IS_REPLICA", "error", master.node, {
    message: `the Sentinels report ${master.node} as master, but it is a replica of ${sourceName}`,
    action: vedette`restart ${master.node}`,
  });
}

/**
 * Reports writable masters other than the one that the Sentinels report. Fenced masters accept no writes and
 * have their own finding.
 */
function checkStaleMasters(view: SnapshotWithTopology): Finding[] {
  const { snapshot, master, isFailingOver } = view;
  const writable = snapshot.nodes.filter((node) => node.role === "master" && !node.fenced);
  const stale = writable.filter((node) => node.node !== master?.node);
  if (writable.length > 1) {
    const others = master !== null && stale.length < writable.length ? stale : writable;
    return others.map((node) => createTwoMastersFinding(view, node, writable));
  }
  if (isFailingOver || snapshot.master === null) return [];
  return stale.map((node) => createStaleMasterFinding(view, node));
}

function createTwoMastersFinding(
  { master }: SnapshotWithTopology,
  node: RedisStatus,
  writable: RedisStatus[],
): Finding {
  const names = formatList(writable.map((other) => other.node));
  const consequence =
    master === null || master.node === node.node
      ? "the writes to all but one of them will be lost"
      : `the Sentinels report ${master.node} as master, so ${node.node} will be demoted and lose the writes that it accepts now`;
  return createFinding("TWO_MASTERS", "error", node.node, {
    message: `${names} each accept writes as master (split brain): ${consequence}`,
    action: master === null || master.node === node.node ? vedette`sentinel-status` : adviseDemotion(node),
  });
}

/**
 * `vedette lost-writes` cannot recover the writes of a node without AOF, or of one that no failover replaced, so a backup
 * comes first. The second backup keeps `restore latest` from selecting the stale data.
 */
function adviseDemotion({ node }: RedisStatus): Advice {
  return advise`${vedette`backup --from ${node}`} to save its writes, then ${vedette`restart ${node}`}, then ${vedette`backup`}`;
}

function createStaleMasterFinding({ snapshot, topology }: SnapshotWithTopology, node: RedisStatus): Finding {
  const reportedMaster =
    snapshot.master === null ? "no master" : formatNodeOrAddress(topology, snapshot.master);
  return createFinding("STALE_MASTER", "error", node.node, {
    message: `${node.node} accepts writes as master, but the Sentinels report ${reportedMaster}; writes to ${node.node} will be lost`,
    action: adviseDemotion(node),
  });
}

function checkFencedMasters({ snapshot, master }: SnapshotWithTopology): Finding[] {
  return snapshot.nodes
    .filter((node) => node.fenced)
    .map((node) =>
      createFinding(
        "MASTER_FENCED",
        node.node === master?.node ? "error" : "warning",
        node.node,
        describeFence(node),
      ),
    );
}

function describeFence({ node, hasTruncatedAof }: RedisStatus): { message: string; action: Advice } {
  if (hasTruncatedAof === true)
    return {
      message: `${node} is fenced and does not accept writes until an AOF rewrite starts: its AOF ended with an incomplete command, so its next start could discard new writes`,
      action: advise`run ${vedette`logs ${node}`} to see why BGREWRITEAOF fails, and fix the cause, such as a full disk; if that command is disabled, run ${vedette`connect ${node} -- CONFIG SET appendonly no`}, then ${vedette`connect ${node} -- CONFIG SET appendonly yes`}`,
    };
  return {
    message: `${node} is fenced and does not accept writes until the Sentinels confirm it as master`,
    action: advise`${vedette`status --watch`}; if this persists, run ${vedette`logs ${node}`}`,
  };
}

/**
 * Reports a master that replies `NOREPLICAS` to every write because `min-replicas-to-write` is not met. A
 * connected replica that hangs does not count toward the minimum.
 */
function checkMinReplicas(view: SnapshotWithTopology): Finding | null {
  const { master, snapshot } = view;
  if (master === null || master.minReplicas === null || master.fenced) return null;
  const { toWrite, good } = master.minReplicas;
  if (good >= toWrite) return null;
  const hung = snapshot.nodes.find(
    ({ node, state, isUnitStopped }) =>
      node !== master.node && (state === "unreachable" || isUnitStopped === true),
  );
  // The value was raised manually above the configured one, which `vedette up` would not correct.
  const isManuallyRaised = toWrite > (findRedisNodeConfig(view, master.node)?.minReplicas.toWrite ?? toWrite);
  return createFinding("TOO_FEW_REPLICAS", "error", master.node, {
    message: `${master.node} does not accept writes: min-replicas-to-write requires ${toWrite} healthy replicas, but it has ${good}`,
    action:
      hung === undefined
        ? isManuallyRaised
          ? vedette`doctor --fix`
          : START_PROCESSES
        : getUnresponsiveHint(view, hung),
  });
}

function checkFailoverInProgress({
  isFailingOver,
  reachableSentinels,
}: SnapshotWithTopology): Finding | null {
  if (!isFailingOver) return null;
  const leaders = reachableSentinels
    .filter(({ flags }) => flags.includes("failover_in_progress"))
    .map(({ node }) => node);
  return createFinding("FAILOVER_IN_PROGRESS", "warning", null, {
    message: `a failover is in progress, led by ${formatList(leaders)}`,
    action: vedette`status --watch`,
  });
}
