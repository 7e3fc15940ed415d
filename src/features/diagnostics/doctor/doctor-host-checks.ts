import { formatBuildName, findNodesOnOtherBuild } from "../../../cluster/server-build.ts";
import {
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
} from "./diagnosis.ts";
import { formatCoarseDuration, isRecent, countRecentLogLines } from "./relative-time.ts";
import { getMaxClients } from "../../../config/topology.ts";
import { formatBytes } from "../../../base/units.ts";
import type { NodeDiagnostics, SentinelDiagnostics } from "../../../cluster/diagnostic-data.ts";

/**
 * File descriptors that Redis reserves for itself in addition to client connections
 * (`CONFIG_MIN_RESERVED_FDS`).
 */
const RESERVED_FDS = 32;
const CLOCK_SKEW_THRESHOLD_MS = 1000;
/**
 * Free disk space required in addition to the size of the data set, for logs, snapshots and similar files
 * (bytes).
 */
const DISK_HEADROOM_BYTES = 64 * 2 ** 20;

/**
 * Checks the host's kernel settings, disks, clocks, file limits and systemd unit. Kernel settings that have
 * caused no harm yet are reported as `info`.
 */
export function diagnoseHost(ctx: DoctorContext): DoctorFinding[] {
  return [
    checkOvercommitSetting(ctx),
    checkHugePages(ctx),
    checkSomaxconn(ctx),
    checkPendingUpgrade(ctx),
    checkServiceExecutables(ctx),
    checkServiceCgroup(ctx),
    ...ctx.nodes.flatMap((node) => [
      checkFileLimit(node),
      checkClockSkew(node),
      checkDiskSpace(node),
      checkSlowFsync(ctx, node),
      checkContainerHealthCheck(node),
    ]),
    ...[...ctx.diagnostics.nodes, ...ctx.diagnostics.sentinels].map((each) => checkConfigSaved(ctx, each)),
  ].filter((each) => each !== null);
}

const FORK_FAILED_PATTERN =
  /Can't save in background: fork|Can't rewrite append only file in background: fork|Cannot allocate memory/i;

function checkOvercommitSetting({ nodes, diagnostics, now }: DoctorContext): DoctorFinding | null {
  const { overcommit: mode, availableBytes } = diagnostics.host;
  if (mode === null || mode === 1) return null;
  const largestNodeBytes = Math.max(0, ...nodes.map(({ status }) => status.memoryBytes ?? 0));
  const hasForkFailed = nodes.some(
    ({ diagnostics }) => countRecentLogLines(diagnostics.log, FORK_FAILED_PATTERN, 86_400_000, now) > 0,
  );
  const isMemoryTight = availableBytes !== null && largestNodeBytes > availableBytes;
  return createDoctorFinding("OVERCOMMIT_OFF", hasForkFailed || isMemoryTight ? "warning" : "info", null, {
    message: `vm.overcommit_memory is ${mode}: a fork for a save or a full copy is refused when less memory is free than the node uses${hasForkFailed ? "; that has happened within a day" : ""}`,
    action: "sysctl vm.overcommit_memory=1 as root, and the same line in /etc/sysctl.d/ for the next boot",
    risk: "saves and full copies fail while there is memory enough for what they really write",
    evidence: {
      "vm.overcommit_memory": mode,
      largestNodeBytes,
      availableBytes: availableBytes ?? "",
    },
  });
}

/**
 * Reports nodes that run a different server build than the installed one. A security update has no effect
 * until the servers are restarted.
 */
function checkPendingUpgrade({
  topology,
  snapshot,
  diagnostics: { installed },
}: DoctorContext): DoctorFinding | null {
  const outdated = installed === null ? [] : findNodesOnOtherBuild(topology, snapshot, installed);
  const [first] = outdated;
  if (installed === null || first === undefined) return null;
  const more = outdated.length === 1 ? "" : ` and ${outdated.length - 1} more`;
  return createDoctorFinding("UPGRADE_DUE", "info", null, {
    message: `${installed.product} ${installed.product === first.product ? formatBuildName(installed, first) : installed.version} is installed, ${first.node}${more} run${outdated.length === 1 ? "s" : ""} ${formatBuildName(first, installed)}`,
    action: "vedette upgrade",
    risk: "at its next start a node runs another server than the others; what that one repairs, such as a security hole, is open until then",
    evidence: { installed: installed.version ?? "", running: first.version ?? "", nodes: outdated.length },
  });
}

/**
 * Reports a systemd unit that references a missing executable, which would otherwise go unnoticed until the
 * next boot.
 */
