import { flushOperation } from "../../operations/flush-all.ts";
import { runOperationInCli } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { openContext } from "../open.ts";
import { renderFlushResult, renderFlushPlan } from "../print/flush.ts";

/** Implements `vedette flush-all`: deletes all keys. Returns 1 if a replica is not empty afterward. */
export async function runFlushAllCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openContext(io, options);
  const { name } = ctx.topology;
  return runOperationInCli(invocation, ctx, flushOperation, null, {
    plan: (plan, colors) => renderFlushPlan(name, plan, colors),
    result: (flush, colors) =>
      Object.keys(flush.deleted).length === 0
        ? `${name} holds no keys: nothing to delete`
        : renderFlushResult(flush, colors),
    hasFailed: ({ replicas }) => !replicas.every(({ empty }) => empty),
  });
}
