import { addModuleRules, type BundledModule } from "./bundled-modules.ts";

/**
 * The ACL users that connect to nodes and Sentinels with `security.auth: acl`. The application's user name is
 * configurable.
 */
export const ACL_USERS = [
  "operator",
  "application",
  "replication",
  "sentinel",
  "exporter",
  "backup",
] as const;
export type AclUser = (typeof ACL_USERS)[number];

/** The password of each ACL user. With `security.auth: password`, all users share one password. */
export type UserPasswords = Readonly<Record<AclUser, string>>;

/** The name and permissions of the application's ACL user, from which its `ACL SETUSER` rules are built. */
export interface ApplicationAcl {
  /** The user name on data nodes and Sentinels. */
  name: string;
  keys: string[];
  channels: string[];
  commands: string[];
}

/**
 * The ACL categories of commands that act only on the caller's own keys, channels or connection.
 *
 * This is an allowlist, so other current and future commands are denied. That includes the commands of modules
 * that `redis.modules` does not name. Categories are used instead of command names because an older server
 * refuses to start with an unknown name, while a newer one adds commands such as HEXPIRE.
 */
const DATA_RULES = [
  "+@keyspace",
  "+@string",
  "+@bitmap",
  "+@hyperloglog",
  "+@hash",
  "+@list",
  "+@set",
  "+@sortedset",
  "+@geo",
  "+@stream",
  "+@pubsub",
  "+@transaction",
  "+@connection",
  "-@admin",
  "-@dangerous",
  // Deny client tracking: its table stores every key name that the client reads, counts toward `maxmemory`
  // and outlives the connection.
  "-client|tracking",
];

/**
 * The rules that let the application run scripts and functions.
 *
 * SCRIPT DEBUG is excluded because in SYNC mode the server blocks indefinitely at the first breakpoint
 * (`ldbRepl`). FUNCTION LOAD and similar commands are excluded because a replaced function runs with the
 * permissions of its callers.
 */
const SCRIPTING_RULES = [
  "+eval",
  "+eval_ro",
  "+evalsha",
  "+evalsha_ro",
  "+script|load",
  "+script|exists",
  "+fcall",
  "+fcall_ro",
];

/**
 * The rules for commands that client libraries send when they connect. INFO and ROLE are in `@dangerous`, but
 * every Sentinel-aware client needs them. Some clients probe with CLUSTER and must get the "cluster support
 * disabled" error instead of a permission error.
 */
const HANDSHAKE_RULES = [
  "+info",
  "+role",
  "+time",
  "+memory|usage",
  "+acl|whoami",
  "+cluster|info",
  "+cluster|nodes",
  "+cluster|slots",
  "+cluster|shards",
];

/**
 * The application's default permissions: full access to data and no server administration.
 *
 * The channel patterns exclude `__sentinel__:hello`, because a message there can change the master
 * (`sentinelProcessHelloMessage` trusts any higher config epoch). ACLs cannot deny a channel, so the patterns
 * allow keyspace notifications and all names that do not start with two underscores.
 */
export const DEFAULT_APPLICATION_ACL: ApplicationAcl = {
  name: "app",
  keys: ["*"],
  channels: ["[^_]*", "_[^_]*", "__key*"],
  commands: [...DATA_RULES, ...SCRIPTING_RULES, ...HANDSHAKE_RULES],
};

/**
 * A pseudo-rule in `security.application.commands` and `redis.config.user` that expands to the default command rules, so that a user
 * can add a command without repeating the others.
 */
export const DEFAULT_COMMANDS_RULE = "+@default";

/**
 * Returns the rules that `+@default` stands for.
 * @param hasAllKeys true if the user may access every key
 */
export function listDefaultCommands(modules: readonly BundledModule[], hasAllKeys: boolean): string[] {
  return addModuleRules(DEFAULT_APPLICATION_ACL.commands, modules, hasAllKeys);
}

