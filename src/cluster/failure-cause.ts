import { getErrorCode } from "../base/errors.ts";
import type { RedisError } from "../redis/redis-error.ts";
import type { QueryFailure } from "./snapshot.ts";

/** The cause of a node's error message. Only causes that need different remediation are distinguished. */
export type NodeErrorCause =
  /** The data is intact, but was written by a newer version or by a different product. */
  | "newer data"
  /** The data is intact, but requires a module that is not loaded. */
  | "missing module"
  /** The data is intact, but uses more databases than `databases` allows. */
  | "too few databases"
  /** The RDB or AOF file on disk is corrupt. */
  | "corrupt data"
  /** Another process is using the node's port. */
  | "port in use"
  | "full disk"
  /** The node lacks permission to read, write or execute a file. */
  | "permission denied"
  /** The node's configuration, or a file that it references, is invalid. */
  | "wrong configuration"
  /** The node rejects new connections because it has reached `maxclients`. */
  | "too many clients"
  /** The server that the node connects to rejects its password. */
  | "wrong password";

/**
 * Error message patterns; the first match wins. Patterns for why a file operation failed come before those
 * for which file it was.
 */
const CAUSE_PATTERNS: [NodeErrorCause, RegExp][] = [
  ["too many clients", /max number of clients/],
  ["port in use", /address already in use/i],
  ["full disk", /no space left|disk quota|disk full|short write|unable to write command to disk/i],
  ["permission denied", /permission denied|read-only file system|not permitted|not writable/i],
  ["wrong password", /NOAUTH|WRONGPASS|unable to AUTH/i],
  // Match these before "corrupt data", because a user would discard intact data that is reported as corrupt.
  ["missing module", /no matching module|module data for the module type/],
  ["newer data", /RDB format version|^Unknown command .* reading the append only file|Unknown AOF file type/],
  ["too few databases", /configured to handle more than \d+ databases/],
  // Redis 6.2 to 8 and Valkey: rdbReportError, loadAppendOnlyFiles, aofLoadManifestFromFile, loadDataFromDisk.
  ["corrupt data", /\b(?:AOF|append[- ]only|RDB|loading DB|load(?:ing)? (?:the )?DB|the DB)\b/],
  ["wrong configuration", /^'|\bACL\b|config|can't (?:chdir|open)/i],
];

const DATA_LOAD_FAILURES: ReadonlySet<NodeErrorCause> = new Set([
  "newer data",
  "missing module",
  "too few databases",
  "corrupt data",
]);

/**
 * The reason shown for a running process that refuses connections. Redis listens before it loads its data, so
 * the process must have just started.
 */
export const NOT_LISTENING_YET_REASON = "the process has just started and is not listening yet";

/**
 * Returns true if the node rejected the connection because it has reached `maxclients`. Such a node is
 * running and still serves its existing clients.
 */
export function isAtMaxClients({ reason }: { reason: string | null }): boolean {
  return classifyNodeError(reason) === "too many clients";
}

/**
 * Returns true if the cause is that the server cannot load its data, so every restart fails until an operator
 * intervenes.
 */
export function isDataLoadFailure(cause: NodeErrorCause | null): boolean {
  return cause !== null && DATA_LOAD_FAILURES.has(cause);
}

/**
 * Classifies an error message from a node. Returns null if there is no message or it matches no known cause.
 */
export function classifyNodeError(message: string | null | undefined): NodeErrorCause | null {
  if (message == null) return null;
  return CAUSE_PATTERNS.find(([, pattern]) => pattern.test(message))?.[0] ?? null;
}

/** The system errors that concern the path to the server. All others, such as `EMFILE`, concern this process. */
const NETWORK_ERROR_CODE = /^E(?:HOSTUNREACH|HOSTDOWN|NETUNREACH|NOTFOUND|AI_AGAIN)$/;

/** Classifies a failed query by what it shows about the server. */
export function classifyQueryFailure({ kind, reply, cause }: RedisError): QueryFailure {
  if (kind === "timeout") return "timeout";
  if (kind === "refused" || kind === "closed" || kind === "loading" || reply === "BUSY") return "rejected";
  return NETWORK_ERROR_CODE.test(getErrorCode(cause) ?? "") ? "network" : "inconclusive";
}
