import prettyMs from "pretty-ms";
import { advise, START_PROCESSES, vedette } from "../../base/remedy.ts";
import { formatHostSuffix, type NodeId } from "../../config/topology.ts";
import { createFinding, type Finding } from "../finding.ts";
import type {
  AuxServiceStatus,
  CrashLoop,
  NodeProcess,
  Snapshot,
  Progress,
  RedisStatus,
  SentinelStatus,
} from "../snapshot.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";
import { getPasswordMismatchHint } from "./access-checks.ts";
import { formatProgressPercent } from "../status/node-progress.ts";
import { isAtMaxClients } from "../advice/failure-cause.ts";
import { canBeRunning, getNodeSupervisor } from "../status/host-status.ts";
import {
  formatReasonSuffix,
  getHostRecoveryHint,
  getNodeExitHint,
  getSafeStartWaitHint,
  getUnresponsiveHint,
} from "./remediation-hints.ts";
import { createMaxClientsFinding } from "./application-load-checks.ts";
import type { FindingCode } from "../finding-codes/finding-table.ts";

/**
 * Returns the finding that explains why a data node is not up, or null if it is up. A master that is down or
 * unreachable is left to `MASTER_DOWN`.
 */
export function checkNodeAvailability(view: SnapshotWithTopology, node: RedisStatus): Finding | null {
  const isMaster = view.master?.node === node.node;
  if (node.authError) return createAuthFailureFinding(view, node);
  if (isAtMaxClients(node)) return createMaxClientsFinding(view, node.node);
  if (node.state === "loading") return createLoadingFinding(node, isMaster);
  if (node.state === "up") return null;
  if (node.isInBackoff) return createCrashLoopFinding(view, node);
  if (isMaster) return null;
  if (node.state === "waiting") return createWaitingFinding(view, node);
  if (node.state === "unreachable") return createUnreachableFinding(view, node);
  return createNotRunningFinding(view, node, "NODE_DOWN", "it was stopped manually or never started");
}

/** Returns the finding that explains why a Sentinel does not reply. */
export function createSentinelDownFinding(view: SnapshotWithTopology, sentinel: SentinelStatus): Finding {
  if (sentinel.authError) return createAuthFailureFinding(view, sentinel);
  if (isAtMaxClients(sentinel)) return createMaxClientsFinding(view, sentinel.node);
  if (sentinel.isInBackoff) return createCrashLoopFinding(view, sentinel);
  if (canBeRunning(sentinel)) return createSentinelHungFinding(view, sentinel);
  return createNotRunningFinding(view, sentinel, "SENTINEL_DOWN", "it was stopped manually");
}

function createAuthFailureFinding(
  view: SnapshotWithTopology,
  { node, reason }: RedisStatus | SentinelStatus,
): Finding {
  return createFinding("NODE_AUTH", "error", node, {
    message: `${node} rejects the configured password${formatReasonSuffix(reason)}`,
    action: getPasswordMismatchHint(view, node),
  });
}

function createLoadingFinding({ node, progress }: RedisStatus, isMaster: boolean): Finding {
  return createFinding("NODE_LOADING", isMaster ? "error" : "warning", node, {
    message: `${node} is loading its data set${formatProgressSuffix(progress)} and cannot serve requests yet`,
    action: vedette`status --watch`,
  });
}

function formatProgressSuffix(progress: Progress | null): string {
  return progress === null || progress.total === null ? "" : ` (${formatProgressPercent(progress)})`;
}

function createCrashLoopFinding(view: SnapshotWithTopology, status: RedisStatus | SentinelStatus): Finding {
  const { node } = status;
  return createFinding("NODE_CRASH_LOOP", "error", node, {
    message: describeCrashLoop(status, view.snapshot),
    action: getNodeExitHint(view, status) ?? advise`${vedette`logs ${node}`}, then ${vedette`start ${node}`}`,
  });
}

function createWaitingFinding(view: SnapshotWithTopology, status: RedisStatus): Finding {
  const { node, reason } = status;
  return createFinding("NODE_WAITING", "warning", node, {
    message: `${node} is waiting until it can start safely${formatReasonSuffix(reason)}`,
    action: getSafeStartWaitHint(view, status),
  });
}

function createUnreachableFinding(view: SnapshotWithTopology, status: RedisStatus): Finding {
  const { node, reason, cause, isInScript } = status;
  const message = `${formatProcessLabel(view, status)} is not responding${formatReasonSuffix(reason)}`;
  if (cause === "starting")
    return createFinding("NODE_UNREACHABLE", "warning", node, { message, action: vedette`status --watch` });
  return createFinding("NODE_UNREACHABLE", "error", node, {
    message,
    action:
      isInScript === true
        ? advise`${vedette`restart ${node}`}; this kills the script, or the server process if the script has already written data`
        : (getHostRecoveryHint(view, status) ??
          getNodeExitHint(view, status) ??
          getUnresponsiveHint(
            view,
            status,
            advise`${vedette`logs ${node}`}, then ${vedette`restart ${node}`}`,
          )),
  });
}

