import type { FindingTopic } from "./finding-definition.ts";

export const RESOURCE_FINDINGS = {
  MEMORY_HIGH: {
    rank: 450,
    reportedBy: "status",
    group: "memory",
    severities: ["warning", "error", "info"],
    risk: "at maxmemory, writes are rejected or keys are evicted",
    meaning:
      "The master uses more than 90% of `maxmemory`. The message names the keys or the client that fill it. The finding is an error if the master rejects writes, and informational if a policy that `vedette.yaml` does not set evicts any key. It is omitted if the configuration chooses an `allkeys-*` policy, as `profile: cache` does.",
    action:
      "If writes fail, first raise `redis.config.maxmemory` and run `vedette up`. Run `vedette top` to see what uses the memory, and stop its growth. If the usage stays unexplained, clear the ACL log with `vedette connect NODE -- ACL LOG RESET`.",
  },
  MEMORY_GROWING: {
    rank: 455,
    reportedBy: "status",
    group: "memory",
    severities: ["warning", "info"],
    risk: "at maxmemory, writes are rejected or keys are evicted",
    meaning:
      "The master uses more than half of `maxmemory`, and its steady growth will fill the rest within four hours. The message names what grows. The finding is informational if a policy that `vedette.yaml` does not set evicts any key. It is omitted if the configuration chooses an `allkeys-*` policy, as `profile: cache` does.",
    action:
      "Run `vedette top` to see what grows, and stop its growth. To gain time, raise `redis.config.maxmemory` and run `vedette up`.",
  },
  TRACKING_TABLE_LARGE: {
    rank: 440,
    reportedBy: "status",
    group: "memory",
    severities: ["warning", "error"],
    risk: "keys are evicted and writes fail, even after the client disconnects",
    meaning:
      "A node uses more than 90% of `maxmemory`, and its `CLIENT TRACKING` table holds more key names than the node has keys. Redis cannot evict the table, which remains after the client disconnects. The finding is an error if the master rejects writes.",
    action:
      "Stop the client that uses tracking, then run `vedette restart NODE`. For the master, run `vedette switchover` first. If you need client-side caching, lower `tracking-table-max-keys` under `redis.config`.",
  },
  KEYS_EVICTED: {
    rank: 1090,
    reportedBy: "doctor",
    severities: ["warning", "info"],
    risk: "keys are deleted from all nodes, and clients get no error",
    meaning:
      "The master is evicting keys to stay below `maxmemory`. The message names the keys or buffers that fill it. The finding is informational with an `allkeys-*` policy that `vedette.yaml` does not set, and omitted if the configuration chooses an `allkeys-*` policy.",
    action:
      "Run `vedette top` to see what uses the memory. To make room, raise `redis.config.maxmemory` and run `vedette up`. If keys must never be evicted, set `profile: store`.",
  },
  JOBS_EVICTABLE: {
    rank: 1085,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "jobs or their locks are deleted without an error when memory is full",
    meaning:
      "The cluster has keys of BullMQ, Sidekiq, Celery or RQ, and its `maxmemory-policy` evicts keys. The search knows only the default key prefixes, and can miss a small BullMQ queue among more than 100,000 keys.",
    action:
      "Set `profile: store`, remove any other `maxmemory-policy`, and run `vedette up`. Keep cache entries in a separate cluster.",
  },
  EVICTION_ENABLED: {
    rank: 890,
    reportedBy: "status",
    group: "memory",
    severities: ["info"],
    risk: "keys are evicted without an error when memory is full",
    meaning:
      "`maxmemory-policy` is an `allkeys-*` policy, so Redis can evict any key without an error when memory is full.",
    action:
      "A cache needs no action. If the data must not be lost, set `profile: store` and run `vedette up`.",
  },
  MEMORY_OVERCOMMITTED: {
    rank: 1070,
    reportedBy: "doctor",
    severities: ["warning", "info"],
    risk: "the kernel kills a node when memory runs out, most likely during a save or a full resync",
    meaning:
      "A host has less memory than twice the `maxmemory` of each of its nodes, plus 1.1 times `maxmemory` to verify a backup. An informational finding reports a node without `maxmemory`.",
    action:
      "Add memory, or set `redis.config.maxmemory` to the value in the finding or less, and run `vedette up`.",
  },
  FRAGMENTED: {
    rank: 1080,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "the node uses more of the host's memory than maxmemory suggests",
    meaning: "A node's allocator has a fragmentation ratio of at least 1.4 and wastes at least 32 MiB.",
    action:
      "Run `vedette restart NODE`. For the master, run `vedette switchover` first. If fragmentation returns, set `activedefrag: yes` under `redis.config`, which requires a Redis build with the bundled jemalloc.",
  },
  SAVE_FAILING: {
    rank: 380,
    reportedBy: "status",
    group: "persistence",
    severities: ["error"],
    risk: "the data on disk becomes outdated, and Redis rejects writes (stop-writes-on-bgsave-error)",
    meaning:
      "The last RDB snapshot of a node failed. The node may reject writes until a snapshot succeeds (`stop-writes-on-bgsave-error`).",
    action: "Free up disk space or memory, then run `vedette connect NODE -- BGSAVE`.",
  },
  AOF_OFF: {
    rank: 420,
    reportedBy: "status",
    group: "persistence",
    severities: ["error"],
    risk: "after a crash, the node's AOF would lack all later writes",
    meaning:
      "The append-only file (AOF) is disabled on a node, although `vedette.yaml` enables it. After a crash, the node's AOF would lack all later writes.",
    action:
      "Run `vedette doctor --fix`. To disable the AOF permanently, set `appendonly: no` under `redis.config` and run `vedette up`.",
  },
  AOF_FAILING: {
    rank: 430,
    reportedBy: "status",
    group: "persistence",
    severities: ["error", "warning"],
    risk: "acknowledged writes are not reaching the AOF, so this node would lose them in a crash",
    meaning:
      "A node cannot write its append-only file and rejects writes. The finding is a warning if only the last rewrite failed, in which case the file keeps growing.",
    action: "Check the free disk space, and run `vedette logs NODE`.",
  },
  PERSISTENCE_OFF: {
    rank: 900,
    reportedBy: "status",
    group: "persistence",
    severities: ["info"],
    risk: "if all processes exit, the data is lost",
    meaning:
      "A node has neither an append-only file nor RDB snapshots. The data is lost if all processes exit.",
    action:
      "A cache needs no action. Otherwise, set `appendonly: yes` under `redis.config` and run `vedette up`.",
  },
  NODE_FILES_DELETED: {
    rank: 920,
    reportedBy: "doctor",
    severities: ["error"],
    risk: "the node will be empty after its next start; if all nodes are affected, all data will be lost",
    meaning:
      "The data files of a running node were deleted. Its data exists only in memory, and it will be empty after its next start.",
    action:
      "Run `vedette reinit NODE` for each affected replica. If the master is affected, then run `vedette switchover` and rebuild the old master in the same way.",
  },
  DISK_SPACE: {
    rank: 990,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "the AOF grows until the disk is full, and then the node does not accept writes",
    meaning:
      "A node's disk has less free space than a snapshot or an AOF rewrite may need: the node's memory usage plus 64 MiB.",
    action:
      "Free up space or enlarge the disk. `vedette backup prune` lists the backups that can be deleted.",
  },
  DISK_SLOW: {
    rank: 1150,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "the node blocks during a slow fsync, and up to 2 s of writes are lost if the host crashes",
    meaning:
      "An fsync on a node took more than 2 seconds in the last 10 minutes. The node blocks during a slow fsync.",
    action: "Check for other disk activity with `iostat -x 1`, or move the nodes to a dedicated disk.",
  },
  CLOCK_SKEW: {
    rank: 1160,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "keys expire too early or too late after a failover, and checks of certificate validity and backup age give wrong results",
    meaning:
      "The clock of a node differs from this host's clock by a second or more. Keys may expire too early or too late after a failover.",
    action: "Enable time synchronization, such as chrony or systemd-timesyncd, on both hosts.",
  },
  FILE_LIMIT: {
    rank: 1170,
    reportedBy: "doctor",
    severities: ["warning"],
    risk: "fewer clients can connect than maxclients allows",
    meaning:
      "A node's open file limit is too low for `maxclients`, so Redis accepts fewer clients than configured.",
    action:
      "Raise the limit with `ulimit -n`, or with `LimitNOFILE` in the systemd unit. Then run `vedette restart NODE`.",
  },
  OVERCOMMIT_OFF: {
    rank: 1310,
    reportedBy: "doctor",
    severities: ["info", "warning"],
    risk: "saves and full resyncs can fail even when there is enough memory to complete them",
    meaning:
      "`vm.overcommit_memory` is not 1, so the fork for a snapshot or a full resync can fail. The finding is a warning if a fork failed in the last 24 hours, or if the largest node uses more memory than is available.",
    action: "Run `sysctl vm.overcommit_memory=1` as root, and add the setting to `/etc/sysctl.d/`.",
  },
  HUGE_PAGES: {
    rank: 1320,
    reportedBy: "doctor",
    severities: ["info"],
    risk: "latency and memory usage increase during saves and full resyncs",
    meaning:
      "Transparent huge pages are set to `always`, which increases latency and memory usage during snapshots and full resyncs.",
    action:
      "Run `echo madvise > /sys/kernel/mm/transparent_hugepage/enabled` as root, and repeat it at every boot.",
  },
} satisfies FindingTopic;
