import { VedetteError } from "../../errors.ts";
import { connect, askInfo, type RedisConnection } from "../../redis/client.ts";
import {
  keyspaceInfo,
  memoryInfo,
  parseInfo,
  replicationInfo,
  serverInfo,
  persistenceInfo,
  type Info,
} from "../../redis/info.ts";
import { dial, type RedisNode } from "../../topology/model.ts";
import { withNode, type Context } from "../context.ts";
import { randomKeys, readSample, sampleCommand } from "./proof/digest.ts";
import { totalOf, type Expected, type KeyCounts, type SampledKey } from "./manifest.ts";
import { untilFound } from "../../clock.ts";

/** A source that does not answer for so long is given up; how long it takes to save is nobody's business: ms. */
const SILENCE_MS = 15_000;
const LOOK_EVERY_MS = 100;
/** Another save or rewrite may be under way: ms between two tries. */
const RETRY_EVERY_MS = 500;
/** Keys that are read within the transaction, each in some microseconds. */
const SAMPLES = 100;

export interface Snapshot {
  expected: Expected;
  /** Wall clock of the source: ms. */
  time: number;
  version: string | null;
  memoryBytes: number;
  databases: number;
  /** Name of the RDB in the source's data directory. */
  file: string;
}

export interface BackupProgress {
  phase: "saving" | "storing" | "verifying";
  done: number;
  /** 0 while nobody knows. */
  total: number;
  unit: "keys" | "bytes";
}

/** The node that is to save, and for whom. */
export interface SaveJob {
  ctx: Context;
  doing: string;
  node: RedisNode;
  signal: AbortSignal;
  onProgress: (progress: BackupProgress) => void;
}

export interface Save {
  snapshot: Snapshot;
  /** Resolves when the file is whole; rejects when it could not be written. */
  ended: Promise<void>;
}

/**
 * Has a node begin to save its data, and learns in the same instant what it holds.
 *
 * BGSAVE forks right behind a transaction of INFO and samples; within one it would only be scheduled (bgsaveCommand), and
 * a stream to `redis-cli --rdb` begins at a moment that nobody is told. Whether something came between shows in the file,
 * which has the offset of its own moment.
 */
export async function saveOn(job: SaveJob): Promise<Save> {
  const { ctx, node, signal } = job;
  const { file, databases } = await settingsOf(ctx, node);
  const redis = await connect({ ...dial(node), ...ctx.accessOf("backup"), deadlineMs: SILENCE_MS });
  try {
    const sampled = await chooseSamples(ctx, redis);
    const begun = await untilFound({ everyMs: RETRY_EVERY_MS, signal }, () => begin(job, redis, sampled));
    const ended = saved(job, redis).finally(() => redis.close());
    return { snapshot: { ...begun, file, databases }, ended };
  } catch (error) {
    redis.close();
    throw error;
  }
}

/** The user `backup` may not ask: it would be told passwords, too. */
async function settingsOf(ctx: Context, node: RedisNode): Promise<Pick<Snapshot, "file" | "databases">> {
  const ask = (redis: RedisConnection) =>
    redis.callAll([
      ["CONFIG", "GET", "dbfilename"],
      ["CONFIG", "GET", "databases"],
    ]);
  const [file, databases] = (await withNode(ctx, node, ask, SILENCE_MS)).map((reply) => {
    if (reply instanceof Error) throw reply;
    return (reply as string[])[1] ?? "";
  });
  return { file: file ?? "", databases: Number(databases) };
}

/** None where the server runs no scripts: one in the transaction would be the end of all of it. */
async function chooseSamples(ctx: Context, redis: RedisConnection): Promise<Map<number, string[]>> {
  const [able] = await redis.callAll([["EVAL", "return 1", "0"]]);
  if (able instanceof Error) {
    ctx.report(`no values are compared, only keys are counted: ${able.message}`);
    return new Map();
  }
  const keyspace = keyspaceInfo(await askInfo(redis, "keyspace"));
  const chosen = new Map<number, string[]>();
  const databases = Object.keys(keyspace).map((name) => Number(name.slice(2)));
  for (const db of databases)
    chosen.set(db, await randomKeys(redis, db, Math.ceil(SAMPLES / databases.length)));
  return chosen;
}

