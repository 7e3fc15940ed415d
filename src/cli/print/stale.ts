import type { Stale } from "../../operations/plans/plan-reset.ts";
import type { Colours } from "./colours.ts";

/** What each Sentinel remembers and the topology does not have. */
export function printStale(stale: readonly Stale[], colours: Colours): string {
  const some = stale.filter(({ entries }) => entries.length > 0);
  if (some.length === 0) return "no Sentinel has stale entries\n";
  const lines = some.map(({ node, entries }) => `${node} remembers ${colours.yellow(entries.join(", "))}`);
  return `${lines.join("\n")}\n`;
}
