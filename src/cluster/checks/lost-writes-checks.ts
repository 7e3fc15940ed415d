import prettyBytes from "pretty-bytes";
import { advise, vedette } from "../../base/remedy.ts";
import { createFinding, type Finding } from "../finding.ts";
import { formatUtcTime, pluralize } from "../../base/units.ts";
import type { LostWritesStatus, UnknownLossStatus, UnreadableLostWrites } from "../maintenance-status.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";

/** Formats the amount of lost writes, for example `1 write (80 B)`. */
export function formatLostWriteAmount({ commands, bytes, incompleteReason }: LostWritesStatus): string {
  return `${incompleteReason === null ? "" : "at least "}${pluralize(commands, "write")} (${prettyBytes(bytes)})`;
}

/**
 * Describes a loss of writes, for example `the failover to redis-slave-1 lost 1 write (80 B) from redis-master`.
 */
export function describeLostWrites(lost: LostWritesStatus): string {
  return `the failover to ${lost.to} lost ${formatLostWriteAmount(lost)} from ${lost.node}`;
}

/** Names a failover, for example `the failover from redis-master to redis-slave-1 (config epoch 1)`. */
export function describeFailover({
  epoch,
  from,
  to,
}: Pick<UnknownLossStatus, "epoch" | "from" | "to">): string {
  if (epoch === null) return `the incident on ${from}`;
  // Only the epoch that names the current master is certain to be a completed failover.
  const subject = to === null ? "the failover or failed attempt" : "the failover";
  return `${subject}${from === null ? "" : ` from ${from}`}${to === null ? "" : ` to ${to}`} (config epoch ${epoch})`;
}

/**
 * Reports writes that were lost in a failover, and the failovers for which that is unknown. Redis discards such
 * writes silently, although it had acknowledged them to clients.
 */
export function checkLostWrites({
  topology,
  snapshot: { lostWrites = [], unreadableLostWrites = [], unknownLosses = [] },
}: SnapshotWithTopology): Finding[] {
  const { keepMs } = topology.lostWrites;
  return [
    ...lostWrites.map((lost) => createLostWritesFinding(lost, keepMs)),
    ...unreadableLostWrites.map(createUnreadableLostWritesFinding),
    ...unknownLosses.slice(-1).map((last) => createUnknownLossFinding(last, unknownLosses)),
  ];
}

function createLostWritesFinding(lost: LostWritesStatus, keepMs: number): Finding {
  return createFinding("WRITES_DROPPED", "warning", lost.node, {
    message: `${describeLostWrites(lost)} (saved for replay until ${formatUtcTime(lost.at + keepMs)}): ${lost.cause}`,
    action: advise`run ${vedette`lost-writes ${lost.id}`} to show the writes, and add --apply to replay them or --delete to delete them; ${lost.advice}`,
  });
}

function createUnknownLossFinding(last: UnknownLossStatus, all: readonly UnknownLossStatus[]): Finding {
  const earlierCount = all.length - 1;
  const earlier =
    earlierCount === 0 ? "" : `; the same is unknown for ${pluralize(earlierCount, "earlier failover")}`;
  return createFinding("LOST_WRITES_UNKNOWN", "info", null, {
    message: `it is unknown whether ${describeFailover(last)} lost writes: ${last.reason}${earlier}`,
    action: advise`run ${vedette`lost-writes`} to list the entries and the commands that close them`,
  });
}

/**
 * Creates the finding for lost writes whose record is unreadable. They cannot be replayed, because the record
 * is needed to determine which keys have changed since.
 */
export function createUnreadableLostWritesFinding({ id, reason }: UnreadableLostWrites): Finding {
  return createFinding("WRITES_DROPPED", "warning", null, {
    message: `a failover lost writes, and they cannot be shown or replayed: ${reason}`,
    action: advise`make that file readable; if it is corrupt, run ${vedette`lost-writes ${id}`} with --export FILE to save the writes or --delete to delete them`,
  });
}
