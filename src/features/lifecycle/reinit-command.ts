import prettyBytes from "pretty-bytes";
import { reinitOperation, type ReinitPlan } from "./reinit.ts";
import type { NodeId } from "../../config/topology.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContext } from "../../terminal/open-context.ts";
import type { Colors } from "../../terminal/colors.ts";
import { renderPlanSteps } from "../../terminal/render-steps.ts";

/** Implements `vedette reinit`: rebuilds a replica from the master's data. */
export async function runReinitCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [node = ""] = args;
  const request = { node, keepOldData: options.keep !== false };
  return runOperationInCli(invocation, openContext(io, options), reinitOperation, request, {
    plan: (plan, colors) =>
      renderReinitImpact(node, plan, colors) + renderPlanSteps(`reinit ${node}`, plan.steps, colors),
    result: ({ seconds }) => `${node} completed a full resync from the master in ${seconds.toFixed(1)} s`,
  });
}

/** Renders the data that a reinit deletes and its impact on the cluster while it runs. */
function renderReinitImpact(node: NodeId, { diskSpace, costs, losses }: ReinitPlan, colors: Colors): string {
  const leftovers = diskSpace.asideLocations
    .map((path) => ` and ${path} (set aside by an earlier operation)`)
    .join("");
  const lines = [
    `This deletes the data of ${colors.bold(node)} (${prettyBytes(diskSpace.bytes)})${leftovers}.`,
    ...[...losses, ...costs].map((cost) => colors.yellow(`Warning: ${cost}.`)),
  ];
  return `${lines.join("\n")}\n`;
}
