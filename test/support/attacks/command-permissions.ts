import type { AclUser } from "../../../src/config/acl-users.ts";

/**
 * A group of commands and the ACL users that may run them. The `operator` user may run every command and is
 * not listed.
 */
export interface CommandPermissions {
  serverKind: "redis" | "sentinel";
  /** The permitted users, in the same order as `ACL_USERS`. */
  users: readonly AclUser[];
  commands: string;
}

/**
 * The expected ACL permissions for every command of Redis 7.0 to 8.12, Valkey 9.1 and 9.2, reviewed individually.
 * `test/integration/security/acl-permissions.test.ts` tries every command that the server supports, and fails on one that is not
 * listed here.
 */
export const EXPECTED_PERMISSIONS: readonly CommandPermissions[] = [
  /** Application commands: writes, scripts, Pub/Sub, and the queries that client libraries send. */
  {
    serverKind: "redis",
    users: ["application"],
    commands: `acl|whoami append asking bitfield bitop blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax
      bzpopmin client|caching client|getname client|getredir client|help client|id client|info
      client|no-touch client|reply client|setinfo client|trackinginfo cluster|info
      cluster|nodes cluster|shards cluster|slots command|count command|docs command|getkeys
      command|getkeysandflags command|help command|info command|list copy decr decrby del discard echo eval_ro
      evalsha evalsha_ro expire expireat fcall fcall_ro geoadd georadius georadiusbymember geosearchstore
      getdel getex getset hdel hexpire hexpireat hincrby hincrbyfloat hmset hpersist hpexpire hpexpireat
      hset hsetnx incr incrby incrbyfloat linsert lmove lmpop lpop lpush lpushx lrem lset ltrim move mset
      msetnx object|help persist pexpire pexpireat pfadd pfmerge psetex psubscribe pubsub|channels
      pubsub|numpat pubsub|numsub pubsub|shardchannels pubsub|shardnumsub punsubscribe readonly readwrite
      rename renamenx rpop rpoplpush rpush rpushx sadd script|exists script|load sdiffstore set setbit
      setex setnx setrange sinterstore smove spop spublish srem ssubscribe sunionstore sunsubscribe unlink
      unsubscribe unwatch wait waitaof watch xack xadd xautoclaim xclaim xdel xgroup|create
      xgroup|createconsumer xgroup|delconsumer xgroup|destroy xgroup|help xgroup|setid xinfo|help
      xreadgroup xsetid xtrim zadd zdiffstore zincrby zinterstore zmpop zpopmax zpopmin zrangestore zrem
      zremrangebylex zremrangebyrank zremrangebyscore zunionstore
      client|capa client|import-source delex delifeq hgetdel hgetex hsetex increx msetex xackdel xcfgset
      xdelex xidmprecord xnack bless|get bless|scan blmovem bzmove himport|discard himport|discardall
      himport|prepare himport|set lmovem saddex sexpire sexpireat spersist spexpire spexpireat zmove zmovemember`,
  },
  /** Read-only commands. The backup user needs them to compare values. */
  {
    serverKind: "redis",
    users: ["application", "backup"],
    commands: `bitcount bitfield_ro bitpos dbsize dump eval exists expiretime geodist geohash geopos
      georadius_ro georadiusbymember_ro geosearch get getbit getrange hexists hexpiretime hget hgetall
      hkeys hlen hmget hpexpiretime hpttl hrandfield hscan hstrlen httl hvals lcs lindex llen lpos lrange
      memory|usage mget object|encoding object|freq object|idletime object|refcount pexpiretime pfcount
      pttl randomkey scan scard sdiff select sinter sintercard sismember smembers smismember srandmember
      sscan strlen substr sunion time touch ttl type xinfo|consumers xinfo|groups xinfo|stream xlen
      xpending xrange xread xrevrange zcard zcount zdiff zinter zintercard zlexcount zmscore zrandmember
      zrange zrangebylex zrangebyscore zrank zrevrange zrevrangebylex zrevrangebyscore zrevrank zscan
      zscore zunion clusterscan digest bitrangeintarray sdiffcard sexpiretime spexpiretime spttl sttl sunioncard`,
  },
  /** Connection commands that clients send before or during authentication. */
  {
    serverKind: "redis",
    users: ["application", "replication", "sentinel", "exporter", "backup"],
    commands: `auth hello ping quit reset`,
  },
  /** Sentinels communicate through Pub/Sub, on a channel that the application cannot access. */
  {
    serverKind: "redis",
    users: ["application", "sentinel"],
    commands: `publish role subscribe`,
  },
  {
    serverKind: "redis",
    users: ["application", "sentinel", "backup"],
    commands: `exec multi`,
  },
  {
    serverKind: "redis",
    users: ["application", "sentinel", "exporter"],
    commands: `client|setname`,
  },
  /** Metrics. The reply contains no keys or values. */
  {
    serverKind: "redis",
    users: ["application", "sentinel", "exporter", "backup"],
    commands: `info`,
  },
  /** Commands for saving snapshots, plus those that the `@read` category includes. */
  {
    serverKind: "redis",
    users: ["backup"],
    commands: `bgsave lolwut arcount arget argetrange argrep arinfo arlastitems arlen armget arnext arop arscan
      phget phgetall phmget phpathcount phpathexists phpathscan phprefixes phscan`,
  },
  /** Latency statistics and the slow log's length, but not the slow log's entries. */
  {
    serverKind: "redis",
    users: ["exporter"],
    commands: `latency|histogram latency|latest slowlog|len`,
  },
  /** Replication. These commands can also promote a replica, and make a client count as one. */
  {
    serverKind: "redis",
    users: ["replication"],
    commands: `psync replconf sync`,
  },
  /**
   * Commands for a failover: pause writes, promote a replica, disconnect the old master's clients, and kill a
   * script that blocks a node.
   */
  {
    serverKind: "redis",
    users: ["sentinel"],
    commands: `client|kill client|pause client|unpause config|rewrite failover script|kill slaveof`,
  },
  /**
   * Operator-only commands. They administer the server, block it (DEBUG, SCRIPT DEBUG, KEYS,
   * SORT), expose other clients' data (MONITOR, SLOWLOG GET), or change scripts and functions that other
   * clients run.
   */
  {
    serverKind: "redis",
    users: [],
    commands: `acl|cat acl|deluser acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|load acl|log acl|save
      acl|setuser acl|users bgrewriteaof client|list client|no-evict client|unblock
      client|tracking cluster|addslots cluster|addslotsrange cluster|bumpepoch
      cluster|count-failure-reports cluster|countkeysinslot cluster|delslots cluster|delslotsrange
      cluster|failover cluster|flushslots cluster|forget cluster|getkeysinslot cluster|help
      cluster|keyslot cluster|links cluster|meet cluster|myid cluster|myshardid cluster|replicas
      cluster|replicate cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot
      cluster|slaves config|get config|help config|resetstat config|set debug flushall flushdb
      function|delete function|dump function|flush function|help function|kill function|list function|load
      function|restore function|stats latency|doctor latency|graph latency|help latency|history
      latency|reset memory|doctor memory|help memory|malloc-stats memory|purge memory|stats migrate
      module|help module|list module|load module|loadex module|unload monitor pfdebug pfselftest
      pubsub|help replicaof restore restore-asking save script|debug script|flush script|help sflush
      keys lastsave shutdown slowlog|get slowlog|help slowlog|reset sort sort_ro swapdb
      cluster|cancelslotmigrations cluster|flushslot cluster|getslotmigrations cluster|migrateslots
      cluster|migration cluster|slot-stats cluster|syncslots commandlog|get commandlog|help commandlog|len
      commandlog|reset hotkeys|get hotkeys|help hotkeys|reset hotkeys|start hotkeys|stop script|show trimslots
      acl|delrole acl|digest acl|getrole acl|roles acl|setrole backup|abort backup|cleanup backup|help backup|list
      backup|seal backup|start backup|status bless|clear bless|set config|info`,
  },
  /** Arrays, path hashes and vector sets. The default rules cannot name them, because other servers would refuse to start. */
  {
    serverKind: "redis",
    users: [],
    commands: `ardel ardelrange arinsert armset arring arseek arset VADD VCARD VDIM VEMB VGETATTR VINFO VISMEMBER
      VLINKS VRANDMEMBER VRANGE VREM VSETATTR VSIM phdel phmset phpathdel phset`,
  },
  /** Valkey's aliases, which the rules cannot name for the same reason. */
  {
    serverKind: "sentinel",
    users: [],
    commands: `sentinel|get-primary-addr-by-name sentinel|is-primary-down-by-addr sentinel|primaries sentinel|primary`,
  },
  /** The application uses these commands to discover the master and subscribe to Sentinel events. */
  {
    serverKind: "sentinel",
    users: ["application"],
    commands: `client|getname client|id psubscribe punsubscribe role unsubscribe`,
  },
  {
    serverKind: "sentinel",
    users: ["application", "exporter"],
    commands: `info sentinel|ckquorum sentinel|get-master-addr-by-name sentinel|master sentinel|masters
      sentinel|myid sentinel|replicas sentinel|sentinels sentinel|slaves subscribe`,
  },
  {
    serverKind: "sentinel",
    users: ["application", "sentinel", "exporter"],
    commands: `auth client|setname hello ping`,
  },
  /**
   * Leader election votes and hello messages. A Sentinel would trust a hello from any user, so only Sentinels
   * may publish.
   */
  {
    serverKind: "sentinel",
    users: ["sentinel"],
    commands: `publish sentinel|is-master-down-by-addr`,
  },
  /**
   * Operator-only commands. They let a user control which node is master, and COMMAND blocks a Sentinel for a
   * long time.
   */
  {
    serverKind: "sentinel",
    users: [],
    commands: `acl|cat acl|deluser acl|dryrun acl|genpass acl|getuser acl|help acl|list acl|load acl|log acl|save
      acl|setuser acl|users acl|whoami client|caching client|getredir client|help client|info client|kill
      client|list client|no-evict client|pause client|reply client|setinfo client|tracking
      client|trackinginfo client|unblock client|unpause command|count command|docs command|getkeys
      command|getkeysandflags command|help command|info command|list sentinel|config sentinel|debug sentinel|failover
      sentinel|flushconfig sentinel|help sentinel|info-cache sentinel|monitor sentinel|pending-scripts
      sentinel|remove sentinel|reset sentinel|set sentinel|simulate-failure shutdown
      acl|delrole acl|digest acl|getrole acl|roles acl|setrole`,
  },
];
