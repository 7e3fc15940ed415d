import { VedetteError } from "../../../errors.ts";
import { isGood, parseManifest, type BackupManifest } from "../manifest.ts";
import { MANIFEST_BYTES, tryIncludeHidden, type BackupStore } from "../store/store.ts";
import { isFromFuture } from "./future.ts";
import { readManifests, type Unread } from "./manifests.ts";
import { isOwn, leftBy, meant, nameOfOrigin, whereOf, type Kept, type Owner } from "./owner.ts";

export interface Catalog {
  /** The owner's, the newest first; behind all others those that say they were made later than now. */
  backups: BackupManifest[];
  /** Of other clusters, and those of which nobody can tell whose they are; in the same order. */
  others: BackupManifest[];
  /** Whose they are nobody knows. */
  unread: Unread[];
  /** Names of files that belong to no backup, such as data whose manifest is gone. */
  strays: string[];
  /** IDs of the backups whose manifest or data is behind a delete marker. Empty unless the store is from `includeHidden`. */
  hidden: Set<string>;
}

/** A store, and the cluster that looks into it. */
export interface Shelf {
  store: BackupStore;
  owner: Owner;
}

/** The contents of a store. A backup is there when its manifest and its data are. */
export async function catalogOf(store: BackupStore, owner: Owner): Promise<Catalog> {
  const files = await store.list();
  const sizes = new Map(files.map(({ name, bytes }) => [name, bytes]));
  const kind = { name: "dump", mostBytes: MANIFEST_BYTES, parse: parseManifest };
  const { found, unread } = await readManifests(store, files, kind);
  const whole = found.flatMap((manifest) => {
    const bytes = sizes.get(manifest.file);
    return bytes === undefined ? [] : [asStored(manifest, bytes)];
  });
  const used = new Set(found.flatMap(({ id, file }) => [`${id}.json`, file]));
  const isUsed = (name: string) => used.has(name) || unread.some(({ id }) => name.startsWith(`${id}.`));
  const hiddenFiles = new Set(files.flatMap(({ name, isHidden }) => (isHidden ? [name] : [])));
  const hidden = new Set(
    whole
      .filter(({ id, file }) => hiddenFiles.has(`${id}.json`) || hiddenFiles.has(file))
      .map(({ id }) => id),
  );
  const strays = files
    .map(({ name }) => name)
    .filter((name) => name.startsWith("dump-") && !hiddenFiles.has(name) && !isUsed(name));
  const ahead = new Set(whole.filter((each) => isAhead(owner, each)));
  const newestFirst = whole.toSorted(
    (a, b) =>
      Number(ahead.has(a)) - Number(ahead.has(b)) || b.time.localeCompare(a.time) || b.id.localeCompare(a.id),
  );
  const own = new Set(newestFirst.filter((each) => isOwn(owner, keptOf(each))));
  return { backups: [...own], others: newestFirst.filter((each) => !own.has(each)), unread, strays, hidden };
}

/** It says that it was made later than the owner looks: none such is ever the newest. */
export function isAhead({ now }: Pick<Owner, "now">, { time }: BackupManifest): boolean {
  return isFromFuture(Date.parse(time), now);
}

/** A file of another size was cut off or written over since it was verified. */
function asStored(manifest: BackupManifest, bytes: number): BackupManifest {
  if (bytes === manifest.bytes) return manifest;
  const nothing = { at: manifest.time, keys: {}, samples: 0, digest: null, ms: 0 };
  const problem = `its file has ${bytes} bytes, and had ${manifest.bytes}`;
  const problems = [...(manifest.verified?.problems ?? []), problem];
  return { ...manifest, verified: { ...nothing, ...manifest.verified, ok: false, problems } };
}

export function keptOf({ id, cluster, origin, time, bytes }: BackupManifest): Kept {
  return { id, cluster, origin, time: Date.parse(time), bytes };
}

/** Returns the shelf with the hidden files that the backup `id` (or `latest`) may need. */
export async function includeHiddenBackup(
  { store, owner }: Shelf,
  id: string,
  report: (warning: string) => void,
): Promise<Shelf> {
  return { store: await tryIncludeHidden(store, id === "latest" ? "dump-" : `${id}.`, report), owner };
}

