import { mkdtempDisposable } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stretchTimeout } from "../../../base/cpu-starvation.ts";
import { canLoadRdbWhenRelaxed, type Release } from "../../../cluster/versions/version-compatibility.ts";
import type { Snapshot } from "../../../cluster/snapshot.ts";
import { describeError, createRefusalError, VedetteError } from "../../../base/errors.ts";
import { advise, vedette } from "../../../base/remedy.ts";
import { queryInfo, type RedisConnection } from "../../../redis/connection.ts";
import { getServerInfo } from "../../../redis/info.ts";
import {
  getMaxMemory,
  getDirectiveValue,
  hasRelaxedRdbCheck,
  type NodeId,
  type RedisNode,
} from "../../../config/topology.ts";
import { isInternalClientName } from "../../../config/client-names.ts";
import { readReplicationErrorBaseline } from "../../../engine/actions/replication-errors.ts";
import { SWITCHOVER_RECORD } from "../../../state/switchover-record.ts";
import { withScratchServer } from "../../../data/scratch/scratch-server.ts";
import { SLOW_QUERY_TIMEOUT_MS, withNodeConnection, type Context } from "../../../engine/context.ts";
import { NO_COMMAND, parseClientList, parseKeyValueReply } from "../../../engine/parse-diagnostics.ts";
import { getDatabaseCount, selectDataLoadingSettings } from "../../../data/scratch/load-settings.ts";
import {
  buildPreflightReport,
  type Migration,
  type PreflightReport,
  type PreflightServerProfile,
  PREFLIGHT_COMPARED_SETTINGS,
  parseEnabledAclUsers,
  type ConnectedClient,
} from "./preflight-report.ts";
import { parseUsedCommands, type TrialLoadResult } from "./redis-to-valkey-decision.ts";
import { readCommandNames } from "../../../data/commands/command-names.ts";

const TARGET_START_TIMEOUT_MS = 30_000;

/**
 * Compares the external master behind `redis` with the running nodes before an adoption. Changes nothing.
 * @param runTrialLoad called if only the data can show whether the nodes load it, and nothing else blocks the adoption
 * @throws {VedetteError} if either side cannot be inspected
 */
export async function preflightAdoption(
  ctx: Context,
  snapshot: Snapshot,
  redis: RedisConnection,
  accepted: readonly string[],
  runTrialLoad: () => Promise<TrialLoadResult>,
): Promise<PreflightReport> {
  const aliases = ctx.topology.redis.nodes[0].directives
    .filter(({ name }) => name === "rename-command")
    .flatMap(({ args: [, to = ""] }) => (to === "" ? [] : [to.toLowerCase()]));
  const readCommands = (server: RedisConnection) => readCommandNames(server, aliases).catch(() => null);
  const inspectNode = async (node: RedisConnection) => ({
    ...(await inspectServer(node)),
    commands: await readCommands(node),
    isRelaxed: String(await node.call("CONFIG", "GET", "rdb-version-check")).endsWith("relaxed"),
  });
  const { source, clients } = await inspectSource(redis).catch((cause: unknown) => {
    throw new VedetteError(
      `inspecting ${redis.host}:${redis.port}: ${describeError(cause)}; nothing was changed`,
      {
        code: "REFUSED",
        cause,
        next: "use --user to specify a user that can run CONFIG, ACL, CLIENT and MODULE LIST",
      },
    );
  });
  const running = snapshot.nodes.filter(({ state }) => state === "up");
  const [first, ...others] = await Promise.all(
    running.map(({ node }) =>
      withNodeConnection(ctx, node, inspectNode, stretchTimeout(SLOW_QUERY_TIMEOUT_MS)),
    ),
  );
  if (first === undefined)
    throw createRefusalError(
      `inspecting ${ctx.topology.name}: no node is running`,
      advise`run ${vedette`up`} to start the cluster`,
    );
  const baseline = await readReplicationErrorBaseline(redis);
  const lacksErrorCounters = baseline === null || baseline.markerCalls === 0;
  const targets = [first, ...others] as const;
  const migration: Migration = {
    kind: "adopt",
    source: { ...source, commands: await readCommands(redis) },
    clients,
    targets,
    accepted,
    lacksErrorCounters,
  };
  if (!targets.every((target) => canLoadRdbWhenRelaxed(target, source)))
    return buildPreflightReport(migration);
  const move = {
    isRelaxed: hasRelaxedRdbCheck(ctx.topology) && targets.every(({ isRelaxed }) => isRelaxed),
    usedCommands: await redis.call("INFO", "commandstats").then(
      (info) => parseUsedCommands(String(info)),
      () => null,
    ),
  };
  const untried = buildPreflightReport({ ...migration, move: { ...move, trial: null } });
  if (untried.blockers.length > 0) return untried;
  return buildPreflightReport({ ...migration, move: { ...move, trial: await runTrialLoad() } });
}

