import type { ConnectionOptions } from "node:tls";
import type { RedisOptions } from "ioredis";
import { UsageError } from "../../base/errors.ts";
import { addJitter } from "./backoff.ts";
import { FailoverConnector } from "./failover-connector.ts";
import type { SentinelSettings } from "./connector-settings.ts";
import type { ConnectionCredentials } from "../../redis/access.ts";

/** The options that `sentinelConnector` returns. Merge them into the options of an ioredis client. */
export type FollowingOptions = Required<Pick<RedisOptions, "Connector" | "retryStrategy">>;

/**
 * The retry delay increment, in ms. The maximum delay is small because each master search already lasts up to
 * two seconds.
 */
const RETRY_STEP_MS = 20;
const MAX_RETRY_DELAY_MS = 200;

/**
 * Returns ioredis options that keep a client connected to the current master across failovers:
 * `new Redis({ ...sentinelConnector({ sentinels, name }), password, tls })`.
 *
 * The client leaves the old master when Sentinel selects a replica, and connects to that replica as soon as
 * it is promoted, about 0.9 s before `+switch-master`. Configure access to the nodes with the usual ioredis
 * options (`username`, `password`, `tls`, `db`).
 *
 * @throws `UsageError` if no Sentinel or no master name is given
 */
export function sentinelConnector(settings: SentinelSettings): FollowingOptions {
  if (settings.sentinels.length === 0)
    throw new UsageError("sentinelConnector: `sentinels` must contain at least one address");
  if (settings.name === "")
    throw new UsageError("sentinelConnector: `name` must be the master name and cannot be empty");
  class Connector extends FailoverConnector {
    constructor(options: unknown) {
      super(settings, options);
    }
  }
  return {
    Connector,
    retryStrategy: (times) => addJitter(Math.min(times * RETRY_STEP_MS, MAX_RETRY_DELAY_MS)),
  };
}

/** The complete ioredis options for connecting to a cluster's current master, including credentials. */
export type ClientOptions = FollowingOptions & {
  username?: string;
  password?: string;
  tls?: ConnectionOptions;
};

/**
 * Returns ioredis options that track the current master and use the same credentials and TLS settings for
 * nodes and Sentinels.
 */
export function createClientOptions(
  cluster: SentinelSettings,
  { username, password, tls }: ConnectionCredentials,
): ClientOptions {
  const sentinelCredentials = {
    ...(username !== null && { sentinelUsername: username }),
    ...(password !== null && { sentinelPassword: password }),
    ...(tls !== null && { sentinelTls: tls }),
  };
  return {
    ...sentinelConnector({ ...cluster, ...sentinelCredentials }),
    ...(username !== null && { username }),
    ...(password !== null && { password }),
    ...(tls !== null && { tls }),
  };
}
