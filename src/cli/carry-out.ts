import type { Context } from "../operations/context.ts";
import type { Verb } from "../operations/verb.ts";
import type { Invocation } from "./command.ts";
import { agreed, json } from "./io.ts";
import { PLAIN, type Colours } from "./print/colours.ts";

/** The presentation of a verb in a terminal. */
export interface Screens<Plan, Result> {
  /** Empty where there is nothing to do; left out where the question, or the command itself, says all of it. */
  plan?: (plan: Plan, colours: Colours) => string;
  result: (result: Result, colours: Colours) => string;
  /** Listens for Ctrl-C, for verbs that heed it; without it the process ends where it is, and the next call goes on. */
  interrupt?: (plan: Plan) => AbortSignal;
  /** Of a command that could be interrupted before, in place of `interrupt`. */
  signal?: AbortSignal;
  /** True for what was done and has not led where it should: exit code 1. */
  failed?: (result: Result) => boolean;
  /** The work that remains to be done once the result is out: files to write, or an error to end with. */
  afterwards?: (result: Result) => void | Promise<void>;
}

/**
 * Shows what a verb would do, asks where that costs something, and does it: what the commands that change a cluster have in
 * common. Returns the exit code.
 */
export async function carryOut<
  Request,
  Plan extends object,
  Result extends object,
  On extends Pick<Context, "topology">,
>(
  { io, options }: Pick<Invocation, "io" | "options">,
  ctx: On,
  verb: Verb<Request, Plan, Result, On>,
  request: Request,
  screens: Screens<Plan, Result>,
): Promise<number> {
  const { name: cluster } = ctx.topology;
  const { plan, question } = await verb.propose(ctx, request, options.dryRun === true);
  if (options.dryRun === true) {
    const words = (colours: Colours) => screens.plan?.(plan, colours) || question?.text || "nothing to do";
    if (options.json === true) json(io, { schema: 1, cluster, ...plan, question, words: words(PLAIN) });
    else io.out(words(io.colours));
    return 0;
  }
  const shown = options.json === true ? "" : (screens.plan?.(plan, io.colours) ?? "");
  if (shown !== "") io.note(shown);
  if (question !== null && !(await agreed(io, options.yes === true, question, cluster))) return 1;
  const signal = screens.interrupt?.(plan) ?? screens.signal ?? new AbortController().signal;
  const result = await verb.run(ctx, request, plan, signal);
  if (options.json === true) json(io, { schema: 1, cluster, ...(verb.answer?.(result) ?? result) });
  else io.out(screens.result(result, io.colours));
  await screens.afterwards?.(result);
  return screens.failed?.(result) === true ? 1 : 0;
}
