import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import type { AofArchiveRunResult } from "../../data/archive/write/archive-run.ts";
import {
  getAofChainBytes,
  formatWindow,
  type ArchiveChain,
} from "../../data/archive/format/archive-chain.ts";
import { formatLabeledWindow, listLabeledWindows } from "../../data/archive/format/archive-origins.ts";
import type { BackupOwnerIdentity } from "../../data/catalog/backup-ownership.ts";
import type { ArchiveSummary } from "../../data/archive/format/archive-summary.ts";
import type { ArchiveCheck } from "../../data/archive/check/check-archive.ts";
import { DAY_MS, formatBytes, formatDuration, pluralize } from "../../base/units.ts";

/**
 * Renders the result of `vedette backup archive`: the bytes added and the time range of the active chain.
 */
export function renderAofArchiveResult({
  chain,
  node,
  spans,
  addedBytes,
  bytes,
}: AofArchiveRunResult): string {
  return [
    `archive ${chain} from ${node}: ${formatBytes(addedBytes)} added, ${formatBytes(bytes)} in total`,
    spans.length === 0
      ? `this chain has no complete second yet, because it has just started or ${node} was behind its master`
      : `this chain covers ${spans.map(formatWindow).join(" and ")}`,
    `${formatAdvice(vedette`backup list`)} shows all times that ${formatAdvice(vedette`restore --to-time TIME`)} can restore`,
  ].join("\n");
}

/**
 * Renders the restorable time ranges for `vedette backup list`. Returns an empty string if there is no
 * archive.
 */
export function renderRestorableTimeRanges(
  owner: BackupOwnerIdentity,
  chains: readonly ArchiveChain[],
  location = "in the archive",
): string {
  if (chains.length === 0) return "";
  const ranges = listLabeledWindows(owner, chains).map((window) => `  ${formatLabeledWindow(window)}`);
  const bytes = chains.reduce((sum, chain) => sum + getAofChainBytes(chain), 0);
  return [
    "",
    `time ranges available to restore --to-time (${formatBytes(bytes)} ${location}):`,
    ...ranges,
  ].join("\n");
}

/** Renders the lines that follow the cluster's own time ranges in `vedette backup list`. */
export function renderArchiveSummary(
  { retentionMs, restorableMs, gapMs, bytesPerDay }: ArchiveSummary,
  isDamaged = false,
): string {
  // Round down, so that 100% means everything.
  const formatShare = (ms: number, totalMs: number) =>
    1000 * ms < totalMs ? "less than 0.1%" : `${Math.floor((1000 * ms) / totalMs) / 10}%`;
  const gaps =
    gapMs === 0
      ? isDamaged
        ? "with damage"
        : "without a gap"
      : `gaps take ${Math.ceil(gapMs / 1000)} s, and ${formatShare(restorableMs, restorableMs + gapMs)} of the archived time can be restored`;
  const lines = [
    `restorable: ${formatShare(restorableMs, retentionMs)} of the retention period of ${formatDuration(retentionMs)}${gapMs === 0 ? "," : ";"} ${gaps}`,
  ];
  if (bytesPerDay !== null)
    lines.push(
      `growth: about ${formatBytes(bytesPerDay)} per day, or ${formatBytes((bytesPerDay * retentionMs) / DAY_MS)} in the retention period`,
    );
  return lines.map((line) => `\n${line}`).join("");
}

/** Renders the damage that a check has found, and what it has left out. Each line starts with a line break. */
export function renderArchiveCheck({ damage, unchecked }: ArchiveCheck): string {
  const skippedCount = unchecked.filter(({ reason }) => reason === null).length;
  const lines = [
    ...damage.map(({ message }) => `damaged: ${message}`),
    ...unchecked.flatMap(({ chain, reason }) => (reason === null ? [] : `not checked: ${chain}: ${reason}`)),
  ];
  if (skippedCount > 0)
    lines.push(
      `not checked now: the oldest ${pluralize(skippedCount, "chain")}; ${formatAdvice(vedette`backup verify --all`)} checks all`,
    );
  return lines.map((line) => `\n${line}`).join("");
}
