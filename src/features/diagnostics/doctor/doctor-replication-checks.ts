import prettyBytes from "pretty-bytes";
import { advise, APPLY_CONFIG, CONFIG_FILE, setting, shell, vedette } from "../../../base/remedy.ts";
import type { Finding } from "../../../cluster/finding.ts";
import { SERVER_USER } from "../../../config/server-user.ts";
import {
  findMasterDoctorContext,
  createDoctorFinding,
  type DoctorContext,
  type DoctorNodeContext,
  type DoctorFinding,
  type FindingCause,
} from "./diagnosis.ts";
import { formatCoarseDuration, isRecent, countRecentLogLines } from "./relative-time.ts";
import { HOUR_MS, formatBytes } from "../../../base/units.ts";

/**
 * How many seconds of writes the replication backlog should hold to cover a replica or network switch
 * restart. Below `warn` is a warning, below `advise` an `info` finding.
 */
const MIN_BACKLOG_SECONDS = { warn: 10, advise: 60 };

/**
 * Checks the replication backlog size, the addresses that Sentinels announce, proxy routing, and writes sent
 * to replicas.
 */
export function diagnoseReplication(ctx: DoctorContext): DoctorFinding[] {
  return [
    checkBacklogSize(ctx),
    ...checkAnnouncedAddresses(ctx),
    ...checkProxyRouting(ctx),
    ...checkWritesToReplicas(ctx),
  ].filter((each) => each !== null);
}

/**
 * Reports a replication backlog that is too small. A replica needs a full resync once the writes that it
 * missed have left the backlog.
 */
function checkBacklogSize(ctx: DoctorContext): DoctorFinding | null {
  const master = findMasterDoctorContext(ctx);
  if (master === null || ctx.topology.redis.nodes.length < 2) return null;
  const size = master.diagnostics.metrics["repl_backlog_size"] ?? 0;
  const rate = master.diagnostics.rates?.writtenBytes ?? 0;
  const coveredSeconds = rate > 0 ? size / rate : Infinity;
  // A client can forge log lines, so count no more of them than INFO confirms.
  const fullResyncs = Math.min(
    countRecentLogLines(master.diagnostics.log, /for lack of backlog/i, HOUR_MS, ctx.now),
    master.diagnostics.metrics["sync_partial_err"] ?? 0,
  );
  if (size === 0 || (coveredSeconds >= MIN_BACKLOG_SECONDS.advise && fullResyncs === 0)) return null;
  const coverageText =
    coveredSeconds === Infinity
      ? ""
      : `, enough for ${formatCoarseDuration(coveredSeconds * 1000)} of writes at ${prettyBytes(rate)}/s`;
  const resyncText =
    fullResyncs === 0
      ? ""
      : `; it was too small to avoid ${fullResyncs} full ${fullResyncs === 1 ? "resync" : "resyncs"} in the last hour`;
  const suggestedBytes = Math.max(size * 2, rate * MIN_BACKLOG_SECONDS.advise * 2);
  const severity = coveredSeconds < MIN_BACKLOG_SECONDS.warn || fullResyncs > 0 ? "warning" : "info";
  return createDoctorFinding("BACKLOG_SMALL", severity, master.id, {
    message: `the replication backlog of ${master.id} is ${formatBytes(size)}${coverageText}${resyncText}`,
    action: advise`set repl-backlog-size ${Math.ceil(suggestedBytes / 2 ** 20)}mb under ${setting("redis.config")} in ${CONFIG_FILE}, then run ${APPLY_CONFIG} (the backlog counts toward maxmemory)`,
    evidence: { backlogBytes: size, writtenBytesPerSecond: Math.round(rate), fullResyncs },
  });
}

