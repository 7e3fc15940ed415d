import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import type { AofArchiveRunResult } from "./archive/archive-aof.ts";
import { getAofChainBytes, formatWindow, type ArchiveChain } from "./archive/archive-chain.ts";
import { formatLabeledWindow, listLabeledWindows } from "./archive/archive-origins.ts";
import type { BackupOwnerIdentity } from "./catalog/backup-ownership.ts";
import { formatBytes } from "../../base/units.ts";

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
      ? `this chain cannot restore any time yet, because ${node} was behind its master`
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
