import type { Context } from "../operations/context.ts";
import type { Operation } from "../operations/verb.ts";
import type { Invocation } from "./command.ts";
import { confirmAction, printJson } from "./io.ts";
import { NO_COLORS, type Colors } from "./print/colours.ts";

/** The presentation of a verb in a terminal. */
export interface OperationPresenter<Plan, Result> {
  /** Empty where there is nothing to do; left out where the question, or the command itself, says all of it. */
  plan?: (plan: Plan, colors: Colors) => string;
  result: (result: Result, colors: Colors) => string;
  /** Listens for Ctrl-C, for verbs that heed it; without it the process ends where it is, and the next call goes on. */
  createSignal?: (plan: Plan) => AbortSignal;
  /** Of a command that could be interrupted before, in place of `interrupt`. */
  signal?: AbortSignal;
  /** True for what was done and has not led where it should: exit code 1. */
  hasFailed?: (result: Result) => boolean;
  /** The work that remains to be done once the result is out: files to write, or an error to end with. */
  afterResult?: (result: Result) => void | Promise<void>;
}

/**
 * Shows what a verb would do, asks where that costs something, and does it: what the commands that change a cluster have in
 * common. Returns the exit code.
 */
export async function runOperationInCli<
  Request,
  Plan extends object,
  Result extends object,
  On extends Pick<Context, "topology">,
>(
  { io, options }: Pick<Invocation, "io" | "options">,
  ctx: On,
  operation: Operation<Request, Plan, Result, On>,
  request: Request,
  presenter: OperationPresenter<Plan, Result>,
): Promise<number> {
  const { name: cluster } = ctx.topology;
  const { plan, question } = await operation.propose(ctx, request, options.dryRun === true);
  if (options.dryRun === true) {
    const renderPlan = (colors: Colors) =>
      presenter.plan?.(plan, colors) || question?.text || "nothing to do";
    if (options.json === true)
      printJson(io, { schema: 1, cluster, ...plan, question, words: renderPlan(NO_COLORS) });
    else io.out(renderPlan(io.colors));
    return 0;
  }
  const planText = options.json === true ? "" : (presenter.plan?.(plan, io.colors) ?? "");
  if (planText !== "") io.log(planText);
  if (question !== null && !(await confirmAction(io, options.yes === true, question, cluster))) return 1;
  const signal = presenter.createSignal?.(plan) ?? presenter.signal ?? new AbortController().signal;
  const result = await operation.run(ctx, request, plan, signal);
  if (options.json === true) printJson(io, { schema: 1, cluster, ...(operation.toJson?.(result) ?? result) });
  else io.out(presenter.result(result, io.colors));
  await presenter.afterResult?.(result);
  return presenter.hasFailed?.(result) === true ? 1 : 0;
}
