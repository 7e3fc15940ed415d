import { switchoverOperation } from "../../operations/switchover.ts";
import { runOperationInCli } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { openContext } from "../open.ts";
import { renderSwitchoverResult, renderSwitchoverPlan } from "../print/switchover.ts";
import { createInterruptSignal } from "../io.ts";

/** Implements `vedette switchover`: moves the master role to a replica without losing acknowledged writes. */
export async function runSwitchoverCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openContext(io, options);
  const request = { to: options.to ?? null, reason: options.reason ?? null };
  return runOperationInCli(invocation, ctx, switchoverOperation, request, {
    plan: (plan, colors) => renderSwitchoverPlan(ctx.topology.name, plan, colors),
    result: renderSwitchoverResult,
    createSignal: () => createInterruptSignal(io, `switching over ${ctx.topology.name}`),
  });
}
