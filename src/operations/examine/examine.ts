import { realpath } from "node:fs/promises";
import { createConnection } from "node:net";
import { pollUntil } from "../../clock.ts";
import type { ClusterDiagnostics, SentinelDiagnostics } from "../../cluster/doctor/examination.ts";
import type { Snapshot, Address } from "../../cluster/snapshot.ts";
import { findNodeByAddress, type NodeId, type SentinelNode } from "../../topology/model.ts";
import { QUERY_TIMEOUT_MS, withNode, type Context } from "../context.ts";
import { observeCluster } from "../look.ts";
import { detectInstalledServer } from "../inspect/installed.ts";
import { isProxyRoutingToMaster } from "../inspect/proxied.ts";
import { collectAccessDiagnostics } from "./access.ts";
import { collectBackupDiagnostics } from "./backups.ts";
import { collectHostDiagnostics } from "./host.ts";
import { startNodeDiagnostics, readNodeLogTail, type NodeDiagnosticsCollector } from "./node.ts";
import { collectServiceDiagnostics } from "./service.ts";
import { parseSentinelMaster } from "../../redis/sentinel-replies.ts";
import { parseKeyValueReply } from "./replies.ts";
import { describeError } from "../../errors.ts";
import { isSameAddress } from "../../topology/names.ts";

export interface DiagnosticsOptions {
  /** Between the two looks from which rates are made: ms. */
  sampleIntervalMs: number;
  /** Where the host's /proc and /sys are found. */
  root: string;
}

/** How long a proxy may lead nowhere: ms. */
const PROXY_CHECK_TIMEOUT_MS = 2_000;

/**
 * Looks closely: settings, logs, load, the host, backups. It takes a little more than a second, for rates, and changes
 * nothing. What is dead or refuses is left out; the snapshot says so.
 */
export async function collectDiagnostics(
  ctx: Context,
  { sampleIntervalMs = 1_000, root = "/" }: Partial<DiagnosticsOptions> = {},
): Promise<{ snapshot: Snapshot; examination: ClusterDiagnostics }> {
  const started = await Promise.all(ctx.topology.redis.nodes.map((node) => startNodeDiagnostics(ctx, node)));
  const collectors = started.filter((each) => each !== null);
  try {
    const startedAt = ctx.clock.monotonic();
    const [backups, installed, sentinels] = await Promise.all([
      collectBackupDiagnostics(ctx),
      detectInstalledServer(ctx).catch(() => null),
      Promise.all(ctx.topology.sentinel.nodes.map((node) => collectSentinelDiagnostics(ctx, node))),
    ]);
    await ctx.clock.sleep(sampleIntervalMs - (ctx.clock.monotonic() - startedAt)); // allow-sleep: the second is what is measured over
    const snapshot = await observeCluster(ctx);
    const healthChecks = await ctx.runtime.getHealthCheckCommands();
    const hasDataByNode = await checkDataFiles(ctx);
    const finish = (collector: NodeDiagnosticsCollector) => {
      const status = snapshot.nodes.find(({ node }) => node === collector.id);
      return collector.finish({
        pid: status?.pid ?? null,
        masterHost: status?.follows?.host ?? null,
        shouldSampleKeys: selectNodeToSample(snapshot) === collector.id,
        healthCheck: healthChecks.get(collector.id) ?? null,
        files: hasDataByNode.get(collector.id) ?? null,
        root,
      });
    };
    const nodes = await Promise.all(collectors.filter(({ id }) => isManagedAndUp(snapshot, id)).map(finish));
    const diagnostics: ClusterDiagnostics = {
      examinedAt: ctx.clock.now(),
      host: collectHostDiagnostics(root),
      nodes: nodes.filter((each) => each !== null),
      sentinels: sentinels
        .filter((each) => each !== null)
        .filter(({ node }) => isManagedAndUp(snapshot, node)),
      access: await collectAccessDiagnostics(ctx, snapshot),
      deadAddresses: await findUnreachableAddresses(ctx, snapshot),
      proxyLeads: await checkProxyReachesMaster(ctx, snapshot),
      backups,
      installed,
      service: collectServiceDiagnostics(ctx.topology, snapshot, root),
      serverPath: await findServerPath(ctx),
    };
    return { snapshot, examination: diagnostics };
  } finally {
    for (const collector of collectors) collector.close();
  }
}

async function findServerPath({ runtime }: Context): Promise<string | null> {
  if (!runtime.runsHere) return null;
  try {
    return await realpath((await runtime.resolveBinary("redis-server")).path);
  } catch {
    return null;
  }
}

