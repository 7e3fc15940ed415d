import { UsageError } from "../../errors.ts";
import { restartVerb, type Restarted, type RestartRequest } from "../../operations/restart.ts";
import type { RestartPlan } from "../../operations/plans/plan-restart.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { openToStart } from "../open.ts";
import { waitMsOf } from "../options.ts";
import { interruptible } from "../io.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const request = restartRequestOf(invocation);
  const ctx = await openToStart(io, options);
  return carryOut(invocation, ctx, restartVerb, request, {
    plan: printRestartPlan,
    result: printRestarted,
    interrupt: (shown) =>
      interruptible(io, `restarting ${request.node ?? ctx.topology.name}`, atInterrupt(shown)),
  });
}

export function restartRequestOf({ args, options }: Invocation): RestartRequest {
  if (args.length > 0 && options.allAtOnce === true)
    throw new UsageError("--all-at-once restarts every node", {
      next: `leave it out to restart ${args[0]} alone`,
    });
  const waitMs = waitMsOf(options);
  if (args.length === 0 && waitMs !== null)
    throw new UsageError("--wait is for the restart of one node", {
      next: "name it, or leave --wait out: each node is waited for as long as it comes further",
    });
  return { node: args[0] ?? null, allAtOnce: options.allAtOnce === true, waitMs };
}

export function printRestartPlan({ way, order, handsOver }: RestartPlan): string {
  if (way === "start") return "nothing runs: starts the cluster";
  if (way === "all-at-once") return `stops all ${order.length} nodes, then starts them`;
  const turns =
    order.length === 1 ? `restarts ${order[0]}` : `restarts ${order.join(", ")}, one after the other`;
  return handsOver === null
    ? turns
    : `${turns}; before the turn of ${handsOver} another node takes over as master`;
}

function atInterrupt({ way }: RestartPlan): string {
  return way === "one-by-one"
    ? "waits for the node under way, and restarts no other"
    : "goes on to the end, for half a cluster serves nobody";
}

export function printRestarted({ restarted, master, seconds }: Restarted): string {
  const [only, ...others] = restarted;
  const who = others.length === 0 ? `${only} is back` : `all ${restarted.length} nodes are back`;
  return `${who} after ${seconds.toFixed(1)} s; ${master ?? "nobody"} is master`;
}