function checkServiceExecutables({ diagnostics: { service } }: DoctorContext): DoctorFinding | null {
  const [missing] = service?.missing ?? [];
  if (service === null || missing === undefined) return null;
  return createDoctorFinding("SERVICE_BROKEN", "warning", null, {
    message: `${service.file} starts the cluster with ${missing}, which is not there: an upgrade may have moved it`,
    action: service.user ? "vedette service install --user" : "sudo vedette service install",
    risk: "nothing starts the cluster when this machine boots",
  });
}

/**
 * Reports processes that run outside the systemd unit. `systemctl start` does not move running processes into
 * the unit; only a restart from within the unit does.
 */
function checkServiceCgroup({ diagnostics: { service } }: DoctorContext): DoctorFinding | null {
  if (service === null) return null;
  const { unit, user, nodesOutside, supervisorPidOutside: pid } = service;
  const outside = [...nodesOutside, ...(pid === null ? [] : ["the supervisor"])];
  if (outside.length === 0) return null;
  const systemctl = user ? "systemctl --user" : "sudo systemctl";
  // The supervisor survives a rolling restart, and the nodes that it starts inherit its cgroup.
  const stopSupervisor = pid === null ? "" : `kill ${pid} && `;
  return createDoctorFinding("OUTSIDE_SERVICE", "warning", null, {
    message: `processes run outside the systemd unit ${unit}: ${outside.join(", ")}`,
    action: `${stopSupervisor}${systemctl} start ${unit} && ${systemctl} restart ${unit} (a rolling restart)`,
    risk: "at shutdown they all receive SIGTERM at once instead of stopping in order, which can cause a failover and lose writes",
  });
}

function checkHugePages({ diagnostics }: DoctorContext): DoctorFinding | null {
  if (diagnostics.host.hugePages !== "always") return null;
  return createDoctorFinding("HUGE_PAGES", "info", null, {
    message: "transparent huge pages are always on: after a fork a write of a byte copies 2 MiB",
    action: "echo madvise > /sys/kernel/mm/transparent_hugepage/enabled as root, at each boot",
    risk: "latency and memory rise during saves and full copies",
    evidence: { transparent_hugepage: "always" },
  });
}

function checkSomaxconn({ nodes, diagnostics }: DoctorContext): DoctorFinding | null {
  const { somaxconn: limit } = diagnostics.host;
  const tcpBacklog = Math.max(
    0,
    ...nodes.map(({ diagnostics }) => Number(diagnostics.settings["tcp-backlog"] ?? 0)),
  );
  if (limit === null || limit >= tcpBacklog) return null;
  return createDoctorFinding("SOMAXCONN_LOW", "info", null, {
    message: `net.core.somaxconn is ${limit}, below tcp-backlog ${tcpBacklog}: so many connections may wait to be accepted, not more`,
    action: `sysctl net.core.somaxconn=${tcpBacklog} as root, and the same line in /etc/sysctl.d/; then vedette restart of each node`,
    risk: "when all clients connect at once, as after a failover, some are refused",
    evidence: { somaxconn: limit, tcpBacklog },
  });
}

function checkFileLimit({ id, node, status, diagnostics }: DoctorNodeContext): DoctorFinding | null {
  const { fileLimit: limit } = diagnostics;
  // With too few file descriptors, Redis lowers `maxclients` at startup and only logs it
  // (adjustOpenFilesLimit).
  const maxClients = Math.max(getMaxClients(node), status.maxClients ?? 0);
  const requiredFds = maxClients + RESERVED_FDS;
  if (limit === null || limit >= requiredFds) return null;
  return createDoctorFinding("FILE_LIMIT", "warning", id, {
    message: `${id} may have ${limit} files open, and maxclients ${maxClients} needs ${requiredFds}`,
    action: `raise the limit (ulimit -n, or LimitNOFILE of the service that starts Vedette), then vedette restart ${id}`,
    risk: `no more than ${limit - RESERVED_FDS} clients get in, and no more than half as many through the proxy`,
    evidence: { limit, needed: requiredFds },
  });
}

function checkClockSkew({ id, diagnostics: { clockAheadMs } }: DoctorNodeContext): DoctorFinding | null {
  if (clockAheadMs === null || Math.abs(clockAheadMs) < CLOCK_SKEW_THRESHOLD_MS) return null;
  const direction = clockAheadMs > 0 ? "ahead of" : "behind";
  return createDoctorFinding("CLOCK_SKEW", "warning", id, {
    message: `the clock of ${id} is ${formatCoarseDuration(Math.abs(clockAheadMs))} ${direction} this machine's`,
    action: "have both machines keep time (chrony, systemd-timesyncd): timedatectl set-ntp true as root",
    risk: "keys expire at other times on a new master, and certificates and times of backups are judged wrongly",
    evidence: { clockAheadMs },
  });
}

