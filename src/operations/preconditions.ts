import { until } from "../clock.ts";
import { can, type Intent } from "../cluster/can.ts";
import { ours } from "../cluster/conditions.ts";
import { takesWrites, viewOf, type Refusal } from "../cluster/view.ts";
import { foreignCure, foreignNodes, foreignSentence } from "../cluster/foreign.ts";
import type { RedisSeen, Snapshot } from "../cluster/snapshot.ts";
import { NOT_YET } from "../cluster/trouble.ts";
import type { ConfChange } from "../render/merge-conf.ts";
import { changesWayIn } from "../runtimes/way-in.ts";
import { UsageError, VedetteError, untouched } from "../errors.ts";
import { APPLY_WAY } from "../topology/apply-way.ts";
import { canKeepLegacyAccess, describeExposure } from "../topology/exposure.ts";
import { allNodes, type NodeId, type RedisNode } from "../topology/model.ts";
import { asItRuns, requireNode, type Context } from "./context.ts";
import { look } from "./look.ts";
import { OLD_WAY } from "../runtimes/old-way.ts";
import { RESTORE } from "../runtimes/restore-record.ts";
import { ROTATION } from "../runtimes/rotation-record.ts";

/** Throws with the reason and what to do first when `intent` is not allowed on what was seen. */
export function assertCan(ctx: Context, snapshot: Snapshot, intent: Intent, doing: string): void {
  refuse(can(ctx.topology, snapshot, intent), doing);
}

/** Throws when another cluster answers in place of ours: for what has no intent of its own, or would wait first. */
export async function assertOurs(ctx: Context, doing: string): Promise<void> {
  refuse(ours(viewOf(ctx.topology, await look(ctx))), doing);
}

/** The cluster is not as an operation needs it, and nothing was touched: it may be tried again. */
export class NotNow extends VedetteError {}

function refuse(refusal: Refusal | null, doing: string): void {
  if (refusal === null) return;
  throw new NotNow(`${doing}: ${refusal.reason}; nothing was touched`, { next: refusal.next });
}

/**
 * A user who stops what runs here, and means what answers at these addresses, is told whose that is. Nodes of ours may be
 * stopped whoever else has taken an address.
 */
export function assertOursToStop({ topology }: Context, snapshot: Snapshot, only?: NodeId): void {
  const meant = ({ node }: { node: NodeId }) => only === undefined || node === only;
  const found = foreignNodes(snapshot).filter(meant);
  const runs = [...snapshot.nodes, ...snapshot.sentinels].filter(meant).some(({ pid }) => pid !== null);
  if (found.length === 0 || runs) return;
  const what = only ?? `cluster ${topology.name}`;
  const message = `stopping ${what}: it does not run; ${foreignSentence(found)}; nothing was touched`;
  throw new VedetteError(message, { next: foreignCure(found[0]?.foreign) });
}

/** A snapshot of the nodes to be stopped. A node that has only just started cannot say yet what it holds: it is waited for until it can. */
export async function lookToStop(ctx: Context): Promise<Snapshot> {
  const running = await asItRuns(ctx);
  let snapshot = await look(running);
  const listens = async () => {
    if (snapshot.nodes.every(({ reason }) => reason !== NOT_YET)) return true;
    snapshot = await look(running);
    return false;
  };
  await until(listens, { deadlineMs: LISTENS_WITHIN_MS, everyMs: 50, clock: ctx.clock });
  return snapshot;
}

const LISTENS_WITHIN_MS = 5_000;

/**
 * Throws when a node that is to be stopped answers nobody, and its memory may have the only copy of data that its next start
 * would not find. Beside a master that answers the others have nothing of their own.
 */
export async function assertKept(
  { runtime }: Context,
  snapshot: Snapshot,
  stopping: readonly NodeId[],
): Promise<void> {
  const { nodes, master } = snapshot;
  const answering = nodes.filter(({ state }) => state === "up");
  const isMaster = ({ node, role }: RedisSeen) =>
    master === null ? role === "master" : node === master.node;
  if (answering.some(isMaster)) return;
  const silent = nodes.filter(
    ({ node, state, pid }) => stopping.includes(node) && pid !== null && state === "unreachable",
  );
  for (const { node, reason } of silent) {
    if (await runtime.leavesData(node)) continue;
    throw untouched(
      `stopping ${node}: it runs and cannot be asked whether all its data is on disk: ${reason}`,
      `wait until it answers or another node is master (vedette status); vedette stop ${node} --force ends it with what is on disk`,
    );
  }
}

/** Throws when somebody else has a port that these nodes need, their data, or a container of their name. */
export async function assertRoomFor({ runtime, topology }: Context, nodes: readonly NodeId[]): Promise<void> {
  const obstacles = await runtime.obstacles(nodes);
  if (obstacles.length === 0) return;
  throw new VedetteError(
    `starting cluster ${topology.name}: others have what it needs\n${obstacles.map((line) => `  ${line}`).join("\n")}`,
    { next: "stop their owners, or set redis.port and sentinel.port to others; nothing was started" },
  );
}

