import type { Topology } from "../topology/model.ts";
import type { RedisStatus, SentinelStatus, Snapshot } from "./snapshot.ts";

const FOREIGN_LISTENER_HINT =
  "type the command in that cluster's own directory; to have both, set redis.port and sentinel.port in this one's vedette.yaml to others; a process of no cluster: stop it";

/** The cure for a foreign process that answers in our place, as the runtime has named it. */
export function getForeignListenerHint(foreign: string | null | undefined): string {
  // Docker's own way to a published port: it may well be our cluster, started by Compose alone.
  return foreign?.includes("docker-proxy")
    ? "a container has them: if it is this very cluster, started with plain Compose, add --runtime docker; else set redis.port and sentinel.port in vedette.yaml to others"
    : FOREIGN_LISTENER_HINT;
}

/**
 * Whether he may have been told passwords: without TLS nothing tells another user's server from a node, and Sentinels and replicas log
 * in to whoever answers.
 */
export function canHaveLeakedPasswords(
  { security }: Topology,
  displaced: readonly (RedisStatus | SentinelStatus)[],
): boolean {
  const isOwnedByAnotherUser = ({ foreign }: RedisStatus | SentinelStatus) =>
    foreign?.includes("another user") === true;
  return security.auth !== "off" && security.tls === null && displaced.some(isOwnedByAnotherUser);
}

/** The nodes in whose place somebody else answers. */
export function listDisplacedNodes({ nodes, sentinels }: Snapshot): (RedisStatus | SentinelStatus)[] {
  return [...nodes, ...sentinels].filter(({ foreign }) => foreign !== null);
}

/** `127.0.0.1:6379 and 6 more are answered by redis-server (pid 812) of the cluster mymaster in /srv/one` */
export function describeForeignListeners(displaced: readonly (RedisStatus | SentinelStatus)[]): string {
  const [first] = displaced;
  if (first === undefined) return "";
  const more = displaced.length - 1;
  const others = more === 0 ? " is" : ` and ${more} more address${more === 1 ? "" : "es"} are`;
  return `${first.host}:${first.port}${others} answered by ${first.foreign}`;
}
