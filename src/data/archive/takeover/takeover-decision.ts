// Whether a takeover record stops this cluster. Anyone who can write to the store can forge one, so the cluster's own state decides.
import { getRunningSince } from "../../../cluster/status/running-since.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { getSilenceLimitMs } from "../../../cluster/standby/standby-status.ts";
import type { Takeover } from "../../../cluster/recovery/takeover-status.ts";
import type { AofArchiveState } from "../../../state/state-records.ts";

/** A running cluster writes three heartbeats in this time, in ms. */
const MAX_HEARTBEAT_AGE_MS = 90_000;

/** Returns when the cluster last knew that it was archiving and not replaced (Unix ms), or 0. */
export function getConfirmedAt(
  archive: Pick<AofArchiveState, "confirmedAt" | "restorableUntil"> | null,
): number {
  return archive?.confirmedAt ?? archive?.restorableUntil ?? 0;
}

/** Returns true if a promotion since `confirmedAt` would have counted the archive as stopped. Times are in Unix ms. */
export function isSilentSince(confirmedAt: number, intervalMs: number, now: number): boolean {
  return now - confirmedAt > getSilenceLimitMs({ intervalMs });
}

/** Returns true if the cluster is known to have been stopped after `confirmedAt` (Unix ms). */
export function wasStoppedSince(confirmedAt: number, snapshot: Snapshot): boolean {
  return (getRunningSince(snapshot) ?? -Infinity) > confirmedAt;
}

/**
 * Returns the latest takeover at whose position the archive still ends, or null. Call it only for a cluster that was stopped or silent.
 *
 * @param archiveEnd Unix ms. It can be slightly early, if only the cluster's own record remains of the archive.
 */
export function selectReplacement(
  takeovers: readonly Takeover[],
  archiveEnd: number,
  intervalMs: number,
): Takeover | null {
  const isAtEnd = ({ sourceEnd }: Takeover): boolean =>
    sourceEnd >= archiveEnd && !isSilentSince(archiveEnd, intervalMs, sourceEnd);
  return takeovers.filter(isAtEnd).toSorted((a, b) => b.at - a.at)[0] ?? null;
}

/** Returns true if a successor has shown a recent sign of life. `heartbeat` is the content of its heartbeat file. */
export function isSuccessorRunning({ at }: Takeover, heartbeat: string | null, now: number): boolean {
  const signs = [at, Date.parse(heartbeat ?? "")];
  return signs.some((time) => Math.abs(now - time) <= MAX_HEARTBEAT_AGE_MS);
}
