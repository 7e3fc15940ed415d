import { existsSync } from "node:fs";
import { realpath } from "node:fs/promises";
import { join } from "node:path";
import { pollUntil } from "../../../../base/clock.ts";
import { probeConnect } from "../../../../redis/connect-probe.ts";
import { describeError } from "../../../../base/errors.ts";
import { tryReadText } from "../../../../base/file-reads.ts";
import type {
  ClusterDiagnostics,
  SentinelDiagnostics,
  AccessDiagnostics,
  InspectedHost,
  NodeAuthExposure,
} from "../../../../cluster/status/diagnostic-data.ts";
import type { Snapshot } from "../../../../cluster/snapshot.ts";
import { isSameAddress } from "../../../../config/names-and-addresses.ts";
import { RUNTIME_TRAITS } from "../../../../config/runtime-traits.ts";
import { getProxyClientHost } from "../../../../config/settings/proxy-settings.ts";
import {
  findNodeByAddress,
  type NodeId,
  type SentinelNode,
  listAllNodes,
  type ClusterNode,
  type Topology,
} from "../../../../config/topology.ts";
import {
  QUERY_TIMEOUT_MS,
  withNodeConnection,
  type Context,
  SLOW_QUERY_TIMEOUT_MS,
} from "../../../../engine/context.ts";
import { KEY_CENSUS_DETAILS_RECORD } from "../../../../state/memory-records.ts";
import { detectInstalledServerBuild, detectServerBuildsByHost } from "../../../../engine/installed-server.ts";
import { observeCluster } from "../../../../engine/observe-cluster.ts";
import { parseKeyValueReply, parseInfoMetrics } from "../../../../engine/parse-diagnostics.ts";
import { isProxyRoutingToMaster } from "../../../../engine/proxy-probe.ts";
import { readTextIfExists } from "../../../../engine/write-files.ts";
import { NO_CREDENTIALS } from "../../../../redis/access.ts";
import { withConnection } from "../../../../redis/connection.ts";
import { RedisError } from "../../../../redis/redis-error.ts";
import { parseSentinelMaster } from "../../../../redis/sentinel-replies.ts";
import { areNodesRunAsRoot } from "../../../../config/server-user.ts";
import { collectHostDiagnostics } from "../../../../runtimes/shared/os/kernel-settings.ts";
import { collectBackupDiagnostics } from "../../../backup/backup-diagnostics.ts";
import { SYSTEM_UNIT_DIR, getUserUnitDir } from "../../../lifecycle/systemd-service.ts";
import {
  parseUnitExecutables,
  isSystemdUnitOfCluster,
  getSystemdUnitName,
} from "../../../lifecycle/systemd-unit.ts";
import {
  estimateClockSkewMs,
  startNodeDiagnostics,
  readNodeLogTail,
  type NodeDiagnosticsCollector,
} from "./collect-node.ts";

export interface DiagnosticsOptions {
  /** Time between the two samples from which rates are computed, in ms. */
  sampleIntervalMs: number;
  /** The directory that contains the host's `/proc` and `/sys`. */
  root: string;
}

/** How long to wait for the proxy to route to a master, in ms. */
const PROXY_CHECK_TIMEOUT_MS = 2_000;

/**
 * Collects detailed diagnostics on settings, logs, load, the host and backups, without changing anything.
 *
 * Takes slightly more than a second, because rates need two samples. Nodes that are down or reject the
 * connection are omitted; the snapshot reports their state.
 */
