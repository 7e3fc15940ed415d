import { until } from "../../../clock.ts";
import { VedetteError } from "../../../errors.ts";
import { askInfo, type RedisArgument, type RedisConnection } from "../../../redis/client.ts";
import { replicationInfo } from "../../../redis/info.ts";
import { ConnectionPool } from "../../../redis/pool.ts";
import type { ConfChange } from "../../../render/merge-conf.ts";
import type { NewWay } from "../../../runtimes/runtime.ts";
import { BETWEEN_WAYS, OLD_WAY, usersLetIn, wayOf, type OldWay } from "../../../runtimes/old-way.ts";
import { isWay } from "../../../runtimes/way-in.ts";
import type { NodeId, RedisNode } from "../../../topology/model.ts";
import { asInForce, requireNode, withNode, connectNode, PATIENT_MS, type Context } from "../../context.ts";
import type { StepOf } from "../../steps.ts";
import { persist, userCommand } from "../set-settings.ts";
import { assertObeyed } from "../promotion/pending-demotion.ts";
import { valuesOf } from "../reconfigure.ts";
import { usersNow } from "./old-way.ts";

type Command = [string, ...RedisArgument[]];

/** Nothing is copied anew: a replica goes on where it was (PSYNC). ms. */
const LINK_DEADLINE_MS = 30_000;

/** Redis' defaults for settings that a configuration does not mention. */
const UNSAID: Record<string, string> = {
  "tls-port": "0",
  "tls-replication": "no",
  requirepass: "",
  masterauth: "",
  masteruser: "",
  "replica-announce-ip": "",
  "replica-announce-port": "0",
};

/**
 * Has Sentinels rest, and the running data nodes listen, and let in, as the topology says by now. Who is connected stays.
 *
 * Those of the first turn are reached before: TLS handshakes were a third of that rest. Not the others, at whose new address is another node still.
 */
export async function goOver(ctx: Context, step: StepOf<"go-over">): Promise<void> {
  const oldLines = new Map<NodeId, RedisConnection>();
  const lines = new ConnectionPool();
  const oldLineTo = async (id: NodeId) => {
    const line = oldLines.get(id) ?? (await reach(ctx, id));
    oldLines.set(id, line);
    return line;
  };
  try {
    await allOf((step.together[0] ?? []).map(oldLineTo));
    await allOf(step.resting.map((id) => ctx.runtime.stop(id, "briefly", step.deadlineMs)));
    ctx.report(`${step.resting.join(", ")} stopped for a moment`);
    for (const ids of step.together)
      await allOf(ids.map(async (id) => takeNewWay({ ...ctx, lines }, id, await oldLineTo(id))));
    await followAnew({ ...ctx, lines }, step.together.flat());
  } finally {
    for (const line of oldLines.values()) line.close();
    lines.close();
  }
}

/** As `Promise.all`, but nothing is still under way when it throws. */
async function allOf(work: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(work);
  await Promise.all(work);
}

async function takeNewWay(ctx: Context, id: NodeId, oldLine: RedisConnection): Promise<void> {
  const node = requireNode(ctx.topology, id);
  const changes = await waysChanged(ctx, id);
  await newWayOf(ctx).begin(id);
  const kept = usersLetIn(await ctx.runtime.store.read(OLD_WAY), node.kind);
  const gone = usersGone(changes).filter((name) => !kept.some(([user]) => user === name));
  await atOnce(oldLine, [
    ...(await usersFirst(ctx, changes)),
    ...settings(changes),
    ...kept.map(userCommand),
  ]);
  // Through the new door: it has to be open before anybody is told of it.
  await withNode(ctx, node, async (line) => {
    if (gone.length > 0) await line.call("ACL", "DELUSER", ...gone);
    await persist(line, node);
  });
  if (changes.length > 0) ctx.report(`${id} listens at ${node.host}:${node.port} as vedette.yaml says`);
}

/**
 * Has the replicas go to their master anew, one after the other, so that it never lacks all of them at once. No Sentinel runs, so that
 * whoever says that he is master still is.
 */
async function followAnew(ctx: Context, nodes: readonly NodeId[]): Promise<void> {
  const roles = await Promise.all(
    nodes.map(async (id) => [id, (await withNode(ctx, id, replicationOf)).role] as const),
  );
  const [master, another] = roles.flatMap(([id, role]) => (role === "master" ? [id] : []));
  if (master === undefined || another !== undefined)
    throw new VedetteError(
      `finding out who is master: ${another === undefined ? "no node says that it is" : `both ${master} and ${another} say so`}`,
      { next: "vedette restart --all-at-once has all nodes ask the Sentinels" },
    );
  for (const [id, role] of roles) if (role !== "master") await goTo(ctx, id, master);
}

