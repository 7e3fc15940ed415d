import type { SentinelEvent } from "../../../redis/sentinel-events.ts";
import { WRITE_PAUSE_MS } from "../promotion/pending-demotion.ts";
import type { FailoverAttempt } from "./propagation-decision.ts";

/**
 * Duration of the write pause during an election, in ms. An election normally takes one or two Sentinel ticks, but a
 * split vote is abandoned only after 10 s (`sentinelFailoverWaitStart`), so this pause ends by itself.
 */
export const ELECTION_PAUSE_MS = 750;

/** What to do with the writes of the master that a Sentinel is trying to replace. */
export type EarlyPauseDecision = { action: "pause"; durationMs: number } | { action: "release" | "none" };

/**
 * Decides whether a Sentinel's event starts or ends a write pause on the old master.
 *
 * Sentinel promotes one replica before it detaches the others (`sentinelFailoverReconfNextSlave`). A master that returns
 * in between still has a majority for `WAIT`, and would confirm writes that its successor never receives.
 *
 * The pause starts no earlier than the election. It blocks the Sentinels' hello messages, and with them their `PING`, so
 * it could turn a stall that has just ended into a failover.
 *
 * @param attempt the Sentinel's attempt that the event starts, continues or ends
 * @param others the attempts that the other Sentinels lead
 */
export function decideEarlyPause(
  event: SentinelEvent,
  attempt: FailoverAttempt,
  others: readonly FailoverAttempt[],
): EarlyPauseDecision {
  // A switchover pauses the master itself, and after a crash there is no master to pause.
  if (attempt.forced) return { action: "none" };
  if (event.channel === "+try-failover") return { action: "pause", durationMs: ELECTION_PAUSE_MS };
  if (event.channel === "+elected-leader") return { action: "pause", durationMs: WRITE_PAUSE_MS };
  const isAborted = attempt.elected && event.channel.startsWith("-failover-abort-");
  return { action: isAborted && !others.some(({ elected }) => elected) ? "release" : "none" };
}
