import type { JsonHeader } from "../../../base/json-header.ts";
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
import { UsageError } from "../../../base/errors.ts";
import { listStopBlockers, mapStopTargets } from "../../../cluster/preconditions/stop-blockers.ts";
import { vedette } from "../../../base/remedy.ts";
import { RUNTIME_TRAITS } from "../../../config/runtime-traits.ts";
import { formatAdvice } from "../../../base/program-name.ts";

const POLL_INTERVAL_MS = 500;

/** The output of `vedette health --json`. */
export interface HealthJson extends JsonHeader {
  /** All checks passed. */
  healthy: boolean;
  checks: readonly HealthCheck[];
}

/**
 * Implements `vedette health`: runs the health checks, optionally waiting for them to pass. Returns 0 if the
 * cluster is healthy, otherwise 1.
 */
export async function runHealthCommand({ io, options }: Invocation): Promise<number> {
  const waitMs = parseWaitOption(options) ?? 0;
  const reloadContext = createContextReloader(io, options);
  const { serving, mayStop } = options;
  if (serving === true && mayStop !== undefined)
    throw new UsageError("--serving and --may-stop cannot be combined", { next: "use one of them" });
  const check = async (): Promise<Omit<HealthJson, "schema">> => {
    const ctx = withIdleTimeout(await reloadContext());
    const checks = await (mayStop === undefined
      ? checkHealth(ctx, serving === true)
      : checkStop(ctx, mayStop));
    return { cluster: ctx.topology.name, healthy: checks.every(({ ok }) => ok), checks };
  };
  let health = await check();
  const hasBecomeHealthy = async () => health.healthy || (health = await check()).healthy;
  if (waitMs > 0) await pollUntil(hasBecomeHealthy, { timeoutMs: waitMs, intervalMs: POLL_INTERVAL_MS });
  if (options.json) printJson(io, { schema: 1, ...health } satisfies HealthJson);
  else io.out(renderHealthChecks(health.checks, io.colors));
  return health.healthy ? 0 : 1;
}

/**
 * Observes the cluster and runs the health checks.
 * @param servingOnly check only that the master accepts writes
 */
async function checkHealth(ctx: Context, servingOnly: boolean): Promise<HealthCheck[]> {
  const { topology } = ctx;
  const snapshot = await observeCluster(ctx);
  return servingOnly
    ? [buildWritesCheck(await probeWriteAvailability(ctx, snapshot))]
    : buildHealthChecks(
        topology,
        snapshot,
        evaluateFindings(topology, snapshot),
        await probeAvailability(ctx, snapshot),
      );
}

/**
 * Checks whether a host or node may go down now.
 * @throws {UsageError} if the cluster has no host or node with that name
 */
async function checkStop(ctx: Context, name: string): Promise<HealthCheck[]> {
  const snapshot = await observeCluster(ctx);
  const targets = mapStopTargets(ctx.topology, snapshot);
  const ids = targets.get(name);
  const outage = RUNTIME_TRAITS[ctx.topology.runtime].spansHosts
    ? ""
    : "; all nodes share this host, so its reboot is an outage";
  if (ids === undefined)
    throw new UsageError(
      `checking whether ${name} may stop: the cluster has no host or node with that name`,
      {
        next: `use one of these names: ${[...targets.keys()].join(", ")}${outage}`,
      },
    );
  const blockers = listStopBlockers(ctx.topology, snapshot, ids);
  const master = snapshot.master?.node ?? "";
  const handover = RUNTIME_TRAITS[ctx.topology.runtime].switchesOverAtShutdown
    ? "it switches over when its host or pod shuts down"
    : `run ${formatAdvice(vedette`switchover`)} first, or writes stop until the failover`;
  const effect = ids.includes(master)
    ? `a replica can replace the master ${master}; ${handover}`
    : "the other nodes are in sync";
  return blockers.length === 0
    ? [{ check: "may-stop", ok: true, detail: `${name} may go down now: ${effect}` }]
    : blockers.map((detail) => ({ check: "may-stop", ok: false, detail }));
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
