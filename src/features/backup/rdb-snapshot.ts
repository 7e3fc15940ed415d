import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { connect, queryInfo, type RedisConnection } from "../../redis/connection.ts";
import {
  getKeyspaceInfo,
  getMemoryInfo,
  parseInfo,
  getReplicationInfo,
  getServerInfo,
  getStatsInfo,
  getPersistenceInfo,
} from "../../redis/info.ts";
import { getConnectTarget, type RedisNode } from "../../config/topology.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { pickRandomKeys, parseKeySample, buildKeyDigestCommand } from "../../data/scratch/key-digest.ts";
import { sumKeyCounts, type ExpectedContents, type SampledKey } from "../../data/catalog/backup-manifest.ts";
import { pollIndefinitely } from "../../base/clock.ts";
import { refuseDivergedReplica } from "../../cluster/failover/divergence.ts";
import { getReplicationOffset, parseKeyCounts } from "../../data/catalog/key-counts.ts";

/** How long to wait for a reply from the source node, in ms. The save itself has no time limit. */
const REPLY_TIMEOUT_MS = 15_000;
const POLL_INTERVAL_MS = 100;
/** The delay before retrying while another save or AOF rewrite is running, in ms. */
const RETRY_INTERVAL_MS = 500;
/** The number of keys that are sampled inside the transaction. Each takes a few microseconds. */
const SAMPLE_COUNT = 100;

export interface RdbSnapshotMetadata {
  expected: ExpectedContents;
  /** The time of the snapshot (Unix time in ms). It decides about retention, so it is never the source's time. */
  time: number;
  version: string | null;
  memoryBytes: number;
  databases: number;
  /** The name of the RDB file in the source's data directory. */
  file: string;
}

export interface BackupProgress {
  phase: "saving" | "storing" | "verifying";
  done: number;
  /** The total in `unit`, or 0 while it is unknown. */
  total: number;
  unit: "keys" | "bytes";
}

/** The node that runs `BGSAVE`, and the context of the backup that requests it. */
export interface BackgroundSaveRequest {
  ctx: Context;
  action: string;
  node: RedisNode;
  signal: AbortSignal;
  onProgress: (progress: BackupProgress) => void;
}

export interface BackgroundSave {
  snapshot: RdbSnapshotMetadata;
  /** Resolves when the RDB file is complete; rejects if it could not be written. */
  finished: Promise<void>;
}

/**
 * Starts a background save on a node and records the node's contents at the same instant.
 *
 * `BGSAVE` is sent directly after a transaction that reads `INFO` and the samples. Inside a transaction it
 * would only be scheduled (bgsaveCommand), and `redis-cli --rdb` does not report when its snapshot starts.
 * The RDB file contains its own replication offset, which reveals any write in between.
 */
export async function startBackgroundSave(job: BackgroundSaveRequest): Promise<BackgroundSave> {
  const { ctx, node, signal } = job;
  const { file, databases } = await readSaveSettings(ctx, node);
  const redis = await connect({
    ...getConnectTarget(node),
    ...ctx.getAccess("backup"),
    timeoutMs: stretchTimeout(REPLY_TIMEOUT_MS),
  });
  try {
    const sampled = await chooseSamples(ctx, redis);
    const started = await pollIndefinitely({ intervalMs: RETRY_INTERVAL_MS, signal }, () =>
      tryStartSave(job, redis, sampled),
    );
    const finished = waitForSave(job, redis).finally(() => redis.close());
    return { snapshot: { ...started, file, databases }, finished };
  } catch (error) {
    redis.close();
    throw error;
  }
}

/**
 * Reads the `dbfilename` and `databases` settings. The `backup` user may not run `CONFIG GET`, because that
 * would also reveal passwords.
 */
async function readSaveSettings(
  ctx: Context,
  node: RedisNode,
): Promise<Pick<RdbSnapshotMetadata, "file" | "databases">> {
  const querySettings = (redis: RedisConnection) =>
    redis.callPipelined([
      ["CONFIG", "GET", "dbfilename"],
      ["CONFIG", "GET", "databases"],
    ]);
  const [file, databases] = (
    await withNodeConnection(ctx, node, querySettings, stretchTimeout(REPLY_TIMEOUT_MS))
  ).map((reply) => {
    if (reply instanceof Error) throw reply;
    return (reply as string[])[1] ?? "";
  });
  return { file: file ?? "", databases: Number(databases) };
}

/**
 * Chooses random keys to sample in each database. Returns none if scripting is disabled, because a rejected
 * `EVAL` would abort the transaction.
 */
