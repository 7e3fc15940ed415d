import { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import { VedetteError } from "../../errors.ts";
import type { RedisArgument, RedisConnection } from "../../redis/client.ts";
import { readCommandTable } from "../../redis/command-table.ts";
import {
  forgetLostWrites,
  readKeyStates,
  type KeyStates,
  type LostWrites,
} from "../../runtimes/lost-writes.ts";
import type { NodeId } from "../../topology/model.ts";
import { underLease, withNode, tellHistory, type Context } from "../context.ts";
import { requireMaster } from "../look.ts";
import type { Verb } from "../verb.ts";
import { buildStateCommand, isUnchanged, parseStateReply, partsOf, statesOf } from "./key-states.ts";
import { keptCommands, keepOnly, unitsOf, type Unit } from "./kept-commands.ts";

/** The server does them without a break: commands, and bytes of their words. */
const MOST_AT_ONCE = 5_000;
const MOST_BYTES = 64 * 1024 * 1024;
/** The number of keys whose digests one transaction may compute. Each can block the server for a few milliseconds. */
const MAX_DIGESTS = 100;
const DEADLINE_MS = 120_000;

const DOING = "putting lost writes back";

export interface PutBack {
  /** Writes that were, or would be, put back. */
  back: number;
  /** Those that stay where they are. */
  left: number;
  /** The keys because of which, as `DB:KEY` with each byte as a character. */
  changed: string[];
  /** The names of commands that are never applied, such as FLUSHALL. */
  unsupported: string[];
}

type PutBackOf = readonly [LostWrites, PutBack];
interface PutBackPlan {
  master: NodeId;
  found: PutBackOf[];
}

/** Of what the failovers `entries` have dropped. */
export const putBackVerb: Verb<
  { entries: readonly LostWrites[] },
  PutBackPlan,
  { done: readonly PutBackOf[] }
> = {
  propose: async (ctx, { entries }) => {
    const { id: master } = await requireMaster(ctx, DOING);
    const found = await ofEach(entries, async (entry) => beforePutBack(ctx, master, entry));
    const text = `Put ${backIn(found)} writes back, through ${master}?`;
    return { plan: { master, found }, question: backIn(found) === 0 ? null : { text, answer: "yes" } };
  },
  run: async (ctx, { entries }, { master, found }) => {
    if (backIn(found) === 0) return { done: found };
    return underLease(ctx, "lost-writes", "change", async () => {
      const done = await ofEach(entries, async (entry) => putBack(ctx, master, entry));
      const cause = `${backIn(done)} lost writes were put back`;
      await tellHistory(ctx, { kind: "lost-writes", node: master, cause, by: "vedette lost-writes" });
      return { done };
    });
  },
  answer: ({ done }) => ({
    applied: done.map(([{ id }, { back, left, changed }]) => ({ id, back, left, changed })),
  }),
};

export function backIn(all: readonly PutBackOf[]): number {
  return all.reduce((sum, [, { back }]) => sum + back, 0);
}

/** One after the other: a later failover's writes come after an earlier one's. */
async function ofEach(
  entries: readonly LostWrites[],
  work: (entry: LostWrites) => Promise<PutBack>,
): Promise<PutBackOf[]> {
  const results: PutBackOf[] = [];
  for (const entry of entries) results.push([entry, await work(entry)]);
  return results;
}

/** Deletes what is kept of the failovers `entries`. */
export const forgetVerb: Verb<
  { entries: readonly Pick<LostWrites, "id" | "commands">[] },
  { count: number },
  { forgotten: string[]; count: number }
> = {
  propose: async (_, { entries }) => {
    const count = entries.reduce((sum, { commands }) => sum + (commands ?? 0), 0);
    const what = count === 0 ? "all that is kept" : `the ${count} kept writes`;
    const text = `Delete ${what} of ${entries.length} failovers for good?`;
    return { plan: { count }, question: entries.length === 0 ? null : { text, answer: "yes" } };
  },
  run: async ({ runtime }, { entries }, { count }) => {
    for (const entry of entries) await forgetLostWrites(runtime.store, entry);
    return { forgotten: entries.map(({ id }) => id), count };
  },
};

/** A preview of what `putBack` would do now. */
async function beforePutBack(ctx: Context, master: NodeId, entry: LostWrites): Promise<PutBack> {
  return withNode(ctx, master, async (redis) => {
    const known = await readKeyStates(ctx.runtime.store, entry);
    const now = await statesOf(redis, Object.keys(known));
    const isChanged = (key: string) => !isUnchanged(known[key], now.get(key));
    const leave = async (units: AsyncIterable<Unit>) => finished(Readable.from(units).resume());
    return sortOut(ctx, entry, redis, { isChanged, todo: async () => [], leave });
  });
}

/**
 * Does the kept writes whose keys nobody has written to since the failover, in their order. The others stay kept. Should it end
 * half way, the next time finds the keys changed that it has done.
 */
async function putBack(ctx: Context, master: NodeId, entry: LostWrites): Promise<PutBack> {
  const { store } = ctx.runtime;
  return withNode(ctx, master, async (redis) => {
    const keys = new KeysAsTheyWere(redis, await readKeyStates(store, entry));
    return sortOut(ctx, entry, redis, {
      isChanged: (key) => keys.isChanged(key),
      todo: async (units, isLast) => (isLast ? keys.write(units, []) : keys.writeAndRecordStates(units)),
      leave: async (units) => keepOnly(store, entry, units),
    });
  });
}

interface Handling {
  isChanged: (key: string) => boolean;
  /** Returns those that could not be done after all. */
  todo: (units: readonly Unit[], isLast: boolean) => Promise<readonly Unit[]>;
  /** Reads those that stay to their end: the others are done meanwhile. */
  leave: (units: AsyncIterable<Unit>) => Promise<void>;
}

async function sortOut(
  { runtime, topology }: Context,
  entry: LostWrites,
  redis: RedisConnection,
  { isChanged, todo, leave }: Handling,
): Promise<PutBack> {
  const left: Unit[] = [];
  let back = 0;
  let batch: Unit[] = [];
  const keep = (unit: Unit) => {
    left.push({
      ...unit,
      commands: unit.commands.map((each) => ({ ...each, words: each.words.slice(0, 1) })),
    });
    return unit;
  };
  const flush = async (isLast: boolean) => {
    const undone = await todo(batch, isLast);
    back += commandsIn(batch) - commandsIn(undone);
    batch = [];
    return undone.map(keep);
  };
  const table = await readCommandTable(redis, topology.redis.nodes[0].directives);
  async function* staying(): AsyncGenerator<Unit> {
    for await (const unit of unitsOf(keptCommands(runtime.store, entry, Infinity), table)) {
      if (batch.length >= MOST_AT_ONCE || bytesIn(batch) >= MOST_BYTES) yield* await flush(false);
      if (unit.unsupported.length > 0 || unit.keys.some(isChanged)) yield keep(unit);
      else batch.push(unit);
    }
    if (batch.length > 0) yield* await flush(true);
  }
  await leave(staying());
  const unsupported = new Set(left.flatMap((unit) => unit.unsupported));
  const changed = new Set(left.flatMap(({ keys }) => keys.filter(isChanged)));
  return { back, left: commandsIn(left), changed: [...changed], unsupported: [...unsupported] };
}

/** Writes only to keys that are as they were when the lost writes were set aside, or as it has left them itself. */
class KeysAsTheyWere {
  private readonly states: Map<string, string | null>;
  private readonly changed: Set<string>;

  constructor(
    private readonly redis: RedisConnection,
    known: KeyStates,
  ) {
    this.states = new Map(Object.entries(known));
    this.changed = new Set(Object.keys(known).filter((key) => known[key] === null));
  }

  isChanged(key: string): boolean {
    return !this.states.has(key) || this.changed.has(key);
  }

  /** As `write`, for a batch that is followed by another one. Uses several transactions to limit how long each blocks the server. */
  async writeAndRecordStates(units: readonly Unit[]): Promise<readonly Unit[]> {
    // A denied or renamed EVAL would abort the transaction.
    const [reply] = await this.redis.callAll([["EVAL", "return 1", 0]], DEADLINE_MS);
    if (reply !== 1) return this.write(units, []);
    const skipped: Unit[] = [];
    for (const group of groupByKeyCount(units, MAX_DIGESTS))
      skipped.push(...(await this.write(group.units, [...group.keys].slice(0, MAX_DIGESTS))));
    return skipped;
  }

  /**
   * All at once, or none of them. Returns those of whose keys one was changed in the meantime.
   *
   * @param recorded the keys whose new state is read inside the transaction; the state of the other written keys becomes unknown.
   *   A read after `EXEC` could include a client's write, and a later batch would then overwrite that write.
   */
  async write(units: readonly Unit[], recorded: readonly string[]): Promise<readonly Unit[]> {
    const { redis } = this;
    const keys = [...new Set(units.flatMap((unit) => unit.keys))];
    const watch = keys.map(partsOf).flatMap(({ db, key }): [string, ...RedisArgument[]][] => [
      ["SELECT", db],
      ["WATCH", key],
    ]);
    await redis.callAll(watch, DEADLINE_MS);
    const now = await statesOf(redis, keys);
    for (const key of keys) if (!isUnchanged(this.states.get(key), now.get(key))) this.changed.add(key);
    const isLost = (unit: Unit) => unit.keys.some((key) => this.changed.has(key));
    const todo = units.filter((unit) => !isLost(unit));
    const commands = todo
      .flatMap((unit) => unit.commands)
      .flatMap(({ db, words: [name, ...args] }): [string, ...RedisArgument[]][] => [
        ["SELECT", db],
        [name?.toString("latin1") ?? "", ...args],
      ]);
    const written = new Set(todo.flatMap((unit) => unit.keys));
    const read = recorded.filter((key) => written.has(key));
    const reads = read
      .map(partsOf)
      .flatMap(({ db, key }) => [["SELECT", db] as const, buildStateCommand(key)]);
    const replies = await redis.callAll([["MULTI"], ...commands, ...reads, ["EXEC"]], DEADLINE_MS);
    const answer = replies.at(-1);
    if (answer === null) return this.write(units, recorded); // a client wrote to a watched key; compare again
    const stateReplies: unknown[] = Array.isArray(answer) ? answer.splice(commands.length) : [];
    const failed = Array.isArray(answer) ? answer.find((each) => each instanceof Error) : answer;
    if (failed !== undefined) throw new VedetteError(DOING, { cause: failed, next: "vedette lost-writes" });
    for (const key of written) this.states.set(key, null);
    for (const [i, key] of read.entries()) this.states.set(key, parseStateReply(stateReplies[2 * i + 1]));
    return units.filter(isLost);
  }
}

/** Splits units, in order, into groups with at most `maxKeys` distinct keys. A unit with more keys forms its own group. */
function groupByKeyCount(units: readonly Unit[], maxKeys: number): { units: Unit[]; keys: Set<string> }[] {
  const groups: { units: Unit[]; keys: Set<string> }[] = [];
  for (const unit of units) {
    const last = groups.at(-1);
    if (
      last === undefined ||
      last.keys.size + unit.keys.filter((key) => !last.keys.has(key)).length > maxKeys
    ) {
      groups.push({ units: [unit], keys: new Set(unit.keys) });
      continue;
    }
    last.units.push(unit);
    for (const key of unit.keys) last.keys.add(key);
  }
  return groups;
}

function commandsIn(units: readonly Unit[]): number {
  return units.reduce((sum, { commands }) => sum + commands.length, 0);
}

function bytesIn(units: readonly Unit[]): number {
  return units.reduce((sum, { bytes }) => sum + bytes, 0);
}
