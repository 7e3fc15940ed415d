import type { Address } from "../../cluster/snapshot.ts";
import { describeError } from "../../base/errors.ts";
import { getCredentialsForAddress } from "../../redis/access.ts";
import { RedisError } from "../../redis/redis-error.ts";
import {
  parseMasterAddress,
  parseSentinelPeers,
  parseSentinelReplicas,
} from "../../redis/sentinel-replies.ts";
import {
  createNatMap,
  findNodeByAddress,
  type ClusterNode,
  type NodeId,
  type SentinelNode,
  type Topology,
} from "../../config/topology.ts";
import { QUERY_TIMEOUT_MS, withNodeConnection, type Context } from "../../engine/context.ts";
import { withConnection } from "../../redis/connection.ts";

export type AdvertisedAddressRole = "master" | "replica" | "sentinel";

/** An address that Sentinels advertise to clients, and the result of probing it from this host. */
export interface AdvertisedAddressProbe extends Address {
  role: AdvertisedAddressRole;
  advertisedBy: NodeId[];
  /** Why the address does not reply to PING, or null if it does. */
  error: string | null;
  /**
   * Another address of the same node that is reachable from this host. Set only if the advertised address is
   * not.
   */
  fallbackAddress: Address | null;
}

export interface AdvertisedAddressReport {
  /** For each Sentinel, the error if it did not reply. */
  sentinels: { error: string | null }[];
  addresses: AdvertisedAddressProbe[];
}

interface AdvertisedAddress extends Address {
  role: AdvertisedAddressRole;
  sentinel: NodeId;
}

/**
 * Queries every Sentinel for the addresses that it gives to clients, and probes each address from this host.
 */
export async function probeAdvertisedAddresses(ctx: Context): Promise<AdvertisedAddressReport> {
  const replies = await Promise.all(
    ctx.topology.sentinel.nodes.map((node) => querySentinelAddresses(ctx, node)),
  );
  const advertised = replies.flatMap((reply) => reply.advertised);
  const distinct = new Map(advertised.map((each) => [`${each.role} ${each.host} ${each.port}`, each]));
  return {
    sentinels: replies.map(({ error }) => ({ error })),
    addresses: await Promise.all([...distinct.values()].map((each) => probeAddress(ctx, each, advertised))),
  };
}

/**
 * Returns the `natMap` that ioredis and node-redis clients on this host need, or null if they need none. The
 * map covers every node, including those that are currently down.
 */
export function getRequiredNatMap(
  topology: Topology,
  { addresses }: AdvertisedAddressReport,
): Record<string, Address> | null {
  if (addresses.every(({ fallbackAddress }) => fallbackAddress === null)) return null;
  return createNatMap(topology);
}

async function querySentinelAddresses(ctx: Context, node: SentinelNode) {
  const { name } = ctx.topology;
  try {
    const [master, replicas, peers] = await withNodeConnection(ctx, node, (redis) =>
      redis.callPipelined([
        ["SENTINEL", "GET-MASTER-ADDR-BY-NAME", name],
        ["SENTINEL", "REPLICAS", name],
        ["SENTINEL", "SENTINELS", name],
      ]),
    );
    const masterAddress = parseMasterAddress(master);
    const toAdvertised = (role: AdvertisedAddressRole, { host, port }: Address): AdvertisedAddress => ({
      role,
      host,
      port,
      sentinel: node.id,
    });
    return {
      error: null,
      advertised: [
        ...(masterAddress === null ? [] : [toAdvertised("master", masterAddress)]),
        ...parseSentinelReplicas(replicas).map((each) => toAdvertised("replica", each)),
        ...parseSentinelPeers(peers).map((each) => toAdvertised("sentinel", each)),
      ],
    };
  } catch (error) {
    return { error: describeError(error), advertised: [] };
  }
}

async function probeAddress(
  ctx: Context,
  { host, port, role }: AdvertisedAddress,
  advertised: readonly AdvertisedAddress[],
): Promise<AdvertisedAddressProbe> {
  const node = findNodeByAddress(ctx.topology, host, port);
  const error = await ping(ctx, { host, port });
  const matching = advertised.filter(
    (each) => each.role === role && each.host === host && each.port === port,
  );
  return {
    host,
    port,
    role,
    advertisedBy: matching.map(({ sentinel }) => sentinel),
    error,
    fallbackAddress: error === null || node === null ? null : await findFallbackAddress(ctx, node),
  };
}

async function findFallbackAddress(
  ctx: Context,
  { host, port, connectAddress }: ClusterNode,
): Promise<Address | null> {
  if (connectAddress.host === host && connectAddress.port === port) return null;
  return (await ping(ctx, connectAddress)) === null ? connectAddress : null;
}

/** Returns why an address does not reply to PING, or null if it does. */
async function ping(ctx: Context, address: Address): Promise<string | null> {
  try {
    const access = getCredentialsForAddress(ctx.topology, address, ctx.access);
    await withConnection({ ...address, ...access, timeoutMs: QUERY_TIMEOUT_MS }, (redis) =>
      redis.call("PING").catch((error: unknown) => {
        // An authentication error also proves reachability, if the address is foreign and no password was
        // sent.
        if (access === ctx.access || !(error instanceof RedisError) || error.kind !== "auth") throw error;
      }),
    );
    return null;
  } catch (error) {
    return describeError(error);
  }
}
