import prettyBytes from "pretty-bytes";
import { formatUtcTime, pluralize } from "../../base/units.ts";
import { formatIdTime, listIncidentCopyIds, type Incident } from "../../cluster/incident.ts";
import { findCopyEvidence, findFailoverOfCopy, type AssessedSafetyCopy } from "../../cluster/safety-copy.ts";
import type { CleanStop, FailoverEntry } from "../../state/failover-entries.ts";
import type { LostWrites } from "../../state/lost-writes-store.ts";
import { describeFailover, describeLostWrites, formatLostWriteAmount } from "./describe-losses.ts";
import { EVIDENCE_WAIT_MS } from "./failover-evidence.ts";

// docs/decisions/loss-verdicts.md has the table that this module implements.

type Copy = Omit<AssessedSafetyCopy, "evidence">;

/** Everything that is known about abandoned replication histories. */
export interface LossEvidence {
  failovers: readonly FailoverEntry[];
  copies: readonly Copy[];
  savedWrites: readonly LostWrites[];
  cleanStops: readonly CleanStop[];
  /** The recorded incidents. A copy stays with the incident that names it. */
  incidents: readonly Incident[];
  /** The data nodes that are down or unreachable. */
  absentNodes: readonly string[];
  /** Unix ms. */
  now: number;
}

/** The incident of one event, and the config epochs of its failovers. Failovers that no supervisor observed share an incident. */
export interface LossVerdict {
  incident: Incident;
  epochs: (number | null)[];
}

/**
 * How far an offset can advance without a client's write, in bytes: by PINGs and Sentinel messages, and by the DEL of each expired key.
 * Each Sentinel queues up to 100 messages for a stalled master, which replicates them when it resumes (sentinelSendPeriodicCommands).
 */
const OWN_TRAFFIC_BYTES = { base: 2_000, runningMaster: 64_000, perExpiredKey: 128 };

/** Applications delete keys all the time, so a deficit is clear only with this many keys, and this share of all keys. */
const CLEAR_DEFICIT = { keys: 10, share: 0.01 };

/** How long after the check of an old master the other nodes may still be making their copies, in ms. */
const RESYNC_MS = 10 * 60_000;

/** How long after a copy the snapshots show the failover that caused it, in ms. */
const OBSERVATION_MS = 3_000;

/** Returns one verdict for each event that lost writes, or may have. An event without a verdict lost nothing, or awaits evidence. */
export function decideLosses(evidence: LossEvidence): LossVerdict[] {
  const failovers = evidence.failovers.filter(({ state }) => state !== "assigned");
  const owners = new Map(
    evidence.copies.map((copy) => [copy, findEventId(copy, { ...evidence, failovers })]),
  );
  const ids = new Set([...failovers.map((entry) => getEventId(entry, failovers)), ...owners.values()]);
  return [...ids].flatMap((id) => {
    const entries = failovers.filter((entry) => getEventId(entry, failovers) === id);
    const copies = evidence.copies.filter((copy) => owners.get(copy) === id);
    const incident = id === null ? null : judgeEvent(id, entries[0], copies, evidence);
    return incident === null ? [] : [{ incident, epochs: entries.map(({ epoch }) => epoch) }];
  });
}

/** Returns the ID that a failover's incident has. A gap in the observations gives many entries at one time, which share one. */
export function getEventId({ id, at, from, answer }: FailoverEntry, log: readonly FailoverEntry[]): string {
  if (from !== null || answer !== "unknown") return id;
  const first = log.find(
    (each) => each.at === at && each.epoch !== null && each.from !== null && each.to === null,
  );
  return first?.answer === "unknown" ? first.id : `${formatIdTime(at)}-unobserved`;
}

const isFromMaster = ({ label }: Copy) => label?.role === "master";
const getEndedHistory = ({ divergence, replId }: FailoverEntry) => divergence?.replId ?? replId;

/**
 * Returns the master that caused a copy by starting from the end of the same history for a second time. Its disk was reverted
 * if the copy's history has no recorded end, and otherwise its first start was only aborted.
 */
function findRevertedMaster({ createdAt }: Copy, cleanStops: readonly CleanStop[]): string | undefined {
  return cleanStops.find(
    ({ replId, restartedAt }) =>
      restartedAt !== undefined &&
      Math.abs(createdAt - restartedAt) <= RESYNC_MS &&
      cleanStops.some(
        (first) =>
          first.replId === replId && (first.restartedAt ?? Infinity) < Math.min(restartedAt, createdAt),
      ),
  )?.node;
}

