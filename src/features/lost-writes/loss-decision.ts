import prettyBytes from "pretty-bytes";
import { formatUtcTime, pluralize } from "../../base/units.ts";
import type { Incident } from "../../cluster/incident.ts";
import {
  findCopyEvidence,
  findEventOfCopy,
  type AssessedSafetyCopy,
} from "../../cluster/recovery/safety-copy.ts";
import type { FailoverEntry } from "../../state/failover-entries.ts";
import type { LostWrites } from "../../state/lost-writes-store.ts";
import { describeFailover, describeLostWrites, formatLostWriteAmount } from "./describe-losses.ts";
import { EVIDENCE_WAIT_MS } from "./failover-evidence.ts";

// docs/decisions/loss-verdicts.md has the table that this module implements.

type Copy = Omit<AssessedSafetyCopy, "evidence">;

/** Everything that is known about the events that can lose writes. */
export interface LossEvidence {
  failovers: readonly FailoverEntry[];
  copies: readonly Copy[];
  savedWrites: readonly LostWrites[];
  /** The data nodes that are down or unreachable. */
  absentNodes: readonly string[];
  /** The number of keys on the current master, or null if it is unknown. */
  keyCount: number | null;
  /** Unix ms. */
  now: number;
}

/** How far PINGs and Sentinel messages can advance an offset without a client's write, in bytes. */
const ALLOWANCE_BYTES = 2_000;

/** Returns the incident of an event, or null if it lost nothing or awaits evidence. */
export function decideLoss(entry: FailoverEntry, evidence: LossEvidence): Incident | null {
  const { id, at, from, answer, state, updatedAt: time } = entry;
  if (answer === "none" || state === "assigned") return null;
  // A replica's copy matters only if it may have more than the new master. After a restart, no offset says that.
  const copies = evidence.copies
    .filter((copy) => !copy.isEmpty && findEventOfCopy(copy, evidence.failovers) === entry)
    .filter((copy) => entry.epoch === null || copy.node === from || findCopyEvidence(copy) !== null)
    .filter((copy) => entry.hadOlderFiles !== true || copy.node !== from)
    .toSorted(compareCopies);
  const saved = evidence.savedWrites.find((each) => each.id === id);
  if (state === "pending") {
    // The old master's files will tell more, unless it never rejoins.
    const isAway = evidence.absentNodes.some((node) => node === (from ?? node));
    const isOverdue = Math.abs(evidence.now - at) >= EVIDENCE_WAIT_MS;
    if (!isOverdue || !(isAway || copies.some(({ node }) => node !== from))) return null;
  }
  const loss = judgeEvent(entry, copies, saved);
  if (loss.kind !== "lost-writes" && state !== "open") return null;
  const [best, ...others] = copies;
  const current =
    evidence.keyCount === null
      ? []
      : [`the cluster had ${pluralize(evidence.keyCount, "key")} in all when this was recorded`];
  return {
    id,
    time,
    ...loss,
    message: [loss.message, ...describeCopies(copies), ...current].join("; "),
    ...(saved && { hasSavedWrites: true }),
    ...(best && { safetyCopy: best.id, otherCopies: others.map((each) => each.id) }),
  };
}

function judgeEvent(
  entry: FailoverEntry,
  copies: readonly Copy[],
  saved: LostWrites | undefined,
): Pick<Incident, "kind" | "node" | "message" | "amount"> {
  const event = describeFailover(entry);
  const node = entry.from;
  const reason =
    entry.state === "pending" ? `${node ?? "a node"} had not rejoined when this was recorded` : entry.reason;
  if (entry.answer === "lost")
    return saved === undefined
      ? { kind: "lost-writes", node, message: `${event}: ${reason}` }
      : {
          kind: "lost-writes",
          node,
          message: `${describeLostWrites(saved)}: ${saved.cause}`,
          amount: formatLostWriteAmount(saved),
        };
  const lead = findLead(entry, copies);
  if (lead === undefined) {
    const kind = entry.bootId === undefined ? "possible-loss" : "power-cut";
    return { kind, node, message: `it is unknown whether ${event} lost writes: ${reason}` };
  }
  // The offset can be older than the last writes.
  const amount = `at least ${prettyBytes(lead.bytes)}`;
  const message = `${lead.node} was ${amount} ahead in ${event}; the lost writes cannot be listed: ${reason}`;
  return { kind: "lost-writes", node: lead.node, amount, message };
}

/**
 * Returns the node that was furthest ahead of the new master, beyond the allowance. The offsets are not comparable if the old master kept running: it also
 * counts, and replicates, the writes, expirations and Sentinel messages that came after its replacement. After a restart, they count
 * all Sentinel messages since the last save.
 */
function findLead(
  { epoch, from, aheadBytes = 0, hasKeptRunning }: FailoverEntry,
  copies: readonly Copy[],
): { node: string | null; bytes: number } | undefined {
  if (
    epoch === null ||
    hasKeptRunning === true ||
    copies.some(({ label }) => label?.role === "master" && label.end === "running")
  )
    return undefined;
  return [
    { node: from, bytes: aheadBytes },
    ...copies.map(({ node, label }) => ({ node, bytes: label?.aheadBytes ?? 0 })),
  ]
    .toSorted((a, b) => b.bytes - a.bytes)
    .find(({ bytes }) => bytes > ALLOWANCE_BYTES);
}

/** Sorts the copy that probably has the most writes first. A master's complete AOF has all that its replicas received. */
function compareCopies(a: Copy, b: Copy): number {
  const listMerits = ({ format, label, createdAt }: Copy) => [
    // An AOF that was disabled can be much older than the RDB file.
    format === "aof" && label?.end === "outdated" ? -1 : Number(format === "aof"),
    Number(label?.role === "master" && (label.end === "running" || label.end === "exited")),
    Number(label?.end !== "outdated"),
    label?.offset ?? 0,
    createdAt,
  ];
  const merits = listMerits(a);
  return (
    listMerits(b)
      .map((merit, index) => merit - (merits[index] ?? 0))
      .find(Boolean) ?? 0
  );
}

/** Names the copies, best first. The key counts are only information, because applications delete keys all the time. */
function describeCopies([best, ...others]: readonly Copy[]): string[] {
  if (best === undefined) return [];
  const { keys = 0, missingKeys = 0 } = best.label ?? {};
  const fewer = missingKeys === 0 ? "" : `, ${missingKeys} more than the master that replaced its data`;
  const also = others.length === 0 ? "" : ` (others: ${others.map(({ id }) => id).join(", ")})`;
  return [
    `${best.node} had about ${pluralize(keys, "key")} without a TTL${fewer}`,
    `the safety copy ${best.id} has that data until ${formatUtcTime(best.expiresAt)}${also}`,
  ];
}
