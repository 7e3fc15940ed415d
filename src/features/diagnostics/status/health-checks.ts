import type { WriteAvailability } from "../../../cluster/availability.ts";
import prettyBytes from "pretty-bytes";
import type { Topology } from "../../../config/topology.ts";
import { STATUS_FINDINGS, isHealthy, type HealthCheckGroup, type Finding } from "../../../cluster/finding.ts";
import { isExternalMaster } from "../../../cluster/external-master.ts";
import { describeFailoverPause } from "../../../cluster/failover-pause.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../../../cluster/snapshot.ts";
import {
  formatList,
  formatNodeOrAddress,
  createSnapshotWithTopology,
  type SnapshotWithTopology,
} from "../../../cluster/cluster-view.ts";
import { formatBytes } from "../../../base/units.ts";

/** One line in the output of `vedette health`. */
export interface HealthCheck {
  /** The stable name of the check, such as `master`, `redis-slave-1` or `quorum`. */
  check: string;
  ok: boolean;
  detail: string;
}

/**
 * Converts findings into the pass/fail checks that `vedette health` prints.
 *
 * At least one check fails if and only if there is a warning or an error. In that case, a component that is
 * unhealthy only as a consequence of another finding fails too, so `ok` always means observed to be healthy.
 */
export function buildHealthChecks(
  topology: Topology,
  snapshot: Snapshot,
  findings: readonly Finding[],
): HealthCheck[] {
  const problems = findings.filter((finding) => finding.severity !== "info");
  const getGroup = ({ code, node }: Finding) =>
    STATUS_FINDINGS[code].group === "node" && node === null ? "cluster" : STATUS_FINDINGS[code].group;
  const clusterWide = problems.filter((finding) => getGroup(finding) === "cluster");
  if (clusterWide.length > 0) return [createFailedCheck("cluster", clusterWide)];
  const view = createSnapshotWithTopology(topology, snapshot);
  const components = summarizeComponents(view);
  // Optional components have a line only when they are configured, but can have a finding regardless.
  const unlisted = [...new Set(problems.map(getGroup))].filter((group) =>
    components.every(({ kind }) => kind !== group),
  );
  const extra = unlisted.map((kind): ComponentHealth => ({ kind, summary: "", isOk: false }));
  return [...components, ...extra].map(({ kind, check = kind, summary, isOk }) => {
    const related = problems.filter(
      (finding) => getGroup(finding) === kind && (kind !== "node" || finding.node === check),
    );
    if (related.length > 0) return createFailedCheck(check, related);
    return { check, ok: isOk || isHealthy(findings), detail: summary };
  });
}

function createFailedCheck(check: string, findings: Finding[]): HealthCheck {
  return {
    check,
    ok: false,
    detail: findings.map((finding) => `${finding.code}: ${finding.message}`).join("; "),
  };
}

interface ComponentHealth {
  kind: HealthCheckGroup;
  /** The name of the check if it differs from `kind`. Node checks use the node ID. */
  check?: string;
  /** The observed state, shown when the component has no finding. */
  summary: string;
  isOk: boolean;
}

function summarizeComponents(view: SnapshotWithTopology): ComponentHealth[] {
  const { snapshot } = view;
  return [
    summarizeMaster(view),
    ...snapshot.nodes.map(summarizeNode),
    ...snapshot.sentinels.map(summarizeSentinel),
    summarizeAgreement(view),
    summarizeQuorum(view),
    summarizePersistence(view),
    summarizeMemory(view),
    summarizeVersions(view),
    summarizeSupervisor(view),
    ...summarizeProxy(view),
    ...summarizeMonitoring(view),
    ...summarizeBackups(view),
    ...summarizePause(view),
  ];
}

function summarizeMaster({ topology, snapshot, master }: SnapshotWithTopology): ComponentHealth {
  const summary =
    snapshot.master === null
      ? "unknown"
      : `${formatNodeOrAddress(topology, snapshot.master)} at ${snapshot.master.host}:${snapshot.master.port}, epoch ${snapshot.epoch ?? "unknown"}`;
  const isAdopted = snapshot.master !== null && isExternalMaster(snapshot, snapshot.master);
  const isOk = isAdopted || (master?.state === "up" && master.role === "master");
  return { kind: "master", summary, isOk };
}

function summarizeNode(node: RedisStatus): ComponentHealth {
  const common = { check: node.node, kind: "node" } as const;
  if (node.state !== "up") return { ...common, summary: node.reason ?? node.state, isOk: false };
  if (node.role !== "replica")
    return { ...common, summary: `responding as ${node.role ?? "neither master nor replica"}`, isOk: true };
  const lag = [
    node.lagBytes === null ? null : `${prettyBytes(node.lagBytes)} behind`,
    node.lagSeconds === null ? null : `last contact with its master ${node.lagSeconds} s ago`,
  ].filter((part) => part !== null);
  const summary = [`replica, link ${node.link ?? "unknown"}`, ...lag].join(", ");
  return { ...common, summary, isOk: node.link === "up" };
}

function summarizeSentinel(sentinel: SentinelStatus): ComponentHealth {
  const summary = sentinel.up ? "responding" : (sentinel.reason ?? "down");
  return { check: sentinel.node, kind: "node", summary, isOk: sentinel.up };
}

