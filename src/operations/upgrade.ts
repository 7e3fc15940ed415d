import { runsOther, type Build, type Installed } from "../cluster/build.ts";
import { VedetteError } from "../errors.ts";
import { GUEST, RAN_BEFORE } from "../runtimes/notes.ts";
import type { NodeId, Topology } from "../topology/model.ts";
import type { Context } from "./context.ts";
import { look } from "./look.ts";
import { examineBackups } from "./examine/backups.ts";
import { installedServer } from "./inspect/installed.ts";
import { oneByOne } from "./one-by-one.ts";
import { assertWhole, planOnWhole, type Restarted } from "./restart.ts";
import type { RestartPlan } from "./plans/plan-restart.ts";
import { askWhere, type Proposal, type Verb } from "./verb.ts";

export interface UpgradePlan extends Pick<RestartPlan, "order" | "handsOver" | "costs"> {
  /** The server that is installed, or that of the image. */
  to: Installed;
  /** The nodes that run another one. Empty: there is nothing to do. */
  from: (Build & { node: NodeId })[];
}

export type Upgraded = Restarted & Pick<UpgradePlan, "to">;

/**
 * Has every node run the server that is installed by now, while clients go on. It keeps no record: killed half way, the next call
 * sees who still runs another one. Replicas come first, so that none is ever older than its master, whose data it could not read.
 */
export const upgradeVerb: Verb<object, UpgradePlan, Upgraded> = {
  doing: doingOf,
  propose,
  run: async (ctx, _, { from, to }, signal) => {
    const begun = ctx.clock.monotonic();
    const due = from.map(({ node }) => node);
    await noteWayBack(ctx, from);
    // One that works with the old programs would start nodes with them.
    if ((await ctx.runtime.steward()).running) await ctx.runtime.startSteward();
    const restarted = due.length === 0 ? [] : await oneByOne(ctx, doingOf(ctx.topology), due, signal);
    const { master } = await look(ctx);
    const seconds = Math.round((ctx.clock.monotonic() - begun) / 100) / 10;
    return { restarted, master: master?.node ?? null, seconds, to };
  },
};

/** Of a node that was restarted already nobody needs to go back. */
async function noteWayBack({ runtime }: Context, from: UpgradePlan["from"]): Promise<void> {
  const [first] = from;
  const by = first === undefined ? null : await runtime.ranBy(first.node);
  if (first !== undefined && by !== null)
    await runtime.store.write(RAN_BEFORE, { by, version: first.version });
}

function doingOf({ name }: Pick<Topology, "name">): string {
  return `upgrading ${name}`;
}

async function propose(ctx: Context): Promise<Proposal<UpgradePlan>> {
  const { topology } = ctx;
  const to = await installedServer(ctx);
  const snapshot = await look(ctx);
  const seen = [...snapshot.nodes, ...snapshot.sentinels];
  if (seen.every(({ pid }) => pid === null))
    throw new VedetteError(`${doingOf(topology)}: nothing runs`, {
      next: `vedette up starts it with ${to.product} ${to.version}`,
    });
  const nothing = { plan: { to, from: [], order: [], handsOver: null, costs: [] }, question: null };
  const isKnown = seen.every(({ version }) => version !== null);
  if (isKnown && runsOther(topology, snapshot, to).length === 0) return nothing;
  const guest = await ctx.runtime.store.read(GUEST);
  if (guest !== null)
    throw new VedetteError(
      `${doingOf(topology)}: ${guest.host}:${guest.port} is being adopted, and might not read what ${to.version} writes; nothing was touched`,
      { next: "vedette adopt --finish once it is needed no more, or vedette adopt --back" },
    );
  // Who did not answer at first may run another one, too.
  const whole = await assertWhole(ctx, doingOf(topology));
  const from = runsOther(topology, whole, to);
  if (from.length === 0) return nothing;
  const due = from.map(({ node }) => node);
  const { order, handsOver, costs: gone } = await planOnWhole(ctx, whole, due);
  const costs = [...gone, ...(await wayBack(ctx, from, to))];
  const question = askWhere(costs, `Have them run ${to.version}, one after the other?`);
  return { plan: { to, from, order, handsOver, costs }, question };
}

/** Within one feature version both read what either writes. Else what the new one has written may be closed to the old one. */
async function wayBack(ctx: Context, from: readonly Build[], to: Build): Promise<string[]> {
  const feature = ({ version }: Build) => version?.split(".").slice(0, 2).join(".");
  const other = from.find((each) => feature(each) !== feature(to));
  if (other === undefined) return [];
  const backups = await examineBackups(ctx);
  const last = "failed" in backups ? null : backups.newestGood;
  const way =
    last === null
      ? "there is no verified backup (vedette backup makes one)"
      : `the last verified backup is of ${new Date(last.time).toISOString().slice(0, 16)}Z`;
  return [
    `${other.version} may not read what ${to.version} writes, so that the way back is a backup, and ${way}`,
  ];
}
