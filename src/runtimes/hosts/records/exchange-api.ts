import * as z from "zod";
import { HISTORY_FILES, historyCursorSchema, historyPageSchema } from "./history-copies.ts";
import { parseRecordFileName } from "./record-files.ts";

/** A larger record stays on its host. Only the key digests of lost writes come close. */
export const MAX_RECORD_BYTES = 16 * 1024 * 1024;
const MAX_RECORD_FILES = 10_000;

const fileNameSchema = z.string().refine((file) => parseRecordFileName(file) !== null);
/** For each file in `records/`, a text that changes with its content. */
const stampsSchema = z
  .record(fileNameSchema, z.string().max(64))
  .refine((stamps) => Object.keys(stamps).length <= MAX_RECORD_FILES);

/** What the caller already has of a host's files. */
export const knownFilesSchema = z.object({
  stamps: stampsSchema,
  cursors: z.record(z.enum(HISTORY_FILES), historyCursorSchema.nullable()),
});
export type KnownFiles = z.infer<typeof knownFilesSchema>;

export const changesSchema = z.object({
  stamps: stampsSchema,
  /** The content of changed files. If it lacks one, the caller asks again. */
  contents: z.record(fileNameSchema, z.string().max(MAX_RECORD_BYTES)),
  pages: z.record(z.enum(HISTORY_FILES), historyPageSchema),
});
export type Changes = z.infer<typeof changesSchema>;

/** The methods of `RecordExchange` that other processes call. */
export interface RecordExchangeApi {
  /** Returns the changes of this host's own records and histories. It never includes the copy of a peer's. */
  getChanges(known: KnownFiles): Promise<Changes>;
  /** Updates this host's copy of these peers' records and histories. Skips a peer that fails. */
  fetchChanges(hostNames: readonly string[]): Promise<void>;
}
