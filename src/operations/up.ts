import { findings } from "../cluster/findings.ts";
import type { NodeProcess, Snapshot } from "../cluster/snapshot.ts";
import { statusJson } from "../cluster/status-json.ts";
import type { ConfChange } from "../render/merge-conf.ts";
import type { NodeId } from "../topology/model.ts";
import {
  assertLegacyAccessUnchanged,
  assertRoomFor,
  assertRoomToMove,
  assertWayIn,
  assertWhole,
  refuseNeedlessForce,
} from "./preconditions.ts";
import { GUEST, PAUSE } from "../runtimes/notes.ts";
import { BETWEEN_WAYS, OLD_WAY } from "../runtimes/old-way.ts";
import { ROTATION } from "../runtimes/rotation-record.ts";
import type { StandIn } from "../runtimes/runtime.ts";
import { concludeSwitchover } from "./actions/switchover/conclude-switchover.ts";
import { underLease, type Context } from "./context.ts";
import { look } from "./look.ts";
import { Doors } from "./doors.ts";
import { evictionCost } from "./start-costs.ts";
import { isOldWayOver, stepsToNewWay, type WayOptions } from "./new-way.ts";
import { planUp } from "./plans/plan-up.ts";
import { assertReadable } from "./readable-data.ts";
import { assertRehearsed } from "./rehearsal/rehearse.ts";
import { run } from "./run/runner.ts";
import type { Step } from "./steps.ts";
import { askWhere, type Question, type Verb } from "./verb.ts";

export interface UpOptions extends WayOptions {
  force: NodeId | null;
  /** Goes on for one that was cut short, and that nobody has typed again: a cluster that a person has stopped since stays down. */
  standIn?: boolean;
}

/** The steps that `up` would take now. Throws when something stands in the way; nothing was touched then. */
export async function stepsUp(ctx: Context, options: UpOptions): Promise<Step[]> {
  await assertWhole(ctx);
  await assertRehearsed(ctx);
  const newWay = await stepsToNewWay(ctx, options);
  // The steps after the change to the new way are planned from what is there then.
  return newWay.length > 0 ? newWay : stepsFromHere(ctx, options);
}

/** As `stepsUp`, for whoever has made sure that nodes may start, and with what. */
export async function stepsFromHere(ctx: Context, options: UpOptions): Promise<Step[]> {
  const { topology, runtime } = ctx;
  if (options.force !== null) await refuseNeedlessForce(ctx, options.force);
  const [processes, companions, companionChanges, records, droppedNodes] = await Promise.all([
    runtime.inspect(),
    runtime.companions.inspect(),
    runtime.companions.pending(),
    runtime.records(),
    runtime.droppedNodes(),
  ]);
  const pending = await pendingOf(ctx, processes);
  const running = processes.filter(({ state }) => state === "running").map(({ node }) => node);
  const inForce = new Map(running.map((node) => [node, pending.get(node) ?? []]));
  // While passwords are rotated both are valid everywhere.
  if (running.length > 0 && (await runtime.store.read(ROTATION)) === null)
    await assertWayIn(ctx, `bringing cluster ${topology.name} up`, inForce);
  const stopped = processes.filter((each) => each.state === "stopped").map((each) => each.node);
  await assertRoomFor(ctx, stopped); // first: records that belong to somebody else say nothing of our master
  await assertReadable(ctx, { records, processes }, stopped);
  const endsOldWay = await isOldWayOver(ctx, options.finish === true);
  if (!endsOldWay) await assertLegacyAccessUnchanged(ctx);
  return planUp(topology, {
    processes,
    companions,
    companionChanges: companionChanges.filter(({ id, blocked }) => {
      if (blocked !== undefined) ctx.report(`${id} goes on as it was: ${blocked}`);
      return blocked === undefined;
    }),
    records,
    changed: [...pending.keys()],
    droppedNodes,
    guest: await runtime.store.read(GUEST),
    paused: (await runtime.store.read(PAUSE)) !== null,
    endsOldWay,
    now: ctx.clock.now(),
    ...options,
  });
}

/** The topology's changes to each node; without the nodes that have none. */
async function pendingOf(
  { runtime }: Context,
  processes: readonly NodeProcess[],
): Promise<Map<NodeId, ConfChange[]>> {
  const pending = new Map<NodeId, ConfChange[]>();
  for (const { node } of processes) {
    const changes = await runtime.pending(node);
    if (changes.length > 0) pending.set(node, changes);
  }
  return pending;
}

/**
 * Throws when a cluster that is about to be stopped would not come back with its data.
 *
 * @param rebuilt replicas that will not start with what they hold
 */
