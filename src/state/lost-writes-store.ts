import * as z from "zod";
import { describeError } from "../base/errors.ts";
import { REMOTE_REMEDY_SCHEMA, sanitizeRemoteText } from "../base/remedy-schema.ts";
import { advise, vedette } from "../base/remedy.ts";
import type { ClusterStore, StateRecord, StoredBlob } from "./cluster-store.ts";

/**
 * Writes that a master accepted and that its successor provably never received. `id` is the ID of the entry in the
 * failover log. Times are in Unix ms.
 */
const lostWritesSchema = z.object({
  schema: z.literal(1),
  /** The ID of the failover's entry. */
  id: z.string().regex(/^[\w-]+$/),
  /** When the writes were saved. */
  at: z.number(),
  /** The config epoch of the failover. */
  epoch: z.number(),
  /** The old master. */
  node: z.string(),
  /** The new master. */
  to: z.string(),
  /** The start and end of the period in which the writes were made. */
  from: z.number(),
  until: z.number(),
  /** The number of saved writes. */
  commands: z.number(),
  /** Their size. */
  bytes: z.number(),
  /** How many writes have been replayed. `commands` and `bytes` count only the remaining ones. */
  replayed: z.number().optional(),
  /** Why more writes may be lost than were saved, or null if the count is exact. */
  incompleteReason: z.string().nullable(),
  /** Why the master was replaced. */
  cause: z.string(),
  /** What would have prevented the loss. */
  advice: z.union([z.string().overwrite(sanitizeRemoteText), REMOTE_REMEDY_SCHEMA]),
});
export type LostWrites = z.infer<typeof lostWritesSchema>;

/**
 * The digest of each key on the successor when the lost writes were saved. Null for a key that was modified
 * after the failover.
 */
const KeyDigests = z.record(z.string(), z.string().nullable());
export type KeyDigests = z.infer<typeof KeyDigests>;

/** Replaces the digest of every key if no backlog showed which keys the successor has modified. It equals no state. */
export const UNTRACKED = "untracked";

/**
 * The folder in the state directory with the records of lost writes, and with all blobs. It contains user keys and
 * values, so on Kubernetes none of it is stored in the ConfigMap.
 */
export const LOST_WRITES_FOLDER = "lost-writes";

type LostWritesRef = Pick<LostWrites, "id">;
const getEntryRecord = ({ id }: LostWritesRef): StateRecord<LostWrites> => ({
  name: `${LOST_WRITES_FOLDER}/${id}`,
  scope: "host",
  schema: lostWritesSchema,
  ifDamaged: {
    description: "the writes that were lost in a failover",
    next: advise`run ${vedette`lost-writes`}`,
  },
});
const getKeyDigestsRecord = ({ id }: LostWritesRef): StateRecord<KeyDigests> => ({
  name: `${LOST_WRITES_FOLDER}/${id}.keys`,
  scope: "host",
  ifDamaged: "rebuild",
  schema: KeyDigests,
});

export interface LostWritesStoreScan {
  /** The readable entries, oldest first. */
  entries: LostWrites[];
  /** The entries whose record is corrupt or unreadable. */
  unreadable: { id: string; reason: string }[];
}

/**
 * Reads all lost-writes entries. Reports corrupt or unreadable ones instead of throwing.
 */
export async function scanLostWrites(store: ClusterStore): Promise<LostWritesStoreScan> {
  const { entries, unreadable }: LostWritesStoreScan = { entries: [], unreadable: [] };
  for (const id of await store.listRecords(LOST_WRITES_FOLDER)) {
    if (!/^\d{8}-\d{6}-[\w-]+$/.test(id)) continue;
    // Parser errors quote the offending bytes, so replace control characters that could affect a terminal.
    const addUnreadable = (error: unknown) =>
      void unreadable.push({ id, reason: describeError(error).replaceAll(/\p{C}/gu, "?") });
    const entry = await store.read(getEntryRecord({ id })).catch(addUnreadable);
    if (entry) entries.push(entry);
  }
  return { entries: entries.toSorted((a, b) => a.at - b.at), unreadable };
}

/** Returns the readable lost-writes entries, oldest first. */
export async function readLostWrites(store: ClusterStore): Promise<LostWrites[]> {
  return (await scanLostWrites(store)).entries;
}

/** Stores a lost-writes entry. */
export function saveLostWrites(store: ClusterStore, entry: LostWrites): Promise<void> {
  return store.write(getEntryRecord(entry), entry);
}

/** Stores the key digests of a lost-writes entry. The revision is stored next to them, under a name that no key has. */
export function saveKeyDigests(
  store: ClusterStore,
  entry: LostWritesRef,
  digests: KeyDigests,
  revision?: number,
): Promise<void> {
  return store.write(
    getKeyDigestsRecord(entry),
    revision === undefined ? digests : { ...digests, revision: String(revision) },
  );
}

/** Returns the key digests of a lost-writes entry, or an empty object if none were recorded. */
export async function readKeyDigests(store: ClusterStore, entry: LostWritesRef): Promise<KeyDigests> {
  return (await readKeyDigestsWithRevision(store, entry)).digests;
}

/** Like `readKeyDigests`, with the revision, which is 0 if they were saved without one. */
export async function readKeyDigestsWithRevision(
  store: ClusterStore,
  entry: LostWritesRef,
): Promise<{ digests: KeyDigests; revision: number }> {
  const { revision, ...digests } = (await store.read(getKeyDigestsRecord(entry))) ?? {};
  return { digests, revision: Number(revision ?? 0) };
}

/**
 * Deletes a lost-writes entry with its key digests and saved commands.
 * @throws {BlobUnreachableError} if an unreachable host may have the commands; the entry then remains
 */
export async function deleteLostWritesEntry(store: ClusterStore, entry: LostWritesRef): Promise<void> {
  // Delete the commands first, because nothing would refer to them without the entry.
  await getLostCommandsBlob(store, entry).delete();
  await store.write(getEntryRecord(entry), null);
  await store.write(getKeyDigestsRecord(entry), null);
}

/** Returns the blob with an entry's commands. They are in AOF format, which `redis-cli --pipe` accepts. */
export function getLostCommandsBlob(store: ClusterStore, { id }: LostWritesRef): StoredBlob {
  return store.getBlob(`${LOST_WRITES_FOLDER}/${id}.aof`);
}
