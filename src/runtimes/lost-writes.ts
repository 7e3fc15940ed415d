import * as z from "zod";
import type { UnreadableLostWrites } from "../cluster/upkeep-seen.ts";
import { describeError } from "../errors.ts";
import type { ClusterStore, StateRecord, StoredBlob } from "./cluster-store.ts";

/** Two looks at a master, with a place in its replication stream between them: how far its append-only files went at the first. */
const CheckpointRange = z.object({
  bytes: z.number(),
  rewritten: z.number(),
  seenAt: z.number(),
  /** From the first look to that place: bytes of the stream. */
  stream: z.number(),
  /** The second look: the same files, and bytes of the stream since the first. Null where nobody has looked again. */
  after: z.object({ bytes: z.number(), stream: z.number() }).nullable(),
});
export type CheckpointRange = z.infer<typeof CheckpointRange>;

/** Where the histories of an old master and its successor part. */
const DivergencePoint = z.object({
  /** Config epoch of the failover. */
  epoch: z.number(),
  from: z.string(),
  to: z.string(),
  /** When it was noted: wall clock ms. */
  at: z.number(),
  /** The last byte of the replication stream that both have. */
  offset: z.number(),
  /**
   * The same place in the old master's append-only files: how far they went when it was last seen before, and how many commands
   * both have that came after. Null when they were written anew since.
   */
  place: z
    .object({ bytes: z.number(), rewritten: z.number(), commands: z.number(), observedAt: z.number() })
    .nullable(),
  /** That place as looks at the old master tell of it, where nobody has the common writes before it any more. */
  around: CheckpointRange.nullable().default(null),
  /** Marks of the last commands that both have, which find the place where that is null. */
  ending: z.array(z.string()),
  /** The database that the last of them are for; null when they do not tell. */
  db: z.number().nullable().default(null),
  /** So many changes the old master surely made after it. */
  gone: z.number().default(0),
  /** The name of the old master's history. */
  replId: z.string().nullable().default(null),
  /** Whether it has copied another master's data since, or could go on where it was; null until it follows. */
  copied: z.boolean().nullable().default(null),
});
export type DivergencePoint = z.infer<typeof DivergencePoint>;

/** So long somebody may still come who can tell the place: replicas have to follow the new master first. ms */
const DIVERGENCE_SEARCH_MS = 15_000;

/** Whether the place where the histories part is not known, and may yet be. `now` is wall clock ms. */
export function isDivergenceSearchPending({ place, ending, at }: DivergencePoint, now: number): boolean {
  return place === null && ending.length === 0 && now - at < DIVERGENCE_SEARCH_MS;
}

/** Writes that a master had acknowledged, or was about to, and that its successor never got. Times are wall clock ms. */
const lostWritesSchema = z.object({
  schema: z.literal(1),
  id: z.string().regex(/^[\w-]+$/),
  /** When they were set aside. */
  at: z.number(),
  epoch: z.number(),
  node: z.string(),
  to: z.string(),
  /** They were written between these. */
  from: z.number(),
  until: z.number(),
  /** Null when nobody can tell how many there were: nothing was kept then. */
  commands: z.number().nullable(),
  /** Of these the successor may have had the first ones. */
  doubtful: z.number().default(0),
  /** Of those that nobody can read any more there were at least so many. */
  gone: z.number().default(0),
  bytes: z.number(),
  /** Why not all of them are kept; null when they are. */
  missing: z.string().nullable(),
  /** Why the master was replaced, and what would have kept the writes. */
  cause: z.string(),
  advice: z.string(),
});
export type lostWritesSchema = z.infer<typeof lostWritesSchema>;

/** Digests of the keys as the successor had them when the writes were set aside; null: written to since the failover. */
const KeyDigests = z.record(z.string(), z.string().nullable());
export type KeyDigests = z.infer<typeof KeyDigests>;

/** More moves of the master than anybody comes back after. */
const MAX_DIVERGENCE_POINTS = 50;

/** Keys and values of users are in it: on Kubernetes nothing of it goes into the ConfigMap. */
const LOST_WRITES_FOLDER = "lost-writes";

const DIVERGENCE_POINTS_RECORD: StateRecord<DivergencePoint[]> = {
  name: `${LOST_WRITES_FOLDER}/partings`,
  schema: z.array(DivergencePoint),
};
/** A note of its own: the steward writes to the partings at any time. */
const HANDLED_DIVERGENCES_RECORD: StateRecord<string[]> = {
  name: `${LOST_WRITES_FOLDER}/told`,
  schema: z.array(z.string()),
};

