import type { Stale } from "../../operations/plans/plan-reset.ts";
import { resetVerb } from "../../operations/reset.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import type { Colours } from "../print/colours.ts";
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

/** The entries that each Sentinel remembers and the topology does not have. */
function printStale(stale: readonly Stale[], colours: Colours): string {
  const some = stale.filter(({ entries }) => entries.length > 0);
  if (some.length === 0) return "no Sentinel has stale entries\n";
  const lines = some.map(({ node, entries }) => `${node} remembers ${colours.yellow(entries.join(", "))}`);
  return `${lines.join("\n")}\n`;
}
