import { UsageError } from "../../base/errors.ts";
import { restartOperation, type RestartResult, type RestartRequest } from "./restart.ts";
import type { RestartPlan } from "./plan-restart.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContextForStart } from "../../terminal/open-context.ts";
import { parseWaitOption } from "../../terminal/options.ts";
import { createInterruptSignal } from "../../terminal/io.ts";

/** Implements `vedette restart`: restarts one node, all nodes in turn, or all nodes at once. */
export async function runRestartCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const request = parseRestartRequest(invocation);
  const ctx = await openContextForStart(io, options);
  return runOperationInCli(invocation, ctx, restartOperation, request, {
    plan: renderRestartPlan,
    result: renderRestartResult,
    createSignal: (plan) =>
      createInterruptSignal(
        io,
        `restarting ${request.node ?? ctx.topology.name}`,
        describeInterruptHandling(plan),
      ),
  });
}

/**
 * Builds a restart request from the command line.
 * @throws UsageError if `--all-at-once` is combined with a node, or `--wait` is given without one
 */
export function parseRestartRequest({ args, options }: Invocation): RestartRequest {
  if (args.length > 0 && options.allAtOnce === true)
    throw new UsageError("--all-at-once restarts every node", {
      next: `leave it out to restart ${args[0]} alone`,
    });
  const waitMs = parseWaitOption(options);
  if (args.length === 0 && waitMs !== null)
    throw new UsageError("--wait is for the restart of one node", {
      next: "name it, or leave --wait out: each node is waited for as long as it comes further",
    });
  return { node: args[0] ?? null, allAtOnce: options.allAtOnce === true, waitMs };
}

/** Describes a restart plan in one line, including any switchover that it needs. */
export function renderRestartPlan({ strategy, order, switchoverFrom }: RestartPlan): string {
  if (strategy === "start") return "nothing runs: starts the cluster";
  if (strategy === "all-at-once") return `stops all ${order.length} nodes, then starts them`;
  const summary =
    order.length === 1 ? `restarts ${order[0]}` : `restarts ${order.join(", ")}, one after the other`;
  return switchoverFrom === null
    ? summary
    : `${summary}; before the turn of ${switchoverFrom} another node takes over as master`;
}

function describeInterruptHandling({ strategy }: RestartPlan): string {
  return strategy === "rolling"
    ? "waits for the node under way, and restarts no other"
    : "goes on to the end, for half a cluster serves nobody";
}

/** Describes a completed restart in one line: the nodes, the duration and the current master. */
export function renderRestartResult({ restarted, master, seconds }: RestartResult): string {
  const [only, ...others] = restarted;
  const summary = others.length === 0 ? `${only} is back` : `all ${restarted.length} nodes are back`;
  return `${summary} after ${seconds.toFixed(1)} s; ${master ?? "nobody"} is master`;
}
