import { formatIdTime, type Incident } from "../../../cluster/incident.ts";
import type { BackupSettings } from "../../../config/settings/backup-settings.ts";
import { formatArchiveTime, type RecoveryWindow } from "../format/archive-chain.ts";

/** The time that a new chain needs to start, in ms. */
const CHAIN_START_MS = 15_000;

/**
 * Returns an incident for each gap that is final, and longer than a restart of the archived node explains. Such a restart
 * loses up to one interval and the time to start a new chain.
 *
 * @param unfinishedChains the chains that may still close the gap before their successor
 */
export function listGapIncidents(
  { archiveIntervalMs, archiveRetentionMs }: Pick<BackupSettings, "archiveIntervalMs" | "archiveRetentionMs">,
  gaps: readonly RecoveryWindow[],
  unfinishedChains: readonly { neededUntil: number }[],
  now: number,
): Incident[] {
  return gaps
    .filter(({ from, until }) => until - from > archiveIntervalMs + CHAIN_START_MS)
    .filter(({ until }) => until > now - archiveRetentionMs)
    .filter(
      ({ from, until }) =>
        !unfinishedChains.some(({ neededUntil }) => from < neededUntil && neededUntil <= until),
    )
    .map(({ from, until }) => ({
      id: `${formatIdTime(until)}-archive-gap`,
      kind: "archive-gap",
      time: now,
      node: null,
      message: `point-in-time recovery cannot restore a time between ${formatArchiveTime(from)} and ${formatArchiveTime(until)}`,
    }));
}