function checkAnnouncedAddresses({ diagnostics }: DoctorContext): DoctorFinding[] {
  return diagnostics.unreachableAddresses.map(({ host, port, node, reason }) =>
    createDoctorFinding("ADDRESS_UNREACHABLE", "warning", node, {
      message: `the Sentinels announce ${host}:${port} for ${node}, but that address is unreachable from this host: ${reason}`,
      action: advise`set ${setting("announce")} in ${CONFIG_FILE} to an address that clients can reach, or configure a natMap in the clients (${vedette`connect-info`}); for clients without that option, see docs/guides/proxy.md`,
      evidence: { address: `${host}:${port}` },
    }),
  );
}

/**
 * Reports a proxy that does not route to the master, because it hangs or knows too few Sentinels. Skipped
 * when there is no master.
 */
function checkProxyRouting(ctx: DoctorContext): DoctorFinding[] {
  if (findMasterDoctorContext(ctx) === null) return [];
  const proxies = ctx.snapshot.auxServices.filter(({ node }) =>
    ctx.diagnostics.nonRoutingProxies.includes(node),
  );
  // On a host, the server user reports the PID, so root must not signal it.
  const formatKill = ({ pid, hostName }: (typeof proxies)[number]) =>
    hostName === undefined
      ? shell`kill -9 ${pid ?? "PID"}`
      : advise`${shell`sudo -u ${SERVER_USER} kill -9 ${pid ?? "PID"}`} on host ${hostName}`;
  return proxies.map((proxy) =>
    createDoctorFinding("PROXY_NOT_ROUTING", "error", proxy.node, {
      message: `${proxy.node} is running at ${proxy.url} but does not route connections to the master`,
      action: advise`fix the other findings first; then run ${formatKill(proxy)}, and the supervisor restarts the proxy; see ${vedette`logs ${proxy.node}`}`,
    }),
  );
}

/** The maximum number of client addresses listed in a message. */
const MAX_LISTED_CLIENTS = 3;

/**
 * Reports clients that write to a replica. Such a client either does not query the Sentinels or kept its
 * connection after a failover.
 */
function checkWritesToReplicas({ nodes }: DoctorContext): DoctorFinding[] {
  return nodes
    .filter(
      ({ status, diagnostics: { rates } }) => status.role === "replica" && (rates?.readOnlyErrors ?? 0) > 0,
    )
    .map(({ id, diagnostics: { rates, misdirectedWriters } }) =>
      createDoctorFinding("WRITES_AT_REPLICA", "warning", id, {
        message: `clients are writing to ${id}, which is a replica and rejects the writes (${formatRate(rates?.readOnlyErrors)} READONLY errors per second)${formatClientList(misdirectedWriters)}`,
        action: advise`configure the clients to discover the master through Sentinel and to reconnect on READONLY errors; see ${vedette`connect-info`}`,
        evidence: { readOnlyErrorsPerSecond: formatRate(rates?.readOnlyErrors) },
      }),
    );
}

function formatClientList(clients: readonly string[]): string {
  const more = clients.length - MAX_LISTED_CLIENTS;
  const shown = clients.slice(0, MAX_LISTED_CLIENTS).join(", ");
  return shown === "" ? "" : `: ${shown}${more > 0 ? ` and ${more} more` : ""}`;
}

function formatRate(rate = 0): string {
  return rate >= 10 ? String(Math.round(rate)) : rate.toFixed(1);
}

/**
 * Returns a message suffix with the likely cause of a replica's lag, or an empty string if the metrics show
 * none.
 */
export function describeLagCause(ctx: DoctorContext, { node }: Finding): string {
  const replica = ctx.diagnostics.nodes.find((each) => each.node === node);
  if (replica === undefined) return "";
  const slowCommand = replica.slowLog.find(({ time, ms }) => ms >= 1000 && isRecent(time, 120_000, ctx.now));
  if (slowCommand !== undefined)
    return `; it was blocked by ${slowCommand.command} for ${formatCoarseDuration(slowCommand.ms)} and could not read the replication stream`;
  const host = ctx.topology.redis.nodes.find(({ id }) => id === node)?.host;
  const buffers =
    findMasterDoctorContext(ctx)?.diagnostics.replicaBuffers.filter((each) => each.host === host) ?? [];
  const bufferedBytes = Math.max(0, ...buffers.map(({ bytes }) => bytes));
  if (bufferedBytes > 2 ** 20)
    return `; the master has buffered ${prettyBytes(bufferedBytes)} for a replica on ${host ?? "its host"}: the replica or the network cannot keep up with the write rate`;
  if ((replica.metrics["aof_delayed_fsync"] ?? 0) > 0)
    return `; its disk is slow (${replica.metrics["aof_delayed_fsync"] ?? 0} delayed fsyncs since it started)`;
  return "";
}