/** The same for nodes of a running cluster that are to have other ports: those that they have now are their own, and still taken. */
export async function assertRoomToMove(ctx: Context): Promise<void> {
  const doors = (await ctx.runtime.store.read(OLD_WAY))?.doors ?? []; // which the steward has, and gives up
  const own = new Set([...allNodes((await asItRuns(ctx)).topology), ...doors].map(({ port }) => port));
  const moved = allNodes(ctx.topology).filter(({ port }) => !own.has(port));
  await assertRoomFor(
    ctx,
    moved.map(({ id }) => id),
  );
}

/**
 * Refuses to keep legacy access under other settings than those for which it was checked. For example, the passwordless user of a loopback
 * cluster must not survive a change to a network `bind`.
 *
 * @throws UsageError if legacy access is enabled and listen addresses, authentication or TLS have changed since
 */
export async function assertLegacyAccessUnchanged({ runtime, topology }: Context): Promise<void> {
  const way = await runtime.store.read(OLD_WAY);
  if (way === null || way.over || canKeepLegacyAccess(topology, way)) return;
  throw new UsageError(
    `starting cluster ${topology.name}: the previous ports or users of an access migration are still enabled, and vedette.yaml now has other access settings (${describeExposure(topology)}); nothing was touched`,
    { next: "undo the edit, run vedette up --finish, then repeat the edit" },
  );
}

/** Nodes must not start on half of a data set, nor with one node's old and another one's new data. */
export async function assertWhole({ runtime, topology }: Context): Promise<void> {
  const record = await runtime.store.read(RESTORE);
  if (record === null || record.phase === "done") return;
  throw untouched(
    `starting cluster ${topology.name}: the restore of ${record.what} was cut short`,
    "vedette restore --resume goes on with it, vedette restore --rollback brings the old data back",
  );
}

/**
 * Throws when what runs lets others in than the topology says, or otherwise: that changes everywhere at once, or nowhere.
 *
 * @param pending what the topology has changed of the nodes that run
 */
export async function assertWayIn(
  ctx: Context,
  doing: string,
  pending: ReadonlyMap<NodeId, readonly ConfChange[]>,
): Promise<void> {
  const [first] = [...pending].filter(([, changes]) => changesWayIn(changes)).map(([id]) => id);
  if (first !== undefined)
    throw untouched(
      `${doing}: \`security\` has changed in vedette.yaml, and ${first} runs as it was before`,
      APPLY_WAY,
    );
  const { nodes, sentinels } = await look(ctx);
  const running = [...nodes, ...sentinels].filter(({ pid }) => pid !== null);
  if (running.length === 0 || running.some(({ authError }) => !authError)) return;
  throw untouched(
    `${doing}: the cluster runs, and its nodes reject our password`,
    "if it was changed, vedette restart --all-at-once has all nodes take it (nobody reads or writes for some seconds)",
  );
}

/** The same for nodes that are restarted one by one. While passwords are rotated both are valid everywhere. */
export async function assertWayInStays(
  ctx: Context,
  doing: string,
  running: readonly NodeId[],
): Promise<void> {
  const { runtime } = ctx;
  if ((await runtime.store.read(ROTATION)) !== null) return;
  const pending = running.map(async (id) => [id, await runtime.pending(id)] as const);
  await assertWayIn(ctx, doing, new Map(await Promise.all(pending)));
}

/** A snapshot taken under a lease of our own, without that lease: our own operation does not stand in our way. */
export function withoutOwnOperation(snapshot: Snapshot): Snapshot {
  return { ...snapshot, operation: null };
}

/** The data node that a majority names, from a snapshot in which `assertCan` has found one. */
export function namedMaster(ctx: Context, snapshot: Snapshot, doing: string): RedisNode {
  const id = snapshot.master?.node ?? null;
  const node = id === null ? null : requireNode(ctx.topology, id);
  if (node?.kind === "redis") return node;
  throw new VedetteError(`${doing}: no majority of the Sentinels names a node of ${ctx.topology.name}`, {
    next: "vedette sentinel-status",
  });
}

/**
 * Refuses `--force-master` where it would make a second master: it is for a cluster without a living one.
 *
 * @throws VedetteError also for a Sentinel, which can be none
 */
export async function refuseNeedlessForce(ctx: Context, force: NodeId): Promise<void> {
  const doing = `starting with ${force} as master`;
  if (requireNode(ctx.topology, force).kind === "sentinel")
    throw new VedetteError(`${doing}: it is a Sentinel`);
  const { nodes, master: named } = await look(ctx);
  if (named !== null && named.node === null)
    throw new VedetteError(
      `${doing}: the Sentinels run, and name ${named.host}:${named.port}, which is no node of this cluster`,
      { next: `vedette switchover --to ${force}; if that server has gone for good, vedette down first` },
    );
  const master = nodes.find((each) => each.node === named?.node);
  if (master === undefined || !takesWrites(master)) return;
  throw new VedetteError(
    `${doing}: ${master.node} is master and alive; forcing would lose what it has taken since`,
    { next: "leave --force-master out; to make another node master, type `vedette switchover --to NODE`" },
  );
}