/** It is asked again for a while: it may have just been started, or have a new master to find. */
async function checkProxyReachesMaster(ctx: Context, { companions }: Snapshot): Promise<boolean | null> {
  const isRunning = companions.some(({ kind, state }) => kind === "proxy" && state === "running");
  if (!isRunning) return null;
  const pollOptions = { timeoutMs: PROXY_CHECK_TIMEOUT_MS, intervalMs: 200, clock: ctx.clock };
  return (await pollUntil(() => isProxyRoutingToMaster(ctx), pollOptions)) === true;
}

/** Somebody else may answer at its address. */
function isManagedAndUp(snapshot: Snapshot, id: NodeId): boolean {
  return isNodeUp(snapshot, id) || snapshot.sentinels.some(({ node, up }) => node === id && up);
}

/** Volumes are read at the start of a container alone. */
async function checkDataFiles({ runtime }: Context): Promise<ReadonlyMap<NodeId, boolean>> {
  if (!runtime.runsHere) return new Map();
  const { redis } = await runtime.readRecords();
  return new Map(redis.map(({ node, hasData }) => [node, hasData]));
}

/** Keys are looked at on one replica, so that the master's clients do not wait for it. */
function selectNodeToSample({ nodes, master }: Snapshot): string | null {
  const replica = nodes.find(
    ({ role, link, state }) => state === "up" && role === "replica" && link === "up",
  );
  return replica?.node ?? master?.node ?? null;
}

/** A closer look at a Sentinel; null when it does not answer. */
async function collectSentinelDiagnostics(
  ctx: Context,
  node: SentinelNode,
): Promise<SentinelDiagnostics | null> {
  try {
    const [reply, settings] = await withNode(ctx, node, (redis) =>
      redis.callPipelined([
        ["SENTINEL", "MASTER", ctx.topology.name],
        ["SENTINEL", "CONFIG", "GET", "announce-*"],
      ]),
    );
    const master = parseSentinelMaster(reply);
    return {
      node: node.id,
      quorum: master?.quorum ?? null,
      failoverTimeoutMs: master?.failoverTimeoutMs ?? null,
      parallelSyncs: master?.parallelSyncs ?? null,
      announced: parseAnnouncedAddress(parseKeyValueReply(settings)),
      log: await readNodeLogTail(ctx, node.id),
    };
  } catch {
    return null; // the snapshot says why
  }
}

function parseAnnouncedAddress(settings: ReadonlyMap<string, string>): SentinelDiagnostics["announced"] {
  const host = settings.get("announce-ip");
  return host === undefined ? null : { host, port: Number(settings.get("announce-port") ?? 0) };
}

/**
 * The addresses that Sentinels tell of nodes that answer us, but not there: a client that asks the Sentinels cannot connect.
 * Where a node is reached at the address that is told, its answers have shown that it can be.
 */
async function findUnreachableAddresses(
  ctx: Context,
  snapshot: Snapshot,
): Promise<ClusterDiagnostics["deadAddresses"]> {
  const advertised = snapshot.sentinels.flatMap(({ master, replicas }) => [
    ...(master === null ? [] : [master]),
    ...replicas,
  ]);
  const byKey = new Map(advertised.map(({ host, port }) => [`${host} ${port}`, { host, port }]));
  const probes = [...byKey.values()].map(async (address) => {
    const node = findNodeByAddress(ctx.topology, address.host, address.port);
    if (node === null || !isNodeUp(snapshot, node.id) || isSameAddress(node.reach, address)) return null;
    const reason = await probeTcpAddress(address);
    return reason === null ? null : { ...address, node: node.id, reason };
  });
  return (await Promise.all(probes)).filter((each) => each !== null);
}

function isNodeUp({ nodes }: Snapshot, id: NodeId): boolean {
  return nodes.some(({ node, state }) => node === id && state === "up");
}

/** Null when somebody accepts a connection there. */
function probeTcpAddress({ host, port }: Address): Promise<string | null> {
  return new Promise((resolve) => {
    const socket = createConnection({ host, port, timeout: QUERY_TIMEOUT_MS });
    const finish = (reason: string | null) => {
      socket.destroy();
      resolve(reason);
    };
    socket.once("connect", () => finish(null));
    socket.once("timeout", () => finish("no answer"));
    socket.once("error", (error) => finish(describeError(error)));
  });
}
