import { inWords, type Happening } from "../../operations/history/happenings.ts";
import { table } from "./table.ts";
import { harmless, localStamp } from "./text.ts";
import type { Colours } from "./colours.ts";

/** `vedette history`: what happened to the cluster, oldest first, one line each. */
export function printHistory(happenings: readonly Happening[], colours: Colours): string {
  if (happenings.length === 0) return "nothing has happened yet\n";
  const columns = ["WHEN", "WHAT", "WHERE", "EPOCH", "WHY"];
  const rows = happenings.map((each) => {
    const { what, where, epoch, why } = inWords(each);
    const shown = "failover" in each ? colours.bold(what) : what === "gave-up" ? colours.red(what) : what;
    return [localStamp(each.time), shown, where, epoch, harmless(why)];
  });
  return `${table(columns, rows).join("\n")}\n`;
}
