import { VedetteError } from "../../base/errors.ts";
import { parseErrorDocument } from "../../base/reported-error.ts";
import type { NodeId, Topology } from "../../config/topology.ts";
import { requireNode } from "../../engine/context.ts";
import type { ConfirmationPrompt, Proposal } from "../../engine/operation.ts";
import { tryRunInSupervisorPod } from "../../runtimes/kubernetes/supervisor-pod.ts";
import type { RestartPlan } from "../lifecycle/plan-restart.ts";
import { isResyncRefusal } from "../lifecycle/resync-check.ts";

/** Plans a restart with a dry run in the supervisor's pod, and throws its refusal. */
export async function proposePodRestart(
  topology: Topology,
  node: NodeId | null,
): Promise<Proposal<RestartPlan>> {
  const argv = ["restart", ...(node === null ? [] : [requireNode(topology, node).id]), "--dry-run", "--json"];
  const { code, stdout, stderr } = await tryRunInSupervisorPod(
    topology,
    `restarting ${topology.name}`,
    ...argv,
  );
  // Pass the error on unchanged: it already includes the suggested command.
  if (code !== 0)
    throw parseErrorDocument(stdout) ?? new VedetteError(`restarting ${topology.name}: ${stderr}`);
  const {
    strategy,
    order,
    switchoverFrom,
    asMaster,
    costs,
    warnings = [],
    question,
  } = JSON.parse(stdout) as RestartPlan & {
    question: ConfirmationPrompt | null;
  };
  return {
    plan: { strategy, order, switchoverFrom, costs, warnings, ...(asMaster && { asMaster }) },
    question,
  };
}

/**
 * Runs `checkReplicasCanResync` for a rollout, and returns its warnings. Ignores the other preconditions of a restart,
 * because a rollout may be what repairs the cluster.
 */
export async function checkPodsCanResync(topology: Topology): Promise<string[]> {
  try {
    return (await proposePodRestart(topology, null)).plan.warnings ?? [];
  } catch (error) {
    if (error instanceof VedetteError && isResyncRefusal(error)) throw error;
    return [];
  }
}
