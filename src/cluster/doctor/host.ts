import { buildName, runsOther } from "../build.ts";
import { symptom, type Case, type NodeCase, type Symptom } from "./diagnosis.ts";
import { spanOf, within, timesLogged } from "./ages.ts";
import { maxClientsOf } from "../../topology/model.ts";
import { showBytes } from "../../topology/units.ts";
import type { NodeExamined, SentinelExamined } from "./examination.ts";

/** File descriptors that Redis keeps for itself beside its clients (CONFIG_MIN_RESERVED_FDS). */
const OWN_FILES = 32;
const SKEW_MS = 1000;
/** The disk space that logs, snapshots and the like may need beside the data set: bytes. */
const SPARE_BYTES = 64 * 2 ** 20;

/** The machine's effects on the cluster. What has done no harm yet is advice. */
export function judgeHost(given: Case): Symptom[] {
  return [
    overcommit(given),
    hugePages(given),
    somaxconn(given),
    upgradeDue(given),
    brokenService(given),
    checkServiceCgroup(given),
    ...given.nodes.flatMap((node) => [
      fileLimit(node),
      clockSkew(node),
      diskSpace(node),
      diskSlow(given, node),
      blind(node),
    ]),
    ...[...given.examination.nodes, ...given.examination.sentinels].map((each) => unsaved(given, each)),
  ].filter((each) => each !== null);
}

const FORK_FAILED =
  /Can't save in background: fork|Can't rewrite append only file in background: fork|Cannot allocate memory/i;

function overcommit({ nodes, examination, now }: Case): Symptom | null {
  const { overcommit: mode, availableBytes } = examination.host;
  if (mode === null || mode === 1) return null;
  const largest = Math.max(0, ...nodes.map(({ seen }) => seen.memoryBytes ?? 0));
  const failed = nodes.some(({ examined }) => timesLogged(examined.log, FORK_FAILED, 86_400_000, now) > 0);
  const tight = availableBytes !== null && largest > availableBytes;
  return symptom("OVERCOMMIT_OFF", failed || tight ? "warning" : "info", null, {
    message: `vm.overcommit_memory is ${mode}: a fork for a save or a full copy is refused when less memory is free than the node uses${failed ? "; that has happened within a day" : ""}`,
    action: "sysctl vm.overcommit_memory=1 as root, and the same line in /etc/sysctl.d/ for the next boot",
    risk: "saves and full copies fail while there is memory enough for what they really write",
    evidence: {
      "vm.overcommit_memory": mode,
      largestNodeBytes: largest,
      availableBytes: availableBytes ?? "",
    },
  });
}

/** A package that repairs a hole helps nobody before the servers are started anew. */
function upgradeDue({ topology, snapshot, examination: { installed } }: Case): Symptom | null {
  const others = installed === null ? [] : runsOther(topology, snapshot, installed);
  const [first] = others;
  if (installed === null || first === undefined) return null;
  const more = others.length === 1 ? "" : ` and ${others.length - 1} more`;
  return symptom("UPGRADE_DUE", "info", null, {
    message: `${installed.product} ${installed.product === first.product ? buildName(installed, first) : installed.version} is installed, ${first.node}${more} run${others.length === 1 ? "s" : ""} ${buildName(first, installed)}`,
    action: "vedette upgrade",
    risk: "at its next start a node runs another server than the others; what that one repairs, such as a security hole, is open until then",
    evidence: { installed: installed.version ?? "", running: first.version ?? "", nodes: others.length },
  });
}

/** Nobody notices before the next boot. */
function brokenService({ examination: { service } }: Case): Symptom | null {
  const [missing] = service?.missing ?? [];
  if (service === null || missing === undefined) return null;
  return symptom("SERVICE_BROKEN", "warning", null, {
    message: `${service.file} starts the cluster with ${missing}, which is not there: an upgrade may have moved it`,
    action: service.user ? "vedette service install --user" : "sudo vedette service install",
    risk: "nothing starts the cluster when this machine boots",
  });
}

/** `systemctl start` does not move running processes into the unit; only a restart from within the unit does. */
function checkServiceCgroup({ examination: { service } }: Case): Symptom | null {
  if (service === null) return null;
  const { unit, user, nodesOutside, supervisorPidOutside: pid } = service;
  const outside = [...nodesOutside, ...(pid === null ? [] : ["the supervisor"])];
  if (outside.length === 0) return null;
  const systemctl = user ? "systemctl --user" : "sudo systemctl";
  // The supervisor survives a rolling restart, and the nodes that it starts inherit its cgroup.
  const stopSupervisor = pid === null ? "" : `kill ${pid} && `;
  return symptom("OUTSIDE_SERVICE", "warning", null, {
    message: `processes run outside the systemd unit ${unit}: ${outside.join(", ")}`,
    action: `${stopSupervisor}${systemctl} start ${unit} && ${systemctl} restart ${unit} (a rolling restart)`,
    risk: "at shutdown they all receive SIGTERM at once instead of stopping in order, which can cause a failover and lose writes",
  });
}

function hugePages({ examination }: Case): Symptom | null {
  if (examination.host.hugePages !== "always") return null;
  return symptom("HUGE_PAGES", "info", null, {
    message: "transparent huge pages are always on: after a fork a write of a byte copies 2 MiB",
    action: "echo madvise > /sys/kernel/mm/transparent_hugepage/enabled as root, at each boot",
    risk: "latency and memory rise during saves and full copies",
    evidence: { transparent_hugepage: "always" },
  });
}

