import type { SentinelEvent } from "../../../redis/sentinel-events.ts";
import type { FailoverAttempt } from "./propagation-decision.ts";

/** What to do with the writes of the master that a Sentinel is trying to replace. */
export type EarlyPauseDecision = "pause for the election" | "pause for the promotion" | "release" | "none";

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
  if (attempt.forced) return "none";
  if (event.channel === "+try-failover") return "pause for the election";
  if (event.channel === "+elected-leader") return "pause for the promotion";
  const isAborted = attempt.elected && event.channel.startsWith("-failover-abort-");
  return isAborted && !others.some(({ elected }) => elected) ? "release" : "none";
}
