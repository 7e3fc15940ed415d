import type { StaleSentinelEntries } from "./plan-sentinel-reset.ts";
import { sentinelResetOperation } from "./reset-sentinels.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext } from "../../terminal/open-context.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderPlanSteps } from "../../terminal/render-steps.ts";

/** Implements `vedette sentinel reset`: removes stale replica and Sentinel entries from the Sentinels. */
export async function runSentinelResetCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const request = { all: options.all === true };
  return runOperationInCli(invocation, openContext(io, options), sentinelResetOperation, request, {
    plan: ({ stale, steps }, colors) =>
      steps.length === 0
        ? ""
        : renderStaleEntries(stale, colors) + renderPlanSteps("sentinel reset", steps, colors),
    result: ({ reset, remaining }, colors) =>
      reset.length > 0 && remaining.length === 0
        ? "all stale entries were removed"
        : renderStaleEntries(remaining, colors),
    hasFailed: ({ reset, remaining }) => reset.length > 0 && remaining.length > 0,
  });
}

/** Renders each Sentinel's stale entries: servers that it still tracks but that are not in the topology. */
function renderStaleEntries(stale: readonly StaleSentinelEntries[], colors: Colors): string {
  const affected = stale.filter(({ entries }) => entries.length > 0);
  if (affected.length === 0) return "no Sentinel has stale entries\n";
  const lines = affected.map(
    ({ node, entries }) => `${node} has stale entries: ${colors.yellow(entries.join(", "))}`,
  );
  return `${lines.join("\n")}\n`;
}
