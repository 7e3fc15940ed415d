import { get } from "node:https";
import type { ConnectionOptions } from "node:tls";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import { pollUntil } from "../../base/clock.ts";
import { isVirtualIpUnassigned } from "../../cluster/checks/aux-service-checks.ts";
import type { AuxServiceStatus } from "../../cluster/snapshot.ts";
import { describeError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import { formatDuration } from "../../base/units.ts";
import { inspectAuxServices, type AuxServiceHost } from "../../runtimes/interface/aux-service-host.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import type { NodeId } from "../../config/topology.ts";
import { listProxyServices, READY_PATHS } from "../../config/aux-services.ts";
import { isProxyServiceId, PROXY_ID } from "../../config/settings/proxy-settings.ts";
import { NODE_STOP_TIMEOUT_MS } from "../common-steps.ts";
import { appendHistory, withLease, type Context } from "../context.ts";
import { isProxyRoutingToMaster } from "../proxy-probe.ts";
import { findCorruptAuxServiceFiles } from "../log-reasons.ts";

// Steps for the auxiliary services: monitoring, the console and the proxy.

/**
 * Runs `work` and reports a failure instead of throwing, because an auxiliary service must not block a
 * working cluster. The problem remains visible as a finding.
 */
async function runOrReport(ctx: Context, failureMessage: string, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    ctx.report(`${failureMessage}: ${describeError(error)}; the cluster itself is not affected`, {
      level: "warn",
      err: error,
    });
  }
}

/** Updates the configuration of all enabled auxiliary services. A failure is reported, not thrown. */
export async function prepareAuxServices(ctx: Context): Promise<void> {
  const { auxServices } = ctx.runtime;
  if (auxServices === null) return;
  await runOrReport(ctx, "could not prepare monitoring, proxy or console", () => auxServices.prepare());
}

/** Starts an auxiliary service unless it is already running. A failure is reported, not thrown. */
export async function startAuxService(ctx: Context, id: NodeId): Promise<void> {
  await runOrReport(ctx, `could not start ${id}`, async () => {
    const { pid, alreadyRunning } = await repairAndStart(ctx, id);
    if (!alreadyRunning) ctx.report(`${id} started (pid ${pid})`);
  });
}

/**
 * Starts an auxiliary service after moving aside any corrupted data that made it exit. Otherwise it would
 * exit again, and no alerts would be sent. The data is kept for inspection, and the move is reported.
 */
async function repairAndStart(ctx: Context, id: NodeId): Promise<{ pid: number; alreadyRunning: boolean }> {
  const { auxServices } = ctx.runtime;
  if (auxServices === null) throw new Error(`starting ${id}: this runtime does not run auxiliary services`);
  for (const part of await findCorruptAuxServiceFiles(ctx.runtime, id)) {
    const movedTo = await auxServices.setAside(id, part);
    if (movedTo === null) continue;
    const cause = `could not read ${part} in its data directory; the data was moved to ${movedTo}`;
    ctx.report(`${id} ${cause}`, { level: "warn", node: id });
    await appendHistory(ctx, { kind: "config", node: id, cause, by: "vedette" });
  }
  return auxServices.start(id);
}

/**
 * Returns the auxiliary service host for the process restarter. Its `start` first moves corrupted data aside.
 */
export function createSelfRepairingAuxLauncher(ctx: Context): Pick<AuxServiceHost, "inspect" | "start"> {
  return {
    inspect: () => inspectAuxServices(ctx.runtime.auxServices),
    start: (id) => repairAndStart(ctx, id),
  };
}

/** Reloads an auxiliary service's configuration. A failure is reported, not thrown. */
export async function reloadAuxService(ctx: Context, id: NodeId): Promise<void> {
  const { auxServices } = ctx.runtime;
  if (auxServices === null) return;
  await runOrReport(ctx, `could not reload ${id}`, async () => {
    await auxServices.reload(id);
    ctx.report(`${id} reloaded its configuration`);
  });
}

/** Returns true if the proxy process is running. */
async function isProxyRunning({ runtime }: Context): Promise<boolean> {
  return (await inspectAuxServices(runtime.auxServices)).some(
    ({ node, pid }) => node === PROXY_ID && pid !== null,
  );
}

/**
 * Applies the temporary overrides that were recorded since the running proxy read its configuration; see
 * `runtimes/control-plane/aux-services/proxy-overrides.ts`. Call it without holding the lease.
 */
export async function applyProxyOverrides(ctx: Context): Promise<void> {
  const { auxServices } = ctx.runtime;
  if (ctx.topology.proxy === null || auxServices === null) return;
  const outdated = (await auxServices.getPendingChanges()).filter(
    ({ id, blockedReason }) => isProxyServiceId(id) && blockedReason === undefined,
  );
  if (outdated.length === 0) return;
  const update = () => updateProxies(ctx, outdated);
  // An agent controls its host's proxy only for the holder of the lease.
  const { hasHostAgents } = RUNTIME_TRAITS[ctx.topology.runtime];
  await (hasHostAgents ? withLease(ctx, "the update of the proxies", "change", update) : update());
}

