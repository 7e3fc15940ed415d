import { authLines, passwordHash } from "../../../runtimes/auth-lines.ts";
import { NO_SCRIPTS } from "../../../runtimes/for-now.ts";
import { SCRIPTS_REFUSED } from "../../../runtimes/notes.ts";
import { closed, OLD_CLIENTS, OLD_WAY } from "../../../runtimes/old-way.ts";
import { allNodes, type ClusterNode } from "../../../topology/model.ts";
import { withNode, type Context } from "../../context.ts";
import { renewProxy } from "../companions.ts";
import { persist } from "../set-settings.ts";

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

/** From then on clients come in as the topology says, and in no other way. Who is connected stays. */
export async function endOldWay(ctx: Context): Promise<void> {
  const { store } = ctx.runtime;
  const way = closed(await store.read(OLD_WAY));
  // The decision stands even if the command is killed on the way.
  await store.write(OLD_WAY, way);
  for (const node of allNodes(ctx.topology)) {
    const names = (way?.users[node.kind] ?? []).map(([name]) => name);
    const users = await usersNow(ctx, node.kind);
    if (names.length === 0) continue;
    await withNode(ctx, node, async (redis) => {
      for (const name of names) {
        const [user = "", ...rules] = users.find(([each]) => each === name) ?? [];
        if (user === "") await redis.call("ACL", "DELUSER", name ?? "");
        else await redis.call("ACL", "SETUSER", user, "reset", ...rules);
      }
      await persist(redis, node);
    });
  }
  await renewProxy(ctx);
  await store.write(OLD_WAY, null);
  await store.write(OLD_CLIENTS, null);
  ctx.report("clients come in as vedette.yaml says, and in no other way");
}
