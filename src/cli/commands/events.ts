import { EventStream } from "../../operations/events/event-stream.ts";
import { eventJson, type ClusterEvent } from "../../operations/events/cluster-event.ts";
import { votersOf } from "../../operations/events/sentinel-events.ts";
import type { Invocation } from "../command.ts";
import { noteForeign } from "../foreign-note.ts";
import { openAnyway } from "../open.ts";
import { eventPrinter, isWorthReading } from "../print/events.ts";
import { readSpan } from "../span.ts";
import { untilInterrupted } from "../io.ts";

export async function run({ io, options }: Invocation): Promise<number> {
  const follow = options.follow === true;
  const { count, since } = readSpan(options, Date.now());
  const ctx = openAnyway(io, options);
  await noteForeign(io, ctx);
  const signal = follow ? untilInterrupted() : null;
  const stream = new EventStream(ctx);
  const names = { topology: ctx.topology, voters: await votersOf(ctx) };
  const print = options.json ? eventJson : eventPrinter(names, io.colours);
  const worth = options.json ? () => true : isWorthReading();
  const show = (event: ClusterEvent) => io.out(print(event));
  const past = await stream.last(count, (event) => worth(event) && event.time >= since);
  past.forEach(show);
  if (signal !== null) {
    if (!options.json) io.note("events are shown as they happen; Ctrl-C ends");
    await stream.follow(signal, (event) => {
      if (worth(event)) show(event);
    });
  } else if (past.length === 0 && !options.json) io.note("nothing has happened");
  return 0;
}
