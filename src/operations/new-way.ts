import { until } from "../clock.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import type { OldWaySeen } from "../cluster/upkeep-seen.ts";
import { UsageError } from "../errors.ts";
import type { ConfChange } from "../render/merge-conf.ts";
import { BETWEEN_WAYS, closed, OLD_WAY, readOldWay, wayOf } from "../runtimes/old-way.ts";
import { ROTATION } from "../runtimes/rotation-record.ts";
import { changesWayIn, type InForce } from "../runtimes/way-in.ts";
import { APPLY_BY_RESTART, NOT_LIVE } from "../topology/apply-way.ts";
import type { ClusterNode, Dialled, Topology } from "../topology/model.ts";
import { usersNow } from "./actions/new-way/old-way.ts";
import { asInForce, askNode, type Context } from "./context.ts";
import { look } from "./look.ts";
import {
  oldWayBeside,
  planNewWay,
  whatIsMissing,
  whyNotRunning,
  type NotBoth,
  type OldWayFacts,
} from "./plans/plan-new-way.ts";
import { assertLegacyAccessUnchanged, assertRoomToMove } from "./preconditions.ts";
import type { Step } from "./steps.ts";
import { silentNodes } from "../cluster/view.ts";

/** So long after somebody was last seen to come the old way nobody is expected to any more: ms. */
const QUIET_MS = 600_000;
/** ms. */
const REST_MS = 15_000;

export interface WayOptions {
  steward: boolean;
  /** Ends the way in which clients came before it was changed, though some may still do. */
  finish?: boolean;
}

/**
 * The steps that make a running cluster take the addresses, users and TLS of the topology while clients go on. Empty where it has them, or nothing
 * runs.
 *
 * @throws UsageError when nodes cannot take them as they run, or clients would be shut out whom nobody has asked
 */
export async function stepsToNewWay(ctx: Context, { steward, finish = false }: WayOptions): Promise<Step[]> {
  const { topology, runtime, clock, report } = ctx;
  const change = runtime.newWay === null ? null : await whatChanged(ctx);
  if (change === null) return [];
  const doing = `bringing cluster ${topology.name} up: ${change}`;
  const inForce = await runtime.inForce();
  const was = asInForce(ctx, inForce);
  const between = await runtime.store.read(BETWEEN_WAYS);
  if (between !== null && between.to !== wayOf(topology))
    throw new UsageError(`${doing}, and vedette.yaml has been edited since; nothing was touched`, {
      next: `have vedette.yaml say so again, then vedette up, and change it afterwards: ${between.to}`,
    });
  if (change.includes(NOT_LIVE)) {
    await assertLegacyAccessUnchanged(ctx); // the advised restart would be refused for it
    throw refuseAddressChange(topology, inForce, doing);
  }
  const snapshot = between === null ? await atRest(was) : await look(was);
  const before = await runtime.store.read(OLD_WAY);
  if (between !== null) {
    report("goes on with a change of addresses or `security` that was cut short");
    return planNewWay(topology, { running: was.topology, snapshot }, finish ? closed(before) : before);
  }
  // All have the same; one that was stopped by name tells nothing.
  const silent = silentNodes(snapshot);
  const usersOf = async (nodes: readonly ClusterNode[]) => {
    const node = nodes.find(({ id }) => !silent.includes(id));
    return node === undefined ? [] : usersAt(was, node);
  };
  const facts: OldWayFacts = {
    running: was.topology,
    snapshot,
    tls: inForce === null ? topology.security.tls : inForce.tls,
    users: {
      redis: await usersOf(was.topology.redis.nodes),
      sentinel: await usersOf(was.topology.sentinel.nodes),
    },
    next: { redis: await usersNow(ctx, "redis"), sentinel: await usersNow(ctx, "sentinel") },
    steward,
    before,
    now: clock.now(),
  };
  const why = whyNotRunning(topology, facts) ?? (await runtime.newWay?.obstacle()) ?? null;
  if (why !== null) throw needsRestart(doing, `they cannot take that while they run: ${why}`);
  await assertRoomToMove(ctx);
  const oldWay = finish ? closed(before) : oldWayBeside(topology, facts);
  if (oldWay !== null && "not" in oldWay) throw shutsOut(ctx, doing, oldWay);
  return planNewWay(topology, facts, oldWay);
}

/** The refusal of a change that cannot be made while clients go on. */
function needsRestart(doing: string, why: string): UsageError {
  return new UsageError(`${doing}; ${why}; nothing was touched`, { next: APPLY_BY_RESTART });
}

/** Builds the refusal of a live address change. If the same edit enables authentication, that part can be applied live first. */
function refuseAddressChange({ security }: Topology, inForce: InForce | null, doing: string): UsageError {
  const enablesAuth = security.auth !== "off" && inForce?.access.password === null;
  const twoSteps =
    "use two steps: change only `security` (vedette up, then vedette up --finish), then change the addresses and run vedette restart --all-at-once. To apply both now, run vedette restart --all-at-once (reads and writes stop for some seconds)";
  return new UsageError(`${doing}; nothing was touched`, { next: enablesAuth ? twoSteps : APPLY_BY_RESTART });
}

/** The refusal of a change after which clients would not come in as before. */
function shutsOut({ runtime }: Context, doing: string, { not, next }: NotBoth): UsageError {
  return new UsageError(`${doing}; ${not}; nothing was touched`, {
    next: `${next}vedette up --finish: ${runtime.restartsByItself ? "everybody" : "connected clients stay, and everybody else"} has to come in the new way; vedette connect-info prints it`,
  });
}

/** Right after a start or a failover it takes some seconds until nothing is missing that comes by itself. */
async function atRest(ctx: Context): Promise<Snapshot> {
  let snapshot = await look(ctx);
  const isAtRest = async () => whatIsMissing(ctx.topology, (snapshot = await look(ctx))) === null;
  if (whatIsMissing(ctx.topology, snapshot) !== null)
    await until(isAtRest, { deadlineMs: REST_MS, everyMs: 500, clock: ctx.clock });
  return snapshot;
}

/** As a clause; null where the nodes run as the topology says, or do not run. */
async function whatChanged({ runtime }: Context): Promise<string | null> {
  const drift = await runtime.addressDrift();
  if (drift?.includes(NOT_LIVE)) return drift;
  const changes: ConfChange[] = [];
  for (const { node, state } of await runtime.inspect())
    if (state === "running") changes.push(...(await runtime.pending(node)));
  // The state marker of an older version does not record `bind`.
  if (changes.some(({ name }) => name === "bind")) return `\`bind\` has changed in vedette.yaml; ${NOT_LIVE}`;
  if (drift !== null || (await runtime.store.read(ROTATION)) !== null) return drift;
  return changesWayIn(changes) ? "`security` has changed in vedette.yaml" : null;
}

async function usersAt(ctx: Context, node: Dialled): Promise<string[][]> {
  const list = await askNode(ctx, node, "ACL", "LIST");
  return Array.isArray(list) ? list.map((line) => String(line).split(" ").slice(1)) : [];
}

/** Whether the old way is to be ended now. Says who keeps it open. */
export async function isOldWayOver({ runtime, clock, report }: Context, finish: boolean): Promise<boolean> {
  const way = await readOldWay(runtime.store);
  if (way === null) return false;
  const isOver = finish || way.isClosing || isUnused(way, clock.now());
  if (!isOver) report("clients may still come in the old way as well; vedette up --finish ends that");
  return isOver;
}

function isUnused({ clients, last }: OldWaySeen, now: number): boolean {
  return clients.length === 0 && now - last >= QUIET_MS;
}
