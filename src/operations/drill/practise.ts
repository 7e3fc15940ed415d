import type { Lease } from "../../runtimes/cluster-store.ts";
import type { AlertName } from "../../topology/alerts.ts";
import { withNode, type Context } from "../context.ts";
import { assertMemoryHeadroom } from "../inspect/memory-headroom.ts";
import { AlertWatcher } from "./alert-watch.ts";
import {
  getSentinelFailoverTimings,
  measureWriteGap,
  type FailoverTimings,
  type WriteGap,
} from "./failover-marks.ts";
import { FaultInjector } from "./faults.ts";
import { DrillObserver, type DrillObserverOptions } from "./observer.ts";
import type { DrillEvent } from "./record.ts";
import { assignDrillTargets } from "./scenario.ts";
import {
  DrillStepRunner,
  getDrillFailoverTimeoutMs,
  listUnhealthyNodes,
  type FaultPlan,
  type DrillStepsOutcome,
} from "./trial.ts";

/** A failure to practise, on a cluster that was found fit for it. */
export interface DrillSpec extends FaultPlan {
  /** Counted from 0: another run takes other nodes in turn. */
  run: number;
  observerOptions: DrillObserverOptions;
  /** To be watched for. */
  alert: AlertName | null;
  lease: Lease;
}

/** The outcome of a practice, once nobody writes or watches any more. */
export interface DrillExecution extends DrillStepsOutcome {
  spec: DrillSpec;
  timings: FailoverTimings;
  gap: WriteGap;
  observer: DrillObserver;
  alert: AlertWatcher | null;
  /** Wall clock ms. */
  startedAt: number;
  /** The same, and the end: monotonic ms. */
  monotonicStart: number;
  monotonicEnd: number;
}

/** Some thousand numbers of one client, in a hash: bytes. */
const CLIENT_BYTES = 2_000_000;

/**
 * Lets clients write, makes the faults, waits for the recovery, and has `judge` say what is to be said of it while what was
 * written is still there. `onEvent` gets the timeline as it happens.
 *
 * Whatever happens, also when `signal` aborts, every fault is taken back before this returns or throws.
 */
export async function executeDrill<T>(
  ctx: Context,
  spec: DrillSpec,
  onEvent: (event: DrillEvent) => void,
  signal: AbortSignal,
  evaluate: (execution: DrillExecution) => Promise<T>,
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
  const alert = await AlertWatcher.create(ctx, spec.alert, onAlertFired, signal);
  await observer.start(alert === null ? [] : [alert]);
  try {
    const outcome = await new DrillStepRunner(ctx, spec, observer, faults, signal).run();
    const monotonicEnd = ctx.clock.monotonic();
    await observer.stop();
    const acknowledged = observer.workload.listAcknowledgedWrites().toSorted((a, b) => a.at - b.at);
    const gap = measureWriteGap(acknowledged, master, outcome.faultAt);
    const timings = {
      ...getSentinelFailoverTimings(observer.sentinelEvents, master, outcome.faultAt),
      firstWriteMs: gap.firstAfterMs,
      ...outcome.timings,
    };
    return await evaluate({
      ...outcome,
      spec,
      timings,
      gap,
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

/** On every node that answers, for any of them may be master next. */
async function assertMemoryForWorkload(
  ctx: Context,
  clients: number,
  { before, action }: DrillSpec,
): Promise<void> {
  const unhealthy = listUnhealthyNodes(before);
  const next = "raise maxmemory, or delete keys, first";
  for (const node of ctx.topology.redis.nodes.filter(({ id }) => !unhealthy.includes(id)))
    await withNode(ctx, node, (redis) => assertMemoryHeadroom(redis, clients * CLIENT_BYTES, action, next));
}