/** Returns the ID of the event that abandoned a copy's data, or null if the copy is irrelevant to any verdict. */
function findEventId(copy: Copy, evidence: LossEvidence): string | null {
  const { failovers, copies, cleanStops, incidents, now } = evidence;
  const { node, label, createdAt } = copy;
  if (label === null || label.replacedBy !== undefined || copy.isEmpty) return null;
  const ended = failovers.findLast((entry) => getEndedHistory(entry) === label.replId);
  // What a node wrote as master is explained only by its own failover or stop.
  const isOwnRestart = ended?.epoch === null && ended.from === node;
  const entry = isFromMaster(copy) && !isOwnRestart ? findFailoverOfCopy(copy, failovers) : ended;
  const hasSign = findCopyEvidence(copy) !== null;
  // Only after a power cut do the offsets say nothing about a replica's copy. An older one would bring back deleted keys.
  if (entry !== undefined)
    return hasSign || isFromMaster(copy) || (entry.epoch === null && createdAt >= entry.at - RESYNC_MS)
      ? getEventId(entry, failovers)
      : null;
  const stop = cleanStops.find(
    ({ replId, wasEmpty }) => replId === label.replId && !(wasEmpty && label.keys > 0),
  );
  const isSuspect = (each: Copy) =>
    findCopyEvidence(each) !== null || findRevertedMaster(each, cleanStops) !== undefined;
  if (
    !isSuspect(copy) ||
    (stop !== undefined && ended === undefined && (!isFromMaster(copy) || stop.node === node))
  )
    return null;
  const history = copies
    .filter((each) => each === copy || (label.replId !== null && each.label?.replId === label.replId))
    .filter((each) => isSuspect(each) && (ended === undefined || each === copy))
    .toSorted((a, b) => a.createdAt - b.createdAt);
  const known = incidents.findLast((each) =>
    history.some(({ id }) => listIncidentCopyIds(each).includes(id)),
  );
  // The time only suggested that failover, so its proof of no loss says nothing about these copies.
  if (known !== undefined && !failovers.some(({ id, answer }) => id === known.id && answer === "none"))
    return known.id;
  if (Math.abs(now - createdAt) < OBSERVATION_MS) return null;
  const first = history[0] ?? copy;
  const master = history.find(isFromMaster)?.node;
  const isReviewed = (id: string) =>
    incidents.some((each) => each.id === id && each.acknowledgment !== undefined);
  const candidates = failovers.filter(
    (each) =>
      !isReviewed(getEventId(each, failovers)) &&
      (label.replId === null || getEndedHistory(each) === undefined) &&
      (each.state === "pending" || each.state === "open") &&
      (each.updatedAt >= first.createdAt - RESYNC_MS || (each.state === "pending" && each.from === master)),
  );
  const cause =
    candidates.findLast(({ from }) => from === master) ??
    candidates.findLast(({ from }) => from === null || master === undefined);
  return cause === undefined ? first.id : getEventId(cause, failovers);
}

function judgeEvent(
  id: string,
  entry: FailoverEntry | undefined,
  unsorted: readonly Copy[],
  { savedWrites, cleanStops, absentNodes, now }: LossEvidence,
): Incident | null {
  if (entry?.answer === "none") return null;
  const copies = unsorted.toSorted(compareCopies);
  const saved = savedWrites.find((each) => each.id === id);
  const isPending = entry?.state === "pending";
  const isAway = absentNodes.some((node) => node === (entry?.from ?? node));
  const hasOtherCopy = copies.some(({ node }) => node !== entry?.from);
  // The old master's files will tell more, unless it never rejoins.
  if (isPending && (Math.abs(now - entry.at) < EVIDENCE_WAIT_MS || !(isAway || hasOtherCopy))) return null;
  const reason = isPending
    ? `${entry.from ?? "a node"} had not rejoined when this was recorded`
    : entry?.reason;
  const explained = entry && { ...entry, reason: reason ?? "" };
  const loss =
    (explained && findListedLoss(explained, saved)) ??
    findOffsetLoss(explained, copies) ??
    findPossibleLoss(explained, copies, cleanStops);
  const isDoubtFinal = entry === undefined || entry.state === "open" || (isPending && isAway && hasOtherCopy);
  if (!isDoubtFinal && loss.kind !== "lost-writes" && loss.amount === undefined) return null;
  const [best, ...others] = copies;
  const time = entry?.updatedAt ?? best?.createdAt ?? now;
  if (best === undefined) return { id, time, ...loss };
  const otherCopies = others.map((each) => each.id);
  const also = others.length === 0 ? "" : ` (others: ${otherCopies.join(", ")})`;
  const message = `${loss.message}; the safety copy ${best.id} has the previous data until ${formatUtcTime(best.expiresAt)}${also}`;
  return { id, time, ...loss, message, safetyCopy: best.id, otherCopies };
}

