import { readUntil, until } from "../../clock.ts";
import { pauseSentence } from "../../cluster/pause.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import { explain, untouched } from "../../errors.ts";
import { assertCan, withoutOwnOperation, namedMaster } from "../preconditions.ts";
import { underLease, withNode, type Context } from "../context.ts";
import { look } from "../look.ts";
import { endPause } from "../actions/sentinel-timing/pause-timing.ts";
import { leadsToMaster } from "../inspect/proxied.ts";
import {
  timelineRecord,
  longestGap,
  lostThoughReplicated,
  promotions,
  secondMasterWrites,
  tally,
  throughput,
} from "./figures.ts";
import type { DrillEvent, DrillRun, NodeAudit, ReadFigures, Through, WriteFigures, Check } from "./record.ts";
import type { Scenario } from "./scenario.ts";
import type { DrillObserver } from "./observer.ts";
import { practise, type Practised } from "./practise.ts";
import { proveHealth } from "./trial.ts";
import { isOk, verdict } from "./verdict.ts";
import { diskDelayMs } from "./workload.ts";
import { lostAmount } from "../../cluster/judge/lost-writes.ts";
import { readLostWrites } from "../../runtimes/lost-writes.ts";
import { NO_DATA } from "../../runtimes/node-data.ts";
import type { NodeId } from "../../topology/model.ts";
import { collectLostWrites, hasHeldWrites } from "../lost-writes/collect.ts";

export interface RunRequest {
  scenario: Scenario;
  /** Counted from 0: another run takes other nodes in turn. */
  run: number;
  /** So many replicas must confirm a write before it counts as acknowledged; 0 for none. */
  confirmBy: number;
  /** Absent: sentinels. */
  through?: Through;
}

/** Beside two of the Sentinels' questions to their nodes: what they have not seen yet is no illness. ms. */
const HEALTH_DEADLINE_MS = 5_000;
/** It checks twice a second, and has a moment to see a cluster that has just become whole: ms. */
const PROXY_DEADLINE_MS = 10_000;
const BUCKET_MS = 100;
/** Replicas must have everything before they are compared with the master: ms. */
const CATCH_UP_MS = 10_000;

/**
 * Practises one failure: proves health, lets clients write and read, makes the fault, waits for the recovery, audits
 * every node, and gives a verdict. `onEvent` gets the timeline as it happens.
 *
 * Whatever happens, also when `signal` aborts, every fault is taken back before this returns or throws.
 *
 * @throws VedetteError when the cluster is not fit for it (nothing was touched then), or when it was cut short
 */
export async function drill(
  ctx: Context,
  { scenario, run, confirmBy, through = "sentinels" }: RunRequest,
  onEvent: (event: DrillEvent) => void,
  signal: AbortSignal,
): Promise<DrillRun> {
  const doing = `drill ${scenario.id} on ${ctx.topology.name}`;
  return underLease(
    ctx,
    `drill ${scenario.id}`,
    // The steward is to leave a switchover alone, as outside a drill.
    scenario.id === "switchover" ? "move-master" : "practise",
    async (lease) => {
      await endPause(ctx, `vedette drill ${scenario.id}`);
      const patienceMs = 2 * ctx.topology.sentinel.periods.info + HEALTH_DEADLINE_MS;
      const before = withoutOwnOperation(await proveHealth(ctx, doing, patienceMs));
      refusePaused(before, doing);
      if (through === "proxy") await proveProxy(ctx, doing);
      if (scenario.needs.includes("candidate")) assertCan(ctx, before, { operation: "testFailover" }, doing);
      const master = namedMaster(ctx, before, doing);
      const watch = { keys: "drill", closely: true, confirmBy, through };
      const { steps, alert } = scenario;
      const practice = { steps, alert, before, master, doing, run, lease, watch };
      return practise(ctx, practice, onEvent, signal, (practised) =>
        judged(ctx, scenario, practised, signal),
      );
    },
    signal,
  );
}

