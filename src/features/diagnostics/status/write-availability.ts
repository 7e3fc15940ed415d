import { randomUUID } from "node:crypto";
import prettyMs from "pretty-ms";
import { queryNodeBatch, type BatchCommand } from "../../../cluster/batch-query.ts";
import { isExternalMaster } from "../../../cluster/external-master.ts";
import type { HealthCheck } from "./health-checks.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { describeMissingMaster } from "../../../cluster/cluster-view.ts";
import { WRITE_OUTAGE_RECORD } from "../../../state/state-records.ts";
import { findNode, type NodeId } from "../../../config/topology.ts";
import { trustExternalMasterOsUser, type ObservingContext } from "../../../engine/context.ts";

/** Whether clients can currently write to the cluster. */
export interface WriteAvailability {
  /**
   * Whether the master accepts writes, or null if that cannot be determined, for example because the probe is
   * denied.
   */
  ok: boolean | null;
  /** Why writes fail or their state is unknown, as a clause for use in a sentence. */
  reason: string | null;
  /** When writes started to fail (Unix ms), or null if that was not recorded. */
  since: number | null;
  /** Duration of the write probe, in ms, or null if it failed. */
  latencyMs: number | null;
}

/** Converts write availability to its JSON output form, with times in ISO 8601 (UTC). */
export function toWriteAvailabilityJson({ since, ...writes }: WriteAvailability) {
  return { ...writes, since: since === null ? null : new Date(since).toISOString() };
}

/** Formats write availability as a short label, such as `NO WRITES for 14s`. The label omits the reason. */
export function formatWriteAvailability({ ok, since }: WriteAvailability, now: number): string {
  if (ok === true) return "writes OK";
  if (ok === null) return "writes unknown";
  return since === null
    ? "NO WRITES"
    : `NO WRITES for ${prettyMs(Math.max(0, now - since), { compact: true })}`;
}

const WRITE_PROBE_TIMEOUT_MS = 1_000;

/** Explanations of the error codes with which Redis rejects a write (server.c, processCommand). */
const WRITE_ERROR_REASONS: Record<string, string> = {
  NOREPLICAS: "fewer replicas are in sync than min-replicas-to-write requires",
  MISCONF: "it cannot persist data to disk",
  OOM: "it has reached maxmemory",
  READONLY: "it has become a replica",
  LOADING: "it is still loading its data set",
  BUSY: "it is busy running a script",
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
    externalMaster === null ? (master?.node ?? null) : `${externalMaster.host}:${externalMaster.port}`;
  const node = externalMaster ?? (id === null ? null : findNode(ctx.topology, id));
  // Skip the probe if a different node may be listening at the topology's address. Never send the password to
  // an address outside the topology.
  const unknownReason =
    snapshot.addressMismatch ?? (master !== null && node === null ? describeMissingMaster(snapshot) : null);
  if (unknownReason !== null) return createUnknownResult(unknownReason);
  if (id === null || node === null) return createFailedResult(describeMissingMaster(snapshot), null);
  const state = nodes.find((each) => each.node === id)?.state;
  if (state === "down" || state === "waiting")
    return createFailedResult(`the master ${id} is down`, await findNodeDownTime(ctx, id));
  const command: BatchCommand = ["SETRANGE", `vedette:writes:${randomUUID()}`, 0, ""];
  const options = { ...(await trustExternalMasterOsUser(ctx)), timeoutMs: WRITE_PROBE_TIMEOUT_MS };
  const { clock } = ctx;
  const startedAt = clock.monotonic();
  const response = await queryNodeBatch({ ...node, id }, [command], options);
  if ("replies" in response)
    return { ok: true, reason: null, since: null, latencyMs: clock.monotonic() - startedAt };
  const errorCode = response.error.reply;
  if (errorCode === null)
    return createFailedResult(`the master ${id} is not responding`, await readOutageStart(ctx, snapshot));
  const explanation = WRITE_ERROR_REASONS[errorCode];
  if (explanation === undefined) return createUnknownResult("the master did not allow the write check");
  return createFailedResult(
    `the master ${id} does not accept writes: ${explanation}`,
    await readOutageStart(ctx, snapshot),
  );
}

const createUnknownResult = (reason: string): WriteAvailability => ({
  ok: null,
  reason,
  since: null,
  latencyMs: null,
});
const createFailedResult = (reason: string, since: number | null): WriteAvailability => ({
  ok: false,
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

/**
 * Evaluates the health checks that matter to clients: writes are accepted, the Sentinels have a quorum, and a
 * replica is available for promotion.
 */
export function evaluateClientFacingChecks(snapshot: Snapshot, writes: WriteAvailability): HealthCheck[] {
  const { quorum, nodes, sentinels } = snapshot;
  const replicas = nodes.filter(({ node }) => node !== snapshot.master?.node);
  const inSync = replicas.filter(({ link, role }) => role === "replica" && link === "up");
  return [
    { check: "writes", ok: writes.ok !== false, detail: writes.reason ?? "the master accepts writes" },
    {
      check: "quorum",
      ok: quorum.ok,
      detail: `${quorum.reachable} of ${sentinels.length} Sentinels reachable, ${quorum.needed} needed`,
    },
    {
      check: "replicas",
      ok: nodes.length === 1 || inSync.length > 0,
      detail: `${inSync.length} of ${replicas.length} in sync`,
    },
  ];
}
