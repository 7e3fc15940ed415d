/**
 * Defaults, sizes and profiles: named sets of directives, the latter for the seed's sizing and tuning sections.
 *
 * A later layer wins: default < size < profile < `redis.config` < `redis.nodes.NODE.config`.
 */

export const NODE_SIZES = ["dev", "small", "medium", "large"] as const;
export const WORKLOAD_PROFILES = ["cache", "store", "read-heavy", "write-heavy"] as const;
export type NodeSize = (typeof NODE_SIZES)[number];
export type WorkloadProfile = (typeof WORKLOAD_PROFILES)[number];

/** Directive name → the lines it stands on, each a list of arguments. */
export type DirectiveSet = Record<string, string[][]>;

function singleLine(...args: string[]): string[][] {
  return [args];
}

/**
 * `maxmemory` is the lower end of the seed's ranges: the fork of a full sync or an AOF rewrite may need as much
 * again for copied pages. The larger a data set, the longer a full sync, and the more the backlog and the
 * replicas' output buffers must hold so that it ends in success and not in the next one.
 */
export const SIZE_DIRECTIVES: Record<NodeSize, DirectiveSet> = {
  dev: { maxmemory: singleLine("256mb") },
  small: { maxmemory: singleLine("1gb") },
  medium: {
    maxmemory: singleLine("4gb"),
    "repl-backlog-size": singleLine("128mb"),
    "client-output-buffer-limit": singleLine("replica", "512mb", "256mb", "120"),
  },
  large: {
    maxmemory: singleLine("16gb"),
    "repl-backlog-size": singleLine("256mb"),
    "client-output-buffer-limit": singleLine("replica", "1gb", "512mb", "120"),
  },
};

export const PROFILE_DIRECTIVES: Record<WorkloadProfile, DirectiveSet> = {
  /** Losing a key costs a look-up elsewhere. */
  cache: {
    "maxmemory-policy": singleLine("allkeys-lru"),
    "lazyfree-lazy-eviction": singleLine("yes"),
    "lazyfree-lazy-expire": singleLine("yes"),
  },
  /** Losing a key is losing data: no eviction, and a master without replicas stops taking writes. */
  store: {
    "maxmemory-policy": singleLine("noeviction"),
    "min-replicas-to-write": singleLine("1"),
    "min-replicas-max-lag": singleLine("10"),
  },
  /** Freeing memory must not stall readers. Says nothing about eviction, so that it goes with `store`. */
  "read-heavy": {
    "lazyfree-lazy-eviction": singleLine("yes"),
    "lazyfree-lazy-server-del": singleLine("yes"),
  },
  /**
   * Keeps `appendfsync everysec`: `no` would lose what the kernel held, and a kill of the host is what the
   * append-only file is for. Instead it rewrites less often and lets replicas fall further behind.
   */
  "write-heavy": {
    appendfsync: singleLine("everysec"),
    "auto-aof-rewrite-min-size": singleLine("256mb"),
    "repl-backlog-size": singleLine("256mb"),
    "client-output-buffer-limit": singleLine("replica", "1gb", "512mb", "120"),
  },
};

/** Directives that two of the profiles set differently, in words; empty when they go together. */
export function findProfileConflicts(profiles: readonly WorkloadProfile[]): string[] {
  const conflicts: string[] = [];
  profiles.forEach((first, i) => {
    for (const second of profiles.slice(i + 1)) {
      for (const [name, lines] of Object.entries(PROFILE_DIRECTIVES[first])) {
        const other = PROFILE_DIRECTIVES[second][name];
        if (other === undefined || formatLines(other) === formatLines(lines)) continue;
        conflicts.push(
          `${first} sets ${name} ${formatLines(lines)} and ${second} sets ${name} ${formatLines(other)}`,
        );
      }
    }
  });
  return conflicts;
}

function formatLines(lines: string[][]): string {
  return lines.map((args) => args.join(" ")).join(", ");
}

/** Directives of every Redis node before sizes, profiles and the file. The order is that of the file. */
export function getRedisDefaults(replicas: number): DirectiveSet {
  return {
    "protected-mode": [["yes"]],
    loglevel: [["notice"]],
    appendonly: [["yes"]],
    appendfsync: [["everysec"]],
    "aof-use-rdb-preamble": [["yes"]],
    save: [
      ["3600", "1"],
      ["300", "100"],
      ["60", "10000"],
    ],
    maxmemory: [["256mb"]],
    "maxmemory-policy": [["allkeys-lru"]],
    // Of maxmemory, for all clients together: the first bytes of a SET are enough for Redis to make room for what it announces,
    // and it does so by dropping everybody's keys. The greediest client is ended instead.
    "maxmemory-clients": [["25%"]],
    "repl-backlog-size": [["64mb"]],
    "repl-diskless-sync": [["yes"]],
    "repl-diskless-sync-delay": [["1"]],
    "repl-diskless-sync-max-replicas": [[String(replicas)]],
    "replica-read-only": [["yes"]],
    "replica-serve-stale-data": [["yes"]],
    "replica-priority": [["100"]],
    "min-replicas-to-write": [["0"]],
    "min-replicas-max-lag": [["10"]],
    "slowlog-log-slower-than": [["10000"]],
    "slowlog-max-len": [["128"]],
    "latency-monitor-threshold": [["100"]],
  };
}

/** Keys of `sentinel.config` before the file. */
export const SENTINEL_DEFAULTS: DirectiveSet = {
  "protected-mode": [["yes"]],
  loglevel: [["notice"]],
  // An application may ask Sentinels. Without a limit some questions whose answers it does not read take all memory of the machine,
  // and hold the Sentinel for a minute. Thousands of clients that connect at once take some 40 kB each, and the list of them 4 MB.
  "maxmemory-clients": [["256mb"]],
  "client-output-buffer-limit": [["normal", "8mb", "0", "0"]],
  "deny-scripts-reconfig": [["yes"]],
};
