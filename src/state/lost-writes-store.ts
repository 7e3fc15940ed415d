import * as z from "zod";
import type { UnreadableLostWrites } from "../cluster/maintenance-status.ts";
import { describeError } from "../base/errors.ts";
import {
  ignoreUnreachableBlob,
  type ClusterStore,
  type StateRecord,
  type StoredBlob,
} from "./cluster-store.ts";

/**
 * Two offset checkpoints of a master that enclose a position in its replication stream. `bytes` is the AOF
 * size at the first checkpoint.
 */
const CheckpointRange = z.object({
  bytes: z.number(),
  baseBytes: z.number(),
  observedAt: z.number(),
  /** The number of replication stream bytes from the first checkpoint to the position. */
  streamBytes: z.number(),
  /**
   * The second checkpoint: the size of the same AOF, and the replication stream bytes since the first
   * checkpoint. Null if there was no later observation.
   */
  after: z.object({ bytes: z.number(), streamBytes: z.number() }).nullable(),
});
export type CheckpointRange = z.infer<typeof CheckpointRange>;

/** The point at which the replication histories of an old master and its successor diverge. */
const DivergencePoint = z.object({
  /** The config epoch of the failover. */
  epoch: z.number(),
  from: z.string(),
  to: z.string(),
  /** When the divergence point was recorded (Unix ms). */
  at: z.number(),
  /** The last replication offset that both nodes have. */
  offset: z.number(),
  /**
   * The divergence point as a position in the old master's AOF: the AOF size at the last observation before
   * it, and the number of later commands that both nodes have. Null if the AOF has been rewritten since.
   */
  aofPosition: z
    .object({ bytes: z.number(), baseBytes: z.number(), commands: z.number(), observedAt: z.number() })
    .nullable(),
  /**
   * The old master's offset checkpoints around the divergence point. Used if no node still has the shared
   * writes that precede it.
   */
  checkpoints: CheckpointRange.nullable().default(null),
  /**
   * Fingerprints of the last commands that both nodes have. They locate the divergence point if the AOF
   * position is null.
   */
  lastSharedCommands: z.array(z.string()),
  /** The database that the last shared commands apply to, or null if they do not show it. */
  db: z.number().nullable().default(null),
  /** A lower bound on the number of changes that the old master made after the divergence point. */
  minLostChanges: z.number().default(0),
  /** The old master's replication ID. */
  replId: z.string().nullable().default(null),
  /**
   * True if the old master has since done a full resync, false if it did a partial resync. Null until it
   * becomes a replica.
   */
  didFullResync: z.boolean().nullable().default(null),
});
export type DivergencePoint = z.infer<typeof DivergencePoint>;

/**
 * How long, in ms, a divergence point may still be located after it was recorded. Replicas must first switch
 * to the new master.
 */
const DIVERGENCE_SEARCH_MS = 15_000;

/** Returns true if the divergence point has not been located yet but still may be. `now` is in Unix ms. */
export function isDivergenceSearchPending(
  { aofPosition, lastSharedCommands, at }: DivergencePoint,
  now: number,
): boolean {
  return aofPosition === null && lastSharedCommands.length === 0 && now - at < DIVERGENCE_SEARCH_MS;
}

/**
 * Writes that a master had acknowledged, or was about to acknowledge, and that its successor never received.
 * Times are in Unix ms.
 */
const lostWritesSchema = z.object({
  schema: z.literal(1),
  id: z.string().regex(/^[\w-]+$/),
  /** When the writes were saved. */
  at: z.number(),
  epoch: z.number(),
  node: z.string(),
  to: z.string(),
  /** The start and end of the period in which the writes were made. */
  from: z.number(),
  until: z.number(),
  /** The number of commands. Null if it is unknown, in which case none were saved. */
  commands: z.number().nullable(),
  /** The number of leading commands that the successor may have received after all. */
  uncertainCount: z.number().default(0),
  /** A lower bound on the number of lost writes that can no longer be read. */
  unrecoverable: z.number().default(0),
  bytes: z.number(),
  /** The reason why some writes were not saved, or null if all were. */
  incompleteReason: z.string().nullable(),
  /** Why the master was replaced (`cause`), and what would have prevented the loss (`advice`). */
  cause: z.string(),
  advice: z.string(),
});
export type LostWrites = z.infer<typeof lostWritesSchema>;

/** Returns the ID for the writes that a node lost at `time` (Unix ms), such as `20250102-030405-redis-master`. */
export function formatLostWritesId(time: number, node: string): string {
  return `${new Date(time).toISOString().slice(0, 19).replaceAll(/[-:]/g, "").replace("T", "-")}-${node}`;
}

/**
 * The digest of each key on the successor when the lost writes were saved. Null for a key that was modified
 * after the failover.
 */
const KeyDigests = z.record(z.string(), z.string().nullable());
export type KeyDigests = z.infer<typeof KeyDigests>;

/** The number of divergence points to keep. No old master is expected to return after this many failovers. */
const MAX_DIVERGENCE_POINTS = 50;

/** This folder contains user keys and values, so on Kubernetes none of it is stored in the ConfigMap. */
/** The folder in the state directory with the records of lost writes, and with all blobs. */
export const LOST_WRITES_FOLDER = "lost-writes";

const DIVERGENCE_POINTS_RECORD: StateRecord<DivergencePoint[]> = {
  name: `${LOST_WRITES_FOLDER}/divergence-points`,
  schema: z.array(DivergencePoint),
};
/**
 * The divergence points that have been fully handled. This is a separate record because the supervisor may
 * write the divergence points at any time.
 */
