import { findings } from "../../cluster/findings.ts";
import { mentions, settling, unsettled } from "../../cluster/settled.ts";
import type { RedisSeen, Snapshot, SentinelSeen } from "../../cluster/snapshot.ts";
import { isUnread, troubleOf } from "../../cluster/trouble.ts";
import { VedetteError } from "../../errors.ts";
import { awaitCluster } from "../actions/await-cluster.ts";
import { requireNode, type Context } from "../context.ts";
import type { Condition } from "../steps.ts";
import { until } from "../../clock.ts";
import { nodeAt, type NodeId } from "../../topology/model.ts";
import { look } from "../look.ts";

const LOOK_YOURSELF = "type `vedette status` for the whole picture, `vedette logs NODE` for one node's story";

/** Waits for a condition; at the end it says what is missing, node by node, and what helps. */
export async function waitFor(ctx: Context, condition: Condition, patienceMs: number): Promise<void> {
  const begun = ctx.clock.monotonic();
  const { snapshot, missing } = await awaitCluster(ctx, {
    missing: (seen) => missingFor(ctx, condition, seen),
    patienceMs,
    hopeless: isHopeless,
    tell: true,
    inShort: (seen) => (condition === "settled" ? settling(ctx.topology, seen) : null),
  });
  if (missing.length === 0) return;
  const seconds = Math.round((ctx.clock.monotonic() - begun) / 1000);
  const still =
    !isHopeless(snapshot, missing) && seconds > patienceMs / 1000
      ? `, the last ${patienceMs / 1000} s of them without any progress`
      : "";
  const lines = missing.map((line) => `\n  ${line}`).join("");
  const helps = curesFor(ctx, snapshot, missing);
  throw new VedetteError(`waiting for cluster ${ctx.topology.name}: after ${seconds} s${still}${lines}`, {
    next: helps.length > 0 ? helps.join("\n  ") : LOOK_YOURSELF,
  });
}

function missingFor(ctx: Context, condition: Condition, snapshot: Snapshot): string[] {
  if (condition === "settled") return unsettled(ctx.topology, snapshot);
  if (condition === "rediscovered") {
    const sentinels = snapshot.sentinels.map((each) => ({ ...each, quorumOk: null }));
    return unsettled(ctx.topology, { ...snapshot, sentinels });
  }
  const silent = snapshot.sentinels.filter((each) => !each.up);
  return silent.map((each) => `${each.node}: ${each.reason ?? "no answer"}`);
}

/** To look is what `LOOK_YOURSELF` says, and `up` helps nobody for whom it has just failed. */
const NO_CURE = /^vedette (?:status --watch|logs \S+|sentinel-status|up)$/;

/** The actions that help the nodes that are missing, and against errors, from which that may follow. */
function curesFor({ topology }: Context, snapshot: Snapshot, missing: readonly string[]): string[] {
  const actions = findings(topology, snapshot)
    .filter(
      ({ node, severity }) => severity === "error" || missing.some((line) => mentions(line, [node ?? ""])),
    )
    .map(({ action }) => action);
  return [...new Set(actions.filter((action) => !NO_CURE.test(action)))];
}

/** A node that keeps ending is tried again too late for whoever waits; and without a data node nothing settles. */
function isHopeless({ nodes, sentinels }: Snapshot, missing: readonly string[]): boolean {
  const fails = ({ gaveUp, state, reason }: RedisSeen) =>
    gaveUp || (state === "down" && isUnread(troubleOf(reason)));
  const failing = [...nodes.filter(fails), ...sentinels.filter(({ gaveUp }) => gaveUp)];
  const names = failing.map(({ node }) => node);
  return nodes.every(fails) || missing.every((line) => mentions(line, names));
}

/** A server that cannot start says so within a moment, once the Sentinels have told it what to start as: ms. */
const STARTED_WITHIN_MS = 5_000;

/**
 * Waits until a node that was started is on its way, or has ended.
 *
 * @throws VedetteError with its last words
 */
export async function awaitStarted(ctx: Context, id: NodeId): Promise<void> {
  const decided = async () => {
    const snapshot = await look(ctx);
    const seen = nodeIn(snapshot, id);
    return seen === undefined || isOnItsWay(seen) || hasEnded(seen) ? { snapshot, seen } : null;
  };
  const found = await until(decided, { deadlineMs: STARTED_WITHIN_MS, everyMs: 50, clock: ctx.clock });
  if (found === null) return tellOfWaiting(ctx, await look(ctx), id);
  if (found.seen === undefined || !hasEnded(found.seen)) return;
  const { reason } = found.seen;
  throw new VedetteError(`starting ${id}: it has ended again: ${reason}`, {
    next: adviceFor(ctx, found.snapshot, id) ?? `vedette logs ${id}`,
  });
}

/** The user who typed `start` would take a waiting node for started. */
function tellOfWaiting(ctx: Context, snapshot: Snapshot, id: NodeId): void {
  const seen = nodeIn(snapshot, id);
  if (seen === undefined || "up" in seen || seen.state !== "waiting") return;
  const advice = adviceFor(ctx, snapshot, id);
  ctx.report(
    `${id} still waits: ${seen.reason ?? "nobody knows why"}${advice === null ? "" : ` → ${advice}`}`,
  );
}

function adviceFor({ topology }: Context, snapshot: Snapshot, id: NodeId): string | null {
  return findings(topology, snapshot).find(({ node }) => node === id)?.action ?? null;
}

function nodeIn({ nodes, sentinels }: Snapshot, id: NodeId): RedisSeen | SentinelSeen | undefined {
  return [...nodes, ...sentinels].find(({ node }) => node === id);
}

/** A node that waits for the Sentinels has not begun yet, and most do for a moment. */
function isOnItsWay(seen: RedisSeen | SentinelSeen): boolean {
  return "up" in seen ? seen.up : seen.state === "up" || seen.state === "loading";
}

function hasEnded({ pid, complaints }: RedisSeen | SentinelSeen): boolean {
  return pid === null && complaints.end !== undefined;
}

/** Waits until a node that was started has its master's data and may be promoted again. */
export async function awaitSynced(ctx: Context, id: NodeId, patienceMs: number): Promise<void> {
  const node = requireNode(ctx.topology, id);
  const priority = node.kind === "redis" ? node.priority : 0;
  const { missing } = await awaitCluster(ctx, {
    missing: (snapshot) => [lacking(ctx, snapshot, id, priority)].filter((line) => line !== null),
    patienceMs,
    tell: true,
  });
  if (missing.length === 0) return;
  throw new VedetteError(
    `waiting for ${id}: ${missing[0]}, and for ${patienceMs / 1000} s nothing has moved`,
    { next: `vedette logs ${id}` },
  );
}

function lacking(ctx: Context, { nodes, master }: Snapshot, id: NodeId, priority: number): string | null {
  const seen = nodes.find((each) => each.node === id);
  if (seen === undefined) return `${id} is not there`;
  if (seen.state !== "up") return `${id} is ${seen.state}${seen.reason ? `: ${seen.reason}` : ""}`;
  const follows = seen.follows === null ? null : nodeAt(ctx.topology, seen.follows.host, seen.follows.port);
  if (seen.role !== "replica" || follows?.id !== master?.node) return `${id} does not follow the master yet`;
  if (seen.link === "sync") return `${id} copies the data set`;
  if (seen.link !== "up") return `${id} has no link to its master yet`;
  return seen.priority === priority ? null : `${id} may not be promoted yet`;
}