/**
 * Compares the master with the server that its next start would run, which is release `to`. Changes nothing.
 */
export async function preflightUpgrade(
  ctx: Context,
  master: NodeId,
  to: Release,
  accepted: readonly string[],
): Promise<PreflightReport> {
  // An interrupted upgrade can have left the temporary settings of its switchover. The record goes once they are restored.
  const changed = (await ctx.runtime.store.read(SWITCHOVER_RECORD))?.changed ?? [];
  const { source: live, clients } = await withNodeConnection(
    ctx,
    master,
    inspectSource,
    stretchTimeout(SLOW_QUERY_TIMEOUT_MS),
  );
  const settings = new Map(live.settings);
  for (const { node, name, previous, temporary } of changed)
    if (node === master && temporary.includes(settings.get(name) ?? "")) settings.set(name, previous);
  const source = { ...live, settings };
  const { nodes } = ctx.topology.redis;
  // On failure, report the settings as unknown: this check must not block a rollback.
  const next = await inspectNextStart(ctx, nodes.find(({ id }) => id === master) ?? nodes[0]).catch(
    (error: unknown) => {
      ctx.report(describeError(error));
      return { ...to, settings: null, modules: null };
    },
  );
  // A restart keeps the users.
  const targets = [{ ...next, users: source.users }] as const;
  return buildPreflightReport({ kind: "upgrade", source, clients, targets, accepted });
}

/** Starts the installed server without data or a port, to read the node's settings with that release's defaults. */
async function inspectNextStart(ctx: Context, node: RedisNode): Promise<PreflightServerProfile> {
  await using dir = await mkdtempDisposable(join(tmpdir(), "vedette-preflight-"));
  const options = {
    rdb: join(dir.path, "empty.rdb"),
    databases: getDatabaseCount(node),
    settings: [
      ...selectDataLoadingSettings(node.directives),
      ...node.directives.filter(({ name }) => PREFLIGHT_COMPARED_SETTINGS.includes(name)),
    ],
    action: "reading the settings of the new server",
    signal: AbortSignal.timeout(stretchTimeout(TARGET_START_TIMEOUT_MS)),
  };
  const facts = await withScratchServer(ctx, options, inspectServer);
  // The temporary server overrides the following settings, so they come from the topology.
  const settings = new Map(facts.settings);
  settings.set("maxmemory", String(getMaxMemory(node)));
  settings.set("appendonly", getDirectiveValue(node, "appendonly")?.toLowerCase() ?? "no");
  settings.set(
    "replica-serve-stale-data",
    getDirectiveValue(node, "replica-serve-stale-data")?.toLowerCase() ?? "yes",
  );
  const save = node.directives.filter(({ name }) => name === "save").flatMap(({ args }) => args);
  if (save.length === 0) settings.delete("save");
  else settings.set("save", save.join(" "));
  return { ...facts, settings };
}

async function inspectSource(
  redis: RedisConnection,
): Promise<{ source: PreflightServerProfile; clients: ConnectedClient[] }> {
  return { source: await inspectServer(redis), clients: await listClients(redis) };
}

async function inspectServer(redis: RedisConnection): Promise<PreflightServerProfile> {
  const { product, version } = getServerInfo(await queryInfo(redis, "server"));
  const settings = parseKeyValueReply(await redis.call("CONFIG", "GET", "*"));
  // Hardened servers often disable MODULE; INFO lists the same modules.
  const modules = [
    ...String(await redis.call("INFO", "modules")).matchAll(/^module:name=([^,\r\n]+)(?:,ver=(\d+))?/gm),
  ];
  const users = (await redis.call("ACL", "LIST")) as unknown[];
  return {
    product,
    version,
    settings: new Map([...settings].filter(([name]) => PREFLIGHT_COMPARED_SETTINGS.includes(name))),
    modules: modules.map(([, name = ""]) => name),
    moduleVersions: new Map(modules.map(([, name = "", number = "0"]) => [name, Number(number)])),
    users: parseEnabledAclUsers(users.map(String)),
  };
}

/**
 * Lists the application clients. Excludes this connection, replication links (flags S and M), Sentinels,
 * the proxy's health checks and the probes of the isolation fence.
 */
async function listClients(redis: RedisConnection): Promise<ConnectedClient[]> {
  const ownId = String(await redis.call("CLIENT", "ID"));
  return parseClientList(await redis.call("CLIENT", "LIST")).flatMap(
    ({ id, flags = "", name = "", addr = "", user = "default", cmd }) => {
      const isInternal = /[SM]/.test(flags) || /^sentinel-[0-9a-f]+-(?:cmd|pubsub)$/.test(name);
      if (id === ownId || cmd === NO_COMMAND || isInternal || isInternalClientName(name)) return [];
      return [{ user, host: addr.replace(/:\d+$/, ""), name }];
    },
  );
}
