import type { FindingTopic } from "./finding-description.ts";

export const RESOURCE_FINDINGS = {
  MEMORY_HIGH: {
    severities: ["warning", "error", "info"],
    meaning:
      "The master uses more than 90% of `maxmemory`. The finding is an error if the master rejects writes, and informational if an `allkeys-*` policy evicts keys.",
    action:
      "Raise `redis.config.maxmemory` and run `vedette up`. If the data does not explain the usage, run `vedette doctor` to check the replication backlog, and clear the ACL log with `vedette connect NODE -- ACL LOG RESET`.",
  },
  TRACKING_TABLE_LARGE: {
    severities: ["warning", "error"],
    meaning:
      "A node uses more than 90% of `maxmemory`, and its `CLIENT TRACKING` table holds more key names than the node has keys. Redis cannot evict the table, which remains after the client disconnects. The finding is an error if the master rejects writes.",
    action:
      "Stop the client that uses tracking, then run `vedette restart NODE`. For the master, run `vedette switchover` first. If you need client-side caching, lower `tracking-table-max-keys` under `redis.config`.",
  },
  KEYS_EVICTED: {
    severities: ["warning", "info"],
    meaning:
      "The master is evicting keys to stay below `maxmemory`. The finding is informational with an `allkeys-*` policy.",
    action:
      "Raise `redis.config.maxmemory` and run `vedette up`. If keys must never be evicted, set `profile: store`.",
  },
  EVICTION_ENABLED: {
    severities: ["info"],
    meaning:
      "`maxmemory-policy` is an `allkeys-*` policy, so Redis can evict any key without an error when memory is full.",
    action:
      "A cache needs no action. If the data must not be lost, set `profile: store` and run `vedette up`.",
  },
  MEMORY_OVERCOMMITTED: {
    severities: ["warning", "info"],
    meaning:
      "Together, the nodes may use more than 80% of the host's memory, which leaves too little for forks and buffers. An informational finding reports a node without `maxmemory`.",
    action: "Set `redis.config.maxmemory` to the value in the finding or less, and run `vedette up`.",
  },
  FRAGMENTED: {
    severities: ["warning"],
    meaning: "A node's allocator has a fragmentation ratio of at least 1.4 and wastes at least 32 MiB.",
    action:
      "Run `vedette restart NODE`. For the master, run `vedette switchover` first. If fragmentation returns, set `activedefrag: yes` under `redis.config`, which requires a Redis build with the bundled jemalloc.",
  },
  SAVE_FAILING: {
    severities: ["error"],
    meaning:
      "The last RDB snapshot of a node failed. The node may reject writes until a snapshot succeeds (`stop-writes-on-bgsave-error`).",
    action: "Free up disk space or memory, then run `vedette connect NODE -- BGSAVE`.",
  },
  NEWER_DATA_KEPT: {
    severities: ["error"],
    meaning:
      "After an unclean stop, a node became master with older data than another node had on disk. The other node has resynchronized, but has kept its previous files.",
    action:
      "Restore the kept files or delete them; the finding prints both commands. A restore replaces all writes that the cluster has accepted since.",
  },
  AOF_OFF: {
    severities: ["error"],
    meaning:
      "The append-only file (AOF) is disabled on a node, although `vedette.yaml` enables it. After a crash, the node's AOF would lack all later writes.",
    action:
      "Run `vedette doctor --fix`. To disable the AOF permanently, set `appendonly: no` under `redis.config` and run `vedette up`.",
  },
  AOF_FAILING: {
    severities: ["error", "warning"],
    meaning:
      "A node cannot write its append-only file and rejects writes. The finding is a warning if only the last rewrite failed, in which case the file keeps growing.",
    action: "Check the free disk space, and run `vedette logs NODE`.",
  },
  PERSISTENCE_OFF: {
    severities: ["info"],
    meaning:
      "A node has neither an append-only file nor RDB snapshots. The data is lost if all processes exit.",
    action:
      "A cache needs no action. Otherwise, set `appendonly: yes` under `redis.config` and run `vedette up`.",
  },
  NODE_FILES_DELETED: {
    severities: ["error"],
    meaning:
      "The data files of a running node were deleted. Its data exists only in memory, and it will be empty after its next start.",
    action:
      "Run `vedette reinit NODE` for each affected replica. If the master is affected, then run `vedette switchover` and rebuild the old master in the same way.",
  },
  DISK_SPACE: {
    severities: ["warning"],
    meaning:
      "A node's disk has less free space than a snapshot or an AOF rewrite may need: the node's memory usage plus 64 MiB.",
    action:
      "Free up space or enlarge the disk. `vedette backup prune` lists the backups that can be deleted.",
  },
  DISK_SLOW: {
    severities: ["warning"],
    meaning:
      "An fsync on a node took more than 2 seconds in the last 10 minutes. The node blocks during a slow fsync.",
    action: "Check for other disk activity with `iostat -x 1`, or move the nodes to a dedicated disk.",
  },
  CLOCK_SKEW: {
    severities: ["warning"],
    meaning:
      "The clock of a node differs from this host's clock by a second or more. Keys may expire too early or too late after a failover.",
    action: "Enable time synchronization, such as chrony or systemd-timesyncd, on both hosts.",
  },
  FILE_LIMIT: {
    severities: ["warning"],
    meaning:
      "A node's open file limit is too low for `maxclients`, so Redis accepts fewer clients than configured.",
    action:
      "Raise the limit with `ulimit -n`, or with `LimitNOFILE` in the systemd unit. Then run `vedette restart NODE`.",
  },
  OVERCOMMIT_OFF: {
    severities: ["info", "warning"],
    meaning:
      "`vm.overcommit_memory` is not 1, so the fork for a snapshot or a full resync can fail. The finding is a warning if a fork failed in the last 24 hours, or if the largest node uses more memory than is available.",
    action: "Run `sysctl vm.overcommit_memory=1` as root, and add the setting to `/etc/sysctl.d/`.",
  },
  HUGE_PAGES: {
    severities: ["info"],
    meaning:
      "Transparent huge pages are set to `always`, which increases latency and memory usage during snapshots and full resyncs.",
    action:
      "Run `echo madvise > /sys/kernel/mm/transparent_hugepage/enabled` as root, and repeat it at every boot.",
  },
  SOMAXCONN_LOW: {
    severities: ["info"],
    meaning:
      "`net.core.somaxconn` is lower than `tcp-backlog`, so connections may be refused when all clients reconnect at once.",
    action:
      "Run the `sysctl` command in the finding as root, add the setting to `/etc/sysctl.d/`, and run `vedette restart`.",
  },
} satisfies FindingTopic;
