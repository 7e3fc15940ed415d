import type { FlushResult, FlushPreview } from "./flush-all.ts";
import { renderTable, alignRight } from "../../terminal/table.ts";
import type { Colors } from "../../terminal/colors.ts";
import { pluralize } from "../../base/units.ts";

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
    `deleted ${total.toLocaleString("en-US")} keys from ${cluster} (master ${master}) in ${ms} ms`,
  ];
  if (pendingReplicas.length > 0)
    lines.push(
      colors.red(`the keys are not yet deleted on ${pendingReplicas.join(", ")}; run \`vedette status\``),
    );
  else if (replicas.length > 0) lines.push(`${pluralize(replicas.length, "replica")} applied the flush`);
  return [...lines, ""].join("\n");
}
