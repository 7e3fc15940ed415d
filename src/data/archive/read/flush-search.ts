import type { ConfLine } from "../../../config/conf-parser.ts";
import { AofScanner, getCommandName } from "../../commands/aof-scanner.ts";

/** How long after the requested time `--before-flush` first looks for a flush, in ms. The supervisor counts keys every 2 s. */
export const FLUSH_SEARCH_MS = 60_000;

export interface FlushSearch {
  /** The search starts after this second (Unix time). */
  second: number;
  /** Returns true if a `FLUSHDB` of this database counts. A `FLUSHALL` always does. */
  isSelected: (db: number) => boolean;
  /** The nodes' configuration, because an AOF has the names from `rename-command`. */
  directives: readonly ConfLine[];
}

/** Returns the byte offset and the second of an AOF's first flush, or of the transaction that contains it. Null if there is none. */
export async function findFlush(
  chunks: AsyncIterable<Buffer>,
  { second, isSelected, directives }: FlushSearch,
): Promise<{ offset: number; second: number } | null> {
  const originalNames = new Map(
    directives
      .filter(({ name }) => name === "rename-command")
      .map(({ args: [from = "", to = ""] }) => [to.toLowerCase(), from.toLowerCase()]),
  );
  let found: { offset: number; second: number } | null = null;
  const scanner = new AofScanner({
    maxArgBytes: 128,
    onCommand: ({ argv, unitStart, time, db }) => {
      const sent = getCommandName({ argv });
      const name = originalNames.get(sent) ?? sent;
      const isFlush = name === "flushall" || (name === "flushdb" && isSelected(db ?? 0));
      if (isFlush && time !== null && time > second) found ??= { offset: unitStart, second: time };
    },
  });
  for await (const chunk of chunks) {
    scanner.push(chunk);
    if (found !== null || scanner.parseError !== null) break;
  }
  return found;
}
