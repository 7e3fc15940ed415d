import prettyMs from "pretty-ms";
import { LONGEST_PAUSE_MS } from "../../cluster/pause.ts";
import { UsageError } from "../../errors.ts";
import { pauseVerb, resumeVerb, type PausedAnswer } from "../../operations/pause.ts";
import type { PauseRequest } from "../../operations/plans/plan-pause.ts";
import type { Topology } from "../../topology/model.ts";
import { formatDuration, parseDuration } from "../../topology/units.ts";
import { carryOut } from "../carry-out.ts";
import type { Invocation } from "../command.ts";
import { open } from "../open.ts";
import type { Colours } from "../print/colours.ts";
import { printSteps } from "../print/steps.ts";
import { localStamp } from "../print/text.ts";
import { whoAmI } from "../who.ts";

const SHORTEST_PAUSE_MS = 1_000;

export async function pause(invocation: Invocation): Promise<number> {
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

export async function resume(invocation: Invocation): Promise<number> {
  const { io, options } = invocation;
  const ctx = open(io, options);
  const expired = options.expired === true;
  const request = { expired };
  return carryOut(invocation, ctx, resumeVerb, request, {
    plan: ({ steps }, colours) => printSteps("resume", steps, colours),
    result: ({ paused, left }, colours) =>
      expired && !paused ? "no pause is over" : printResumed(ctx.topology, paused ? left : null, colours),
    failed: ({ left }) => left.length > 0,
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

/** The closing message of `vedette pause`. */
function printPaused(
  topology: Topology,
  { pause: held, notTold, byHand }: PausedAnswer,
  colours: Colours,
): string {
  const { reason } = held;
  const [since, until] = [Date.parse(held.since), Date.parse(held.until)];
  const base = prettyMs(topology.sentinel.downAfterMs);
  return [
    `${colours.bold(topology.name)} is ${colours.yellow("paused")} until ${localStamp(until)}${reason === "" ? "" : `: ${reason}`}`,
    "Nobody is promoted and nothing is restarted until then. Stop a node, and it is yours to start again.",
    `The Sentinels wait ${prettyMs(until - since)} before they take a node for down (else ${base}).`,
    ...notTold.map((node) => colours.yellow(`${node} is not running; it is told when it starts`)),
    ...byHand.map(({ node, ms }) =>
      colours.yellow(`${node} had ${prettyMs(ms)}, set by hand; afterwards it gets vedette.yaml's ${base}`),
    ),
    "End it sooner: vedette resume. Extend it: vedette pause --for again.",
    "",
  ].join("\n");
}

/** `left` is what could not be put back; null when nothing was paused. */
function printResumed(topology: Topology, left: readonly string[] | null, colours: Colours): string {
  if (left === null) return `${topology.name} is not paused`;
  if (left.length === 0)
    return `${topology.name} is no longer paused: the Sentinels wait ${prettyMs(topology.sentinel.downAfterMs)} again, the steward acts`;
  const lines = left.map((line) => colours.yellow(line));
  return [
    `${topology.name} is no longer paused, but`,
    ...lines,
    "The steward, or `vedette up`, does the rest.",
  ].join("\n");
}
