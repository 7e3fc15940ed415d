import { formatAdvice } from "../../base/program-name.ts";
import { vedette } from "../../base/remedy.ts";
import { startOperation, stopNodeOperation } from "./node-operations.ts";
import { runOperationInCli } from "../../terminal/run-operation.ts";
import type { Invocation } from "../../terminal/command.ts";
import {
  openContextForPlan,
  openPasswordOptionalContext,
  withGeneratedSecrets,
} from "../../terminal/open-context.ts";

/** Implements `vedette start`: starts one node. */
export async function runStartCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [node = ""] = args;
  const request = { node, force: options.asMaster === true };
  const ctx = await openContextForPlan(io, options);
  return runOperationInCli(invocation, ctx, withGeneratedSecrets(invocation, startOperation), request, {
    ...(options.dryRun === true && { plan: () => `start ${node}` }),
    result: () => `${node} is starting. To check its progress, run ${formatAdvice(vedette`status`)}`,
  });
}

/** Implements `vedette stop`: stops one node and keeps it stopped. */
export async function runStopCommand(invocation: Invocation): Promise<number> {
  const { io, args, options } = invocation;
  const [node = ""] = args;
  const request = { node, force: options.force === true };
  return runOperationInCli(invocation, openPasswordOptionalContext(io, options), stopNodeOperation, request, {
    ...(options.dryRun === true && {
      plan: () => `stop ${node} and keep it stopped until it is started manually`,
    }),
    result: () =>
      `${node} is stopped and will not be restarted automatically. To start it, run ${formatAdvice(vedette`start ${node}`)}`,
  });
}
