/**
 * A key census runs millions of commands, which Redis counts like a client's. Charts and alerts subtract them.
 *
 * No command reads a key's type or TTL without counting a keyspace hit. Applications use those commands too, but hardly
 * `MEMORY USAGE`, which counts no hit. The census therefore makes a fixed number of lookups for each `MEMORY USAGE`.
 */
export const CENSUS_MARKER = { command: "memory|usage", hitsPerCall: 2 } as const;

/** The commands that a census runs for each key or step, as `INFO commandstats` names them. */
export const CENSUS_COMMANDS: readonly string[] = [
  CENSUS_MARKER.command,
  "eval_ro",
  "role",
  "scan",
  "type",
  "pttl",
  "hrandfield",
  "hpttl",
];
