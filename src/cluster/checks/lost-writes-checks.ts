import prettyBytes from "pretty-bytes";
import { createFinding, type Finding } from "../finding.ts";
import type { LostWritesStatus, UnreadableLostWrites } from "../maintenance-status.ts";
import type { ClusterView } from "../cluster-view.ts";

/** Formats the amount of lost writes, for example `1 write (80 B)`. */
export function formatLostWriteAmount({
  commands,
  unrecoverable,
  bytes,
}: Pick<LostWritesStatus, "commands" | "unrecoverable" | "bytes">): string {
  if (commands !== null) return `${formatWriteCount(commands)} (${prettyBytes(bytes)})`;
  return unrecoverable > 0 ? `at least ${formatWriteCount(unrecoverable)}` : "perhaps writes";
}

function formatWriteCount(count: number): string {
  return `${count} ${count === 1 ? "write" : "writes"}`;
}

/**
 * Describes a loss of writes, for example `redis-slave-1 took over without 1 write (80 B) of redis-master`.
 */
export function describeLostWrites(
  lost: Pick<LostWritesStatus, "node" | "to" | "commands" | "unrecoverable" | "bytes">,
): string {
  const { node, to, commands, unrecoverable } = lost;
  return commands === null && unrecoverable === 0
    ? `${to} took over from ${node}, which may have had writes that it alone had`
    : `${to} took over without ${formatLostWriteAmount(lost)} of ${node}`;
}

/**
 * Reports writes that were lost in a failover. Redis discards them silently, although it had acknowledged
 * them to clients.
 */
export function checkLostWrites({
  snapshot: { lostWrites = [], unreadableLostWrites = [] },
}: ClusterView): Finding[] {
  return [
    ...lostWrites.map(createLostWritesFinding),
    ...unreadableLostWrites.map(createUnreadableRecordFinding),
  ];
}

function createLostWritesFinding(lost: LostWritesStatus): Finding {
  const { id, node, commands, unrecoverable, cause, advice } = lost;
  const isRecoverable = commands !== null;
  const recoveryText =
    isRecoverable || unrecoverable > 0 ? `, which are ${isRecoverable ? "kept" : "gone"}` : "";
  return createFinding("WRITES_DROPPED", "warning", node, {
    message: `${describeLostWrites(lost)}${recoveryText}: ${cause}`,
    action: isRecoverable
      ? `vedette lost-writes ${id} shows them, with --apply puts them back, with --delete deletes them; ${advice}`
      : `vedette lost-writes ${id} --delete ends this message: nothing of them can be put back; ${advice}`,
  });
}

/**
 * Creates the finding for lost writes whose record is unreadable. They cannot be replayed, because the record
 * is needed to determine which keys have changed since.
 */
export function createUnreadableRecordFinding({ id, node, reason }: UnreadableLostWrites): Finding {
  return createFinding("WRITES_DROPPED", "warning", node, {
    message: `a failover has dropped writes of ${node}, which cannot be shown or put back: ${reason}`,
    action: `make that file readable; if it is damaged, vedette lost-writes ${id} --export FILE saves them, --delete deletes them`,
  });
}
