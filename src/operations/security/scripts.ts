import { SCRIPTS_REFUSED } from "../../runtimes/notes.ts";
import { underLease, type Context } from "../context.ts";
import { look } from "../look.ts";
import { assertOurs } from "../preconditions.ts";
import { run } from "../run/runner.ts";
import type { Verb } from "../verb.ts";

/** Gives the application its scripts back. A node that is down has them from its next start on. */
export const allowScriptsVerb: Verb<null, object, { changed: boolean }> = {
  doing: ({ name }) => `giving the application of ${name} its scripts back`,
  propose: async () => ({ plan: {}, question: null }),
  run: async (ctx) => ({ changed: await allowScripts(ctx) }),
};

/** False when it has them. */
async function allowScripts(ctx: Context): Promise<boolean> {
  await assertOurs(ctx, `giving the application of ${ctx.topology.name} its scripts back`);
  const name = "acl --allow-scripts";
  return underLease(ctx, name, "change", async (lease) => {
    if ((await ctx.runtime.store.read(SCRIPTS_REFUSED)) === null) return false;
    await ctx.runtime.store.write(SCRIPTS_REFUSED, null);
    const { nodes } = await look(ctx);
    const up = nodes.filter(({ state }) => state === "up").map(({ node }) => node);
    await run(ctx, name, lease, [{ do: "set-users", nodes: up }]);
    return true;
  });
}
