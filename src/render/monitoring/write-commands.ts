import { CENSUS_COMMANDS } from "./census-commands.ts";

/**
 * The commands that a master propagates to its replicas, as the exporter labels them. A replica counts them
 * like client commands, so a plain sum over the cluster would count every write once per node.
 *
 * The list has every command that Redis 8.12 or Valkey 9.2 flags as `write`; a live test compares it with a real server.
 * `REPLICATION_LINK_COMMANDS` has the other commands on the replication link.
 */
export const WRITE_COMMANDS: readonly string[] = [
  "append bitfield bitop blmove blmpop blpop brpop brpoplpush bzmpop bzpopmax bzpopmin copy decr decrby del",
  "expire expireat flushall flushdb function|delete function|flush function|load function|restore geoadd",
  "georadius georadiusbymember geosearchstore getdel getex getset hdel hincrby hincrbyfloat hmset hset hsetnx",
  "incr incrby incrbyfloat linsert lmove lmpop lpop lpush lpushx lrem lset ltrim migrate move mset msetnx",
  "persist pexpire pexpireat pfadd pfdebug pfmerge psetex rename renamenx restore restore-asking rpop",
  "rpoplpush rpush rpushx sadd sdiffstore set setbit setex setnx setrange sinterstore smove sort spop srem",
  "sunionstore swapdb unlink xack xadd xautoclaim xclaim xdel xgroup|create xgroup|createconsumer",
  "xgroup|delconsumer xgroup|destroy xgroup|setid xreadgroup xsetid xtrim zadd zdiffstore zincrby zinterstore",
  "zmpop zpopmax zpopmin zrangestore zrem zremrangebylex zremrangebyrank zremrangebyscore zunionstore",
  // Added after Redis 7.0.
  "ardel ardelrange arinsert armset arring arseek arset cluster|flushslot delex delifeq hexpire hexpireat",
  "hgetdel hgetex hpersist hpexpire hpexpireat hsetex increx msetex trimslots vadd vrem vsetattr xackdel",
  "xcfgset xdelex xidmprecord xnack bless|clear bless|set blmovem bzmove himport|set",
  "lmovem phdel phmset phpathdel phset saddex sexpire sexpireat spersist spexpire spexpireat zmove zmovemember",
].flatMap((line) => line.split(" "));

const REPLICATION_LINK_COMMANDS = [
  "multi",
  "exec",
  "select",
  "ping",
  "replconf",
  "replconf|getack",
  "publish",
  "spublish",
  "script|flush",
];

/** The commands that do not count as a client's on a replica. */
export const REPLICA_BACKGROUND_COMMANDS: readonly string[] = [
  ...WRITE_COMMANDS,
  ...REPLICATION_LINK_COMMANDS,
  ...CENSUS_COMMANDS,
];

/** Returns a regular expression for the `cmd` label that matches the commands, escaped for a quoted PromQL string. */
export function buildCommandsRegex(commands: readonly string[]): string {
  return commands.map((name) => name.replaceAll("|", String.raw`\\|`)).join("|");
}
