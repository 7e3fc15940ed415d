import { runsOther, type Build, type Installed } from "../cluster/build.ts";
import { compareFeatureVersions, isOlder } from "../cluster/compatibility.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { VedetteError, untouched } from "../errors.ts";
import { GUEST, RAN_BEFORE } from "../runtimes/notes.ts";
import type { NodeId, Topology } from "../topology/model.ts";
import type { Context } from "./context.ts";
import { look } from "./look.ts";
import { examineBackups } from "./examine/backups.ts";
import { installedServer } from "./inspect/installed.ts";
import { oneByOne, whole } from "./one-by-one.ts";
import { restartNode } from "./one-node.ts";
import {
  assertPreflightPassed,
  listPreflightWarnings,
  type PreflightReport,
} from "./plans/preflight-report.ts";
import { preflightUpgrade } from "./preflight.ts";
import { unreadable } from "./readable-data.ts";
import { reinit } from "./reinit.ts";
import { assertWhole, planOnWhole, type Restarted } from "./restart.ts";
import type { RestartPlan } from "./plans/plan-restart.ts";
import { assertComesBack } from "./up.ts";
import { askWhere, type Proposal, type Verb } from "./verb.ts";
import { servingMaster } from "../cluster/view.ts";

export interface UpgradePlan extends Pick<RestartPlan, "order" | "handsOver" | "costs"> {
  /** The server that is installed, or that of the image. */
  to: Installed;
  /** The nodes that run another one. */
  from: (Build & { node: NodeId })[];
  /** Nodes that are meant to run and do not stay up, as after an upgrade that has failed: they are started with it first. */
  away: NodeId[];
  /** Replicas whose data it cannot read, for a newer one has written it: they copy the master's. */
  rebuilt: NodeId[];
  /** Null if there is nothing to do. */
  preflight: PreflightReport | null;
}

interface UpgradeRequest {
  /** It is the way back, which stays what it is: typed again after it was cut short, it must not lead forward. */
  back: boolean;
  /** The names given to `--accept`. */
  accept?: readonly string[];
}

export type Upgraded = Restarted & Pick<UpgradePlan, "to" | "preflight">;

/**
 * Has every node run the server that is installed by now, while clients go on. It keeps no record: killed half way, the next call
 * sees who still runs another one. A replica may not read what a newer master sends: so the master gets a newer server last, and an
 * older one as soon as a replica has it and can take over.
 */
export const upgradeVerb: Verb<UpgradeRequest, UpgradePlan, Upgraded> = {
  propose,
  run: async (ctx, { back }, plan, signal) => {
    const { from, to, away, rebuilt, handsOver } = plan;
    const begun = ctx.clock.monotonic();
    const first = [...away, ...rebuilt];
    const due = from.map(({ node }) => node).filter((node) => !first.includes(node));
    const master = from.find(({ node }) => node === handsOver);
    if (!back) await noteWayBack(ctx, master ?? from[0]);
    // A steward that works with the old programs would start nodes with them.
    if ((await ctx.runtime.steward()).running) await ctx.runtime.startSteward();
    for (const node of away) await restartNode(ctx, node, false);
    for (const node of rebuilt) {
      await whole(ctx, doingOf(ctx.topology), signal);
      await reinit(ctx, { node, keep: true });
    }
    const masterMoves = master !== undefined && isOlder(to, master) ? "first" : "last";
    const advice = "vedette status; then type it again to go on, or vedette upgrade --back";
    const inTurns = () => oneByOne(ctx, doingOf(ctx.topology), due, signal, { masterMoves, advice });
    const isDone = due.length + first.length === 0;
    const restarted = isDone ? [] : [...first, ...(await inTurns())];
    const now = await look(ctx);
    const seconds = Math.round((ctx.clock.monotonic() - begun) / 100) / 10;
    return { restarted, master: now.master?.node ?? null, seconds, to, preflight: plan.preflight };
  },
};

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

