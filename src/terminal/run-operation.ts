import type { Context } from "../engine/context.ts";
import {
  assertImpactsConfirmed,
  type Operation,
  type ConfirmationPrompt,
  type OperationPreview,
} from "../engine/operation.ts";
import type { Invocation } from "./command.ts";
import { confirmAction, printJson, type Io } from "./io.ts";
import { NO_COLORS, type Colors } from "./colors.ts";
import { isOnWorkstation } from "../config/topology.ts";
import { STATE_FORMAT_VERSION } from "../state/state-format.ts";
import { getUnmigratedFormat, readStateDirMarker } from "../state/state-marker.ts";
import { getStatePaths } from "../state/state-paths.ts";

/**
 * Callbacks that render an operation's plan and result in the terminal and control its interruption and exit
 * code.
 */
export interface OperationPresenter<Plan, Result> {
  /**
   * Renders the plan, or returns an empty string if there is nothing to do. Omit it if the confirmation
   * prompt or the command itself is explanation enough.
   */
  plan?: (plan: Plan, colors: Colors) => string;
  result: (result: Result, colors: Colors) => string;
  /**
   * Installs a Ctrl-C handler and returns its signal, for operations that support aborting. Without it,
   * Ctrl-C exits immediately and the next invocation resumes the operation.
   */
  createSignal?: (plan: Plan) => AbortSignal;
  /**
   * An existing abort signal, for a command that was already interruptible before the operation. Use it
   * instead of `OperationPresenter.createSignal`.
   */
  signal?: AbortSignal;
  /** Runs the prompt, for a command that holds a lock and must release it meanwhile. Not called without a prompt. */
  aroundPrompt?: (ask: () => Promise<boolean>, io: Io) => Promise<boolean>;
  /** Returns true if the operation ran but did not achieve its goal. The exit code is then 1. */
  hasFailed?: (result: Result) => boolean;
  /** Runs after the result is printed, for example to write files or to throw an error. */
  afterResult?: (result: Result) => void | Promise<void>;
}

/** The fields that `--dry-run --json` prints after those of an operation's plan. */
export interface PlanSummaryJson {
  /** The confirmation that the command would ask for. */
  question: ConfirmationPrompt | null;
  /**
   * Only for `up`, `restart`, `start`, `stop`, `switchover`, `pause`, `resume` and `acknowledge`, and not for `up`
   * and `restart` on Kubernetes.
   */
  preview: OperationPreview | undefined;
  /** The plan as text. */
  output: string;
}

/**
 * Shows an operation's plan, prompts for confirmation if required, runs the operation and prints the result.
 * Handles `--dry-run`, `--json` and `--yes` for all commands that change a cluster.
 *
 * The cluster can change while a user reviews a plan, at the prompt or in the console (`--confirmed`). The
 * operation is refused if it has gained an impact since then.
 * @returns the exit code
 */
export async function runOperationInCli<
  Request,
  Plan extends object,
  Result extends object,
  On extends Pick<Context, "topology">,
>(
  { io, options }: Pick<Invocation, "io" | "options">,
  ctx: On,
  operation: Operation<Request, Plan, Result, On, object>,
  request: Request,
  presenter: OperationPresenter<Plan, Result>,
  confirm = confirmAction,
): Promise<number> {
  const { name: cluster } = ctx.topology;
  const { plan, question } = await operation.propose(ctx, request, options.dryRun === true);
  if (options.dryRun === true || question !== null) announceMigration(io, ctx);
  if (options.dryRun === true) {
    const renderPlan = (colors: Colors) =>
      presenter.plan?.(plan, colors) || question?.text || "nothing to do";
    if (options.json === true) {
      const preview = await operation.preview?.(ctx, request, plan);
      const summary: PlanSummaryJson = { question, preview, output: renderPlan(NO_COLORS) };
      printJson(io, { schema: 1, cluster, ...plan, ...summary });
    } else io.out(renderPlan(io.colors));
    return 0;
  }
  const planText = options.json === true ? "" : (presenter.plan?.(plan, io.colors) ?? "");
  if (planText !== "") io.log(planText);
  const listImpacts = async () =>
    (await operation.preview?.(ctx, request, plan))?.impacts.map(({ text }) => text) ?? [];
  const willPrompt = question !== null && options.yes !== true && io.interactive;
  const confirmed = willPrompt ? await listImpacts() : options.confirmed?.split("\n");
  const ask = async () => question === null || confirm(io, options.yes === true, question, cluster);
  if (!(await (willPrompt && presenter.aroundPrompt ? presenter.aroundPrompt(ask, io) : ask()))) return 1;
  if (confirmed !== undefined) assertImpactsConfirmed("the operation", await listImpacts(), confirmed);
  const signal = presenter.createSignal?.(plan) ?? presenter.signal ?? new AbortController().signal;
  const result = await operation.run(ctx, request, plan, signal);
  if (options.json === true) printJson(io, { schema: 1, cluster, ...(operation.toJson?.(result) ?? result) });
  else io.out(presenter.result(result, io.colors));
  await presenter.afterResult?.(result);
  return presenter.hasFailed?.(result) === true ? 1 : 0;
}

/** A migration is no step of a plan, but cannot be undone. */
function announceMigration(io: Io, { topology }: Pick<Context, "topology">): void {
  if (isOnWorkstation(topology)) return;
  const format = getUnmigratedFormat(readStateDirMarker(getStatePaths(topology)));
  if (format !== null)
    io.log(
      `warning: the first operation that starts or changes the cluster migrates its state from format ${format} to ${STATE_FORMAT_VERSION}, which the previous Vedette cannot open`,
    );
}
