import prettyBytes from "pretty-bytes";
import { isQuorumUnknown } from "../../../cluster/resources/client-limits.ts";
import { listEndpointProblems } from "../../../cluster/availability/endpoint-availability.ts";
import {
  findServingMaster,
  type Availability,
  type AvailabilityAnswer,
  type WriteAvailability,
} from "../../../cluster/availability/availability.ts";
import type { Topology } from "../../../config/topology.ts";
import type { HealthCheckGroup } from "../../../cluster/finding-codes/finding-definition.ts";
import { FINDINGS } from "../../../cluster/finding-codes/finding-table.ts";
import { isHealthy, type Finding } from "../../../cluster/finding.ts";
import { isExternalMaster } from "../../../cluster/status/external-master.ts";
import { formatHostNames } from "../../../cluster/status/host-status.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../../../cluster/snapshot.ts";
import {
  formatList,
  formatNodeOrAddress,
  createSnapshotWithTopology,
  type SnapshotWithTopology,
} from "../../../cluster/cluster-view.ts";
import { isParked, summarizeStandby } from "../../../cluster/standby/standby-summary.ts";
import { getExpectations } from "../../../cluster/expectations.ts";
import { formatBytes } from "../../../base/units.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";

/** One line in the output of `vedette health`. */
export interface HealthCheck {
  /** The stable name of the check, such as `master`, `redis-slave-1` or `quorum`. */
  check: string;
  ok: boolean;
  detail: string;
}

/**
 * Converts the availability answers and the findings into the pass/fail checks that `vedette health` prints.
 *
 * At least one check fails if and only if there is a warning or an error, writes, an endpoint or discovery fail, or an
 * answer is unknown. With a warning or an error, a component that is unhealthy only as a consequence of
 * another finding fails too. On a standby, its summary replaces the availability answers.
 */
export function buildHealthChecks(
  topology: Topology,
  snapshot: Snapshot,
  findings: readonly Finding[],
  { writes, discovery, failover }: Availability,
): HealthCheck[] {
  const problems = findings.filter((finding) => finding.severity !== "info");
  const getGroup = ({ code, node }: Finding) =>
    FINDINGS[code].group === "node" && node === null ? "cluster" : FINDINGS[code].group;
  const listProblems = (group: HealthCheckGroup) => problems.filter((each) => getGroup(each) === group);
  const failoverCheck = toAnswerCheck("failover", failover, "the Sentinels can promote a replica");
  // Without a warning, the user has chosen to have no failover, for example with a pause or with no replicas.
  const isFailoverOff = failover.ok === false && (snapshot.pause !== null || isHealthy(findings));
  const { standby, observedAt } = snapshot;
  const answers = standby
    ? [
        {
          check: "standby",
          ok: listProblems("cluster").length === 0,
          detail: summarizeStandby(standby, observedAt),
        },
      ]
    : [
        buildWritesCheck(writes),
        ...listEndpointProblems(writes.endpoints).map((detail) => ({ check: "endpoint", ok: false, detail })),
        toAnswerCheck("discovery", discovery, "clients can find the master through the Sentinels"),
        listProblems("failover").length > 0
          ? createFailedCheck("failover", listProblems("failover"))
          : { ...failoverCheck, ok: failoverCheck.ok || isFailoverOff },
      ];
  if (listProblems("cluster").length > 0)
    return [...answers, createFailedCheck("cluster", listProblems("cluster"))];
  const components = summarizeComponents(createSnapshotWithTopology(topology, snapshot), problems);
  // Optional components have a line only when they are configured, but can have a finding regardless.
  const unlisted = [...new Set(problems.map(getGroup))].filter(
    (group) => group !== "failover" && components.every(({ kind }) => kind !== group),
  );
  const extra = unlisted.map((kind): ComponentHealth => ({ kind, summary: "", isOk: false }));
  const componentChecks = [...components, ...extra].map(({ kind, check = kind, summary, isOk }) => {
    const related = listProblems(kind).filter(({ node }) => kind !== "node" || node === check);
    if (related.length > 0) return createFailedCheck(check, related);
    return { check, ok: isOk || isHealthy(findings), detail: summary };
  });
  return [...answers, ...componentChecks];
}

/**
 * Returns the only check of `vedette health --serving` and `/readiness`. It ignores the Sentinels and the
 * replicas, so that a load balancer never removes a cluster that accepts writes.
 */
export function buildWritesCheck(writes: WriteAvailability): HealthCheck {
  return toAnswerCheck("writes", writes, `the master ${writes.node} accepts writes`);
}

