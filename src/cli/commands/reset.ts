import type { StaleSentinelEntries } from "../../operations/plans/plan-reset.ts";
import { resetOperation } from "../../operations/reset.ts";
import { runOperationInCli } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { openContext } from "../open.ts";
import type { Colors } from "../print/colours.ts";
import { renderPlanSteps } from "../print/steps.ts";

/** Implements `vedette reset`: removes stale replica and Sentinel entries from the Sentinels. */
export async function runResetCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const request = { all: options.all === true };
  return runOperationInCli(invocation, openContext(io, options), resetOperation, request, {
    plan: ({ stale, steps }, colors) =>
      steps.length === 0 ? "" : renderStaleEntries(stale, colors) + renderPlanSteps("reset", steps, colors),
    result: ({ reset, remaining }, colors) =>
      reset.length > 0 && remaining.length === 0
        ? "no stale entries are left"
        : renderStaleEntries(remaining, colors),
    hasFailed: ({ reset, remaining }) => reset.length > 0 && remaining.length > 0,
  });
}

/** Renders each Sentinel's stale entries: servers that it still tracks but that are not in the topology. */
function renderStaleEntries(stale: readonly StaleSentinelEntries[], colors: Colors): string {
  const affected = stale.filter(({ entries }) => entries.length > 0);
  if (affected.length === 0) return "no Sentinel has stale entries\n";
  const lines = affected.map(({ node, entries }) => `${node} remembers ${colors.yellow(entries.join(", "))}`);
  return `${lines.join("\n")}\n`;
}
