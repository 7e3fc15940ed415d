import { areWritesAsExpected } from "../../../cluster/availability/availability.ts";
import { isHealthy } from "../../../cluster/finding.ts";
import { evaluateFindings } from "../../../cluster/evaluate-findings.ts";
import { toSentinelStatusJson, toStatusJson } from "../../../cluster/status/status-json.ts";
import { UsageError } from "../../../base/errors.ts";
import { parseDuration } from "../../../base/units.ts";
import { withIdleTimeout, type Context } from "../../../engine/context.ts";
import { probeAvailability } from "../../../engine/probe-availability.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { printJson, createStopAbortSignal, type Io } from "../../../terminal/io.ts";
import { createContextReloader, openReadOnlyContext } from "../../../terminal/open-context.ts";
import { createClearScreenSequence } from "../../../terminal/colors.ts";
import { renderSentinelStatus, renderClusterStatus } from "./render-status.ts";

/**
 * Implements `vedette status`: prints the cluster's state and findings, repeatedly with `--watch`. Returns 1
 * if the cluster is unhealthy or, unless it is a standby, is not known to accept writes.
 */
export async function runStatusCommand({ io, options }: Invocation): Promise<number> {
  const reloadContext = createContextReloader(io, options);
  if (options.watch === undefined || options.watch === false)
    return printStatusOnce(withIdleTimeout(await reloadContext()), io, options.json === true, "");
  const intervalMs = parseWatchInterval(options.watch);
  const signal = createStopAbortSignal();
  let code = 0;
  while (!signal.aborted) {
    const ctx = withIdleTimeout(await reloadContext());
    code = await printStatusOnce(
      ctx,
      io,
      options.json === true,
      io.terminal ? createClearScreenSequence() : "",
    );
    await ctx.clock.sleep(intervalMs, signal);
  }
  return code;
}

/**
 * Implements `vedette sentinel-status`: prints each Sentinel's view of the cluster. Returns 1 if there is no
 * quorum or no master.
 */
export async function runSentinelStatusCommand({ io, options }: Invocation): Promise<number> {
  const ctx = await openReadOnlyContext(io, options);
  const snapshot = await observeCluster(withIdleTimeout(ctx));
  const { master, quorum } = snapshot;
  if (options.json) printJson(io, toSentinelStatusJson(ctx.topology, snapshot));
  else
    io.out(renderSentinelStatus(ctx.topology, snapshot, evaluateFindings(ctx.topology, snapshot), io.colors));
  return quorum.ok && master !== null ? 0 : 1;
}

async function printStatusOnce(ctx: Context, io: Io, asJson: boolean, prefix: string): Promise<number> {
  const snapshot = await observeCluster(ctx);
  const findings = evaluateFindings(ctx.topology, snapshot);
  const availability = await probeAvailability(ctx, snapshot);
  if (asJson) printJson(io, toStatusJson(ctx.topology, snapshot, findings, availability));
  else io.out(prefix + renderClusterStatus(ctx.topology, snapshot, findings, availability, io.colors));
  return isHealthy(findings) && areWritesAsExpected(snapshot, availability.writes) ? 0 : 1;
}

function parseWatchInterval(watch: string | true): number {
  const seconds = watch === true ? 1 : (parseDuration(watch) ?? Number(watch) * 1000) / 1000;
  if (seconds >= 0.1 && seconds <= 86_400) return seconds * 1000;
  throw new UsageError(
    `reading --watch ${watch}: the interval must be a number of seconds from 0.1 to 86400, or a duration such as 5s`,
  );
}
