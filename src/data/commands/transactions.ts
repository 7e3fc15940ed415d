/** Where a command stands: alone, or as the `MULTI`, in the body or as the `EXEC` of a transaction. A script appears as a transaction. */
export type TransactionPart = "alone" | "multi" | "body" | "exec";

/** Returns the part of the command with this lowercase name, given the part of the command before it. */
export function getTransactionPart(name: string, previous: TransactionPart): TransactionPart {
  if (name === "multi" || name === "exec") return name;
  return isTransactionOpen(previous) ? "body" : "alone";
}

/** Returns true if an `EXEC` must still follow. */
export const isTransactionOpen = (part: TransactionPart): boolean => part === "multi" || part === "body";

/** Returns true for `MULTI` and `EXEC`. */
export const isTransactionBoundary = (part: TransactionPart): boolean => part === "multi" || part === "exec";

/**
 * Groups commands into units: a single command, or a transaction. Drops a transaction without `EXEC`, as Redis does when it
 * loads an AOF (aof.c, loadSingleAppendOnlyFile).
 */
export class UnitCollector<Item> {
  private items: Item[] = [];

  /** Adds the next command, with null to leave it out of its unit. Returns the unit that it completes, unless that is empty. */
  add(part: TransactionPart, item: Item | null): Item[] | null {
    if (part === "alone") return item === null ? null : [item];
    if (part === "multi") this.items = [];
    if (item !== null) this.items.push(item);
    const { items } = this;
    if (isTransactionOpen(part) || items.length === 0) return null;
    this.items = [];
    return items;
  }
}
