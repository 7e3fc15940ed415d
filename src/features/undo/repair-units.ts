import type { RedisConnection } from "../../redis/connection.ts";
import { comparePayloads } from "../../data/keys/compare-values.ts";
import { BATCH_BYTES, getReadableBytes, groupBySize } from "../../data/keys/key-batches.ts";
import { MAX_KEY_BYTES } from "../../data/keys/memory-policy.ts";
import { countRoom, waitForOneReplica } from "../../data/keys/pace-copy.ts";
import { replaceUnchangedKeys, type Replacement, type ReplaceResult } from "../../data/keys/replace-keys.ts";
import { readMasterValues, type ReplacedValuesWriter } from "../../data/keys/replaced-values.ts";
import { formatUndoMarker } from "./earlier-undos.ts";
import type { LoadedReplay } from "./replay.ts";
import { MISSING, type PendingKey, type Unit } from "./tracked-keys.ts";
import type { UndoTally } from "./undo-tally.ts";
import { decideUnit, leaveAlone } from "./unit-decision.ts";

/** Why a key has not been repaired yet: the master has another value than the archive, may have one, or has no room. */
export type Obstacle = "changing" | "uncomparable" | "full";

export interface RepairJob extends LoadedReplay {
  master: RedisConnection;
  hasReplicas: boolean;
  saved: ReplacedValuesWriter;
  tally: UndoTally;
  /** The keys to try again, by ID. */
  postponed: Map<number, { key: PendingKey; obstacle: Obstacle }>;
  /** The keys that have not been repaired, although others of their unit have, by ID. */
  halfRepaired: Map<number, PendingKey>;
  signal: AbortSignal;
}

/** The largest part of a unit that one script replaces. It blocks the master for about 100 ms. */
const MAX_ATOMIC_KEYS = 2_000;
const MAX_ATOMIC_BYTES = 8 * 1024 * 1024;

/** Keys of one unit and database, which the master replaces atomically. */
interface Part {
  unit: Unit<PendingKey>;
  keys: readonly PendingKey[];
  memoryBytes: number;
}

type PreparedKey = Replacement & { key: PendingKey };

/** Returns true if a repair needs free memory on the master. */
export const needsRoom = ({ currentBytes, undoneBytes }: PendingKey): boolean => undoneBytes > currentBytes;

/** Gives the keys of units their values without the selected writes, after saving the values that it replaces. */
export async function repairUnits(job: RepairJob, units: readonly Unit<PendingKey>[]): Promise<void> {
  const { master, scratch } = job;
  const readableBytes = await getReadableBytes(master);
  const parts = units.flatMap((unit) => splitUnit(job, unit, readableBytes));
  for (const [db, inDatabase] of Map.groupBy(parts, ({ keys }) => keys[0]?.db ?? 0)) {
    await Promise.all([master.call("SELECT", job.intoDb ?? db), scratch.call("SELECT", db)]);
    for (const group of groupBySize(inDatabase, Math.min(readableBytes, BATCH_BYTES))) {
      const pending = await prepareParts(job, db, group);
      while (pending.length > 0) {
        job.signal.throwIfAborted();
        await replaceParts(job, db, await takeFittingParts(job, db, pending));
      }
    }
  }
}

/** Returns no part if a value is too large to save. One whose repair frees most of its memory is read even from a full master. */
function splitUnit(job: RepairJob, unit: Unit<PendingKey>, readableBytes: number): Part[] {
  const isReadable = ({ currentBytes, undoneBytes }: PendingKey): boolean =>
    currentBytes <= (2 * undoneBytes <= currentBytes ? MAX_KEY_BYTES : readableBytes);
  if (!unit.every(isReadable)) {
    const checked = unit.map((key) => (isReadable(key) ? key : leaveAlone(key, "large")));
    for (const key of decideUnit(checked, []).flat()) job.tally.add(key);
    return [];
  }
  const maxBytes = Math.min(readableBytes, MAX_ATOMIC_BYTES);
  const sized = unit.map((key) => ({ key, memoryBytes: key.currentBytes + key.undoneBytes }));
  const toPart = (members: typeof sized): Part => ({
    unit,
    keys: members.map(({ key }) => key),
    memoryBytes: members.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0),
  });
  if (unit.length === 1) return [toPart(sized)];
  return [...Map.groupBy(sized, ({ key }) => key.db).values()]
    .flatMap((members) => groupBySize(members, maxBytes, MAX_ATOMIC_KEYS))
    .map(toPart);
}

function postpone({ postponed }: RepairJob, keys: readonly PendingKey[], obstacle: Obstacle): void {
  for (const key of keys) postponed.set(key.id, { key, obstacle });
}

