import { switchoverVerb } from "../../operations/switchover.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import { printSwitchover, printSwitchoverPlan } from "../print/switchover.ts";
import { interruptible } from "../io.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = open(io, options);
  const request = { to: options.to ?? null, reason: options.reason ?? null };
  return carryOut(invocation, ctx, switchoverVerb, request, {
    plan: (plan, colours) => printSwitchoverPlan(ctx.topology.name, plan, colours),
    result: printSwitchover,
    interrupt: () => interruptible(io, `switching over ${ctx.topology.name}`),
  });
}
