import { factsOf, stepsOf, type Failover } from "../../operations/history/failovers.ts";
import { inWords, type Happening } from "../../operations/history/happenings.ts";
import type { Colours } from "./colours.ts";
import { table, wrap, WIDTH } from "./table.ts";
import { harmless, localStamp } from "./text.ts";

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

/** `vedette history --failovers`: a short block each, oldest first, with what is known and nothing else. */
export function printFailovers(failovers: readonly Failover[], colours: Colours): string {
  if (failovers.length === 0) return "the master has never been moved\n";
  return `${failovers.map((each) => block(each, colours)).join("\n\n")}\n`;
}

function block(failover: Failover, colours: Colours): string {
  const { kind, time, from, to, epoch } = failover;
  const moved = colours.bold(`${kind} ${from ?? "?"} → ${to ?? "?"}`);
  const facts = [
    ...factsOf(failover).flatMap(([label, text]) => fact(label, text)),
    ...stepsOf(failover).map(({ ms, text }) => `  ${`${Math.round(ms)}`.padStart(8)} ms  ${text}`),
    ...fact("told by", failover.sources.join(", ")),
  ];
  return [
    `${localStamp(time)}  ${moved}${epoch === null ? "" : `, epoch ${epoch}`}`,
    ...facts.map((line) => harmless(line)),
  ].join("\n");
}

const LABEL_WIDTH = 12;

function fact(label: string, text: string): string[] {
  if (text === "") return [];
  const [first = "", ...more] = wrap(text, WIDTH - LABEL_WIDTH);
  return [
    `  ${label.padEnd(LABEL_WIDTH - 2)}${first}`,
    ...more.map((line) => " ".repeat(LABEL_WIDTH) + line),
  ];
}