export async function collectDiagnostics(
  ctx: Context,
  { sampleIntervalMs = 1_000, root = "/" }: Partial<DiagnosticsOptions> = {},
): Promise<{ snapshot: Snapshot; diagnostics: ClusterDiagnostics }> {
  const started = await Promise.all(ctx.topology.redis.nodes.map((node) => startNodeDiagnostics(ctx, node)));
  const collectors = started.filter((each) => each !== null);
  try {
    const startedAt = ctx.clock.monotonic();
    const [backups, installed, sentinels] = await Promise.all([
      collectBackupDiagnostics(ctx),
      detectInstalledServerBuild(ctx).catch(() => null),
      Promise.all(ctx.topology.sentinel.nodes.map((node) => collectSentinelDiagnostics(ctx, node))),
    ]);
    // allow-sleep: rates are measured over this interval
    await ctx.clock.sleep(sampleIntervalMs - (ctx.clock.monotonic() - startedAt));
    const snapshot = await observeCluster(ctx);
    const hasDataByNode = await checkDataFiles(ctx, snapshot);
    const hosts = await inspectHosts(ctx, snapshot);
    const finish = (collector: NodeDiagnosticsCollector) => {
      const status = snapshot.nodes.find(({ node }) => node === collector.id);
      return collector.finish({
        pid: status?.pid ?? null,
        masterHost: status?.replicaOf?.host ?? null,
        shouldSampleKeys: selectNodeToSample(snapshot) === collector.id,
        files: hasDataByNode.get(collector.id) ?? null,
        host: hosts?.find(({ name }) => name === snapshot.hostByNode?.get(collector.id)),
        root,
      });
    };
    const nodes = await Promise.all(collectors.filter(({ id }) => isManagedAndUp(snapshot, id)).map(finish));
    const diagnostics: ClusterDiagnostics = {
      collectedAt: ctx.clock.now(),
      host: collectHostDiagnostics(root),
      ...(hosts && { hosts, installedByHost: await detectBuildsIfReachable(ctx, snapshot) }),
      nodes: nodes.filter((each) => each !== null),
      sentinels: sentinels
        .filter((each) => each !== null)
        .filter(({ node }) => isManagedAndUp(snapshot, node)),
      access: await collectAccessDiagnostics(ctx, snapshot),
      unreachableAddresses: await findUnreachableAddresses(ctx, snapshot),
      nonRoutingProxies: await listNonRoutingProxies(ctx, snapshot),
      backups,
      largeKeys: (await ctx.runtime.store.read(KEY_CENSUS_DETAILS_RECORD))?.largeKeys ?? [],
      installed,
      service: hosts === null ? collectSystemdUnitDiagnostics(ctx.topology, snapshot, root) : null,
      serverPath: await findServerPath(ctx),
      areNodesRunAsRoot: areNodesRunAsRoot(ctx.topology, process.geteuid?.()),
    };
    return { snapshot, diagnostics };
  } finally {
    for (const collector of collectors) collector.close();
  }
}

/** Returns the facts of each entry in `hosts` whose agent replies, or null with other runtimes. */
async function inspectHosts(
  { topology, runtime, clock }: Context,
  { unreachableHosts }: Snapshot,
): Promise<InspectedHost[] | null> {
  const inspectHost = runtime.diagnostics?.inspectHost;
  if (inspectHost === undefined) return null;
  const inspect = async (name: string) => {
    const before = clock.now();
    const facts = await inspectHost(name).getFacts();
    return { ...facts, name, clockAheadMs: estimateClockSkewMs(facts.time, before, clock.now()) };
  };
  const results = topology.hosts.map(({ name }) =>
    inspect(name).catch((error: unknown) => {
      // The findings report an unreachable host. Any other failure must not look like a host without problems.
      if (unreachableHosts?.has(name) !== true) throw error;
      return null;
    }),
  );
  return (await Promise.all(results)).filter((each) => each !== null);
}

/** Returns the installed server of each host, or an empty map if one of them is unknown. */
async function detectBuildsIfReachable(ctx: Context, { unreachableHosts }: Snapshot) {
  const builds =
    unreachableHosts === undefined ? await detectServerBuildsByHost(ctx).catch(() => null) : null;
  return builds ?? new Map<string, never>();
}

async function findServerPath({ runtime, topology }: Context): Promise<string | null> {
  if (RUNTIME_TRAITS[topology.runtime].usesImages) return null;
  try {
    return await realpath((await runtime.binaries.resolve("redis-server")).path);
  } catch {
    return null;
  }
}

/**
 * Returns the running proxies that do not route to a master. Retries briefly, because a
 * proxy may have just started or may still be discovering a new master.
 */
