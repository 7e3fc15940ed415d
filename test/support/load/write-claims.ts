import type { TimeSpan } from "../../../src/features/history/time-periods.ts";

/** How far a report may differ from the client's experience, in ms. */
export const TOLERANCE_MS = 2_000;
/** A longer time without an acknowledged write (ms) may hide an outage, even if no write failed. */
const MAX_ACKNOWLEDGMENT_GAP_MS = 500;
const PERIOD_STEP_MS = 100;

/** One write of the independent client, from its request to its result (Unix ms). */
export interface WriteAttempt extends TimeSpan {
  ok: boolean;
}

/** A source's statement that writes were in this state at some time between request and response (Unix ms). */
export interface WriteClaim extends TimeSpan {
  state: "ok" | "failing" | "unknown";
  /** When the source says that the outage started. */
  sinceMs?: number;
}

/** A statement that contradicts the client, or an outage about which the source said nothing. */
export interface Disagreement extends TimeSpan {
  kind: "missed outage" | "invented outage" | "wrong start" | "needless unknown" | "no answer";
}

/**
 * The time between two acknowledged writes in which the client could not write, or was stalled. The outage
 * started and ended within this span.
 */
export interface Interruption extends TimeSpan {
  /** From the first to the last failed write, or null if none failed. */
  failing: TimeSpan | null;
}

/** Returns the client's interruptions, oldest first. The attempts must start and end with a successful one. */
export function listInterruptions(attempts: readonly WriteAttempt[]): Interruption[] {
  const sorted = attempts.toSorted((a, b) => a.fromMs - b.fromMs);
  let [previous] = sorted;
  if (previous?.ok !== true || sorted.at(-1)?.ok !== true)
    throw new Error("the client's record must start and end with a successful write");
  const interruptions: Interruption[] = [];
  let failed: number[] = [];
  for (const attempt of sorted) {
    if (!attempt.ok) {
      failed.push(attempt.fromMs);
      continue;
    }
    const failing = failed.length === 0 ? null : { fromMs: Math.min(...failed), toMs: Math.max(...failed) };
    if (failing !== null || attempt.toMs - previous.fromMs > MAX_ACKNOWLEDGMENT_GAP_MS)
      interruptions.push({ fromMs: previous.fromMs, toMs: attempt.toMs, failing });
    [previous, failed] = [attempt, []];
  }
  return interruptions;
}

/** Converts a recorded period, which is a statement about each of its instants, to claims. */
export function toInstantClaims({ fromMs, toMs }: TimeSpan, state: WriteClaim["state"]): WriteClaim[] {
  const length = Math.ceil((toMs - fromMs) / PERIOD_STEP_MS) + 1;
  const times = Array.from({ length }, (_, index) => Math.min(toMs, fromMs + index * PERIOD_STEP_MS));
  return times.map((at) => ({ fromMs: at, toMs: at, state }));
}

/**
 * Compares one source's claims with the client's experience. The source must report the start and the end of
 * each outage within `TOLERANCE_MS`, and no other outage.
 *
 * A stall of the client or the sampler only lengthens a span, so it cannot cause a disagreement.
 * @param blindSpans the times in which the source cannot know the answer, so that "unknown" is true
 */
export function findDisagreements(
  interruptions: readonly Interruption[],
  claims: readonly WriteClaim[],
  blindSpans: readonly TimeSpan[] = [],
): Disagreement[] {
  const isBlind = (claim: WriteClaim) =>
    claim.state === "unknown" && blindSpans.some((span) => isNear(claim, span));
  const evaluated = claims.filter((claim) => !isBlind(claim));
  const outages = interruptions.flatMap(({ failing }) => failing ?? []);
  const wrongClaims = evaluated.flatMap((claim): Disagreement[] => {
    const kind =
      claim.state === "failing"
        ? evaluateFailingClaim(claim, interruptions)
        : evaluateOtherClaim(claim, interruptions, evaluated);
    return kind === null ? [] : [{ kind, fromMs: claim.fromMs, toMs: claim.toMs }];
  });
  const unanswered = outages.filter(
    (outage) =>
      outage.toMs - outage.fromMs > TOLERANCE_MS && !claims.some((claim) => overlaps(claim, outage)),
  );
  return [...wrongClaims, ...unanswered.map((outage) => ({ kind: "no answer" as const, ...outage }))];
}

function evaluateFailingClaim(
  claim: WriteClaim,
  interruptions: readonly Interruption[],
): Disagreement["kind"] | null {
  const nearby = interruptions.filter((each) => isNear(claim, each));
  if (nearby.length === 0) return "invented outage";
  const { sinceMs } = claim;
  if (sinceMs === undefined) return null;
  const since = { fromMs: sinceMs, toMs: sinceMs };
  const isStartOf = ({ fromMs, toMs, failing }: Interruption) =>
    isNear(since, { fromMs, toMs: failing?.fromMs ?? toMs });
  return nearby.some(isStartOf) ? null : "wrong start";
}

function evaluateOtherClaim(
  claim: WriteClaim,
  interruptions: readonly Interruption[],
  claims: readonly WriteClaim[],
): Disagreement["kind"] | null {
  const isMissing = ({ failing: outage }: Interruption) => {
    if (outage === null || claim.fromMs <= outage.fromMs + TOLERANCE_MS || claim.toMs >= outage.toMs)
      return false;
    // A source may see the recovery before the client does, but only if it has reported the outage.
    const sinceStart = { fromMs: outage.fromMs, toMs: claim.fromMs };
    const wasReported = claims.some((each) => each.state === "failing" && overlaps(each, sinceStart));
    return !wasReported || claim.toMs < outage.toMs - TOLERANCE_MS;
  };
  if (interruptions.some(isMissing)) return claim.state === "ok" ? "missed outage" : "needless unknown";
  return claim.state === "ok" || interruptions.some((each) => isNear(claim, each))
    ? null
    : "needless unknown";
}

function overlaps(one: TimeSpan, other: TimeSpan): boolean {
  return one.fromMs <= other.toMs && other.fromMs <= one.toMs;
}

function isNear({ fromMs, toMs }: TimeSpan, other: TimeSpan): boolean {
  return overlaps({ fromMs: fromMs - TOLERANCE_MS, toMs: toMs + TOLERANCE_MS }, other);
}
