import type { ConnectionOptions } from "node:tls";
import { findNodeByAddress, type Topology } from "../topology/model.ts";

/** As whom, and how, one goes to nodes and Sentinels: what `connect` takes beside an address. */
export interface ConnectionCredentials {
  /** Null where there is one password for all. */
  username: string | null;
  password: string | null;
  /** Null for plain text. */
  tls: ConnectionOptions | null;
  /** As `connect` takes it. */
  owners?: readonly number[];
}

/**
 * The way in at an address that somebody has told, a Sentinel most often. Whoever copies a master is told of as a replica of it, and
 * may be promoted: at an address that is no node's nobody says a name or a password.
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

/** Where nobody asks. */
export const NO_CREDENTIALS: ConnectionCredentials = { username: null, password: null, tls: null };

/**
 * Whether a server lets in who gives no password, by its reply to ACL GETUSER default. `requirepass` does not tell: an
 * ACL file overrules it. False where the reply is an error.
 */
export function isPasswordlessDefaultUser(reply: unknown): boolean {
  if (!Array.isArray(reply)) return false;
  const flags: unknown = reply[reply.indexOf("flags") + 1];
  return Array.isArray(flags) && flags.includes("on") && flags.includes("nopass");
}