function summarizeAgreement({
  topology,
  snapshot,
  reachableSentinels,
}: SnapshotWithTopology): ComponentHealth {
  const reportedMasters = [
    ...new Set(
      reachableSentinels.map(({ master }) =>
        master === null ? "no node" : formatNodeOrAddress(topology, master),
      ),
    ),
  ];
  const count = `${reachableSentinels.length} of ${snapshot.sentinels.length}`;
  const [only] = reportedMasters;
  const agree = reportedMasters.length === 1 && only !== "no node";
  const summary = agree
    ? `${count} report ${only} as master`
    : `${count} are responding and report ${formatList(reportedMasters) || "no node"} as master`;
  return { kind: "sentinels", summary, isOk: agree && snapshot.master !== null };
}

function summarizeQuorum({ snapshot: { quorum } }: SnapshotWithTopology): ComponentHealth {
  const summary = `${quorum.reachable} Sentinels reachable, ${quorum.needed} needed`;
  return { kind: "quorum", summary, isOk: quorum.ok };
}

function summarizePersistence({ snapshot }: SnapshotWithTopology): ComponentHealth {
  const reporting = snapshot.nodes.filter((node) => node.persistence !== null);
  const summary = `no failed save or AOF write on ${reporting.length} of ${snapshot.nodes.length} nodes`;
  return { kind: "persistence", summary, isOk: reporting.length > 0 };
}

function summarizeMemory({ master }: SnapshotWithTopology): ComponentHealth {
  if (master === null || master.memoryBytes === null)
    return { kind: "memory", summary: "unknown", isOk: false };
  const limit = master.maxMemoryBytes ? ` of ${formatBytes(master.maxMemoryBytes)}` : ", no limit";
  return {
    kind: "memory",
    summary: `the master uses ${formatBytes(master.memoryBytes)}${limit}`,
    isOk: true,
  };
}

function summarizeVersions({ snapshot }: SnapshotWithTopology): ComponentHealth {
  const versions = [...new Set(snapshot.nodes.flatMap(({ version }) => version ?? []))];
  const summary = versions.length > 0 ? `reachable nodes run ${formatList(versions)}` : "unknown";
  return { kind: "versions", summary, isOk: versions.length > 0 };
}

function summarizeSupervisor({ snapshot }: SnapshotWithTopology): ComponentHealth {
  const { running, pid } = snapshot.supervisor;
  return { kind: "supervisor", summary: `running${pid === null ? "" : ` (PID ${pid})`}`, isOk: running };
}

function summarizeProxy({ snapshot: { auxServices } }: SnapshotWithTopology): ComponentHealth[] {
  const proxies = auxServices.filter(({ kind }) => kind === "proxy");
  return proxies.map(({ url, state }) => ({
    kind: "proxy",
    summary: `running at ${url}`,
    isOk: state === "running",
  }));
}

/** Summarizes the monitoring services. Returns no line if none is configured. */
function summarizeMonitoring({ snapshot }: SnapshotWithTopology): ComponentHealth[] {
  const services = snapshot.auxServices.filter(({ kind }) => kind !== "proxy");
  if (services.length === 0) return [];
  const installed = services.filter(({ unavailableReason }) => unavailableReason === null);
  const running = installed.filter(({ state }) => state === "running").length;
  const summary = `${running} of ${services.length} services running`;
  return [{ kind: "monitoring", summary, isOk: running === installed.length }];
}

function summarizeBackups({
  topology,
  snapshot: { backup, archive, keyBaseline },
}: SnapshotWithTopology): ComponentHealth[] {
  const { schedule, drill, pointInTime } = topology.backup;
  const backupId = keyBaseline?.id ?? null;
  if (schedule === null && drill === null && !pointInTime)
    return backupId === null ? [] : [{ kind: "backups", summary: backupId, isOk: true }];
  const formatTime = (at: number) => new Date(at).toISOString();
  const lastBackupText = backup?.attempts
    ? `last scheduled backup: ${formatTime(backup.at)}`
    : "no scheduled backup has been due yet";
  const archiveText = archive?.restorableUntil
    ? `point-in-time recovery is possible up to ${formatTime(archive.restorableUntil)}`
    : "AOF archiving has not started yet";
  const summary = [
    ...(schedule === null ? [] : [lastBackupText]),
    ...(pointInTime ? [archiveText] : []),
  ].join(", ");
  return [{ kind: "backups", summary, isOk: true }];
}

/**
 * Summarizes an active failover pause, or returns no line. The check passes because the user requested the
 * pause.
 */
function summarizePause({
  snapshot: { pause: activePause, observedAt },
}: SnapshotWithTopology): ComponentHealth[] {
  if (activePause === null) return [];
  return [{ kind: "failover", summary: describeFailoverPause(activePause, observedAt), isOk: true }];
}

/**
 * Evaluates the health checks that matter to clients: writes are accepted, the Sentinels have a quorum, and a
 * replica is available for promotion.
 */
export function evaluateClientFacingChecks(snapshot: Snapshot, writes: WriteAvailability): HealthCheck[] {
  const { quorum, nodes, sentinels } = snapshot;
  const replicas = nodes.filter(({ node }) => node !== snapshot.master?.node);
  const inSync = replicas.filter(({ link, role }) => role === "replica" && link === "up");
  return [
    { check: "writes", ok: writes.ok !== false, detail: writes.reason ?? "the master accepts writes" },
    {
      check: "quorum",
      ok: quorum.ok,
      detail: `${quorum.reachable} of ${sentinels.length} Sentinels reachable, ${quorum.needed} needed`,
    },
    {
      check: "replicas",
      ok: nodes.length === 1 || inSync.length > 0,
      detail: `${inSync.length} of ${replicas.length} in sync`,
    },
  ];
}
