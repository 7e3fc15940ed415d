import prettyMs from "pretty-ms";
import { MAX_PAUSE_MS } from "../../../cluster/failover-pause.ts";
import { UsageError } from "../../../base/errors.ts";
import { pauseOperation, resumeOperation, type PauseResult } from "./pause.ts";
import type { PauseRequest } from "./plan-pause.ts";
import type { Topology } from "../../../config/topology.ts";
import { formatDuration, parseDuration } from "../../../base/units.ts";
import { runOperationInCli } from "../../../terminal/run-operation.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { openContext } from "../../../terminal/open-context.ts";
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
  const request: PauseRequest = {
    durationMs: parsePauseDuration(options.for),
    reason: (options.reason ?? "").replace(/\s+/g, " ").trim(),
    by: getCurrentUser(),
  };
  const ctx = openContext(io, options);
  return runOperationInCli(invocation, ctx, pauseOperation, request, {
    plan: ({ steps }, colors) => renderPlanSteps("pause", steps, colors),
    result: (paused, colors) => renderPauseResult(ctx.topology, paused, colors),
  });
}

/**
 * Implements `vedette resume`: ends a maintenance pause. Returns 1 if some settings could not be restored.
 */
export async function runResumeCommand(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = openContext(io, options);
  const expired = options.expired === true;
  const request = { expired };
  return runOperationInCli(invocation, ctx, resumeOperation, request, {
    plan: ({ steps }, colors) => renderPlanSteps("resume", steps, colors),
    result: ({ paused, problems }, colors) =>
      expired && !paused
        ? "no pause is over"
        : renderResumeResult(ctx.topology, paused ? problems : null, colors),
    hasFailed: ({ problems }) => problems.length > 0,
  });
}

function parsePauseDuration(text: string | undefined): number {
  const next = "a duration with its unit: vedette pause --for 30m";
  if (text === undefined) throw new UsageError("pausing: --for is missing: how long?", { next });
  const ms = parseDuration(text);
  if (ms === null) throw new UsageError(`reading --for ${text}: it is no duration`, { next });
  if (ms >= MIN_PAUSE_MS && ms <= MAX_PAUSE_MS) return ms;
  throw new UsageError(
    `reading --for ${text}: it is from ${formatDuration(MIN_PAUSE_MS)} to ${formatDuration(MAX_PAUSE_MS)}`,
    { next: "a longer pause is extended while somebody is there: pause again before it ends" },
  );
}

/** Renders the result of `vedette pause`. */
function renderPauseResult(
  topology: Topology,
  { pause, downSentinels: notUpdated, manualOverrides: manuallySet }: PauseResult,
  colors: Colors,
): string {
  const { reason } = pause;
  const [since, until] = [Date.parse(pause.since), Date.parse(pause.until)];
  const normalDownAfter = prettyMs(topology.sentinel.downAfterMs);
  return [
    `${colors.bold(topology.name)} is ${colors.yellow("paused")} until ${formatPreciseTimestamp(until)}${reason === "" ? "" : `: ${reason}`}`,
    "Nobody is promoted and nothing is restarted until then. Stop a node, and it is yours to start again.",
    `The Sentinels wait ${prettyMs(until - since)} before they take a node for down (else ${normalDownAfter}).`,
    ...notUpdated.map((node) => colors.yellow(`${node} is not running; it is told when it starts`)),
    ...manuallySet.map(({ node, ms }) =>
      colors.yellow(
        `${node} had ${prettyMs(ms)}, set by hand; afterwards it gets vedette.yaml's ${normalDownAfter}`,
      ),
    ),
    "End it sooner: vedette resume. Extend it: vedette pause --for again.",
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
    return `${topology.name} is no longer paused: the Sentinels wait ${prettyMs(topology.sentinel.downAfterMs)} again, the supervisor acts`;
  const lines = unrestored.map((line) => colors.yellow(line));
  return [
    `${topology.name} is no longer paused, but`,
    ...lines,
    "The supervisor, or `vedette up`, does the rest.",
  ].join("\n");
}
