import { randomUUID } from "node:crypto";
import {
  createFailedWrites,
  createUnknownWrites,
  evaluateAvailability,
  planWriteProbe,
  type Availability,
  type WriteAvailability,
  type MasterFailureCause,
} from "../cluster/availability.ts";
import { queryNodeBatch, type BatchCommand } from "../cluster/batch-query.ts";
import { classifyQueryFailure } from "../cluster/failure-cause.ts";
import type { RedisStatus, Snapshot } from "../cluster/snapshot.ts";
import type { ServerEndpoint } from "../config/topology.ts";
import type { RedisError } from "../redis/redis-error.ts";
import { WRITE_OUTAGE_RECORD } from "../state/state-records.ts";
import {
  createObserveOptions,
  requireNode,
  trustExternalMasterOsUser,
  type ObservingContext,
} from "./context.ts";

/** Answers the three availability questions from a snapshot and one write probe. */
export async function probeAvailability(ctx: ObservingContext, snapshot: Snapshot): Promise<Availability> {
  return evaluateAvailability(ctx.topology, snapshot, await probeWriteAvailability(ctx, snapshot));
}

/**
 * Tests whether the master accepts writes. Only the master knows every reason for rejecting one, so it is
 * probed directly.
 *
 * The probe is a `SETRANGE` with an empty value on a key that does not exist. Redis rejects it exactly when
 * it would reject a write. Otherwise it changes nothing, is not replicated, and counts as neither a keyspace
 * hit nor a miss (setrangeCommand).
 */
export async function probeWriteAvailability(
  ctx: ObservingContext,
  snapshot: Snapshot,
): Promise<WriteAvailability> {
  const plan = planWriteProbe(snapshot);
  if ("master" in plan) return addOutageStart(ctx, snapshot, await probeNode(ctx, snapshot, plan.master));
  if ("answer" in plan) return addOutageStart(ctx, snapshot, plan.answer);
  const { host, port } = plan.externalMaster;
  const server = { id: `${host}:${port}`, host, port, connectAddress: { host, port } };
  return addOutageStart(ctx, snapshot, await sendProbe(await trustExternalMasterOsUser(ctx), server));
}

async function probeNode(
  ctx: ObservingContext,
  { observedAt }: Snapshot,
  { node, queryFailure, fenced }: RedisStatus,
): Promise<WriteAvailability> {
  // Waiting for the same node a second time would double the duration of the command.
  if (queryFailure === "timeout" && ctx.idleTimeoutMs !== undefined)
    return { ...createFailedWrites(node, "unresponsive"), since: observedAt - ctx.idleTimeoutMs };
  const writes = await sendProbe(ctx, requireNode(ctx.topology, node));
  return fenced && writes.cause === "min-replicas"
    ? { ...writes, reason: `the master ${node} is fenced until the Sentinels have confirmed it` }
    : writes;
}

/** Sends the probe. If it fails, `since` is the time at which it was sent. */
async function sendProbe(
  ctx: ObservingContext,
  server: ServerEndpoint & { id: string },
): Promise<WriteAvailability> {
  const { clock } = ctx;
  const { id: node } = server;
  const [sentAt, startedAt] = [clock.now(), clock.monotonic()];
  const command: BatchCommand = ["SETRANGE", `vedette:writes:${randomUUID()}`, 0, ""];
  const response = await queryNodeBatch(server, [command], createObserveOptions(ctx));
  const latencyMs = clock.monotonic() - startedAt;
  if ("replies" in response) return { ok: true, reason: null, node, cause: null, since: null, latencyMs };
  const cause = getWriteFailureCause(response.error);
  return cause === null
    ? createUnknownWrites(node, `the write probe could not run on ${node} (${response.error.message})`)
    : { ...createFailedWrites(node, cause), since: sentAt };
}

/** The error codes with which Redis rejects every write (server.c, processCommand). */
const CAUSE_BY_ERROR_CODE = new Map<string | null, MasterFailureCause>(
  Object.entries({
    NOREPLICAS: "min-replicas",
    MISCONF: "persistence",
    OOM: "maxmemory",
    READONLY: "read-only",
    LOADING: "loading",
    BUSY: "busy",
  } as const),
);

/** Returns null if the error does not show that the application's writes fail too. */
function getWriteFailureCause(error: RedisError): MasterFailureCause | null {
  const cause = CAUSE_BY_ERROR_CODE.get(error.reply);
  if (cause !== undefined) return cause;
  if (classifyQueryFailure(error) === "inconclusive") return null;
  return error.kind === "refused" ? "down" : "unresponsive";
}

/**
 * Sets `since` to the recorded start of the outage, or to null if there is no record. The supervisor records
 * an outage only after its own timeout, so an earlier `since` from this observation takes precedence.
 */
async function addOutageStart(
  ctx: ObservingContext,
  snapshot: Snapshot,
  writes: WriteAvailability,
): Promise<WriteAvailability> {
  if (writes.ok !== false) return writes;
  // An unreadable record must not hide the outage itself.
  const recorded = await readOutageStart(ctx, snapshot, writes).catch(() => null);
  return { ...writes, since: recorded === null ? null : Math.min(recorded, writes.since ?? recorded) };
}

/** How far back to search for the exit of a master. The console cannot hold a full history in memory. */
const RECENT_EVENT_COUNT = 1_000;

async function readOutageStart(
  { runtime: { store } }: ObservingContext,
  { supervisor }: Snapshot,
  writes: WriteAvailability,
): Promise<number | null> {
  if (writes.cause === "down") {
    const last = (await store.followHistory().tail(RECENT_EVENT_COUNT)).findLast(
      ({ kind, node }) => node === writes.node && (kind === "node-down" || kind === "node-up"),
    );
    if (last?.kind === "node-down") return last.time;
  }
  // Without a supervisor, the record may be stale.
  return supervisor.running ? ((await store.read(WRITE_OUTAGE_RECORD))?.since ?? null) : null;
}