/** Returns the replacements of the parts that the master has as the archive shows them. Postpones the others. */
async function prepareParts(
  job: RepairJob,
  db: number,
  parts: readonly Part[],
): Promise<{ unit: Part["unit"]; keys: PreparedKey[] }[]> {
  const { replay, scratch, master } = job;
  const all = parts.flatMap(({ keys }) => keys);
  const names = all.map(({ name }) => name);
  // Clients may have made a key much larger than the archive shows.
  const maxBytes = BATCH_BYTES + 2 * all.reduce((most, key) => Math.max(most, key.currentBytes), 0);
  const [values, undone] = await Promise.all([
    readMasterValues(master, names, maxBytes),
    replay.call<[Buffer | null, number][]>(
      scratch,
      "dump",
      all.map(({ id }) => id),
    ),
  ]);
  const payloads = values.map(({ payload }) => payload);
  const comparisons = await comparePayloads({ scratch, workDb: replay.workDb }, db, names, payloads);
  const prepare = (key: PendingKey, index: number): PreparedKey | Obstacle => {
    const [current, [payload, expiresAt] = [null, NaN]] = [values[index], undone[index]];
    // The value without the selected writes may have expired just now.
    if (current?.expiresAt !== key.expiresAt || expiresAt !== key.undoneExpiresAt) return "changing";
    if (key.expiresAt === MISSING || comparisons[index] === "equal")
      return { key, current, payload, expiresAt };
    return comparisons[index] === "unknown" && current.payload !== null ? "uncomparable" : "changing";
  };
  let next = 0;
  return parts.flatMap(({ unit, keys }) => {
    const results = keys.map((key) => prepare(key, next++));
    const prepared = results.filter((result) => typeof result !== "string");
    if (prepared.length === keys.length) return [{ unit, keys: prepared }];
    postpone(job, keys, results.includes("uncomparable") ? "uncomparable" : "changing");
    return [];
  });
}

type PreparedPart = Awaited<ReturnType<typeof prepareParts>>[number];

/** Takes the parts that fit into the master now. If none does, postpones all, because other repairs may free memory. */
async function takeFittingParts(
  job: RepairJob,
  db: number,
  pending: PreparedPart[],
): Promise<PreparedPart[]> {
  const listGrowing = ({ keys }: PreparedPart): PreparedKey[] => keys.filter(({ key }) => needsRoom(key));
  const sizes = pending.flatMap(listGrowing).map(({ key, payload }) => ({
    memoryBytes: key.undoneBytes,
    transferBytes: key.name.length + (payload?.length ?? 0),
  }));
  let room = sizes.length === 0 ? 0 : await countRoom(job.master, job.intoDb ?? db, sizes);
  const fits = (part: PreparedPart): boolean => {
    const { length } = listGrowing(part);
    return length === 0 || (room -= length) >= 0;
  };
  const { fitting = [], others = [] } = Object.groupBy(pending.splice(0), (part) =>
    fits(part) ? "fitting" : "others",
  );
  if (fitting.length > 0) pending.push(...others);
  else
    for (const { keys } of others)
      postpone(
        job,
        keys.map(({ key }) => key),
        "full",
      );
  return fitting;
}

async function replaceParts(job: RepairJob, db: number, parts: readonly PreparedPart[]): Promise<void> {
  const { replay, scratch, master, saved, tally, halfRepaired, intoDb } = job;
  if (parts.length === 0) return;
  const noteStarted = (units: readonly Unit<PendingKey>[]): void => {
    for (const unit of new Set(units))
      for (const key of unit) if (!tally.has(key)) halfRepaired.set(key.id, key);
  };
  const sent = parts.flatMap(({ unit, keys }) => keys.map(({ key }) => ({ unit, key })));
  let repaired: typeof sent = [];
  const countResults = (results: readonly ReplaceResult[]): void => {
    repaired = sent.filter((_, index) => results[index] === "replaced");
    for (const { key } of repaired) tally.add(key);
    noteStarted(repaired.filter(({ key }) => !halfRepaired.delete(key.id)).map(({ unit }) => unit));
    for (const [index, { key }] of sent.entries())
      if (results[index] === "outdated") postpone(job, [key], "changing");
      else if (results[index] !== "replaced") tally.add(leaveAlone(key, "rejected"));
  };
  const marker = intoDb === null ? formatUndoMarker(job.filter) : "";
  try {
    await replaceUnchangedKeys(
      { master, saved, db, marker },
      parts.map(({ keys }) => keys),
      countResults,
    );
  } catch (error) {
    // The master may have run the script.
    noteStarted(parts.filter(({ unit, keys }) => unit.length > keys.length).map(({ unit }) => unit));
    throw error;
  }
  await replay.call(
    scratch,
    "finish",
    repaired.map(({ key }) => key.id),
  );
  if (job.hasReplicas) await waitForOneReplica(master);
}
