import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { pluralize } from "../../base/units.ts";
import { escapeName } from "../../base/untrusted-names.ts";
import type { Colors } from "../../terminal/colors.ts";
import { alignRight, renderTable } from "../../terminal/table.ts";
import { formatArchiveTime } from "../../data/archive/format/archive-chain.ts";
import type { ArchivedWrite } from "./archived-writes.ts";
import type { KeyRef } from "../../data/commands/command-keys.ts";
import { formatCommand, listArguments, type WriteCountsJson } from "./writes-json.ts";

const CHART_WIDTH = 20;
const CHART_LEVELS = " ▁▂▃▄▅▆▇█";
const MAX_LISTED_GROUPS = 30;
const MAX_LISTED_BURSTS = 50;
const MAX_VALUE_BYTES = 200;

/** Renders the largest groups with a chart each, and then the bursts and flushes of all groups. */
export function renderWriteCounts({ from, until, groups }: WriteCountsJson, colors: Colors): string {
  const total = groups.reduce((sum, { writes }) => sum + writes, 0);
  const headline = `${pluralize(total, "write")} from ${from} to ${until}`;
  if (total === 0) return headline;
  const rows = groups
    .slice(0, MAX_LISTED_GROUPS)
    .map(({ writes, db, command, prefix, first, last, counts }) => [
      String(writes),
      String(db),
      command,
      prefix ?? "-",
      `${first}..${last}`,
      `|${renderChart(counts)}|`,
    ]);
  const allBursts = groups.flatMap(({ db, command, prefix, bursts }) =>
    bursts.map((burst) => ({ ...burst, db, command, prefix })),
  );
  const bursts = allBursts
    .toSorted((a, b) => Number(b.prefix === null) - Number(a.prefix === null) || b.writes - a.writes)
    .slice(0, MAX_LISTED_BURSTS)
    .toSorted((a, b) => a.from.localeCompare(b.from))
    .map((each) => [
      String(each.writes),
      String(each.db),
      each.command,
      each.prefix ?? "-",
      `${each.from}..${each.until}`,
    ]);
  const columns = [alignRight("WRITES"), alignRight("DB"), "COMMAND", "PREFIX"];
  return [
    headline,
    "",
    ...renderTable([...columns, "FIRST..LAST", "OVER TIME"], rows),
    ...(groups.length > rows.length
      ? [`... and ${pluralize(groups.length - rows.length, "smaller group")}; narrow --keys or --command`]
      : []),
    ...(bursts.length === 0
      ? []
      : [
          "",
          colors.bold("Bursts, and commands without keys:"),
          ...renderTable([...columns, "PERIOD"], bursts),
          ...(allBursts.length > bursts.length
            ? [
                `... and ${pluralize(allBursts.length - bursts.length, "smaller burst")}; narrow the period, or add --json`,
              ]
            : []),
          "",
          `To preview the data without such writes, run ${formatAdvice(vedette`restore --undo PERIOD --keys PATTERN --command COMMAND --dry-run`)}.`,
        ]),
  ].join("\n");
}

/** Draws the average of several intervals as one bar. */
function renderChart(counts: readonly number[]): string {
  const width = Math.min(CHART_WIDTH, counts.length);
  const bars = Array.from({ length: width }, (_, bar) => {
    const part = counts.slice(
      Math.floor((bar * counts.length) / width),
      Math.floor(((bar + 1) * counts.length) / width),
    );
    return part.reduce((sum, count) => sum + count, 0) / part.length;
  });
  const highest = Math.max(...bars);
  return bars.map((bar) => CHART_LEVELS[Math.ceil((bar / highest) * (CHART_LEVELS.length - 1))]).join("");
}

/** Formats a write as one line, with its keys or with all arguments. */
export function formatWrite(write: ArchivedWrite, keys: readonly KeyRef[], withValues: boolean): string {
  const words = withValues ? listArguments(write) : keys.map(({ name }) => name);
  const quoted = words.map((word) => ` "${escapeName(word, MAX_VALUE_BYTES)}"`).join("");
  return `${formatArchiveTime(write.time)} db${write.db} ${formatCommand(write.name)}${quoted}`;
}
