import { randomUUID } from "node:crypto";
import {
  evaluateDiscovery,
  evaluateFailover,
  findServingMaster,
  type Availability,
  type WriteAvailability,
  type WriteFailureCause,
} from "../cluster/availability.ts";
import { queryNodeBatch, type BatchCommand } from "../cluster/batch-query.ts";
import { isExternalMaster } from "../cluster/external-master.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { describeMissingMaster } from "../cluster/cluster-view.ts";
import { WRITE_OUTAGE_RECORD } from "../state/state-records.ts";
import { findNode, type NodeId } from "../config/topology.ts";
import { trustExternalMasterOsUser, type ObservingContext } from "./context.ts";

/** Answers the three availability questions from a snapshot and one write probe. */
export async function probeAvailability(ctx: ObservingContext, snapshot: Snapshot): Promise<Availability> {
  return {
    writes: await probeWriteAvailability(ctx, snapshot),
    discovery: evaluateDiscovery(ctx.topology, snapshot),
    failover: evaluateFailover(ctx.topology, snapshot),
  };
}

const WRITE_PROBE_TIMEOUT_MS = 1_000;

/** Explanations of the error codes with which Redis rejects a write (server.c, processCommand). */
const WRITE_ERROR_REASONS: Record<string, [WriteFailureCause, string]> = {
  NOREPLICAS: ["min-replicas", "fewer replicas are in sync than min-replicas-to-write requires"],
  MISCONF: ["persistence", "it cannot persist data to disk"],
  OOM: ["maxmemory", "it has reached maxmemory"],
  READONLY: ["read-only", "it has become a replica"],
  LOADING: ["loading", "it is still loading its data set"],
  BUSY: ["busy", "it is busy running a script"],
};

/**
 * Tests whether the master accepts writes. Only the master knows every reason for rejecting one, so it is
 * probed directly.
 *
 * The probe is a `SETRANGE` with an empty value on a key that does not exist. Redis rejects it exactly when
 * it would reject a write, and it changes nothing (setrangeCommand).
 */
export async function probeWriteAvailability(
  ctx: ObservingContext,
  snapshot: Snapshot,
): Promise<WriteAvailability> {
  const { master, nodes } = snapshot;
  const externalMaster =
    master !== null && isExternalMaster(snapshot, master) ? { ...master, connectAddress: master } : null;
  const id =
    externalMaster === null ? findServingMaster(snapshot) : `${externalMaster.host}:${externalMaster.port}`;
  const node = externalMaster ?? (id === null ? null : findNode(ctx.topology, id));
  // Skip the probe if a different node may be listening at the topology's address. Never send the password to
  // an address outside the topology.
  const unknownReason =
    snapshot.addressMismatch ?? (master !== null && node === null ? describeMissingMaster(snapshot) : null);
  if (unknownReason !== null) return createUnknownResult(unknownReason);
  if (id === null || node === null)
    return createFailedResult(null, "no-master", describeMissingMaster(snapshot), null);
  const state = nodes.find((each) => each.node === id)?.state;
  if (state === "down" || state === "waiting")
    return createFailedResult(id, "down", `the master ${id} is down`, await findNodeDownTime(ctx, id));
  const command: BatchCommand = ["SETRANGE", `vedette:writes:${randomUUID()}`, 0, ""];
  const options = { ...(await trustExternalMasterOsUser(ctx)), timeoutMs: WRITE_PROBE_TIMEOUT_MS };
  const { clock } = ctx;
  const startedAt = clock.monotonic();
  const response = await queryNodeBatch({ ...node, id }, [command], options);
  if ("replies" in response)
    return {
      ok: true,
      reason: null,
      node: id,
      cause: null,
      since: null,
      latencyMs: clock.monotonic() - startedAt,
    };
  const errorCode = response.error.reply;
  if (errorCode === null)
    return createFailedResult(
      id,
      "unresponsive",
      `the master ${id} is not responding`,
      await readOutageStart(ctx, snapshot),
    );
  const explanation = WRITE_ERROR_REASONS[errorCode];
  if (explanation === undefined) return createUnknownResult("the master did not allow the write check");
  return createFailedResult(
    id,
    explanation[0],
    `the master ${id} does not accept writes: ${explanation[1]}`,
    await readOutageStart(ctx, snapshot),
  );
}

const createUnknownResult = (reason: string): WriteAvailability => ({
  ok: null,
  node: null,
  cause: null,
  reason,
  since: null,
  latencyMs: null,
});
const createFailedResult = (
  node: string | null,
  cause: WriteFailureCause,
  reason: string,
  since: number | null,
): WriteAvailability => ({
  ok: false,
  node,
  cause,
  reason,
  since,
  latencyMs: null,
});

/**
 * Returns the start of the write outage that the supervisor recorded. Returns null if no supervisor is
 * running, because the record could then be stale.
 */
async function readOutageStart(
  { runtime }: ObservingContext,
  { supervisor }: Snapshot,
): Promise<number | null> {
  return supervisor.running ? ((await runtime.store.read(WRITE_OUTAGE_RECORD))?.since ?? null) : null;
}

async function findNodeDownTime({ runtime }: ObservingContext, id: NodeId): Promise<number | null> {
  const last = (await runtime.store.readHistory()).findLast(
    ({ kind, node }) => node === id && (kind === "node-down" || kind === "node-up"),
  );
  return last?.kind === "node-down" ? last.time : null;
}