async function replicationOf(redis: RedisConnection) {
  return replicationInfo(await askInfo(redis, "replication"));
}

async function goTo(ctx: Context, id: NodeId, master: NodeId): Promise<void> {
  const [node, { host, port }] = [requireNode(ctx.topology, id), requireNode(ctx.topology, master)];
  await withNode(ctx, node, async (redis) => {
    await atOnce(redis, [
      // Told of an address that it has, it does nothing: a link in the old way would stay, or wait a minute for a master that speaks no TLS
      // any more. So it is sent to itself first.
      ["REPLICAOF", node.host, node.port],
      ["REPLICAOF", host, port],
      ["CONFIG", "REWRITE"],
    ]);
    const isLinked = async () => {
      const told = await replicationOf(redis);
      return told.linkUp === true && told.masterPort === port;
    };
    if (await until(isLinked, { deadlineMs: LINK_DEADLINE_MS, everyMs: 5, clock: ctx.clock })) return;
    throw new VedetteError(`${id} finds no way to ${master} at ${host}:${port}`, {
      next: `vedette logs ${id}; vedette up goes on from there`,
    });
  });
}

/** Nobody sees the node between two of these commands. */
async function atOnce(redis: RedisConnection, commands: readonly Command[]): Promise<void> {
  const answers = await redis.callAll([["MULTI"], ...commands, ["EXEC"]]);
  const results = answers.at(-1);
  assertObeyed([...answers, ...(Array.isArray(results) ? (results as unknown[]) : [])]);
}

export async function beginNewWay(ctx: Context, oldWay: OldWay | null): Promise<void> {
  const { store } = ctx.runtime;
  await newWayOf(ctx).foresee(await running(ctx));
  await store.write(OLD_WAY, oldWay);
  await store.write(BETWEEN_WAYS, { to: wayOf(ctx.topology) });
}

/** Each node's next start begins with what it has taken. Whoever is killed before that has them take it again, which changes nothing. */
export async function endNewWay(ctx: Context): Promise<void> {
  // One after the other: nothing waits for it, and whoever asks now whether all is well would wait behind it.
  for (const id of await running(ctx)) await newWayOf(ctx).took(id, await waysChanged(ctx, id));
  await ctx.runtime.store.write(BETWEEN_WAYS, null);
}

/** Of the data nodes. */
async function running({ runtime, topology }: Context): Promise<NodeId[]> {
  const seen = await runtime.inspect();
  const runs = ({ id }: RedisNode) => seen.some(({ node, state }) => node === id && state === "running");
  return topology.redis.nodes.filter(runs).map(({ id }) => id);
}

export function newWayOf({ runtime, topology }: Context): NewWay {
  if (runtime.newWay !== null) return runtime.newWay;
  throw new VedetteError(`nodes of ${topology.name} get their addresses when they are made`);
}

async function waysChanged(ctx: Context, id: NodeId): Promise<ConfChange[]> {
  return (await newWayOf(ctx).toTake(id)).changes.filter(isWay);
}

async function reach(ctx: Context, id: NodeId): Promise<RedisConnection> {
  const open = (way: Context) => connectNode(way, requireNode(way.topology, id), PATIENT_MS);
  try {
    return await open(asInForce(ctx, (await newWayOf(ctx).toTake(id)).inForce));
  } catch (error) {
    // Where a command was killed in between it has the new way already.
    return open(ctx).catch(() => {
      throw error;
    });
  }
}

/** Without a moment in which a node would let in whoever comes, or nobody. */
async function usersFirst(ctx: Context, changes: readonly ConfChange[]): Promise<Command[]> {
  if (!changes.some(({ name }) => name.startsWith("user ") || name === "requirepass")) return [];
  return (await usersNow(ctx, "redis")).map(userCommand);
}

/** In one command, so that it takes all or none; ports are given up before others are opened. */
function settings(changes: readonly ConfChange[]): Command[] {
  const pairs = changes.flatMap(({ name, to }): [string, string][] => {
    const value = to.length === 0 ? UNSAID[name] : valuesOf(name, to);
    return name.startsWith("user ") || value === undefined ? [] : [[name, value]];
  });
  const closes = ([name, value]: [string, string]) => name.endsWith("port") && value === "0";
  const inOrder = [...pairs.filter(closes), ...pairs.filter((pair) => !closes(pair))];
  return inOrder.length === 0 ? [] : [["CONFIG", "SET", ...inOrder.flat()]];
}

function usersGone(changes: readonly ConfChange[]): string[] {
  return changes.flatMap(({ name, to }) => {
    const [, user] = /^user (\S+)$/.exec(name) ?? [];
    return user === undefined || user === "default" || to.length > 0 ? [] : [user];
  });
}
