import type { RedisConnection } from "../../redis/client.ts";
import { nameOf, type ScannedCommand } from "../backup/archive/aof-format.ts";

/** All keys that drills, tests and benchmarks write begin with this, one in each command: what is lost of them was lost on purpose. */
export const PRACTICE = "vedette:";

export function isPractice({ words: [, key] }: Pick<ScannedCommand, "words">): boolean {
  return key?.toString("latin1", 0, PRACTICE.length) === PRACTICE;
}

/** Which words of a command are keys, as `COMMAND` tells it: from, to (from the end when negative), every so many. */
export type KeyPlaces = ReadonlyMap<string, readonly [first: number, last: number, step: number]>;

export async function keyPlaces(redis: RedisConnection): Promise<KeyPlaces> {
  const reply = await redis.call("COMMAND");
  const entries = (Array.isArray(reply) ? reply : []).flatMap((each: unknown) => {
    const [name, , , first, last, step] = Array.isArray(each) ? each : [];
    return typeof name === "string" ? [[name.toLowerCase(), [first, last, step]] as const] : [];
  });
  return new Map(entries as [string, [number, number, number]][]);
}

/** The keys that a command names; none of one that is about all of them, such as FLUSHALL. */
export function keysOf(places: KeyPlaces, { words }: Pick<ScannedCommand, "words">): Buffer[] {
  const [first, last, step] = places.get(nameOf({ words })) ?? [0, 0, 0];
  if (first === 0 || step === 0) return [];
  const until = last < 0 ? words.length + last : last;
  return words.filter((_, at) => at >= first && at <= until && (at - first) % step === 0);
}

/** A key with its database, as text that keeps each byte. */
export function keyId(db: number, key: Buffer): string {
  return `${db}:${key.toString("latin1")}`;
}