const HANDLED_DIVERGENCES_RECORD: StateRecord<string[]> = {
  name: `${LOST_WRITES_FOLDER}/handled-divergences`,
  schema: z.array(z.string()),
};

type LostWritesRef = Pick<LostWrites, "id">;
const getEntryRecord = ({ id }: LostWritesRef): StateRecord<LostWrites> => ({
  name: `${LOST_WRITES_FOLDER}/${id}`,
  schema: lostWritesSchema,
  critical: { description: "the writes that were lost in a failover", next: "run `vedette status`" },
});
const getKeyDigestsRecord = ({ id }: LostWritesRef): StateRecord<KeyDigests> => ({
  name: `${LOST_WRITES_FOLDER}/${id}.keys`,
  schema: KeyDigests,
});

/** Returns the recorded divergence points. */
export async function readDivergencePoints(store: ClusterStore): Promise<DivergencePoint[]> {
  return (await store.read(DIVERGENCE_POINTS_RECORD)) ?? [];
}

/** Atomically updates the list of divergence points and keeps only the latest `MAX_DIVERGENCE_POINTS`. */
export function updateDivergencePoints(
  store: ClusterStore,
  change: (before: DivergencePoint[]) => DivergencePoint[],
): Promise<void> {
  return store.update(DIVERGENCE_POINTS_RECORD, (before) =>
    change(before ?? []).slice(-MAX_DIVERGENCE_POINTS),
  );
}

export interface LostWritesStoreScan {
  /** The readable entries, oldest first. */
  entries: LostWrites[];
  unreadable: UnreadableLostWrites[];
}

/**
 * Reads all lost-writes entries. Reports corrupt or unreadable ones instead of throwing, because every
 * observation calls this function.
 */
export async function scanLostWrites(store: ClusterStore): Promise<LostWritesStoreScan> {
  const { entries, unreadable }: LostWritesStoreScan = { entries: [], unreadable: [] };
  for (const id of await store.listRecords(LOST_WRITES_FOLDER)) {
    const node = /^\d{8}-\d{6}-([\w-]+)$/.exec(id)?.[1];
    if (node === undefined) continue;
    // Parser errors quote the offending bytes, so replace control characters that could affect a terminal.
    const addUnreadable = (error: unknown) =>
      void unreadable.push({ id, node, reason: describeError(error).replaceAll(/\p{C}/gu, "?") });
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

/** Stores the key digests of a lost-writes entry. */
export function saveKeyDigests(
  store: ClusterStore,
  entry: LostWritesRef,
  digests: KeyDigests,
): Promise<void> {
  return store.write(getKeyDigestsRecord(entry), digests);
}

/** Returns the key digests of a lost-writes entry, or an empty object if none were recorded. */
export async function readKeyDigests(store: ClusterStore, entry: LostWritesRef): Promise<KeyDigests> {
  return (await store.read(getKeyDigestsRecord(entry))) ?? {};
}

/**
 * Deletes a lost-writes entry with its key digests and saved commands.
 * @throws {BlobUnreachableError} if an unreachable host may have the commands; the entry then remains
 */
export async function deleteLostWritesEntry(
  store: ClusterStore,
  entry: Pick<LostWrites, "id" | "commands">,
): Promise<void> {
  // Delete the commands first, because nothing would refer to them without the entry.
  const deletion = getLostCommandsBlob(store, entry).delete();
  await (entry.commands === null ? deletion.catch(ignoreUnreachableBlob) : deletion);
  await store.write(getEntryRecord(entry), null);
  await store.write(getKeyDigestsRecord(entry), null);
}

/** Returns the blob with an entry's commands. They are in AOF format, which `redis-cli --pipe` accepts. */
export function getLostCommandsBlob(store: ClusterStore, { id }: LostWritesRef): StoredBlob {
  return store.getBlob(`${LOST_WRITES_FOLDER}/${id}.aof`);
}

const getDivergenceKey = ({ epoch, from }: DivergencePoint) => `${epoch} ${from}`;

/** Returns true if the old master's writes after this divergence point have been fully handled. */
export async function isDivergenceHandled(
  store: ClusterStore,
  divergence: DivergencePoint,
): Promise<boolean> {
  return (await store.read(HANDLED_DIVERGENCES_RECORD))?.includes(getDivergenceKey(divergence)) === true;
}

/** Marks a divergence point as handled and deletes its saved replication stream. */
export async function markDivergenceHandled(store: ClusterStore, divergence: DivergencePoint): Promise<void> {
  await store.update(HANDLED_DIVERGENCES_RECORD, (handled) =>
    [...new Set(handled).add(getDivergenceKey(divergence))].slice(-MAX_DIVERGENCE_POINTS),
  );
  // Delete the stream last. A retry that found no stream would overwrite the saved entry with one that says
  // nothing was saved. Most failovers have no stream, so an unreachable host must not fail the collection.
  await getSavedReplicationStreamBlob(store, divergence).delete().catch(ignoreUnreachableBlob);
}

/**
 * Returns the blob that holds the in-memory replication stream of an old master without AOF until it is
 * processed.
 */
export function getSavedReplicationStreamBlob(
  store: ClusterStore,
  { epoch, from }: DivergencePoint,
): StoredBlob {
  return store.getBlob(`${LOST_WRITES_FOLDER}/${epoch}.${from}.stream`);
}
