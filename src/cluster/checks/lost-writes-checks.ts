import prettyBytes from "pretty-bytes";
import { createFinding, type Finding } from "../finding.ts";
import type { LostWritesStatus, UnreadableLostWrites } from "../maintenance-status.ts";
import type { SnapshotWithTopology } from "../cluster-view.ts";

/** Formats the amount of lost writes, for example `1 write (80 B)`. */
export function formatLostWriteAmount({
  commands,
  unrecoverable,
  bytes,
}: Pick<LostWritesStatus, "commands" | "unrecoverable" | "bytes">): string {
  if (commands !== null) return `${formatWriteCount(commands)} (${prettyBytes(bytes)})`;
  return unrecoverable > 0 ? `at least ${formatWriteCount(unrecoverable)}` : "an unknown number of writes";
}

function formatWriteCount(count: number): string {
  return `${count} ${count === 1 ? "write" : "writes"}`;
}

/**
 * Describes a loss of writes, for example `the failover to redis-slave-1 lost 1 write (80 B) from redis-master`.
 */
export function describeLostWrites(
  lost: Pick<LostWritesStatus, "node" | "to" | "commands" | "unrecoverable" | "bytes">,
): string {
  const { node, to, commands, unrecoverable } = lost;
  if (commands === null && unrecoverable === 0)
    return node === to
      ? `the restart of ${node} may have lost its last writes`
      : `the failover to ${to} may have lost unreplicated writes from ${node}`;
  return `the failover to ${to} lost ${formatLostWriteAmount(lost)} from ${node}`;
}

/**
 * Reports writes that were lost in a failover. Redis discards them silently, although it had acknowledged
 * them to clients.
 */
export function checkLostWrites({
  snapshot: { lostWrites = [], unreadableLostWrites = [] },
}: SnapshotWithTopology): Finding[] {
  return [
    ...lostWrites.map(createLostWritesFinding),
    ...unreadableLostWrites.map(createUnreadableLostWritesFinding),
  ];
}

function createLostWritesFinding(lost: LostWritesStatus): Finding {
  const { id, node, commands, unrecoverable, cause, advice } = lost;
  const isRecoverable = commands !== null;
  const recoveryText =
    isRecoverable || unrecoverable > 0 ? ` (${isRecoverable ? "saved for replay" : "not recoverable"})` : "";
  return createFinding("WRITES_DROPPED", "warning", node, {
    message: `${describeLostWrites(lost)}${recoveryText}: ${cause}`,
    action: isRecoverable
      ? `run vedette lost-writes ${id} to show the writes, and add --apply to replay them or --delete to delete them; ${advice}`
      : `the writes cannot be replayed; run vedette lost-writes ${id} --delete to clear this finding; ${advice}`,
  });
}

/**
 * Creates the finding for lost writes whose record is unreadable. They cannot be replayed, because the record
 * is needed to determine which keys have changed since.
 */
export function createUnreadableLostWritesFinding({ id, node, reason }: UnreadableLostWrites): Finding {
  return createFinding("WRITES_DROPPED", "warning", node, {
    message: `a failover lost writes from ${node}, and they cannot be shown or replayed: ${reason}`,
    action: `make that file readable; if it is corrupt, run vedette lost-writes ${id} with --export FILE to save the writes or --delete to delete them`,
  });
}