function refusePaused({ pause, observedAt }: Snapshot, doing: string): void {
  if (pause === null) return;
  throw untouched(`${doing}: ${pauseSentence(pause, observedAt)}`, "vedette resume");
}

async function proveProxy(ctx: Context, doing: string): Promise<void> {
  const leads = () => leadsToMaster(ctx);
  if (await until(leads, { deadlineMs: PROXY_DEADLINE_MS, everyMs: 100, clock: ctx.clock })) return;
  throw untouched(
    `${doing}: the proxy does not lead to the master`,
    "vedette ps, then vedette logs redis-proxy",
  );
}

/** The measurements, and the verdict. */
async function judged(
  ctx: Context,
  scenario: Scenario,
  practised: Practised,
  signal: AbortSignal,
): Promise<DrillRun> {
  const { practice, observer, startedAt, begunAt, endedAt, completed } = practised;
  const { before, master, doing } = practice;
  const { lostAt, ...audited } = await audit(ctx, practised);
  const seen = { ...audited, alert: (await practised.alert?.outcome(observer, signal)) ?? null };
  const checks = [
    ...verdict(scenario, ctx.topology.slo, { ...seen, completed }),
    ...(await droppedOfOthers(ctx, audited.promoted.length > 0 ? master.id : null, doing, startedAt)),
  ];
  return {
    scenario: scenario.id,
    ok: isOk(checks),
    startedAt,
    durationMs: Math.round(endedAt - begunAt),
    before: { master: master.id, epoch: before.epoch },
    ...seen,
    checks,
    caveat: [scenario.caveat, observer.workload.caveat].filter(Boolean).join(" ") || null,
    ...timeline(observer, begunAt, endedAt, lostAt),
  };
}

/** Compares every node with what was acknowledged, and works the figures out. */
async function audit(ctx: Context, { practice, observer, faultAt, backedUpAt, missing, marks }: Practised) {
  const { master: old } = practice;
  const { workload } = observer;
  const end = await caughtUp(ctx, workload.roleKey);
  const master = end.master?.node ?? null;
  const acknowledged = workload.all().map((each) => each.at);
  const onMaster = master === null ? null : await workload.countOn(master);
  const nodes = await Promise.all(
    end.nodes.map(async ({ node, role, link }): Promise<NodeAudit> => {
      const count = node === master ? onMaster : await workload.countOn(node);
      return { node, role, link, missing: count?.missing.length ?? null };
    }),
  );
  const safeAt = backedUpAt ?? observer.zeroAt - diskDelayMs(ctx.topology);
  const gap = longestGap(acknowledged, observer.zeroAt);
  const failed = workload.failed().filter((each) => each.at >= observer.zeroAt);
  const writes: WriteFigures = {
    writers: workload.clients,
    acknowledged: acknowledged.length,
    failed: tally(failed.map((each) => each.reason)),
    confirmedBy: workload.confirmBy,
    lost: onMaster?.missing.length ?? null,
    lostOnDisk: onMaster?.missing.filter((each) => each.at < safeAt).length ?? null,
    lostReplicated: onMaster && lostThoughReplicated(onMaster.missing, old, faultAt),
    duplicated: onMaster?.twice ?? null,
    gapMs: gap?.ms ?? null,
    gapFromMs: gap === null ? null : observer.ms(gap.from),
  };
  const gone = new Set(onMaster?.missing.map((each) => `${each.key} ${each.number}`));
  return {
    lostAt: onMaster?.missing.map((each) => each.at) ?? [],
    after: { master, epoch: end.epoch },
    promoted: promotions(observer.switches, old.id, master),
    promotedUnhealed: promotions(
      observer.switches.filter(({ at }) => at < observer.healedAt),
      old.id,
      null,
    ),
    marks,
    writes,
    reads: readFigures(observer, gone),
    secondMaster: secondMasterWrites(observer.accepted, observer.switches),
    nodes,
    missing,
  };
}

