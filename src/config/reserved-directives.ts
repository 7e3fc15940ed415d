import { advise, setting, vedette, type Advice } from "../base/remedy.ts";
import {
  normalizeDirectiveName,
  getDirectiveValueFormat,
  getSentinelDirectiveForm,
  type ConfFileKind,
} from "./directives.ts";

/**
 * Defines the directives and values that users may not set, and the directives whose values must never be
 * displayed.
 */

const MASTER_ROLE_HINT = "remove it, because Sentinel decides which node is master";
const PASSWORD_HINT = advise`set ${setting("security.auth")} to password or acl, which configures authentication on all nodes and Sentinels`;
const SUPERVISION_HINT = "remove it, because Vedette starts and supervises the process";
const ANNOUNCE_HINT = advise`set announce at the top level, or for one node under ${setting("redis.nodes")} or ${setting("sentinel.nodes")}`;

const RESERVED_COMMON: Record<string, Advice> = {
  bind: advise`set bind at the top level, or for one node under ${setting("redis.nodes")} or ${setting("sentinel.nodes")}`,
  daemonize: SUPERVISION_HINT,
  pidfile: SUPERVISION_HINT,
  supervised: SUPERVISION_HINT,
  logfile: "Vedette manages the log files; see logs.dir, logs.maxSize and logs.keep",
  masterauth: PASSWORD_HINT,
  masteruser: PASSWORD_HINT,
  primaryauth: PASSWORD_HINT,
  primaryuser: PASSWORD_HINT,
  requirepass: PASSWORD_HINT,
};

const RESERVED_REDIS: Record<string, Advice> = {
  ...RESERVED_COMMON,
  backupdirname: advise`use ${vedette`backup`}, because the server's own backups could replace the node's files`,
  "cluster-enabled": "Redis Cluster is not supported; Vedette runs one master with replicas and Sentinels",
  dir: advise`set ${setting("redis.dataDir")}, or dataDir under ${setting("redis.nodes")}`,
  port: advise`set ${setting("redis.port")}, or port under ${setting("redis.nodes")}`,
  // Redis 8.10 loads that file at every start, and deletes the AOF.
  "preload-file": advise`remove it, and load that file once with ${vedette`restore FILE`}`,
  "replica-announce-ip": ANNOUNCE_HINT,
  "replica-announce-port": ANNOUNCE_HINT,
  replicaof: MASTER_ROLE_HINT,
  sentinel: advise`set it in ${setting("sentinel.config")}`,
};

const RESERVED_SENTINEL: Record<string, Advice> = {
  ...RESERVED_COMMON,
  "announce-ip": ANNOUNCE_HINT,
  "announce-port": ANNOUNCE_HINT,
  "auth-pass": PASSWORD_HINT,
  "auth-user": PASSWORD_HINT,
  "config-epoch": MASTER_ROLE_HINT,
  "current-epoch": MASTER_ROLE_HINT,
  dir: "set stateDir, which contains each Sentinel's working directory",
  "down-after-milliseconds": advise`set ${setting("sentinel.downAfter")}`,
  "failover-timeout": advise`set ${setting("sentinel.failoverTimeout")}`,
  "known-replica": MASTER_ROLE_HINT,
  "known-sentinel": MASTER_ROLE_HINT,
  "known-slave": MASTER_ROLE_HINT,
  "leader-epoch": MASTER_ROLE_HINT,
  monitor: advise`set name, ${setting("redis.port")} and ${setting("sentinel.quorum")}`,
  myid: "remove it, because each Sentinel generates and stores its own ID",
  "parallel-syncs": advise`set ${setting("sentinel.parallelSyncs")}`,
  port: advise`set ${setting("sentinel.port")}, or port under ${setting("sentinel.nodes")}`,
  replicaof: MASTER_ROLE_HINT,
  sentinel: "omit the sentinel prefix, for example notification-script: /path",
  "sentinel-pass": PASSWORD_HINT,
  "sentinel-user": PASSWORD_HINT,
};

/**
 * Directives that are rejected because they would put a plaintext passphrase into readable generated files.
 */
const SECRET_DIRECTIVES: ReadonlySet<string> = new Set([
  "tls-key-file-pass",
  "tls-client-key-file-pass",
  "tls-alt-key-file-pass",
]);

/**
 * A regex source, to be matched case-insensitively, for the names of settings that hold a password in
 * redis.conf, sentinel.conf, `CONFIG GET` or vedette.yaml. All code that displays, compares or exports
 * settings uses it.
 *
 * It matches by suffix, because modules and newer servers add their own settings, such as
 * `search-oss-global-password` and Valkey's `primaryauth`.
 */
export const PASSWORD_SETTING_PATTERN = String.raw`[\w.-]{0,60}(?:pass(?:word|phrase|wd)?|masterauth|primaryauth)`;

const PASSWORD_SETTING_REGEX = new RegExp(`^${PASSWORD_SETTING_PATTERN}$`, "i");

/**
 * Returns what the user should do instead of setting a directive that Vedette manages, or null if the
 * directive is not reserved.
 */