async function chooseSamples(ctx: Context, redis: RedisConnection): Promise<Map<number, string[]>> {
  const [evalReply] = await redis.callPipelined([["EVAL", "return 1", "0"]]);
  if (evalReply instanceof Error) {
    ctx.report(
      `verification will compare only key counts, not values, because EVAL failed: ${evalReply.message}`,
    );
    return new Map();
  }
  const keyspace = getKeyspaceInfo(await queryInfo(redis, "keyspace"));
  const chosen = new Map<number, string[]>();
  const databases = Object.keys(keyspace).map((name) => Number(name.slice(2)));
  for (const db of databases)
    chosen.set(db, await pickRandomKeys(redis, db, Math.ceil(SAMPLE_COUNT / databases.length)));
  return chosen;
}

/**
 * Reads the key counts and samples, then sends `BGSAVE`. Returns null while another save or AOF rewrite is
 * running.
 */
async function tryStartSave(
  { ctx, node, action, signal }: BackgroundSaveRequest,
  redis: RedisConnection,
  sampled: Map<number, string[]>,
): Promise<Omit<RdbSnapshotMetadata, "file" | "databases"> | null> {
  signal.throwIfAborted();
  const fieldTtls = sumKeyCounts(parseKeyCounts(await queryInfo(redis, "keyspace")).hashesWithFieldTtls) > 0;
  const queries = [...sampled].flatMap(([db, keys]) => [
    { command: ["SELECT", String(db)] as [string, ...string[]], sample: null },
    ...keys.map((key) => ({ command: buildKeyDigestCommand(key, { fieldTtls }), sample: { db, key } })),
  ]);
  const queued = await redis.callPipelined([
    ["MULTI"],
    ["INFO"],
    ["TIME"],
    ...queries.map(({ command }) => command),
  ]);
  // These two commands fit in one packet (about 40 bytes), so the server runs both before it serves another
  // client.
  const [results, started] = await redis.callPipelined([["EXEC"], ["BGSAVE"]]);
  if (!Array.isArray(results)) {
    // `EXEC` reports that a queued command failed, but not which one.
    const cause = queued.find((reply) => reply instanceof Error) ?? results;
    throw new VedetteError(`${action}: reading key counts and sample keys from the node`, { cause });
  }
  const [text, time, ...replies] = results as unknown[];
  if (started instanceof Error) {
    // allow-text-match: an error reply of Redis
    if (/in progress|child process is active|another/i.test(started.message)) return null;
    throw new VedetteError(`${action}: sending BGSAVE`, { cause: started });
  }
  const sourceTime = parseTimeReply(time);
  const samples = queries.flatMap(({ sample }, i): SampledKey[] => {
    const found = sample === null ? null : parseKeySample(sample.db, sample.key, replies[i], sourceTime);
    return found === null ? [] : [found];
  });
  const info = parseInfo(String(text));
  // The verification compares the file only with this node, so it cannot detect that the node has diverged.
  const rejectedCount = getStatsInfo(info).rejectedCommands ?? 0;
  if (rejectedCount > 0 && getReplicationInfo(info).role === "replica") {
    const { reason, next } = refuseDivergedReplica(node.id, rejectedCount);
    throw new VedetteError(`${action}: ${reason}`, { next });
  }
  return {
    expected: {
      ...parseKeyCounts(info),
      offset: getReplicationOffset(info),
      replId: getReplicationInfo(info).replId,
      samples,
    },
    time: ctx.clock.now(),
    version: getServerInfo(info).version,
    memoryBytes: getMemoryInfo(info).usedBytes ?? 0,
  };
}

function parseTimeReply(time: unknown): number {
  const [seconds, micros] = time as [string, string];
  return Number(seconds) * 1000 + Math.floor(Number(micros) / 1000);
}

async function waitForSave(
  { node, action, signal, onProgress }: BackgroundSaveRequest,
  redis: RedisConnection,
): Promise<void> {
  for (;;) {
    signal.throwIfAborted();
    const { saveInProgress, lastSaveOk, savedKeys, saveTotalKeys } = getPersistenceInfo(
      await queryInfo(redis, "persistence"),
    );
    if (saveInProgress === false) {
      if (lastSaveOk === true) return;
      throw new VedetteError(`${action}: BGSAVE failed on ${node.id}`, {
        next: advise`run ${vedette`logs ${node.id}`} to find the cause, which is usually a full disk`,
      });
    }
    // Redis before 7.0 does not report the progress of a save.
    if (saveTotalKeys !== null && saveTotalKeys > 0)
      onProgress({ phase: "saving", done: savedKeys ?? 0, total: saveTotalKeys, unit: "keys" });
    await new Promise((resolve) => setTimeout(resolve, POLL_INTERVAL_MS)); // allow-sleep: polling interval
  }
}
