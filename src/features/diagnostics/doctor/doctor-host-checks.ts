import { advise, setting, shell, vedette, withSudo } from "../../../base/remedy.ts";
import {
  formatBuildName,
  findNodesOnOtherBuild,
  type InstalledServerBuild,
} from "../../../cluster/versions/server-build.ts";
import {
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
} from "./diagnosis.ts";
import { formatCoarseDuration, isRecent, countRecentLogLines } from "./relative-time.ts";
import { checkEachHost, diagnoseClusterHosts } from "./doctor-multi-host-checks.ts";
import { getHostUnitName } from "../../../config/settings/host-settings.ts";
import { findNode, formatHostSuffix, getMaxClients, type NodeId } from "../../../config/topology.ts";
import { formatBytes } from "../../../base/units.ts";
import type { NodeDiagnostics, SentinelDiagnostics } from "../../../cluster/status/diagnostic-data.ts";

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
    ...checkEachHost(ctx, checkOvercommitSetting),
    ...checkEachHost(ctx, checkHugePages),
    ...checkClocks(ctx),
    ...diagnoseClusterHosts(ctx),
    ...checkPendingUpgrades(ctx),
    checkServiceExecutables(ctx),
    checkServiceCgroup(ctx),
    ...ctx.nodes.flatMap((node) => [
      checkFileLimit(ctx, node),
      checkDiskSpace(ctx, node),
      checkSlowFsync(ctx, node),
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
    message: `vm.overcommit_memory is ${mode}: the fork for a save or a full resync fails if free memory is less than the node's memory usage${hasForkFailed ? "; a fork failed in the last 24 hours" : ""}`,
    action: advise`run ${shell`sysctl vm.overcommit_memory=1`} as root, and add the setting to /etc/sysctl.d/ to make it permanent`,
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
function checkPendingUpgrades(ctx: DoctorContext): (DoctorFinding | null)[] {
  const { installed, installedByHost } = ctx.diagnostics;
  if (installedByHost === undefined) return installed === null ? [] : [checkPendingUpgrade(ctx, installed)];
  return [...installedByHost].map(([hostName, build]) => checkPendingUpgrade(ctx, build, hostName));
}

/** @param hostName limits the check to the nodes of one entry in `hosts` */
function checkPendingUpgrade(
  { topology, snapshot }: DoctorContext,
  installed: InstalledServerBuild,
  hostName?: string,
): DoctorFinding | null {
  const outdated = findNodesOnOtherBuild(topology, snapshot, installed).filter(
    ({ node }) => findNode(topology, node)?.hostName === hostName,
  );
  const [first] = outdated;
  if (first === undefined) return null;
  const more = outdated.length === 1 ? "" : ` and ${outdated.length - 1} more`;
  return createDoctorFinding("UPGRADE_DUE", "info", null, {
    message: `${installed.product} ${installed.product === first.product ? formatBuildName(installed, first) : installed.version} is installed${formatHostSuffix(topology, first.node)}, but ${first.node}${more} run${outdated.length === 1 ? "s" : ""} ${formatBuildName(first, installed)}`,
    action: vedette`upgrade`,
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
    message: `${service.file} starts the cluster with ${missing}, which does not exist; an upgrade may have moved it`,
    action: service.user ? vedette`service install --user-unit` : withSudo(vedette`service install`),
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
  const systemctl = user ? ["systemctl", "--user"] : ["sudo", "systemctl"];
  // The supervisor survives a rolling restart, and the nodes that it starts inherit its cgroup.
  const restart =
    pid === null
      ? shell`${systemctl} start ${unit} && ${systemctl} restart ${unit}`
      : shell`kill ${pid} && ${systemctl} start ${unit} && ${systemctl} restart ${unit}`;
  return createDoctorFinding("OUTSIDE_SERVICE", "warning", null, {
    message: `processes run outside the systemd unit ${unit}: ${outside.join(", ")}`,
    action: advise`${restart} (a rolling restart)`,
  });
}

function checkHugePages({ diagnostics }: DoctorContext): DoctorFinding | null {
  if (diagnostics.host.hugePages !== "always") return null;
  return createDoctorFinding("HUGE_PAGES", "info", null, {
    message:
      "transparent huge pages are set to always: after a fork, even a one-byte write copies a 2 MiB page",
    action: advise`run ${shell`echo madvise > /sys/kernel/mm/transparent_hugepage/enabled`} as root, and repeat it at every boot`,
    evidence: { transparent_hugepage: "always" },
  });
}

function checkFileLimit(
  { topology }: DoctorContext,
  { id, node, status, diagnostics }: DoctorNodeContext,
): DoctorFinding | null {
  const { fileLimit: limit } = diagnostics;
  // With too few file descriptors, Redis lowers `maxclients` at startup and only logs it
  // (adjustOpenFilesLimit).
  const maxClients = Math.max(getMaxClients(node), status.maxClients ?? 0);
  const requiredFds = maxClients + RESERVED_FDS;
  if (limit === null || limit >= requiredFds) return null;
  return createDoctorFinding("FILE_LIMIT", "warning", id, {
    message: `${id} has an open file limit of ${limit}, but maxclients ${maxClients} requires ${requiredFds}`,
    action:
      node.hostName === undefined
        ? advise`raise the limit (ulimit -n, or LimitNOFILE in the systemd unit that starts Vedette), then run ${vedette`restart ${id}`}`
        : advise`on host ${node.hostName}, raise LimitNOFILE with ${shell`sudo systemctl edit ${getHostUnitName(topology.name, "redis")}`}, then run ${vedette`restart ${id}`}`,
    risk: `at most ${limit - RESERVED_FDS} clients can connect, or half as many through the proxy`,
    evidence: { limit, needed: requiredFds },
  });
}

/** Compares the clock of each entry in `hosts`, or else of each data node, with this host's. */
function checkClocks({ topology, diagnostics: { hosts }, nodes }: DoctorContext): (DoctorFinding | null)[] {
  if (hosts === undefined)
    return nodes.map(({ id, diagnostics }) =>
      checkClockSkew(id, id, diagnostics.clockAheadMs, "this host's clock"),
    );
  const reference = `that of host ${topology.localHost}`;
  return hosts.map(({ name, clockAheadMs }) => checkClockSkew(null, `host ${name}`, clockAheadMs, reference));
}

function checkClockSkew(
  id: NodeId | null,
  subject: string,
  clockAheadMs: number | null,
  reference: string,
): DoctorFinding | null {
  if (clockAheadMs === null || Math.abs(clockAheadMs) < CLOCK_SKEW_THRESHOLD_MS) return null;
  const direction = clockAheadMs > 0 ? "ahead of" : "behind";
  return createDoctorFinding("CLOCK_SKEW", "warning", id, {
    message: `the clock of ${subject} is ${formatCoarseDuration(Math.abs(clockAheadMs))} ${direction} ${reference}`,
    action:
      "enable time synchronization (chrony or systemd-timesyncd) on both hosts: run timedatectl set-ntp true as root",
    evidence: { clockAheadMs },
  });
}

function checkDiskSpace(
  { topology }: DoctorContext,
  { id, status, diagnostics: { disk } }: DoctorNodeContext,
): DoctorFinding | null {
  const needed = (status.memoryBytes ?? 0) + DISK_HEADROOM_BYTES;
  if (disk === null || disk.freeBytes >= needed) return null;
  return createDoctorFinding("DISK_SPACE", "warning", id, {
    message: `the disk of ${id}${formatHostSuffix(topology, id)} has ${formatBytes(disk.freeBytes)} of ${formatBytes(disk.totalBytes)} free; a save or an AOF rewrite may need ${formatBytes(needed)}`,
    action: advise`free up space or enlarge the disk (${vedette`backup prune`} lists the backups that can be deleted); see docs/runbooks/disk-full.md`,
    evidence: { freeBytes: disk.freeBytes, neededBytes: needed },
  });
}

function checkSlowFsync(
  { topology, now }: DoctorContext,
  { id, diagnostics: { log, metrics } }: DoctorNodeContext,
): DoctorFinding | null {
  const slowFsyncs = countRecentLogLines(log, /fsync is taking too long/i, 600_000, now);
  if (slowFsyncs === 0) return null;
  return createDoctorFinding("DISK_SLOW", "warning", id, {
    message: `fsync on ${id} took more than 2 s ${slowFsyncs === 1 ? "once" : `${slowFsyncs} times`} in the last 10 min (${metrics["aof_delayed_fsync"] ?? 0} delayed fsyncs since the node started)`,
    action: advise`check for other disk activity${formatHostSuffix(topology, id)} (iostat -x 1), or move the nodes to a dedicated disk; if AOF rewrites are the cause, set no-appendfsync-on-rewrite yes under ${setting("redis.config")}`,
    evidence: { slowFsyncs, delayedFsyncs: metrics["aof_delayed_fsync"] ?? 0 },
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
  { topology, now }: DoctorContext,
  { node, log }: NodeDiagnostics | SentinelDiagnostics,
): DoctorFinding | null {
  const line = log.findLast(
    // allow-text-match: a log line of Redis
    ({ message }) => CONFIG_SAVE_FAILED_PATTERN.test(message) || CONFIG_SAVE_OK_PATTERN.test(message),
  );
  // allow-text-match: a log line of Redis
  if (line === undefined || CONFIG_SAVE_OK_PATTERN.test(line.message) || !isRecent(line.time, 600_000, now))
    return null;
  return createDoctorFinding("CONFIG_UNSAVED", "error", node, {
    message: `${node} cannot save its configuration: ${line.message}`,
    action: advise`make sure that its configuration directory (under the state directory${formatHostSuffix(topology, node)}) is writable and that the disk has free space, then run ${vedette`restart ${node}`}`,
    evidence: { log: line.message },
  });
}