function toAnswerCheck(check: string, { ok, reason }: AvailabilityAnswer, success: string): HealthCheck {
  return {
    check,
    ok: ok === true,
    detail: ok === true ? success : `${ok === null ? "unknown" : "unavailable"}: ${reason}`,
  };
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

/** Summarizes the expected components, and any Sentinel that has a problem. */
function summarizeComponents(view: SnapshotWithTopology, problems: readonly Finding[]): ComponentHealth[] {
  const { snapshot } = view;
  const expected = getExpectations(snapshot);
  const isListed = ({ node }: SentinelStatus) => expected.sentinels || problems.some((p) => p.node === node);
  const master = snapshot.nodes.find(({ node }) => node === findServingMaster(snapshot)) ?? null;
  return [
    ...summarizeHosts(view),
    ...(expected.master ? [summarizeMaster(view, master)] : []),
    ...snapshot.nodes.map(summarizeNode),
    ...snapshot.sentinels.filter(isListed).map(summarizeSentinel),
    ...(expected.sentinels ? [summarizeAgreement(view), summarizeQuorum(view)] : []),
    summarizePersistence(view),
    ...(expected.master ? [summarizeMemory(master)] : []),
    summarizeVersions(view),
    summarizeSupervisor(view),
    ...summarizeProxy(view),
    ...summarizeMonitoring(view),
    ...(expected.backups ? summarizeBackups(view) : []),
  ];
}

function summarizeHosts({ topology: { hosts, runtime } }: SnapshotWithTopology): ComponentHealth[] {
  const summary = `${formatHostNames(hosts.map(({ name }) => name))} responding`;
  return RUNTIME_TRAITS[runtime].hasHostAgents ? [{ kind: "hosts", summary, isOk: true }] : [];
}

function summarizeMaster(
  { topology, snapshot }: SnapshotWithTopology,
  master: RedisStatus | null,
): ComponentHealth {
  const address = snapshot.master ?? master;
  const summary =
    address === null
      ? "unknown"
      : `${formatNodeOrAddress(topology, address)} at ${address.host}:${address.port}, epoch ${snapshot.epoch ?? "unknown"}`;
  const isAdopted = snapshot.master !== null && isExternalMaster(snapshot, snapshot.master);
  const isOk = isAdopted || (master?.state === "up" && master.role === "master");
  return { kind: "master", summary, isOk };
}

function summarizeNode(node: RedisStatus): ComponentHealth {
  const common = { check: node.node, kind: "node" } as const;
  if (node.state !== "up") return { ...common, summary: node.reason ?? node.state, isOk: false };
  if (node.role !== "replica")
    return { ...common, summary: `responding as ${node.role ?? "neither master nor replica"}`, isOk: true };
  if (isParked(node)) return { ...common, summary: "replica, parked with its data", isOk: true };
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
  const agree = reportedMasters.length === 1 && reachableSentinels.every(({ master }) => master !== null);
  const summary = agree
    ? `${count} report ${only} as master`
    : `${count} are responding and report ${formatList(reportedMasters) || "no node"} as master`;
  return { kind: "sentinels", summary, isOk: agree && snapshot.master !== null };
}

function summarizeQuorum({ snapshot }: SnapshotWithTopology): ComponentHealth {
  const { quorum } = snapshot;
  const counts = `${quorum.reachable} Sentinels reachable, ${quorum.needed} needed`;
  const summary = isQuorumUnknown(snapshot) ? `unknown: ${counts}, and others are at maxclients` : counts;
  return { kind: "quorum", summary, isOk: quorum.ok };
}

function summarizePersistence({ snapshot }: SnapshotWithTopology): ComponentHealth {
  const reporting = snapshot.nodes.filter((node) => node.persistence !== null);
  const summary = `no failed save or AOF write on ${reporting.length} of ${snapshot.nodes.length} nodes`;
  return { kind: "persistence", summary, isOk: reporting.length > 0 };
}

function summarizeMemory(master: RedisStatus | null): ComponentHealth {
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
  const { running, pid, perHost } = snapshot.supervisor;
  if (perHost !== undefined) {
    const names = perHost.flatMap(({ hostName }) => hostName ?? []);
    const summary = names.length === 0 ? "unknown" : `running on ${formatHostNames(names)}`;
    return { kind: "supervisor", summary, isOk: running };
  }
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

/** Summarizes the monitoring services. Returns no line if monitoring is off. */
function summarizeMonitoring({ snapshot }: SnapshotWithTopology): ComponentHealth[] {
  const services = snapshot.auxServices.filter(({ kind }) => kind !== "proxy" && kind !== "console");
  if (services.length === 0) return [];
  const installed = services.filter(({ unavailableReason }) => unavailableReason === null);
  const running = installed.filter(({ state }) => state === "running").length;
  const missing = services.length - installed.length;
  const summary = `${running} of ${installed.length} services running${missing === 0 ? "" : `, ${missing} not installed`}`;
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
    ? `last scheduled backup: ${formatTime(backup.at)}${backup.error === null ? "" : `, which failed: ${backup.error}`}`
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
