import { until } from "../clock.ts";
import type { Snapshot } from "../cluster/snapshot.ts";
import { explain, UsageError, VedetteError } from "../errors.ts";
import type { Access } from "../redis/access.ts";
import { lookedForInBoth } from "../render/haproxy-checks.ts";
import { BETWEEN_WAYS, OLD_WAY, type OldWay } from "../runtimes/old-way.ts";
import type { PlacesAtStart } from "../runtimes/runtime.ts";
import { changesWayIn } from "../runtimes/way-in.ts";
import { findNode, isBridged, allNodes, type NodeId, type Topology } from "../topology/model.ts";
import { PROXY } from "../topology/proxy.ts";
import { asInForce, underLease, requireNode, type Context } from "./context.ts";
import { look } from "./look.ts";
import { leadsToMaster } from "./inspect/proxied.ts";
import { atRest, shutsOut, stepsToNewWay, needsRestart, type WayOptions } from "./new-way.ts";
import { Doors } from "./doors.ts";
import { handOver, whole } from "./one-by-one.ts";
import { afterChange, beforeStop, STOP_DEADLINE_MS, stopStep } from "./plans/plan-down.ts";
import { doorsLeft, isCircle, nextToMove, nodesToMove, withMoved } from "./plans/plan-moves.ts";
import { planNewWay, whyNotBothTls, whyNotNow } from "./plans/plan-new-way.ts";
import { assertRoomToMove } from "./preconditions.ts";
import { run } from "./run/runner.ts";
import type { Step } from "./steps.ts";
import { planStart } from "./plans/plan-up.ts";

/** How long the proxy may need to find the master after its start: ms. */
const PROXY_DEADLINE_MS = 10_000;

/** Nodes that get other addresses with a new start alone. */
export interface Moves {
  /** The cluster with every node where it is now, and with or without TLS as they are: that is switched once all have moved. */
  running: Topology;
  access: Access;
  nodes: NodeId[];
  oldWay: OldWay;
  /** The steps that switch TLS then, as people are shown them. */
  afterwards: Step[];
  at: PlacesAtStart["at"];
}

/**
 * The nodes to move in this way; null where there are none, or running nodes take their new addresses as they are.
 *
 * @throws UsageError when it cannot be done while clients go on, or some would be shut out whom nobody has asked
 */
export async function planMoves(
  ctx: Context,
  { steward, finish = false }: WayOptions,
): Promise<Moves | null> {
  const { topology, runtime, clock } = ctx;
  const { newWay, store } = runtime;
  if (newWay?.placesAtStart == null || (await store.read(BETWEEN_WAYS)) !== null) return null;
  const inForce = await runtime.inForce();
  if (inForce === null) return null;
  const { at } = newWay.placesAtStart;
  const was = asInForce(ctx, inForce);
  const beforeTls = (inForce.tls === null) !== (topology.security.tls === null);
  const security = beforeTls ? { ...topology.security, tls: inForce.tls } : topology.security;
  const running = { ...was.topology, security };
  const nodes = nodesToMove(topology, running);
  if (nodes.length === 0) return null;
  const snapshot = await atRest(was);
  const doing = `bringing cluster ${topology.name} up: nodes are to have other addresses`;
  const why =
    whyNotNow(running, snapshot) ??
    (await newWay.obstacle()) ??
    (topology.redis.nodes.length === 1 ? "its only data node has to be started anew for it" : null) ??
    (isCircle(topology, running, snapshot) ? "nodes take one another's places" : null);
  if (why !== null) throw needsRestart(doing, `they cannot get them one after the other: ${why}`);
  const moved = at({ ...topology, security });
  for (const { node, pid } of [...snapshot.nodes, ...snapshot.sentinels])
    if (pid !== null && changesWayIn(await moved.pending(node)))
      throw new UsageError(`${doing}, and \`security\` has changed as well; nothing was touched`, {
        next: "one after the other: put `security.auth` and passwords back, vedette up, then change them and type vedette up again; or vedette restart --all-at-once (nobody reads or writes for some seconds)",
      });
  const clients = finish ? [] : await newWay.placesAtStart.outOfReach();
  if (clients.length > 0)
    throw new UsageError(
      `${doing}; ${clients.join(", ")} would find nobody at the old ones: in the network of containers nobody leads on from there; nothing was touched`,
      {
        next: "vedette up --finish, then give them the new addresses, which vedette connect-info prints; who is connected stays until the master moves",
      },
    );
  await assertRoomToMove(ctx);
  const before = await store.read(OLD_WAY);
  const left = doorsLeft(topology, running);
  const doors = [...(before?.doors ?? []).filter((old) => isNobodys(topology, old)), ...left];
  const ofThisChange = before?.beforeTls ? doors : left;
  const notBoth = finish ? null : whyNotBothTls(topology, inForce.tls, steward ? ofThisChange : []);
  if (notBoth !== null) throw shutsOut(ctx, doing, notBoth);
  const users = before?.users ?? { redis: [], sentinel: [] };
  const oldWay = { since: clock.now(), doors, beforeTls, users };
  return {
    running,
    nodes,
    access: beforeTls ? was.access : ctx.access,
    at,
    oldWay,
    afterwards: beforeTls
      ? planNewWay(topology, { running: topology, snapshot }, finish ? null : oldWay)
      : [],
  };
}

