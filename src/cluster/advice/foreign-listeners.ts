import { advise, CONFIG_FILE, setting, type Advice } from "../../base/remedy.ts";
import type { Topology } from "../../config/topology.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "../snapshot.ts";

const FOREIGN_LISTENER_HINT = advise`if the process belongs to another cluster, run the command in that cluster's directory, or change ${setting("redis.port")} and ${setting("sentinel.port")} in ${CONFIG_FILE} to run both; otherwise stop the process`;

/** Returns advice for a node whose address is in use by a foreign process. */
export function getForeignListenerHint(
  displaced: Pick<RedisStatus, "foreignListenerKind"> | undefined,
): Advice {
  // Docker serves published ports through docker-proxy, so this may be the same cluster started directly with
  // Compose.
  return displaced?.foreignListenerKind === "docker-proxy"
    ? advise`a container is using these ports: if it is this cluster, started directly with Compose, use --runtime docker; otherwise change ${setting("redis.port")} and ${setting("sentinel.port")} in ${CONFIG_FILE}`
    : FOREIGN_LISTENER_HINT;
}

/**
 * Returns true if another OS user's process on a node's address may have received the cluster's passwords.
 *
 * Without TLS, Sentinels and replicas cannot verify a server's identity and authenticate to any process that
 * listens there.
 */
export function canHaveLeakedPasswords(
  { security }: Topology,
  displaced: readonly (RedisStatus | SentinelStatus)[],
): boolean {
  const isOwnedByAnotherUser = ({ foreignListenerKind }: RedisStatus | SentinelStatus) =>
    foreignListenerKind === "other-user";
  return security.auth !== "off" && security.tls === null && displaced.some(isOwnedByAnotherUser);
}

/** Returns the data nodes and Sentinels whose address is in use by a foreign process. */
export function listNodesWithAddressTaken({ nodes, sentinels }: Snapshot): (RedisStatus | SentinelStatus)[] {
  return [...nodes, ...sentinels].filter(({ foreignListener }) => foreignListener !== null);
}

/**
 * Describes which process has taken the nodes' addresses, for example `127.0.0.1:6379 and 6 more addresses
 * are in use by redis-server (pid 812) of the cluster mymaster in /srv/one`.
 */
export function describeForeignListeners(displaced: readonly (RedisStatus | SentinelStatus)[]): string {
  const [first] = displaced;
  if (first === undefined) return "";
  const more = displaced.length - 1;
  const others = more === 0 ? " is" : ` and ${more} more address${more === 1 ? "" : "es"} are`;
  return `${first.host}:${first.port}${others} in use by ${first.foreignListener}`;
}
