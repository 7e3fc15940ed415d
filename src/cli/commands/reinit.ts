import prettyBytes from "pretty-bytes";
import { reinitVerb, type ReinitPlan } from "../../operations/reinit.ts";
import type { NodeId } from "../../topology/model.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import type { Colours } from "../print/colours.ts";
import { printSteps } from "../print/steps.ts";

export async function run(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [node = ""] = args;
  const request = { node, keep: options.keep !== false };
  return carryOut(invocation, open(io, options), reinitVerb, request, {
    plan: (plan, colours) =>
      printReinit(node, plan, colours) + printSteps(`reinit ${node}`, plan.steps, colours),
    result: ({ seconds }) => `${node} has a fresh copy of its master's data after ${seconds.toFixed(1)} s`,
  });
}

/** The data that a rebuild deletes, and what the cluster goes without meanwhile. */
function printReinit(node: NodeId, { room, costs }: ReinitPlan, colours: Colours): string {
  const older = room.aside.map((path) => `, and ${path}, left by an earlier attempt`).join("");
  const lines = [
    `This deletes the data of ${colours.bold(node)}, ${prettyBytes(room.bytes)}${older}.`,
    ...costs.map((cost) => colours.yellow(`Meanwhile ${cost}.`)),
  ];
  return `${lines.join("\n")}\n`;
}
