import prettyMs from "pretty-ms";
import { MAX_FAILOVER_PAUSE_MS } from "../../../cluster/failover/failover-pause.ts";
import { UsageError } from "../../../base/errors.ts";
import { formatAdvice } from "../../../base/program-name.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { pauseFailoverOperation, resumeFailoverOperation, type FailoverPauseResult } from "./pause.ts";
import type { FailoverPauseRequest } from "./plan-pause.ts";
import type { Topology } from "../../../config/topology.ts";
import { formatDuration, parseDuration } from "../../../base/units.ts";
import { runOperationInCli } from "../../../terminal/run-operation.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { openContext, withRunningAddresses } from "../../../terminal/open-context.ts";
import type { Colors } from "../../../terminal/colors.ts";
import { renderPlanSteps } from "../../../terminal/render-steps.ts";
import { formatPreciseTimestamp } from "../../../terminal/text-format.ts";
import { getCurrentUser } from "../../../terminal/current-user.ts";

const MIN_PAUSE_MS = 1_000;

/**
 * Implements `vedette pause`: suspends automatic failover and restarts for a limited time, for maintenance.
 */
export async function runPauseCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const request: FailoverPauseRequest = {
    durationMs: parsePauseDuration(options.for),
    reason: (options.reason ?? "").replace(/\s+/g, " ").trim(),
    by: getCurrentUser(),
  };
  const ctx = openContext(io, options);
  return runOperationInCli(invocation, ctx, pauseFailoverOperation, request, {
    plan: ({ steps }, colors) => renderPlanSteps("pause", steps, colors),
    result: (paused, colors) => renderPauseResult(ctx.topology, paused, colors),
  });
}

/**
 * Implements `vedette resume`: ends a maintenance pause. Returns 1 if some settings could not be restored.
 */
export async function runResumeCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  // An edit that is not applied must not keep failover disabled.
  const ctx = await withRunningAddresses(openContext(io, options));
  const expired = options.expired === true;
  const request = { expired };
  return runOperationInCli(invocation, ctx, resumeFailoverOperation, request, {
    plan: ({ steps }, colors) => renderPlanSteps("resume", steps, colors),
    result: ({ paused, problems }, colors) =>
      expired && !paused
        ? "there is no expired pause to end"
        : renderResumeResult(ctx.topology, paused ? problems : null, colors),
    hasFailed: ({ problems }) => problems.length > 0,
  });
}

function parsePauseDuration(text: string | undefined): number {
  const next = advise`specify a duration with a unit, for example ${vedette`pause --for 30m`}`;
  if (text === undefined) throw new UsageError("pausing automatic failover: --for is required", { next });
  const ms = parseDuration(text);
  if (ms === null) throw new UsageError(`reading --for ${text}: not a valid duration`, { next });
  if (ms >= MIN_PAUSE_MS && ms <= MAX_FAILOVER_PAUSE_MS) return ms;
  throw new UsageError(
    `reading --for ${text}: the duration must be between ${formatDuration(MIN_PAUSE_MS)} and ${formatDuration(MAX_FAILOVER_PAUSE_MS)}`,
    { next: advise`to pause for longer, run ${vedette`pause`} again before the pause expires` },
  );
}

/** Renders the result of `vedette pause`. */
function renderPauseResult(
  topology: Topology,
  { pause, downSentinels: notUpdated, manualOverrides: manuallySet }: FailoverPauseResult,
  colors: Colors,
): string {
  const { reason } = pause;
  const [since, until] = [Date.parse(pause.since), Date.parse(pause.until)];
  const normalDownAfter = prettyMs(topology.sentinel.downAfterMs);
  return [
    `${colors.bold(topology.name)} is ${colors.yellow("paused")} until ${formatPreciseTimestamp(until)}${reason === "" ? "" : `: ${reason}`}`,
    "Automatic failover and restarts are disabled until then. If you stop a node, you must start it manually.",
    `The Sentinels wait ${prettyMs(until - since)} before marking a node as down (normally ${normalDownAfter}).`,
    ...notUpdated.map((node) =>
      colors.yellow(`${node} is not running; the pause will be applied when it starts`),
    ),
    ...manuallySet.map(({ node, ms }) =>
      colors.yellow(
        `down-after on ${node} was manually set to ${prettyMs(ms)}; after the pause it is reset to ${normalDownAfter} from vedette.yaml`,
      ),
    ),
    `To end the pause early, run ${formatAdvice(vedette`resume`)}. To extend it, run ${formatAdvice(vedette`pause --for DURATION`)} again.`,
    "",
  ].join("\n");
}

/**
 * Renders the result of `vedette resume`.
 * @param unrestored messages about settings that could not be restored; null if the cluster was not paused
 */
function renderResumeResult(
  topology: Topology,
  unrestored: readonly string[] | null,
  colors: Colors,
): string {
  if (unrestored === null) return `${topology.name} is not paused`;
  if (unrestored.length === 0)
    return `${topology.name} is no longer paused: down-after is back to ${prettyMs(topology.sentinel.downAfterMs)} and the supervisor is active again`;
  const lines = unrestored.map((line) => colors.yellow(line));
  return [
    `${topology.name} is no longer paused, but some settings were not restored:`,
    ...lines,
    "The supervisor will restore the remaining settings.",
  ].join("\n");
}
