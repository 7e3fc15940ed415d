import type { AofStatus } from "./aof-status.ts";
import { getCommandBytes, MAX_AOF_CHAIN_DURATION_MS, type ArchiveChain } from "../format/archive-chain.ts";

/**
 * A chain ends once its commands are this many times the size of the node's AOF. A new chain starts with a copy of that AOF,
 * so the archive stores at most 1.5 times the bytes that were written.
 */
const MAX_COMMANDS_PER_AOF_BYTE = 3;

/** A shorter chain replays quickly enough, however small the data is. */
const MIN_ROLLOVER_BYTES = 1024 ** 3;

export type Rollover = { action: "continue" | "rewrite" } | { action: "start-chain"; reason: string };

/**
 * Decides whether a chain that has all of its node's files gets a successor. A restore replays a chain from its start, so
 * chains must be short, but each one stores a base file.
 *
 * @param now Unix time in ms
 */
export function decideRollover(
  { from, base, ...index }: Pick<ArchiveChain, "from" | "base" | "paged" | "segments">,
  aof: Pick<AofStatus, "base" | "bytes">,
  now: number,
): Rollover {
  const isRewritten = aof.base.name !== base.aof;
  const commandBytes = getCommandBytes(index);
  if (isRewritten && commandBytes >= Math.max(MIN_ROLLOVER_BYTES, MAX_COMMANDS_PER_AOF_BYTE * aof.bytes))
    return { action: "start-chain", reason: "the previous chain is large" };
  const dueAt = from + MAX_AOF_CHAIN_DURATION_MS;
  if (now <= dueAt) return { action: "continue" };
  // A chain from an older base would store that time again, and would soon be due itself.
  return isRewritten && aof.base.modifiedAtMs > dueAt - MAX_AOF_CHAIN_DURATION_MS / 24
    ? { action: "start-chain", reason: "the previous chain covers a day" }
    : { action: "rewrite" };
}
