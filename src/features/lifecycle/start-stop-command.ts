import { startOperation, stopOperation } from "./node-operations.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import { openContextForStart, openLenientContext } from "../../terminal/open-context.ts";

/** Implements `vedette start`: starts one node. */
export async function runStartCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [node = ""] = args;
  const request = { node, force: options.forceMaster === true };
  return runOperationInCli(invocation, await openContextForStart(io, options), startOperation, request, {
    ...(options.dryRun === true && { plan: () => `starts ${node}` }),
    result: () => `${node} is starting. See how it comes up: vedette status`,
  });
}

/** Implements `vedette stop`: stops one node and keeps it stopped. */
export async function runStopCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [node = ""] = args;
  const request = { node, force: options.force === true };
  return runOperationInCli(invocation, openLenientContext(io, options), stopOperation, request, {
    ...(options.dryRun === true && {
      plan: () => `stops ${node}, and nobody brings it back until it is started again`,
    }),
    result: () => `${node} is stopped and stays so. Start it again: vedette start ${node}`,
  });
}