export function getReservedDirectiveHint(file: ConfFileKind, name: string): Advice | null {
  const table = file === "redis" ? RESERVED_REDIS : RESERVED_SENTINEL;
  return Object.hasOwn(table, name) ? (table[name] ?? null) : null;
}

/**
 * Returns whether a directive in an included file can be ignored because Vedette itself sets where and how
 * the process runs. Directives for the master role and for passwords cannot be ignored, because the user
 * would rely on them.
 */
export function canIgnoreIncludedDirective(file: ConfFileKind, name: string): boolean {
  const hint = getReservedDirectiveHint(file, name);
  return hint !== null && hint !== MASTER_ROLE_HINT && hint !== PASSWORD_HINT;
}

/** Returns whether a setting's value is a password. */
export function isPasswordSetting(name: string): boolean {
  return PASSWORD_SETTING_REGEX.test(name);
}

/**
 * Returns whether a directive can contain a password or a password hash. This includes `user`, whose ACL
 * rules can contain them.
 */
export function isSensitiveDirective(name: string): boolean {
  return isPasswordSetting(name) || normalizeDirectiveName(name) === "user";
}

/** The reason why a directive or its value is rejected. */
export interface DirectiveRejection {
  message: string;
  hint: Advice | null;
}

/**
 * Returns the reason why a directive may not be set in redis.conf or sentinel.conf, or null if it is allowed.
 */
export function validateDirectiveName(file: ConfFileKind, name: string): DirectiveRejection | null {
  const reservedHint = getReservedDirectiveHint(file, name);
  if (reservedHint !== null)
    return { message: "is managed by Vedette and cannot be set", hint: reservedHint };
  if (SECRET_DIRECTIVES.has(name)) {
    const hint = "use a key file without a passphrase, and make it readable only by its owner";
    return { message: "would expose the passphrase in generated configuration files", hint };
  }
  if (getDirectiveValueFormat(file, name) !== null) return null;
  if (file === "redis" && getSentinelDirectiveForm(name) !== "plain") {
    return { message: "is a Sentinel directive", hint: advise`set it in ${setting("sentinel.config")}` };
  }
  if (!/^[a-z0-9_][a-z0-9_.-]*$/.test(name)) {
    const rest = /^sentinel\s+([a-z-]+)/.exec(name)?.[1];
    return { message: "is not a valid directive name", hint: rest === undefined ? null : `use "${rest}"` };
  }
  return null;
}

/**
 * Formats of the directives that Vedette reads itself or that select the format of the data files, which it must therefore
 * validate before any server does. chart/templates/validation.yaml repeats the latter.
 */
const VALUE_FORMATS = [
  {
    names: ["replica-priority", "min-replicas-to-write", "min-replicas-max-lag"],
    pattern: /^\d{1,9}$/,
    message: "must be an integer without a unit",
  },
  { names: ["appendonly", "replica-announced"], pattern: /^(?:yes|no)$/i, message: "must be one of yes, no" },
  // With lz4 or zstd, Valkey 9.2 compresses the whole RDB file, including its header (rdbSaveRio in its source).
  {
    names: ["rdbcompression"],
    pattern: /^(?:yes|no)$/i,
    message: "must be yes or no, because Vedette cannot read the files of other algorithms",
  },
  // A forkless full resync puts commands into the replica's RDB file (RDB_OPCODE_UPDATE in Valkey 9.2).
  {
    names: ["forkless-policy"],
    pattern: /^require-fork$/i,
    message: "must be require-fork, because Vedette cannot read an RDB file that contains commands",
  },
  // Redis 8.12 then records bitmap writes as BITCONVERT and BITROAROP, which no client or script may send.
  {
    names: ["bitmap-default-roaring"],
    pattern: /^no$/i,
    message: "must be no, because Vedette cannot replay the commands that the server would record",
  },
];

/**
 * Returns the reason why a directive's value is rejected, or null if it is allowed. Applies to both the
 * configuration file and included files.
 */
export function validateDirectiveValue(name: string, lines: string[][]): DirectiveRejection | null {
  if (name === "user") return validateUserLines(lines);
  const format = VALUE_FORMATS.find(({ names }) => names.includes(name));
  if (format === undefined || format.pattern.test(lines[0]?.[0] ?? "")) return null;
  return { message: format.message, hint: null };
}

/**
 * Rejects `user` lines that change the `default` user or contain a plaintext password, which other users
 * could read.
 */
function validateUserLines(lines: string[][]): DirectiveRejection | null {
  if (lines.some(([name]) => name === "default")) {
    const hint = "use a different user name";
    return { message: "must not change the default user, which security.auth controls", hint };
  }
  if (!lines.some((args) => args.some((rule) => rule.startsWith(">") || rule.startsWith("<")))) return null;
  return {
    message: "contains a plaintext password",
    hint: advise`use its SHA-256 hash in the form #<hex>, or define the user in ${setting("security.users")}, which reads the password from a file or another source`,
  };
}
