import type { RecoveryWindow } from "../../data/archive/format/archive-chain.ts";
import type { ArchivedWrite } from "./archived-writes.ts";
import type { KeyRef } from "../../data/commands/command-keys.ts";
import { matchesKey, type WriteFilter } from "./write-filter.ts";

export type Flush = Pick<ArchivedWrite, "name" | "db" | "time">;

/** The end of one generation of a queue's jobs. `--into-db` copies each one separately. */
export interface Generation extends RecoveryWindow {
  /** The name of the flush, or null for other writes. */
  flush: string | null;
}

/** Returns a database's selected flushes, or else the selected periods. */
export function listGenerations(
  periods: readonly RecoveryWindow[],
  flushes: readonly Flush[],
  db: number,
): Generation[] {
  const own = flushes.filter((flush) => flush.name === "flushall" || flush.db === db);
  return own.length > 0
    ? own.map(({ name, time }) => ({ from: time, until: time, flush: name }))
    : periods.map((period) => ({ ...period, flush: null }));
}

/** Returns true if one of the completed copies has a key of a generation. */
export function isCopied(copies: readonly WriteFilter[], { from, until }: Generation, key: KeyRef): boolean {
  return copies.some((copy) => copy.from <= until && from <= copy.until && matchesKey(copy, key));
}