type LostWritesRef = Pick<lostWritesSchema, "id">;
const getEntryRecord = ({ id }: LostWritesRef): StateRecord<lostWritesSchema> => ({
  name: `${LOST_WRITES_FOLDER}/${id}`,
  schema: lostWritesSchema,
  critical: { description: "of them", next: "vedette status" },
});
const getKeyDigestsRecord = ({ id }: LostWritesRef): StateRecord<KeyDigests> => ({
  name: `${LOST_WRITES_FOLDER}/${id}.keys`,
  schema: KeyDigests,
});

export async function readDivergencePoints(store: ClusterStore): Promise<DivergencePoint[]> {
  return (await store.read(DIVERGENCE_POINTS_RECORD)) ?? [];
}

export function updateDivergencePoints(
  store: ClusterStore,
  change: (before: DivergencePoint[]) => DivergencePoint[],
): Promise<void> {
  return store.update(DIVERGENCE_POINTS_RECORD, (before) =>
    change(before ?? []).slice(-MAX_DIVERGENCE_POINTS),
  );
}

export interface LostWritesScan {
  /** Oldest first. */
  kept: lostWritesSchema[];
  unread: UnreadableLostWrites[];
}

/** Never fails for a record that is damaged or cannot be read: each look asks. */
export async function scanLostWrites(store: ClusterStore): Promise<LostWritesScan> {
  const { kept, unread }: LostWritesScan = { kept: [], unread: [] };
  for (const id of await store.listRecords(LOST_WRITES_FOLDER)) {
    const node = /^\d{8}-\d{6}-([\w-]+)$/.exec(id)?.[1];
    if (node === undefined) continue;
    // A parser quotes the bytes that it has stumbled over, whatever they would do to a terminal.
    const addUnreadable = (error: unknown) =>
      void unread.push({ id, node, why: describeError(error).replaceAll(/\p{C}/gu, "?") });
    const entry = await store.read(getEntryRecord({ id })).catch(addUnreadable);
    if (entry) kept.push(entry);
  }
  return { kept: kept.toSorted((a, b) => a.at - b.at), unread };
}

export async function readLostWrites(store: ClusterStore): Promise<lostWritesSchema[]> {
  return (await scanLostWrites(store)).kept;
}

export function saveLostWrites(store: ClusterStore, entry: lostWritesSchema): Promise<void> {
  return store.write(getEntryRecord(entry), entry);
}

export function saveKeyDigests(
  store: ClusterStore,
  entry: LostWritesRef,
  digests: KeyDigests,
): Promise<void> {
  return store.write(getKeyDigestsRecord(entry), digests);
}

/** None where nobody knows what has become of them. */
export async function readKeyDigests(store: ClusterStore, entry: LostWritesRef): Promise<KeyDigests> {
  return (await store.read(getKeyDigestsRecord(entry))) ?? {};
}

export async function deleteLostWritesEntry(store: ClusterStore, entry: LostWritesRef): Promise<void> {
  await store.write(getEntryRecord(entry), null);
  await store.write(getKeyDigestsRecord(entry), null);
  await getLostCommandsBlob(store, entry).delete();
}

/** The commands themselves, in the form of an append-only file, which `redis-cli --pipe` takes. */
export function getLostCommandsBlob(store: ClusterStore, { id }: LostWritesRef): StoredBlob {
  return store.getBlob(`${LOST_WRITES_FOLDER}/${id}.aof`);
}

const getDivergenceKey = ({ epoch, from }: DivergencePoint) => `${epoch} ${from}`;

/** Whether all was done about what this master has left. */
export async function isDivergenceHandled(
  store: ClusterStore,
  divergence: DivergencePoint,
): Promise<boolean> {
  return (await store.read(HANDLED_DIVERGENCES_RECORD))?.includes(getDivergenceKey(divergence)) === true;
}

export async function markDivergenceHandled(store: ClusterStore, divergence: DivergencePoint): Promise<void> {
  await store.update(HANDLED_DIVERGENCES_RECORD, (handled) =>
    [...new Set(handled).add(getDivergenceKey(divergence))].slice(-MAX_DIVERGENCE_POINTS),
  );
  // Last: whoever came again and found no stream would note, in place of what is kept, that nothing is.
  await getSavedStreamBlob(store, divergence).delete();
}

/** The stream that a master without an append-only file had in memory alone, until it is read. */
export function getSavedStreamBlob(store: ClusterStore, { epoch, from }: DivergencePoint): StoredBlob {
  return store.getBlob(`${LOST_WRITES_FOLDER}/${epoch}.${from}.stream`);
}
