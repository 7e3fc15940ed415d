import { flushVerb } from "../../operations/flush-all.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import { printFlush, printFlushSight } from "../print/flush.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = open(io, options);
  const { name } = ctx.topology;
  return carryOut(invocation, ctx, flushVerb, null, {
    plan: (sight, colours) => printFlushSight(name, sight, colours),
    result: (flush, colours) =>
      Object.keys(flush.deleted).length === 0
        ? `${name} holds no keys: nothing to delete`
        : printFlush(flush, colours),
    failed: ({ replicas }) => !replicas.every(({ empty }) => empty),
  });
}
