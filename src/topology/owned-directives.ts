import { canonicalDirective, directiveShape, sentinelForm, type ConfigFile } from "./directives.ts";

/** Directives and values that are not the user's to set, and directives whose values nobody may see. */

const WHO_IS_MASTER = "Sentinel decides who is master";
const PASSWORD = "set security.auth: password or acl, which gives every node and Sentinel what it needs";
const SUPERVISION = "Vedette runs and supervises the process";
const ANNOUNCE = "set announce, for all nodes or under nodes";

const OWNED_BY_BOTH: Record<string, string> = {
  bind: "set bind, for all nodes or under nodes",
  daemonize: SUPERVISION,
  pidfile: SUPERVISION,
  supervised: SUPERVISION,
  logfile: "logs go to the state directory: see logs.maxSize and logs.keep",
  masterauth: PASSWORD,
  masteruser: PASSWORD,
  requirepass: PASSWORD,
};

const OWNED_REDIS: Record<string, string> = {
  ...OWNED_BY_BOTH,
  "cluster-enabled": "Vedette runs one master with replicas under Sentinel, not Redis Cluster",
  dir: "set redis.dataDir, or dataDir under redis.nodes",
  port: "set redis.port, or port under redis.nodes",
  "replica-announce-ip": ANNOUNCE,
  "replica-announce-port": ANNOUNCE,
  replicaof: WHO_IS_MASTER,
  sentinel: "set it in sentinel.config",
};

const OWNED_SENTINEL: Record<string, string> = {
  ...OWNED_BY_BOTH,
  "announce-ip": ANNOUNCE,
  "announce-port": ANNOUNCE,
  "auth-pass": PASSWORD,
  "auth-user": PASSWORD,
  "config-epoch": WHO_IS_MASTER,
  "current-epoch": WHO_IS_MASTER,
  dir: "each Sentinel works in the state directory: set stateDir",
  "down-after-milliseconds": "set sentinel.downAfter",
  "failover-timeout": "set sentinel.failoverTimeout",
  "known-replica": WHO_IS_MASTER,
  "known-sentinel": WHO_IS_MASTER,
  "known-slave": WHO_IS_MASTER,
  "leader-epoch": WHO_IS_MASTER,
  monitor: "set name, redis.port and sentinel.quorum",
  myid: "each Sentinel makes and keeps its own",
  "parallel-syncs": "set sentinel.parallelSyncs",
  port: "set sentinel.port, or port under sentinel.nodes",
  replicaof: WHO_IS_MASTER,
  sentinel: "write the key without the word sentinel, such as notification-script: /path",
  "sentinel-pass": PASSWORD,
  "sentinel-user": PASSWORD,
};

/** A pass phrase in clear would stand in readable rendered files, so these are refused. */
const SECRET_DIRECTIVES: ReadonlySet<string> = new Set(["tls-key-file-pass", "tls-client-key-file-pass"]);

/**
 * Names of settings whose values are passwords, as the source of a pattern that ignores case: in redis.conf, sentinel.conf,
 * `CONFIG GET` and vedette.yaml. Everything that shows, compares or hands on settings goes by it. By their endings, since
 * modules and newer servers bring their own: `search-oss-global-password`, and `primaryauth` of Valkey.
 */
export const PASSWORD_NAME = String.raw`[\w.-]{0,60}(?:pass(?:word|phrase|wd)?|masterauth|primaryauth)`;

const IS_PASSWORD = new RegExp(`^${PASSWORD_NAME}$`, "i");

/** The hint on what to do instead of setting a directive that Vedette writes itself; null when it is free to set. */
export function ownedHint(file: ConfigFile, name: string): string | null {
  const table = file === "redis" ? OWNED_REDIS : OWNED_SENTINEL;
  return Object.hasOwn(table, name) ? (table[name] ?? null) : null;
}

/**
 * Whether a directive of an included file may count for nothing, because Vedette says itself where and how a process runs.
 * Who is master, and the password, are no such matter: whoever writes them there relies on them.
 */
export function isOfAPlace(file: ConfigFile, name: string): boolean {
  const hint = ownedHint(file, name);
  return hint !== null && hint !== WHO_IS_MASTER && hint !== PASSWORD;
}

/** Whether the value of a setting is a password. */
export function isPassword(name: string): boolean {
  return IS_PASSWORD.test(name);
}

/** Whether the lines of a directive hold a password, or the hash of one: those of `user` have it among their rules. */
export function isSensitive(name: string): boolean {
  return isPassword(name) || canonicalDirective(name) === "user";
}

/** Why a directive is not the user's to set. */
export interface Refusal {
  message: string;
  hint: string | null;
}

/** Whether a name may stand in the configuration of this kind of node at all. */
export function refusedName(file: ConfigFile, name: string): Refusal | null {
  const owned = ownedHint(file, name);
  if (owned !== null) return { message: "is written by Vedette itself", hint: owned };
  if (SECRET_DIRECTIVES.has(name)) {
    const hint = "use a key file without a pass phrase that only its owner can read";
    return { message: "would put a secret into readable files", hint };
  }
  if (directiveShape(file, name) !== null) return null;
  if (file === "redis" && sentinelForm(name) !== "plain") {
    return { message: "is a Sentinel directive", hint: "set it in sentinel.config" };
  }
  if (!/^[a-z0-9_][a-z0-9_.-]*$/.test(name)) {
    const rest = /^sentinel\s+([a-z-]+)/.exec(name)?.[1];
    return { message: "is not the name of a directive", hint: rest === undefined ? null : `write "${rest}"` };
  }
  return null;
}

/** Vedette decides by these itself, long before a server could complain. */
const READ_HERE = [
  {
    names: ["replica-priority", "min-replicas-to-write", "min-replicas-max-lag"],
    form: /^\d{1,9}$/,
    message: "must be a whole number without a unit",
  },
  { names: ["appendonly", "replica-announced"], form: /^(?:yes|no)$/i, message: "must be one of yes, no" },
];

/** Whether a directive may have these lines, be they of the topology file or of an included one. */
export function refusedValue(name: string, lines: string[][]): Refusal | null {
  if (name === "user") return refusedUser(lines);
  const read = READ_HERE.find(({ names }) => names.includes(name));
  if (read === undefined || read.form.test(lines[0]?.[0] ?? "")) return null;
  return { message: read.message, hint: null };
}

/** Of `user` lines, which others may read: what stands in them, and whose they are. */
function refusedUser(lines: string[][]): Refusal | null {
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
