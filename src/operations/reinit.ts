import type { Snapshot } from "../cluster/snapshot.ts";
import { explain, VedetteError, untouched } from "../errors.ts";
import type { DataRoom } from "../runtimes/node-data.ts";
import type { NodeId } from "../topology/model.ts";
import { assertCan, withoutOwnOperation } from "./preconditions.ts";
import { requireNode, underLease, type Context } from "./context.ts";
import { look } from "./look.ts";
import { refuseUnread } from "./plans/refuse-start.ts";
import { costsOfReinit, planReinit, tooLittleRoom, type ReinitRequest } from "./plans/plan-reinit.ts";
import { assertRehearsed } from "./rehearsal/rehearse.ts";
import { run } from "./run/runner.ts";
import type { Step } from "./steps.ts";
import { assertShown, type Verb } from "./verb.ts";

export interface ReinitPlan {
  steps: Step[];
  room: DataRoom;
  /** The costs to the cluster meanwhile. */
  costs: string[];
}

export const reinitVerb: Verb<
  ReinitRequest,
  ReinitPlan,
  { node: NodeId; state: "in-sync"; seconds: number }
> = {
  propose: async (ctx, request) => ({
    plan: await plan(ctx, request, await look(ctx)),
    question: { text: `Rebuild ${request.node}?`, answer: "yes" },
  }),
  run: async (ctx, request, { costs }) => {
    const begun = ctx.clock.monotonic();
    await reinit(ctx, request, costs);
    return { node: request.node, state: "in-sync", seconds: (ctx.clock.monotonic() - begun) / 1000 };
  },
};

/**
 * Rebuilds a replica from its master's data.
 *
 * @param shown the costs that a person has agreed to: it is refused if it has another one by now
 */
export async function reinit(ctx: Context, request: ReinitRequest, shown?: readonly string[]): Promise<void> {
  await assertRehearsed(ctx); // it comes back with what the topology says now
  await underLease(ctx, `reinit ${request.node}`, "change", async (lease) => {
    const { steps, costs } = await plan(ctx, request, withoutOwnOperation(await look(ctx)));
    assertShown(`rebuilding ${request.node}`, costs, shown ?? costs);
    try {
      await run(ctx, `reinit ${request.node}`, lease, steps);
    } catch (error) {
      throw await withPlace(ctx, request.node, error);
    }
  });
}

/** The plan that `reinit` would carry out now. Throws when it is not allowed; nothing was touched then. */
async function plan(ctx: Context, request: ReinitRequest, snapshot: Snapshot): Promise<ReinitPlan> {
  const doing = `rebuilding ${request.node}`;
  const node = requireNode(ctx.topology, request.node);
  assertCan(ctx, snapshot, { operation: "reinit", node: request.node }, doing);
  const [processes, records] = await Promise.all([ctx.runtime.inspect(), ctx.runtime.records()]);
  refuseUnread(ctx.topology, { records, processes }, [request.node]);
  const room = await ctx.runtime.data.room(request.node);
  const lack = tooLittleRoom(snapshot, room, request.keep);
  if (lack !== null) {
    const next = request.keep
      ? "make room; or copy its old data elsewhere, and have it deleted first: --no-keep"
      : "make room on the disk of its data directory";
    throw untouched(`${doing}: ${lack}`, next);
  }
  const costs = costsOfReinit(ctx.topology, snapshot, request.node);
  return {
    steps: planReinit(request, ctx.clock.now(), node.kind === "redis" && node.appendOnly),
    room,
    costs,
  };
}

/** The old data may be all that somebody has left to look into. */
async function withPlace(ctx: Context, node: NodeId, error: unknown): Promise<unknown> {
  const { aside } = await ctx.runtime.data.room(node);
  if (aside.length === 0) return error;
  const next = error instanceof VedetteError && error.next !== null ? `${error.next}; then ` : "";
  return new VedetteError(`${explain(error)}; its old data is kept in ${aside.join(" and ")}`, {
    cause: error,
    next: `${next}vedette reinit ${node} again, which deletes it once the node is in sync`,
  });
}
