import { startVerb, stopVerb } from "../../operations/one-node.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { openToStart, openAnyway } from "../open.ts";

export async function start(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [node = ""] = args;
  const request = { node, force: options.forceMaster === true };
  return carryOut(invocation, await openToStart(io, options), startVerb, request, {
    ...(options.dryRun === true && { plan: () => `starts ${node}` }),
    result: () => `${node} is starting. See how it comes up: vedette status`,
  });
}

export async function stop(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [node = ""] = args;
  const request = { node, force: options.force === true };
  return carryOut(invocation, openAnyway(io, options), stopVerb, request, {
    ...(options.dryRun === true && {
      plan: () => `stops ${node}, and nobody brings it back until it is started again`,
    }),
    result: () => `${node} is stopped and stays so. Start it again: vedette start ${node}`,
  });
}