async function updateProxies(ctx: Context, outdated: readonly { id: NodeId }[]): Promise<void> {
  await prepareAuxServices(ctx); // first, because the supervisor may start the next proxy process
  // Several proxies restart in turn, while the others serve the clients. A single one must be drained.
  if (listProxyServices(ctx.topology).length > 1) {
    for (const { id } of outdated) await restartHostProxy(ctx, id);
    return;
  }
  await ctx.runtime.auxServices?.drainProxy();
  await ((await isProxyRunning(ctx)) ? reloadAuxService(ctx, PROXY_ID) : startAuxService(ctx, PROXY_ID));
  await awaitAuxServices(ctx, PROXY_READY_TIMEOUT_MS);
}

async function restartHostProxy(ctx: Context, id: NodeId): Promise<void> {
  await ctx.runtime.control.stop(id, "graceful", NODE_STOP_TIMEOUT_MS);
  await startAuxService(ctx, id);
  await awaitProxy(ctx, id);
}

const PROXY_READY_TIMEOUT_MS = 10_000;

/**
 * Waits until a restarted proxy on a plain host routes to the master.
 * @throws {VedetteError} if it does not, so that the operation leaves the other hosts' proxies running
 */
export async function awaitProxy({ runtime, clock }: Context, id: NodeId): Promise<void> {
  const isRouting = async () => runtime.auxServices?.isReady?.(id) ?? true;
  if (
    await pollUntil(isRouting, { timeoutMs: PROXY_READY_TIMEOUT_MS, stretches: true, intervalMs: 50, clock })
  )
    return;
  throw new VedetteError(
    `restarting ${id}: it does not route to the master after ${formatDuration(PROXY_READY_TIMEOUT_MS)}, so no further proxy was restarted`,
    {
      next: advise`run ${vedette`logs ${id}`} and ${vedette`status`} to find the cause, then run the command again`,
    },
  );
}

/**
 * Waits until all running auxiliary services are ready, and reports those that do not respond or have exited.
 */
export async function awaitAuxServices(ctx: Context, timeoutMs: number): Promise<void> {
  const { auxServices } = ctx.runtime;
  if (auxServices === null) return;
  // Skip services whose configuration change is blocked, because they do not listen on the configured
  // address.
  const blockedIds = (await auxServices.getPendingChanges())
    .filter(({ blockedReason }) => blockedReason !== undefined)
    .map(({ id }) => id);
  const ready = new Set<NodeId>(blockedIds);
  let notReady: AuxServiceStatus[] = [];
  const areAllReady = async () => {
    const services = await auxServices.inspect();
    notReady = services.filter(({ node, state }) => !ready.has(node) && state !== "unknown");
    const running = notReady.filter(({ pid }) => pid !== null);
    const probes = running.map(async (service) => {
      if (await isReady(ctx, service)) ready.add(service.node);
    });
    await Promise.all(probes);
    return running.every(({ node }) => ready.has(node)) && !isVirtualIpUnassigned(services);
  };
  await pollUntil(areAllReady, { timeoutMs, stretches: true, intervalMs: 50, clock: ctx.clock });
  for (const service of notReady.filter(({ node }) => !ready.has(node))) reportNotReady(ctx, service);
}

function reportNotReady(
  ctx: Context,
  { node, url, pid, shouldRun, unavailableReason, portConflict }: AuxServiceStatus,
): void {
  if (pid !== null)
    ctx.report(`${node} is not responding at ${url} yet; run ${formatAdvice(vedette`logs ${node}`)}`);
  else if (shouldRun && unavailableReason === null && portConflict === null)
    ctx.report(`${node} exited; run ${formatAdvice(vedette`logs ${node}`)}`);
}

/** The timeout of one readiness request. */
const PROBE_TIMEOUT_MS = 2_000;

async function isReady(ctx: Context, { node, kind, url }: AuxServiceStatus): Promise<boolean> {
  const { auxServices } = ctx.runtime;
  if (auxServices?.isReady !== undefined) return auxServices.isReady(node);
  if (kind === "proxy") return isProxyRoutingToMaster(ctx);
  const probeUrl = `${url}${READY_PATHS[kind]}`;
  if (probeUrl.startsWith("https")) return isReadyOverTls(probeUrl, ctx.access.tls ?? {});
  try {
    const { ok, status } = await fetch(probeUrl, {
      signal: AbortSignal.timeout(stretchTimeout(PROBE_TIMEOUT_MS)),
    });
    // Alertmanager requires its password on every path, and is ready as soon as it listens.
    return ok || (kind === "alertmanager" && status === 401);
  } catch {
    return false;
  }
}

/** Sends a readiness request with `https.get`, because `fetch` cannot be given the cluster's own CA. */
function isReadyOverTls(probeUrl: string, tls: ConnectionOptions): Promise<boolean> {
  return new Promise((resolve) => {
    get(probeUrl, { ...tls, signal: AbortSignal.timeout(stretchTimeout(PROBE_TIMEOUT_MS)) }, (response) =>
      resolve(response.resume().statusCode === 200),
    ).on("error", () => resolve(false));
  });
}
