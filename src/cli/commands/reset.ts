import { resetVerb } from "../../operations/reset.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import { printStale } from "../print/stale.ts";
import { printSteps } from "../print/steps.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const request = { all: options.all === true };
  return carryOut(invocation, open(io, options), resetVerb, request, {
    plan: ({ stale, steps }, colours) =>
      steps.length === 0 ? "" : printStale(stale, colours) + printSteps("reset", steps, colours),
    result: ({ reset, left }, colours) =>
      reset.length > 0 && left.length === 0 ? "no stale entries are left" : printStale(left, colours),
    failed: ({ reset, left }) => reset.length > 0 && left.length > 0,
  });
}
