/**
 * The Redis commands that each Vedette feature sends, beyond those that every node must accept (see
 * `redisCommands`). Each has the fewest arguments that Redis allows. Without them the cluster runs, but the
 * feature does not work.
 */
export const REDIS_COMMANDS_BY_FEATURE: readonly { feature: string; commands: readonly string[] }[] = [
  { feature: "the write check of vedette status", commands: ["SETRANGE k 0 v"] },
  { feature: "vedette backup", commands: ["BGSAVE", "TIME", "SELECT 0"] },
  {
    feature: "value comparison in vedette backup",
    commands: ["EVAL x 0", "RANDOMKEY", "MEMORY USAGE k"],
  },
  { feature: "vedette backup archive", commands: ["BGREWRITEAOF"] },
  {
    feature: "vedette restore --keys",
    commands: ["EXISTS k", "MEMORY USAGE k", "PEXPIRETIME k", "DUMP k", "RESTORE k 0 v", "MULTI", "UNLINK k"],
  },
  { feature: "vedette restore --overwrite", commands: ["EVAL x 0"] },
  { feature: "the check for function libraries in vedette restore --keys", commands: ["FUNCTION LIST"] },
  {
    feature: "vedette restore --undo",
    commands: [
      "COMMAND",
      "EVAL x 0",
      "EXISTS k",
      "MEMORY USAGE k",
      "PEXPIRETIME k",
      "DUMP k",
      "RESTORE k 0 v",
      "UNLINK k",
    ],
  },
  { feature: "a standby", commands: ["COMMAND", "DBSIZE"] },
  { feature: "vedette flush-all", commands: ["FLUSHALL"] },
  {
    feature: "vedette lost-writes",
    commands: ["COMMAND", "WATCH k", "PTTL k", "MEMORY USAGE k", "EVAL x 0"],
  },
  { feature: "vedette slowlog", commands: ["SLOWLOG GET", "LATENCY LATEST"] },
  { feature: "vedette test-replication", commands: ["GET k", "EXISTS k", "UNLINK k"] },
  {
    feature: "vedette drill",
    commands: ["HINCRBY k f 1", "HMGET k f", "HEXISTS k f", "EXPIRE k 1", "UNLINK k"],
  },
  {
    feature: "vedette benchmark",
    commands: ["SCAN 0", "UNLINK k", "GET k", "INCR k", "LPUSH k v", "RPUSH k v", "HSET k f v", "SADD k v"],
  },
  {
    feature: "the key census of vedette top",
    commands: ["EVAL_RO x 0", "SELECT 0", "SCAN 0", "TYPE k", "PTTL k", "MEMORY USAGE k"],
  },
];

/** Returns each distinct command that a feature needs, as an argument array. */
export function listRedisCommandsUsedByFeatures(): string[][] {
  return [...new Set(REDIS_COMMANDS_BY_FEATURE.flatMap(({ commands }) => commands))].map((each) =>
    each.split(" "),
  );
}

/**
 * Lists the features that would not work, each with its missing commands, such as
 * `vedette flush-all (FLUSHALL)`.
 *
 * @param unavailable the names of commands that a node does not know or does not allow
 */
export function listImpairedFeatures(unavailable: readonly string[]): string[] {
  return REDIS_COMMANDS_BY_FEATURE.flatMap(({ feature, commands }) => {
    const missing = commands
      .map((each) => each.split(" ", 1)[0] ?? "")
      .filter((name) => unavailable.includes(name));
    return missing.length === 0 ? [] : [`${feature} (${missing.join(", ")})`];
  });
}
