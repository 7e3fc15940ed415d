import { catalogOf, chosenFrom, isAhead, type Shelf } from "../backup/kept/catalog.ts";
import { fullerThan, isBeforeFall } from "../backup/kept/falls.ts";
import type { Owner } from "../backup/kept/owner.ts";
import { isGood, showKeys, type BackupManifest } from "../backup/manifest.ts";

/** The backup that `latest` stands for in a restore. */
interface Latest {
  /** The newest good one. */
  id: string;
  /** Notes for a person about other backups. */
  notes: string[];
  /** Why it may not be the one that is meant; "" where nothing speaks against it. */
  doubts: string;
  /** Those that may be meant then, the likeliest first. */
  choices: string[];
}

/**
 * After keys have gone the newest backup may hold what a mistake has left, and one that our history does not know may hold what
 * somebody else wants to be restored: a person says which one is meant then, and `--yes` is no answer to that.
 */
export async function latestBackup(shelf: Shelf): Promise<Latest> {
  const { store, owner } = shelf;
  const catalog = await catalogOf(store, owner);
  const { others, unread, hidden } = catalog;
  const newest = chosenFrom(shelf, catalog, "latest", "restoring latest");
  // Pruned and deleted backups stay hidden in a versioned bucket. They are no alternative to a visible one.
  const backups = catalog.backups.filter(({ id }) => hidden.has(newest.id) || !hidden.has(id));
  const newerHidden = catalog.backups.find(
    (each) => hidden.has(each.id) && each.time > newest.time && isGood(each) && !isAhead(owner, each),
  );
  const shut = unread.find(({ id }) => id > newest.id);
  const ahead = backups.find((each) => isAhead(owner, each));
  const skipped = backups.find((each) => each.time > newest.time && !isGood(each) && !isAhead(owner, each));
  const fuller = fullerThan(newest, [...backups, ...others.filter(isOfSame(newest))]);
  const kept = backups.find((each) => each.time < newest.time && isBeforeFall(each));
  const known = newestKnown(owner, newest, backups);
  const notes = [
    hidden.has(newest.id) && `no good backup is visible; ${newest.id} is read from behind a delete marker`,
    shut && `${shut.id} is newer than ${newest.id}, and cannot be read: ${shut.why}`,
    skipped &&
      `${skipped.id} is newer than ${newest.id}, but has not passed verification; vedette restore ${skipped.id} verifies it again`,
    ahead &&
      `${ahead.id} says that it was made at ${ahead.time}, which is later than now: it is not the latest`,
    fuller === null &&
      kept &&
      `${kept.id}, from before most keys went at ${kept.fall?.time ?? ""}, is kept, too`,
  ];
  const doubts = [
    newerHidden && `${newerHidden.id} is newer than ${newest.id}, but a delete marker hides it`,
    known && `this cluster's history does not know ${newest.id}; it knows ${known.id}`,
    fuller &&
      `${newest.id}, the newest good one, has ${showKeys(newest.expected.keys)}; ${fuller.id}, from before keys went, has ${showKeys(fuller.expected.keys)}`,
  ];
  return {
    id: newest.id,
    notes: notes.filter((each) => typeof each === "string"),
    doubts: doubts.filter((each) => typeof each === "string").join("; "),
    choices: [
      ...new Set([fuller ?? newest, known ?? newest, newest, newerHidden ?? newest].map(({ id }) => id)),
    ],
  };
}

/**
 * The newest good backup that the history tells of, when `newest` says that it is this cluster's own and the history tells of others
 * only; null when there is nothing to doubt.
 */
function newestKnown(
  owner: Owner,
  newest: BackupManifest,
  backups: readonly BackupManifest[],
): BackupManifest | null {
  if (newest.origin?.id !== owner.origin?.id || owner.remembers(newest)) return null;
  return backups.find((each) => isGood(each) && !isAhead(owner, each) && owner.remembers(each)) ?? null;
}

const isOfSame = (newest: BackupManifest) => (each: BackupManifest) => each.origin?.id === newest.origin?.id;