function somaxconn({ nodes, examination }: Case): Symptom | null {
  const { somaxconn: limit } = examination.host;
  const wanted = Math.max(0, ...nodes.map(({ examined }) => Number(examined.settings["tcp-backlog"] ?? 0)));
  if (limit === null || limit >= wanted) return null;
  return symptom("SOMAXCONN_LOW", "info", null, {
    message: `net.core.somaxconn is ${limit}, below tcp-backlog ${wanted}: so many connections may wait to be accepted, not more`,
    action: `sysctl net.core.somaxconn=${wanted} as root, and the same line in /etc/sysctl.d/; then vedette restart of each node`,
    risk: "when all clients connect at once, as after a failover, some are refused",
    evidence: { somaxconn: limit, tcpBacklog: wanted },
  });
}

function fileLimit({ id, node, seen, examined }: NodeCase): Symptom | null {
  const { fileLimit: limit } = examined;
  // A server that finds too few when it starts takes fewer clients, and says so in its log alone (adjustOpenFilesLimit).
  const asked = Math.max(maxClientsOf(node), seen.maxClients ?? 0);
  const wanted = asked + OWN_FILES;
  if (limit === null || limit >= wanted) return null;
  return symptom("FILE_LIMIT", "warning", id, {
    message: `${id} may have ${limit} files open, and maxclients ${asked} needs ${wanted}`,
    action: `raise the limit (ulimit -n, or LimitNOFILE of the service that starts Vedette), then vedette restart ${id}`,
    risk: `no more than ${limit - OWN_FILES} clients get in, and no more than half as many through the proxy`,
    evidence: { limit, needed: wanted },
  });
}

function clockSkew({ id, examined: { clockAheadMs } }: NodeCase): Symptom | null {
  if (clockAheadMs === null || Math.abs(clockAheadMs) < SKEW_MS) return null;
  const side = clockAheadMs > 0 ? "ahead of" : "behind";
  return symptom("CLOCK_SKEW", "warning", id, {
    message: `the clock of ${id} is ${spanOf(Math.abs(clockAheadMs))} ${side} this machine's`,
    action: "have both machines keep time (chrony, systemd-timesyncd): timedatectl set-ntp true as root",
    risk: "keys expire at other times on a new master, and certificates and times of backups are judged wrongly",
    evidence: { clockAheadMs },
  });
}

function diskSpace({ id, seen, examined: { disk } }: NodeCase): Symptom | null {
  const needed = (seen.memoryBytes ?? 0) + SPARE_BYTES;
  if (disk === null || disk.freeBytes >= needed) return null;
  return symptom("DISK_SPACE", "warning", id, {
    message: `the disk of ${id} has ${showBytes(disk.freeBytes)} of ${showBytes(disk.totalBytes)} left; a save or a rewrite of its append-only file may need ${showBytes(needed)}`,
    action:
      "make room on it or enlarge it (vedette backup prune shows backups that may go); docs/runbooks/disk-full.md",
    risk: "when it is full the node refuses writes, and its append-only file grows until then",
    evidence: { freeBytes: disk.freeBytes, neededBytes: needed },
  });
}

function diskSlow({ now }: Case, { id, examined: { log, figures } }: NodeCase): Symptom | null {
  const late = timesLogged(log, /fsync is taking too long/i, 600_000, now);
  if (late === 0) return null;
  return symptom("DISK_SLOW", "warning", id, {
    message: `the disk of ${id} took more than 2 s for an fsync ${late} times in 10 min (${figures["aof_delayed_fsync"] ?? 0} since its start)`,
    action:
      "see who else writes to it (iostat -x 1), give the nodes a disk of their own, or set no-appendfsync-on-rewrite yes under redis.config where rewrites cause it",
    risk: "the node blocks meanwhile, and up to 2 s of writes are lost when the machine dies",
    evidence: { late, delayedFsyncs: figures["aof_delayed_fsync"] ?? 0 },
  });
}

/** `redis-cli ping` prints NOAUTH, LOADING or MASTERDOWN and exits with 0; only `-e`, or a look at the answer, can fail. */
export function cannotFail(command: readonly string[]): boolean {
  const text = command.join(" ");
  if (!/redis-cli|valkey-cli/.test(text)) return false;
  return !/\s-e(\s|$)|\bgrep\b|PONG|\[ |\btest\b|\bcase\b/.test(text);
}

function blind({ id, examined: { healthCheck } }: NodeCase): Symptom | null {
  if (healthCheck === null || !cannotFail(healthCheck)) return null;
  return symptom("HEALTH_CHECK_BLIND", "warning", id, {
    message: `the health check of ${id} cannot fail while the server answers anything: ${healthCheck.join(" ")}`,
    action:
      "take it out of your Compose file, or use redis-cli -e and compare the answer with PONG; then docker compose up -d",
    risk: "a node that refuses everybody counts as healthy",
    evidence: { healthCheck: healthCheck.join(" ") },
  });
}

const UNSAVED =
  /Could not rename tmp config|not able to save the new configuration|CONFIG REWRITE failed|Rewriting config.* failed|Could not create tmp config/i;

/** It could again, or begins anew. */
const SAVED = /new configuration saved on disk|CONFIG REWRITE executed with success|, just started/i;

/** Sentinel's state and CONFIG REWRITE go through a file beside the old one and a rename: a single mounted file cannot. */
function unsaved({ now }: Case, { node, log }: NodeExamined | SentinelExamined): Symptom | null {
  const line = log.findLast(({ message }) => UNSAVED.test(message) || SAVED.test(message));
  if (line === undefined || SAVED.test(line.message) || !within(line.time, 600_000, now)) return null;
  return symptom("CONFIG_UNSAVED", "error", node, {
    message: `${node} cannot write its configuration down: ${line.message}`,
    action: `make the directory of its configuration writable (vedette addresses tells the state directory) and the disk roomy, then vedette restart ${node}`,
    risk: "after a restart it believes what it knew before: an old master, an old epoch",
    evidence: { log: line.message },
  });
}
