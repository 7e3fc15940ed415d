import type { Address } from "../../cluster/snapshot.ts";
import { describeError } from "../../base/errors.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import { getReplicationInfo } from "../../redis/info.ts";
import { findServerUid } from "../../redis/socket-owner.ts";
import type { ExternalMaster } from "../../state/adoption-records.ts";
import { rewriteConfigFile } from "../../engine/actions/config-rewrite.ts";
import type { Context } from "../../engine/context.ts";
import { revokeAccessOnOldReplica } from "./old-replica-access.ts";
import { connectToExternalServer, isAddressOf, type ExternalMasterCredentials } from "./external-master.ts";
import { formatHostPort } from "./adoption-preconditions.ts";

type OldReplica = NonNullable<ExternalMaster["replicas"]>[number];

/** Reads what a rollback must restore on each replica of the old server. The priority is null if the replica cannot be queried. */
export function readOldReplicaStates(
  replicas: readonly Address[],
  login: ExternalMasterCredentials,
): Promise<OldReplica[]> {
  return Promise.all(
    replicas.map(async ({ host, port }) => {
      const replica = { host, port, owner: await findServerUid({ host, port }).catch(() => null) };
      const info = await withReplica(replica, login, (redis) => queryInfo(redis, "replication")).catch(
        () => null,
      );
      return { ...replica, priority: info === null ? null : getReplicationInfo(info).priority };
    }),
  );
}

/**
 * Points the old server's replicas back at it, in memory and in their configuration files. After a switchover the Sentinels have
 * attached them to a node of the cluster.
 *
 * @param isFinal also restore the users, the replication login, and `replica-priority`, which the operator had to set to 0 for the switchover
 * @returns one message for each replica that could not be restored
 */
export async function restoreOldReplicas(
  ctx: Context,
  externalMaster: ExternalMaster,
  login: ExternalMasterCredentials,
  isFinal: boolean,
): Promise<string[]> {
  const problems: string[] = [];
  for (const replica of externalMaster.replicas ?? []) {
    const priority = isFinal ? replica.priority : null;
    try {
      await withReplica(replica, login, async (redis) => {
        if (isFinal) await revokeAccessOnOldReplica(ctx, redis);
        await restoreReplica(redis, externalMaster, priority);
      });
      if (isFinal && priority === null)
        problems.push(
          `the original replica-priority of ${formatHostPort(replica)} is unknown: check it with CONFIG GET replica-priority there`,
        );
    } catch (error) {
      const commands = [
        `REPLICAOF ${externalMaster.host} ${externalMaster.port}`,
        ...(priority === null ? [] : [`CONFIG SET replica-priority ${priority}`]),
        "CONFIG REWRITE",
      ];
      const access =
        isFinal && ctx.topology.security.auth === "acl"
          ? "check its users, masteruser and masterauth, and "
          : "";
      problems.push(
        `the replica ${formatHostPort(replica)} was not restored (${describeError(error)}): ${access}run ${commands.join(", ")} there`,
      );
    }
  }
  return problems;
}

async function restoreReplica(
  redis: RedisConnection,
  server: Address,
  priority: number | null,
): Promise<void> {
  const { role, masterHost, masterPort } = getReplicationInfo(await queryInfo(redis, "replication"));
  if (role !== "replica")
    throw new Error("the replica has become a master, and REPLICAOF would discard its writes");
  if (!(await isAddressOf(server, masterHost, masterPort)))
    await redis.call("REPLICAOF", server.host, server.port);
  if (priority !== null) await redis.call("CONFIG", "SET", "replica-priority", priority);
  await rewriteConfigFile(redis);
}

async function withReplica<T>(
  replica: Omit<OldReplica, "priority">,
  login: ExternalMasterCredentials,
  use: (redis: RedisConnection) => Promise<T>,
): Promise<T> {
  const redis = await connectToExternalServer(replica, login);
  return use(redis).finally(() => redis.close());
}
