import type { ConnectionOptions } from "node:tls";
import { findNodeByAddress, type Topology } from "../config/topology.ts";

/**
 * The credentials and TLS settings for connecting to nodes and Sentinels. `connect` takes them in addition to
 * an address.
 */
export interface ConnectionCredentials {
  /** Null if the cluster uses a single shared password instead of ACL users. */
  username: string | null;
  password: string | null;
  /** Null for plaintext connections. */
  tls: ConnectionOptions | null;
  /** See `ConnectOptions.trustedUids`. */
  trustedUids?: readonly number[];
}

/**
 * Returns the credentials to use at an address that another server reported, usually a Sentinel. Omits the
 * user name and password unless the address belongs to a configured node: Sentinel lists any server that
 * replicates from the master, and may promote it.
 */
export function getCredentialsForAddress(
  topology: Topology,
  { host, port }: { host: string; port: number },
  access: ConnectionCredentials,
): ConnectionCredentials {
  return findNodeByAddress(topology, host, port) === null
    ? { ...access, username: null, password: null }
    : access;
}

/** Connection settings for a server that uses neither authentication nor TLS. */
export const NO_CREDENTIALS: ConnectionCredentials = { username: null, password: null, tls: null };

/**
 * Returns true if the reply to `ACL GETUSER default` shows that the server accepts clients without a
 * password. Returns false for an error reply. Checking `requirepass` is not enough, because an ACL file
 * overrides it.
 */
export function isPasswordlessDefaultUser(reply: unknown): boolean {
  if (!Array.isArray(reply)) return false;
  const flags: unknown = reply[reply.indexOf("flags") + 1];
  return Array.isArray(flags) && flags.includes("on") && flags.includes("nopass");
}
