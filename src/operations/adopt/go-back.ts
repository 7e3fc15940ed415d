import { until } from "../../clock.ts";
import type { Address, Snapshot } from "../../cluster/snapshot.ts";
import { isGuest } from "../../cluster/guest.ts";
import { explain, VedetteError, untouched } from "../../errors.ts";
import { OPEN } from "../../redis/access.ts";
import { askInfo, type RedisConnection } from "../../redis/client.ts";
import { keyspaceInfo, parseInfo, replicationInfo, type Info } from "../../redis/info.ts";
import { RedisError } from "../../redis/redis-error.ts";
import type { Lease } from "../../runtimes/cluster-store.ts";
import { GUEST, GUEST_LOGIN, type Guest } from "../../runtimes/notes.ts";
import type { NodeId } from "../../topology/model.ts";
import { rewriteConfigFile } from "../actions/config-file.ts";
import { parseErrorCounters } from "../actions/replication-errors.ts";
import { requireNode, underLease, withNode, askNode, type Context } from "../context.ts";
import { look } from "../look.ts";
import { planFollow, type AdoptPlan } from "../plans/plan-adopt.ts";
import { restoreEpoch } from "../plans/plan-restore.ts";
import { assertCan, assertOurs, withoutOwnOperation } from "../preconditions.ts";
import { reset } from "../reset.ts";
import { run } from "../run/runner.ts";
import type { Step } from "../steps.ts";
import { askWhere, type Proposal } from "../verb.ts";
import { findKeyCountMismatch, findRejectedWrites } from "./divergence.ts";
import type { EndReport } from "./end-report.ts";
import { restoreReplicas } from "./old-replicas.ts";
import { awaitOldMaster, dismissSentinels, partSentinels, returnSentinels } from "./old-sentinels.ts";
import { assertNoRotation, beginRevocation, previewUserReset } from "./revoke-access.ts";
import { connectTo, countKeys, dismiss, enter, forgetServer, type KeysOfBoth, type Login } from "./server.ts";
import { nameOf } from "./why-not.ts";

/** Redis ends the pause of writes by itself after so long: ms. */
const PAUSE_MS = 30_000;
const CATCH_UP_MS = 5_000;

/** The result of one step of an adoption. */
export interface Outcome extends EndReport {
  keys: KeysOfBoth | null;
}

/** One step back: an old server that copies the cluster is master again, and one that is master is left as it was. */
export async function proposeBack(ctx: Context): Promise<Proposal<AdoptPlan>> {
  const { guest, snapshot, leaves } = await whereWeAre(ctx);
  const server = nameOf(guest);
  const text = leaves
    ? `Leave ${server} as it was? ${ctx.topology.name} goes on alone with what it has copied.`
    : `Make ${server} master again? Writes wait for some seconds.`;
  const steps = await stepsTo(ctx, snapshot, leaves ? heir(ctx, snapshot) : guest);
  const question = askWhere(leaves ? await previewUserReset(ctx) : [], text) ?? { text, answer: "yes" };
  return { plan: { server, keys: null, bytes: null, leaves, steps }, question };
}

/** @param shown `leaves` of the plan: the other step is the opposite of what a person has agreed to */
export async function goBack(ctx: Context, lease: Lease, typed: Login, shown?: boolean): Promise<Outcome> {
  const { guest, snapshot, leaves } = await whereWeAre(ctx);
  if (leaves !== (shown ?? leaves))
    throw untouched(
      `going back to ${nameOf(guest)}: it has become ${leaves ? "the master" : "a replica"} meanwhile`,
      "vedette adopt --back again tells what a step back is now",
    );
  const login = await loginOf(ctx, typed);
  if (!leaves) {
    await ctx.runtime.store.write(GUEST, { ...guest, leaving: false });
    const problems = await giveBack(ctx, snapshot, guest);
    await run(ctx, "adopt --back", lease, await stepsTo(ctx, snapshot, guest));
    // The Sentinels first: one that still names a node would attach the replicas to it again.
    problems.push(
      ...(await awaitOldMaster(ctx, guest, login)),
      ...(await restoreReplicas(guest, login, false)),
    );
    return { keys: await countKeys(ctx, guest), problems, warnings: [] };
  }
  const steps = await stepsTo(ctx, snapshot, heir(ctx, snapshot));
  const parted = steps.findIndex((step) => step.do === "appoint");
  const problems = await awaitOldMaster(ctx, guest, login);
  problems.push(...(await returnSentinels(ctx, guest, login))); // the first change: it may be refused
  await ctx.runtime.store.write(GUEST, { ...guest, leaving: true });
  // Before the nodes detach: a replica of a node would follow the cluster, and so would the Sentinels that monitor it.
  problems.push(...(await restoreReplicas(guest, login, true)));
  await run(ctx, "adopt --back", lease, steps.slice(0, parted));
  const redis = await enterUnlessLeft(ctx, guest);
  if (redis !== null) await dismiss(ctx, redis, guest).finally(() => redis.close());
  problems.push(...(await saveOriginalConfig(guest, login)));
  // Before ours name a master of their own: those that still listen at our nodes would believe them.
  problems.push(...(await partSentinels(ctx, guest, login)));
  await run(ctx, "adopt --back", lease, steps.slice(parted));
  const warnings = await beginRevocation(ctx);
  if (guest.sentinels.length > 0 && ctx.secrets.passwords !== null)
    warnings.push(
      "the old Sentinels now use the login that was given to adopt, because Sentinel does not reveal its auth-pass: if they had another one, restore it with SENTINEL SET",
    );
  await forgetServer(ctx);
  return { keys: null, problems, warnings };
}

