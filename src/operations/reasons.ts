import type {
  AuxServiceStatus,
  NodeLogErrors,
  RedisStatus,
  SentinelStatus,
  Snapshot,
} from "../cluster/snapshot.ts";
import { LogReader } from "../runtimes/logs/log-reader.ts";
import type { LogLine } from "../runtimes/logs/log-lines.ts";
import {
  findAofWriteError,
  findAuxServiceError,
  findCorruptDataFiles,
  describeExitReason,
  findReplicationError,
  findRdbSaveError,
} from "../runtimes/logs/complaints.ts";
import type { Runtime } from "../runtimes/runtime.ts";
import type { NodeId } from "../topology/model.ts";

type LogSource = Pick<Runtime, "listLogFiles">;

/** A server that crashes writes some 400 lines of where it was. */
const LOG_TAIL_LINES = 1_000;

/** Adds what nodes in trouble have written of it in their own logs. */
export async function addLogErrors(logs: LogSource, snapshot: Snapshot): Promise<Snapshot> {
  const [nodes, sentinels] = await Promise.all([
    Promise.all(snapshot.nodes.map((node) => addNodeLogErrors(logs, node, listFailureKinds(node)))),
    Promise.all(
      snapshot.sentinels.map((node) =>
        addNodeLogErrors(logs, node, hasExitedUnexpectedly(node) ? ["end"] : []),
      ),
    ),
  ]);
  const auxServices = await Promise.all(
    snapshot.companions.map((service) => addAuxServiceExitReason(logs, service)),
  );
  return { ...snapshot, nodes, sentinels, companions: auxServices };
}

/** Of one that is meant to be up and could be: its exit code tells nobody what to mend. */
async function addAuxServiceExitReason(logs: LogSource, status: AuxServiceStatus): Promise<AuxServiceStatus> {
  if (status.pid !== null || !status.wanted || (status.missing ?? status.blocked) !== null || status.failing)
    return status;
  const message = await readAuxServiceExitReason(logs, status.node);
  return message === null
    ? status
    : { ...status, reason: status.reason === null ? message : `${status.reason}: ${message}` };
}

/** Why the node's last process ended before it was of use, or in a crash; null when nobody can tell. */
export async function readNodeExitReason(logs: LogSource, node: NodeId): Promise<string | null> {
  return describeExitReason(await readLogTail(logs, node));
}

/** As `whyEnded`, of what watches the cluster: for one that ends again and again, since its last error may be an old one. */
export async function readAuxServiceExitReason(logs: LogSource, service: NodeId): Promise<string | null> {
  return findAuxServiceError(await readLogTail(logs, service));
}

/** The parts of its own data that a companion has ended on, as names below its data directory. */
export async function findCorruptAuxServiceFiles(logs: LogSource, service: NodeId): Promise<string[]> {
  return findCorruptDataFiles(await readLogTail(logs, service));
}

const ERROR_EXTRACTORS: Record<keyof NodeLogErrors, (lines: readonly LogLine[]) => string | null> = {
  end: describeExitReason,
  link: findReplicationError,
  save: findRdbSaveError,
  append: findAofWriteError,
};

/** The troubles of a node that need explaining. */
function listFailureKinds(node: RedisStatus): (keyof NodeLogErrors)[] {
  if (hasExitedUnexpectedly(node)) return ["end"];
  if (node.state !== "up") return [];
  const { persistence, role, link } = node;
  const kinds: (keyof NodeLogErrors)[] = role === "replica" && link !== "up" ? ["link"] : [];
  if (persistence?.lastSaveOk === false) kinds.push("save");
  if (persistence?.lastAofWriteOk === false || persistence?.lastAofRewriteOk === false) kinds.push("append");
  return kinds;
}

/** A node that was stopped on request has no reason but that. */
function hasExitedUnexpectedly({ pid, wanted, foreign }: RedisStatus | SentinelStatus): boolean {
  return pid === null && wanted && foreign === null;
}

async function addNodeLogErrors<T extends RedisStatus | SentinelStatus>(
  logs: LogSource,
  status: T,
  kinds: readonly (keyof NodeLogErrors)[],
): Promise<T> {
  if (kinds.length === 0) return status;
  const lines = await readLogTail(logs, status.node);
  const logErrors: NodeLogErrors = {};
  for (const kind of kinds) {
    const message = ERROR_EXTRACTORS[kind](lines);
    if (message !== null) logErrors[kind] = message;
  }
  // The log's last words beat an exit code, or that somebody else at its port does not answer. The steward has quoted them.
  const { end } = logErrors;
  const reason = end === undefined || status.reason?.includes(end) ? status.reason : end;
  return { ...status, complaints: logErrors, reason };
}

async function readLogTail(logs: LogSource, node: NodeId): Promise<LogLine[]> {
  try {
    return await new LogReader(node, () => logs.listLogFiles(node)).tail(LOG_TAIL_LINES);
  } catch {
    return []; // a look never fails, and whoever follows its advice to read the log is told why he cannot
  }
}
