import { lookup } from "node:dns/promises";
import { checkServerIdentity, type ConnectionOptions } from "node:tls";
import { stretchTimeout } from "../../base/cpu-starvation.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { createRefusalError, describeError, VedetteError } from "../../base/errors.ts";
import { formatAdvice } from "../../base/program-name.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { ConnectionCredentials } from "../../redis/access.ts";
import { connect, queryInfo, type RedisConnection } from "../../redis/connection.ts";
import { getKeyspaceInfo, getMemoryInfo, getReplicationInfo } from "../../redis/info.ts";
import { findServerUid } from "../../redis/socket-owner.ts";
import {
  EXTERNAL_MASTER_RECORD,
  EXTERNAL_MASTER_LOGIN_RECORD,
  type ExternalMaster,
} from "../../state/adoption-records.ts";
import { isIpAddress } from "../../config/names-and-addresses.ts";
import { RUNTIME_TRAITS } from "../../config/runtime-traits.ts";
import { rewriteConfigFile } from "../../engine/actions/config-rewrite.ts";
import { readReplicationErrorBaseline } from "../../engine/actions/replication-errors.ts";
import { QUERY_TIMEOUT_MS, trustExternalMasterOsUser, type Context } from "../../engine/context.ts";
import { observeCluster } from "../../engine/observe-cluster.ts";
import {
  planExternalAclGrant,
  buildAclGrantCommands,
  buildAclRevokeCommands,
  buildReplicationLoginCommands,
  callAllOrThrow,
  listUsersToGrant,
} from "./access-grants.ts";
import { formatHostPort, type ExternalMasterStatus } from "./adoption-preconditions.ts";
import { sumKeyCounts } from "../../data/catalog/backup-manifest.ts";

/** The operator's login on the external master. */
export type ExternalLogin = Pick<ConnectionCredentials, "username" | "password">;

/** That login, with the TLS options of `getExternalTls`. */
export type ExternalMasterCredentials = ExternalLogin & Pick<ConnectionCredentials, "tls">;

/**
 * Returns the TLS options for the old deployment, or null if the cluster has TLS off. They work whether or not the
 * cluster trusts `ca` yet, and accept only a certificate that lists the server's address.
 */
export function getExternalTls(
  { access: { tls } }: Context,
  ca: string | null | undefined,
): ConnectionOptions | null {
  return tls && { ...tls, ca: [tls.ca ?? [], ca ?? []].flat(), checkServerIdentity };
}

/**
 * Parses `HOST:PORT` and resolves a host name to an IPv4 address, because replicas and Sentinels report IP
 * addresses.
 *
 * @throws VedetteError if the text is malformed or the name does not resolve
 */
export async function resolveServerAddress(text: string): Promise<Address> {
  const [, name = "", port = ""] = /^\[?([^\]]+)\]?:(\d+)$/.exec(text) ?? [];
  if (name === "" || Number(port) < 1 || Number(port) > 65_535)
    throw new VedetteError(`adopting ${text}: the address must be HOST:PORT`, {
      next: advise`run, for example, ${vedette`adopt 10.0.0.5:6379`}`,
    });
  if (isIpAddress(name)) return { host: name, port: Number(port) };
  try {
    return { host: (await lookup(name, { family: 4 })).address, port: Number(port) };
  } catch (cause) {
    throw new VedetteError(`adopting ${text}: cannot resolve the host name ${name}`, { cause });
  }
}

/**
 * Returns true if the host (name or IP address) and port that a replica or Sentinel reports refer to
 * `server`.
 */
export async function isAddressOf(
  server: Address,
  host: string | null,
  port: number | null,
): Promise<boolean> {
  if (host === null || port !== server.port) return false;
  if (host === server.host) return true;
  const resolved = await lookup(host, { all: true }).catch(() => []);
  return resolved.some(({ address }) => address === server.host);
}

/**
 * Connects and authenticates to an external server. If an `owner` is recorded, the password is not sent when
 * another local user has since taken the port. A null `owner` (a remote server) trusts no local listener.
 *
 * @throws RedisError if the server is unreachable, rejects the credentials, or has another owner
 */
export function connectToExternalServer(
  { host, port, owner }: Address & { owner?: number | null | undefined },
  { username, password, tls }: ExternalMasterCredentials,
): Promise<RedisConnection> {
  const owners = owner === undefined ? {} : { trustedUids: owner === null ? [] : [owner] };
  return connect({
    host,
    port,
    username,
    password,
    tls,
    ...owners,
    timeoutMs: stretchTimeout(3 * QUERY_TIMEOUT_MS),
  });
}