/** Replaces `+@default` in a user's ACL rules. */
export function expandDefaultRule(
  rules: readonly string[],
  modules: readonly BundledModule[],
  hasAllKeys = grantsAllKeys(rules),
): string[] {
  return rules.flatMap((rule) =>
    rule.toLowerCase() === DEFAULT_COMMANDS_RULE ? listDefaultCommands(modules, hasAllKeys) : [rule],
  );
}

/** Returns true if ACL rules certainly allow every key. A selector has key patterns of its own. */
function grantsAllKeys(rules: readonly string[]): boolean {
  const last = rules.findLast((rule) => /^(?:reset(?:keys)?|allkeys|(?:%RW)?~\*)$/i.test(rule)) ?? "reset";
  return !/^reset/i.test(last) && !rules.some((rule) => rule.startsWith("("));
}

/** Returns the name of an ACL user on the servers. Only the application's name is configurable. */
export function getAclUserName(user: AclUser, application: ApplicationAcl): string {
  return user === "application" ? application.name : user;
}

/** The settings that the ACL rules depend on. */
export interface AclContext {
  application: ApplicationAcl;
  /** The user with which the scripts next to a node authenticate. */
  scriptUser: AclUser;
}

/** Returns a user's ACL rules on a data node, without `on` and passwords. */
export function getDataNodeAclRules(user: AclUser, context: AclContext): string[] {
  const { application } = context;
  switch (user) {
    case "operator":
      return ["~*", "&*", "+@all"];
    case "application":
      return [
        ...application.keys.map((pattern) => `~${pattern}`),
        "resetchannels",
        ...application.channels.map((pattern) => `&${pattern}`),
        ...application.commands,
      ];
    case "replication":
      // Valkey's dual-channel replication fetches the RDB with SYNC, which exposes nothing that PSYNC does
      // not. Redis gets the same rules, so that they stay valid during an upgrade from one product to the
      // other. ACLs cannot deny `PSYNC … FAILOVER` or `REPLCONF ACK`; see docs/concepts/threat-model.md.
      return allowOnly("psync", "sync", "replconf", "ping");
    case "sentinel":
      return [
        "resetchannels",
        "&__sentinel__:hello",
        "-@all",
        ...SENTINEL_NODE_COMMANDS.map((command) => `+${command}`),
        ...(context.scriptUser === user ? SCRIPT_NODE_RULES : []),
      ];
    case "exporter":
      // CONFIG GET is excluded because it reveals `masterauth`, which allows replicating all data.
      return allowOnly(...EXPORTER_NODE_COMMANDS);
    case "backup":
      return ["~*", ...allowOnly("@read"), "-@dangerous", ...BACKUP_COMMANDS.map((command) => `+${command}`)];
  }
}

/** The Pub/Sub channel on which a Sentinel announces a new master. */
export const SWITCH_MASTER_CHANNEL = "+switch-master";

/** Returns a user's ACL rules on a Sentinel, or null if the user needs no access to Sentinels. */
export function getSentinelAclRules(user: AclUser, context: AclContext): string[] | null {
  switch (user) {
    case "operator":
      return ["~*", "&*", "+@all"];
    case "application":
      return SENTINEL_CLIENT_RULES;
    case "sentinel":
      return [
        "resetchannels",
        "&__sentinel__:hello",
        "-@all",
        ...SENTINEL_PEER_COMMANDS.map((command) => `+${command}`),
        ...(context.scriptUser === user ? SCRIPT_SENTINEL_RULES : []),
      ];
    case "exporter":
      // The proxy's health checks also authenticate as this user.
      return [
        ...allowOnly("ping", "info", "client|setname", "subscribe", ...SENTINEL_QUERY_COMMANDS),
        `&${SWITCH_MASTER_CHANNEL}`,
      ];
    case "replication":
    case "backup":
      return null;
  }
}

