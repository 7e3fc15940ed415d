import { NODE_BOARD } from "./node.ts";
import { OVERVIEW } from "./overview.ts";
import type { Board, Panel } from "./panel.ts";
import { SENTINELS } from "./sentinels.ts";

/** Every dashboard, with its panels also in one list. */
export const BOARDS: readonly (Board & { panels: readonly Panel[] })[] = [
  OVERVIEW,
  NODE_BOARD,
  SENTINELS,
].map((board) => ({ ...board, panels: board.rows.flatMap(({ panels }) => panels) }));

/**
 * An expression as Grafana would send it, for a node (a regular expression) and a span such as `1m`. Whatever is no
 * variable of ours stays, such as the `$1` of label_replace.
 */
export function filledIn(expr: string, values: { cluster: string; node: string; interval: string }): string {
  const known: Record<string, string> = {
    cluster: values.cluster,
    node: values.node,
    __rate_interval: values.interval,
    __interval: values.interval,
    __range: values.interval,
  };
  return expr.replaceAll(
    /\$(?:\{(\w+)(?::\w+)?\}|(\w+))/g,
    (whole, braced?: string, bare?: string) => known[braced ?? bare ?? ""] ?? whole,
  );
}
