import { lookup } from "node:dns/promises";
import type { Address } from "../../cluster/snapshot.ts";
import { VedetteError } from "../../errors.ts";
import type { Access } from "../../redis/access.ts";
import { connect, askInfo, type RedisConnection } from "../../redis/client.ts";
import { keyspaceInfo, memoryInfo, replicationInfo } from "../../redis/info.ts";
import { userBehind } from "../../redis/peer.ts";
import { authLines } from "../../runtimes/auth-lines.ts";
import { GUEST, GUEST_LOGIN, type Guest } from "../../runtimes/notes.ts";
import { isIp } from "../../topology/names.ts";
import { readErrorBaseline } from "../actions/replication-errors.ts";
import { ASK_DEADLINE_MS, withGuest, type Context } from "../context.ts";
import { look } from "../look.ts";
import { admissionTo, admitting, dismissing, obeyed, usersOf } from "./users-there.ts";
import { nameOf, type ServerSeen } from "./why-not.ts";
import { totalOf } from "../backup/manifest.ts";

/** How somebody gets into the server that is to be adopted. */
export type Login = Pick<Access, "username" | "password">;

/** `HOST:PORT` with an address in the place of a name: replicas and Sentinels tell of addresses. */
export async function resolveServer(text: string): Promise<Address> {
  const [, name = "", port = ""] = /^\[?([^\]]+)\]?:(\d+)$/.exec(text) ?? [];
  if (name === "" || Number(port) < 1 || Number(port) > 65_535)
    throw new VedetteError(`adopting ${text}: that is no HOST:PORT`, { next: "vedette adopt 10.0.0.5:6379" });
  if (isIp(name)) return { host: name, port: Number(port) };
  try {
    return { host: (await lookup(name, { family: 4 })).address, port: Number(port) };
  } catch (cause) {
    throw new VedetteError(`adopting ${text}: nobody knows the name ${name}`, { cause });
  }
}

/** Whether a host (name or IP address) and port that a replica or Sentinel reports refer to `server`. */
export async function isAddressOf(
  server: Address,
  host: string | null,
  port: number | null,
): Promise<boolean> {
  if (host === null || port !== server.port) return false;
  if (host === server.host) return true;
  const resolved = await lookup(host, { all: true }).catch(() => []);
  return resolved.some(({ address }) => address === server.host);
}

/**
 * Connects and logs in. With a recorded `owner`, the password is not sent if another local user has taken the port since.
 *
 * @throws RedisError if the server is unreachable, rejects the login, or has another owner
 */
export function connectTo(
  { host, port, owner }: Address & { owner?: number | null | undefined },
  { username, password }: Login,
): Promise<RedisConnection> {
  const owners = owner == null ? {} : { owners: [owner] };
  return connect({ host, port, username, password, ...owners, deadlineMs: 3 * ASK_DEADLINE_MS });
}

/** The same as ourselves, and only where it is that server: another user may have its port by now. */
export async function enter(ctx: Context, guest: Guest): Promise<RedisConnection> {
  const { access } = await withGuest(ctx);
  return connect({ ...access, host: guest.host, port: guest.port, deadlineMs: 3 * ASK_DEADLINE_MS });
}

export async function examineServer(
  redis: RedisConnection,
): Promise<Omit<ServerSeen, "watchedAs" | "watchers">> {
  const info = await askInfo(redis, "everything");
  const { masterHost, masterPort } = replicationInfo(info);
  return {
    isCluster: info.get("cluster")?.get("cluster_enabled") === "1",
    follows: masterHost === null || masterPort === null ? null : { host: masterHost, port: masterPort },
    keys: keyspaceInfo(info),
    bytes: memoryInfo(info).usedBytes,
  };
}

/**
 * Writes down what a server is before it is told anything: what to take back.
 *
 * @throws VedetteError where it would not let us in
 */
export async function noteServer(
  ctx: Context,
  redis: RedisConnection,
  server: Address,
  peers: Pick<Guest, "sentinels" | "replicas">,
  login: Login,
): Promise<Guest> {
  const admission = await admissionTo(redis, nameOf(server), usersOf(ctx, "redis"));
  const guest: Guest = {
    ...server,
    ...admission,
    since: ctx.clock.now(),
    priority: (await settingOf(redis, "replica-priority")) ?? "100",
    owner: await userBehind(server),
    copied: false,
    ...peers,
    errorBaseline: await readErrorBaseline(redis),
  };
  const { store } = ctx.runtime;
  const masteruser = (await settingOf(redis, "masteruser")) ?? "";
  const masterauth = (await settingOf(redis, "masterauth")) ?? "";
  await store.write(GUEST_LOGIN, { masteruser, masterauth, ...login });
  await store.write(GUEST, guest);
  return guest;
}

export async function forgetServer({ runtime: { store } }: Context): Promise<void> {
  await store.write(GUEST, null);
  await store.write(GUEST_LOGIN, null);
}

async function settingOf(redis: RedisConnection, name: string): Promise<string | null> {
  const told = await redis.call("CONFIG", "GET", name);
  return Array.isArray(told) && told[1] !== undefined ? String(told[1]) : null;
}

/**
 * The logins that the server needs so that our nodes and Sentinels get in, and it gets in to them once it copies them: the users of vedette.yaml
 * beside its own, by the hashes of their passwords. Its own users and clients notice nothing.
 */
export async function admit(ctx: Context, redis: RedisConnection, guest: Guest): Promise<void> {
  const lines = authLines(ctx.topology, ctx.topology.redis.nodes[0], ctx.secrets);
  const settings = lines.filter(({ name }) => name === "masteruser" || name === "masterauth");
  await obeyed(redis, [
    ...admitting(usersOf(ctx, "redis"), guest),
    ...settings.map(({ name, args: [value = ""] }) => ["CONFIG", "SET", name, value]),
    // It is to be a way back, and nobody's next master.
    ["CONFIG", "SET", "replica-priority", "0"],
  ]);
}

/** Takes back what `admit` has set. */
export async function dismiss(ctx: Context, redis: RedisConnection, guest: Guest): Promise<void> {
  const before = await ctx.runtime.store.read(GUEST_LOGIN);
  await obeyed(redis, [
    ["CONFIG", "SET", "replica-priority", guest.priority],
    ["CONFIG", "SET", "masteruser", before?.masteruser ?? ""],
    ["CONFIG", "SET", "masterauth", before?.masterauth ?? ""],
    ...dismissing(usersOf(ctx, "redis"), guest),
  ]);
}

/** How many keys the old server and the cluster hold. Clients go on writing: it is for a person to compare. */
export interface KeysOfBoth {
  there: number;
  here: number;
}

export async function countKeys(ctx: Context, guest: Guest): Promise<KeysOfBoth> {
  const redis = await enter(ctx, guest);
  const there = await examineServer(redis).finally(() => redis.close());
  const [first] = (await look(ctx)).nodes;
  return { there: totalOf(there.keys), here: totalOf(first?.keys ?? {}) };
}