function allowOnly(...commands: string[]): string[] {
  return ["resetchannels", "-@all", ...commands.map((command) => `+${command}`)];
}

/**
 * The commands that a Sentinel sends to data nodes in `sentinelSendPeriodicCommands` and during a failover,
 * as listed in the Sentinel documentation.
 */
const SENTINEL_NODE_COMMANDS = [
  "multi",
  "exec",
  "slaveof",
  "ping",
  "subscribe",
  "publish",
  "config|rewrite",
  "role",
  "info",
  "client|setname",
  "client|kill",
  "script|kill",
  // Valkey 9 needs these for a coordinated failover, and 9.0.0 needs `failover` for any failover. Redis gets
  // the same rules, so that they stay valid during an upgrade from one product to the other.
  "failover",
  "client|pause",
  "client|unpause",
];

/**
 * The commands that the exporter may send to data nodes. SLOWLOG GET is excluded, although the exporter tries
 * it, because it reveals keys and values. The supervisor reports slow commands instead.
 */
const EXPORTER_NODE_COMMANDS = [
  "ping",
  "info",
  "client|setname",
  "slowlog|len",
  "latency|latest",
  "latency|histogram",
];

/**
 * The commands that `vedette backup` needs besides reading keys.
 *
 * All replication commands are excluded. `PSYNC … FAILOVER` promotes a replica, and a client that has sent SYNC
 * counts toward `min-replicas-to-write` (`syncCommand`, `refreshGoodSlavesCount`). CONFIG GET is excluded because
 * it reveals `masterauth`, the password of a user that may send them.
 */
const BACKUP_COMMANDS = [
  "ping",
  "info",
  "time",
  "select",
  "multi",
  "exec",
  "bgsave",
  "eval", // Computes a digest of each sampled key. A script has only its user's permissions.
];

const SENTINEL_QUERY_COMMANDS = [
  "sentinel|get-master-addr-by-name",
  "sentinel|masters",
  "sentinel|master",
  "sentinel|replicas",
  "sentinel|slaves",
  "sentinel|sentinels",
  "sentinel|ckquorum",
  "sentinel|myid",
];

/** The rules that the scripts in assets/lib need on data nodes, in addition to those of a Sentinel. */
const SCRIPT_NODE_RULES = ["+command", "+config|set", "+config|get", "+replicaof", "+echo", "+bgrewriteaof"];

/** The rules that those scripts need on Sentinels, for safe start and for the switchover before a shutdown. */
const SCRIPT_SENTINEL_RULES = [
  "+command", // redis-cli sends it before it reads commands from its input
  "+sentinel|myid",
  "+sentinel|get-master-addr-by-name",
  "+sentinel|master",
  "+sentinel|failover",
  "+client|list",
  "+psubscribe",
  "allchannels",
];

/**
 * The commands that the application may send to Sentinels.
 *
 * PUBLISH is excluded because a Sentinel accepts hello messages through it (`sentinelPublishCommand`).
 * COMMAND is excluded because its reply is expensive: a few clients calling it in a loop kept a Sentinel from
 * detecting a master failure.
 */
const SENTINEL_CLIENT_COMMANDS = [
  "auth",
  "hello",
  "ping",
  "info",
  "role",
  "client|setname",
  "client|getname",
  "client|id",
  "subscribe",
  "psubscribe",
  "unsubscribe",
  "punsubscribe",
  ...SENTINEL_QUERY_COMMANDS,
];

/**
 * An application's rules on a Sentinel. They allow all channels, because ACLs compare subscription patterns literally and each
 * client uses its own: `[-+]sdown` in node-redis, `*` in Lettuce.
 */
export const SENTINEL_CLIENT_RULES = [
  "&*",
  "-@all",
  ...SENTINEL_CLIENT_COMMANDS.map((command) => `+${command}`),
];

const SENTINEL_PEER_COMMANDS = ["ping", "publish", "client|setname", "sentinel|is-master-down-by-addr"];
