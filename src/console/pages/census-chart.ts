import { getGroupId } from "../../cluster/key-groups/key-census.ts";
import type { TopReport } from "../../features/resource-usage/top-report.ts";
import type { ChartData } from "../browser/chart-data.ts";

const MAX_CHARTED_GROUPS = 5;

/** Returns the used memory and the sizes of the largest groups of keys at each kept census. */
export function buildCensusChart({ memory: { groups }, history }: TopReport): ChartData {
  const charted = groups.slice(0, MAX_CHARTED_GROUPS);
  const lines = charted.map((group) => {
    const { pattern, database, type } = group;
    const isAmbiguous = charted.some((other) => other !== group && other.pattern === pattern);
    return {
      name: isAmbiguous ? `${pattern} (${type}, db ${database})` : pattern,
      values: history.map(
        (past) => past.groups[getGroupId(group)] ?? (past.unlistedGroupBytes === 0 ? 0 : null),
      ),
    };
  });
  return {
    unit: "bytes",
    max: null,
    times: history.map(({ time }) => Math.round(time / 1000)),
    series: [{ name: "used memory", values: history.map(({ usedBytes }) => usedBytes) }, ...lines].map(
      (line, style) => ({ ...line, style }),
    ),
  };
}
