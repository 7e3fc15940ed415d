import { until } from "../../clock.ts";
import { findings } from "../../cluster/findings.ts";
import type { RedisSeen, SentinelSeen, Snapshot } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import type { NodeId } from "../../topology/model.ts";
import type { Context } from "../context.ts";
import { look } from "../look.ts";

/** A server that cannot start says so within a moment, once the Sentinels have told it what to start as: ms. */
const PATIENCE_MS = 5_000;

/**
 * Waits until a node that was started is on its way, or has ended.
 *
 * @throws VedetteError with its last words
 */
export async function awaitStarted(ctx: Context, id: NodeId): Promise<void> {
  let snapshot: Snapshot | null = null;
  const decided = async () => {
    snapshot = await look(ctx);
    const seen = nodeIn(snapshot, id);
    return seen === undefined || isOnItsWay(seen) || hasEnded(seen) ? { snapshot, seen } : null;
  };
  const found = await until(decided, { deadlineMs: PATIENCE_MS, everyMs: 50, clock: ctx.clock });
  if (found === null) return tellOfWaiting(ctx, await look(ctx), id);
  if (found.seen === undefined || !hasEnded(found.seen)) return;
  const { reason } = found.seen;
  throw new VedetteError(`starting ${id}: it has ended again: ${reason}`, {
    next: adviceFor(ctx, found.snapshot, id) ?? `vedette logs ${id}`,
  });
}

/** Whoever typed `start` would take it for started. */
function tellOfWaiting(ctx: Context, snapshot: Snapshot, id: NodeId): void {
  const seen = nodeIn(snapshot, id);
  if (seen === undefined || "up" in seen || seen.state !== "waiting") return;
  const advice = adviceFor(ctx, snapshot, id);
  ctx.report(
    `${id} still waits: ${seen.reason ?? "nobody knows why"}${advice === null ? "" : ` → ${advice}`}`,
  );
}

function adviceFor({ topology }: Context, snapshot: Snapshot, id: NodeId): string | null {
  return findings(topology, snapshot).find(({ node }) => node === id)?.action ?? null;
}

function nodeIn({ nodes, sentinels }: Snapshot, id: NodeId): RedisSeen | SentinelSeen | undefined {
  return [...nodes, ...sentinels].find(({ node }) => node === id);
}

/** One that waits for the Sentinels has not begun yet, and most do for a moment. */
function isOnItsWay(seen: RedisSeen | SentinelSeen): boolean {
  return "up" in seen ? seen.up : seen.state === "up" || seen.state === "loading";
}

function hasEnded({ pid, complaints }: RedisSeen | SentinelSeen): boolean {
  return pid === null && complaints.end !== undefined;
}
