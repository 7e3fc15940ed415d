// What the markers in the archive say about other undos. See `REPAIR_MARKER`.
import * as z from "zod";
import { tryOrNull } from "../../base/errors.ts";
import { createWriteFilter, toWriteSelection, type WriteFilter } from "./write-filter.ts";

/** Each repair has the selection. Only the marker at the end of an undo has the other fields. */
const markerSchema = z.object({
  periods: z.array(z.object({ from: z.number(), until: z.number() })).min(1),
  patterns: z.array(z.string()),
  databases: z.array(z.number()).nullable(),
  commands: z.array(z.string()).nullable(),
  /** Set if the undo has only copied the keys. */
  intoDb: z.number().nullish(),
  /** The markers of the undos that it has corrected. */
  replaces: z.array(z.string()).optional(),
});

type MarkerEnd = Pick<z.infer<typeof markerSchema>, "intoDb" | "replaces">;

/**
 * The filters of other undos that have run since the selected writes, by their markers. A value without only the selected
 * writes would bring their damage back, so the replay leaves out their writes too.
 */
export type EarlierUndos = ReadonlyMap<string, WriteFilter>;

/** Returns the value of `REPAIR_MARKER` for an undo. */
export const formatUndoMarker = (filter: WriteFilter, end: MarkerEnd = {}): string =>
  JSON.stringify({ ...toWriteSelection(filter), ...end });

/** Returns true if a filter selects the repairs of other undos. A period such as `10m..now` must not do that by accident. */
export const selectsRepairs = ({ commands }: WriteFilter): boolean => commands?.includes("restore") === true;

/** Collects the undos that a scan of the archive passes. */
export class UndoHistory {
  /** Those that are in effect, by the marker of their repairs. One that may have taken another back counts as a key restore. */
  readonly undos = new Map<string, WriteFilter>();
  /** Those that a later one has corrected. */
  readonly replaced = new Set<string>();
  /** The filters of the completed `--into-db` copies. */
  readonly copies: WriteFilter[] = [];

  note(marker: string): void {
    if (this.undos.has(marker)) return;
    const parsed = markerSchema.safeParse(tryOrNull((): unknown => JSON.parse(marker))).data;
    if (parsed === undefined) return;
    const filter = createWriteFilter(parsed);
    for (const other of parsed.replaces ?? []) if (this.undos.delete(other)) this.replaced.add(other);
    if (typeof parsed.intoDb === "number") this.copies.push(filter);
    else if (!selectsRepairs(filter)) this.undos.set(formatUndoMarker(filter), filter);
  }
}