/**
 * Connects to the external master with the cluster's own credentials. Verifies the owner of the port, because
 * another local user may have taken it.
 */
export async function connectWithClusterCredentials(
  ctx: Context,
  externalMaster: ExternalMaster,
): Promise<RedisConnection> {
  const { access } = await trustExternalMasterOsUser(ctx);
  return connect({
    ...access,
    tls: getExternalTls(ctx, externalMaster.ca),
    host: externalMaster.host,
    port: externalMaster.port,
    timeoutMs: stretchTimeout(3 * QUERY_TIMEOUT_MS),
  });
}

/** Reads the external master's cluster mode, replication source, key counts and memory usage from `INFO`. */
export async function inspectExternalMaster(
  redis: RedisConnection,
): Promise<Omit<ExternalMasterStatus, "monitoredAs" | "sentinelCount">> {
  const info = await queryInfo(redis, "everything");
  const { masterHost, masterPort } = getReplicationInfo(info);
  const { usedBytes, backlogBytes } = getMemoryInfo(info);
  return {
    isCluster: info.get("cluster")?.get("cluster_enabled") === "1",
    replicaOf: masterHost === null || masterPort === null ? null : { host: masterHost, port: masterPort },
    keys: getKeyspaceInfo(info),
    bytes: usedBytes === null ? null : usedBytes - (backlogBytes ?? 0),
  };
}

/**
 * Records the external master's original settings before any of them are changed, so that they can be
 * restored.
 *
 * @throws VedetteError if the cluster's ACL users cannot be created on that server
 */
export async function recordExternalMaster(
  ctx: Context,
  redis: RedisConnection,
  server: Address,
  deployment: Pick<ExternalMaster, "sentinels" | "replicas" | "ca">,
  { username, password }: ExternalLogin,
): Promise<ExternalMaster> {
  const grant = await planExternalAclGrant(redis, formatHostPort(server), listUsersToGrant(ctx, "redis"));
  const externalMaster: ExternalMaster = {
    ...server,
    ...grant,
    since: ctx.clock.now(),
    priority: (await getConfigValue(redis, "replica-priority")) ?? "100",
    owner: await findServerUid(server),
    isSynced: false,
    ...deployment,
    errorBaseline: await readReplicationErrorBaseline(redis),
  };
  const { store } = ctx.runtime;
  const masteruser = (await getConfigValue(redis, "masteruser")) ?? "";
  const masterauth = (await getConfigValue(redis, "masterauth")) ?? "";
  await store.write(EXTERNAL_MASTER_LOGIN_RECORD, { masteruser, masterauth, username, password });
  await store.write(EXTERNAL_MASTER_RECORD, externalMaster);
  return externalMaster;
}

/** Deletes the state records of the external master, including its credentials. */
export async function deleteExternalMasterRecords(ctx: Context): Promise<void> {
  const { store } = ctx.runtime;
  await store.write(EXTERNAL_MASTER_RECORD, null);
  await store.write(EXTERNAL_MASTER_LOGIN_RECORD, null);
  // The adoption has ended, so its command cannot be repeated.
  await updateHostStartFiles(ctx).catch((err: unknown) =>
    ctx.report(
      formatAdvice(
        advise`a restarted node may still accept the old server as its master (${describeError(err)}); run ${vedette`up`}`,
      ),
      { level: "warn", err },
    ),
  );
}

/**
 * Updates the external master in the start files on Linux hosts. systemd restarts a node with its existing files, and
 * the node refuses a master that they do not name (`is_trusted_master` in assets/lib/start-redis.sh).
 */
export async function updateHostStartFiles({ topology, runtime }: Context): Promise<void> {
  if (RUNTIME_TRAITS[topology.runtime].deploysOverSsh) await runtime.stateDirectory.bind();
}

/** Returns the value of a setting, or null if the server does not have it. */
export async function getConfigValue(redis: RedisConnection, name: string): Promise<string | null> {
  const reply = await redis.call("CONFIG", "GET", name);
  return Array.isArray(reply) && reply[1] !== undefined ? String(reply[1]) : null;
}

