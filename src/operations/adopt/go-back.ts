import { until } from "../../clock.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { isGuest } from "../../cluster/guest.ts";
import { VedetteError, untouched } from "../../errors.ts";
import { OPEN } from "../../redis/access.ts";
import { askInfo, type RedisConnection } from "../../redis/client.ts";
import { parseInfo, replicationInfo } from "../../redis/info.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { Lease } from "../../runtimes/cluster-store.ts";
import { GUEST, GUEST_LOGIN, type Guest } from "../../runtimes/notes.ts";
import type { NodeId } from "../../topology/model.ts";
import { requireNode, withNode, askNode, type Context } from "../context.ts";
import { look } from "../look.ts";
import { planFollow, type AdoptPlan } from "../plans/plan-adopt.ts";
import { restoreEpoch } from "../plans/plan-restore.ts";
import { assertCan, assertOurs, withoutOwnOperation } from "../preconditions.ts";
import { reset } from "../reset.ts";
import { run } from "../run/runner.ts";
import type { Step } from "../steps.ts";
import type { Proposal } from "../verb.ts";
import { dismissSentinels, partSentinels, returnSentinels } from "./old-sentinels.ts";
import { connectTo, countKeys, dismiss, enter, forgetServer, type KeysOfBoth, type Login } from "./server.ts";
import { nameOf } from "./why-not.ts";

/** Redis ends the pause of writes by itself after so long: ms. */
const PAUSE_MS = 30_000;
const CATCH_UP_MS = 5_000;

/** One step back: an old server that copies the cluster is master again, and one that is master is left as it was. */
export async function proposeBack(ctx: Context): Promise<Proposal<AdoptPlan>> {
  const { guest, snapshot, leaves } = await whereWeAre(ctx);
  const server = nameOf(guest);
  const text = leaves
    ? `Leave ${server} as it was? ${ctx.topology.name} goes on alone with what it has copied.`
    : `Make ${server} master again? Writes wait for some seconds.`;
  const steps = await stepsTo(ctx, snapshot, leaves ? heir(ctx, snapshot) : guest);
  return { plan: { server, keys: null, bytes: null, leaves, steps }, question: { text, answer: "yes" } };
}

/** @param shown `leaves` of the plan: the other step is the opposite of what a person has agreed to */
export async function goBack(
  ctx: Context,
  lease: Lease,
  typed: Login,
  shown?: boolean,
): Promise<KeysOfBoth | null> {
  const { guest, snapshot, leaves } = await whereWeAre(ctx);
  if (leaves !== (shown ?? leaves))
    throw untouched(
      `going back to ${nameOf(guest)}: it has become ${leaves ? "the master" : "a replica"} meanwhile`,
      "vedette adopt --back again tells what a step back is now",
    );
  if (!leaves) {
    await ctx.runtime.store.write(GUEST, { ...guest, leaving: false });
    await giveBack(ctx, snapshot, guest);
    await run(ctx, "adopt --back", lease, await stepsTo(ctx, snapshot, guest));
    return countKeys(ctx, guest);
  }
  const steps = await stepsTo(ctx, snapshot, heir(ctx, snapshot));
  const parted = steps.findIndex((step) => step.do === "appoint");
  const login = await loginOf(ctx, typed);
  await returnSentinels(ctx, guest, login); // first: it may be refused
  await ctx.runtime.store.write(GUEST, { ...guest, leaving: true });
  await run(ctx, "adopt --back", lease, steps.slice(0, parted));
  const redis = await enterUnlessLeft(ctx, guest);
  if (redis !== null) await dismiss(ctx, redis, guest).finally(() => redis.close());
  // Before ours name a master of their own: those that still listen at our nodes would believe them.
  await partSentinels(ctx, guest, login);
  await run(ctx, "adopt --back", lease, steps.slice(parted));
  await forgetServer(ctx);
  return null;
}

/** Has everybody follow `to`, above every epoch that a node or a Sentinel has written down. */
export async function stepsTo(
  ctx: Context,
  seen: Snapshot,
  to: Address | NodeId,
  known = 0,
): Promise<Step[]> {
  const epoch = Math.max(restoreEpoch(seen, await ctx.runtime.records()), known + 1);
  return planFollow(ctx.topology, to, epoch);
}

/** By the old server's own word: where a command was killed the Sentinels may name anybody. */
async function whereWeAre(ctx: Context): Promise<{ guest: Guest; snapshot: Snapshot; leaves: boolean }> {
  const guest = await requireGuest(ctx);
  const doing = `going back to ${nameOf(guest)}`;
  const redis = await enterUnlessLeft(ctx, guest);
  const role = await redis?.call("ROLE").finally(() => redis.close());
  const leaves = redis === null || (Array.isArray(role) && String(role[0]) === "master");
  const snapshot = withoutOwnOperation(await look(ctx));
  const heir = snapshot.master?.node ?? null;
  if (leaves && guest.copied && heir !== null && guest.leaving !== true)
    throw untouched(
      `${doing}: ${heir} has taken over, and that server is a master of its own since, so that each may have writes that the other lacks`,
      "stop that server, then vedette adopt --finish; vedette restore loads its dump.rdb into another cluster",
    );
  if (leaves) await assertOurs(ctx, doing);
  else assertCan(ctx, snapshot, { operation: "switchover", to: null, lastMoveAt: null }, doing);
  return { guest, snapshot, leaves };
}

