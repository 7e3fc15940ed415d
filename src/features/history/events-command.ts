import { ClusterEventStream } from "./event-stream.ts";
import { formatEventJson, type ClusterEvent } from "./cluster-event.ts";
import { fetchSentinelVoterIds } from "./sentinel-subscription.ts";
import type { Invocation } from "../../terminal/command.ts";
import { warnAboutForeignNodes } from "../../terminal/foreign-node-warning.ts";
import { openPasswordOptionalContext } from "../../terminal/open-context.ts";
import { createEventFormatter, createEventNoiseFilter } from "./render-events.ts";
import { parseHistoryRange } from "./history-range.ts";
import { createStopAbortSignal } from "../../terminal/io.ts";

/**
 * Implements `vedette history --events`: prints past Sentinel and node events in time order, and new ones with
 * `--follow`.
 */
export async function runEventsCommand({ io, options }: Invocation): Promise<number> {
  const follow = options.follow === true;
  const { count, since } = parseHistoryRange(options, Date.now());
  const ctx = openPasswordOptionalContext(io, options);
  await warnAboutForeignNodes(io, ctx);
  const signal = follow ? createStopAbortSignal() : null;
  const stream = new ClusterEventStream(ctx);
  const names = { topology: ctx.topology, voters: await fetchSentinelVoterIds(ctx) };
  const format = options.json ? formatEventJson : createEventFormatter(names, io.colors);
  const isRelevant = options.json ? () => true : createEventNoiseFilter();
  const printEvent = (event: ClusterEvent) => io.out(format(event));
  const past = await stream.readRecent(count, (event) => isRelevant(event) && event.time >= since);
  past.forEach(printEvent);
  if (signal !== null) {
    if (!options.json) io.log("waiting for new events; press Ctrl-C to stop");
    await stream.follow(signal, (event) => {
      if (isRelevant(event)) printEvent(event);
    });
  } else if (past.length === 0 && !options.json) io.log("no events found");
  return 0;
}
