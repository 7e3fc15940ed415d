import { explain, VedetteError } from "../../../errors.ts";
import { tellHistory, type Context } from "../../context.ts";
import type { Verb } from "../../verb.ts";
import { backupsJson, isGood, manifestText, type BackupManifest } from "../manifest.ts";
import { isSilent } from "../store/s3/failures.ts";
import type { BackupStore, DeleteOutcome } from "../store/store.ts";
import { catalogOf, chosenToChange, type Shelf } from "./catalog.ts";
import { missNoMore } from "./falls.ts";

interface DeleteRequest extends Shelf {
  ids: readonly string[];
  /** Even the last good one. */
  force: boolean;
}

export const deleteVerb: Verb<DeleteRequest, { going: BackupManifest[] }, Deletion & { place: string }> = {
  propose: async (ctx, { store, owner, ids, force }) => {
    const catalog = await catalogOf(store, owner);
    const going = chosenToChange({ store, owner }, catalog, ids, "deleting backups");
    if (!force) refuseLastGood(ctx, catalog.backups, going);
    const text = `Delete ${going.length} in ${store.place}?`;
    return { plan: { going }, question: { text, answer: "yes" } };
  },
  run: async (ctx, { store, owner, force }, { going }) => {
    if (!force) await refuseLastGoodNow(ctx, { store, owner }, going);
    const done = await deleteBackups(ctx, store, going);
    await missNoMore(
      ctx,
      [...done.deleted, ...done.hidden].map(({ id }) => id),
    );
    return { ...done, place: store.place };
  },
  answer: ({ deleted, hidden, place }) => ({
    ...backupsJson(deleted, place),
    hidden: backupsJson(hidden, place).backups,
  }),
};

/** Throws when `going` has the last good backup of `all`. */
export function refuseLastGood(
  { topology }: Context,
  all: readonly BackupManifest[],
  going: readonly BackupManifest[],
): void {
  const left = all.filter((each) => !going.some(({ id }) => id === each.id));
  if (!going.some(isGood) || left.some(isGood)) return;
  throw new VedetteError(
    `deleting backups: no good backup of ${topology.name} would be left; nothing was deleted`,
    {
      next: `make another one first (vedette backup), or: vedette backup delete ${going.map(({ id }) => id).join(" ")} --force`,
    },
  );
}

/** The one that was to stay may have been deleted, or found bad, while a person was asked. */
export async function refuseLastGoodNow(
  ctx: Context,
  { store, owner }: Shelf,
  going: readonly BackupManifest[],
): Promise<void> {
  if (going.some(isGood)) refuseLastGood(ctx, (await catalogOf(store, owner)).backups, going);
}

export interface Deletion {
  deleted: BackupManifest[];
  /** Those for which a versioned bucket has only added delete markers. Their data is still stored. */
  hidden: BackupManifest[];
  /** Those that are there still; whole, as far as the store allows it. */
  failed: { id: string; error: unknown }[];
}

/** Each by itself: one that the store does not let go (it is locked, say) keeps no other. Throws when the store is silent. */
export async function deleteBackups(
  ctx: Context,
  store: BackupStore,
  backups: readonly BackupManifest[],
): Promise<Deletion> {
  const done: Deletion = { deleted: [], hidden: [], failed: [] };
  for (const backup of backups) {
    const { id } = backup;
    let outcome: DeleteOutcome;
    try {
      outcome = await deleteOne(store, backup);
    } catch (error) {
      if (error instanceof VedetteError && isSilent(error.cause)) throw error;
      done.failed.push({ id, error });
      continue;
    }
    done[outcome].push(backup);
    const cause = `backup ${id} ${outcome === "hidden" ? "hidden by a delete marker in" : "deleted from"} ${store.place}`;
    await tellHistory(ctx, { kind: "operation", cause, by: "vedette backup" });
  }
  return done;
}

/** The data last: data without a manifest is no backup, and a manifest without data would promise one. */
async function deleteOne(store: BackupStore, backup: BackupManifest): Promise<DeleteOutcome> {
  const manifest = `${backup.id}.json`;
  await store.delete(manifest);
  try {
    return await store.delete(backup.file);
  } catch (error) {
    // The data is there still, and nobody would know of it.
    await store.replace(manifest, manifestText(backup));
    throw error;
  }
}

/** Throws for what could not be deleted, with what became of the others. */
export function assertDeleted({ deleted, hidden, failed }: Deletion): void {
  const [first] = failed;
  if (first === undefined) return;
  const why = failed.map(({ id, error }) => `${id}: ${explain(error)}`).join("; ");
  const next = first.error instanceof VedetteError ? first.error.next : null;
  throw new VedetteError(
    `deleting backups: ${failed.length} of ${deleted.length + hidden.length + failed.length} could not be deleted: ${why}`,
    { cause: first.error, next },
  );
}