function isNobodys(topology: Topology, { port }: OldWay["doors"][number]): boolean {
  return allNodes(topology).every((node) => node.port !== port);
}

/** The steps that `moveNodes` would take, as people are shown them. */
export function stepsOf({ nodes }: Moves): Step[] {
  return nodes.flatMap((node): Step[] => [stopStep(node), { do: "start", node, force: false }]);
}

/**
 * Has each node start anew at its new address in its turn, the master after another one has taken over. The cluster is whole in between, so
 * that who is killed on the way leaves one that serves, and the next call goes on from there.
 *
 * @returns who leads clients on from the old addresses of Sentinels until the steward does
 */
export async function moveNodes(ctx: Context, moves: Moves, signal: AbortSignal): Promise<Doors> {
  const doors = new Doors({ ...ctx, access: moves.access });
  try {
    await moveEach(ctx, moves, doors, signal);
    return doors;
  } catch (error) {
    doors.close();
    throw new VedetteError(
      `${explain(error)}; some nodes are where vedette.yaml has them, and others not yet`,
      {
        cause: error,
        next: "vedette up goes on from there; after the edit is undone it brings them back",
      },
    );
  }
}

/** The steps that switch TLS of nodes that have moved for that. */
export async function stepsAfter(ctx: Context, { afterwards }: Moves, options: WayOptions): Promise<Step[]> {
  try {
    return afterwards.length === 0 ? [] : await stepsToNewWay(ctx, options);
  } catch (cause) {
    throw new VedetteError(
      `the nodes of ${ctx.topology.name} have their new addresses, but TLS is not switched yet, and nobody leads on from the old ones`,
      { cause, next: "vedette up goes on from there" },
    );
  }
}

async function moveEach(ctx: Context, moves: Moves, doors: Doors, signal: AbortSignal): Promise<void> {
  const { topology, report, runtime } = ctx;
  const doing = `moving the nodes of ${topology.name}`;
  const proxied = lookedForInBoth(moves.running, topology);
  const at = (places: Topology): Context => {
    const there = { ...places, proxied };
    return { ...ctx, access: moves.access, topology: there, runtime: moves.at(there) };
  };
  let now = at(moves.running);
  await runtime.stopSteward(STOP_DEADLINE_MS); // it would look for all nodes where the file has them
  await runtime.store.write(OLD_WAY, moves.oldWay);
  await tellProxy(now);
  const started = new Set<NodeId>();
  for (;;) {
    signal.throwIfAborted();
    // A node that somebody has left in the middle, or has stopped.
    const down = (await now.runtime.inspect()).find(({ node, pid }) => pid === null && !started.has(node));
    const snapshot = down === undefined ? await whole(now, doing, signal) : await look(now);
    const id = down?.node ?? nextToMove(topology, now.topology, snapshot);
    if (id === null) return;
    if (id === snapshot.master?.node && down === undefined) {
      await handOver(now, id, signal);
      continue;
    }
    started.add(id);
    const next = at(withMoved(now.topology, topology, id));
    await moveNode(now, next, snapshot, id);
    now = next;
    const node = findNode(topology, id);
    report(`${id} is at ${node?.host}:${node?.port} by now`);
    if (isBridged(topology)) await doors.keep(doorsOfSentinels(moves, now.topology));
  }
}

/** A Sentinel that has moved is to be found where it was. Data nodes need none yet: clients ask Sentinels for them, and these have no other place. */
function doorsOfSentinels({ oldWay }: Moves, { sentinel }: Topology): OldWay["doors"] {
  return oldWay.doors.filter(({ node, port }) =>
    sentinel.nodes.some((each) => each.id === node && each.port !== port),
  );
}

async function moveNode(now: Context, next: Context, snapshot: Snapshot, id: NodeId): Promise<void> {
  await underLease(now, `move ${id}`, "new-way", async (lease) => {
    await run(now, `stop ${id}`, lease, [...beforeStop(snapshot, id), stopStep(id)]);
    await next.runtime.newWay?.done();
    await run(next, `start ${id}`, lease, planStart(requireNode(next.topology, id), null));
  });
}

/** So that it finds nodes wherever they are. */
async function tellProxy(ctx: Context): Promise<void> {
  const change = (await ctx.runtime.companions.pending()).find(({ id }) => id === PROXY);
  if (change === undefined) return;
  await underLease(ctx, "tell the proxy", "new-way", (lease) =>
    run(ctx, "tell the proxy", lease, [{ do: "prepare-companions" }, ...afterChange(change)]),
  );
  await until(() => leadsToMaster(ctx), { deadlineMs: PROXY_DEADLINE_MS, everyMs: 50, clock: ctx.clock });
}
