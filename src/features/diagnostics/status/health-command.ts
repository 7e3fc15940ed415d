import { pollUntil } from "../../../base/clock.ts";
import { evaluateFindings } from "../../../cluster/evaluate-findings.ts";
import { withIdleTimeout, type Context } from "../../../engine/context.ts";
import { observeCluster } from "../../../engine/observe-cluster.ts";
import type { Colors } from "../../../terminal/colors.ts";
import type { Invocation } from "../../../terminal/command.ts";
import { printJson } from "../../../terminal/io.ts";
import { createContextReloader } from "../../../terminal/open-context.ts";
import { parseWaitOption } from "../../../terminal/options.ts";
import { buildHealthChecks, buildWritesCheck, type HealthCheck } from "./health-checks.ts";
import { probeAvailability, probeWriteAvailability } from "../../../engine/probe-availability.ts";

const POLL_INTERVAL_MS = 500;

/**
 * Implements `vedette health`: runs the health checks, optionally waiting for them to pass. Returns 0 if the
 * cluster is healthy, otherwise 1.
 */
export async function runHealthCommand({ io, options }: Invocation): Promise<number> {
  const waitMs = parseWaitOption(options) ?? 0;
  const reloadContext = createContextReloader(io, options);
  const check = async () => checkHealth(withIdleTimeout(await reloadContext()), options.serving === true);
  let health = await check();
  const hasBecomeHealthy = async () => health.healthy || (health = await check()).healthy;
  if (waitMs > 0) await pollUntil(hasBecomeHealthy, { timeoutMs: waitMs, intervalMs: POLL_INTERVAL_MS });
  if (options.json) printJson(io, { schema: 1, ...health });
  else io.out(renderHealthChecks(health.checks, io.colors));
  return health.healthy ? 0 : 1;
}

/**
 * Observes the cluster and runs the health checks.
 * @param servingOnly check only that the master accepts writes
 */
async function checkHealth(ctx: Context, servingOnly: boolean) {
  const { topology } = ctx;
  const snapshot = await observeCluster(ctx);
  const checks = servingOnly
    ? [buildWritesCheck(await probeWriteAvailability(ctx, snapshot))]
    : buildHealthChecks(
        topology,
        snapshot,
        evaluateFindings(topology, snapshot),
        await probeAvailability(ctx, snapshot),
      );
  return { cluster: topology.name, healthy: checks.every(({ ok }) => ok), checks };
}

/**
 * Renders `vedette health` with one line per check. Each line starts with `ok` or `FAIL` and is never
 * wrapped, so that scripts can parse it.
 */
export function renderHealthChecks(checks: readonly HealthCheck[], colors: Colors): string {
  const width = Math.max(0, ...checks.map(({ check }) => check.length));
  return checks
    .map(({ check, ok, detail }) => {
      const status = ok ? colors.green("ok  ") : colors.red("FAIL");
      return `${status}  ${check.padEnd(width)}  ${detail}\n`;
    })
    .join("");
}
