import { randomUUID } from "node:crypto";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { pollUntil } from "../../base/clock.ts";
import { describeError } from "../../base/errors.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import type { NodeId, RedisNode } from "../../config/topology.ts";
import { assertOperationAllowed, requireMajorityMasterNode } from "../../engine/preconditions.ts";
import { QUERY_TIMEOUT_MS, withNodeConnection, connectNode, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { assertMemoryHeadroom } from "../../engine/memory-headroom.ts";
import { DRILL_KEY_PREFIX } from "../lost-writes/written-keys.ts";
import { isConnectedReplica } from "../../cluster/cluster-view.ts";

/** The prefix of all keys that Vedette's test commands write. */
export const TEST_KEY_PREFIX = `${DRILL_KEY_PREFIX}test:`;

export interface ReplicationTestResult {
  cluster: string;
  /** Every configured replica received the value in time, and the key was deleted. Otherwise, the exit code is 1. */
  ok: boolean;
  master: NodeId;
  /** The test key. */
  key: string;
  /** The time from sending the write to its acknowledgment. */
  writeMs: number;
  /** The result of `WAIT` on the writing connection. */
  wait: {
    /** The number of replicas that it waited for. */
    requested: number;
    /** The number of replicas that confirmed the write. */
    acknowledged: number;
    /** The time from the write until it returned. */
    ms: number;
  };
  replicas: ReplicationTestRead[];
  /** The key was deleted from every node that had it. Otherwise, it expires within a minute. */
  deleted: boolean;
}

export interface ReplicationTestRead {
  node: NodeId;
  /** The replica had the value within 5 seconds. */
  ok: boolean;
  /** The time from the write until the value was read on this replica. */
  ms: number | null;
  /** Why the value could not be read. */
  reason: string | null;
}

/** The time that a replica has to receive the value. */
const REPLICATION_TIMEOUT_MS = 5_000;
/** The test key's TTL, so that it disappears if this process exits before deleting it. */
const KEY_TTL_SECONDS = 60;
/** A generous upper bound on the memory that the test key needs. */
const KEY_BYTES = 1_024;

/** Writes one key on the master that the Sentinels report, reads it on every replica, and deletes it. */
export async function testReplication(ctx: Context): Promise<ReplicationTestResult> {
  const activity = `testing replication on ${ctx.topology.name}`;
  const snapshot = await observeCluster(ctx);
  assertOperationAllowed(ctx, snapshot, { operation: "testReplication" }, activity);
  const master = requireMajorityMasterNode(ctx, snapshot, activity);
  const linkedCount = snapshot.nodes.filter(isConnectedReplica).length;
  const replicas = ctx.topology.redis.nodes.filter((node) => node.id !== master.id);
  return withNodeConnection(ctx, master, async (redis) => {
    await assertMemoryHeadroom(
      redis,
      KEY_BYTES,
      activity,
      "increase maxmemory or delete some keys, then retry",
    );
    return runReplicationTest(ctx, redis, { master, replicas, linkedCount });
  });
}

interface TestNodes {
  master: RedisNode;
  replicas: RedisNode[];
  /** The number of replicas whose replication link is up. Only these can acknowledge `WAIT`. */
  linkedCount: number;
}

async function runReplicationTest(
  ctx: Context,
  redis: RedisConnection,
  nodes: TestNodes,
): Promise<ReplicationTestResult> {
  const key = `${TEST_KEY_PREFIX}replication:${randomUUID()}`;
  const value = randomUUID();
  // Connect before the write, so that the measured times exclude the connection handshake.
  const readers = await Promise.all(nodes.replicas.map((node) => openReader(ctx, node)));
  try {
    const startedAt = ctx.clock.monotonic();
    const getElapsedMs = () => Math.round((ctx.clock.monotonic() - startedAt) * 1000) / 1000;
    await redis.call("SET", key, value, "EX", KEY_TTL_SECONDS);
    const writeMs = getElapsedMs();
    const [wait, reads] = await Promise.all([
      awaitReplicas(redis, nodes.linkedCount, getElapsedMs),
      Promise.all(readers.map((reader) => readBack(ctx, reader, key, value, getElapsedMs))),
    ]);
    const deleted = await deleteEverywhere(ctx, redis, readers, reads, key);
    const ok = deleted && reads.every((read) => read.ok);
    return {
      cluster: ctx.topology.name,
      ok,
      master: nodes.master.id,
      key,
      writeMs,
      wait,
      replicas: reads,
      deleted,
    };
  } finally {
    for (const reader of readers) reader.redis?.close();
  }
}

interface ReplicaReader {
  node: NodeId;
  redis: RedisConnection | null;
  error: string | null;
}

async function openReader(ctx: Context, node: RedisNode): Promise<ReplicaReader> {
  try {
    return {
      node: node.id,
      redis: await connectNode(ctx, node, stretchTimeout(QUERY_TIMEOUT_MS)),
      error: null,
    };
  } catch (error) {
    return { node: node.id, redis: null, error: describeError(error) };
  }
}

async function awaitReplicas(
  redis: RedisConnection,
  requested: number,
  getElapsedMs: () => number,
): Promise<ReplicationTestResult["wait"]> {
  const reply = await redis.callWithTimeout(
    stretchTimeout(REPLICATION_TIMEOUT_MS + QUERY_TIMEOUT_MS),
    "WAIT",
    requested,
    REPLICATION_TIMEOUT_MS,
  );
  return { requested, acknowledged: Number(reply), ms: getElapsedMs() };
}

async function readBack(
  ctx: Context,
  { node, redis, error }: ReplicaReader,
  key: string,
  value: string,
  getElapsedMs: () => number,
): Promise<ReplicationTestRead> {
  if (redis === null) return { node, ok: false, ms: null, reason: error };
  try {
    const found = await pollUntil(async () => (await redis.call("GET", key)) === value, {
      timeoutMs: REPLICATION_TIMEOUT_MS,
      stretches: true,
      intervalMs: 1,
      clock: ctx.clock,
    });
    if (found !== null) return { node, ok: true, ms: getElapsedMs(), reason: null };
    return {
      node,
      ok: false,
      ms: null,
      reason: `the test value was not replicated within ${REPLICATION_TIMEOUT_MS / 1000} s`,
    };
  } catch (failure) {
    return { node, ok: false, ms: null, reason: describeError(failure) };
  }
}

/** Deletes the key and returns true once it is gone from the master and from every replica that had it. */
async function deleteEverywhere(
  ctx: Context,
  master: RedisConnection,
  readers: readonly ReplicaReader[],
  reads: readonly ReplicationTestRead[],
  key: string,
): Promise<boolean> {
  await master.call("UNLINK", key);
  const nodesWithKey = new Set(reads.filter((read) => read.ok).map((read) => read.node));
  const replicas = readers.flatMap(({ node, redis }) =>
    redis !== null && nodesWithKey.has(node) ? [redis] : [],
  );
  const isGone = async (redis: RedisConnection) => (await redis.call("EXISTS", key)) === 0;
  const results = await Promise.allSettled(
    [master, ...replicas].map((redis) =>
      pollUntil(() => isGone(redis), {
        timeoutMs: REPLICATION_TIMEOUT_MS,
        stretches: true,
        intervalMs: 5,
        clock: ctx.clock,
      }),
    ),
  );
  return results.every((result) => result.status === "fulfilled" && result.value === true);
}
