import { get } from "node:https";
import type { ConnectionOptions } from "node:tls";
import { until } from "../../clock.ts";
import type { CompanionSeen } from "../../cluster/snapshot.ts";
import { explain } from "../../errors.ts";
import type { CompanionHost } from "../../runtimes/companion-host.ts";
import type { NodeId } from "../../topology/model.ts";
import type { CompanionKind } from "../../topology/companions.ts";
import { PROXY } from "../../topology/proxy.ts";
import { tellHistory, type Context } from "../context.ts";
import { leadsToMaster } from "../inspect/proxied.ts";
import { whatCompanionCannotRead } from "../reasons.ts";

// Steps about what watches the cluster, or leads clients to it.

/** Tells a failure and goes on: a cluster that serves must not be held up by what stands beside it. It stays a finding. */
async function orTold(ctx: Context, doing: string, work: () => Promise<void>): Promise<void> {
  try {
    await work();
  } catch (error) {
    ctx.report(`${doing}: ${explain(error)}; the cluster itself is not affected`);
  }
}

export async function prepareCompanions(ctx: Context): Promise<void> {
  await orTold(ctx, "could not prepare monitoring, proxy or console", () => ctx.runtime.companions.prepare());
}

export async function startCompanion(ctx: Context, id: NodeId): Promise<void> {
  await orTold(ctx, `could not start ${id}`, async () => {
    const { pid, already } = await startMended(ctx, id);
    if (!already) ctx.report(`${id} started (pid ${pid})`);
  });
}

/**
 * Starts one. A part of its data on which it has ended would end it again, and nobody would be told of anything: that is set
 * aside before, where somebody can look into it, and told.
 */
async function startMended(ctx: Context, id: NodeId): Promise<{ pid: number; already: boolean }> {
  const { companions } = ctx.runtime;
  for (const part of await whatCompanionCannotRead(ctx.runtime, id)) {
    const place = await companions.setAside(id, part);
    if (place === null) continue;
    const cause = `could not read ${part} of its data, which is now in ${place}`;
    ctx.report(`${id} ${cause}`);
    await tellHistory(ctx, { kind: "config", node: id, cause, by: "vedette" });
  }
  return companions.start(id);
}

/** The companions for who brings back what has ended. */
export function mendedCompanions(ctx: Context): Pick<CompanionHost, "inspect" | "start"> {
  return { inspect: () => ctx.runtime.companions.inspect(), start: (id) => startMended(ctx, id) };
}

export async function reloadCompanion(ctx: Context, id: NodeId): Promise<void> {
  await orTold(ctx, `could not reload ${id}`, async () => {
    await ctx.runtime.companions.reload(id);
    ctx.report(`${id} reads its changed configuration`);
  });
}

/** It was held while no Sentinel ran. */
export async function releaseProxy(ctx: Context): Promise<void> {
  await prepareCompanions(ctx);
  await ((await proxyRuns(ctx)) ? reloadCompanion(ctx, PROXY) : startCompanion(ctx, PROXY));
}

export async function proxyRuns({ runtime }: Context): Promise<boolean> {
  return (await runtime.companions.inspect()).some(({ node, pid }) => node === PROXY && pid !== null);
}

/** Has a running proxy take what was noted since it read its configuration: runtimes/state/proxy-for-now.ts. */
export async function renewProxy(ctx: Context): Promise<void> {
  const { companions } = ctx.runtime;
  if (ctx.topology.proxy === null) return;
  if (!(await companions.pending()).some(({ id, blocked }) => id === PROXY && blocked === undefined)) return;
  await prepareCompanions(ctx); // first: the steward may start the next one
  await companions.retireProxy();
  await releaseProxy(ctx);
  await awaitCompanions(ctx, RENEWED_WITHIN_MS);
}

const RENEWED_WITHIN_MS = 10_000;

/** A page that each answers once it works. */
const READY_PATHS: Record<Exclude<CompanionKind, "proxy">, string> = {
  console: "/liveness",
  exporter: "/health",
  prometheus: "/-/ready",
  alertmanager: "/-/ready",
  grafana: "/api/health",
};

/** Waits until all that run answer, and tells of those that do not, or have ended. */
export async function awaitCompanions(ctx: Context, deadlineMs: number): Promise<void> {
  const { companions } = ctx.runtime;
  // A companion that goes on as it was is not where the topology has it.
  const held = (await companions.pending())
    .filter(({ blocked }) => blocked !== undefined)
    .map(({ id }) => id);
  const ready = new Set<NodeId>(held);
  let silent: CompanionSeen[] = [];
  const allAnswer = async () => {
    silent = (await companions.inspect()).filter(({ node }) => !ready.has(node));
    const running = silent.filter(({ pid }) => pid !== null);
    const asked = running.map(async (each) => {
      if (await isReady(ctx, each)) ready.add(each.node);
    });
    await Promise.all(asked);
    return running.every(({ node }) => ready.has(node));
  };
  await until(allAnswer, { deadlineMs, everyMs: 50, clock: ctx.clock });
  for (const each of silent.filter(({ node }) => !ready.has(node))) tellOf(ctx, each);
}

function tellOf(ctx: Context, { node, url, pid, wanted, missing, blocked }: CompanionSeen): void {
  if (pid !== null) ctx.report(`${node} does not answer at ${url} yet: vedette logs ${node}`);
  else if (wanted && missing === null && blocked === null)
    ctx.report(`${node} has ended: vedette logs ${node}`);
}

/** How long one page may take: ms. */
const ASK_MS = 2_000;

async function isReady(ctx: Context, { kind, url }: CompanionSeen): Promise<boolean> {
  if (kind === "proxy") return leadsToMaster(ctx);
  const page = `${url}${READY_PATHS[kind]}`;
  if (page.startsWith("https")) return answersOverTls(page, ctx.access.tls ?? {});
  try {
    return (await fetch(page, { signal: AbortSignal.timeout(ASK_MS) })).ok;
  } catch {
    return false;
  }
}

/** `fetch` cannot be told of the cluster's own authority. */
function answersOverTls(page: string, tls: ConnectionOptions): Promise<boolean> {
  return new Promise((resolve) => {
    get(page, { ...tls, signal: AbortSignal.timeout(ASK_MS) }, (answer) =>
      resolve(answer.resume().statusCode === 200),
    ).on("error", () => resolve(false));
  });
}
