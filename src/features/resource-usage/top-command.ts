import { UsageError, VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatCount } from "../../cluster/resources/memory-culprits.ts";
import { forecastMsUntilFull, getMasterMemory, getNodeMemory } from "../../cluster/resources/memory-usage.ts";
import type { NodeId } from "../../config/topology.ts";
import { requireNode, withIdleTimeout, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import { createClearScreenSequence } from "../../terminal/colors.ts";
import type { Invocation } from "../../terminal/command.ts";
import { createStopAbortSignal, printJson, type Io } from "../../terminal/io.ts";
import { openReadOnlyContext } from "../../terminal/open-context.ts";
import { ProgressBar } from "../../terminal/progress-bar.ts";
import { listenForQuitKey } from "../../terminal/quit-key.ts";
import { ActivitySampler } from "./activity/sample-activity.ts";
import { selectCensusReplica } from "./memory/census-policy.ts";
import { takeCensus } from "./memory/take-census.ts";
import { renderTop } from "./render-top.ts";
import { collectTopReport, toTopJson } from "./top-report.ts";

const REFRESH_INTERVAL_MS = 2_000;

/**
 * Implements `vedette top`: shows what uses the memory, the main thread and the connections. It refreshes on a terminal,
 * and otherwise prints once. Returns 1 if the node cannot be measured.
 */
export async function runTopCommand({ io, args, options }: Invocation): Promise<number> {
  const ctx = await openReadOnlyContext(io, options);
  const node = args[0] === undefined ? null : requireDataNode(ctx, args[0]);
  const isLive = io.terminal && options.json !== true;
  using quitKey = listenForQuitKey(isLive && io.interactive);
  const signal = AbortSignal.any([createStopAbortSignal(), quitKey.signal]);
  if (options.census) await takeCensusNow(ctx, io, node, signal);
  const sampler = new ActivitySampler(ctx);
  for (;;) {
    const snapshot = await observeCluster(withIdleTimeout(ctx));
    const report = await collectTopReport(ctx, snapshot, sampler, node ?? undefined);
    if (options.json) printJson(io, toTopJson(snapshot.cluster, report));
    else if (!isLive) io.out(renderTop(report, ctx.clock.now(), io.colors));
    else
      io.out(
        createClearScreenSequence() +
          renderTop(report, ctx.clock.now(), io.colors, {
            rows: process.stdout.rows,
            columns: process.stdout.columns,
          }),
      );
    if (isLive) await ctx.clock.sleep(REFRESH_INTERVAL_MS, signal);
    if (!isLive || signal.aborted) return report.activity === null ? 1 : 0;
  }
}

function requireDataNode({ topology }: Context, name: string): NodeId {
  const { id, kind } = requireNode(topology, name);
  if (kind === "redis") return id;
  throw new UsageError(`measuring ${id}: it is a Sentinel`, {
    next: `use one of these nodes: ${topology.redis.nodes.map((each) => each.id).join(", ")}`,
  });
}

/**
 * Takes a key census at full speed.
 * @param requested the node that the user named. Only then can it be the master.
 * @throws {VedetteError} if no node is suitable, or the census stops early
 */
async function takeCensusNow(ctx: Context, io: Io, requested: NodeId | null, signal: AbortSignal) {
  const snapshot = await observeCluster(ctx);
  const node = requested ?? selectCensusReplica(snapshot);
  const status = snapshot.nodes.find((each) => each.node === node);
  // A master at maxclients does not reply, and its replica has the same data.
  const memory = getMasterMemory(snapshot) ?? (status === undefined ? null : getNodeMemory(status));
  const master = getMasterMemory(snapshot)?.node;
  if (node === null && master !== undefined)
    throw new VedetteError("taking a key census: no replica is in sync", {
      next: advise`to count the keys on the master, which slows its clients, run ${vedette`top ${master} --census`}`,
    });
  if (node === null || memory === null)
    throw new VedetteError(
      `taking a key census: ${node === null ? "neither the master nor a replica in sync replies" : `${node} does not reply`}`,
      { next: advise`run ${vedette`status`} for details` },
    );
  const isGrowing = forecastMsUntilFull(snapshot) !== null;
  const bar = new ProgressBar(io);
  const { keys, stopReason } = await takeCensus(
    ctx,
    node,
    { memory, isGrowing },
    {
      mayRunOnMaster: requested !== null && status?.role === "master",
      onStep: async ({ keys: done, totalKeys: total }) => {
        bar.show({ phase: `counting the keys of ${node}`, done, total, unit: "keys" });
        return signal.aborted ? "it was interrupted" : null;
      },
    },
  ).finally(() => bar.clear());
  if (stopReason !== null)
    throw new VedetteError(
      `taking a key census on ${node}: it stopped after ${formatCount(keys)} keys: ${stopReason}`,
      {
        next: advise`check ${node} with ${vedette`status`}, and run the command again`,
      },
    );
}