/**
 * Reports replicas that are stuck in a full resync loop. This diagnosis replaces `REPLICA_SYNCING` and
 * `REPLICA_LINK_DOWN`.
 */
export function diagnoseSyncLoops(ctx: DoctorContext): DoctorFinding[] {
  return ctx.nodes
    .filter(({ status }) => status.role === "replica" && (status.link === "down" || status.link === "sync"))
    .flatMap((node) => checkSyncLoop(ctx, node) ?? []);
}

/**
 * Finds a cause for a replica's broken link that its log does not show: an unresolvable host name, wrong
 * credentials or a TLS mismatch.
 */
export function findLinkDownCause(ctx: DoctorContext, { node }: Finding): FindingCause {
  const replica = ctx.nodes.find(({ id }) => id === node);
  if (replica === undefined) return {};
  const { unresolvedMasterHost, isMasterAuthValid, settings } = replica.diagnostics;
  // In this case Redis logs `Unable to connect to MASTER: Success`, because resolver errors do not set errno.
  if (unresolvedMasterHost !== null)
    return { cause: `; the host name ${unresolvedMasterHost} cannot be resolved on this host` };
  if (isMasterAuthValid === false)
    return {
      cause: "; its replication credentials (masteruser, masterauth) do not match the cluster's",
      fix: { do: "use-passwords", node: replica.id },
    };
  const expected = ctx.topology.security.tls === null ? "no" : "yes";
  const actual = settings["tls-replication"] ?? "no";
  if (actual === expected) return {};
  return {
    cause: `; tls-replication is ${actual}, expected ${expected}`,
    fix: { do: "set-config", node: replica.id, settings: [["tls-replication", expected]] },
  };
}

const BUFFER_LIMIT_PATTERN = /overcoming of output buffer limits/i;

/**
 * Reports a full resync that never completes: the writes during the transfer exceed the output buffer limit,
 * so the master closes the link and the sync restarts.
 */
function checkSyncLoop(ctx: DoctorContext, node: DoctorNodeContext): DoctorFinding | null {
  const master = findMasterDoctorContext(ctx);
  if (master === null) return null;
  const closed = master.diagnostics.log.filter(
    ({ time, message }) =>
      // allow-text-match: a log line of Redis
      BUFFER_LIMIT_PATTERN.test(message) && / flags=S/.test(message) && isRecent(time, 600_000, ctx.now),
  );
  // A client can forge log lines. Redis before 7.4 has no counter that confirms them.
  const disconnections = master.diagnostics.metrics["client_output_buffer_limit_disconnections"];
  if (closed.length === 0 || disconnections === 0) return null;
  const limit = master.diagnostics.settings["client-output-buffer-limit"] ?? "";
  const replicaLimit = /slave (\d+ \d+ \d+)/.exec(limit)?.[1] ?? limit;
  return createDoctorFinding("SYNC_LOOP", "error", node.id, {
    message: `${node.id} cannot complete a full resync: ${master.id} closed the replication link ${closed.length === 1 ? "once" : `${closed.length} times`} in the last 10 min because buffered writes exceeded client-output-buffer-limit (replica ${replicaLimit})`,
    action: advise`raise client-output-buffer-limit for replicas in ${CONFIG_FILE} (for example replica 512mb 256mb 120), then run ${APPLY_CONFIG}`,
    evidence: { closed: closed.length, "client-output-buffer-limit": limit },
  });
}