/** One backup of a store, as `chosenFrom` names them. */
export async function findBackup(shelf: Shelf, id: string, doing: string): Promise<BackupManifest> {
  return chosenFrom(shelf, await catalogOf(shelf.store, shelf.owner), id, doing);
}

/**
 * One backup by its id, whoever made it; by `latest` the owner's newest good one; or a refusal that says what there is.
 * `latest` is a hidden backup only if no good one is visible.
 */
export function chosenFrom(shelf: Shelf, catalog: Catalog, id: string, doing: string): BackupManifest {
  const { store, owner } = shelf;
  const { backups, others, unread, hidden } = catalog;
  const good = meant(owner, backups, others).filter((each) => isGood(each) && !isAhead(owner, each));
  const found =
    id === "latest"
      ? (good.find((each) => !hidden.has(each.id)) ?? good[0])
      : [...backups, ...others].find((each) => each.id === id);
  if (found !== undefined) return found;
  const shut = unread.find((each) => each.id === id);
  if (shut !== undefined)
    throw new VedetteError(`${doing}: ${id} is in ${store.place} and cannot be read: ${shut.why}`, {
      next: "vedette backup list has the others",
    });
  const what = id === "latest" ? "no good one" : `none called ${id}`;
  const { said, next } = elsewhere(owner, catalog);
  throw new VedetteError(`${doing}: ${store.place} has ${what} of ${owner.cluster}${said}`, { next });
}

/** Several by their ids, each once, to be changed or deleted; throws for what belongs to another cluster. */
export function chosenToChange(
  shelf: Shelf,
  catalog: Catalog,
  ids: readonly string[],
  doing: string,
): BackupManifest[] {
  const chosen = [...new Set(ids)].map((id) => chosenFrom(shelf, catalog, id, doing));
  refuseOthers(shelf.owner, chosen, doing);
  return chosen;
}

/** Throws for what says that it is another cluster's. What does not say whose it is may be deleted by its name. */
export function refuseOthers(owner: Owner, going: readonly BackupManifest[], doing: string): void {
  const theirs = going.find((each) => each.origin !== null && !isOwn(owner, keptOf(each)));
  if (theirs?.origin == null) return;
  const { id, origin } = theirs;
  const name = nameOfOrigin(theirs);
  throw new VedetteError(
    `${doing}: ${id} is of another cluster, ${name} in ${origin.directory} on ${origin.host}; nothing was done`,
    { next: `do it there; or, if that cluster is gone for good, first vedette backup adopt ${name}` },
  );
}

/** The backups that exist in place of the one that was looked for, and how to get at them. */
function elsewhere(owner: Owner, { backups, others, unread }: Catalog): { said: string; next: string } {
  const { cluster } = owner;
  if (backups[0] !== undefined && isAhead(owner, backups[0]))
    return {
      said: `; ${backups[0].id} says that it was made at ${backups[0].time}, which is later than now`,
      next: `set this machine's clock, if that is wrong; vedette restore ${backups[0].id} takes it all the same`,
    };
  if (backups[0] !== undefined) {
    const note = isGood(backups[0])
      ? ""
      : ", which has not passed verification: to use it, name it by its ID";
    return { said: "", next: `vedette backup list; the newest is ${backups[0].id}${note}` };
  }
  const [last, ...more] = leftBy(others.filter((each) => each.cluster === cluster).map(keptOf));
  if (last !== undefined)
    return {
      said: `'s own; what is there is of ${whereOf(last)}${more.length === 0 ? "" : `, and of ${more.length} more`}`,
      next: `vedette restore ${last.newest.id} takes that one all the same; vedette backup adopt ${last.name}, if this cluster has taken the place of that one`,
    };
  if (unread[0] === undefined) return { said: "", next: "vedette backup makes one" };
  return {
    said: `; ${unread.length} cannot be read, ${unread[0].id} among them: ${unread[0].why}`,
    next: "vedette backup list has the reason of each",
  };
}
