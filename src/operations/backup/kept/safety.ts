import * as z from "zod";
import { isFromFuture } from "./future.ts";

/** What there is to go back to. Times are wall clock ms. */
export interface BackupsKept {
  count: number;
  /** The newest one that was loaded and was whole, and the oldest; null: there is none. */
  newestGood: number | null;
  oldestGood: number | null;
  /** The last time of which every second can be had back; null without an archive. */
  anyMoment: { from: number; until: number } | null;
  unreadable: number;
}

const Time = z.string().transform((text) => Date.parse(text));
/** What is needed here of `vedette backup list --json`. */
const Listed = z.object({
  backups: z.array(z.object({ time: Time, verified: z.boolean().nullable() })),
  archive: z.object({ spans: z.array(z.object({ from: Time, until: Time })) }),
  unreadable: z.array(z.unknown()),
});

/** @param listed what `vedette backup list --json` has printed */
export function keptIn(listed: string, now: number): BackupsKept {
  const { backups, archive, unreadable } = Listed.parse(JSON.parse(listed));
  const good = backups.filter(({ time, verified }) => verified === true && !isFromFuture(time, now));
  const times = good.map(({ time }) => time).toSorted((a, b) => a - b);
  return {
    count: backups.length,
    newestGood: times.at(-1) ?? null,
    oldestGood: times[0] ?? null,
    anyMoment: archive.spans.findLast(({ until }) => !isFromFuture(until, now)) ?? null,
    unreadable: unreadable.length,
  };
}
