import { downVerb } from "../../operations/down.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { openAnyway } from "../open.ts";
import { printSteps } from "../print/steps.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openAnyway(io, options);
  const request = { force: options.force === true };
  return carryOut(invocation, ctx, downVerb, request, {
    plan: ({ steps }, colours) => printSteps("down", steps, colours),
    result: ({ seconds, kept }) =>
      `${ctx.topology.name} is down after ${seconds.toFixed(1)} s; ${kept}. Start it again: vedette up`,
  });
}
