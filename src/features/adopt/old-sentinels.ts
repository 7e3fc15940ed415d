import { pollUntil } from "../../base/clock.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { describeError, createRefusalError, VedetteError } from "../../base/errors.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { findServerUid } from "../../redis/socket-owner.ts";
import { RedisError, type RedisErrorKind } from "../../redis/redis-error.ts";
import { parseMasterAddress, parseSentinelReplicas } from "../../redis/sentinel-replies.ts";
import { EXTERNAL_MASTER_LOGIN_RECORD, type ExternalMaster } from "../../state/adoption-records.ts";
import type { Context } from "../../engine/context.ts";
import { parseSentinelHello, type SentinelHello } from "./adoption-peers.ts";
import {
  connectToExternalServer,
  isAddressOf,
  type ExternalLogin,
  type ExternalMasterCredentials,
} from "./external-master.ts";
import {
  planExternalAclGrant,
  buildAclGrantCommands,
  buildAclRevokeCommands,
  callAllOrThrow,
  listUsersToGrant,
} from "./access-grants.ts";
import { formatHostPort } from "./adoption-preconditions.ts";

/** The channel on which Sentinels announce themselves and their master. */
export const HELLO_CHANNEL = "__sentinel__:hello";
/**
 * How long to listen for hello messages, in ms. Each Sentinel sends one every two seconds
 * (SENTINEL_PUBLISH_PERIOD).
 */
const HELLO_TIMEOUT_MS = 6_000;
/** How long a Sentinel may take to rediscover its peers or its master from their hello messages, in ms. */
const REDISCOVERY_TIMEOUT_MS = 20_000;
const REDISCOVERY_POLLING = { timeoutMs: REDISCOVERY_TIMEOUT_MS, stretches: true, intervalMs: 200 };

/**
 * Discovers the Sentinels that monitor a server by subscribing to their hello channel, as Sentinels do.
 *
 * The connection stays in subscriber mode and cannot be used for other commands afterwards.
 * @param named the Sentinels that the operator has listed; waits for each of them until the timeout
 * @returns the Sentinels, and the number of subscribers that sent no hello message in time and may be Sentinels too
 */
export async function discoverSentinels(
  { clock }: Context,
  redis: RedisConnection,
  named: readonly Address[],
): Promise<{ hellos: SentinelHello[]; silentCount: number }> {
  const [, subscriberCount] = (await redis.call("PUBSUB", "NUMSUB", HELLO_CHANNEL)) as [string, number];
  const hellos = new Map<string, SentinelHello>();
  // A Sentinel subscribes once for each name under which it monitors the server.
  const subscriptions = new Set<string>();
  if (subscriberCount === 0) return { hellos: [], silentCount: 0 };
  await redis.subscribe(HELLO_CHANNEL, (message) => {
    const hello = parseSentinelHello(message);
    if (hello === null) return;
    hellos.set(formatHostPort(hello), hello);
    subscriptions.add(`${formatHostPort(hello)} ${hello.master}`);
  });
  const isComplete = async () =>
    subscriptions.size >= subscriberCount && named.every((sentinel) => hellos.has(formatHostPort(sentinel)));
  await pollUntil(isComplete, { timeoutMs: HELLO_TIMEOUT_MS, stretches: true, intervalMs: 50, clock });
  return { hellos: [...hellos.values()], silentCount: Math.max(0, subscriberCount - subscriptions.size) };
}

/**
 * Queries the Sentinels that the operator has named for their replicas. The Sentinels would send the
 * cluster's `sentinel` password to these addresses.
 *
 * @returns the replicas that the Sentinels know, including those that are down
 * @throws VedetteError if one of the Sentinels monitors a master other than `server`
 */
export async function listMonitoredReplicas(
  { topology }: Context,
  sentinels: readonly Address[],
  server: Address,
  login: ExternalMasterCredentials,
): Promise<Address[]> {
  const replicas: Address[] = [];
  for (const sentinel of sentinels) {
    const view = await withOldSentinel(sentinel, login, (redis) => readSentinelView(redis, topology.name));
    if (!(await isAddressOf(server, view.master?.host ?? null, view.master?.port ?? null)))
      throw createRefusalError(
        `adopting ${formatHostPort(server)}: the Sentinel ${formatHostPort(sentinel)} monitors ${view.master === null ? "no master" : formatHostPort(view.master)} as ${topology.name}`,
        "adopt the master with the address that its Sentinels report",
      );
    replicas.push(...view.replicas);
  }
  return replicas;
}

