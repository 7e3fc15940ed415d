import * as z from "zod";
import { tryOrNull } from "../../base/errors.ts";
import { getKeyId, type ArchivedWrite, type KeyRef } from "./archived-writes.ts";
import {
  createWriteFilter,
  matchesTimeAndCommand,
  toWriteSelection,
  type WriteFilter,
} from "./write-filter.ts";

const selectionSchema = z.object({
  periods: z.array(z.object({ from: z.number(), until: z.number() })).min(1),
  patterns: z.array(z.string()),
  databases: z.array(z.number()).nullable(),
  commands: z.array(z.string()).nullable(),
});

/** Returns the value of `REPAIR_MARKER` for an undo. */
export const formatUndoMarker = (filter: WriteFilter): string => JSON.stringify(toWriteSelection(filter));

interface EarlierUndo {
  filter: WriteFilter;
  /** The IDs of the repaired keys for which the replay leaves out this undo's writes too. */
  included: Set<string>;
  /** Those that the replay has met only after their writes. */
  found: Set<string>;
}

/**
 * The other undos that have repaired a key after the selected writes. A value without only the selected writes would
 * bring their damage back, so their selection applies to those keys as well.
 */
export class EarlierUndos {
  /** By marker. Null for a key restore. */
  private readonly byMarker = new Map<string, EarlierUndo | null>();
  private undos: EarlierUndo[] = [];

  /** The start of the first included period (Unix ms), or Infinity. */
  get from(): number {
    return Math.min(...this.undos.map(({ filter }) => filter.from));
  }

  /** Notes a repair of an affected key. Returns true if it is from an undo that is included for this key. */
  noteRepair(marker: string, key: KeyRef): boolean {
    const undo = this.byMarker.getOrInsertComputed(marker, () => {
      const selection = selectionSchema.safeParse(tryOrNull((): unknown => JSON.parse(marker))).data;
      return selection
        ? { filter: createWriteFilter(selection), included: new Set(), found: new Set() }
        : null;
    });
    if (undo?.included.has(getKeyId(key)) === true) return true;
    undo?.found.add(getKeyId(key));
    return false;
  }

  /** Includes the repairs that have been noted. Returns false if there are no new ones. */
  includeFound(): boolean {
    this.undos = [...this.byMarker.values()].filter((undo) => undo !== null);
    const isChanged = this.undos.some(({ found }) => found.size > 0);
    for (const undo of this.undos) [undo.included, undo.found] = [undo.included.union(undo.found), new Set()];
    return isChanged;
  }

  /** Returns true if an included undo has selected a write for a key. */
  selects(write: ArchivedWrite, key: KeyRef): boolean {
    return this.undos.some(
      ({ filter, included }) => matchesTimeAndCommand(filter, write) && included.has(getKeyId(key)),
    );
  }

  /** Returns the names in a database for which an included undo has selected a flush. */
  listFlushedNames(write: ArchivedWrite, db: number): Buffer[] {
    return this.undos
      .filter(({ filter }) => matchesTimeAndCommand(filter, write))
      .flatMap(({ included }) => [...included].filter((id) => id.startsWith(`${db}:`)))
      .map((id) => Buffer.from(id.slice(id.indexOf(":") + 1), "latin1"));
  }
}