async function listNonRoutingProxies(ctx: Context, { auxServices }: Snapshot): Promise<string[]> {
  const running = auxServices.filter(({ kind, state }) => kind === "proxy" && state === "running");
  const pollOptions = { timeoutMs: PROXY_CHECK_TIMEOUT_MS, intervalMs: 200, clock: ctx.clock };
  const results = running.map(async ({ node }) => {
    const isRouting = () => ctx.runtime.auxServices?.isReady?.(node) ?? isProxyRoutingToMaster(ctx);
    return (await pollUntil(isRouting, pollOptions)) === true ? [] : [node];
  });
  return (await Promise.all(results)).flat();
}

/**
 * Returns true if the snapshot shows the node or Sentinel as up. A reply alone is not enough, because a
 * foreign server may be listening at its address.
 */
function isManagedAndUp(snapshot: Snapshot, id: NodeId): boolean {
  return isNodeUp(snapshot, id) || snapshot.sentinels.some(({ node, up }) => node === id && up);
}

/**
 * Returns whether each node has data files. The map is empty for containers, whose volumes are only read when
 * a container starts, and while a host is unreachable.
 */
async function checkDataFiles(
  { runtime, topology }: Context,
  { unreachableHosts }: Snapshot,
): Promise<ReadonlyMap<NodeId, boolean>> {
  if (RUNTIME_TRAITS[topology.runtime].usesImages || unreachableHosts !== undefined) return new Map();
  const { redis } = await runtime.nodeRecords.read();
  return new Map(redis.map(({ node, hasData }) => [node, hasData]));
}

/**
 * Selects the node whose keys are sampled. Prefers a replica, so that sampling does not delay the master's
 * clients.
 */
function selectNodeToSample({ nodes, master }: Snapshot): string | null {
  const replica = nodes.find(
    ({ role, link, state }) => state === "up" && role === "replica" && link === "up",
  );
  return replica?.node ?? master?.node ?? null;
}