/** Null while another save or rewrite is under way. */
async function begin(
  { doing, signal }: SaveJob,
  redis: RedisConnection,
  sampled: Map<number, string[]>,
): Promise<Omit<Snapshot, "file" | "databases"> | null> {
  signal.throwIfAborted();
  const fieldTtls = totalOf(countsOf(await askInfo(redis, "keyspace")).hashesWithFieldTtls) > 0;
  const questions = [...sampled].flatMap(([db, keys]) => [
    { command: ["SELECT", String(db)] as [string, ...string[]], sample: null },
    ...keys.map((key) => ({ command: sampleCommand(key, { fieldTtls }), sample: { db, key } })),
  ]);
  const queued = await redis.callAll([
    ["MULTI"],
    ["INFO"],
    ["TIME"],
    ...questions.map(({ command }) => command),
  ]);
  // Some forty bytes in one packet: the server carries out both before it turns to anybody else.
  const [results, started] = await redis.callAll([["EXEC"], ["BGSAVE"]]);
  if (!Array.isArray(results)) {
    // EXEC says that there was an error, and not which.
    const cause = queued.find((reply) => reply instanceof Error) ?? results;
    throw new VedetteError(`${doing}: asking what it holds`, { cause });
  }
  const [text, time, ...answers] = results as unknown[];
  if (started instanceof Error) {
    if (/in progress|child process is active|another/i.test(started.message)) return null;
    throw new VedetteError(`${doing}: asking for a save`, { cause: started });
  }
  const now = milliseconds(time);
  const samples = questions.flatMap(({ sample }, i): SampledKey[] => {
    const found = sample === null ? null : readSample(sample.db, sample.key, answers[i], now);
    return found === null ? [] : [found];
  });
  const info = parseInfo(String(text));
  return {
    expected: { ...countsOf(info), offset: offsetOf(info), replId: replicationInfo(info).replId, samples },
    time: now,
    version: serverInfo(info).version,
    memoryBytes: memoryInfo(info).usedBytes ?? 0,
  };
}

/**
 * Where a server is in the stream of writes: bytes. One that has loaded an RDB as a replica is where its source was. Null for
 * a master that had no replica since its start: it does not count, and its RDB has no offset (rdb.c, rdbPopulateSaveInfo).
 */
export function offsetOf(info: Info): number | null {
  const { replicaOffset, masterOffset } = replicationInfo(info);
  if (replicaOffset !== null) return replicaOffset;
  return info.get("replication")?.get("repl_backlog_active") === "0" ? null : masterOffset;
}

/** Parses `db0:keys=5,expires=2,…` of INFO. Redis counts hashes with field TTLs as `subexpiry`, Valkey as `keys_with_volatile_items`. */
export function countsOf(info: Info): KeyCounts {
  const lines = [...(info.get("keyspace") ?? new Map<string, string>())];
  const readCounts = (field: RegExp) =>
    Object.fromEntries(lines.map(([db, text]) => [db, Number(field.exec(text)?.[1] ?? 0)]));
  return {
    keys: keyspaceInfo(info),
    expires: readCounts(/,expires=(\d+)/),
    hashesWithFieldTtls: readCounts(/,(?:subexpiry|keys_with_volatile_items)=(\d+)/),
  };
}

function milliseconds(time: unknown): number {
  const [seconds, micros] = time as [string, string];
  return Number(seconds) * 1000 + Math.floor(Number(micros) / 1000);
}

async function saved({ node, doing, signal, onProgress }: SaveJob, redis: RedisConnection): Promise<void> {
  for (;;) {
    signal.throwIfAborted();
    const { saveInProgress, lastSaveOk, savedKeys, saveKeys } = persistenceInfo(
      await askInfo(redis, "persistence"),
    );
    if (saveInProgress === false) {
      if (lastSaveOk === true) return;
      throw new VedetteError(`${doing}: ${node.id} could not save`, {
        next: `vedette logs ${node.id} tells why: usually its disk is full`,
      });
    }
    // Redis before 7 does not tell.
    if (saveKeys !== null && saveKeys > 0)
      onProgress({ phase: "saving", done: savedKeys ?? 0, total: saveKeys, unit: "keys" });
    await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS)); // allow-sleep: between two looks
  }
}
