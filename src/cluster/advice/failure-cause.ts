import { getErrorCode } from "../../base/errors.ts";
import type { RedisError } from "../../redis/redis-error.ts";
import type { QueryFailure } from "../snapshot.ts";
import type { LoggedError, NodeErrorCause, UnavailableCause } from "./node-causes.ts";

/** The first match wins. */
type CausePatterns = readonly [NodeErrorCause, RegExp][];

/** These come first in every list: why a file operation failed matters more than which file it was. */
const SYSTEM_PATTERNS: CausePatterns = [
  ["port in use", /address already in use/i],
  ["full disk", /no space left|disk quota|disk full|short write|unable to write command to disk/i],
  ["permission denied", /permission denied|read-only file system|not permitted|not writable/i],
];

const EXIT_PATTERNS: CausePatterns = [
  ...SYSTEM_PATTERNS,
  // Match these before "corrupt data", because a user would discard intact data that is reported as corrupt.
  ["missing module", /no matching module|module data for the module type/],
  ["newer data", /RDB format version|^Unknown command .* reading the append only file|Unknown AOF file type/],
  ["too few databases", /configured to handle more than \d+ databases/],
  // Redis 6.2 to 8 and Valkey: rdbReportError, loadAppendOnlyFiles, aofLoadManifestFromFile, loadDataFromDisk.
  ["corrupt data", /\b(?:AOF|append[- ]only|RDB|loading DB|load(?:ing)? (?:the )?DB|the DB)\b/],
  ["wrong configuration", /\bACL\b|config|can't (?:chdir|open)/i],
];

/** The messages of replication.c. */
const LINK_PATTERNS: CausePatterns = [
  ...SYSTEM_PATTERNS,
  ["wrong password", /NOAUTH|WRONGPASS|unable to AUTH/i],
  ["protected mode", /DENIED|protected mode/i],
  ["tls", /\bSSL\b|certificate/i],
  ["network", /refused|time(?:d |)out|no route|unreachable|host is down|reset by peer|assign requested/i],
];

function findCause(patterns: CausePatterns, text: string): NodeErrorCause | null {
  return patterns.find(([, pattern]) => pattern.test(text))?.[0] ?? null;
}

/** Parses a message that ends with the operating system's reason, such as that of a failed save. */
export function parseSystemError(text: string): LoggedError {
  return { message: text, cause: findCause(SYSTEM_PATTERNS, text) };
}

/** Parses the message with which a server exited. */
export function parseExitError(text: string): LoggedError {
  const cause = findCause(EXIT_PATTERNS, text);
  const [, requires] = /(?:module|module type|^Unknown command) '([^']+)'/.exec(text) ?? [];
  return {
    message: text,
    cause,
    ...(requires !== undefined && { requires }),
    ...(cause === "corrupt data" && { isInRdb: /\bRDB\b|base/.test(text) }),
  };
}

/** Parses a replica's message about its replication link. */
export function parseLinkError(text: string): LoggedError {
  // A master that cannot write to disk returns MISCONF to all clients, including its replicas.
  const isFromMaster = /\b(?:from master|MASTER aborted|MISCONF)\b/.test(text);
  return { message: text, cause: findCause(LINK_PATTERNS, text), isFromMaster };
}

const DATA_LOAD_FAILURES: ReadonlySet<NodeErrorCause | null | undefined> = new Set([
  "newer data",
  "missing module",
  "too few databases",
  "corrupt data",
] as const);

/** Returns true if the server cannot load its data, so every restart fails until an operator intervenes. */
export function isDataLoadFailure(error: LoggedError | null | undefined): boolean {
  return DATA_LOAD_FAILURES.has(error?.cause);
}

/**
 * Returns true if the node rejected the connection because it has reached `maxclients`. Such a node is
 * running and still serves its existing clients.
 */
export function isAtMaxClients({ cause }: { cause?: UnavailableCause | undefined }): boolean {
  return cause === "max-clients";
}

/** The system errors that concern the path to the server. All others, such as `EMFILE`, concern this process. */
const NETWORK_ERROR_CODE = /^E(?:HOSTUNREACH|HOSTDOWN|NETUNREACH|NOTFOUND|AI_AGAIN)$/;

/** Classifies a failed query by what it shows about the server. */
export function classifyQueryFailure({ kind, reply, cause }: RedisError): QueryFailure {
  if (kind === "timeout") return "timeout";
  if (kind === "refused" || kind === "closed" || kind === "loading" || reply === "BUSY") return "rejected";
  return NETWORK_ERROR_CODE.test(getErrorCode(cause) ?? "") ? "network" : "inconclusive";
}

/**
 * Returns true if a timeout is all that is known against a server. It may then be working under overload, so this never
 * justifies a restart, or the advice to restart it.
 */
export function isOnlyLate({
  queryFailure,
  isSuspended,
}: {
  queryFailure?: QueryFailure;
  isSuspended?: true;
}): boolean {
  return queryFailure === "timeout" && isSuspended !== true;
}
