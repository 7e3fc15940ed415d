import { LONGEST_PAUSE_MS } from "../../cluster/pause.ts";
import { UsageError } from "../../errors.ts";
import { pauseVerb } from "../../operations/pause.ts";
import type { PauseRequest } from "../../operations/plans/plan-pause.ts";
import { formatDuration, parseDuration } from "../../topology/units.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import { printPaused } from "../print/pause.ts";
import { printSteps } from "../print/steps.ts";
import { whoAmI } from "../who.ts";

const SHORTEST_PAUSE_MS = 1_000;

export async function run(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const request: PauseRequest = {
    forMs: lengthOf(options.for),
    reason: (options.reason ?? "").replace(/\s+/g, " ").trim(),
    by: whoAmI(),
  };
  const ctx = open(io, options);
  return carryOut(invocation, ctx, pauseVerb, request, {
    plan: ({ steps }, colours) => printSteps("pause", steps, colours),
    result: (paused, colours) => printPaused(ctx.topology, paused, colours),
  });
}

function lengthOf(text: string | undefined): number {
  const next = "a duration with its unit: vedette pause --for 30m";
  if (text === undefined) throw new UsageError("pausing: --for is missing: how long?", { next });
  const ms = parseDuration(text);
  if (ms === null) throw new UsageError(`reading --for ${text}: it is no duration`, { next });
  if (ms >= SHORTEST_PAUSE_MS && ms <= LONGEST_PAUSE_MS) return ms;
  throw new UsageError(
    `reading --for ${text}: it is from ${formatDuration(SHORTEST_PAUSE_MS)} to ${formatDuration(LONGEST_PAUSE_MS)}`,
    { next: "a longer pause is extended while somebody is there: pause again before it ends" },
  );
}
