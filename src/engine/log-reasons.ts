import type {
  AuxServiceStatus,
  NodeLogErrors,
  NodeProcess,
  RedisStatus,
  SentinelStatus,
  Snapshot,
} from "../cluster/snapshot.ts";
import { canBeRunning } from "../cluster/status/host-status.ts";
import { LogReader } from "../runtimes/shared/logs/log-reader.ts";
import type { LogLine } from "../runtimes/shared/logs/log-lines.ts";
import {
  findAofWriteError,
  findAuxServiceError,
  findCorruptFilesInAuxServiceLog,
  findExitError,
  describeLoggedCrash,
  findReplicationError,
  findRdbSaveError,
} from "../runtimes/shared/logs/log-errors.ts";
import type { ObservingRuntime } from "../runtimes/runtime.ts";
import type { NodeId, ClusterNode } from "../config/topology.ts";
import { parseLinkError, parseSystemError } from "../cluster/advice/failure-cause.ts";
import type { LoggedError } from "../cluster/advice/node-causes.ts";

type LogSource = Pick<ObservingRuntime, "logs">;

/** The number of log lines to search. A Redis crash report alone is about 400 lines long. */
const LOG_TAIL_LINES = 1_000;
const LOG_TAIL_BYTES = 256 * LOG_TAIL_LINES;

/**
 * Returns a copy of the snapshot in which failing nodes and auxiliary services carry the error messages from
 * their logs.
 */
export async function addNodeLogErrorsToSnapshot(source: LogSource, snapshot: Snapshot): Promise<Snapshot> {
  const [nodes, sentinels] = await Promise.all([
    Promise.all(
      snapshot.nodes.map((node) => addNodeLogErrors(source, "redis", node, listFailureKinds(node))),
    ),
    Promise.all(
      snapshot.sentinels.map((node) =>
        addNodeLogErrors(source, "sentinel", node, hasExitedUnexpectedly(node) ? ["exit"] : []),
      ),
    ),
  ]);
  const auxServices = await Promise.all(
    snapshot.auxServices.map((service) => addAuxServiceExitReason(source, service)),
  );
  return { ...snapshot, nodes, sentinels, auxServices };
}

/**
 * Adds the last logged error to an auxiliary service that should be running but has exited. Its exit code
 * alone does not say what to fix.
 */
async function addAuxServiceExitReason(
  source: LogSource,
  status: AuxServiceStatus,
): Promise<AuxServiceStatus> {
  if (
    status.pid !== null ||
    status.state === "unknown" ||
    !status.shouldRun ||
    (status.unavailableReason ?? status.portConflict) !== null ||
    status.crashLoop
  )
    return status;
  const message = await readAuxServiceExitReason(source, status.node);
  return message === null
    ? status
    : { ...status, reason: status.reason === null ? message : `${status.reason}: ${message}` };
}

/**
 * Returns the logged reason why a node's last process failed to start or crashed, or null if the log has
 * none.
 */
export async function readNodeExitReason(
  source: LogSource,
  kind: ClusterNode["kind"],
  process: ExitedProcess,
): Promise<LoggedError | null> {
  return findExitReason(await readLogTail(source, process.node), kind, process);
}

type ExitedProcess = Pick<NodeProcess, "node" | "hasFailedToStart">;

/**
 * The exit reason selects the restart delay and the repair advice, so it must not come from a client. A client can
 * write any line to the log of a data node that has loaded its data (`redis.log`). Sentinels run no scripts.
 */
function findExitReason(
  lines: readonly LogLine[],
  kind: ClusterNode["kind"],
  { hasFailedToStart }: ExitedProcess,
): LoggedError | null {
  if (kind === "sentinel" || hasFailedToStart === true) return findExitError(lines);
  const message = describeLoggedCrash(lines);
  return message === null ? null : { message, cause: null };
}

/**
 * Returns the last error in an auxiliary service's log, or null. Use it only for a service that exits
 * repeatedly, because the error may be old.
 */
export async function readAuxServiceExitReason(source: LogSource, service: NodeId): Promise<string | null> {
  return findAuxServiceError(await readLogTail(source, service));
}

/** Returns the corrupted files that made an auxiliary service exit, relative to its data directory. */
export async function findCorruptAuxServiceFiles(source: LogSource, service: NodeId): Promise<string[]> {
  return findCorruptFilesInAuxServiceLog(await readLogTail(source, service));
}

const ERROR_EXTRACTORS: Record<
  Exclude<keyof NodeLogErrors, "exit">,
  [find: (lines: readonly LogLine[]) => string | null, parse: (text: string) => LoggedError]
> = {
  link: [findReplicationError, parseLinkError],
  save: [findRdbSaveError, parseSystemError],
  aofWrite: [findAofWriteError, parseSystemError],
};

function findLoggedError(lines: readonly LogLine[], kind: keyof typeof ERROR_EXTRACTORS): LoggedError | null {
  const [find, parse] = ERROR_EXTRACTORS[kind];
  const text = find(lines);
  return text === null ? null : parse(text);
}

/** Returns the kinds of failure of a node that its log may explain. */
function listFailureKinds(node: RedisStatus): (keyof NodeLogErrors)[] {
  if (hasExitedUnexpectedly(node)) return ["exit"];
  if (node.state !== "up") return [];
  const { persistence, role, link } = node;
  const kinds: (keyof NodeLogErrors)[] = role === "replica" && link !== "up" ? ["link"] : [];
  if (persistence?.lastSaveOk === false) kinds.push("save");
  if (persistence?.lastAofWriteOk === false || persistence?.lastAofRewriteOk === false)
    kinds.push("aofWrite");
  return kinds;
}

/**
 * Returns true if a node should be running but has no process. A node that was stopped on request needs no
 * explanation.
 */
function hasExitedUnexpectedly(status: RedisStatus | SentinelStatus): boolean {
  return !canBeRunning(status) && status.shouldRun && status.foreignListener === null;
}

async function addNodeLogErrors<T extends RedisStatus | SentinelStatus>(
  source: LogSource,
  serverKind: ClusterNode["kind"],
  status: T,
  kinds: readonly (keyof NodeLogErrors)[],
): Promise<T> {
  if (kinds.length === 0) return status;
  const lines = await readLogTail(source, status.node);
  const logErrors: NodeLogErrors = {};
  for (const kind of kinds) {
    const error = kind === "exit" ? findExitReason(lines, serverKind, status) : findLoggedError(lines, kind);
    if (error !== null) logErrors[kind] = error;
  }
  // Prefer the logged error to an exit code or a connection error. Keep the existing reason if the supervisor
  // has already quoted that error in it.
  const exit = logErrors.exit?.message;
  const reason = exit === undefined || status.reason?.includes(exit) ? status.reason : exit;
  return { ...status, logErrors, reason };
}

async function readLogTail({ logs }: LogSource, node: NodeId): Promise<LogLine[]> {
  if (logs === null) return [];
  try {
    return await new LogReader(node, () => logs.listFiles(node, LOG_TAIL_BYTES), LOG_TAIL_BYTES).tail(
      LOG_TAIL_LINES,
    );
  } catch {
    return []; // an observation must not fail; a user who then opens the log gets the error
  }
}