async function readSentinelView(
  redis: RedisConnection,
  name: string,
): Promise<{ master: Address | null; replicas: Address[] }> {
  const master = parseMasterAddress(await redis.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", name));
  return {
    master,
    replicas: master === null ? [] : parseSentinelReplicas(await redis.call("SENTINEL", "REPLICAS", name)),
  };
}

/**
 * Waits until the old Sentinels report the external master as their master again. They learn its address from
 * the hello messages of the cluster's Sentinels.
 *
 * @returns one message for each Sentinel that reports another master or cannot be queried
 */
export async function waitForOldSentinelsToFailBack(
  ctx: Context,
  externalMaster: ExternalMaster,
  login: ExternalMasterCredentials,
): Promise<string[]> {
  const { name } = ctx.topology;
  const check = async (redis: RedisConnection) => {
    const reportsExternalMaster = async () => {
      const { master } = await readSentinelView(redis, name);
      return isAddressOf(externalMaster, master?.host ?? null, master?.port ?? null);
    };
    const isRestored = await pollUntil(reportsExternalMaster, { ...REDISCOVERY_POLLING, clock: ctx.clock });
    return isRestored === true ? null : "it reports a different master";
  };
  const problems = externalMaster.sentinels.map(async (sentinel) => {
    const reason = await withOldSentinel(sentinel, login, check).catch(describeError);
    return reason === null
      ? []
      : [
          `the Sentinel ${formatHostPort(sentinel)} was not restored (${reason}): make sure that it monitors ${name} at ${formatHostPort(externalMaster)} (SENTINEL REMOVE, SENTINEL MONITOR)`,
        ];
  });
  return (await Promise.all(problems)).flat();
}

/**
 * Determines which ACL users each old Sentinel needs so that the cluster's Sentinels can authenticate to it.
 * Changes nothing.
 */
export async function planSentinelAccessGrants(
  ctx: Context,
  sentinels: readonly Address[],
  login: ExternalMasterCredentials,
): Promise<ExternalMaster["sentinels"]> {
  const users = listUsersToGrant(ctx, "sentinel");
  const grants: ExternalMaster["sentinels"] = [];
  for (const { host, port } of sentinels)
    await withOldSentinel({ host, port }, login, async (redis) => {
      const grant = await planExternalAclGrant(redis, formatHostPort({ host, port }), users).catch(
        (error: unknown) => {
          // Sentinel has no ACL users before 6.2.
          // allow-text-match: an error reply of Sentinel
          if (/unknown command/i.test(describeError(error))) return { users: [], shared: [] };
          throw error;
        },
      );
      grants.push({ host, port, owner: await findServerUid({ host, port }), ...grant });
    });
  return grants;
}

/**
 * Configures the old Sentinels to authenticate to the cluster's nodes, and to accept the credentials of the
 * cluster's Sentinels.
 *
 * Both groups then discover each other and vote together, and an old Sentinel directs clients to the new
 * master. Sentinels that cannot authenticate to each other would still count each other, and so fail to reach
 * a majority.
 */
export async function grantAccessOnOldSentinels(
  ctx: Context,
  sentinels: ExternalMaster["sentinels"],
  login: ExternalMasterCredentials,
): Promise<void> {
  const { topology, secrets } = ctx;
  if (secrets.passwords === null) return;
  const user = topology.security.auth === "acl" ? "sentinel" : "";
  for (const sentinel of sentinels)
    await withOldSentinel(sentinel, login, async (redis) => {
      await callAllOrThrow(redis, buildAclGrantCommands(listUsersToGrant(ctx, "sentinel"), sentinel));
      await redis.call("SENTINEL", "SET", topology.name, "auth-user", user);
      await redis.call("SENTINEL", "SET", topology.name, "auth-pass", secrets.passwords?.sentinel ?? "");
    });
}

/**
 * Reverts `grantAccessOnOldSentinels`. Call it while the external master still accepts the cluster's
 * credentials: Sentinels that cannot authenticate to their master would fail it over.
 *
 * @returns one message for each Sentinel that could not be restored
 * @throws VedetteError if a Sentinel rejects the login
 */
export async function restoreOldSentinelAuth(
  ctx: Context,
  { sentinels }: ExternalMaster,
  login: ExternalMasterCredentials,
): Promise<string[]> {
  const problems: string[] = [];
  if (ctx.secrets.passwords === null) return problems;
  const { name } = ctx.topology;
  const original = (await ctx.runtime.store.read(EXTERNAL_MASTER_LOGIN_RECORD)) ?? login;
  for (const sentinel of sentinels)
    await withOldSentinel(sentinel, login, async (redis) => {
      await callAllOrThrow(redis, [
        ["SENTINEL", "SET", name, "auth-user", original.username ?? ""],
        ["SENTINEL", "SET", name, "auth-pass", original.password ?? ""],
        ...buildAclRevokeCommands(listUsersToGrant(ctx, "sentinel"), sentinel),
        ["SENTINEL", "FLUSHCONFIG"],
      ]);
    }).catch((error: unknown) => {
      if (isCausedBy(error, "auth")) throw error; // The Sentinel is running and would consider its master down.
      problems.push(
        `the Sentinel ${formatHostPort(sentinel)} still has the cluster's credentials (${describeError(error)}): set auth-user and auth-pass with SENTINEL SET ${name} there`,
      );
    });
  return problems;
}

/**
 * Resets the old Sentinels so that they forget the cluster's Sentinels. Resets one at a time, so that a
 * majority can always perform a failover.
 *
 * @returns one message for each Sentinel that could not be reset
 */
export async function resetOldSentinels(
  ctx: Context,
  { sentinels }: ExternalMaster,
  login: ExternalMasterCredentials,
): Promise<string[]> {
  const { name } = ctx.topology;
  const problems: string[] = [];
  for (const sentinel of sentinels) {
    await withOldSentinel(sentinel, login, async (redis) => {
      await redis.call("SENTINEL", "RESET", name);
      await redis.call("SENTINEL", "FLUSHCONFIG");
      const hasRediscoveredPeers = async () => {
        const others = await redis.call("SENTINEL", "SENTINELS", name);
        return Array.isArray(others) && others.length >= sentinels.length - 1;
      };
      const isComplete = await pollUntil(hasRediscoveredPeers, { ...REDISCOVERY_POLLING, clock: ctx.clock });
      if (isComplete !== true)
        problems.push(
          `the Sentinel ${formatHostPort(sentinel)} has not rediscovered all other old Sentinels: run SENTINEL CKQUORUM ${name} there to check that it can fail over`,
        );
    }).catch((error: unknown) =>
      problems.push(
        `the Sentinel ${formatHostPort(sentinel)} may still count the cluster's Sentinels (${describeError(error)}): run SENTINEL RESET ${name} there`,
      ),
    );
  }
  return problems;
}

/**
 * Removes the master and the cluster's credentials from the old Sentinels, so that only the cluster's
 * Sentinels monitor it.
 *
 * @returns one warning for each Sentinel that is neither retired nor known to be stopped
 */
export async function retireOldSentinels(
  ctx: Context,
  { sentinels }: Pick<ExternalMaster, "sentinels">,
  login: ExternalMasterCredentials,
): Promise<string[]> {
  const { name } = ctx.topology;
  const warnings = sentinels.map((sentinel) =>
    withOldSentinel(sentinel, login, async (redis): Promise<string[]> => {
      await callAllOrThrow(redis, buildAclRevokeCommands(listUsersToGrant(ctx, "sentinel"), sentinel));
      await redis.call("SENTINEL", "REMOVE", name).catch((error: unknown) => {
        // An earlier run has already removed the master.
        // allow-text-match: an error reply of Sentinel
        if (!describeError(error).includes("No such master")) throw error;
      });
      return [];
    }).catch((error: unknown) =>
      isCausedBy(error, "refused")
        ? []
        : [
            `the old Sentinel ${formatHostPort(sentinel)} may still monitor the master and take part in failovers (${describeError(error)}): unless it is permanently stopped, run SENTINEL REMOVE ${name} there`,
          ],
    ),
  );
  return (await Promise.all(warnings)).flat();
}

function isCausedBy(error: unknown, kind: RedisErrorKind): boolean {
  return error instanceof Error && error.cause instanceof RedisError && error.cause.kind === kind;
}

async function withOldSentinel<T>(
  sentinel: Parameters<typeof connectToExternalServer>[0],
  login: ExternalMasterCredentials,
  use: (redis: RedisConnection) => Promise<T>,
): Promise<T> {
  try {
    const redis = await connectToExternalServer(sentinel, login);
    return await use(redis).finally(() => redis.close());
  } catch (cause) {
    throw new VedetteError(`contacting the Sentinel ${formatHostPort(sentinel)}: ${describeError(cause)}`, {
      cause,
      next: adviseOnSentinelFailure(cause, login.username),
    });
  }
}

/** Returns the remedy for a failed request to an old Sentinel, which must accept the old server's login. */
export function adviseOnSentinelFailure(cause: unknown, username: ExternalLogin["username"]): string {
  if (!(cause instanceof RedisError && cause.kind === "auth"))
    return "check that the Sentinel is running and reachable from this host";
  // The rule `>` adds a password, so the Sentinel's clients and peers can keep theirs.
  const rules =
    (username ?? "default") === "default" ? "default >PASSWORD" : `${username} on >PASSWORD +@all`;
  return `the old Sentinels must also accept the server's login: run ACL SETUSER ${rules} and SENTINEL FLUSHCONFIG on each, with the password in REDISCLI_AUTH; their own password stays valid`;
}