/** Sorts the copy that probably has the most writes first. A master's complete AOF has all that its replicas received. */
function compareCopies(a: Copy, b: Copy): number {
  const listMerits = ({ format, label, createdAt }: Copy) => [
    Number(format === "aof"),
    Number(label?.role === "master" && (label.end === "running" || label.end === "exited")),
    Number(label?.end !== "outdated"),
    label?.aheadBytes ?? 0,
    label?.missingKeys ?? 0,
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

type Loss = Pick<Incident, "kind" | "node" | "message" | "amount" | "hasSavedWrites">;

/** The old master's AOF has commands that the cluster lacks. */
function findListedLoss(entry: FailoverEntry, saved: LostWrites | undefined): Loss | null {
  if (entry.answer !== "lost") return null;
  const common = { kind: "lost-writes", node: entry.from } as const;
  if (saved === undefined) return { ...common, message: `${describeFailover(entry)}: ${entry.reason}` };
  const message = `${describeLostWrites(saved)}: ${saved.cause}`;
  return { ...common, message, amount: formatLostWriteAmount(saved), hasSavedWrites: true };
}

/** A node's offset was further ahead than the server's own traffic explains. */
function findOffsetLoss(entry: FailoverEntry | undefined, copies: readonly Copy[]): Loss | null {
  const expiredBytes = (entry?.expiredKeys ?? 0) * OWN_TRAFFIC_BYTES.perExpiredKey;
  const lead = listLeads(entry, copies).find(
    ({ bytes, isRunningMaster }) =>
      bytes > OWN_TRAFFIC_BYTES[isRunningMaster ? "runningMaster" : "base"] + expiredBytes,
  );
  if (lead === undefined) return null;
  // The offset can be older than the last writes.
  const amount = `at least ${prettyBytes(lead.bytes)}`;
  const context =
    entry === undefined
      ? "of the master that replaced its data"
      : `in ${describeFailover(entry)}; the lost writes cannot be listed: ${entry.reason}`;
  return {
    kind: "lost-writes",
    node: lead.node,
    amount,
    message: `${lead.node} was ${amount} ahead ${context}`,
  };
}

/** Lists the nodes that were ahead of the new master, the furthest first. */
function listLeads(entry: FailoverEntry | undefined, copies: readonly Copy[]) {
  return [
    {
      node: entry?.from ?? null,
      bytes: entry?.aheadBytes ?? 0,
      isRunningMaster: entry?.expiredKeys !== undefined,
    },
    ...copies.map(({ node, label }) => ({
      node,
      bytes: label?.aheadBytes ?? 0,
      isRunningMaster: label?.role === "master" && label.end === "running",
    })),
  ]
    .filter(({ bytes }) => bytes > 0)
    .toSorted((a, b) => b.bytes - a.bytes);
}

/** Nothing proves a loss, or rules one out. A clear deficit gives the incident an amount, which raises an alert. */
function findPossibleLoss(
  entry: FailoverEntry | undefined,
  copies: readonly Copy[],
  cleanStops: readonly CleanStop[],
): Loss {
  const [lead] = listLeads(entry, copies);
  const countMissing = (copy?: Copy) => copy?.label?.missingKeys ?? 0;
  const [larger] = copies.toSorted((a, b) => countMissing(b) - countMissing(a));
  const missing = countMissing(larger);
  const message = [
    describeDoubt(entry, copies, cleanStops),
    lead &&
      `${lead.node} was ${prettyBytes(lead.bytes)} ahead, which PINGs, Sentinel messages or expired keys can explain`,
    missing > 0 &&
      `${larger?.node} had ${pluralize(missing, "more key")} than the master that replaced its data`,
  ]
    .filter(Boolean)
    .join("; ");
  const kind = entry?.bootId === undefined ? "possible-loss" : "power-cut";
  // If the offsets could be compared, and show only PINGs, clients have deleted those keys since.
  const { replId, isAhead, aheadBytes = 0 } = larger?.label ?? {};
  const hasOffsets = isAhead === true || entry?.divergence?.replId === replId;
  const isClear =
    (!hasOffsets || aheadBytes > OWN_TRAFFIC_BYTES.base) &&
    missing >= Math.max(CLEAR_DEFICIT.keys, (larger?.label?.keys ?? 0) * CLEAR_DEFICIT.share);
  if (isClear) return { kind, node: larger?.node ?? null, message, amount: pluralize(missing, "key") };
  return { kind, node: entry?.from ?? copies[0]?.node ?? null, message };
}

function describeDoubt(
  entry: FailoverEntry | undefined,
  copies: readonly Copy[],
  cleanStops: readonly CleanStop[],
): string {
  if (entry?.from === null)
    return `no supervisor observed config epoch ${entry.epoch} and any that followed it, so it is unknown whether those failovers lost writes`;
  if (entry !== undefined)
    return `it is unknown whether ${describeFailover(entry)} lost writes: ${entry.reason}`;
  const reverted = copies[0] && findRevertedMaster(copies[0], cleanStops);
  if (reverted !== undefined)
    return `${reverted} started as master from the same files as at an earlier start, so its disk may have been reverted`;
  const master = copies.find(isFromMaster);
  return master === undefined
    ? "it is unknown whether a full resync erased writes, because no clean stop or failover explains it"
    : `${master.node} may have accepted writes as master before its data was replaced`;
}
