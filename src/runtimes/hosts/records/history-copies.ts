import { createHash } from "node:crypto";
import { appendFileSync, existsSync, fstatSync, rmSync, statSync } from "node:fs";
import { dirname } from "node:path";
import * as z from "zod";
import { readBytesAt, withOpenFile } from "../../../base/file-reads.ts";
import {
  getLineStart,
  HISTORY_MAX_BYTES,
  listHistoryFiles,
  parseHistoryLine,
} from "../../../state/history-file.ts";
import { rotateLog } from "../../../state/log-files.ts";
import { createPrivateDir, readJson, readText, replaceJson } from "../../../state/state-files.ts";

/** A host's histories: its own events, and those that it has kept from wiped and removed hosts. */
export const HISTORY_FILES = ["history.jsonl", "inherited-history.jsonl"] as const;
export type HistoryFileName = (typeof HISTORY_FILES)[number];

/** The most that one reply contains of a history. The agent has a small heap. */
const MAX_PAGE_BYTES = 1024 * 1024;
const IDENTITY_BYTES = 4096;

/** A position in a history. `file` is the hash of the file's first line, which a rotation does not change. */
export const historyCursorSchema = z.object({ file: z.string().max(64), bytes: z.int().nonnegative() });
export type HistoryCursor = z.infer<typeof historyCursorSchema>;

export const historyPageSchema = z.object({
  /** Complete lines. Decoding can lengthen a damaged one. */
  text: z.string().max(3 * MAX_PAGE_BYTES),
  /** Null if the history is empty. */
  cursor: historyCursorSchema.nullable(),
  /** True if the history lacks the requested position, as after a wipe. The page is then its first. */
  isRestarted: z.boolean(),
  hasMore: z.boolean(),
});
export type HistoryPage = z.infer<typeof historyPageSchema>;

/** Reads the lines of one of this host's histories that follow a position, or its first lines. */
export function readHistoryPage(history: string, after: HistoryCursor | null): HistoryPage {
  const files = listHistoryFiles(history).flatMap((path) => identifyHistoryFile(path) ?? []);
  const known = files.findIndex(({ file, size }) => file === after?.file && size >= after.bytes);
  const isRestarted = after !== null && known === -1;
  let [index, start] = known === -1 ? [0, 0] : [known, after?.bytes ?? 0];
  if (start === files[index]?.size && index + 1 < files.length) [index, start] = [index + 1, 0];
  const current = files[index];
  if (current === undefined) return { text: "", cursor: null, isRestarted, hasMore: false };
  const { path, file, size } = current;
  const bytes = withOpenFile(path, (fd) => readBytesAt(fd, start, Math.min(size - start, MAX_PAGE_BYTES)));
  // The supervisor may have rotated the file meanwhile.
  if (identifyHistoryFile(path)?.file !== file) return readHistoryPage(history, after);
  const lines = bytes.subarray(0, bytes.lastIndexOf("\n") + 1);
  const hasMore = start + bytes.length < size || index + 1 < files.length;
  // A partial line is still being written, unless it is overlong or in the rotated file.
  const end = start + (lines.length === 0 && hasMore ? bytes.length : lines.length);
  return { text: lines.toString(), cursor: { file, bytes: end }, isRestarted, hasMore };
}

/** Returns null if the file has no complete line yet. */
function identifyHistoryFile(path: string): { path: string; file: string; size: number } | null {
  if (!existsSync(path)) return null;
  return withOpenFile(path, (fd) => {
    const head = readBytesAt(fd, 0, IDENTITY_BYTES);
    const end = head.indexOf("\n");
    if (end === -1 && head.length < IDENTITY_BYTES) return null;
    const hash = createHash("sha256").update(end === -1 ? head : head.subarray(0, end));
    return { path, file: hash.digest("hex"), size: fstatSync(fd).size };
  });
}

const savedCursorSchema = z.object({ cursor: historyCursorSchema, copyBytes: z.number() });
const getCursorFile = (copy: string) => `${copy}.cursor`;
const getFileSize = (path: string) => statSync(path, { throwIfNoEntry: false })?.size ?? 0;

/** Returns the position in a peer's history up to which `copy` has it, or null if it must be fetched from the start. */
export function readHistoryCursor(copy: string): HistoryCursor | null {
  const saved = savedCursorSchema.safeParse(readJson(getCursorFile(copy))).data;
  // A power failure can truncate the copy. Readers skip the lines that are then fetched twice.
  return saved === undefined || getFileSize(copy) < saved.copyBytes ? null : saved.cursor;
}

/** Appends the events in a page to the copy of a peer's history. */
export function saveHistoryPage(copy: string, { text, cursor }: HistoryPage): void {
  if (cursor === null || (text === "" && cursor.bytes === readHistoryCursor(copy)?.bytes)) return;
  appendEventLines(copy, text.split("\n"));
  replaceJson(getCursorFile(copy), { cursor, copyBytes: getFileSize(copy) }, false);
}

/** Moves the events in the copy of a history that its host has lost to `inherited`, from where other hosts fetch them. */
export function inheritHistory(copy: string, inherited: string): void {
  const readLines = (path: string) => readText(path)?.split("\n") ?? [];
  const hashLine = (line: string) => createHash("sha256").update(line).digest("base64").slice(0, 12);
  const known = new Set(listHistoryFiles(inherited).flatMap((path) => readLines(path).map(hashLine)));
  for (const path of listHistoryFiles(copy)) {
    const missing = readLines(path).filter((line) => !known.has(hashLine(line)));
    appendEventLines(inherited, missing, true);
  }
  for (const path of [getCursorFile(copy), ...listHistoryFiles(copy)]) rmSync(path, { force: true });
}

function appendEventLines(history: string, lines: readonly string[], flush = false): void {
  const events = lines.filter((line) => Number.isFinite(parseHistoryLine(line)?.time));
  if (events.length === 0) return;
  createPrivateDir(dirname(history));
  rotateLog(history, HISTORY_MAX_BYTES, 1);
  appendFileSync(history, `${getLineStart(history)}${events.join("\n")}\n`, { mode: 0o600, flush });
}
