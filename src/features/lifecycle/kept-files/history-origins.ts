import type { ServedFiles } from "./compare-files.ts";

/** A master started a history from its files, or was promoted before it had synced. */
interface FilesOrigin<Files> {
  kind: "files";
  /** The history that the files belonged to, or null if that is unknown. */
  previousId: string | null;
  /** Null if their description is lost. */
  files: Files | null;
}

/** A replica was promoted with the data in its memory. */
export interface PromotionOrigin {
  kind: "promotion";
  previousId: string;
  /** The offset of the first byte of the previous history that the replica lacked. */
  firstOffset: number;
}

/** A running master changed its ID, as it does when it creates or frees its backlog (syncCommand, replicationCron). */
interface RenameOrigin {
  kind: "rename";
  previousId: string;
}

/** Where the data came from with which a replication history began. */
export type HistoryOrigin<Files = ServedFiles> = FilesOrigin<Files> | PromotionOrigin | RenameOrigin;

const LINE_PATTERN = /^(\d) (?:start|replica (\w+)(?: [\w.:-]+){0,2}|master (\w+) (\w+) (-?\d+))$/;

/**
 * Parses a node's history, as `record_history` in assets/lib/kept-files.sh writes it. Returns the origins of the histories
 * that the node began, by replication ID, with the name of the description in place of a master's files.
 *
 * Only two adjacent lines of one start show an origin. `master_replid2` alone does not show a promotion, because a master
 * that loads an RDB file reports it too (loadDataFromDisk in the Redis source).
 */
export function parseHistoryOrigins(text: string): Map<string, HistoryOrigin<string>> {
  const lines = text.split("\n").slice(0, -1).map(parseLine);
  const origins = new Map<string, HistoryOrigin<string>>();
  for (const [index, line] of lines.entries()) {
    const before = lines[index - 1];
    if (line?.master == null || before?.start !== line.start) continue;
    const { id, previousId, firstOffset } = line.master;
    if (origins.has(id) || before.id === id) continue;
    if (before.id === null) {
      const isReplaced = lines.slice(index).some((later) => later?.start === line.start && later.id === null);
      const files = isReplaced ? null : `start.${line.start}`;
      origins.set(id, { kind: "files", previousId: lines[index - 2]?.id ?? null, files });
    } else if (/[^0]/.test(previousId)) origins.set(id, { kind: "promotion", previousId, firstOffset });
    else if (before.master !== null) origins.set(id, { kind: "rename", previousId: before.id });
  }
  return origins;
}

/** Parses one line of the history file. Returns null for "0 gap" or a damaged line. A "start" line has no `id`. */
function parseLine(line: string) {
  const [, start, replicaId, id, previousId = "", firstOffset] = LINE_PATTERN.exec(line) ?? [];
  if (start === undefined) return null;
  const master = id === undefined ? null : { id, previousId, firstOffset: Number(firstOffset) };
  return { start, id: replicaId ?? id ?? null, master };
}