/** Null where a command that was cut short has taken our users from it. */
async function enterUnlessLeft(ctx: Context, guest: Guest): Promise<RedisConnection | null> {
  try {
    return await enter(ctx, guest);
  } catch (error) {
    if (guest.leaving === true && error instanceof RedisError && error.kind === "auth") return null;
    throw error;
  }
}

/** The node that goes on as master where the cluster goes on alone: all have copied the same, unless a command that was cut short has made one master. */
function heir({ topology }: Context, { master, nodes }: Snapshot): string {
  const up = nodes.filter(({ state }) => state === "up");
  const best = up.find(({ role }) => role === "master") ?? up.find(({ link }) => link === "up");
  return master?.node ?? best?.node ?? topology.redis.nodes[0].id;
}

/** Has the old server be master again with every write that the cluster has taken. The pause ends when the nodes follow it. */
async function giveBack(ctx: Context, { master }: Snapshot, guest: Guest): Promise<void> {
  const node = requireNode(ctx.topology, master?.node ?? "");
  const redis = await enter(ctx, guest);
  try {
    const [, info] = await withNode(ctx, node, (line) =>
      line.callAll([
        ["CLIENT", "PAUSE", PAUSE_MS, "WRITE"],
        ["INFO", "replication"],
      ]),
    );
    const stopped = replicationInfo(parseInfo(String(info))).masterOffset ?? Infinity;
    const has = () => hasAll(redis, stopped);
    if (await until(has, { deadlineMs: CATCH_UP_MS, everyMs: 2, clock: ctx.clock })) {
      await redis.call("REPLICAOF", "NO", "ONE");
      return;
    }
  } finally {
    redis.close();
  }
  await askNode(ctx, node, "CLIENT", "UNPAUSE");
  throw new VedetteError(`${nameOf(guest)} lacks writes that ${node.id} has taken; everything is as it was`, {
    next: `see why it does not copy ${node.host}:${node.port}: redis-cli -h ${guest.host} -p ${guest.port} INFO replication`,
  });
}

async function hasAll(redis: RedisConnection, offset: number): Promise<boolean> {
  const { replicaOffset, linkUp } = replicationInfo(await askInfo(redis, "replication"));
  return linkUp === true && (replicaOffset ?? 0) >= offset;
}

export async function proposeFinish(ctx: Context): Promise<Proposal<AdoptPlan>> {
  const guest = await requireGuest(ctx);
  await assertGone(ctx, guest);
  return { plan: { server: nameOf(guest), keys: null, bytes: null, steps: [] }, question: null };
}

/** Forgets the old server, as the Sentinels do one after the other. */
export async function finish(ctx: Context, typed: Login): Promise<null> {
  const guest = await requireGuest(ctx);
  await assertGone(ctx, guest);
  await dismissSentinels(ctx, guest, await loginOf(ctx, typed));
  // Last, for a reset may be refused: then the same command goes on.
  // Each as soon as the one before knows all again: until then old Sentinels that are gone may leave no majority for a failover.
  await reset(ctx, { all: false, spacingMs: 0 });
  await forgetServer(ctx);
  return null;
}

/** While it lives the Sentinels would find it again, and clients may still read there. */
async function assertGone(ctx: Context, guest: Guest): Promise<void> {
  // Without a name or a password: whoever has the port by now is told none.
  const redis = await connectTo(guest, OPEN).catch(() => null);
  if (redis === null) return;
  redis.close();
  const { master } = await look(ctx);
  if (master !== null && isGuest({ guest }, master))
    throw untouched(
      `forgetting ${nameOf(guest)}: it is the master`,
      "vedette switchover has a node of the cluster take over first",
    );
  throw untouched(
    `forgetting ${nameOf(guest)}: it runs`,
    "stop it once no client is there any more, then type this again",
  );
}

/** The login that was typed, or else the one that has opened the old server when it was adopted. */
async function loginOf({ runtime }: Context, typed: Login): Promise<Login> {
  return typed.password === null ? ((await runtime.store.read(GUEST_LOGIN)) ?? typed) : typed;
}

async function requireGuest({ runtime, topology }: Context): Promise<Guest> {
  const guest = await runtime.store.read(GUEST);
  if (guest !== null) return guest;
  throw untouched(`no server is being adopted into ${topology.name}`, "vedette adopt HOST:PORT");
}
