// Names the effects of a command. A name contains no port, time or process ID, so it is the same in every run.

/** What the harness passes to effect-hook.ts. */
export interface HookSettings {
  /** The cluster's directory. A file change outside it is not a crash point. */
  dir: string;
  serverByAddress: Record<string, string>;
  /** The crash point at which the command blocks, or null. */
  point: string | null;
}

/** Any command that is not listed counts as changing, so that a new one becomes a crash point by itself. */
const READING_COMMAND = new RegExp(
  `^(${[
    "AUTH|HELLO|PING|INFO|ROLE|TIME|DBSIZE|SCAN|SELECT|WAIT|LASTSAVE|P?SUBSCRIBE|PUBSUB|COMMAND|MEMORY|LOLWUT|RANDOMKEY|MULTI|EXEC",
    "CONFIG GET|CLIENT (LIST|INFO|ID|SETNAME|NO-EVICT)|ACL (LIST|USERS|GETUSER|WHOAMI|DRYRUN|CAT|LOG$)|(MODULE|FUNCTION) LIST",
    "SENTINEL (MASTERS?|REPLICAS|SLAVES|SENTINELS|MYID|HELP|CKQUORUM|GET-MASTER-ADDR-BY-NAME|CONFIG GET|DEBUG$)",
  ].join("|")})( |$)`,
  "i",
);

/** Names the changing commands in one write to a server's socket, or returns null if there is none. */
export function describeRedisEffect(resp: string, server: string): string | null {
  const names = resp
    .split(/^\*\d+\r\n/m)
    .slice(1)
    .map((command) =>
      command
        .split("\r\n")
        .filter((_, index) => index % 2 === 1)
        .join(" "),
    )
    .filter((command) => !READING_COMMAND.test(command))
    .map((command) => /^(CONFIG SET |(CONFIG|CLIENT|ACL|SENTINEL) )?\S+/i.exec(command)?.[0]);
  return names.length === 0 || names.includes("DISCARD")
    ? null
    : `${[...new Set(names)].join(", ")} on ${server}`;
}

/** As with Redis commands, a method that is not listed counts as changing. A lock expires by itself. */
const READING_AGENT_CALL =
  /^\/(locks|records|effectiveConfig)\/|\/(get|list|read|is|has|find|inspect|open)([A-Z]\w*)?$/;

/** Names a call that an agent has completed, or returns null if it changes nothing. `path` is `/PART/METHOD`. */
export function describeAgentEffect(path: string, address: string): string | null {
  return READING_AGENT_CALL.test(path) ? null : `call ${path.slice(1)} on ${address}`;
}

/**
 * Names a change of a file, or returns null for a temporary file, a log or a lock, which ends with its process.
 * @param path relative to the cluster's directory
 */
export function describeFileEffect(method: string, path: string, pid: number): string | null {
  const isTemporary = /\.\d{4,}$|\/\.(tmp|probe)-|\/work(\/|$)/.test(path) || path.includes(`.${pid}.`);
  if (isTemporary || /^\.\.\/|\/run\/locks\/|\.log$/.test(path)) return null;
  const name = path.replace(/^(\.vedette|state)\/[^/]+\//, "").replaceAll(/[\da-f]{8,}(-\d+)*|\d{4,}/g, "N");
  return `${method} ${name}`;
}
