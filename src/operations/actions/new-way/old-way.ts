import { VedetteError } from "../../../errors.ts";
import { authLines, passwordHash } from "../../../runtimes/auth-lines.ts";
import { NO_SCRIPTS } from "../../../runtimes/for-now.ts";
import { SCRIPTS_REFUSED } from "../../../runtimes/notes.ts";
import { closed, OLD_CLIENTS, OLD_WAY } from "../../../runtimes/old-way.ts";
import { allNodes, type ClusterNode, type NodeId } from "../../../topology/model.ts";
import { withNode, type Context } from "../../context.ts";
import { renewProxy } from "../companions.ts";
import { persist, userCommand } from "../set-settings.ts";

/** The users of the topology with their rules, as `ACL SETUSER` takes them; the first is always `default`. */
export async function usersNow(ctx: Context, kind: ClusterNode["kind"]): Promise<string[][]> {
  const { topology, secrets, runtime } = ctx;
  const [node] = topology[kind].nodes;
  const users = authLines(topology, node, secrets).flatMap(({ name, args }) =>
    name === "user" ? [args] : [],
  );
  const { name } = topology.security.application;
  const refused = kind === "redis" && (await runtime.store.read(SCRIPTS_REFUSED)) !== null;
  const own = refused ? users.map((rules) => (rules[0] === name ? [...rules, NO_SCRIPTS] : rules)) : users;
  if (own.some(([user]) => user === "default")) return own;
  const { passwords } = secrets;
  const password = passwords === null ? "nopass" : passwordHash(passwords.application);
  return [["default", "on", password, "~*", "&*", "+@all"], ...own];
}

/** Records the decision to disable legacy access. The supervisor completes it if the command is interrupted. */
export async function markLegacyAccessClosing({ runtime: { store } }: Context): Promise<void> {
  await store.write(OLD_WAY, closed(await store.read(OLD_WAY)));
}

/**
 * Removes the legacy users from every node and reloads the proxy, after `markLegacyAccessClosing`. Existing connections stay open.
 *
 * @param unreachable nodes that are not tried
 * @throws VedetteError if a node could not be updated; all other nodes are updated, and the record stays for the next attempt
 */
export async function endOldWay(ctx: Context, unreachable: readonly NodeId[] = []): Promise<void> {
  const { store } = ctx.runtime;
  const users = (await store.read(OLD_WAY))?.users ?? { redis: [], sentinel: [] };
  const nodes = allNodes(ctx.topology).filter(({ kind }) => users[kind].length > 0);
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
  await renewProxy(ctx);
  if (failed.length > 0)
    throw new VedetteError(`could not remove the previous users from ${failed.join(", ")}`, {
      cause,
      next: "vedette up --finish",
    });
  await store.write(OLD_WAY, null);
  await store.write(OLD_CLIENTS, null);
  ctx.report("clients come in as vedette.yaml says, and in no other way");
}

async function removeLegacyUsers(
  ctx: Context,
  node: ClusterNode,
  legacy: readonly string[][],
): Promise<void> {
  const users = await usersNow(ctx, node.kind);
  await withNode(ctx, node, async (redis) => {
    for (const [name = ""] of legacy) {
      const configured = users.find(([each]) => each === name);
      if (configured === undefined) await redis.call("ACL", "DELUSER", name);
      else await redis.call(...userCommand(configured));
    }
    await persist(redis, node);
  });
}
