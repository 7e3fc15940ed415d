import { existsSync, mkdirSync, readdirSync, rmSync } from "node:fs";
import { join, basename } from "node:path";
import writeFileAtomic from "write-file-atomic";
import * as z from "zod";
import type { Topology } from "../topology/model.ts";
import { textOrNull, jsonOrNull } from "./file-reads.ts";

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
const PARTINGS = 50;

const dirOf = ({ stateDir }: Topology) => join(stateDir, "lost-writes");

export function readPartings(topology: Topology): Parting[] {
  return read(topology, "partings", z.array(Parting)) ?? [];
}

export function notePartings(topology: Topology, partings: readonly Parting[]): void {
  write(topology, "partings", partings.slice(-PARTINGS));
}

/** Everything kept, oldest first. */
export function readLostWrites(topology: Topology): LostWrites[] {
  const dir = dirOf(topology);
  const names = existsSync(dir) ? readdirSync(dir) : [];
  return names
    .filter((name) => /^\d{8}-.*(?<!\.keys)\.json$/.test(name))
    .flatMap((name) => read(topology, basename(name, ".json"), LostWrites) ?? [])
    .toSorted((a, b) => a.at - b.at);
}

export function noteLostWrites(topology: Topology, entry: LostWrites): void {
  write(topology, entry.id, entry);
}

export function noteKeyStates(topology: Topology, { id }: Pick<LostWrites, "id">, states: KeyStates): void {
  write(topology, `${id}.keys`, states);
}

/** None where nobody knows what has become of them. */
export function readKeyStates(topology: Topology, { id }: Pick<LostWrites, "id">): KeyStates {
  return read(topology, `${id}.keys`, KeyStates) ?? {};
}

export function forgetLostWrites(topology: Topology, { id }: Pick<LostWrites, "id">): void {
  for (const end of ["json", "keys.json", "aof"])
    rmSync(join(dirOf(topology), `${id}.${end}`), { force: true });
}

/** The commands themselves, in the form of an append-only file, which `redis-cli --pipe` takes. */
export function commandsFile(topology: Topology, { id }: Pick<LostWrites, "id">): string {
  return join(madeDir(topology), `${id}.aof`);
}

const readTold = (topology: Topology) => read(topology, "told", z.array(z.string())) ?? [];
const keyOf = ({ epoch, from }: Parting) => `${epoch} ${from}`;

/** Whether all was done about what this master has left. */
export function isTold(topology: Topology, parting: Parting): boolean {
  return readTold(topology).includes(keyOf(parting));
}

/** In a file of its own: the steward writes to the partings at any time. */
export function noteTold(topology: Topology, parting: Parting): void {
  rmSync(streamFile(topology, parting), { force: true });
  const told = new Set(readTold(topology)).add(keyOf(parting));
  write(topology, "told", [...told].slice(-PARTINGS));
}

/** The file for the stream that a master without an append-only file had in memory alone, until it is read. */
export function streamFile(topology: Topology, { epoch, from }: Pick<Parting, "epoch" | "from">): string {
  return join(madeDir(topology), `${epoch}.${from}.stream`);
}

function madeDir(topology: Topology): string {
  mkdirSync(dirOf(topology), { recursive: true, mode: 0o700 });
  return dirOf(topology);
}

function write(topology: Topology, name: string, value: unknown): void {
  const file = join(madeDir(topology), `${name}.json`);
  writeFileAtomic.sync(file, `${JSON.stringify(value)}\n`, { mode: 0o600 });
}

/** Nothing of one that is not there yet, or damaged: what else is kept counts all the same. */
function read<T>(topology: Topology, name: string, shape: z.ZodType<T>): T | undefined {
  return shape.safeParse(jsonOrNull(textOrNull(join(dirOf(topology), `${name}.json`)))).data;
}
