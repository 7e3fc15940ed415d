/** The meaning of a node's own words, where that decides what helps. */
export type FailureCause =
  /** Its data is whole, and of a newer Redis, or of another one. */
  | "newer data"
  /** The same, and needs a module that it does not load. */
  | "missing module"
  /** The same, and has more databases than it may. */
  | "few databases"
  /** It cannot read what it has on disk. */
  | "damaged data"
  /** Somebody else has its port. */
  | "taken port"
  | "full disk"
  /** A file that it may not read, write or run. */
  | "closed file"
  /** Its configuration, or a file that this names, says what it does not understand. */
  | "wrong configuration"
  /** It turns new clients away, since it has as many as it may. */
  | "too many clients"
  /** The server that it talks to wants another password. */
  | "wrong password";

/** In this order: what is the matter with a file matters more than which file it is. */
const CAUSE_PATTERNS: [FailureCause, RegExp][] = [
  ["too many clients", /max number of clients/],
  ["taken port", /address already in use/i],
  ["full disk", /no space left|disk quota|disk full|short write|unable to write command to disk/i],
  ["closed file", /permission denied|read-only file system|not permitted|not writable|is it not ours/i],
  ["wrong password", /NOAUTH|WRONGPASS|unable to AUTH/i],
  // These before damage: whoever takes whole data for damaged throws it away.
  ["missing module", /no matching module|module data for the module type/],
  ["newer data", /RDB format version|^Unknown command .* reading the append only file|Unknown AOF file type/],
  ["few databases", /configured to handle more than \d+ databases/],
  // Redis 6.2 to 8 and Valkey: rdbReportError, loadAppendOnlyFiles, aofLoadManifestFromFile, loadDataFromDisk.
  ["damaged data", /\b(?:AOF|append[- ]only|RDB|loading DB|load(?:ing)? (?:the )?DB|the DB)\b/],
  ["wrong configuration", /^'|\bACL\b|config|can't (?:chdir|open)/i],
];

const DATA_LOAD_FAILURES: ReadonlySet<FailureCause> = new Set([
  "newer data",
  "missing module",
  "few databases",
  "damaged data",
]);

/** Of a process that nobody can connect to: Redis listens before it reads its data. */
export const NOT_LISTENING_YET_REASON = "it has just started and does not listen yet";

/** Of a node that answers so: it is there, and goes on for those whom it has let in. */
export function isAtMaxClients({ reason }: { reason: string | null }): boolean {
  return classifyFailure(reason) === "too many clients";
}

/** Whether a server would end on its data again, until somebody has helped. */
export function isDataLoadFailure(cause: FailureCause | null): boolean {
  return cause !== null && DATA_LOAD_FAILURES.has(cause);
}

export function classifyFailure(message: string | null | undefined): FailureCause | null {
  if (message == null) return null;
  return CAUSE_PATTERNS.find(([, pattern]) => pattern.test(message))?.[0] ?? null;
}