/**
 * Configures the external master to accept the cluster's nodes and Sentinels, and to authenticate to the
 * nodes once it replicates from them.
 *
 * Adds the users of `vedette.yaml` by their password hashes. The server's existing users and clients are not
 * affected.
 */
export async function grantAccessOnExternalMaster(
  ctx: Context,
  redis: RedisConnection,
  externalMaster: ExternalMaster,
): Promise<void> {
  await callAllOrThrow(redis, [
    ...buildAclGrantCommands(listUsersToGrant(ctx, "redis"), externalMaster),
    ...buildReplicationLoginCommands(ctx),
    // The server is kept only for rollback, so Sentinel must never promote it.
    ["CONFIG", "SET", "replica-priority", "0"],
  ]);
}

/**
 * Saves the grant in the external master's configuration file, if that server has an AOF. A restart would otherwise
 * lock out the nodes and all Sentinels, which then promote a node while the server keeps accepting writes.
 *
 * Without an AOF the server may restart with old data or none. The lockout then keeps the nodes from copying that.
 * A failure is only reported, because the adoption works as long as the server keeps running.
 */
export async function saveGrantOnExternalMaster(ctx: Context, redis: RedisConnection): Promise<void> {
  try {
    if ((await getConfigValue(redis, "appendonly")) === "yes") await rewriteConfigFile(redis);
  } catch (err) {
    ctx.report(
      `the configuration file of ${formatHostPort(redis)} was not rewritten (${describeError(err)}); do not restart that server during the migration, or its later writes may be lost`,
      { level: "warn", err },
    );
  }
}

/**
 * Restores the settings and ACL users that `grantAccessOnExternalMaster` has changed.
 *
 * @returns a message if the original replication credentials are unknown
 */
export async function restoreExternalMasterSettings(
  ctx: Context,
  redis: RedisConnection,
  externalMaster: ExternalMaster,
): Promise<string[]> {
  const original = await ctx.runtime.store.read(EXTERNAL_MASTER_LOGIN_RECORD);
  await callAllOrThrow(redis, [
    ["CONFIG", "SET", "replica-priority", externalMaster.priority],
    ["CONFIG", "SET", "masteruser", original?.masteruser ?? ""],
    ["CONFIG", "SET", "masterauth", original?.masterauth ?? ""],
  ]);
  // Only after the settings succeeded: a resumed rollback takes the removed users as proof that they did.
  await callAllOrThrow(redis, buildAclRevokeCommands(listUsersToGrant(ctx, "redis"), externalMaster));
  if (original !== null) return [];
  return [
    `the original masteruser and masterauth of ${formatHostPort(externalMaster)} are unknown: if it had any, set them with CONFIG SET there`,
  ];
}

/**
 * The key counts of the external master and the cluster. They are only shown to the operator, because ongoing
 * writes can make them differ.
 */
export interface AdoptionKeyCounts {
  external: number;
  cluster: number;
}

/** Counts the keys on the external master and on the cluster's first node. */
export async function countAdoptionKeys(
  ctx: Context,
  externalMaster: ExternalMaster,
): Promise<AdoptionKeyCounts> {
  const redis = await connectWithClusterCredentials(ctx, externalMaster);
  const externalStatus = await inspectExternalMaster(redis).finally(() => redis.close());
  const [first] = (await observeCluster(ctx)).nodes;
  return { external: sumKeyCounts(externalStatus.keys), cluster: sumKeyCounts(first?.keys ?? {}) };
}

/**
 * Returns the login that the user provided or, if it has no password, the one saved when the server was
 * adopted.
 */
export async function resolveLogin(
  ctx: Context,
  { ca }: ExternalMaster,
  providedLogin: ExternalLogin,
): Promise<ExternalMasterCredentials> {
  const saved =
    providedLogin.password === null ? await ctx.runtime.store.read(EXTERNAL_MASTER_LOGIN_RECORD) : null;
  const { username, password } = saved ?? providedLogin;
  return { username, password, tls: getExternalTls(ctx, ca) };
}

/** Returns the record of the server that is being adopted, and throws a refusal if there is none. */
export async function requireExternalMaster({ runtime, topology }: Context): Promise<ExternalMaster> {
  const externalMaster = await runtime.store.read(EXTERNAL_MASTER_RECORD);
  if (externalMaster !== null) return externalMaster;
  throw createRefusalError(
    `no server is being adopted into ${topology.name}`,
    advise`run ${vedette`adopt HOST:PORT`} to start an adoption`,
  );
}