async function propose(ctx: Context, { accept = [] }: UpgradeRequest): Promise<Proposal<UpgradePlan>> {
  const { topology } = ctx;
  const to = await installedServer(ctx);
  const snapshot = await look(ctx);
  const seen = [...snapshot.nodes, ...snapshot.sentinels];
  if (seen.every(({ pid }) => pid === null))
    throw new VedetteError(`${doingOf(topology)}: nothing runs`, {
      next: `vedette up starts it with ${to.product} ${to.version}`,
    });
  const nothing = {
    plan: { to, from: [], away: [], rebuilt: [], order: [], handsOver: null, costs: [], preflight: null },
    question: null,
  };
  const isKnown = seen.every(({ version }) => version !== null);
  if (isKnown && runsOther(topology, snapshot, to).length === 0) return nothing;
  const guest = await ctx.runtime.store.read(GUEST);
  if (guest !== null)
    throw untouched(
      `${doingOf(topology)}: ${guest.host}:${guest.port} is being adopted, and might not read what ${to.version} writes`,
      "vedette adopt --finish once it is needed no more, or vedette adopt --back",
    );
  // Without a serving master, assertWhole reports why, or finds the master that did not answer at first.
  const master = servingMaster(snapshot) ?? servingMaster(await assertWhole(ctx, doingOf(topology)));
  if (master === undefined) throw untouched(`${doingOf(topology)}: no node is master`, "vedette status");
  const preflight = await preflightUpgrade(ctx, master.node, to, accept);
  assertPreflightPassed(doingOf(topology), preflight);
  const away = awayBesideMaster(snapshot);
  const rebuilt = await unreadable(ctx, aheadOfMaster(snapshot, to));
  const first = [...away, ...rebuilt];
  if (first.length > 0) await assertComesBack(ctx, rebuilt);
  // A node that did not answer at first may run another version, too. With nodes away each turn waits until the cluster is whole.
  const now = first.length > 0 ? snapshot : await assertWhole(ctx, doingOf(topology));
  const from = runsOther(topology, now, to).filter(({ node }) => !away.includes(node));
  if (from.length + first.length === 0) return nothing;
  const due = from.map(({ node }) => node).filter((node) => !first.includes(node));
  const { order, handsOver, costs: gone } = await planOnWhole(ctx, now, due);
  const copied = rebuilt.map(
    (node) => `${to.version} cannot read the data of ${node}, which copies the master's anew`,
  );
  const costs = [...gone, ...copied, ...(await listWarnings(ctx, preflight))];
  const question = askWhere(costs, `Have them run ${to.version}, one after the other?`);
  return {
    plan: { to, from, away, rebuilt, order: [...first, ...order], handsOver, costs, preflight },
    question,
  };
}

/**
 * Replicas that an upgrade has reached before it ended. Empty unless the master serves, and sends what `to` reads. Only those that follow
 * it: one that is down may have been master, and hold the only copy of writes.
 */
function aheadOfMaster(snapshot: Snapshot, to: Build): NodeId[] {
  const serving = servingMaster(snapshot);
  if (serving === undefined || compareFeatureVersions(serving, to) !== 0) return [];
  return snapshot.nodes
    .filter((each) => each.link === "up" && compareFeatureVersions(each, to) !== 0)
    .map(({ node }) => node);
}

/** Empty where anything else is amiss than that such nodes do not stay up: a restart one by one refuses then, and says why. */
function awayBesideMaster(snapshot: Snapshot): NodeId[] {
  const silent = [...snapshot.nodes, ...snapshot.sentinels].filter(({ version }) => version === null);
  const serves = servingMaster(snapshot) !== undefined;
  const fail = silent.every(({ pid, wanted, failing }) => wanted && (pid === null || failing != null));
  return serves && fail && snapshot.pause === null ? silent.map(({ node }) => node) : [];
}

/** If a rollback may be impossible, a backup replaces it, so the warnings include the newest verified one. */
async function listWarnings(ctx: Context, preflight: PreflightReport): Promise<string[]> {
  const warnings = listPreflightWarnings(preflight);
  if (preflight.settings === null)
    warnings.push("the settings and modules of the new server could not be compared");
  if (preflight.rollback.possible === "yes") return warnings;
  const backups = await examineBackups(ctx);
  const last = "failed" in backups ? null : backups.newestGood;
  const backup =
    last === null
      ? "there is no verified backup (vedette backup makes one)"
      : `the last verified backup is of ${new Date(last.time).toISOString().slice(0, 16)}Z`;
  return [...warnings, `a backup is the only certain rollback, and ${backup}`];
}