export async function assertComesBack(ctx: Context, rebuilt: readonly NodeId[] = []): Promise<void> {
  await assertWhole(ctx);
  await assertRehearsed(ctx);
  await assertLegacyAccessUnchanged(ctx);
  await assertRoomToMove(ctx);
  const [processes, records] = await Promise.all([ctx.runtime.inspect(), ctx.runtime.records()]);
  const all = ctx.topology.redis.nodes.map(({ id }) => id).filter((id) => !rebuilt.includes(id));
  await assertReadable(ctx, { records, processes }, all);
}

/** Brings the cluster up, or what is missing of it. Returns what that took. */
export async function up(ctx: Context, options: UpOptions): Promise<Step[]> {
  await assertRehearsed(ctx); // beside the steward, which may have something to repair meanwhile
  // Old addresses lead on from here while no steward runs.
  let doors: Doors | undefined;
  let standIn: StandIn | undefined;
  try {
    const isNewWay = await hasNewWay(ctx, options);
    return await upFromHere(ctx, options, isNewWay, async (step) => {
      // From here until that wait steward and Sentinels rest: an end would leave a cluster whose master no client finds, and nobody replaces.
      if (step.do === "stop-steward" && !options.standIn) standIn = ctx.runtime.newWay?.standIn(options);
      if (step.do === "await") standIn?.dismiss();
      if (step.do === "start-steward" || step.do === "start-again") doors?.close();
      if (step.do !== "start-again") return;
      doors = new Doors(ctx);
      await doors.keep((await ctx.runtime.store.read(OLD_WAY))?.doors ?? []);
    });
  } catch (error) {
    const log = standIn?.call() ?? null;
    if (log !== null)
      ctx.report(`another \`vedette up\` goes on from here by itself, and writes into ${log}`);
    throw error;
  } finally {
    standIn?.call();
    doors?.close();
  }
}

/**
 * Whether running nodes may have other addresses, users or TLS to take. It waits for them to be at rest, which the steward sees to as long as
 * we have no lease. The steps are planned under that: a person and a stand-in may both be on their way, and the second has nothing left to do.
 */
async function hasNewWay(ctx: Context, options: UpOptions): Promise<boolean> {
  if (options.standIn === true || (await ctx.runtime.store.read(BETWEEN_WAYS)) !== null) return true;
  return (await stepsToNewWay(ctx, options)).length > 0;
}

/** @param before told of each step */
async function upFromHere(
  ctx: Context,
  options: UpOptions,
  isNewWay: boolean,
  before: (step: Step) => Promise<void>,
): Promise<Step[]> {
  return underLease(ctx, "up", isNewWay ? "new-way" : "change", async (lease) => {
    if (options.standIn === true && !(await ctx.runtime.inspect()).some(({ wanted }) => wanted)) return [];
    await assertWhole(ctx);
    const newWay = isNewWay ? await stepsToNewWay(ctx, options) : [];
    if (newWay.length > 0) await run(ctx, "up", lease, newWay, before);
    const steps = await stepsFromHere(ctx, options);
    await run(ctx, "up", lease, steps, before);
    // Where all was stopped and started since, as after a reboot.
    if (newWay.length === 0) await ctx.runtime.store.write(BETWEEN_WAYS, null);
    await concludeSwitchover(ctx); // one that was cut short, on a cluster that is whole now
    return [...newWay, ...steps];
  });
}

/** The steps that `up` has taken, and how the cluster is. */
interface BroughtUp {
  steps: Step[];
  snapshot: Snapshot;
  ms: number;
  status: ReturnType<typeof statusJson>;
}

export const upVerb: Verb<UpOptions, { steps: Step[] }, BroughtUp> = {
  propose: async (ctx, request, isShown) => ({
    plan: { steps: isShown ? await stepsUp(ctx, request) : [] },
    question: questionOf(request.force, await evictionCost(ctx)),
  }),
  run: async (ctx, request) => {
    const begun = ctx.clock.monotonic();
    const steps = await up(ctx, request);
    const snapshot = await look(ctx);
    const status = statusJson(ctx.topology, snapshot, findings(ctx.topology, snapshot));
    return { steps, snapshot, ms: ctx.clock.monotonic() - begun, status };
  },
  answer: ({ status }) => status,
};

function questionOf(force: NodeId | null, evicted: string | null): Question | null {
  const costs = evicted === null ? [] : [evicted];
  if (force === null) return askWhere(costs, "Go on?");
  const text = `Start with ${force} as master? The other nodes will copy its data; what they hold now is kept aside, and nobody reads it any more.`;
  return askWhere(costs, text) ?? { text, answer: "yes" };
}
