import prettyMs from "pretty-ms";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { Context } from "../operations/context.ts";
import { askWrites, type Writes } from "../operations/inspect/writes.ts";
import type { HistoryEvent } from "../runtimes/history.ts";
import { OUTAGE, type Outage } from "../runtimes/notes.ts";
import { Chore } from "./chore.ts";

/** Nobody who was away for longer says that it was one and the same: ms. */
const AWAY_MS = 60_000;

/** The result of a look: events, and what is known from now on. */
interface Noticed {
  tell: Pick<HistoryEvent, "time" | "kind" | "cause">[];
  outage: Outage | null;
}

/**
 * @param first when writes were found to be refused: one look alone may have met a busy machine, or the moment of a switchover
 * @param now wall clock ms
 */
export function noticed(
  outage: Outage | null,
  first: { at: number; reason: string } | null,
  now: number,
): Noticed {
  const isLost = outage !== null && now - outage.seenAt > AWAY_MS;
  if (outage !== null && (first === null || isLost)) {
    const after = (until: number) =>
      `after ${prettyMs(Math.max(0, until - outage.since), { compact: true })}`;
    const [time, cause] = isLost
      ? [outage.seenAt, `${after(outage.seenAt)} or later: nobody watched from then on`]
      : [now, after(now)];
    const ended: Noticed["tell"][number] = { time, kind: "writes-again", cause };
    const next = first === null ? { tell: [], outage: null } : noticed(null, { ...first, at: now }, now);
    return { ...next, tell: [ended, ...next.tell] };
  }
  if (first === null || first.at === now) return { tell: [], outage };
  if (outage !== null) return { tell: [], outage: { ...outage, seenAt: now } };
  return {
    tell: [{ time: first.at, kind: "writes-stopped", cause: first.reason }],
    outage: { since: first.at, seenAt: now },
  };
}

/** Writes into the history when clients can write no more, whatever the reason, and when they can again. */
export class WritesWatch {
  private outage: Outage | null | undefined;
  private first: { at: number; reason: string } | null = null;
  private worked = false;
  private readonly noting = new Chore((why) =>
    this.ctx.report(`could not write down whether clients can write: ${why}`),
  );

  /** @param stillOurs false once the cluster's state was deleted: it must not come back because there is something to write down */
  constructor(
    private readonly ctx: Context,
    private readonly stillOurs: () => boolean,
  ) {}

  /** Told after each look. Never rejects. */
  async looked(snapshot: Snapshot): Promise<void> {
    await this.noting.run(async () => this.note(snapshot, await askWrites(this.ctx, snapshot)));
  }

  private async note({ operation }: Snapshot, { ok, reason }: Writes): Promise<void> {
    const { runtime, clock } = this.ctx;
    const { store } = runtime;
    this.worked ||= ok === true;
    // A cluster that is being stopped by name, or started, is not out of order.
    if (ok === null || (!ok && operation !== null && (operation.kind === "stop" || !this.worked))) return;
    if (!this.stillOurs()) return;
    const now = clock.now();
    this.first = ok ? null : (this.first ?? { at: now, reason: reason ?? "" });
    const before = this.outage ?? (await store.read(OUTAGE));
    const { tell, outage } = noticed(before, this.first, now);
    for (const event of tell) await store.tell({ ...event, by: "steward" });
    if (outage !== before) await store.write(OUTAGE, outage, { synced: false });
    if (before !== null && outage === null) this.first = null;
    this.outage = outage;
  }
}
