import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { pluralize } from "../../base/units.ts";
import type { Colors } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext } from "../../terminal/open-context.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import { renderTable, alignRight } from "../../terminal/table.ts";
import { flushOperation, type FlushResult, type FlushPreview } from "./flush-all.ts";

/** Implements `vedette flush-all`: deletes all keys. Returns 1 if a replica is not empty afterward. */
export async function runFlushAllCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openContext(io, options);
  const { name } = ctx.topology;
  return runOperationInCli(invocation, ctx, flushOperation, null, {
    plan: (plan, colors) => renderFlushPlan(name, plan, colors),
    result: (flush, colors) =>
      Object.keys(flush.deleted).length === 0
        ? `${name} has no keys: nothing to delete`
        : renderFlushResult(flush, colors),
    hasFailed: ({ replicas }) => !replicas.every(({ empty }) => empty),
  });
}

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
      colors.red(
        `the keys are not yet deleted on ${pendingReplicas.join(", ")}; run ${formatAdvice(vedette`status`)}`,
      ),
    );
  else if (replicas.length > 0) lines.push(`${pluralize(replicas.length, "replica")} applied the flush`);
  return [...lines, ""].join("\n");
}
