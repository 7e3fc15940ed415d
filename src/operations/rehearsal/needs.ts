/**
 * The Redis commands that Vedette's commands send to nodes beyond what every node must take (trial.ts), with as few arguments as Redis
 * allows. Without them a cluster runs, and Vedette's command does not work.
 */
export const NEEDS: readonly { work: string; sends: readonly string[] }[] = [
  { work: "the answer of vedette status whether clients can write", sends: ["SETRANGE k 0 v"] },
  { work: "vedette backup", sends: ["BGSAVE", "TIME", "SELECT 0"] },
  { work: "the comparison of values by vedette backup", sends: ["EVAL x 0", "RANDOMKEY", "MEMORY USAGE k"] },
  { work: "vedette backup archive", sends: ["BGREWRITEAOF"] },
  { work: "vedette flush-all", sends: ["FLUSHALL"] },
  { work: "vedette lost-writes", sends: ["COMMAND", "WATCH k", "MEMORY USAGE k", "EVAL x 0"] },
  { work: "vedette monitor", sends: ["MONITOR", "SLOWLOG GET", "LATENCY LATEST"] },
  { work: "vedette test-failover", sends: ["HINCRBY k f 1", "HMGET k f", "EXPIRE k 1", "UNLINK k"] },
  { work: "vedette test-replication", sends: ["GET k", "EXISTS k", "UNLINK k"] },
  {
    work: "vedette drill",
    sends: ["HINCRBY k f 1", "HMGET k f", "HEXISTS k f", "EXPIRE k 1", "UNLINK k"],
  },
  {
    work: "vedette benchmark",
    sends: ["SCAN 0", "UNLINK k", "GET k", "INCR k", "LPUSH k v", "RPUSH k v", "HSET k f v", "SADD k v"],
  },
  { work: "the search for large keys by vedette doctor", sends: ["SCAN 0", "DBSIZE", "MEMORY USAGE k"] },
];

/** Each question once, as words. */
export function questionsOfNeeds(): string[][] {
  return [...new Set(NEEDS.flatMap(({ sends }) => sends))].map((each) => each.split(" "));
}

/**
 * The features that would not work, and for want of which commands: `vedette flush-all (FLUSHALL)`.
 *
 * @param refused names of commands that a node does not know or does not allow
 */
export function impaired(refused: readonly string[]): string[] {
  return NEEDS.flatMap(({ work, sends }) => {
    const lacking = sends.map((each) => each.split(" ", 1)[0] ?? "").filter((name) => refused.includes(name));
    return lacking.length === 0 ? [] : [`${work} (${lacking.join(", ")})`];
  });
}
