import { inWords, type Happening } from "../../operations/history/happenings.ts";
import { coloursFor } from "./colours.ts";
import { table } from "./table.ts";
import { harmless, localStamp } from "./text.ts";

/** `vedette history`: what happened to the cluster, oldest first, one line each. */
export function printHistory(happenings: readonly Happening[], colour: boolean): string {
  if (happenings.length === 0) return "nothing has happened yet\n";
  const colours = coloursFor(colour);
  const columns = [
    { title: "WHEN" },
    { title: "WHAT" },
    { title: "WHERE" },
    { title: "EPOCH" },
    { title: "WHY" },
  ];
  const rows = happenings.map((each) => {
    const { what, where, epoch, why } = inWords(each);
    const shown = "failover" in each ? colours.bold(what) : what === "gave-up" ? colours.red(what) : what;
    return [localStamp(each.time), shown, where, epoch, harmless(why)];
  });
  return `${table(columns, rows).join("\n")}\n`;
}
