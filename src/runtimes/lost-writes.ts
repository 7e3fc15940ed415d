import * as z from "zod";
import type { UnreadLostWrites } from "../cluster/upkeep-seen.ts";
import { explain } from "../errors.ts";
import type { ClusterStore, Note, StoredBytes } from "./cluster-store.ts";

/** Two looks at a master, with a place in its replication stream between them: how far its append-only files went at the first. */
const Around = z.object({
  bytes: z.number(),
  rewritten: z.number(),
  seenAt: z.number(),
  /** From the first look to that place: bytes of the stream. */
  stream: z.number(),
  /** The second look: the same files, and bytes of the stream since the first. Null where nobody has looked again. */
  after: z.object({ bytes: z.number(), stream: z.number() }).nullable(),
});
export type Around = z.infer<typeof Around>;

/** Where the histories of an old master and its successor part. */
const Parting = z.object({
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
    .object({ bytes: z.number(), rewritten: z.number(), commands: z.number(), seenAt: z.number() })
    .nullable(),
  /** That place as looks at the old master tell of it, where nobody has the common writes before it any more. */
  around: Around.nullable().default(null),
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
export type Parting = z.infer<typeof Parting>;

/** So long somebody may still come who can tell the place: replicas have to follow the new master first. ms */
const SOUGHT_MS = 15_000;

/** Whether the place where the histories part is not known, and may yet be. `now` is wall clock ms. */
export function isSought({ place, ending, at }: Parting, now: number): boolean {
  return place === null && ending.length === 0 && now - at < SOUGHT_MS;
}

/** Writes that a master had acknowledged, or was about to, and that its successor never got. Times are wall clock ms. */
const LostWrites = z.object({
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
export type LostWrites = z.infer<typeof LostWrites>;

/** Digests of the keys as the successor had them when the writes were set aside; null: written to since the failover. */
const KeyStates = z.record(z.string(), z.string().nullable());
export type KeyStates = z.infer<typeof KeyStates>;

/** More moves of the master than anybody comes back after. */
const MOST_PARTINGS = 50;

/** Keys and values of users are in it: on Kubernetes nothing of it goes into the ConfigMap. */
const FOLDER = "lost-writes";

const PARTINGS: Note<Parting[]> = { name: `${FOLDER}/partings`, shape: z.array(Parting) };
/** A note of its own: the steward writes to the partings at any time. */
const TOLD: Note<string[]> = { name: `${FOLDER}/told`, shape: z.array(z.string()) };

type Named = Pick<LostWrites, "id">;
const entryOf = ({ id }: Named): Note<LostWrites> => ({
  name: `${FOLDER}/${id}`,
  shape: LostWrites,
  guards: { tells: "of them", next: "vedette status" },
});
const statesOf = ({ id }: Named): Note<KeyStates> => ({ name: `${FOLDER}/${id}.keys`, shape: KeyStates });

export async function readPartings(store: ClusterStore): Promise<Parting[]> {
  return (await store.read(PARTINGS)) ?? [];
}

export function changePartings(store: ClusterStore, change: (before: Parting[]) => Parting[]): Promise<void> {
  return store.change(PARTINGS, (before) => change(before ?? []).slice(-MOST_PARTINGS));
}

export interface Survey {
  /** Oldest first. */
  kept: LostWrites[];
  unread: UnreadLostWrites[];
}

/** Never fails for a record that is damaged or cannot be read: each look asks. */
export async function surveyLostWrites(store: ClusterStore): Promise<Survey> {
  const { kept, unread }: Survey = { kept: [], unread: [] };
  for (const id of await store.notesIn(FOLDER)) {
    const node = /^\d{8}-\d{6}-([\w-]+)$/.exec(id)?.[1];
    if (node === undefined) continue;
    // A parser quotes the bytes that it has stumbled over, whatever they would do to a terminal.
    const tell = (error: unknown) =>
      void unread.push({ id, node, why: explain(error).replaceAll(/\p{C}/gu, "?") });
    const entry = await store.read(entryOf({ id })).catch(tell);
    if (entry) kept.push(entry);
  }
  return { kept: kept.toSorted((a, b) => a.at - b.at), unread };
}

export async function readLostWrites(store: ClusterStore): Promise<LostWrites[]> {
  return (await surveyLostWrites(store)).kept;
}

export function noteLostWrites(store: ClusterStore, entry: LostWrites): Promise<void> {
  return store.write(entryOf(entry), entry);
}

export function noteKeyStates(store: ClusterStore, entry: Named, states: KeyStates): Promise<void> {
  return store.write(statesOf(entry), states);
}

/** None where nobody knows what has become of them. */
export async function readKeyStates(store: ClusterStore, entry: Named): Promise<KeyStates> {
  return (await store.read(statesOf(entry))) ?? {};
}

export async function forgetLostWrites(store: ClusterStore, entry: Named): Promise<void> {
  await store.write(entryOf(entry), null);
  await store.write(statesOf(entry), null);
  await commandsOf(store, entry).delete();
}

/** The commands themselves, in the form of an append-only file, which `redis-cli --pipe` takes. */
export function commandsOf(store: ClusterStore, { id }: Named): StoredBytes {
  return store.bytes(`${FOLDER}/${id}.aof`);
}

const keyOf = ({ epoch, from }: Parting) => `${epoch} ${from}`;

/** Whether all was done about what this master has left. */
export async function isTold(store: ClusterStore, parting: Parting): Promise<boolean> {
  return (await store.read(TOLD))?.includes(keyOf(parting)) === true;
}

export async function noteTold(store: ClusterStore, parting: Parting): Promise<void> {
  await store.change(TOLD, (told) => [...new Set(told).add(keyOf(parting))].slice(-MOST_PARTINGS));
  // Last: whoever came again and found no stream would note, in place of what is kept, that nothing is.
  await streamOf(store, parting).delete();
}

/** The stream that a master without an append-only file had in memory alone, until it is read. */
export function streamOf(store: ClusterStore, { epoch, from }: Parting): StoredBytes {
  return store.bytes(`${FOLDER}/${epoch}.${from}.stream`);
}
