import type { Lease } from "../../state/cluster-store.ts";
import type { AlertName } from "../../config/settings/alert-defaults.ts";
import { withNodeConnection, type Context } from "../../engine/context.ts";
import { assertMemoryHeadroom } from "../../engine/memory-headroom.ts";
import { DrillAlertWatcher } from "./alert-watcher.ts";
import {
  getSentinelFailoverTimings,
  findFirstNewMasterWriteMs,
  type FailoverTimings,
} from "./failover-timings.ts";
import { FaultInjector } from "./fault-injector.ts";
import { DrillObserver, type DrillObserverOptions } from "./drill-observer.ts";
import type { DrillEvent } from "./drill-results.ts";
import { assignDrillTargets } from "./drill-scenario.ts";
import {
  DrillStepRunner,
  getDrillFailoverTimeoutMs,
  listUnhealthyNodes,
  type DrillStepPlan,
  type DrillStepsOutcome,
} from "./drill-step-runner.ts";

/** The specification of one drill run on a cluster that has passed the preconditions. */
export interface DrillSpec extends DrillStepPlan {
  /** The zero-based index of the run. Successive runs target different nodes. */
  run: number;
  observerOptions: DrillObserverOptions;
  /** The alert that is expected to fire, or null. */
  alert: AlertName | null;
  lease: Lease;
}

/** The raw results of a drill run, after all clients and observers have stopped. */
export interface RawDrillResults extends DrillStepsOutcome {
  spec: DrillSpec;
  timings: FailoverTimings;
  observer: DrillObserver;
  alert: DrillAlertWatcher | null;
  /** The start of the run (Unix time in ms). */
  startedAt: number;
  /** The start and finish of the run on the monotonic clock, in ms. */
  monotonicStart: number;
  monotonicEnd: number;
}

/** The estimated memory for one client's hash of a few thousand sequence numbers, in bytes. */
const CLIENT_BYTES = 2_000_000;

/**
 * Starts the clients, injects the faults, waits for recovery, and calls `evaluate` before the clients' keys
 * are deleted.
 *
 * Every fault is reverted before this function returns or throws, even if `signal` aborts.
 * @param onEvent receives the timeline events as they happen
 */
export async function executeDrill<T>(
  ctx: Context,
  spec: DrillSpec,
  onEvent: (event: DrillEvent) => void,
  signal: AbortSignal,
  evaluate: (execution: RawDrillResults) => Promise<T>,
): Promise<T> {
  const { before, master, run, lease } = spec;
  const [startedAt, monotonicStart] = [ctx.clock.now(), ctx.clock.monotonic()];
  const targets = assignDrillTargets(ctx.topology, before, master.id, run);
  const limitMs = getDrillFailoverTimeoutMs(ctx) + 30_000;
  const faults = new FaultInjector(ctx, targets, master, limitMs, { lease, signal }, (kind, node, text) =>
    observer.recordEvent({ kind, node, text, channel: null }),
  );
  const observer = new DrillObserver(
    ctx,
    master,
    spec.observerOptions,
    () => faults.listAccessOptions(),
    onEvent,
  );
  await assertMemoryForWorkload(ctx, observer.workload.writerCount, spec);
  const onAlertFired = (text: string) =>
    observer.recordEvent({ kind: "alert", node: null, text, channel: null });
  const alert = await DrillAlertWatcher.create(ctx, spec.alert, onAlertFired, signal);
  await observer.start(alert === null ? [] : [alert]);
  try {
    const outcome = await new DrillStepRunner(ctx, spec, observer, faults, alert, signal).run();
    const monotonicEnd = ctx.clock.monotonic();
    await observer.stop();
    const acknowledged = observer.workload.listAcknowledgedWrites().toSorted((a, b) => a.at - b.at);
    const timings = {
      ...getSentinelFailoverTimings(observer.sentinelEvents, master, outcome.faultAt),
      firstWriteMs: findFirstNewMasterWriteMs(acknowledged, master, outcome.faultAt),
      ...outcome.timings,
    };
    return await evaluate({
      ...outcome,
      spec,
      timings,
      observer,
      alert,
      startedAt,
      monotonicStart,
      monotonicEnd,
    });
  } finally {
    await observer.stop();
    await observer.workload.deleteKeys();
  }
}

/**
 * Throws unless every healthy node has memory for the clients' keys, because any of them may become master.
 */
async function assertMemoryForWorkload(
  ctx: Context,
  clients: number,
  { before, action }: DrillSpec,
): Promise<void> {
  const unhealthy = listUnhealthyNodes(before);
  const next = "raise maxmemory or delete keys, then try again";
  for (const node of ctx.topology.redis.nodes.filter(({ id }) => !unhealthy.includes(id)))
    await withNodeConnection(ctx, node, (redis) =>
      assertMemoryHeadroom(redis, clients * CLIENT_BYTES, action, next),
    );
}
