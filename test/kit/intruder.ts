import { spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type ConnectOptions, type RedisConnection } from "../../src/redis/client.ts";
import { RedisError } from "../../src/redis/redis-error.ts";
import { allNodes, dial, type ClusterNode } from "../../src/topology/model.ts";
import { USERS, userName } from "../../src/topology/users.ts";
import type { LiveCluster } from "./live-cluster.ts";
import { NOBODY } from "./neighbour.ts";
import { POWERS, type Power } from "./threats.ts";

/** How somebody tries to come in. */
export type Way = Partial<ConnectOptions>;

/** The errors that a server gives only to clients who may send the command: it looks at rights first. */
const ONLY_TO_THOSE_WHO_MAY = /Invalid master port|READONLY/;

/** Without rights each is refused; with them none changes anything that other tests see. */
const TRIES: Record<Power, { at: "redis" | "sentinel"; command: [string, ...string[]] }[]> = {
  "see figures": [{ at: "redis", command: ["INFO", "server"] }],
  "use shop:*": [{ at: "redis", command: ["GETSET", "shop:1", "x"] }],
  "read all keys": [{ at: "redis", command: ["GET", "confidential"] }],
  "move the master": [
    { at: "redis", command: ["SLAVEOF", "127.0.0.1", "x"] },
    { at: "sentinel", command: ["SENTINEL", "RESET", "no-such-master"] },
  ],
  administer: [
    { at: "redis", command: ["CONFIG", "SET", "slowlog-max-len", "128"] },
    { at: "redis", command: ["ACL", "LIST"] },
  ],
};

/** The powers at all data nodes and Sentinels of a client that comes in one of these ways; `host`: at another address of this machine. */
export async function powersOf(
  { topology }: LiveCluster,
  ways: readonly Way[],
  host?: string,
): Promise<Power[]> {
  const found = await Promise.all(
    allNodes(topology).flatMap((node) => {
      const via = { ...node.reach, ...(host !== undefined && { host }) };
      return ways.map((way) => powersAt(node, { ...way, via }));
    }),
  );
  return POWERS.filter((power) => found.some((each) => each.has(power)));
}

async function powersAt(node: ClusterNode, way: Way): Promise<Set<Power>> {
  const server = await enter(node, way);
  if (server === null) return new Set();
  const at = node.kind === "sentinel" ? "sentinel" : "redis";
  const tries = POWERS.flatMap((power) => TRIES[power].map((each) => ({ power, ...each }))).filter(
    (each) => each.at === at,
  );
  const answers = await server.callAll(tries.map(({ command }) => command)).catch(() => []);
  server.close();
  return new Set(tries.filter((_, index) => isObeyed(answers[index])).map(({ power }) => power));
}

function isObeyed(answer: unknown): boolean {
  return answer instanceof Error ? ONLY_TO_THOSE_WHO_MAY.test(answer.message) : answer !== undefined;
}

async function enter(node: ClusterNode, way: Way): Promise<RedisConnection | null> {
  try {
    return await connect({ ...dial(node), ...way, deadlineMs: 3_000 });
  } catch (error) {
    if (error instanceof RedisError) return null;
    throw error;
  }
}

/** The ways in of somebody who has read or heard this: with every name and every password that is in it. */
export function waysFrom(cluster: LiveCluster, text: string): Way[] {
  const { stateDir, security } = cluster.topology;
  const dir = join(stateDir, "secrets");
  const passwords = (existsSync(dir) ? readdirSync(dir) : [])
    .map((name) => readFileSync(join(dir, name), "utf8").trim())
    .filter((password) => password !== "" && text.includes(password));
  const names = security.auth === "acl" ? USERS.map((user) => userName(user, security.application)) : [null];
  return [...new Set(passwords)].flatMap((password) =>
    names.map((username) => ({ ...emptyHanded(cluster), username, password })),
  );
}

/** Without a password, and with TLS that trusts anybody where one needs it. */
export function emptyHanded({ topology }: LiveCluster): Way {
  return { tls: topology.security.tls === null ? null : { rejectUnauthorized: false } };
}

/** Everything below a directory, and of all processes, that another user of this machine can read. */
export function readableByOthers(dir: string): string {
  const script = 'grep -rash "" "$1"; cat /proc/[0-9]*/cmdline /proc/[0-9]*/environ 2>/dev/null';
  const options = { uid: NOBODY, gid: NOBODY, cwd: "/", maxBuffer: 2 ** 28 };
  return spawnSync("sh", ["-c", script, "sh", dir], options).stdout.toString("latin1");
}
