import { reinitVerb } from "../../operations/reinit.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import { printReinit } from "../print/reinit.ts";
import { printSteps } from "../print/steps.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [node = ""] = args;
  const request = { node, keep: options.keep !== false };
  return carryOut(invocation, open(io, options), reinitVerb, request, {
    plan: (plan, colours) =>
      printReinit(node, plan, colours) + printSteps(`reinit ${node}`, plan.steps, colours),
    result: ({ seconds }) => `${node} has a fresh copy of its master's data after ${seconds.toFixed(1)} s`,
  });
}
