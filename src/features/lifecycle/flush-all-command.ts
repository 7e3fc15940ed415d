import { flushOperation } from "./flush-all.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext } from "../../terminal/open-context.ts";
import { renderFlushResult, renderFlushPlan } from "./render-flush.ts";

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
