import type { FlushResult, FlushPreview } from "./flush-all.ts";
import { renderTable, alignRight } from "../../terminal/table.ts";
import type { Colors } from "../../terminal/colors.ts";

/** Renders the number of keys in each database that `vedette flush-all` would delete. */
export function renderFlushPlan(cluster: string, { master, keys }: FlushPreview, colors: Colors): string {
  if (Object.keys(keys).length === 0) return "";
  const rows = Object.entries(keys).map(([database, count]) => [database, count.toLocaleString("en-US")]);
  return [
    `${colors.bold(cluster)}  master ${master}`,
    "",
    ...renderTable(["DATABASE", alignRight("KEYS")], rows),
    "",
  ].join("\n");
}

/**
 * Renders the result of `vedette flush-all`: the number of deleted keys, and any replicas that are not empty
 * yet.
 */
export function renderFlushResult(
  { cluster, master, deleted, replicas, ms }: FlushResult,
  colors: Colors,
): string {
  const total = Object.values(deleted).reduce((sum, count) => sum + count, 0);
  const pendingReplicas = replicas.filter((replica) => !replica.empty).map((replica) => replica.node);
  const lines = [
    `${total.toLocaleString("en-US")} keys of ${cluster} deleted through ${master}, after ${ms} ms`,
  ];
  if (pendingReplicas.length > 0)
    lines.push(colors.red(`not yet deleted on ${pendingReplicas.join(", ")}: vedette status`));
  else if (replicas.length > 0) lines.push(`${replicas.length} replicas have followed`);
  return [...lines, ""].join("\n");
}
