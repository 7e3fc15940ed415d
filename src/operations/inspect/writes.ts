import { randomUUID } from "node:crypto";
import prettyMs from "pretty-ms";
import { ask, type Question } from "../../cluster/ask.ts";
import { isGuest } from "../../cluster/guest.ts";
import type { HealthCheck } from "../../cluster/health.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { whyNoMaster } from "../../cluster/view.ts";
import { OUTAGE } from "../../runtimes/notes.ts";
import { findNode, type NodeId } from "../../topology/model.ts";
import { withGuest, type Context } from "../context.ts";

/** Whether clients can write now. */
export interface Writes {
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
export function writesJson({ since, ...writes }: Writes) {
  return { ...writes, since: since === null ? null : new Date(since).toISOString() };
}

/** The answer in a few words, as `NO WRITES for 14s`; why is in `reason`. */
export function writesWords({ ok, since }: Writes, now: number): string {
  if (ok === true) return "writes OK";
  if (ok === null) return "writes unknown";
  return since === null
    ? "NO WRITES"
    : `NO WRITES for ${prettyMs(Math.max(0, now - since), { compact: true })}`;
}

const DEADLINE_MS = 1_000;

/** The first word of a refused write (processCommand), and what it means. */
const REFUSALS: Record<string, string> = {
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
export async function askWrites(ctx: Context, snapshot: Snapshot): Promise<Writes> {
  const { master, nodes } = snapshot;
  const guest = master !== null && isGuest(snapshot, master) ? { ...master, reach: master } : null;
  const id = guest === null ? (master?.node ?? null) : `${guest.host}:${guest.port}`;
  const node = guest ?? (id === null ? null : findNode(ctx.topology, id));
  // The server that answers at an address of the topology may be another node; and no password is said at one that is no node's.
  const elsewhere = snapshot.elsewhere ?? (master !== null && node === null ? whyNoMaster(snapshot) : null);
  if (elsewhere !== null) return notKnown(elsewhere);
  if (id === null || node === null) return notTaken(whyNoMaster(snapshot), null);
  const state = nodes.find((each) => each.node === id)?.state;
  if (state === "down" || state === "waiting")
    return notTaken(`the master ${id} is down`, await downSince(ctx, id));
  const question: Question = ["SETRANGE", `vedette:writes:${randomUUID()}`, 0, ""];
  const options = { ...(await withGuest(ctx)), deadlineMs: DEADLINE_MS };
  const { clock } = ctx;
  const begun = clock.monotonic();
  const answer = await ask({ ...node, id }, [question], options);
  if ("replies" in answer) return { ok: true, reason: null, since: null, tookMs: clock.monotonic() - begun };
  const said = answer.error.reply;
  if (said === null) return notTaken(`the master ${id} does not answer`, await stoppedSince(ctx, snapshot));
  const why = REFUSALS[said];
  if (why === undefined) return notKnown("the master does not let us ask");
  return notTaken(`the master ${id} refuses them: ${why}`, await stoppedSince(ctx, snapshot));
}

const notKnown = (reason: string): Writes => ({ ok: null, reason, since: null, tookMs: null });
const notTaken = (reason: string, since: number | null): Writes => ({
  ok: false,
  reason,
  since,
  tookMs: null,
});

/** As the steward has noted it; without one nobody would have noted the end. */
async function stoppedSince({ runtime }: Context, { steward }: Snapshot): Promise<number | null> {
  return steward.running ? ((await runtime.store.read(OUTAGE))?.since ?? null) : null;
}

async function downSince({ runtime }: Context, id: NodeId): Promise<number | null> {
  const last = (await runtime.store.history()).findLast(
    ({ kind, node }) => node === id && (kind === "node-down" || kind === "node-up"),
  );
  return last?.kind === "node-down" ? last.time : null;
}

/** The checks that count for clients: that they can write, that a failover would succeed, and that it would have somebody to promote. */
export function servingChecks(snapshot: Snapshot, writes: Writes): HealthCheck[] {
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
