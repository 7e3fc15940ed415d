import type { Lease } from "../../runtimes/cluster-store.ts";
import type { AlertName } from "../../topology/alerts.ts";
import { withNode, type Context } from "../context.ts";
import { assertRoom } from "../inspect/memory-headroom.ts";
import { AlertWatch } from "./alert-watch.ts";
import { sentinelMarks, writeGap, type FailoverMarks, type WriteGap } from "./failover-marks.ts";
import { Faults } from "./faults.ts";
import { DrillObserver, type Watch } from "./observer.ts";
import type { DrillEvent } from "./record.ts";
import { assignTargets } from "./scenario.ts";
import { DrillTrial, failoverDeadlineMs, troubledNodes, type Ordeal, type Outcome } from "./trial.ts";

/** A failure to practise, on a cluster that was found fit for it. */
export interface Practice extends Ordeal {
  /** Counted from 0: another run takes other nodes in turn. */
  run: number;
  watch: Watch;
  /** To be watched for. */
  alert: AlertName | null;
  lease: Lease;
}

/** The outcome of a practice, once nobody writes or watches any more. */
export interface Practised extends Outcome {
  practice: Practice;
  marks: FailoverMarks;
  gap: WriteGap;
  observer: DrillObserver;
  alert: AlertWatch | null;
  /** Wall clock ms. */
  startedAt: number;
  /** The same, and the end: monotonic ms. */
  begunAt: number;
  endedAt: number;
}

/** Some thousand numbers of one client, in a hash: bytes. */
const CLIENT_BYTES = 2_000_000;

/**
 * Lets clients write, makes the faults, waits for the recovery, and has `judge` say what is to be said of it while what was
 * written is still there. `onEvent` gets the timeline as it happens.
 *
 * Whatever happens, also when `signal` aborts, every fault is taken back before this returns or throws.
 */
export async function practise<T>(
  ctx: Context,
  practice: Practice,
  onEvent: (event: DrillEvent) => void,
  signal: AbortSignal,
  judge: (practised: Practised) => Promise<T>,
): Promise<T> {
  const { before, master, run, lease } = practice;
  const [startedAt, begunAt] = [ctx.clock.now(), ctx.clock.monotonic()];
  const parts = assignTargets(ctx.topology, before, master.id, run);
  const limitMs = failoverDeadlineMs(ctx) + 30_000;
  const faults = new Faults(ctx, parts, master, limitMs, { lease, signal }, (kind, node, text) =>
    observer.tell({ kind, node, text, channel: null }),
  );
  const observer = new DrillObserver(ctx, master, practice.watch, () => faults.ways(), onEvent);
  await assertRoomFor(ctx, observer.workload.clients, practice);
  const fires = (text: string) => observer.tell({ kind: "alert", node: null, text, channel: null });
  const alert = await AlertWatch.on(ctx, practice.alert, fires, signal);
  await observer.start(alert === null ? [] : [alert]);
  try {
    const outcome = await new DrillTrial(ctx, practice, observer, faults, signal).run();
    const endedAt = ctx.clock.monotonic();
    await observer.end();
    const acknowledged = observer.workload.all().toSorted((a, b) => a.at - b.at);
    const gap = writeGap(acknowledged, master, outcome.faultAt);
    const marks = {
      ...sentinelMarks(observer.heard, master, outcome.faultAt),
      firstWriteMs: gap.firstAfterMs,
      ...outcome.marks,
    };
    return await judge({ ...outcome, practice, marks, gap, observer, alert, startedAt, begunAt, endedAt });
  } finally {
    await observer.end();
    await observer.workload.clean();
  }
}

/** On every node that answers, for any of them may be master next. */
async function assertRoomFor(ctx: Context, clients: number, { before, doing }: Practice): Promise<void> {
  const troubled = troubledNodes(before);
  const next = "raise maxmemory, or delete keys, first";
  for (const node of ctx.topology.redis.nodes.filter(({ id }) => !troubled.includes(id)))
    await withNode(ctx, node, (redis) => assertRoom(redis, clients * CLIENT_BYTES, doing, next));
}
