import { createRefusalError, describeError, VedetteError } from "../../base/errors.ts";
import type { OperationRefusal } from "../../cluster/cluster-view.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { findNodeByAddress, listAllNodes } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import { getReplicationInfo } from "../../redis/info.ts";
import { RedisError } from "../../redis/redis-error.ts";
import {
  checkAdoptionPeersAllowlisted,
  checkNamedSentinelsSendHello,
  hasAddress,
  type AdoptedSentinelsAndReplicas,
  type SentinelHello,
} from "./adoption-peers.ts";
import { formatHostPort, type ExternalMasterStatus } from "./adoption-preconditions.ts";
import {
  connectToExternalServer,
  getConfigValue,
  inspectExternalMaster,
  type ExternalMasterCredentials,
} from "./external-master.ts";
import { discoverSentinels, listMonitoredReplicas } from "./old-sentinels.ts";
import {
  checkCommandsAvailable,
  checkReplicationTransport,
  checkSourceRequirements,
  findUnavailableCommands,
  OLD_REPLICA_COMMANDS,
} from "./source-requirements.ts";

/**
 * Throws unless the operator has named every Sentinel and replica, and a rollback could restore the replicas. No
 * password is sent to a Sentinel before all of them are named.
 *
 * @returns the old server's replicas, as it and its Sentinels report them
 */
export async function confirmPeers(
  ctx: Context,
  server: Address,
  { sentinels, replicas, silentCount }: SourceInspection,
  namedPeers: AdoptedSentinelsAndReplicas,
  request: { server: string | null; login: ExternalMasterCredentials; peers: AdoptedSentinelsAndReplicas },
): Promise<Address[]> {
  const assertNone = (refusal: OperationRefusal | null) => {
    if (refusal !== null)
      throw createRefusalError(`adopting ${request.server}: ${refusal.reason}`, refusal.next);
  };
  // Port 0 indicates a tool such as `redis-cli --rdb`, to which Sentinel never connects.
  const filterForeign = (all: readonly Address[]) =>
    all.filter(({ host, port }) => port > 0 && findNodeByAddress(ctx.topology, host, port) === null);
  assertNone(checkAdoptionPeersAllowlisted({ sentinels, replicas: filterForeign(replicas) }, namedPeers));
  assertNone(checkNamedSentinelsSendHello(sentinels, request.peers.sentinels));
  if (silentCount > 0)
    assertNone({
      reason: `${silentCount} of the clients that subscribe to __sentinel__:hello sent no hello message, so the server may have more Sentinels`,
      next: "find them with CLIENT LIST TYPE pubsub on the server, restart or disconnect them (CLIENT KILL ID), then retry",
    });
  const all = filterForeign([
    ...replicas,
    ...(await listMonitoredReplicas(ctx, sentinels, server, request.login)),
  ]);
  assertNone(checkAdoptionPeersAllowlisted({ sentinels, replicas: all }, namedPeers));
  const distinct = [...new Map(all.map((each) => [formatHostPort(each), each])).values()];
  for (const replica of distinct) assertNone(await checkOldReplica(ctx, replica, request.login));
  return distinct;
}

/**
 * Checks that a replica could follow a node, and that a rollback could restore it. One that cannot be queried passes:
 * the rollback reports it.
 */
async function checkOldReplica(
  { topology }: Context,
  replica: Address,
  login: ExternalMasterCredentials,
): Promise<OperationRefusal | null> {
  try {
    const redis = await connectToExternalServer(replica, login);
    const transport = await checkReplicationTransport(topology, redis).catch(() => null);
    const unavailable = await findUnavailableCommands(redis, OLD_REPLICA_COMMANDS);
    return checkCommandsAvailable(replica, login.username, unavailable) ?? transport;
  } catch {
    return null;
  }
}

/**
 * The result of inspecting the server to adopt, including its replicas and any Sentinels that already monitor
 * it.
 */
export type SourceInspection = ExternalMasterStatus & {
  sentinels: SentinelHello[];
  replicas: Address[];
  /** The number of subscribers of the hello channel that did not identify themselves. */
  silentCount: number;
  /** The `databases` setting, or 0 if the server does not report it. */
  databaseCount: number;
};

/**
 * Inspects the server to adopt without changing it. Throws a refusal if it cannot be queried, or lacks something that
 * a later stage needs.
 */
export async function inspectAdoptionSource(
  ctx: Context,
  server: Address,
  login: ExternalMasterCredentials,
  namedSentinels: readonly Address[],
  activity: string,
): Promise<SourceInspection> {
  const connect = () => connectToExternalServer(server, login);
  const refuse = ({ reason, next }: OperationRefusal, cause?: unknown) =>
    new VedetteError(`${activity}: ${reason}; nothing was changed`, { code: "REFUSED", cause, next });
  const explainFailure = (cause: unknown): never => {
    const kind = cause instanceof RedisError ? cause.kind : null;
    const next =
      // allow-text-match: an error reply of Redis
      kind === "auth" || describeError(cause).includes("NOPERM")
        ? "set REDISCLI_AUTH to the server's password, and pass the name of an admin user with --user"
        : "check that the server is running and reachable from this host";
    throw refuse({ reason: describeError(cause), next }, cause);
  };
  const refusal = await checkSourceRequirements(ctx.topology, connect, login.username).catch(explainFailure);
  if (refusal !== null) throw refuse(refusal);
  return connect()
    .then((redis) => readSourceState(ctx, redis, namedSentinels).finally(() => redis.close()))
    .catch(explainFailure);
}

async function readSourceState(
  ctx: Context,
  redis: RedisConnection,
  namedSentinels: readonly Address[],
): Promise<SourceInspection> {
  const status = await inspectExternalMaster(redis);
  const databases = await getConfigValue(redis, "databases");
  const managedNodes = listAllNodes(ctx.topology);
  const isManaged = ({ host, port }: Address) =>
    managedNodes.some((node) => node.port === port && node.host === host);
  const { replicas } = getReplicationInfo(await queryInfo(redis, "replication"));
  const { hellos, silentCount } = await discoverSentinels(ctx, redis, namedSentinels);
  const sentinels = hellos.filter((each) => !isManaged(each));
  const trusted = sentinels.filter((each) => hasAddress(namedSentinels, each));
  return {
    ...status,
    databaseCount: Number(databases),
    sentinels,
    replicas,
    silentCount,
    monitoredAs: trusted[0]?.master ?? null,
    sentinelCount: trusted.length,
  };
}