function checkDiskSpace({ id, status, diagnostics: { disk } }: DoctorNodeContext): DoctorFinding | null {
  const needed = (status.memoryBytes ?? 0) + DISK_HEADROOM_BYTES;
  if (disk === null || disk.freeBytes >= needed) return null;
  return createDoctorFinding("DISK_SPACE", "warning", id, {
    message: `the disk of ${id} has ${formatBytes(disk.freeBytes)} of ${formatBytes(disk.totalBytes)} left; a save or a rewrite of its append-only file may need ${formatBytes(needed)}`,
    action:
      "make room on it or enlarge it (vedette backup prune shows backups that may go); docs/runbooks/disk-full.md",
    risk: "when it is full the node refuses writes, and its append-only file grows until then",
    evidence: { freeBytes: disk.freeBytes, neededBytes: needed },
  });
}

function checkSlowFsync(
  { now }: DoctorContext,
  { id, diagnostics: { log, metrics } }: DoctorNodeContext,
): DoctorFinding | null {
  const slowFsyncs = countRecentLogLines(log, /fsync is taking too long/i, 600_000, now);
  if (slowFsyncs === 0) return null;
  return createDoctorFinding("DISK_SLOW", "warning", id, {
    message: `the disk of ${id} took more than 2 s for an fsync ${slowFsyncs} times in 10 min (${metrics["aof_delayed_fsync"] ?? 0} since its start)`,
    action:
      "see who else writes to it (iostat -x 1), give the nodes a disk of their own, or set no-appendfsync-on-rewrite yes under redis.config where rewrites cause it",
    risk: "the node blocks meanwhile, and up to 2 s of writes are lost when the machine dies",
    evidence: { slowFsyncs, delayedFsyncs: metrics["aof_delayed_fsync"] ?? 0 },
  });
}

/**
 * Returns true if a container health check passes on any reply from the server.
 *
 * `redis-cli ping` exits with 0 even when it prints `NOAUTH`, `LOADING` or `MASTERDOWN`. The check can fail
 * only if it uses `-e` or inspects the output.
 */
export function isHealthCheckIneffective(command: readonly string[]): boolean {
  const text = command.join(" ");
  if (!/redis-cli|valkey-cli/.test(text)) return false;
  return !/\s-e(\s|$)|\bgrep\b|PONG|\[ |\btest\b|\bcase\b/.test(text);
}

function checkContainerHealthCheck({
  id,
  diagnostics: { healthCheck },
}: DoctorNodeContext): DoctorFinding | null {
  if (healthCheck === null || !isHealthCheckIneffective(healthCheck)) return null;
  return createDoctorFinding("HEALTH_CHECK_INEFFECTIVE", "warning", id, {
    message: `the health check of ${id} cannot fail while the server answers anything: ${healthCheck.join(" ")}`,
    action:
      "take it out of your Compose file, or use redis-cli -e and compare the answer with PONG; then docker compose up -d",
    risk: "a node that refuses everybody counts as healthy",
    evidence: { healthCheck: healthCheck.join(" ") },
  });
}

const CONFIG_SAVE_FAILED_PATTERN =
  /Could not rename tmp config|not able to save the new configuration|CONFIG REWRITE failed|Rewriting config.* failed|Could not create tmp config/i;

/** Matches log lines that supersede an earlier failure: a successful save, or a restart. */
const CONFIG_SAVE_OK_PATTERN =
  /new configuration saved on disk|CONFIG REWRITE executed with success|, just started/i;

/**
 * Reports a node or Sentinel that recently failed to save its configuration.
 *
 * Sentinel and `CONFIG REWRITE` write a temporary file and rename it, which fails if the configuration is
 * mounted as a single file.
 */
function checkConfigSaved(
  { now }: DoctorContext,
  { node, log }: NodeDiagnostics | SentinelDiagnostics,
): DoctorFinding | null {
  const line = log.findLast(
    ({ message }) => CONFIG_SAVE_FAILED_PATTERN.test(message) || CONFIG_SAVE_OK_PATTERN.test(message),
  );
  if (line === undefined || CONFIG_SAVE_OK_PATTERN.test(line.message) || !isRecent(line.time, 600_000, now))
    return null;
  return createDoctorFinding("CONFIG_UNSAVED", "error", node, {
    message: `${node} cannot write its configuration down: ${line.message}`,
    action: `make the directory of its configuration writable (vedette addresses tells the state directory) and the disk roomy, then vedette restart ${node}`,
    risk: "after a restart it believes what it knew before: an old master, an old epoch",
    evidence: { log: line.message },
  });
}