/** Collects a Sentinel's settings and recent log lines. Returns null if it does not reply. */
async function collectSentinelDiagnostics(
  ctx: Context,
  node: SentinelNode,
): Promise<SentinelDiagnostics | null> {
  try {
    const [reply, settings] = await withNodeConnection(ctx, node, (redis) =>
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
    return null; // the snapshot reports the reason
  }
}

function parseAnnouncedAddress(settings: ReadonlyMap<string, string>): SentinelDiagnostics["announced"] {
  const host = settings.get("announce-ip");
  return host === undefined ? null : { host, port: Number(settings.get("announce-port") ?? 0) };
}

/**
 * Finds the addresses that Sentinels advertise for running nodes but that do not accept connections. Clients
 * that use Sentinel discovery cannot connect to those nodes.
 *
 * Skips an address that Vedette itself uses for the node, since the node has already replied there.
 */
async function findUnreachableAddresses(
  ctx: Context,
  snapshot: Snapshot,
): Promise<ClusterDiagnostics["unreachableAddresses"]> {
  const advertised = snapshot.sentinels.flatMap(({ master, replicas }) => [
    ...(master === null ? [] : [master]),
    ...replicas,
  ]);
  const byKey = new Map(advertised.map(({ host, port }) => [`${host} ${port}`, { host, port }]));
  const probes = [...byKey.values()].map(async (address) => {
    const node = findNodeByAddress(ctx.topology, address.host, address.port);
    if (node === null || !isNodeUp(snapshot, node.id) || isSameAddress(node.connectAddress, address))
      return null;
    const error = await probeConnect({ ...address, timeout: QUERY_TIMEOUT_MS }, ctx.access.tls);
    return error === null ? null : { ...address, node: node.id, reason: describeError(error) };
  });
  return (await Promise.all(probes)).filter((each) => each !== null);
}

function isNodeUp({ nodes }: Snapshot, id: NodeId): boolean {
  return nodes.some(({ node, state }) => node === id && state === "up");
}

/**
 * Queries every node, every Sentinel and the proxy for the access that they currently allow. Omits nodes that
 * do not reply.
 */
async function collectAccessDiagnostics(ctx: Context, snapshot: Snapshot): Promise<AccessDiagnostics> {
  const [nodes, proxyAcceptsPlaintext] = await Promise.all([
    Promise.all(listAllNodes(ctx.topology).map((node) => queryNodeAccess(ctx, node).catch(() => null))),
    probeProxyPlaintext(ctx, snapshot),
  ]);
  return { nodes: nodes.filter((each) => each !== null), proxyAcceptsPlaintext };
}

async function queryNodeAccess(ctx: Context, node: ClusterNode): Promise<NodeAuthExposure | null> {
  const [acl, info] = await withNodeConnection(
    ctx,
    node,
    (redis) =>
      redis.callPipelined([
        ["ACL", "LIST"],
        ["INFO", "server"],
      ]),
    SLOW_QUERY_TIMEOUT_MS,
  );
  if (!Array.isArray(acl) || typeof info !== "string") return null;
  const enabledUsers = acl
    .map((line) => String(line).split(" ").slice(1))
    .filter(([, ...rules]) => rules.includes("on"))
    .map(([name = "", ...rules]) => ({ name, needsPassword: !rules.includes("nopass") }));
  // `tcp_port` is the plaintext port if one is open, otherwise the TLS port. Sentinel has no CONFIG GET.
  const acceptsPlaintext = ctx.access.tls === null || parseInfoMetrics(info)["tcp_port"] !== node.port;
  return { node: node.id, enabledUsers, acceptsPlaintext };
}

/**
 * Sends a plaintext PING to the proxy. Any Redis reply, including NOAUTH, means that the proxy forwarded it.
 */
async function probeProxyPlaintext({ topology }: Context, snapshot: Snapshot): Promise<boolean> {
  const { proxy } = topology;
  if (proxy === null || !snapshot.auxServices.some(({ kind, pid }) => kind === "proxy" && pid !== null))
    return false;
  const options = {
    ...NO_CREDENTIALS,
    host: getProxyClientHost(topology),
    port: proxy.writePort,
    timeoutMs: SLOW_QUERY_TIMEOUT_MS,
  };
  try {
    await withConnection(options, (redis) => redis.call("PING"));
    return true;
  } catch (error) {
    return error instanceof RedisError && (error.kind === "auth" || error.kind === "reply");
  }
}

/**
 * Inspects the cluster's installed systemd unit for missing binaries and for processes that run outside the
 * unit. Returns null if no unit is installed.
 */
export function collectSystemdUnitDiagnostics(
  topology: Topology,
  snapshot: Snapshot,
  root: string,
): ClusterDiagnostics["service"] {
  const locations = [
    { directory: join(root, SYSTEM_UNIT_DIR), user: false },
    { directory: getUserUnitDir(), user: true },
  ];
  const unit = getSystemdUnitName(topology);
  const { usesImages, spansHosts } = RUNTIME_TRAITS[topology.runtime];
  // Only plain processes on this host can be in the unit's cgroup, and only if systemd is running.
  const expectsUnit = !usesImages && !spansHosts && existsSync(join(root, "run/systemd/system"));
  const isOutside = ({ pid }: { pid: number | null }) =>
    expectsUnit && pid !== null && !isInUnit(tryReadText(join(root, `proc/${pid}/cgroup`)) ?? "", unit);
  for (const { directory, user } of locations) {
    const file = join(directory, unit);
    const text = readTextIfExists(file);
    if (text === null || !isSystemdUnitOfCluster(text, topology)) continue;
    return {
      file,
      unit,
      user,
      missing: parseUnitExecutables(text).filter((program) => !existsSync(program)),
      nodesOutside: [...snapshot.nodes, ...snapshot.sentinels].filter(isOutside).map(({ node }) => node),
      supervisorPidOutside: isOutside(snapshot.supervisor) ? snapshot.supervisor.pid : null,
    };
  }
  return null;
}

/**
 * Returns true if a process belongs to the systemd unit.
 * @param cgroups the content of /proc/PID/cgroup, such as `0::/system.slice/vedette-shop.service`
 */
function isInUnit(cgroups: string, unit: string): boolean {
  return cgroups.split(/[/\n]/).includes(unit);
}
