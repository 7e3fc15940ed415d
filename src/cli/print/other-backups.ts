import type { Left } from "../../operations/backup/kept/owner.ts";
import { age } from "./status.ts";
import { table, right } from "./table.ts";
import { showBytes } from "../../topology/units.ts";

/** What other clusters have left in the same place, under `vedette backup list`; empty without any. */
export function printOthers(left: readonly Left[], now: number): string {
  if (left.length === 0) return "";
  return [
    "",
    "",
    printLeft(left, now),
    "Nothing of that is deleted from here. `vedette restore ID` takes one; `vedette backup adopt NAME` makes all of NAME this cluster's own.",
  ].join("\n");
}

export function printLeft(left: readonly Left[], now: number): string {
  const rows = left.map(({ name, count, bytes, newest, origin }) => [
    name,
    String(count),
    showBytes(bytes),
    `${newest.id} (${age(now - newest.time)})`,
    origin === null ? "made before backups said whose they are" : `${origin.directory} on ${origin.host}`,
  ]);
  const columns = ["OF ANOTHER CLUSTER", right("COUNT"), right("SIZE"), "NEWEST", "MADE IN"];
  return table(columns, rows).join("\n");
}