/** A lost write is never to be read: it says nothing of how stale a replica is. */
function readFigures({ workload }: DrillObserver, lost: ReadonlySet<string>): ReadFigures {
  const { reads, unanswered } = workload.reads();
  const kept = reads.filter(({ key, number }) => !lost.has(`${key} ${number}`));
  return {
    reads: kept.length,
    stale: kept.filter((each) => each.staleMs > 0).length,
    maxStaleMs: kept.reduce((most, each) => Math.max(most, each.staleMs), 0),
    unanswered,
  };
}

function timeline(
  observer: DrillObserver,
  from: number,
  to: number,
  lost: readonly number[],
): Pick<DrillRun, "events" | "throughput" | "lanes"> {
  const { zeroAt, workload, timelines: lanes } = observer;
  const acknowledged = workload.all().map((each) => each.at);
  const failed = workload.failed().map((each) => each.at);
  return {
    events: observer.events
      .filter(({ at }) => at >= zeroAt)
      .toSorted((a, b) => a.at - b.at)
      .map(({ at, event }) => ({ ms: observer.ms(at), ...event })),
    throughput: throughput(
      { acknowledged, lost, failed: failed.filter((at) => at >= zeroAt) },
      // A bucket begins with the fault: what was before it and what came after are not mixed.
      { from: zeroAt - BUCKET_MS * Math.floor((zeroAt - from) / BUCKET_MS), to, zeroAt },
      BUCKET_MS,
    ),
    lanes: lanes.map((each) => timelineRecord(each.node, each.stretches, { to, zeroAt })),
  };
}

/** A look at the cluster once every replica has what the master has. */
async function caughtUp(ctx: Context, key: string): Promise<Snapshot> {
  const snapshot = await look(ctx);
  const id = snapshot.master?.node ?? null;
  if (id === null) return snapshot;
  const replicas = snapshot.nodes.filter((each) => each.role === "replica" && each.state === "up").length;
  try {
    await withNode(ctx, id, async (redis) => {
      await redis.call("SET", key, "audit", "EX", 60);
      await redis.callWithin(2 * CATCH_UP_MS, "WAIT", replicas, CATCH_UP_MS);
    });
  } catch {
    // Then the audit itself tells what is missing where.
  }
  return look(ctx);
}

/** Longer than the steward seeks where they begin (`isSought`). It may be collecting, too, and one has to wait for the other: ms. */
const COLLECTED_WITHIN_MS = 20_000;

/**
 * The cost of a drill to others: writes of theirs that its failover dropped, and that are kept. None is told when there are none.
 *
 * @param old the master that was replaced; null when none was
 */
export async function droppedOfOthers(
  ctx: Context,
  old: NodeId | null,
  doing: string,
  since: number,
): Promise<Check[]> {
  if (ctx.runtime.data === NO_DATA) return [];
  const collect = async () => {
    await collectLostWrites(ctx, doing);
    // It passes over a node that its look has missed, and one of which it is not known yet where its successor left it.
    return old !== null && (await hasHeldWrites(ctx, old)) ? `the files of ${old} are not read yet` : null;
  };
  const obstacle = await readUntil(
    () => collect().catch(explain),
    (last) => last === null,
    { deadlineMs: COLLECTED_WITHIN_MS, everyMs: 200, clock: ctx.clock },
  );
  const kept = (await readLostWrites(ctx.runtime.store))
    .filter(({ at }) => at >= since)
    .map(({ id, node, ...lost }) =>
      dropped(
        `${lostAmount(lost)} of ${node}`,
        `vedette lost-writes ${id} shows them, and --apply puts them back`,
      ),
    );
  if (obstacle === null || old === null) return kept;
  return [...kept, dropped(`not known: ${obstacle}`, "vedette lost-writes tells once they are read")];
}

function dropped(measured: string, expected: string): Check {
  return { id: "dropped", what: "writes of others that the failover dropped", expected, measured, ok: null };
}
