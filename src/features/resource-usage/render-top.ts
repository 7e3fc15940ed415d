import measureWidth from "fast-string-width";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Colors } from "../../terminal/colors.ts";
import { TERMINAL_WIDTH, wrapText } from "../../terminal/table.ts";
import { renderActivity } from "./activity/render-activity.ts";
import { renderMemoryReport } from "./memory/render-memory.ts";
import type { TopReport } from "./top-report.ts";

/** `--json` has all rows. */
const MAX_TABLE_ROWS = 10;
const CUT_NOTICE = "... (enlarge the terminal, or pipe the output to see the rest)";

/**
 * Renders one screen of `vedette top`. To fit it, the tables get fewer rows, and then the end is cut.
 * @param screen the terminal's size. A missing or zero value means no limit.
 */
export function renderTop(
  { memory, activity, activityError }: TopReport,
  now: number,
  colors: Colors,
  screen: { rows?: number; columns?: number } = {},
): string {
  const [height, columns] = [screen.rows || Infinity, screen.columns || Infinity];
  const width = Math.min(columns, TERMINAL_WIDTH);
  const failure = formatAdvice(advise`${activityError ?? ""}; run ${vedette`status`} for details`);
  const render = (rows: number) => {
    const [groups, largeKeys] = [memory.groups.slice(0, rows), memory.largeKeys.slice(0, rows)];
    return [
      ...renderMemoryReport({ ...memory, groups, largeKeys }, now, colors, width),
      "",
      ...(activity === null
        ? wrapText(failure, width).map((line) => colors.red(line))
        : renderActivity(activity, colors, rows, width)),
    ];
  };
  // The terminal wraps a long line, and the cursor needs a row of its own.
  const fits = (lines: readonly string[]) =>
    lines.reduce((sum, line) => sum + Math.max(1, Math.ceil(measureWidth(line) / columns)), 0) < height;
  for (let rows = MAX_TABLE_ROWS; rows > 0; rows--) {
    const lines = render(rows);
    if (fits(lines)) return lines.join("\n");
  }
  const dense = render(1).filter((line) => line !== "");
  if (fits(dense)) return dense.join("\n");
  while (dense.length > 1 && !fits([...dense, CUT_NOTICE])) dense.pop();
  return [...dense, colors.dim(CUT_NOTICE)].join("\n");
}
