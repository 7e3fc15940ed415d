import { createRefusalError, describeError, VedetteError } from "../../base/errors.ts";
import type { OperationRefusal } from "../../cluster/cluster-view.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { findNodeByAddress, listAllNodes } from "../../config/topology.ts";
import type { Context } from "../../engine/context.ts";
import { queryInfo } from "../../redis/connection.ts";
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
  inspectExternalMaster,
  type ExternalMasterCredentials,
} from "./external-master.ts";
import { discoverSentinels, listMonitoredReplicas } from "./old-sentinels.ts";

/**
 * Throws unless the operator has named every Sentinel and replica. No password is sent to a Sentinel before all of them are named.
 *
 * @returns the old server's replicas, as it and its Sentinels report them
 */
export async function confirmPeers(
  ctx: Context,
  server: Address,
  { sentinels, replicas }: AdoptedSentinelsAndReplicas,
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
  const all = filterForeign([
    ...replicas,
    ...(await listMonitoredReplicas(ctx, sentinels, server, request.login)),
  ]);
  assertNone(checkAdoptionPeersAllowlisted({ sentinels, replicas: all }, namedPeers));
  return [...new Map(all.map((each) => [formatHostPort(each), each])).values()];
}

/**
 * The result of inspecting the server to adopt, including its replicas and any Sentinels that already monitor
 * it.
 */
export type SourceInspection = ExternalMasterStatus & { sentinels: SentinelHello[]; replicas: Address[] };

/** Inspects the server to adopt without changing it. Throws a refusal if it cannot be queried. */
export async function inspectAdoptionSource(
  ctx: Context,
  server: Address,
  login: ExternalMasterCredentials,
  namedSentinels: readonly Address[],
  activity: string,
): Promise<SourceInspection> {
  try {
    const redis = await connectToExternalServer(server, login);
    const inspect = async () => {
      const status = await inspectExternalMaster(redis);
      const managedNodes = listAllNodes(ctx.topology);
      const isManaged = ({ host, port }: Address) =>
        managedNodes.some((node) => node.port === port && node.host === host);
      const { replicas } = getReplicationInfo(await queryInfo(redis, "replication"));
      const sentinels = (await discoverSentinels(ctx, redis, namedSentinels)).filter(
        (each) => !isManaged(each),
      );
      const trusted = sentinels.filter((each) => hasAddress(namedSentinels, each));
      return {
        ...status,
        sentinels,
        replicas,
        monitoredAs: trusted[0]?.master ?? null,
        sentinelCount: trusted.length,
      };
    };
    return await inspect().finally(() => redis.close());
  } catch (cause) {
    const isAuthError = cause instanceof RedisError && cause.kind === "auth";
    throw new VedetteError(`${activity}: ${describeError(cause)}; nothing was changed`, {
      cause,
      next: isAuthError
        ? "set REDISCLI_AUTH to the server's password, and pass the name of an admin user with --user"
        : "check that the server is running and reachable from this host",
    });
  }
}
