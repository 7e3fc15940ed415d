import { isOlder, runsOther, type Build, type Installed } from "../cluster/build.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { VedetteError } from "../errors.ts";
import { GUEST, RAN_BEFORE } from "../runtimes/notes.ts";
import type { NodeId, Topology } from "../topology/model.ts";
import type { Context } from "./context.ts";
import { look } from "./look.ts";
import { examineBackups } from "./examine/backups.ts";
import { installedServer } from "./inspect/installed.ts";
import { oneByOne } from "./one-by-one.ts";
import { restartNode } from "./one-node.ts";
import { assertWhole, planOnWhole, type Restarted } from "./restart.ts";
import type { RestartPlan } from "./plans/plan-restart.ts";
import { assertComesBack } from "./up.ts";
import { askWhere, type Proposal, type Verb } from "./verb.ts";

export interface UpgradePlan extends Pick<RestartPlan, "order" | "handsOver" | "costs"> {
  /** The server that is installed, or that of the image. */
  to: Installed;
  /** The nodes that run another one. */
  from: (Build & { node: NodeId })[];
  /** Nodes that are meant to run and do not stay up, as after an upgrade that has failed: they are started with it first. */
  away: NodeId[];
}

interface UpgradeRequest {
  /** It is the way back, which stays what it is: typed again after it was cut short, it must not lead forward. */
  back: boolean;
}

export type Upgraded = Restarted & Pick<UpgradePlan, "to">;

/**
 * Has every node run the server that is installed by now, while clients go on. It keeps no record: killed half way, the next call
 * sees who still runs another one. A replica may not read what a newer master sends: so the master gets a newer server last, and an
 * older one as soon as a replica has it and can take over.
 */
export const upgradeVerb: Verb<UpgradeRequest, UpgradePlan, Upgraded> = {
  doing: doingOf,
  propose,
  run: async (ctx, { back }, plan, signal) => {
    const { from, to, away, handsOver } = plan;
    const begun = ctx.clock.monotonic();
    const due = from.map(({ node }) => node);
    const master = from.find(({ node }) => node === handsOver);
    if (!back) await noteWayBack(ctx, master ?? from[0]);
    // One that works with the old programs would start nodes with them.
    if ((await ctx.runtime.steward()).running) await ctx.runtime.startSteward();
    for (const node of away) await restartNode(ctx, node);
    const moves = master !== undefined && isOlder(to, master) ? "first" : "last";
    const isDone = due.length + away.length === 0;
    const restarted = isDone ? [] : [...away, ...(await inTurns(ctx, due, signal, moves))];
    const now = await look(ctx);
    const seconds = Math.round((ctx.clock.monotonic() - begun) / 100) / 10;
    return { restarted, master: now.master?.node ?? null, seconds, to };
  },
};

async function inTurns(
  ctx: Context,
  due: readonly NodeId[],
  signal: AbortSignal,
  moves: "first" | "last",
): Promise<NodeId[]> {
  try {
    return await oneByOne(ctx, doingOf(ctx.topology), due, signal, moves);
  } catch (error) {
    if (!(error instanceof VedetteError)) throw error;
    const next = "vedette status; then type it again to go on, or vedette upgrade --back";
    throw new VedetteError(error.message, { cause: error.cause, next });
  }
}

/** @param first the master where it is due: others may have what an upgrade that has failed gave them */
async function noteWayBack(
  { runtime }: Context,
  first: UpgradePlan["from"][number] | undefined,
): Promise<void> {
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
  const nothing = { plan: { to, from: [], away: [], order: [], handsOver: null, costs: [] }, question: null };
  const isKnown = seen.every(({ version }) => version !== null);
  if (isKnown && runsOther(topology, snapshot, to).length === 0) return nothing;
  const guest = await ctx.runtime.store.read(GUEST);
  if (guest !== null)
    throw new VedetteError(
      `${doingOf(topology)}: ${guest.host}:${guest.port} is being adopted, and might not read what ${to.version} writes; nothing was touched`,
      { next: "vedette adopt --finish once it is needed no more, or vedette adopt --back" },
    );
  const away = awayBesideMaster(snapshot);
  if (away.length > 0) await assertComesBack(ctx);
  // Who did not answer at first may run another one, too. With nodes away each turn waits until the cluster is whole.
  const whole = away.length > 0 ? snapshot : await assertWhole(ctx, doingOf(topology));
  const from = runsOther(topology, whole, to).filter(({ node }) => !away.includes(node));
  if (from.length + away.length === 0) return nothing;
  const due = from.map(({ node }) => node);
  const { order, handsOver, costs: gone } = await planOnWhole(ctx, whole, due);
  const costs = [...gone, ...(await wayBack(ctx, from, to))];
  const question = askWhere(costs, `Have them run ${to.version}, one after the other?`);
  return { plan: { to, from, away, order: [...away, ...order], handsOver, costs }, question };
}

/** Empty where anything else is amiss than that such nodes do not stay up: a restart one by one refuses then, and says why. */
function awayBesideMaster({ nodes, sentinels, master, pause }: Snapshot): NodeId[] {
  const silent = [...nodes, ...sentinels].filter(({ version }) => version === null);
  const serves = nodes.some(({ node, state }) => node === master?.node && state === "up");
  const fail = silent.every(({ pid, wanted, failing }) => wanted && (pid === null || failing != null));
  return serves && fail && pause === null ? silent.map(({ node }) => node) : [];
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
