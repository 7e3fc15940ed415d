import { VedetteError } from "../../base/errors.ts";
import { advise, vedette } from "../../base/remedy.ts";
import type { Snapshot } from "../../cluster/snapshot.ts";
import type { AclUser } from "../../config/acl-users.ts";
import type { NodeId } from "../../config/topology.ts";
import { awaitCluster } from "../../engine/actions/await-cluster.ts";
import { closeDefaultUserSessions, closeUserConnections } from "../../engine/actions/user-connections.ts";
import { SETTLE_TIMEOUT_MS } from "../../engine/common-steps.ts";
import { queryNode, requireNode, type Context } from "../../engine/context.ts";
import { isUserDefinedOnNode, resolveAclUserName } from "./password-steps.ts";

/**
 * Closes the connections of these users on one server, except for the caller's. Call it once their old passwords
 * are removed.
 *
 * Replication links close last, one at a time, so that the master keeps enough replicas for `min-replicas-to-write`.
 * A replica reconnects at once, with a partial resync (replicationHandleMasterDisconnection).
 * @throws {VedetteError} if a replica stays too far behind for that
 */
export async function endUserSessions(ctx: Context, id: NodeId, users: readonly AclUser[]): Promise<void> {
  const node = requireNode(ctx.topology, id);
  const links: string[] = [];
  for (const user of users.filter((each) => isUserDefinedOnNode(ctx.topology, node, each))) {
    const name = resolveAclUserName(ctx.topology, user);
    if (user === "application" || user === "replication")
      links.push(...(await closeUserConnections(ctx, node, name, { keepsReplicas: true })));
    else await queryNode(ctx, node, "CLIENT", "KILL", "USER", name);
  }
  if (users.includes("operator")) await closeDefaultUserSessions(ctx, node);
  for (const link of links) {
    await waitUntilReplicasCanResume(ctx, id);
    await queryNode(ctx, node, "CLIENT", "KILL", "ID", link);
  }
  if (links.length > 0) await waitUntilReplicasCanResume(ctx, id);
}

async function waitUntilReplicasCanResume(ctx: Context, id: NodeId): Promise<void> {
  const [, backlogBytes] = (await queryNode(ctx, id, "CONFIG", "GET", "repl-backlog-size")) as string[];
  const { missing } = await awaitCluster(ctx, {
    missing: (snapshot) => listResumeBlockers(snapshot, id, Number(backlogBytes)),
    stallTimeoutMs: SETTLE_TIMEOUT_MS,
    reportProgress: true,
  });
  if (missing.length === 0) return;
  throw new VedetteError(
    `closing the replication links of ${id}: ${missing.join("; ")}; the old passwords are removed, but some links that used them are still open`,
    {
      next: advise`wait until ${vedette`status`} shows all replicas in sync, then run ${vedette`rotate --commit`}`,
    },
  );
}

/**
 * Returns why closing a replication link of the node `id` could now cause a full resync, or leave it with two replicas
 * fewer. Half of the backlog stays free for the writes during the reconnection.
 */
export function listResumeBlockers({ nodes }: Snapshot, id: NodeId, backlogBytes: number): string[] {
  const server = nodes.find(({ node }) => node === id);
  // Only a foreign client replicates from a replica.
  if (server?.role === "replica") return [];
  const replicas = nodes.filter(({ node }) => node !== id);
  const blockers = replicas.flatMap(({ node, link, lagBytes }) => {
    if (link !== "up" || lagBytes === null) return [`${node} is not in sync`];
    return lagBytes > backlogBytes / 2 ? [`${node} is behind by more than half of repl-backlog-size`] : [];
  });
  // A replica may not have noticed yet that its link is closed.
  const isMissingLink = (server?.connectedReplicas ?? 0) < replicas.length;
  return blockers.length === 0 && isMissingLink ? [`a replica has not reconnected to ${id} yet`] : blockers;
}
