import type { Colors } from "../../../terminal/colors.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { createInterruptAbortSignal } from "../../../terminal/io.ts";
import { openContext } from "../../../terminal/open-context.ts";
import { renderPlanSteps } from "../../../terminal/render-steps.ts";
import { runOperationInCli } from "../../../terminal/run-operation.ts";
import { renderTable, alignRight } from "../../../terminal/table.ts";
import type { SwitchoverPlan } from "./plan-switchover.ts";
import { switchoverOperation, type SwitchoverResult } from "./switchover.ts";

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

/** Renders a switchover plan: its steps, and the roles before and after. */
export function renderSwitchoverPlan(cluster: string, plan: SwitchoverPlan, colors: Colors): string {
  const { from, to, replicas, steps } = plan;
  const rows = [
    [colors.bold("master"), from, colors.green(to)],
    ["replicas", replicas.before.join(", "), replicas.after.join(", ")],
  ];
  const stepList = renderPlanSteps(`switchover of ${cluster}`, steps, colors);
  return [stepList, ...renderTable(["", "BEFORE", "AFTER"], rows), ""].join("\n");
}

/**
 * Renders the result of a switchover: its timeline, the new master, how long writes were paused, and whether
 * it was verified that no write was lost.
 */
export function renderSwitchoverResult(result: SwitchoverResult, colors: Colors): string {
  const { from, to, promoted, epoch, epochBefore, durationsMs, pausedMs, offset, demotionOffset, lost } =
    result;
  const sincePause = (ms: number) => formatMs(durationsMs.caughtUp + ms);
  const caughtUp = [`${to} caught up (offset ${offset})`, sincePause(0)];
  const rows = result.coordinated
    ? [
        caughtUp,
        [`${from} and ${promoted} swapped roles (coordinated failover)`, sincePause(durationsMs.promoted)],
        ["the Sentinels and replicas were notified; writes resumed", formatMs(pausedMs)],
      ]
    : [
        caughtUp,
        ["a Sentinel accepted the failover request", sincePause(durationsMs.requested)],
        [`${promoted} was promoted`, sincePause(durationsMs.promoted)],
        [`${from} was demoted; writes resumed`, formatMs(pausedMs)],
        ["the other Sentinels and replicas were notified", sincePause(durationsMs.propagated)],
      ];
  const lossSummary =
    lost === 0
      ? colors.green("0 acknowledged writes lost: no writes were accepted during the switchover")
      : colors.yellow(
          `could not verify that no writes were lost: the old master's offset went from ${offset} to ${demotionOffset ?? "unknown"} during the switchover`,
        );
  return [
    "",
    ...renderTable(["EVENT", alignRight("SINCE WRITE PAUSE")], rows),
    "",
    `master ${from} → ${colors.bold(promoted)}, config epoch ${epochBefore ?? "-"} → ${epoch}`,
    `writes paused for ${formatMs(pausedMs)}`,
    lossSummary,
    "",
  ].join("\n");
}

function formatMs(value: number): string {
  return `${Math.round(value)} ms`;
}