function formatProcessLabel(
  { topology }: SnapshotWithTopology,
  { node, pid }: RedisStatus | SentinelStatus,
): string {
  return pid === null ? node : `${node} (process ${pid}${formatHostSuffix(topology, node)})`;
}

function createSentinelHungFinding(view: SnapshotWithTopology, status: SentinelStatus): Finding {
  const { node, reason, cause } = status;
  return createFinding("SENTINEL_DOWN", "warning", node, {
    message: `${formatProcessLabel(view, status)} is not responding${formatReasonSuffix(reason)}`,
    action:
      cause === "starting"
        ? vedette`status --watch`
        : getUnresponsiveHint(
            view,
            status,
            advise`${vedette`logs ${node}`}, then ${vedette`restart ${node}`}`,
          ),
  });
}

/**
 * Creates the finding for a data node or Sentinel that has no process.
 *
 * @param stoppedReason the reason to show if the node is not supposed to be running
 */
function createNotRunningFinding(
  view: SnapshotWithTopology,
  status: RedisStatus | SentinelStatus,
  code: FindingCode,
  stoppedReason: string,
): Finding {
  const { node, reason, shouldRun } = status;
  const reasonSuffix = formatReasonSuffix(
    shouldRun || status.isUnitStopped === true ? reason : stoppedReason,
  );
  const restart = shouldRun ? describeAutomaticRestart(view, node) : null;
  return createFinding(code, "warning", node, {
    message: `${node} is not running${reasonSuffix}${restart === null ? "" : `; ${restart}`}`,
    action:
      getHostRecoveryHint(view, status) ??
      getNodeExitHint(view, status) ??
      (restart !== null ? vedette`logs ${node}` : shouldRun ? START_PROCESSES : vedette`start ${node}`),
  });
}

/** Says what restarts a node that has exited, or returns null if nothing does at present. */
function describeAutomaticRestart({ topology, snapshot }: SnapshotWithTopology, node: NodeId): string | null {
  switch (topology.runtime) {
    case "kubernetes":
      return "its pod starts it automatically";
    case "local":
    case "docker":
    case "hosts":
      return getNodeSupervisor(snapshot, node).running && snapshot.pause === null
        ? "the supervisor will restart it"
        : null;
  }
}

type ProcessSummary = Pick<NodeProcess, "node" | "pid" | "reason" | "crashLoop">;
type CodeAndSeverity = Pick<Finding, "code" | "severity">;

/**
 * Reports nodes and auxiliary services that are running again after a crash loop. They may exit again, so the
 * finding stays active until they have been up for a full restart window.
 */
export function checkRecentCrashLoops({
  topology,
  snapshot: { nodes, sentinels, auxServices },
}: SnapshotWithTopology): Finding[] {
  const checkProcess = (
    { node, pid, crashLoop }: ProcessSummary,
    { code, severity }: CodeAndSeverity,
  ): Finding[] => {
    if (pid === null || !crashLoop) return [];
    const message = `${node} is running again after a crash loop (${crashLoop.reason}); this finding clears after ${prettyMs(topology.supervisor.windowMs)} of uptime`;
    return [createFinding(code, severity, node, { message, action: vedette`status --watch` })];
  };
  return [
    ...[...nodes, ...sentinels].flatMap((status) =>
      checkProcess(status, { code: "NODE_CRASH_LOOP", severity: "error" }),
    ),
    ...auxServices.flatMap((status) => checkProcess(status, classifyAuxServiceOutage(status))),
  ];
}

/**
 * Returns the finding code and severity for an auxiliary service that is down. Only the proxy is an error,
 * because its clients lose access.
 */
export function classifyAuxServiceOutage({ kind }: AuxServiceStatus): CodeAndSeverity {
  return kind === "proxy"
    ? { code: "PROXY_DOWN", severity: "error" }
    : { code: "AUX_SERVICE_DOWN", severity: "warning" };
}

/** Describes a process that is down in a crash loop: why it exits and when it will be restarted. */
export function describeCrashLoop({ node, reason, crashLoop }: ProcessSummary, snapshot: Snapshot): string {
  const cause = crashLoop?.reason ?? reason;
  return `${node} is in a crash loop${cause === null ? "" : `: ${cause}`}; ${describeNextRetry(node, crashLoop ?? null, snapshot)}`;
}

function describeNextRetry(node: NodeId, crashLoop: CrashLoop | null, snapshot: Snapshot): string {
  const { pause, observedAt } = snapshot;
  if (!getNodeSupervisor(snapshot, node).running)
    return "it will not be restarted, because the supervisor is not running";
  if (pause !== null) return "the supervisor will restart it after the pause";
  const remainingMs = (crashLoop?.nextRetryAt ?? observedAt) - observedAt;
  return remainingMs < 1_000
    ? "the supervisor is restarting it now"
    : `the supervisor will restart it in ${prettyMs(Math.round(remainingMs / 1_000) * 1_000)}`;
}
