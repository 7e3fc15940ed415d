import type { ConnectionOptions } from "node:tls";
import { Redis } from "ioredis";

/** A data node or a Sentinel, with the address at which this process reaches it. */
export interface Server {
  id: string;
  host: string;
  port: number;
}

export interface Credentials {
  username?: string | null;
  password?: string | null;
  tls?: ConnectionOptions | null;
}

/** What a client needs to know about a cluster. */
export interface ClusterAccess {
  /** The Sentinels' master name. */
  readonly name: string;
  readonly dataNodes: readonly Server[];
  readonly sentinels: readonly Server[];
  /** The lowest number of replicas for which a client waits. */
  readonly confirmingReplicas: number;
  /** Returns the current credentials of a user, which a password rotation changes. */
  getCredentials(user: "application" | "operator"): Credentials;
}

const REPLY_TIMEOUT_MS = 5_000;

/**
 * Opens a connection that never reconnects or resends. The checker does not use Vedette's connections and parsers, so
 * that a defect in them cannot hide itself.
 */
export async function openConnection(
  { id, host, port }: Server,
  { username, password, tls }: Credentials,
  replyTimeoutMs = REPLY_TIMEOUT_MS,
): Promise<Redis> {
  const redis = new Redis({
    host,
    port,
    ...(username && { username }),
    ...(password && { password }),
    ...(tls && { tls }),
    lazyConnect: true,
    connectTimeout: 2_000,
    commandTimeout: replyTimeoutMs,
    enableOfflineQueue: false,
    enableReadyCheck: false,
    retryStrategy: () => null,
    protocol: 2,
    disableClientInfo: true,
  });
  // A pending command rejects too, but only with "Connection is closed".
  let socketError: unknown;
  redis.on("error", (error) => (socketError = error));
  try {
    await redis.connect();
    return redis;
  } catch (error) {
    redis.disconnect();
    throw new Error(`connecting to ${id}: ${String(socketError ?? error)}`, { cause: error });
  }
}

/** Passes a new connection of the `operator` user to `use`, and closes it afterward. A lost connection's error names the server. */
export async function withServer<T>(
  cluster: ClusterAccess,
  server: Server,
  use: (redis: Redis) => Promise<T>,
): Promise<T> {
  const redis = await openConnection(server, cluster.getCredentials("operator"));
  let socketError: unknown = "no socket error";
  redis.on("error", (error) => (socketError = error));
  try {
    return await use(redis);
  } catch (error) {
    if (redis.status === "ready") throw error;
    // The stack of the client's error has only socket events. This one has the callers.
    throw new Error(`querying ${server.id}: ${String(error)} (${String(socketError)})`, { cause: error });
  } finally {
    redis.disconnect();
  }
}

/** Returns the master that a Sentinel reports, or null if the Sentinel does not answer. */
export async function queryMaster(cluster: ClusterAccess, sentinel: Server): Promise<Server | null> {
  const reply = await withServer(cluster, sentinel, (redis) =>
    redis.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", cluster.name),
  ).catch(() => null);
  if (!Array.isArray(reply)) return null;
  const [host, port] = [String(reply[0]), Number(reply[1])];
  const node = cluster.dataNodes.find((each) => each.host === host && each.port === port);
  return node ?? { id: `${host}:${port}`, host, port };
}

/** Returns the master that the first responding Sentinel reports, as a client library would, or null. */
export async function findMaster(cluster: ClusterAccess): Promise<Server | null> {
  for (const sentinel of cluster.sentinels) {
    const master = await queryMaster(cluster, sentinel);
    if (master !== null) return master;
  }
  return null;
}

/** Returns the master that the Sentinels report. Throws if none does. */
export async function requireMaster(cluster: ClusterAccess): Promise<Server> {
  const master = await findMaster(cluster);
  if (master === null) throw new Error("no Sentinel reports a master");
  return master;
}
