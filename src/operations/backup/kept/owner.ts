import type { Adopted, Origin, OwnOrigin } from "../../../runtimes/origin.ts";
import type { Context } from "../../context.ts";
import { ADOPTED } from "../../../runtimes/notes.ts";

/** The mark that says whose something in a store is. */
interface Mark {
  cluster: string;
  origin: Origin | null;
}

/** A backup or an archive, as far as it matters whose it is. */
export interface Kept extends Mark {
  id: string;
  /** Wall clock ms. */
  time: number;
  bytes: number;
}

/** The cluster that looks into a store, which others may use, too: also some of the same name. */
export interface Owner {
  cluster: string;
  /** Null: it was never brought up, and has made nothing yet. */
  origin: OwnOrigin | null;
  adopted: readonly Adopted[];
  /**
   * Whether its history tells that it has made a backup. What a backup says of itself anybody may have written who may write where it
   * is; the history is its own.
   */
  remembers: (kept: Pick<Kept, "id" | "bytes">) => boolean;
  /** When it looks: wall clock ms. */
  now: number;
}

export async function ownerOf({ topology, runtime, clock }: Context): Promise<Owner> {
  const [origin, adopted] = [await runtime.origin(), (await runtime.store.read(ADOPTED)) ?? []];
  const told = origin?.remembers === true ? await runtime.store.history() : [];
  const made = new Set(told.map(({ cause = "" }) => madeIn(cause)));
  const remembers: Owner["remembers"] = ({ id, bytes }) => made.has(`${id} ${bytes}`);
  return { cluster: topology.name, origin, adopted, remembers, now: clock.now() };
}

/** The mark that a cluster writes into all that it keeps. */
export async function ownMark({ runtime }: Context): Promise<Origin | null> {
  const origin = await runtime.origin();
  return origin === null ? null : { id: origin.id, host: origin.host, directory: origin.directory };
}

/**
 * Id and size of the backup that an entry of the history tells of. The id alone would not do: two clusters with one schedule make
 * theirs in the same second.
 */
function madeIn(cause: string): string {
  const [, id = "", bytes = ""] = /^(dump-\S+) to .*: \d+ keys, (\d+) bytes,/.exec(cause) ?? [];
  return `${id} ${bytes}`;
}

/** Whether something was made by the owner, or was given to it. */
export function isOwn(owner: Owner, kept: Kept): boolean {
  const { cluster, origin, time } = kept;
  if (origin !== null)
    return origin.id === owner.origin?.id || owner.adopted.some(({ id }) => id === origin.id);
  const given = owner.adopted.some(
    ({ id, at, ...of }) => id === null && of.cluster === cluster && time <= at,
  );
  return given || (cluster === owner.cluster && owner.remembers(kept));
}

/** The name, for people, of the cluster that made something: clusters of one name differ in it. */
export function nameOfOrigin({ cluster, origin }: Mark): string {
  return `${cluster}-${origin === null ? "unknown" : origin.id.slice(0, 8)}`;
}

/**
 * The candidates for "the newest", among the owner's items and those of others. A cluster that was never brought up may be a lost one
 * on a new machine: then that is all that one single other of its name has left.
 */
export function meant<T extends Mark>(owner: Owner, own: readonly T[], others: readonly T[]): readonly T[] {
  if (own.length > 0 || owner.origin !== null) return own;
  const namesakes = others.filter(({ cluster }) => cluster === owner.cluster);
  const marked = namesakes.filter(({ origin }) => origin !== null);
  if (marked.length === 0) return namesakes;
  return new Set(marked.map(nameOfOrigin)).size === 1 ? marked : [];
}

/** All that one other cluster has left in a store. */
export interface Left extends Mark {
  /** As `nameOfOrigin`. */
  name: string;
  count: number;
  bytes: number;
  newest: { id: string; time: number };
}

/** `NAME (in DIRECTORY on HOST)` */
export function whereOf({ name, origin }: Left): string {
  return origin === null ? name : `${name} (in ${origin.directory} on ${origin.host})`;
}

/** By who made it, whoever was at work last first. */
export function leftBy(things: readonly Kept[]): Left[] {
  const found = new Map<string, Left>();
  for (const { id, time, bytes, cluster, origin } of things.toSorted((a, b) => b.time - a.time)) {
    const name = nameOfOrigin({ cluster, origin });
    const known = found.get(name) ?? { name, cluster, origin, count: 0, bytes: 0, newest: { id, time } };
    found.set(name, { ...known, count: known.count + 1, bytes: known.bytes + bytes });
  }
  return [...found.values()];
}

/** The JSON for programs about what other clusters have left. */
export function othersJson(left: readonly Left[]) {
  return left.map(({ name, cluster, origin, count, bytes, newest }) => ({
    name,
    cluster,
    host: origin?.host ?? null,
    directory: origin?.directory ?? null,
    count,
    bytes,
    newest: { id: newest.id, time: new Date(newest.time).toISOString() },
  }));
}
