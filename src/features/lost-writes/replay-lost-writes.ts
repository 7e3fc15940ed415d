import { Readable } from "node:stream";
import { finished } from "node:stream/promises";
import type { Clock } from "../../base/clock.ts";
import { VedetteError } from "../../base/errors.ts";
import {
  advise,
  joinAdvice,
  toSuggestedAction,
  vedette,
  type Remedy,
  type SuggestedAction,
} from "../../base/remedy.ts";
import type { RedisArgument, RedisConnection } from "../../redis/connection.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { readRedisCommandTable } from "../../redis/command-table.ts";
import { UNTRACKED, type KeyDigests, type LostWrites } from "../../state/lost-writes-store.ts";
import { readFailoverLog } from "../../state/failover-log.ts";
import { markIncidentReplayed } from "../../state/incident-record.ts";
import { PrefixCounter, type PrefixCount } from "../../data/keys/key-prefixes.ts";
import type { NodeId } from "../../config/topology.ts";
import { withLease, withNodeConnection, appendHistory, type Context } from "../../engine/context.ts";
import { requireMaster } from "../../engine/observe-cluster.ts";
import type { Operation } from "../../engine/operation.ts";
import { buildKeyStateCommand, isKeyUnchanged, parseKeyStateReply, fetchKeyStates } from "./key-states.ts";
import { parseKeyId } from "../../data/commands/command-keys.ts";
import {
  decideReplay,
  listBlockedScopes,
  listKeys,
  type KeyProblem,
  type SkipCause,
} from "./replay-decision.ts";
import {
  readLostWriteCommands,
  replaceLostWriteCommands,
  groupIntoReplayUnits,
  type ReplayUnit,
} from "./stored-commands.ts";
import { BEING_REPLAYED, readReplayStates, saveReplayStates } from "./replay-progress.ts";

/**
 * Limits on one replay batch, which blocks the server while it runs: the number of writes or transactions,
 * and the total size of their arguments.
 */
const MAX_BATCH_UNITS = 5_000;
const MAX_BATCH_BYTES = 64 * 1024 * 1024;
/** The number of keys whose digests one transaction may compute. Each can block the server for a few milliseconds. */
const MAX_DIGESTS_PER_TRANSACTION = 100;
const REPLAY_TIMEOUT_MS = 120_000;

const REPLAY_ACTION = "replaying lost writes";

export interface LostWritesReplayResult {
  /**
   * Number of writes that were replayed.
   *
   * In a preview, the number that would be.
   */
  replayed: number;
  /** Number of writes that were skipped and remain in the store. Any such write makes the exit code 1. */
  skipped: number;
  /**
   * The number of skipped writes, by cause. A client (`changed`) or an earlier replay (`interrupted`) may have written
   * the key, or the backlog was too short to tell (`untracked`). A `dependent` write depends on a skipped one.
   */
  causes: Partial<Record<SkipCause, number>>;
  /** The modified keys that caused writes to be skipped, as `DB:KEY` with one character per byte. */
  changedKeys: string[];
  /** The names of commands that are never applied, such as FLUSHALL. */
  unsupported: string[];
  /** The keys of the skipped writes, by database and prefix. */
  prefixes: PrefixCount[];
  /** How to recover the skipped writes. */
  nextSteps: Remedy[];
}

type EntryReplayResult = readonly [LostWrites, LostWritesReplayResult];
interface ReplayPlan {
  master: NodeId;
  previews: EntryReplayResult[];
}

interface ReplayJson {
  applied: ({ id: string } & Omit<LostWritesReplayResult, "unsupported" | "nextSteps"> & SuggestedAction)[];
}

/** Replays the lost writes of the given entries on the current master. */
export const replayLostWritesOperation: Operation<
  { entries: readonly LostWrites[] },
  ReplayPlan,
  { results: readonly EntryReplayResult[] },
  Context,
  ReplayJson
> = {
  propose: async (ctx, { entries }) => {
    const { id: master } = await requireMaster(ctx, REPLAY_ACTION);
    const previews = await processInOrder(entries, async (entry) => previewReplay(ctx, master, entry));
    const text = `Replay ${countReplayedWrites(previews)} lost writes on ${master}?`;
    return {
      plan: { master, previews },
      question: countReplayedWrites(previews) === 0 ? null : { text, answer: "yes" },
    };
  },
  run: async (ctx, { entries }, { master, previews }) => {
    if (countReplayedWrites(previews) === 0) return { results: previews };
    return withLease(ctx, "lost-writes", "change", async () => {
      const results = await processInOrder(entries, async (entry) => replayEntry(ctx, master, entry));
      const cause = `${countReplayedWrites(results)} lost writes were replayed`;
      await appendHistory(ctx, { kind: "lost-writes", node: master, cause, by: "vedette lost-writes" });
      return { results };
    });
  },
  toJson: ({ results }) => ({
    applied: results.map(([{ id }, { replayed, skipped, causes, changedKeys, prefixes, nextSteps }]) => ({
      id,
      replayed,
      skipped,
      causes,
      changedKeys,
      prefixes,
      ...toSuggestedAction(joinAdvice(nextSteps, "; ")),
    })),
  }),
};

