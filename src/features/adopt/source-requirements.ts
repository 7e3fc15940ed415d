import { advise, setting, vedette } from "../../base/remedy.ts";
import { formatList, type OperationRefusal } from "../../cluster/cluster-view.ts";
import type { Address } from "../../cluster/snapshot.ts";
import { compareFeatureVersions } from "../../cluster/versions/version-compatibility.ts";
import type { Topology } from "../../config/topology.ts";
import { queryInfo, type RedisConnection } from "../../redis/connection.ts";
import { getServerInfo } from "../../redis/info.ts";
import { RedisError } from "../../redis/redis-error.ts";
import { formatHostPort } from "./adoption-preconditions.ts";
import { getConfigValue } from "./external-master.ts";
import { HELLO_CHANNEL } from "./old-sentinels.ts";

/**
 * The commands that an adoption sends to the old servers, each with arguments for `findUnavailableCommands`. Where
 * possible, the arguments are invalid, so that a command would change nothing even if it ran.
 */
const PROBE_ARGUMENTS = {
  "ACL DELUSER": ["default"],
  "ACL LIST": [],
  "ACL SETUSER": ["default"],
  "ACL USERS": [],
  "CLIENT ID": [],
  "CLIENT KILL": ["TYPE", "none"],
  "CLIENT LIST": [],
  "CLIENT PAUSE": ["none", "WRITE"],
  "CLIENT UNPAUSE": [],
  "CONFIG GET": ["none"],
  "CONFIG REWRITE": [],
  "CONFIG SET": ["none", "none"],
  INFO: [],
  PING: [],
  PSYNC: ["?", "none"],
  PUBLISH: [HELLO_CHANNEL, ""],
  "PUBSUB NUMSUB": [],
  REPLCONF: ["none"],
  REPLICAOF: ["none", "none"],
  ROLE: [],
  SLAVEOF: ["none", "none"],
} satisfies Record<string, string[]>;

type ProbedCommand = keyof typeof PROBE_ARGUMENTS | "SUBSCRIBE";

const CONFIG_COMMANDS = ["CONFIG GET", "CONFIG SET", "CONFIG REWRITE"] as const;

/** The commands that a rollback sends to an old replica. */
export const OLD_REPLICA_COMMANDS: ProbedCommand[] = ["INFO", "REPLICAOF", "CONFIG SET", "CONFIG REWRITE"];

/** Returns the commands that are sent to the old master with the operator's login. */
function listLoginCommands({ security }: Topology): ProbedCommand[] {
  const grant: ProbedCommand[] = security.auth === "acl" ? ["ACL USERS", "ACL SETUSER"] : [];
  return ["INFO", ...CONFIG_COMMANDS, "ACL LIST", "CLIENT ID", "CLIENT LIST", "PUBSUB NUMSUB", ...grant];
}

/**
 * Returns the commands that are sent to the old master with the cluster's credentials: by the nodes, the Sentinels
 * (sentinelSendSlaveOf), the switchover and the rollback.
 */
export function listClusterCommands({ security }: Topology): ProbedCommand[] {
  const sync = ["PING", "PSYNC", "REPLCONF"] as const;
  const sentinel = ["INFO", "PUBLISH", "SUBSCRIBE", "SLAVEOF", "CLIENT KILL"] as const;
  const roleChange = ["ROLE", "REPLICAOF", "CLIENT PAUSE", "CLIENT UNPAUSE", ...CONFIG_COMMANDS] as const;
  return [...sync, ...sentinel, ...roleChange, ...(security.auth === "acl" ? ["ACL DELUSER" as const] : [])];
}

/** The commands that a server does not know (`rename-command`), and those that its ACL denies to the user. */
interface UnavailableCommands {
  disabled: string[];
  denied: string[];
}

/**
 * Finds out which commands a connection cannot run, without running them. Closes the connection.
 *
 * The commands are queued in a transaction that is never executed: Redis checks a command's name and the ACL before it
 * queues it (processCommand). `ACL DRYRUN` needs Redis 7.0, and `COMMAND` ignores the ACL.
 * @throws {RedisError} if the server requires a password or does not reply
 */
export async function findUnavailableCommands(
  redis: RedisConnection,
  commands: readonly ProbedCommand[],
): Promise<UnavailableCommands> {
  const unavailable: UnavailableCommands = { disabled: [], denied: [] };
  const recordRejection = (name: string, reply: unknown): boolean => {
    const text = reply instanceof RedisError ? reply.message : "";
    const kind = /NOPERM/.test(text) ? "denied" : /unknown (?:sub)?command/i.test(text) ? "disabled" : null;
    if (kind !== null) unavailable[kind].push(name);
    return kind !== null;
  };
  try {
    // The Sentinels need transactions too. Outside of one, the probes would be executed.
    for (const name of ["MULTI", "EXEC", "MULTI"]) {
      const [reply] = await redis.callPipelined([[name]]);
      if (recordRejection(name, reply)) return unavailable;
      if (reply instanceof Error) throw reply;
    }
    const queued = commands.filter((name) => name !== "SUBSCRIBE");
    const replies = await redis.callPipelined([
      ...queued.map((name) => {
        const [command = "", ...subcommand] = name.split(" ");
        return [command, ...subcommand, ...PROBE_ARGUMENTS[name]] as const;
      }),
      ["DISCARD"],
    ]);
    queued.forEach((name, index) => recordRejection(name, replies[index]));
    // ioredis cannot queue SUBSCRIBE, and running it changes nothing.
    if (commands.includes("SUBSCRIBE") && replies.at(-1) === "OK")
      await redis
        .subscribe(HELLO_CHANNEL, () => {})
        .catch((error: unknown) => {
          if (!recordRejection("SUBSCRIBE", error)) throw error;
        });
    return unavailable;
  } finally {
    redis.close();
  }
}

