import prettyBytes from "pretty-bytes";
import { pluralize } from "../../base/units.ts";
import { formatIdTime, type Incident } from "../../cluster/incident.ts";
import type { FailoverEntry } from "../../state/failover-entries.ts";
import type { LostWrites } from "../../state/lost-writes-store.ts";

/** Formats the amount of lost writes, for example `1 write (80 B)`. */
export function formatLostWriteAmount({ commands, bytes, incompleteReason }: LostWrites): string {
  return `${incompleteReason === null ? "" : "at least "}${pluralize(commands, "write")} (${prettyBytes(bytes)})`;
}

/**
 * Describes a loss of writes, for example `the failover to redis-slave-1 lost 1 write (80 B) from redis-master`.
 */
export function describeLostWrites(lost: LostWrites): string {
  const { to, node, replayed = 0 } = lost;
  const others = replayed > 0 ? `, in addition to ${pluralize(replayed, "write")} already replayed` : "";
  return `the failover to ${to} lost ${formatLostWriteAmount(lost)} from ${node}${others}`;
}

/** Names a failover, for example `the failover from redis-master to redis-slave-1 (config epoch 1)`. */
export function describeFailover({ epoch, from, to }: FailoverEntry): string {
  if (epoch === null) return `the restart of ${from}`;
  // Only the epoch that names the current master is certain to be a completed failover.
  const subject = to === null ? "the failover or failed attempt" : "the failover";
  return `${subject}${from === null ? "" : ` from ${from}`}${to === null ? "" : ` to ${to}`} (config epoch ${epoch})`;
}

/**
 * Returns the incident for a checked failover, ranked by its evidence, or null if it needs no review.
 *
 * @param saved the writes that the check has saved
 * @param isAhead true if the old master's safety copy shows that, even without an amount
 */
export function toFailoverIncident(
  entry: FailoverEntry,
  saved: LostWrites | undefined,
  isAhead = false,
): Incident | null {
  const { id, at, epoch, from, answer, reason, state, safetyCopy, aheadBytes = 0, updatedAt } = entry;
  if (answer === "none" || (answer === "unknown" && state === "closed")) return null;
  const common = { id, time: updatedAt, node: from, ...(safetyCopy !== null && { safetyCopy }) };
  if (saved !== undefined) {
    const message = `${describeLostWrites(saved)}: ${saved.cause}`;
    const amount = formatLostWriteAmount(saved);
    return { ...common, kind: "lost-writes", message, amount, hasSavedWrites: true };
  }
  if (aheadBytes > 0 || isAhead) {
    const amount = aheadBytes > 0 ? `at least ${prettyBytes(aheadBytes)}` : undefined;
    const message = `the old master was ${amount === undefined ? "" : `${amount} `}ahead in ${describeFailover(entry)}; the lost writes cannot be listed: ${reason}`;
    return { ...common, kind: "lost-writes", message, ...(amount !== undefined && { amount }) };
  }
  // A gap in the observations, or a lost log, gives many such entries at one time. They are one incident.
  if (from === null) {
    const message = `no supervisor observed config epoch ${epoch} and any that followed it, so it is unknown whether those failovers lost writes`;
    return { ...common, id: `${formatIdTime(at)}-unobserved`, kind: "possible-loss", message };
  }
  const message = `it is unknown whether ${describeFailover(entry)} lost writes: ${reason}`;
  return { ...common, kind: epoch === null ? "power-cut" : "possible-loss", message };
}
