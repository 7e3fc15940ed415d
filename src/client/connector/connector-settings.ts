import type { ConnectionOptions } from "node:tls";
import type { SentinelEventAddress } from "../../redis/sentinel-events.ts";

/**
 * The settings of `sentinelConnector`. Access to the Redis nodes is configured with the usual ioredis
 * options.
 *
 * Vedette's application users have the necessary permissions. In another deployment, grant `+role +info` on the data
 * nodes, and these rules on the Sentinels: `+subscribe +info +sentinel|master +sentinel|replicas
 * +sentinel|get-master-addr-by-name &+* &-failover-abort-slave-timeout`.
 */
export interface SentinelSettings {
  /** The addresses of all Sentinels; the connector does not discover others. The port defaults to 26379. */
  sentinels: readonly { host: string; port?: number }[];
  /** The master name that the Sentinels monitor. */
  name: string;
  sentinelUsername?: string;
  sentinelPassword?: string;
  /**
   * The `node:tls` options for the Sentinels, or true to trust the system's CAs. The nodes use the ioredis
   * `tls` option.
   */
  sentinelTls?: ConnectionOptions | boolean;
  /**
   * Maps the `host:port` addresses that the Sentinels report to the addresses at which this client can reach
   * the nodes.
   */
  natMap?: NatMap;
  /** The reply timeout for a node or Sentinel, in ms. Defaults to 3000. */
  timeoutMs?: number;
  /**
   * The interval at which the Sentinels are queried again until a majority confirms the master, in ms.
   * Defaults to 3000.
   */
  recheckMs?: number;
}

/** The default of `timeoutMs`. A client that is short of CPU time needs this long for a TLS handshake. */
export const DEFAULT_TIMEOUT_MS = 3_000;

export type NatMap =
  | Readonly<Record<string, { host: string; port: number }>>
  | ((address: string) => { host: string; port: number } | null | undefined);

/** The settings for connecting to nodes, taken from the ioredis client's options. */
export interface NodeConnectSettings {
  username: string | null;
  password: string | null;
  tls: ConnectionOptions | null;
  disconnectTimeoutMs: number;
}

const DISCONNECT_TIMEOUT_MS = 2_000;

/**
 * Extracts the node connection settings from the options that ioredis passes to a connector (the user's
 * options plus defaults).
 */
export function parseNodeConnectSettings(options: unknown): NodeConnectSettings {
  const fields: Record<string, unknown> =
    typeof options === "object" && options !== null ? { ...options } : {};
  const { username, password, tls, disconnectTimeout } = fields;
  return {
    username: typeof username === "string" && username !== "" ? username : null,
    password: typeof password === "string" && password !== "" ? password : null,
    tls: typeof tls === "object" && tls !== null ? tls : tls === true ? {} : null,
    disconnectTimeoutMs: typeof disconnectTimeout === "number" ? disconnectTimeout : DISCONNECT_TIMEOUT_MS,
  };
}

/**
 * Translates an address that the Sentinels report to the one at which this client can reach the node. An
 * unmapped address is returned unchanged.
 */
export function applyNatMap(address: SentinelEventAddress, natMap: NatMap | undefined): SentinelEventAddress {
  const key = `${address.host}:${address.port}`;
  const mapped = typeof natMap === "function" ? natMap(key) : natMap?.[key];
  return mapped ?? address;
}