/** Returns the total number of replayed writes across all entries. */
export function countReplayedWrites(results: readonly EntryReplayResult[]): number {
  return results.reduce((sum, [, { replayed }]) => sum + replayed, 0);
}

/**
 * Processes the entries sequentially, so that the writes of a later failover are applied after those of an
 * earlier one.
 */
async function processInOrder(
  entries: readonly LostWrites[],
  work: (entry: LostWrites) => Promise<LostWritesReplayResult>,
): Promise<EntryReplayResult[]> {
  const results: EntryReplayResult[] = [];
  for (const entry of entries) results.push([entry, await work(entry)]);
  return results;
}

/** Returns what `replayEntry` would do, without writing anything. */
async function previewReplay(
  ctx: Context,
  master: NodeId,
  entry: LostWrites,
): Promise<LostWritesReplayResult> {
  return withNodeConnection(ctx, master, async (redis) => {
    const recordedStates = await readReplayStates(ctx, entry);
    const currentStates = await fetchKeyStates(redis, Object.keys(recordedStates));
    const findProblem = (key: string) => compareKeyState(recordedStates[key], currentStates.get(key));
    const skippedScopes = new Set<string>();
    return replayOrSkipUnits(ctx, entry, redis, {
      applyBatch: async (units) => recordSkips(units, skippedScopes, findProblem, ctx.clock.now()),
      consumeSkipped: async (units) => finished(Readable.from(units).resume()),
    });
  });
}

/**
 * Replays, in order, the stored writes whose keys have not been modified since the failover. The other writes
 * remain stored.
 *
 * Before each batch, its keys lose their recorded state, so that no later run repeats a write. Comparing the values is not
 * enough: a queue that workers have drained looks as it did before the replay.
 */
async function replayEntry(ctx: Context, master: NodeId, entry: LostWrites): Promise<LostWritesReplayResult> {
  const { store } = ctx.runtime;
  return withNodeConnection(ctx, master, async (redis) => {
    const recordedStates = await readReplayStates(ctx, entry);
    const replaceStates = (keys: Iterable<string>, state: string | null) =>
      saveReplayStates(ctx, entry, {
        ...recordedStates,
        ...Object.fromEntries([...keys].map((key) => [key, state])),
      });
    const writer = new GuardedReplayWriter(redis, recordedStates, ctx.clock);
    const result = await replayOrSkipUnits(ctx, entry, redis, {
      applyBatch: async (units, isLast) => {
        await replaceStates([...writer.sentKeys, ...writer.listCandidateKeys(units)], BEING_REPLAYED);
        try {
          return await (isLast ? writer.write(units, []) : writer.writeAndRecordStates(units));
        } catch (error) {
          await replaceStates(writer.sentKeys, BEING_REPLAYED);
          throw error;
        }
      },
      consumeSkipped: async (units) => replaceLostWriteCommands(store, entry, units),
    });
    if (result.skipped > 0) await replaceStates(writer.sentKeys, null);
    else await markIncidentReplayed(store, entry.id);
    return result;
  });
}

function compareKeyState(
  recorded: string | null | undefined,
  current: string | null | undefined,
): KeyProblem | null {
  if (recorded === BEING_REPLAYED) return "interrupted";
  if (recorded === UNTRACKED) return "untracked";
  return isKeyUnchanged(recorded, current) ? null : "changed";
}

type SkippedUnit = ReplayUnit & { cause: SkipCause; changedKeys: string[] };

/** Returns the units to skip, and adds the scopes that all these units block to `skippedScopes`. */
function recordSkips(
  units: readonly ReplayUnit[],
  skippedScopes: Set<string>,
  findProblem: (key: string) => KeyProblem | null,
  now: number,
): SkippedUnit[] {
  const causes = decideReplay(units, skippedScopes, findProblem, now);
  return units.flatMap((unit, i) => {
    const cause = causes[i] ?? null;
    for (const scope of listBlockedScopes(unit, cause, now)) skippedScopes.add(scope);
    if (cause === null) return [];
    return [{ ...unit, cause, changedKeys: unit.keys.filter((key) => findProblem(key) === "changed") }];
  });
}

