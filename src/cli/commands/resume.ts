import { resumeVerb } from "../../operations/pause.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import { printResumed } from "../print/pause.ts";
import { printSteps } from "../print/steps.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = open(io, options);
  const expired = options.expired === true;
  const request = { expired };
  return carryOut(invocation, ctx, resumeVerb, request, {
    plan: ({ steps }, colours) => printSteps("resume", steps, colours),
    result: ({ paused, left }, colours) =>
      expired && !paused ? "no pause is over" : printResumed(ctx.topology, paused ? left : null, colours),
    failed: ({ left }) => left.length > 0,
  });
}
