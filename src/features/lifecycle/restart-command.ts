import { UsageError } from "../../base/errors.ts";
import { restartOperation, type RestartResult, type RestartRequest } from "./restart.ts";
import type { RestartPlan } from "./plan-restart.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext, openContextForPlan, withGeneratedSecrets } from "../../terminal/open-context.ts";
import { parseWaitOption } from "../../terminal/options.ts";
import { createInterruptAbortSignal, printJson } from "../../terminal/io.ts";
import { recordProgress } from "../../engine/operation-progress.ts";
import { drainLocalHost, prepareRollingReboot, waitForLocalHostRejoin } from "./reboot-phases.ts";

/** Implements `vedette restart`: restarts one node, all nodes in turn, or all nodes at once. */
export async function runRestartCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  if (options.rebootPhase !== undefined) return runRebootPhase(invocation);
  if (options.reboot === true) throw new UsageError("--reboot applies only to a cluster with `hosts`");
  const request = parseRestartRequest(invocation);
  const ctx = await openContextForPlan(io, options);
  return runOperationInCli(invocation, ctx, withGeneratedSecrets(invocation, restartOperation), request, {
    plan: renderRestartPlan,
    result: renderRestartResult,
    createSignal: (plan) =>
      createInterruptAbortSignal(
        io,
        `restarting ${request.node ?? ctx.topology.name}`,
        describeInterruptHandling(plan),
      ),
  });
}

/** Runs one phase of a rolling reboot on this host, for the workstation that coordinates it. */
async function runRebootPhase({ io, options }: Invocation): Promise<number> {
  const ctx = openContext(io, options);
  const recordRemainingHosts = async () => {
    const remaining = options.rebootRemaining?.split(",").filter(Boolean);
    if (remaining !== undefined)
      await recordProgress(ctx, { operation: "rolling reboot", by: "vedette restart" }, remaining);
  };
  if (options.rebootPhase === "plan") printJson(io, await prepareRollingReboot(ctx));
  else if (options.rebootPhase === "rejoin") {
    await waitForLocalHostRejoin(ctx);
    await recordRemainingHosts();
  } else {
    await recordRemainingHosts();
    await drainLocalHost(ctx, new AbortController().signal, () => io.out("drained"));
  }
  return 0;
}

/**
 * Builds a restart request from the command line.
 * @throws UsageError if `--all-at-once` is combined with a node, or `--wait` is given without one
 */
export function parseRestartRequest({ args, options }: Invocation): RestartRequest {
  if (args.length > 0 && options.allAtOnce === true)
    throw new UsageError("--all-at-once restarts every node and cannot be combined with a node name", {
      next: `omit --all-at-once to restart only ${args[0]}`,
    });
  const waitMs = parseWaitOption(options);
  if (args.length === 0 && waitMs !== null)
    throw new UsageError("--wait applies only when restarting a single node", {
      next: "specify a node, or omit --wait to wait for each node as long as its sync makes progress",
    });
  return {
    node: args[0] ?? null,
    allAtOnce: options.allAtOnce === true,
    waitMs,
    ...(options.evictionChecked === true && { isEvictionChecked: true }),
  };
}

/** Describes a restart plan in one line, including any switchover that it needs. */
export function renderRestartPlan({ strategy, order, switchoverFrom }: RestartPlan): string {
  if (strategy === "start") return "start the cluster, which is not running";
  if (strategy === "all-at-once") return `stop all ${order.length} nodes, then start them`;
  const summary = order.length === 1 ? `restart ${order[0]}` : `restart ${order.join(", ")}, one at a time`;
  return switchoverFrom === null
    ? summary
    : `${summary}; switch over to another node before restarting the master ${switchoverFrom}`;
}

function describeInterruptHandling({ strategy }: RestartPlan): string {
  return strategy === "rolling"
    ? "waiting for the current node to finish restarting; no other nodes will be restarted"
    : "completing the operation, because a partially started cluster cannot serve clients";
}

/** Describes a completed restart in one line: the nodes, the duration and the current master. */
export function renderRestartResult({ restarted, master, seconds }: RestartResult): string {
  const [only, ...others] = restarted;
  const summary = others.length === 0 ? `${only} restarted` : `all ${restarted.length} nodes restarted`;
  return `${summary} in ${seconds.toFixed(1)} s; ${master ?? "no node"} is master`;
}
