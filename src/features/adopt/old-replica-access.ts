import { describeError } from "../../base/errors.ts";
import type { Context } from "../../engine/context.ts";
import type { RedisConnection } from "../../redis/connection.ts";
import { EXTERNAL_MASTER_LOGIN_RECORD, type ExternalMaster } from "../../state/adoption-records.ts";
import {
  buildAclGrantCommands,
  buildAclRevokeCommands,
  buildReplicationLoginCommands,
  callAllOrThrow,
  listUsersToGrant,
  planExternalAclGrant,
} from "./access-grants.ts";
import { formatHostPort } from "./adoption-preconditions.ts";
import {
  connectToExternalServer,
  getConfigValue,
  type ExternalMasterCredentials,
} from "./external-master.ts";

// ACL users are not replicated. Without them, no Sentinel could read an old replica's priority, which the switchover
// needs, and the replica could not follow a node afterward.

/**
 * Gives the old replicas the cluster's users and its replication login, after recording what they had. Call it once
 * their master accepts that login. A replica that fails is only reported, because it may be stopped.
 */
export async function grantAccessOnOldReplicas(
  ctx: Context,
  { replicas = [] }: ExternalMaster,
  login: ExternalMasterCredentials,
): Promise<void> {
  if (ctx.topology.security.auth !== "acl") return;
  for (const replica of replicas)
    await connectToExternalServer(replica, login)
      .then((redis) => grantAccess(ctx, redis).finally(() => redis.close()))
      .catch((err: unknown) =>
        ctx.report(
          `the replica ${formatHostPort(replica)} did not get the cluster's users (${describeError(err)}); stop it before the switchover`,
          { level: "warn", err },
        ),
      );
}

async function grantAccess(ctx: Context, redis: RedisConnection): Promise<void> {
  const { store } = ctx.runtime;
  const [address, users] = [formatHostPort(redis), listUsersToGrant(ctx, "redis")];
  const record = await store.read(EXTERNAL_MASTER_LOGIN_RECORD);
  if (record === null) throw new Error("the record of the original credentials is missing");
  const original = record.replicas?.[address] ?? {
    ...(await planExternalAclGrant(redis, address, users)),
    masteruser: (await getConfigValue(redis, "masteruser")) ?? "",
    masterauth: (await getConfigValue(redis, "masterauth")) ?? "",
  };
  await store.write(EXTERNAL_MASTER_LOGIN_RECORD, {
    ...record,
    replicas: { ...record.replicas, [address]: original },
  });
  await callAllOrThrow(redis, [
    ...buildAclGrantCommands(users, original),
    ...buildReplicationLoginCommands(ctx),
  ]);
}

/** Reverts `grantAccessOnOldReplicas` on the replica behind `redis`. Can be repeated. */
export async function revokeAccessOnOldReplica(ctx: Context, redis: RedisConnection): Promise<void> {
  const original = (await ctx.runtime.store.read(EXTERNAL_MASTER_LOGIN_RECORD))?.replicas?.[
    formatHostPort(redis)
  ];
  if (original === undefined) return;
  const users = listUsersToGrant(ctx, "redis");
  await callAllOrThrow(redis, [
    ["CONFIG", "SET", "masteruser", original.masteruser],
    ["CONFIG", "SET", "masterauth", original.masterauth],
    // Add the passwords first, because removing one that a user no longer has is an error.
    ...buildAclGrantCommands(users, { users: [], shared: original.shared }),
    ...buildAclRevokeCommands(users, original),
  ]);
}