interface ReplayHandlers {
  /** Applies a batch, and returns the units that it has skipped, in order. */
  applyBatch: (units: readonly ReplayUnit[], isLast: boolean) => Promise<readonly SkippedUnit[]>;
  /**
   * Consumes the skipped units. It must read the iterable to the end, because the iteration also applies the
   * other units.
   */
  consumeSkipped: (units: AsyncIterable<ReplayUnit>) => Promise<void>;
}

async function replayOrSkipUnits(
  { runtime, topology }: Context,
  entry: LostWrites,
  redis: RedisConnection,
  { applyBatch, consumeSkipped }: ReplayHandlers,
): Promise<LostWritesReplayResult> {
  const counts = { replayed: 0, skipped: 0 };
  const causes: LostWritesReplayResult["causes"] = {};
  const [changed, unsupported, skippedKeys] = [new Set<string>(), new Set<string>(), new Set<string>()];
  let batch: ReplayUnit[] = [];
  let batchBytes = 0;
  const flush = async (isLast: boolean) => {
    const skipped = await applyBatch(batch, isLast);
    counts.replayed += countCommands(batch) - countCommands(skipped);
    counts.skipped += countCommands(skipped);
    for (const unit of skipped) {
      causes[unit.cause] = (causes[unit.cause] ?? 0) + unit.commands.length;
      for (const key of listKeys(unit)) skippedKeys.add(key);
      for (const name of unit.unsupported) unsupported.add(name);
      if (unit.cause === "changed") for (const key of unit.changedKeys) changed.add(key);
    }
    [batch, batchBytes] = [[], 0];
    return skipped;
  };
  const table = await readRedisCommandTable(redis, topology.redis.nodes[0].directives);
  async function* yieldSkippedUnits(): AsyncGenerator<ReplayUnit> {
    for await (const unit of groupIntoReplayUnits(
      readLostWriteCommands(runtime.store, entry, Infinity),
      table,
    )) {
      if (batch.length >= MAX_BATCH_UNITS || batchBytes >= MAX_BATCH_BYTES) yield* await flush(false);
      batch.push(unit);
      batchBytes += unit.bytes;
    }
    if (batch.length > 0) yield* await flush(true);
  }
  await consumeSkipped(yieldSkippedUnits());
  const prefixes = new PrefixCounter();
  for (const { db, name: key } of [...skippedKeys].map(parseKeyId)) prefixes.add(db, key);
  const failover = (await readFailoverLog(runtime.store)).find(({ id }) => id === entry.id);
  return {
    ...counts,
    causes,
    changedKeys: [...changed],
    unsupported: [...unsupported],
    prefixes: prefixes.list(),
    nextSteps: counts.skipped === 0 ? [] : adviseOnSkippedWrites(entry.id, failover?.safetyCopy ?? null),
  };
}

function adviseOnSkippedWrites(id: string, safetyCopy: string | null): Remedy[] {
  const options = ["--keys", "*", "--lost-writes", id];
  const restore =
    safetyCopy === null
      ? advise`${vedette`restore COPY ${options}`} with the old master's safety copy, if ${vedette`backup list`} shows one`
      : vedette`restore ${safetyCopy} ${options}`;
  return [
    advise`to copy those of their keys that the cluster lacks, run ${restore}; check its preview, because a queue that workers have emptied could return with its finished jobs`,
    advise`to repeat the writes that are still missing from your application, read them with ${vedette`lost-writes ${id} --json --values`}; docs/guides/recovery.md has an example for jobs`,
  ];
}

/**
 * Replays writes only on keys that are unchanged since the lost writes were collected, or that only this
 * writer has changed.
 */
class GuardedReplayWriter {
  /** The keys of the transactions that the master has executed, or may have. */
  readonly sentKeys = new Set<string>();
  private readonly states: Map<string, string | null>;
  private readonly skippedScopes = new Set<string>();

  constructor(
    private readonly redis: RedisConnection,
    recordedStates: KeyDigests,
    private readonly clock: Clock,
  ) {
    this.states = new Map(Object.entries(recordedStates));
  }

  /** Judges a key by its last comparison. `write` compares it again. */
  private readonly findProblem = (key: string): KeyProblem | null =>
    compareKeyState(this.states.get(key), this.states.get(key));

  /** Returns the keys of the units that nothing excludes so far. */
  listCandidateKeys(units: readonly ReplayUnit[]): string[] {
    const causes = decideReplay(units, this.skippedScopes, this.findProblem, this.clock.now());
    return [...new Set(units.flatMap((unit, i) => (causes[i] === null ? unit.keys : [])))];
  }

