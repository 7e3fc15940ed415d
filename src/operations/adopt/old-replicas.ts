import type { Address } from "../../cluster/snapshot.ts";
import { explain } from "../../errors.ts";
import { askInfo, type RedisConnection } from "../../redis/client.ts";
import { replicationInfo } from "../../redis/info.ts";
import { userBehind } from "../../redis/peer.ts";
import type { Guest } from "../../runtimes/notes.ts";
import { rewriteConfigFile } from "../actions/config-file.ts";
import { connectTo, isAddressOf, type Login } from "./server.ts";
import { nameOf } from "./why-not.ts";

type OldReplica = NonNullable<Guest["replicas"]>[number];

/** Reads what a rollback must restore on each replica of the old server. The priority is null if the replica cannot be queried. */
export function readReplicas(replicas: readonly Address[], login: Login): Promise<OldReplica[]> {
  return Promise.all(
    replicas.map(async ({ host, port }) => {
      const replica = { host, port, owner: await userBehind({ host, port }).catch(() => null) };
      const info = await withReplica(replica, login, (redis) => askInfo(redis, "replication")).catch(
        () => null,
      );
      return { ...replica, priority: info === null ? null : replicationInfo(info).priority };
    }),
  );
}

/**
 * Points the old server's replicas back at it, in memory and in their configuration files. After a switchover the Sentinels have
 * attached them to a node of the cluster.
 *
 * @param isFinal also restore `replica-priority`, which the operator had to set to 0 for the switchover
 * @returns one message for each replica that could not be restored
 */
export async function restoreReplicas(guest: Guest, login: Login, isFinal: boolean): Promise<string[]> {
  const problems: string[] = [];
  for (const replica of guest.replicas ?? []) {
    const priority = isFinal ? replica.priority : null;
    try {
      await withReplica(replica, login, (redis) => restoreReplica(redis, guest, priority));
      if (isFinal && priority === null)
        problems.push(
          `the original replica-priority of ${nameOf(replica)} is unknown: check it with CONFIG GET replica-priority there`,
        );
    } catch (error) {
      const commands = [
        `REPLICAOF ${guest.host} ${guest.port}`,
        ...(priority === null ? [] : [`CONFIG SET replica-priority ${priority}`]),
        "CONFIG REWRITE",
      ];
      problems.push(
        `the replica ${nameOf(replica)} was not restored (${explain(error)}): run ${commands.join(", ")} there`,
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
  const { role, masterHost, masterPort } = replicationInfo(await askInfo(redis, "replication"));
  if (role !== "replica") throw new Error("it is a master now, and REPLICAOF would discard its writes");
  if (!(await isAddressOf(server, masterHost, masterPort)))
    await redis.call("REPLICAOF", server.host, server.port);
  if (priority !== null) await redis.call("CONFIG", "SET", "replica-priority", priority);
  await rewriteConfigFile(redis);
}

async function withReplica<T>(
  replica: Omit<OldReplica, "priority">,
  login: Login,
  use: (redis: RedisConnection) => Promise<T>,
): Promise<T> {
  const redis = await connectTo(replica, login);
  return use(redis).finally(() => redis.close());
}
