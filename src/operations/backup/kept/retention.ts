import { FEW_KEYS } from "../../../cluster/key-fall.ts";
import type { Keep } from "../../../topology/backup.ts";
import type { Verb } from "../../verb.ts";
import { isBad, isGood, totalOf, type BackupManifest } from "../manifest.ts";
import { keptOf, type Shelf } from "./catalog.ts";
import { deleteBackups, refuseLastGoodNow, type Deletion } from "./delete-backups.ts";
import { isBeforeFall } from "./falls.ts";
import { isFromFuture } from "./future.ts";
import type { Owner } from "./owner.ts";

export interface Judged {
  backup: BackupManifest;
  /** Why it stays; empty when it may go. */
  kept: string[];
}

/** Those that may go. */
export function goingOf(judged: readonly Judged[]): BackupManifest[] {
  return judged.filter(({ kept }) => kept.length === 0).map(({ backup }) => backup);
}

interface PruneRequest extends Shelf {
  judged: readonly Judged[];
}

export const pruneVerb: Verb<
  PruneRequest,
  { going: BackupManifest[] },
  Deletion & Pick<PruneRequest, "judged">
> = {
  propose: async (_, { store, judged }) => {
    const going = goingOf(judged);
    const text = `Delete ${going.length} backups in ${store.place}?`;
    return { plan: { going }, question: going.length === 0 ? null : { text, answer: "yes" } };
  },
  run: async (ctx, { judged, ...shelf }, { going }) => {
    await refuseLastGoodNow(ctx, shelf, going);
    return { ...(await deleteBackups(ctx, shelf.store, going)), judged };
  },
  answer: ({ judged, deleted, hidden, failed }) => ({
    ...retentionJson(judged, goingOf(judged).length > 0),
    deleted: deleted.map(({ id }) => id),
    hidden: hidden.map(({ id }) => id),
    failed: failed.map(({ id }) => id),
  }),
};

export function retentionJson(judged: readonly Judged[], applied: boolean) {
  return { schema: 1, applied, backups: judged.map(({ backup, kept }) => ({ id: backup.id, kept })) };
}

const KINDS = ["hourly", "daily", "weekly", "monthly"] as const;
type Kind = (typeof KINDS)[number];

/**
 * Which backups stay: of each of the last so many hours (days, weeks, months) in which there is one that is not bad, the newest
 * good one, or else the newest that nobody could load. The last good one always stays, and so do the newest one and bad ones that
 * are newer than the last good one: they may be the only trace of what came since. The last one before many keys went stays until
 * a person lets it go; of those with a few keys, which come and go by themselves, the newest such.
 *
 * Others may write there, too, and a clock may have been wrong: what says that it was made later than now takes no other's place. Nor
 * does what the cluster does not remember take the place of what it does.
 *
 * `backups` in any order; hours and days are those of this machine.
 */
export function judgeRetention(
  backups: readonly BackupManifest[],
  keep: Keep,
  { now, remembers }: Pick<Owner, "now" | "remembers">,
): Judged[] {
  const newestFirst = backups.toSorted((a, b) => b.time.localeCompare(a.time) || b.id.localeCompare(a.id));
  const past = newestFirst.filter(({ time }) => !isFromFuture(Date.parse(time), now));
  const all = reasonsIn(past, keep);
  const own = reasonsIn(
    past.filter((each) => remembers(keptOf(each))),
    keep,
  );
  return newestFirst.map((backup) => {
    const kept = all.get(backup.id);
    if (kept === undefined) return { backup, kept: ["dated later than now"] };
    const alone = own.get(backup.id) ?? [];
    return { backup, kept: kept.length > 0 ? kept : alone.map((why) => `${why} of those this cluster made`) };
  });
}

/** By id why each stays. */
function reasonsIn(newestFirst: readonly BackupManifest[], keep: Keep): Map<string, string[]> {
  const reasons = new Map<string, string[]>(newestFirst.map(({ id }) => [id, []]));
  const add = ({ id }: BackupManifest, why: string) => reasons.get(id)?.push(why);
  for (const kind of KINDS)
    chosenOf(kind, newestFirst, keep[kind]).forEach((backup, at) => add(backup, `${kind} ${at + 1}`));
  const last = newestFirst.findIndex(isGood);
  if (newestFirst[last] !== undefined) add(newestFirst[last], "the last good one");
  newestFirst.slice(0, last === -1 ? undefined : last).forEach((backup, at) => {
    if (at === 0 || isBad(backup))
      add(backup, last === -1 ? "no good one is left" : "newer than the last good one");
  });
  const fallen = newestFirst.filter(isBeforeFall);
  const [few] = fallen.filter((each) => !hasMany(each));
  for (const each of fallen)
    if (hasMany(each) || each === few) add(each, `before a fall to ${each.fall?.keys ?? 0} keys`);
  return reasons;
}

function hasMany({ expected }: BackupManifest): boolean {
  return totalOf(expected.keys) >= FEW_KEYS;
}

/** One of each of the newest `count` periods, the newest first. */
function chosenOf(kind: Kind, newestFirst: readonly BackupManifest[], count: number): BackupManifest[] {
  const chosen = new Map<string, BackupManifest>();
  for (const backup of newestFirst.filter((each) => !isBad(each))) {
    const period = periodOf(kind, new Date(backup.time));
    const before = chosen.get(period);
    if (before === undefined || (isGood(backup) && !isGood(before))) chosen.set(period, backup);
  }
  return [...chosen.values()].slice(0, count);
}

/** The same for all times of one hour (day, week, month), and for no other. */
function periodOf(kind: Kind, time: Date): string {
  if (kind === "monthly") return `${time.getFullYear()} ${time.getMonth()}`;
  if (kind === "daily") return time.toDateString();
  if (kind === "hourly") return `${time.toDateString()} ${time.getHours()}`;
  const monday = new Date(time.getFullYear(), time.getMonth(), time.getDate() - ((time.getDay() + 6) % 7));
  return monday.toDateString();
}