  /**
   * Writes a batch that is followed by another one, and records the new key states. Uses several transactions
   * to limit how long each blocks the server.
   */
  async writeAndRecordStates(units: readonly ReplayUnit[]): Promise<SkippedUnit[]> {
    // A denied or renamed EVAL would abort the transaction.
    const [reply] = await this.redis.callPipelined([["EVAL", "return 1", 0]], REPLAY_TIMEOUT_MS);
    if (reply !== 1) return this.write(units, []);
    const skipped: SkippedUnit[] = [];
    for (const group of groupByKeyCount(units, MAX_DIGESTS_PER_TRANSACTION))
      skipped.push(...(await this.write(group.units, [...group.keys].slice(0, MAX_DIGESTS_PER_TRANSACTION))));
    return skipped;
  }

  /**
   * Applies the units in one transaction. Returns the units that it has skipped.
   *
   * @param keysToRecord the keys whose new state is read inside the transaction; the state of the other
   *   written keys becomes unknown. A read after `EXEC` could include a client's write, and a later batch
   *   would then overwrite that write.
   */
  async write(units: readonly ReplayUnit[], keysToRecord: readonly string[]): Promise<SkippedUnit[]> {
    const { redis } = this;
    const keys = this.listCandidateKeys(units);
    const watchCommands = keys
      .map(parseKeyId)
      .flatMap(({ db, name: key }): [string, ...RedisArgument[]][] => [
        ["SELECT", db],
        ["WATCH", key],
      ]);
    const watchReplies = await redis.callPipelined(watchCommands, REPLAY_TIMEOUT_MS);
    // Without WATCH, the transaction could overwrite a client's write. `fetchKeyStates` handles a failed SELECT.
    const watchError = watchReplies.find((reply, i) => watchCommands[i]?.[0] === "WATCH" && reply !== "OK");
    if (watchError !== undefined)
      throw new VedetteError(`${REPLAY_ACTION}: sending WATCH`, {
        cause: watchError,
        next: "allow WATCH on the master, then run the command again",
      });
    const currentStates = await fetchKeyStates(redis, keys);
    for (const key of keys)
      if (!isKeyUnchanged(this.states.get(key), currentStates.get(key))) this.states.set(key, null);
    const now = this.clock.now();
    const causes = decideReplay(units, this.skippedScopes, this.findProblem, now);
    const applicable = units.filter((_, i) => causes[i] === null);
    const commands = applicable
      .flatMap((unit) => unit.commands)
      .flatMap(({ db, argv: [name, ...args] }): [string, ...RedisArgument[]][] => [
        ["SELECT", db],
        [name?.toString("latin1") ?? "", ...args],
      ]);
    const written = new Set(applicable.flatMap((unit) => unit.keys));
    const keysToRead = keysToRecord.filter((key) => written.has(key));
    const readCommands = keysToRead
      .map(parseKeyId)
      .flatMap(({ db, name: key }) => [["SELECT", db] as const, buildKeyStateCommand(key)]);
    const newKeys = [...written].filter((key) => !this.sentKeys.has(key));
    for (const key of newKeys) this.sentKeys.add(key);
    const replies = await redis.callPipelined(
      [["MULTI"], ...commands, ...readCommands, ["EXEC"]],
      REPLAY_TIMEOUT_MS,
    );
    const execReply = replies.at(-1);
    // The master has executed none of the commands.
    if (execReply === null || (execReply instanceof RedisError && execReply.reply === "EXECABORT"))
      for (const key of newKeys) this.sentKeys.delete(key);
    if (execReply === null) return this.write(units, keysToRecord); // a client wrote to a watched key; compare again
    const stateReplies: unknown[] = Array.isArray(execReply) ? execReply.splice(commands.length) : [];
    const failed = Array.isArray(execReply) ? execReply.find((each) => each instanceof Error) : execReply;
    if (failed !== undefined)
      throw new VedetteError(REPLAY_ACTION, {
        cause: failed,
        next: advise`run ${vedette`lost-writes`} to list the saved writes`,
      });
    const skipped = recordSkips(units, this.skippedScopes, this.findProblem, now);
    for (const key of written) this.states.set(key, null);
    for (const [i, key] of keysToRead.entries())
      this.states.set(key, parseKeyStateReply(stateReplies[2 * i + 1]));
    return skipped;
  }
}

/** Splits units, in order, into groups with at most `maxKeys` distinct keys. A unit with more keys forms its own group. */
function groupByKeyCount(
  units: readonly ReplayUnit[],
  maxKeys: number,
): { units: ReplayUnit[]; keys: Set<string> }[] {
  const groups: { units: ReplayUnit[]; keys: Set<string> }[] = [];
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

function countCommands(units: readonly ReplayUnit[]): number {
  return units.reduce((sum, { commands }) => sum + commands.length, 0);
}
