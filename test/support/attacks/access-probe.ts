import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type ConnectOptions, type RedisConnection } from "../../../src/redis/connection.ts";
import { RedisError } from "../../../src/redis/redis-error.ts";
import { listAllNodes, getConnectTarget, type ClusterNode } from "../../../src/config/topology.ts";
import { ACL_USERS, getAclUserName } from "../../../src/config/acl-users.ts";
import type { LiveCluster } from "../live-cluster.ts";
import { UNPRIVILEGED_UID } from "../faults/foreign-listener.ts";
import { ATTACKER_PRIVILEGES, type AttackerPrivilege } from "./threat-model.ts";

/** The credentials and TLS options with which an attacker tries to connect. */
export type LoginAttempt = Partial<ConnectOptions>;

/**
 * Errors that prove that a command was authorized, because the server checks permissions before it returns
 * them.
 */
const AUTHORIZED_ERROR_PATTERN = /Invalid master port|READONLY/;

/**
 * The commands that test for each kind of access. Each is rejected without permission, and has no effect on
 * other tests if it is allowed.
 */
const PROBE_COMMANDS: Record<
  AttackerPrivilege,
  { target: "redis" | "sentinel"; command: [string, ...string[]] }[]
> = {
  "read metrics": [{ target: "redis", command: ["INFO", "server"] }],
  "use shop:*": [{ target: "redis", command: ["GETSET", "shop:1", "x"] }],
  "read all keys": [{ target: "redis", command: ["GET", "confidential"] }],
  "change the master": [
    { target: "redis", command: ["SLAVEOF", "127.0.0.1", "x"] },
    { target: "sentinel", command: ["SENTINEL", "RESET", "no-such-master"] },
  ],
  administer: [
    { target: "redis", command: ["CONFIG", "SET", "slowlog-max-len", "128"] },
    { target: "redis", command: ["ACL", "LIST"] },
  ],
};

/**
 * Returns the combined access that these logins give on all data nodes and Sentinels.
 * @param host connect to this local address instead of each node's own
 */
export async function probeAccess(
  { topology }: LiveCluster,
  logins: readonly LoginAttempt[],
  host?: string,
): Promise<AttackerPrivilege[]> {
  const accessSets = await Promise.all(
    listAllNodes(topology).flatMap((node) => {
      const via = { ...node.connectAddress, ...(host !== undefined && { host }) };
      return logins.map((login) => probeNodeAccess(node, { ...login, via }));
    }),
  );
  return ATTACKER_PRIVILEGES.filter((power) => accessSets.some((granted) => granted.has(power)));
}

async function probeNodeAccess(node: ClusterNode, login: LoginAttempt): Promise<Set<AttackerPrivilege>> {
  const server = await tryConnect(node, login);
  if (server === null) return new Set();
  const target = node.kind === "sentinel" ? "sentinel" : "redis";
  const probes = ATTACKER_PRIVILEGES.flatMap((power) =>
    PROBE_COMMANDS[power].map((probe) => ({ power, ...probe })),
  ).filter((probe) => probe.target === target);
  const replies = await server.callPipelined(probes.map(({ command }) => command)).catch(() => []);
  server.close();
  return new Set(probes.filter((_, index) => isAuthorizedReply(replies[index])).map(({ power }) => power));
}

function isAuthorizedReply(reply: unknown): boolean {
  return reply instanceof Error ? AUTHORIZED_ERROR_PATTERN.test(reply.message) : reply !== undefined;
}

async function tryConnect(node: ClusterNode, login: LoginAttempt): Promise<RedisConnection | null> {
  try {
    return await connect({ ...getConnectTarget(node), ...login, timeoutMs: 3_000 });
  } catch (error) {
    if (error instanceof RedisError) return null;
    throw error;
  }
}

/**
 * Returns the logins available to an attacker who has read `text`: each cluster password that appears in it,
 * combined with every username.
 */
export function findLeakedLogins(cluster: LiveCluster, text: string): LoginAttempt[] {
  const { stateDir, security } = cluster.topology;
  const dir = join(stateDir, "secrets");
  const passwords = (existsSync(dir) ? readdirSync(dir) : [])
    .map((name) => readFileSync(join(dir, name), "utf8").trim())
    .filter((password) => password !== "" && text.includes(password));
  const names =
    security.auth === "acl" ? ACL_USERS.map((user) => getAclUserName(user, security.application)) : [null];
  return [...new Set(passwords)].flatMap((password) =>
    names.map((username) => ({ ...createAnonymousLogin(cluster), username, password })),
  );
}

/**
 * Returns a login without credentials. If the cluster uses TLS, the login uses TLS without certificate
 * verification.
 */
export function createAnonymousLogin({ topology }: LiveCluster): LoginAttempt {
  return { tls: topology.security.tls === null ? null : { rejectUnauthorized: false } };
}

/**
 * Returns everything that an unprivileged local user can read from the files under `dir` and from the command
 * lines and environments of all processes.
 */
export function readAsOtherUser(dir: string): string {
  const script = 'grep -rash "" "$1"; cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ 2>/dev/null';
  const options = { uid: UNPRIVILEGED_UID, gid: UNPRIVILEGED_UID, cwd: "/", maxBuffer: 2 ** 28 };
  return spawnSync("sh", ["-c", script, "sh", dir], options).stdout.toString("latin1");
}
