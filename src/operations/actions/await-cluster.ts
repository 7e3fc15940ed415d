import { Pace, atWork } from "../../cluster/progress.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { ConnectionPool } from "../../redis/pool.ts";
import type { Context } from "../context.ts";
import { look } from "../look.ts";
import { WaitTeller } from "./wait-teller.ts";
import { readUntil } from "../../clock.ts";

export interface Awaited {
  /** The conditions that a look does not meet yet: one sentence each, the most important first. */
  missing: (snapshot: Snapshot) => string[];
  /** How long nothing may move: ms. Loading, copying and saving take as long as they come further. */
  patienceMs: number;
  /** Counts progress that the snapshots do not show. Each increase restarts the timeout. */
  progress?: () => number;
  signal?: AbortSignal;
  /** True ends the waiting at once: what is missing will not come by itself. */
  hopeless?: (snapshot: Snapshot, missing: readonly string[]) => boolean;
  /** Whether to say what is waited for. */
  tell?: boolean;
  /** In place of what is missing, where that is said: "3 replicas to sync". Null has no such words. */
  inShort?: (snapshot: Snapshot) => string | null;
}

/** Waits until nothing is missing, or nothing has moved for too long. Returns the last look, and what still is missing in it. */
export async function awaitCluster(
  ctx: Context,
  awaited: Awaited,
): Promise<{ snapshot: Snapshot; missing: string[] }> {
  const { clock } = ctx;
  const { patienceMs, signal, hopeless, tell = false, inShort } = awaited;
  const pool = ctx.pool ?? new ConnectionPool();
  const pace = new Pace();
  const teller = tell ? new WaitTeller(ctx, pace) : null;
  const lookOnce = async () => {
    const snapshot = await look(ctx, pool);
    const working = atWork(snapshot);
    pace.note(clock.monotonic(), working);
    const missing = awaited.missing(snapshot);
    teller?.note(missing, working, inShort?.(snapshot) ?? null);
    return { snapshot, missing };
  };
  const patience = {
    deadlineMs: patienceMs,
    everyMs: 100,
    slowestMs: 300,
    clock,
    progress: () => pace.advances + (awaited.progress?.() ?? 0),
    ...(signal && { signal }),
  };
  try {
    return await readUntil(
      lookOnce,
      ({ snapshot, missing }) => missing.length === 0 || hopeless?.(snapshot, missing) === true,
      patience,
    );
  } finally {
    if (pool !== ctx.pool) pool.close();
  }
}
