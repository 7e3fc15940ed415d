import { randomUUID } from "node:crypto";
import prettyMs from "pretty-ms";
import { queryNodeBatch, type BatchCommand } from "../../cluster/ask.ts";
import { isExternalMaster } from "../../cluster/guest.ts";
import type { HealthCheck } from "../../cluster/health.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { describeMissingMaster } from "../../cluster/view.ts";
import { WRITE_OUTAGE_RECORD } from "../../runtimes/notes.ts";
import { findNode, type NodeId } from "../../topology/model.ts";
import { withExternalMasterOwner, type Context } from "../context.ts";

/** Whether clients can write now. */
export interface WriteAvailability {
  /** Null where the master does not let us ask. */
  ok: boolean | null;
  /** Why not, as a clause. */
  reason: string | null;
  /** Since when: wall clock ms; null where nobody has noted it. */
  since: number | null;
  /** How long the master took to answer: ms; null where it did not. */
  tookMs: number | null;
}

/** For programs: times are ISO 8601, UTC. */
export function toWriteAvailabilityJson({ since, ...writes }: WriteAvailability) {
  return { ...writes, since: since === null ? null : new Date(since).toISOString() };
}

/** The answer in a few words, as `NO WRITES for 14s`; why is in `reason`. */
export function formatWriteAvailability({ ok, since }: WriteAvailability, now: number): string {
  if (ok === true) return "writes OK";
  if (ok === null) return "writes unknown";
  return since === null
    ? "NO WRITES"
    : `NO WRITES for ${prettyMs(Math.max(0, now - since), { compact: true })}`;
}

const WRITE_PROBE_TIMEOUT_MS = 1_000;

/** The first word of a refused write (processCommand), and what it means. */
const WRITE_ERROR_REASONS: Record<string, string> = {
  NOREPLICAS: "fewer replicas are in sync than min-replicas-to-write asks for",
  MISCONF: "it cannot save its data to disk",
  OOM: "its memory is full",
  READONLY: "it is a replica now",
  LOADING: "it still reads its data",
  BUSY: "a script holds it up",
};

/**
 * Asks the master itself, since nobody else knows all that it refuses writes for. Nothing written to the end of a key that does not
 * exist is refused exactly when a write would be, and changes nothing (setrangeCommand).
 */
export async function probeWriteAvailability(ctx: Context, snapshot: Snapshot): Promise<WriteAvailability> {
  const { master, nodes } = snapshot;
  const externalMaster =
    master !== null && isExternalMaster(snapshot, master) ? { ...master, reach: master } : null;
  const id =
    externalMaster === null ? (master?.node ?? null) : `${externalMaster.host}:${externalMaster.port}`;
  const node = externalMaster ?? (id === null ? null : findNode(ctx.topology, id));
  // The server that answers at an address of the topology may be another node; and no password is said at one that is no node's.
  const unknownReason =
    snapshot.elsewhere ?? (master !== null && node === null ? describeMissingMaster(snapshot) : null);
  if (unknownReason !== null) return createUnknownResult(unknownReason);
  if (id === null || node === null) return createFailedResult(describeMissingMaster(snapshot), null);
  const state = nodes.find((each) => each.node === id)?.state;
  if (state === "down" || state === "waiting")
    return createFailedResult(`the master ${id} is down`, await findNodeDownTime(ctx, id));
  const command: BatchCommand = ["SETRANGE", `vedette:writes:${randomUUID()}`, 0, ""];
  const options = { ...(await withExternalMasterOwner(ctx)), timeoutMs: WRITE_PROBE_TIMEOUT_MS };
  const { clock } = ctx;
  const startedAt = clock.monotonic();
  const response = await queryNodeBatch({ ...node, id }, [command], options);
  if ("replies" in response)
    return { ok: true, reason: null, since: null, tookMs: clock.monotonic() - startedAt };
  const errorCode = response.error.reply;
  if (errorCode === null)
    return createFailedResult(`the master ${id} does not answer`, await readOutageStart(ctx, snapshot));
  const explanation = WRITE_ERROR_REASONS[errorCode];
  if (explanation === undefined) return createUnknownResult("the master does not let us ask");
  return createFailedResult(
    `the master ${id} refuses them: ${explanation}`,
    await readOutageStart(ctx, snapshot),
  );
}

const createUnknownResult = (reason: string): WriteAvailability => ({
  ok: null,
  reason,
  since: null,
  tookMs: null,
});
const createFailedResult = (reason: string, since: number | null): WriteAvailability => ({
  ok: false,
  reason,
  since,
  tookMs: null,
});

/** As the steward has noted it; without one nobody would have noted the end. */
async function readOutageStart({ runtime }: Context, { steward }: Snapshot): Promise<number | null> {
  return steward.running ? ((await runtime.store.read(WRITE_OUTAGE_RECORD))?.since ?? null) : null;
}

async function findNodeDownTime({ runtime }: Context, id: NodeId): Promise<number | null> {
  const last = (await runtime.store.readHistory()).findLast(
    ({ kind, node }) => node === id && (kind === "node-down" || kind === "node-up"),
  );
  return last?.kind === "node-down" ? last.time : null;
}

/** The checks that count for clients: that they can write, that a failover would succeed, and that it would have somebody to promote. */
export function evaluateServingChecks(snapshot: Snapshot, writes: WriteAvailability): HealthCheck[] {
  const { quorum, nodes, sentinels } = snapshot;
  const replicas = nodes.filter(({ node }) => node !== snapshot.master?.node);
  const inSync = replicas.filter(({ link, role }) => role === "replica" && link === "up");
  return [
    { check: "writes", ok: writes.ok !== false, detail: writes.reason ?? "the master takes them" },
    {
      check: "quorum",
      ok: quorum.ok,
      detail: `${quorum.reachable} of ${sentinels.length} Sentinels answer, ${quorum.needed} needed`,
    },
    {
      check: "replicas",
      ok: nodes.length === 1 || inSync.length > 0,
      detail: `${inSync.length} of ${replicas.length} in sync`,
    },
  ];
}
