import { VedetteError } from "../../../base/errors.ts";
import { renderAuthLines, formatPasswordHashRule } from "../../../runtimes/shared/node-config/auth-config.ts";
import {
  toClosingLegacyAccess,
  LEGACY_ACCESS_CLIENTS_RECORD,
  LEGACY_ACCESS_RECORD,
} from "../../../state/legacy-access-record.ts";
import { listAllNodes, type ClusterNode, type NodeId } from "../../../config/topology.ts";
import { withNodeConnection, type Context } from "../../../engine/context.ts";
import { applyProxyOverrides } from "../../../engine/actions/aux-service-steps.ts";
import { persistNodeConfig, buildSetUserCommand } from "../../../engine/actions/node-settings.ts";

/**
 * Returns the configured users for a kind of node, each as a name followed by its `ACL SETUSER` rules. The
 * first is always `default`.
 */
export async function listDesiredAclUsers(ctx: Context, kind: ClusterNode["kind"]): Promise<string[][]> {
  const { topology, secrets } = ctx;
  const [node] = topology[kind].nodes;
  const configured = renderAuthLines(topology, node, secrets).flatMap(({ name, args }) =>
    name === "user" ? [args] : [],
  );
  if (configured.some(([user]) => user === "default")) return configured;
  const { passwords } = secrets;
  const password = passwords === null ? "nopass" : formatPasswordHashRule(passwords.application);
  return [["default", "on", password, "~*", "&*", "+@all"], ...configured];
}

/** Records the decision to disable legacy access. The supervisor completes it if the command is interrupted. */
export async function markLegacyAccessClosing({ runtime: { store } }: Context): Promise<void> {
  await store.write(LEGACY_ACCESS_RECORD, toClosingLegacyAccess(await store.read(LEGACY_ACCESS_RECORD)));
}

/**
 * Removes the legacy users from every node and reloads the proxy. Call it after `markLegacyAccessClosing`.
 * Existing connections stay open.
 * @param unreachable nodes to skip, which count as failed
 * @throws {VedetteError} if a node could not be updated; all other nodes are updated, and the record stays
 *   for the next attempt
 */
export async function disableLegacyAccess(ctx: Context, unreachable: readonly NodeId[] = []): Promise<void> {
  const { store } = ctx.runtime;
  const users = (await store.read(LEGACY_ACCESS_RECORD))?.users ?? { redis: [], sentinel: [] };
  const nodes = listAllNodes(ctx.topology).filter(({ kind }) => users[kind].length > 0);
  const failed: NodeId[] = [];
  let cause: unknown;
  for (const node of nodes) {
    if (unreachable.includes(node.id)) failed.push(node.id);
    else
      await removeLegacyUsers(ctx, node, users[node.kind]).catch((error: unknown) => {
        failed.push(node.id);
        cause ??= error;
      });
  }
  await applyProxyOverrides(ctx);
  if (failed.length > 0)
    throw new VedetteError(`could not remove the previous users from ${failed.join(", ")}`, {
      cause,
      next: "run `vedette up --commit` to try again",
    });
  await store.write(LEGACY_ACCESS_RECORD, null);
  await store.write(LEGACY_ACCESS_CLIENTS_RECORD, null);
  ctx.report("legacy access disabled; clients must use the access settings in vedette.yaml");
}

async function removeLegacyUsers(
  ctx: Context,
  node: ClusterNode,
  legacy: readonly string[][],
): Promise<void> {
  const users = await listDesiredAclUsers(ctx, node.kind);
  await withNodeConnection(ctx, node, async (redis) => {
    for (const [name = ""] of legacy) {
      const configured = users.find(([each]) => each === name);
      if (configured === undefined) await redis.call("ACL", "DELUSER", name);
      else await redis.call(...buildSetUserCommand(configured));
    }
    await persistNodeConfig(redis, node);
  });
}
