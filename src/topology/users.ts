/** The users that talk to nodes and Sentinels when `security.auth` is acl; the application's name is chosen in the topology. */
export const ACL_USERS = [
  "operator",
  "application",
  "replication",
  "sentinel",
  "exporter",
  "backup",
] as const;
export type AclUser = (typeof ACL_USERS)[number];

/** The password of each user. With `security.auth: password` there is one, which all of them have. */
export type UserPasswords = Readonly<Record<AclUser, string>>;

/** The rules of the ACL users, as `ACL SETUSER` takes them, apart from `on` and passwords. */
export interface ApplicationAcl {
  /** Its name at nodes and Sentinels. */
  name: string;
  keys: string[];
  channels: string[];
  commands: string[];
}

/**
 * Kinds of commands that act on the caller's own keys, channels or connection. Whatever else a Redis has, or gets one day, is
 * refused until it stands below: a command of a module, too, since RediSearch answers from all keys, whatever the caller's are.
 * By kind and not by name, since an older server does not start with a name that it does not know, and a newer one has HEXPIRE.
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
  // The tracking table stores every key name that the client reads. It counts toward maxmemory and outlives the connection.
  "-client|tracking",
];

/**
 * Of scripts and functions an application runs its own. Not SCRIPT DEBUG: in its SYNC mode a server waits for the debugger for
 * ever, at the first breakpoint (ldbRepl). Not FUNCTION LOAD and the like: whoever replaces a function has it run with the
 * rights of those who call it.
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
 * The commands that clients send when they connect. INFO and ROLE are of @dangerous, and every client with Sentinel support asks for them; some
 * find out by the error of CLUSTER, which must be that there is none, that they need not look for one.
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
 * The rights of an application unless the topology says otherwise: everything with data, nothing with the server.
 *
 * A message in `__sentinel__:hello` moves the master (sentinelProcessHelloMessage believes a higher config epoch), so the
 * channels are all others. ACLs can only allow: these are the names that do not begin with two underscores, and keyspace
 * notifications.
 */
export const DEFAULT_APPLICATION_ACL: ApplicationAcl = {
  name: "app",
  keys: ["*"],
  channels: ["[^_]*", "_[^_]*", "__key*"],
  commands: [...DATA_RULES, ...SCRIPTING_RULES, ...HANDSHAKE_RULES],
};

/** Stands in the topology for all that `APPLICATION` has, so that whoever needs one command more need not list the others. */
export const DEFAULT_COMMANDS_RULE = "+@default";

/** How the user is called at the servers. */
export function getAclUserName(user: AclUser, application: ApplicationAcl): string {
  return user === "application" ? application.name : user;
}

/** The rights of each user at a data node. */
export function getDataNodeAclRules(user: AclUser, application: ApplicationAcl): string[] {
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
      // Valkey's dual-channel replication fetches the RDB with SYNC. It exposes nothing that PSYNC does not, so Redis gets
      // the same rules, and they stay valid during an upgrade from one product to the other.
      return allowOnly("psync", "sync", "replconf", "ping");
    case "sentinel":
      return [
        "resetchannels",
        "&__sentinel__:hello",
        "-@all",
        ...SENTINEL_NODE_COMMANDS.map((command) => `+${command}`),
      ];
    case "exporter":
      // No CONFIG GET: it shows masterauth, and who has that can copy all data.
      return allowOnly(...EXPORTER_NODE_COMMANDS);
    case "backup":
      return ["~*", "resetchannels", "-@all", "+@read", ...BACKUP_COMMANDS.map((command) => `+${command}`)];
  }
}

/** The channel in which a Sentinel tells that it names another master. */
export const SWITCH_MASTER_CHANNEL = "+switch-master";

/** The rights of each user at a Sentinel; null for those who have no business there. */
export function getSentinelAclRules(user: AclUser): string[] | null {
  switch (user) {
    case "operator":
      return ["~*", "&*", "+@all"];
    case "application":
      // All channels, since patterns are compared literally and each client has its own: node-redis `[-+]sdown`, Lettuce `*`.
      return ["&*", "-@all", ...SENTINEL_CLIENT_COMMANDS.map((command) => `+${command}`)];
    case "sentinel":
      return [
        "resetchannels",
        "&__sentinel__:hello",
        "-@all",
        ...SENTINEL_PEER_COMMANDS.map((command) => `+${command}`),
      ];
    case "exporter":
      // The proxy's checks come as this user, too.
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

/** The list of the Sentinel documentation: what sentinelSendPeriodicCommands and a failover send. */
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
];

/** Without SLOWLOG GET, which the exporter asks for all the same: it shows keys and values. The steward tells of slow commands. */
const EXPORTER_NODE_COMMANDS = [
  "ping",
  "info",
  "client|setname",
  "slowlog|len",
  "latency|latest",
  "latency|histogram",
];

/**
 * `vedette backup` on a node, and `redis-cli --rdb` from anywhere, which does without the REPLCONF that it tries: who may send that
 * may say that he is a replica with a port, and Sentinels log in to him and promote him. `+replconf|capa` would not keep him from
 * it, since one REPLCONF takes many pairs (replconfCommand). CONFIG GET shows masterauth, the password of replicas, who may.
 */
const BACKUP_COMMANDS = [
  "ping",
  "info",
  "role",
  "time",
  "select",
  "multi",
  "exec",
  "discard",
  "bgsave",
  "eval", // a digest of each sampled key; a script may do what its user may
  "lastsave",
  "psync",
  "sync",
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

/**
 * Without PUBLISH: a Sentinel takes a hello from there, too (sentinelPublishCommand). Without COMMAND, whose answer costs it more than all
 * else: a few clients that asked without end kept it from noticing that a master is down.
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

const SENTINEL_PEER_COMMANDS = ["ping", "publish", "client|setname", "sentinel|is-master-down-by-addr"];
