import {
  normalizeDirectiveName,
  getDirectiveShape,
  getSentinelDirectiveForm,
  type ConfFileKind,
} from "./directives.ts";

/** Directives and values that are not the user's to set, and directives whose values nobody may see. */

const MASTER_ROLE_HINT = "Sentinel decides who is master";
const PASSWORD_HINT = "set security.auth: password or acl, which gives every node and Sentinel what it needs";
const SUPERVISION_HINT = "Vedette runs and supervises the process";
const ANNOUNCE_HINT = "set announce, for all nodes or under nodes";

const RESERVED_COMMON: Record<string, string> = {
  bind: "set bind, for all nodes or under nodes",
  daemonize: SUPERVISION_HINT,
  pidfile: SUPERVISION_HINT,
  supervised: SUPERVISION_HINT,
  logfile: "logs go to the state directory: see logs.maxSize and logs.keep",
  masterauth: PASSWORD_HINT,
  masteruser: PASSWORD_HINT,
  requirepass: PASSWORD_HINT,
};

const RESERVED_REDIS: Record<string, string> = {
  ...RESERVED_COMMON,
  "cluster-enabled": "Vedette runs one master with replicas under Sentinel, not Redis Cluster",
  dir: "set redis.dataDir, or dataDir under redis.nodes",
  port: "set redis.port, or port under redis.nodes",
  "replica-announce-ip": ANNOUNCE_HINT,
  "replica-announce-port": ANNOUNCE_HINT,
  replicaof: MASTER_ROLE_HINT,
  sentinel: "set it in sentinel.config",
};

const RESERVED_SENTINEL: Record<string, string> = {
  ...RESERVED_COMMON,
  "announce-ip": ANNOUNCE_HINT,
  "announce-port": ANNOUNCE_HINT,
  "auth-pass": PASSWORD_HINT,
  "auth-user": PASSWORD_HINT,
  "config-epoch": MASTER_ROLE_HINT,
  "current-epoch": MASTER_ROLE_HINT,
  dir: "each Sentinel works in the state directory: set stateDir",
  "down-after-milliseconds": "set sentinel.downAfter",
  "failover-timeout": "set sentinel.failoverTimeout",
  "known-replica": MASTER_ROLE_HINT,
  "known-sentinel": MASTER_ROLE_HINT,
  "known-slave": MASTER_ROLE_HINT,
  "leader-epoch": MASTER_ROLE_HINT,
  monitor: "set name, redis.port and sentinel.quorum",
  myid: "each Sentinel makes and keeps its own",
  "parallel-syncs": "set sentinel.parallelSyncs",
  port: "set sentinel.port, or port under sentinel.nodes",
  replicaof: MASTER_ROLE_HINT,
  sentinel: "write the key without the word sentinel, such as notification-script: /path",
  "sentinel-pass": PASSWORD_HINT,
  "sentinel-user": PASSWORD_HINT,
};

/** A pass phrase in clear would stand in readable rendered files, so these are refused. */
const SECRET_DIRECTIVES: ReadonlySet<string> = new Set(["tls-key-file-pass", "tls-client-key-file-pass"]);

/**
 * Names of settings whose values are passwords, as the source of a pattern that ignores case: in redis.conf, sentinel.conf,
 * `CONFIG GET` and vedette.yaml. Everything that shows, compares or hands on settings goes by it. By their endings, since
 * modules and newer servers bring their own: `search-oss-global-password`, and `primaryauth` of Valkey.
 */
export const PASSWORD_SETTING_PATTERN = String.raw`[\w.-]{0,60}(?:pass(?:word|phrase|wd)?|masterauth|primaryauth)`;

const PASSWORD_SETTING_REGEX = new RegExp(`^${PASSWORD_SETTING_PATTERN}$`, "i");

/** The hint on what to do instead of setting a directive that Vedette writes itself; null when it is free to set. */
export function getReservedDirectiveHint(file: ConfFileKind, name: string): string | null {
  const table = file === "redis" ? RESERVED_REDIS : RESERVED_SENTINEL;
  return Object.hasOwn(table, name) ? (table[name] ?? null) : null;
}

/**
 * Whether a directive of an included file may count for nothing, because Vedette says itself where and how a process runs.
 * Who is master, and the password, are no such matter: whoever writes them there relies on them.
 */
export function canIgnoreIncludedDirective(file: ConfFileKind, name: string): boolean {
  const hint = getReservedDirectiveHint(file, name);
  return hint !== null && hint !== MASTER_ROLE_HINT && hint !== PASSWORD_HINT;
}

/** Whether the value of a setting is a password. */
export function isPasswordSetting(name: string): boolean {
  return PASSWORD_SETTING_REGEX.test(name);
}

/** Whether the lines of a directive hold a password, or the hash of one: those of `user` have it among their rules. */
export function isSensitiveDirective(name: string): boolean {
  return isPasswordSetting(name) || normalizeDirectiveName(name) === "user";
}

/** Why a directive is not the user's to set. */
export interface DirectiveRejection {
  message: string;
  hint: string | null;
}

/** Whether a name may stand in the configuration of this kind of node at all. */
export function validateDirectiveName(file: ConfFileKind, name: string): DirectiveRejection | null {
  const reservedHint = getReservedDirectiveHint(file, name);
  if (reservedHint !== null) return { message: "is written by Vedette itself", hint: reservedHint };
  if (SECRET_DIRECTIVES.has(name)) {
    const hint = "use a key file without a pass phrase that only its owner can read";
    return { message: "would put a secret into readable files", hint };
  }
  if (getDirectiveShape(file, name) !== null) return null;
  if (file === "redis" && getSentinelDirectiveForm(name) !== "plain") {
    return { message: "is a Sentinel directive", hint: "set it in sentinel.config" };
  }
  if (!/^[a-z0-9_][a-z0-9_.-]*$/.test(name)) {
    const rest = /^sentinel\s+([a-z-]+)/.exec(name)?.[1];
    return { message: "is not the name of a directive", hint: rest === undefined ? null : `write "${rest}"` };
  }
  return null;
}

/** Vedette decides by these itself, long before a server could complain. */
const VALUE_FORMATS = [
  {
    names: ["replica-priority", "min-replicas-to-write", "min-replicas-max-lag"],
    pattern: /^\d{1,9}$/,
    message: "must be a whole number without a unit",
  },
  { names: ["appendonly", "replica-announced"], pattern: /^(?:yes|no)$/i, message: "must be one of yes, no" },
];

/** Whether a directive may have these lines, be they of the topology file or of an included one. */
export function validateDirectiveValue(name: string, lines: string[][]): DirectiveRejection | null {
  if (name === "user") return validateUserLines(lines);
  const format = VALUE_FORMATS.find(({ names }) => names.includes(name));
  if (format === undefined || format.pattern.test(lines[0]?.[0] ?? "")) return null;
  return { message: format.message, hint: null };
}

/** Of `user` lines, which others may read: what stands in them, and whose they are. */
function validateUserLines(lines: string[][]): DirectiveRejection | null {
  if (lines.some(([name]) => name === "default")) {
    const hint = "every other name is free";
    return { message: "changes the user default, by which Vedette, replicas and Sentinels log in", hint };
  }
  if (!lines.some((args) => args.some((rule) => rule.startsWith(">") || rule.startsWith("<")))) return null;
  return {
    message: "has a password in clear",
    hint: "give its SHA-256 as #<hex>: printf %s PASSWORD | sha256sum",
  };
}
