import { switchoverOperation } from "./switchover.ts";
import { runOperationInCli } from "../../../terminal/run-operation.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { openContext } from "../../../terminal/open-context.ts";
import { renderSwitchoverResult, renderSwitchoverPlan } from "./render-switchover.ts";
import { createInterruptAbortSignal } from "../../../terminal/io.ts";

/** Implements `vedette switchover`: moves the master role to a replica without losing acknowledged writes. */
export async function runSwitchoverCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openContext(io, options);
  const request = { to: options.to ?? null, reason: options.reason ?? null };
  return runOperationInCli(invocation, ctx, switchoverOperation, request, {
    plan: (plan, colors) => renderSwitchoverPlan(ctx.topology.name, plan, colors),
    result: renderSwitchoverResult,
    createSignal: () => createInterruptAbortSignal(io, `switching over ${ctx.topology.name}`),
  });
}
