import * as z from "zod";
import { tryOrNull } from "../../base/errors.ts";
import { createWriteFilter, toWriteSelection, type WriteFilter } from "./write-filter.ts";

const selectionSchema = z.object({
  periods: z.array(z.object({ from: z.number(), until: z.number() })).min(1),
  patterns: z.array(z.string()),
  databases: z.array(z.number()).nullable(),
  commands: z.array(z.string()).nullable(),
});

/**
 * The filters of other undos that have run since the selected writes, by their markers. A value without only the selected
 * writes would bring their damage back, so the replay leaves out their writes too.
 */
export type EarlierUndos = ReadonlyMap<string, WriteFilter>;

/** Returns the value of `REPAIR_MARKER` for an undo. */
export const formatUndoMarker = (filter: WriteFilter): string => JSON.stringify(toWriteSelection(filter));

/** Returns true if a filter selects the repairs of other undos. A period such as `10m..now` must not do that by accident. */
export const selectsRepairs = ({ commands }: WriteFilter): boolean => commands?.includes("restore") === true;

/** Returns the filter of an undo. Null for a key restore, and for an undo that may have taken another one back. */
export function parseUndoMarker(marker: string): WriteFilter | null {
  const selection = selectionSchema.safeParse(tryOrNull((): unknown => JSON.parse(marker))).data;
  const filter = selection === undefined ? null : createWriteFilter(selection);
  return filter === null || selectsRepairs(filter) ? null : filter;
}