/** Uses the operator's login, because deleting the cluster's users closes their connections. Returns a message if it fails. */
async function saveOriginalConfig(guest: Guest, login: Login): Promise<string[]> {
  try {
    const redis = await connectTo(guest, login);
    await rewriteConfigFile(redis).finally(() => redis.close());
    return [];
  } catch (error) {
    return [describeUnsavedConfig(guest, error)];
  }
}

function describeUnsavedConfig(guest: Guest, error: unknown): string {
  return `the configuration file of ${nameOf(guest)} was not rewritten (${explain(error)}): before that server restarts, run CONFIG REWRITE there or check that the file has no replicaof, or it will discard its data`;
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
  if (leaves) {
    await assertOurs(ctx, doing);
    await assertNoRotation(ctx, doing);
  } else {
    await assertNoRejectedWrites(ctx, guest);
    assertCan(ctx, snapshot, { operation: "switchover", to: null, lastMoveAt: null }, doing);
  }
  return { guest, snapshot, leaves };
}

/** Checked again while writes are paused; this early check refuses without pausing them, and also serves `--dry-run`. */
async function assertNoRejectedWrites(ctx: Context, guest: Guest): Promise<void> {
  const redis = await enter(ctx, guest);
  const info = await askInfo(redis, "everything").finally(() => redis.close());
  const reason = findRejectedWrites(guest.errorBaseline ?? null, parseErrorCounters(info));
  if (reason !== null) throw refuseDiverged(guest, reason);
}

function refuseDiverged(guest: Guest, reason: string): VedetteError {
  return untouched(
    `rolling back to ${nameOf(guest)}: ${reason}`,
    'the cluster has all writes. To keep it, stop the old server and run vedette adopt --finish; to return to the old server, load a backup there: see "Roll back an adoption" in docs/operations.md',
  );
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

/**
 * Makes the old server the master again, once it has every write that the cluster has accepted. The pause ends when the nodes follow it.
 *
 * @returns a message if its configuration file could not be rewritten
 */
async function giveBack(ctx: Context, { master }: Snapshot, guest: Guest): Promise<string[]> {
  const node = requireNode(ctx.topology, master?.node ?? "");
  const redis = await enter(ctx, guest);
  try {
    const [paused, info] = await withNode(ctx, node, (line) =>
      line.callAll([["CLIENT", "PAUSE", PAUSE_MS, "WRITE"], ["INFO"]]),
    );
    if (paused !== "OK") throw paused;
    try {
      await assertSameData(ctx, redis, guest, node, parseInfo(String(info)));
    } catch (error) {
      await askNode(ctx, node, "CLIENT", "UNPAUSE");
      throw error;
    }
    await redis.call("REPLICAOF", "NO", "ONE");
    // The Sentinels have written `replicaof` into its file. With that line a restart would discard all later writes.
    return await rewriteConfigFile(redis).then(
      () => [],
      (error: unknown) => [describeUnsavedConfig(guest, error)],
    );
  } finally {
    redis.close();
  }
}

/** @param paused INFO of the master `node` after its writes were paused */
async function assertSameData(
  ctx: Context,
  redis: RedisConnection,
  guest: Guest,
  node: Address & { id: NodeId },
  paused: Info,
): Promise<void> {
  const stopped = replicationInfo(paused).masterOffset ?? Infinity;
  if (!(await until(() => hasAll(redis, stopped), { deadlineMs: CATCH_UP_MS, everyMs: 2, clock: ctx.clock })))
    throw new VedetteError(
      `${nameOf(guest)} lacks writes that ${node.id} has taken; everything is as it was`,
      {
        next: `see why it does not copy ${node.host}:${node.port}: redis-cli -h ${guest.host} -p ${guest.port} INFO replication`,
      },
    );
  const info = await askInfo(redis, "everything");
  const reason =
    findRejectedWrites(guest.errorBaseline ?? null, parseErrorCounters(info)) ??
    findKeyCountMismatch(keyspaceInfo(paused), keyspaceInfo(info));
  if (reason !== null) throw refuseDiverged(guest, reason);
}

async function hasAll(redis: RedisConnection, offset: number): Promise<boolean> {
  const { replicaOffset, linkUp } = replicationInfo(await askInfo(redis, "replication"));
  return linkUp === true && (replicaOffset ?? 0) >= offset;
}

export async function proposeFinish(ctx: Context): Promise<Proposal<AdoptPlan>> {
  const guest = await requireGuest(ctx);
  await assertGone(ctx, guest);
  await assertNoRotation(ctx, `forgetting ${nameOf(guest)}`);
  const question = askWhere(await previewUserReset(ctx), "Finish the adoption?");
  return { plan: { server: nameOf(guest), keys: null, bytes: null, steps: [] }, question };
}

/** Forgets the old server, as the Sentinels do one after the other. */
export async function finish(ctx: Context, typed: Login): Promise<Outcome> {
  const guest = await requireGuest(ctx);
  await assertGone(ctx, guest);
  await assertNoRotation(ctx, `forgetting ${nameOf(guest)}`);
  await dismissSentinels(ctx, guest, await loginOf(ctx, typed));
  // Last, for a reset may be refused: then the same command goes on.
  // Each as soon as the one before knows all again: until then old Sentinels that are gone may leave no majority for a failover.
  // All of them: a forged peer that still answers is not stale, and would receive the rotated password.
  await reset(ctx, { all: true, spacingMs: 0 });
  const warnings = await underLease(ctx, "adopt --finish", "change", () => beginRevocation(ctx));
  await forgetServer(ctx);
  return { keys: null, problems: [], warnings };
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
