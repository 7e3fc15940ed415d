import { isNearMaxClients } from "../../../cluster/resources/client-limits.ts";
import { ACTIVITY_REFRESH_MS, type CrowdedNodes } from "../../../cluster/resources/node-activity-report.ts";
import type { NodeId } from "../../../config/topology.ts";
import { withNodeConnection, type ObservingContext } from "../../../engine/context.ts";
import type { SupervisorTask } from "../../../engine/supervisor-task.ts";
import type { ConnectionPool } from "../../../redis/connection-pool.ts";
import { RedisError } from "../../../redis/redis-error.ts";
import { CROWDED_NODES_RECORD } from "../../../state/state-records.ts";
import { summarizeClients } from "./client-groups.ts";

/** The shortest time between two listings when nodes approach or leave their limit, in ms. */
const MIN_INTERVAL_MS = 5_000;
const RECORDED_GROUPS = 3;

/**
 * Creates the task that records who holds the connections of each replica and Sentinel that is close to `maxclients`.
 * `MasterActivityTask` does so for the master.
 *
 * @param pool the supervisor's connections, because a full server accepts no new one
 */
export function createCrowdedNodesTask(ctx: ObservingContext, pool: ConnectionPool): SupervisorTask {
  const { store } = ctx.runtime;
  let last: { key: string; at: number } | null = null;
  const listGroups = async (node: NodeId): Promise<CrowdedNodes> => {
    try {
      const list = await withNodeConnection({ ...ctx, connections: pool }, node, (redis) =>
        redis.call("CLIENT", "LIST"),
      );
      const clientGroups = summarizeClients(String(list), []).groups.slice(0, RECORDED_GROUPS);
      const clients = String(list).trimEnd().split("\n").length;
      return [{ node, time: ctx.clock.now(), clients, clientGroups }];
    } catch (error) {
      if (!(error instanceof RedisError)) throw error;
      return []; // the finding then names no client
    }
  };
  return {
    name: "crowded-nodes",
    timeoutMs: 60_000,
    async run({ nodes, sentinels, master }, signal) {
      const ids = [...nodes, ...sentinels]
        .filter((each) => each.node !== master?.node && isNearMaxClients(each))
        .map(({ node }) => node);
      const key = ids.join(" ");
      const unchangedPauseMs = key === "" ? Infinity : ACTIVITY_REFRESH_MS;
      if (
        last !== null &&
        ctx.clock.monotonic() - last.at < (key === last.key ? unchangedPauseMs : MIN_INTERVAL_MS)
      )
        return;
      const crowded: CrowdedNodes = [];
      // One at a time, because the replies of all nodes together can exceed the supervisor's heap.
      for (const id of ids) crowded.push(...(await listGroups(id)));
      if (signal.aborted) return;
      if (crowded.length > 0 || (await store.read(CROWDED_NODES_RECORD)) !== null)
        await store.write(CROWDED_NODES_RECORD, crowded.length === 0 ? null : crowded, { synced: false });
      last = { key, at: ctx.clock.monotonic() };
    },
  };
}
