import type { ArchiveResult } from "../../operations/backup/archive/archive.ts";
import { bytesOf, moment, spansOf, type Chain } from "../../operations/backup/archive/chain.ts";
import { showBytes } from "../../topology/units.ts";

/** `vedette backup archive`. */
export function printArchived({ chain, node, from, until, added, bytes }: ArchiveResult): string {
  return [
    `${chain} of ${node}: ${showBytes(added)} more, ${showBytes(bytes)} in all`,
    `vedette restore --to-time TIME reaches from ${moment(from)} to ${moment(until)}`,
  ].join("\n");
}

/** Under `vedette backup list`; empty without an archive. */
export function printArchive(chains: readonly Chain[], where = "in the archive"): string {
  if (chains.length === 0) return "";
  const spans = spansOf(chains).map(({ from, until }) => `  ${moment(from)} to ${moment(until)}`);
  const bytes = chains.reduce((sum, chain) => sum + bytesOf(chain), 0);
  return ["", `restore --to-time reaches (${showBytes(bytes)} ${where}):`, ...spans].join("\n");
}