const RESTORE_ADVICE = advise`load its RDB file with ${vedette`restore`} instead`;

/** Returns a refusal that names the unavailable commands of an old server, or null if there are none. */
export function checkCommandsAvailable(
  server: Address,
  user: string | null,
  { disabled, denied }: UnavailableCommands,
): OperationRefusal | null {
  const name = formatHostPort(server);
  const purpose = "which the adoption needs for the sync, the switchover or the rollback";
  const disabledNames = [...new Set(disabled.map((command) => command.split(" ")[0] ?? ""))];
  if (disabled.length > 0)
    return {
      reason: `${name} has disabled or renamed ${formatList(disabledNames)}, ${purpose}`,
      next: advise`remove the rename-command lines for these commands from its configuration and restart it, or ${RESTORE_ADVICE}`,
    };
  if (denied.length === 0) return null;
  const rules = denied.map((command) => `+${command.toLowerCase().replace(" ", "|")}`);
  if (denied.some((command) => command === "PUBLISH" || command === "SUBSCRIBE")) rules.push("allchannels");
  return {
    reason: `the ACL of ${name} denies the user ${user ?? "default"} ${formatList(denied)}, ${purpose}`,
    next: `as an administrator of that server, run ACL SETUSER ${user ?? "default"} ${rules.join(" ")}, then retry`,
  };
}

/**
 * Checks that the old master supports every stage of the adoption, including the switchover and the rollback. Changes
 * nothing.
 *
 * @param connect opens a connection with the operator's login, whose name is `user`
 * @throws {RedisError} if the server cannot be queried
 */
export async function checkSourceRequirements(
  topology: Topology,
  connect: () => Promise<RedisConnection>,
  user: string | null,
): Promise<OperationRefusal | null> {
  using redis = await connect();
  const loginCommands = listLoginCommands(topology);
  const all = [...new Set([...loginCommands, ...listClusterCommands(topology)])];
  const { disabled, denied } = await findUnavailableCommands(await connect(), all);
  // Without ACL users the cluster authenticates as `default`. Any other user is checked once it has been granted.
  const isClusterUser = topology.security.auth !== "acl" && (user ?? "default") === "default";
  const isNeeded = (name: string) => isClusterUser || ["MULTI", "EXEC", ...loginCommands].includes(name);
  return (
    (await checkSourceVersion(redis)) ??
    checkCommandsAvailable(redis, user, { disabled, denied: denied.filter(isNeeded) }) ??
    (await checkReplicationTransport(topology, redis))
  );
}

async function checkSourceVersion(redis: RedisConnection): Promise<OperationRefusal | null> {
  // The check of the commands reports an unavailable INFO.
  const release = await queryInfo(redis, "server").then(getServerInfo, () => null);
  if (release === null || (compareFeatureVersions(release, { product: "Redis", version: "6.2" }) ?? 0) >= 0)
    return null;
  return {
    reason: `the server runs Redis ${release.version}, but the switchover needs CLIENT PAUSE WRITE from Redis 6.2`,
    next: advise`upgrade the server, or ${RESTORE_ADVICE}`,
  };
}

/**
 * Checks that an old server would replicate from the nodes as they require. Otherwise it would send them its password in
 * plaintext, or never connect.
 */
export async function checkReplicationTransport(
  { security: { tls } }: Topology,
  redis: RedisConnection,
): Promise<OperationRefusal | null> {
  const server = formatHostPort(redis);
  const [actual, expected] = [(await getConfigValue(redis, "tls-replication")) ?? "no", tls ? "yes" : "no"];
  const consequence = "so it could not replicate from the nodes after the switchover";
  if (actual !== expected)
    return {
      reason: `${server} has tls-replication ${actual}, ${consequence}`,
      next: tls
        ? "run CONFIG SET tls-replication yes there, and on a replica also REPLICAOF with its master's TLS port; then retry"
        : advise`set ${setting("security.tls", "on")}, run ${vedette`restart --all-at-once`}, and adopt the server at its TLS port; or run CONFIG SET tls-replication no there`,
    };
  const peerNames = (tls && (await getConfigValue(redis, "tls-expected-peer-name"))) ?? "";
  // A supplied certificate may have those names.
  if (peerNames === "" || tls?.providedFiles !== null) return null;
  return {
    reason: `${server} accepts only a master whose certificate has the name ${peerNames}, ${consequence}`,
    next: 'run CONFIG SET tls-expected-peer-name "" there, and remove that directive from its Sentinels; then retry',
  };
}
