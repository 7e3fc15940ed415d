import { UsageError } from "../../base/errors.ts";
import { formatBytes } from "../../base/units.ts";
import type { CliOptions } from "../../terminal/options.ts";
import { MAX_KEY_BYTES } from "../../data/keys/memory-policy.ts";

/** Why an undo leaves a key alone. Each text continues "left alone, because". */
export const SKIP_REASONS = {
  partial: "only a part of a transaction or command is selected",
  overwritten:
    "a later write overwrote, repeated or removed something that the selected writes had hidden or changed",
  consumed: "clients have popped or trimmed other elements than they would have without the selected writes",
  undelivered: "a consumer group has read past entries that it never received",
  renumbered: "a counter has given the same IDs to new keys, as in a job queue",
  deleted: "a later deletion or flush would also remove data that its client never saw",
  expired: "a TTL from the selected writes has ended",
  ttl: "the TTL from before the selected writes has ended",
  conflict: "a later command fails on the earlier value, or depends on positions in it",
  copied: "a later command moved or copied affected data between keys",
  restored: "a key restore has set another value since",
  unknown: "Vedette does not know what a later command does, or the data type",
  linked: "a transaction or script also wrote a key that is left alone, or that a client has replaced",
  changing: "clients keep writing them, or another key of the same transaction",
  uncomparable: "Vedette cannot check that such a value, as of a vector set or a module, is still unchanged",
  large: `the value exceeds ${formatBytes(MAX_KEY_BYTES)}, or the master has too little free memory to send it`,
  rejected: "the master cannot load the earlier value",
} as const;

export type SkipReason = keyof typeof SKIP_REASONS;

/** The values of `--accept`, and what each one does. `unseen` is the second way to resolve `deleted`, and `undone` is no reason either. */
export const ACCEPTANCES = {
  partial: "undo only the selected part",
  overwritten: "let the later writes win, even if they were computed from the damaged data",
  consumed: "put back every element that no client has received",
  undelivered: "put those entries back as pending ones, which a consumer gets with XAUTOCLAIM",
  renumbered: "keep the current keys",
  deleted: "let the deletions win",
  unseen: "bring back what those clients never saw, as for a queue",
  expired: "bring them back",
  ttl: "delete those that have no later writes, and keep the others",
  conflict: "keep the current values",
  copied: "keep the current values",
  restored: "disregard that key restore",
  undone: "correct the earlier undos instead, so that only this selection is undone",
  unknown:
    "repeat the commands and copy the values unchecked, which can lose settings such as compaction rules",
  linked: "repair them separately",
} as const;

export type Acceptance = keyof typeof ACCEPTANCES;

const isAcceptance = (name: string): name is Acceptance => Object.hasOwn(ACCEPTANCES, name);

/** Returns the values of `--accept`. `--overwrite` accepts `restored`. */
export function parseAcceptances({ accept, overwrite }: CliOptions): Acceptance[] {
  const names = [...(accept?.split(",") ?? []), ...(overwrite === true ? ["restored"] : [])];
  return [...new Set(names.map((name) => name.trim().toLowerCase()))].map((name) => {
    if (isAcceptance(name)) return name;
    throw new UsageError(`reading --accept: an undo cannot accept ${JSON.stringify(name)}`, {
      next: `pass any of ${Object.keys(ACCEPTANCES).join(", ")}, separated by commas`,
    });
  });
}
