# Rendered from the topology file: changes are made there. docs/monitoring.md tells what everything is.

groups:
  - name: redis-recording
    rules:
      - record: redis:is_master
        expr: |-
          max by (cluster, instance) (redis_instance_info{job="redis", role="master"})
          or max by (cluster, instance) (redis_instance_info{job="redis", role="slave"}) * 0
      - record: cluster:redis_masters:count
        expr: sum by (cluster) (redis:is_master)
      - record: cluster:redis_replicas:desired
        expr: |-
          (sum by (cluster) (vedette_node_desired_up{job="vedette", kind="redis"})
            or count by (cluster) (up{job="redis"})) - 1
      - record: cluster:redis_sentinels:desired
        expr: |-
          (sum by (cluster) (vedette_node_desired_up{job="vedette", kind="sentinel"})
            or count by (cluster) (up{job="redis-sentinel"}))
      - record: redis:replication_lag_bytes
        expr: |-
          clamp_min(redis_master_repl_offset{job="redis"} - on (cluster, instance) group_right ()
            redis_connected_slave_offset_bytes{job="redis"}, 0)
      - record: redis:replication_lag_seconds
        expr: redis_connected_slave_lag_seconds{job="redis"}
      - record: redis:memory_used:ratio
        expr: redis_memory_used_bytes{job="redis"} / (redis_memory_max_bytes{job="redis"} > 0)
      - record: redis:keyspace_lookups:rate5m
        expr: rate(redis_keyspace_hits_total{job="redis"}[5m]) + rate(redis_keyspace_misses_total{job="redis"}[5m])
      - record: redis:keyspace_hits:ratio_rate5m
        expr: rate(redis_keyspace_hits_total{job="redis"}[5m]) / (redis:keyspace_lookups:rate5m > 0)
      - record: cluster:redis_keyspace_hits:ratio_rate5m
        expr: sum by (cluster) (rate(redis_keyspace_hits_total{job="redis"}[5m])) / (sum by (cluster) (redis:keyspace_lookups:rate5m) > 0)
      - record: redis:client_commands:rate1m
        expr: |-
          (rate(redis_commands_processed_total{job="redis"}[1m]) and on (cluster, instance) redis:is_master == 1)
          or (sum by (cluster, instance, job) (rate(redis_commands_total{job="redis", cmd!~"append|bitfield|bitop|blmove|blmpop|blpop|brpop|brpoplpush|bzmpop|bzpopmax|bzpopmin|copy|decr|decrby|del|expire|expireat|flushall|flushdb|function\\|delete|function\\|flush|function\\|load|function\\|restore|geoadd|georadius|georadiusbymember|geosearchstore|getdel|getex|getset|hdel|hincrby|hincrbyfloat|hmset|hset|hsetnx|incr|incrby|incrbyfloat|linsert|lmove|lmpop|lpop|lpush|lpushx|lrem|lset|ltrim|migrate|move|mset|msetnx|persist|pexpire|pexpireat|pfadd|pfdebug|pfmerge|psetex|rename|renamenx|restore|restore-asking|rpop|rpoplpush|rpush|rpushx|sadd|sdiffstore|set|setbit|setex|setnx|setrange|sinterstore|smove|sort|spop|srem|sunionstore|swapdb|unlink|xack|xadd|xautoclaim|xclaim|xdel|xgroup\\|create|xgroup\\|createconsumer|xgroup\\|delconsumer|xgroup\\|destroy|xgroup\\|setid|xreadgroup|xsetid|xtrim|zadd|zdiffstore|zincrby|zinterstore|zmpop|zpopmax|zpopmin|zrangestore|zrem|zremrangebylex|zremrangebyrank|zremrangebyscore|zunionstore|multi|exec|select|ping|replconf|replconf\\|getack|publish|spublish|script\\|flush"}[1m]))
            and on (cluster, instance) redis:is_master == 0)
      - record: cluster:redis_client_commands:rate1m
        expr: sum by (cluster) (redis:client_commands:rate1m)
  - name: redis-alerts
    rules:
      - alert: RedisNoMaster
        expr: (max by (cluster) (up{job="redis"}) * 0) unless on (cluster) (redis:is_master == 1)
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }} has no master: nothing can be written"
          description: "No node that answers says it is master. The Sentinels should have promoted one: look at `vedette status`, which tells what keeps them from it."
          runbook_url: docs/runbooks/RedisNoMaster.md
      - alert: RedisMultipleMasters
        expr: cluster:redis_masters:count > 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }} has {{ $value }} masters: writes to all but one of them will be lost"
          description: "More than one node says it is master, for longer than a failover takes. The Sentinels demote the old one as soon as they reach it: look at `vedette sentinel-status`."
          runbook_url: docs/runbooks/RedisMultipleMasters.md
      - alert: RedisSentinelQuorumLost
        expr: |-
          max by (cluster) (redis_sentinel_master_ckquorum_status{job="redis-sentinel"}) == 0
          or sum by (cluster) (redis_up{job="redis-sentinel"}) < 2
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }}: the Sentinels cannot agree on a failover"
          description: "Too few Sentinels reach each other. The master goes on, but should it die nobody may promote a replica. Bring the Sentinels back: `vedette up`."
          runbook_url: docs/runbooks/RedisSentinelQuorumLost.md
      - alert: RedisSentinelsDisagree
        expr: count by (cluster) (count by (cluster, master_address) (redis_sentinel_master_status{job="redis-sentinel"})) > 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }}: the Sentinels name {{ $value }} different masters"
          description: Clients that ask different Sentinels write to different nodes. It is normal for a moment while the master moves; afterwards look at `vedette sentinel-status`.
          runbook_url: docs/runbooks/RedisSentinelsDisagree.md
      - alert: RedisPersistenceFailing
        expr: |-
          redis_rdb_last_bgsave_status{job="redis"} == 0
          or redis_aof_last_write_status{job="redis"} == 0
          or redis_aof_last_bgrewrite_status{job="redis"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} cannot write to its disk"
          description: "The last save, rewrite or append failed: a restart would lose what came after. A master in this state refuses writes. Look for a full disk, then at the node's log: `vedette logs NODE`."
          runbook_url: docs/runbooks/RedisPersistenceFailing.md
      - alert: RedisNodeDown
        expr: |-
          redis_up{job="redis"} == 0
          unless on (cluster, instance) label_replace(vedette_node_desired_up{job="vedette"} == 0, "instance", "$1", "node", "(.+)")
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} does not answer"
          description: Its exporter runs and cannot ask it. If it was master, a replica took over. Look at `vedette status`; the supervisor tries one that keeps ending again and again, `vedette start NODE` at once.
          runbook_url: docs/runbooks/RedisNodeDown.md
      - alert: RedisSentinelDown
        expr: |-
          redis_up{job="redis-sentinel"} == 0
          unless on (cluster, instance) label_replace(vedette_node_desired_up{job="vedette"} == 0, "instance", "$1", "node", "(.+)")
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} does not answer"
          description: "One Sentinel less to agree on a failover. Start it before a second one is lost: `vedette start NODE`."
          runbook_url: docs/runbooks/RedisSentinelDown.md
      - alert: RedisExporterDown
        expr: up{job=~"redis|redis-sentinel"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: the exporter of {{ $labels.instance }} ({{ $labels.cluster }}) does not answer
          description: Of that node nothing is known until its exporter is back, neither good nor bad. Look at `vedette ps`; `vedette up` starts what is missing.
          runbook_url: docs/runbooks/RedisExporterDown.md
      - alert: RedisReplicaLinkDown
        expr: redis_master_link_up{job="redis"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} is a replica without its master"
          description: "It serves old data and cannot be promoted. Its log tells why it does not sync (`vedette logs NODE`): a password, the network, a full disk, a master whose backlog is too small."
          runbook_url: docs/runbooks/RedisReplicaLinkDown.md
      - alert: RedisReplicasMissing
        expr: |-
          (redis_connected_slaves{job="redis"} < on (cluster) group_left () cluster:redis_replicas:desired)
          and on (cluster, instance) redis:is_master == 1
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: the master of {{ $labels.cluster }} has {{ $value }} replicas
          description: "Fewer replicas follow the master than are meant to be up. A replica that is gone has no lag that could be measured: this alert stands in for it."
          runbook_url: docs/runbooks/RedisReplicasMissing.md
      - alert: RedisReplicationLag
        expr: redis:replication_lag_bytes > 10000000
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.replica }} of {{ $labels.cluster }} is {{ $value | humanize1024 }}B behind its master"
          description: Should the master die now, this much could be lost with it. Writes come faster than the network or the replica's disk takes them.
          runbook_url: docs/runbooks/RedisReplicationLag.md
      - alert: RedisReplicaUnresponsive
        expr: redis:replication_lag_seconds > 10
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.replica }} of {{ $labels.cluster }} has not acknowledged for {{ $value | humanizeDuration }}"
          description: "It is connected and says nothing: it hangs (swap, disk, a long script), or its network drops packets."
          runbook_url: docs/runbooks/RedisReplicaUnresponsive.md
      - alert: RedisFullResyncs
        expr: increase(redis_replica_resyncs_full{job="redis"}[15m]) > 2 * 3
        labels:
          severity: warning
        annotations:
          summary: replicas of {{ $labels.instance }} ({{ $labels.cluster }}) copy everything again and again
          description: Replicas lose their link and find what they missed no longer in the backlog. Raise `repl-backlog-size`, and `client-output-buffer-limit replica` if the log speaks of it.
          runbook_url: docs/runbooks/RedisFullResyncs.md
      - alert: RedisReplicaLinkFlapping
        expr: increase(redis_replica_partial_resync_accepted{job="redis"}[15m]) > 2 * 3
        labels:
          severity: warning
        annotations:
          summary: replicas of {{ $labels.instance }} ({{ $labels.cluster }}) lose their link again and again
          description: "They catch up each time, so that no look finds anything amiss; a failover in such a moment loses writes. The network or a machine fails in between: the replicas' logs have the times."
          runbook_url: docs/runbooks/RedisReplicaLinkFlapping.md
      - alert: RedisSentinelPeersLost
        expr: |-
          redis_sentinel_master_ok_sentinels{job="redis-sentinel"}
          < on (cluster) group_left () cluster:redis_sentinels:desired
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} sees {{ $value }} Sentinels"
          description: "It counts itself. Others are down, or it is cut off from them: look at `vedette sentinel-status`."
          runbook_url: docs/runbooks/RedisSentinelPeersLost.md
      - alert: RedisMemoryHigh
        expr: redis:memory_used:ratio > 0.9
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} uses {{ $value | humanizePercentage }} of its memory"
          description: "At maxmemory it evicts keys or refuses writes, as `maxmemory-policy` says. Raise `maxmemory`, shorten lifetimes, or find what grows: `vedette info NODE`."
          runbook_url: docs/runbooks/RedisMemoryHigh.md
      - alert: RedisEvicting
        expr: rate(redis_evicted_keys_total{job="redis"}[5m]) > 0
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} evicts {{ $value | humanize }} keys a second"
          description: "Memory is full and keys go before their time. That is what a cache is for: switch this alert off for one (`monitoring.alerts.RedisEvicting: off`). In a store it is loss of data."
          runbook_url: docs/runbooks/RedisEvicting.md
      - alert: RedisLowHitRate
        expr: redis:keyspace_hits:ratio_rate5m < 0.8 and redis:keyspace_lookups:rate5m > 10
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} finds {{ $value | humanizePercentage }} of the keys"
          description: "Of a cache: it is too small, or what is looked up expires too early or was never put in. Rates below 10 lookups a second say nothing and do not count."
          runbook_url: docs/runbooks/RedisLowHitRate.md
      - alert: RedisClientsHigh
        expr: |-
          max by (cluster, instance) (redis_connected_clients{job="redis"})
          / max by (cluster, instance) (redis_config_maxclients{job="redis"} or label_replace(vedette_max_clients{job="vedette"}, "instance", "$1", "node", "(.+)")) > 0.8
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} has {{ $value | humanizePercentage }} of its clients"
          description: Near maxclients new connections are refused, the Sentinels' included. Somebody leaks connections, or pools are too large.
          runbook_url: docs/runbooks/RedisClientsHigh.md
      - alert: RedisClientsRejected
        expr: increase(redis_rejected_connections_total{job="redis"}[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} refuses connections"
          description: "maxclients is reached. Find who holds the connections: `CLIENT LIST`. While not one is free the exporter is refused as well, and RedisNodeDown fires instead."
          runbook_url: docs/runbooks/RedisClientsRejected.md
      - alert: RedisFailoverHappened
        expr: |-
          sum by (cluster) (increase(vedette_failovers_total{job="vedette"}[10m])) > 0
          or max by (cluster) (time() - vedette_last_master_change_timestamp_seconds{job="vedette", kind="failover"}) < 600
          or (max by (cluster) (changes(redis_sentinel_master_config_epoch{job="redis-sentinel"}[10m])) > 0
            or count by (cluster) (count by (cluster, master_address) (count_over_time(redis_sentinel_master_status{job="redis-sentinel"}[10m]))) > 1)
            unless on (cluster) up{job="vedette"} == 1
        for: 30s
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }} has a new master that nobody asked for"
          description: "The old master failed and the Sentinels moved on. Nothing is to be done for the service; find out what happened: `vedette history`."
          runbook_url: docs/runbooks/RedisFailoverHappened.md
      - alert: RedisFailoverStorm
        expr: round(sum by (cluster) (increase(vedette_failovers_total{job="vedette"}[1h]))) >= 3
        labels:
          severity: critical
        annotations:
          summary: the master of {{ $labels.cluster }} failed {{ $value }} times
          description: Each move costs clients a moment and may cost writes. Machines are overloaded, the network flaps, or down-after is too short for what happens here.
          runbook_url: docs/runbooks/RedisFailoverStorm.md
      - alert: RedisNodeRestarted
        expr: |-
          redis_uptime_in_seconds < 300
          and redis_uptime_in_seconds < max_over_time(redis_uptime_in_seconds[1h])
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} was restarted"
          description: Its process ended and another one runs. `vedette history` tells how it ended and who started it.
          runbook_url: docs/runbooks/RedisNodeRestarted.md
      - alert: VedetteWritesDropped
        expr: max by (cluster, node) (vedette_findings{job="vedette", code="WRITES_DROPPED"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: a failover has dropped acknowledged writes of {{ $labels.node }}"
          description: "The master was replaced and had taken writes that its successor never got. They are kept: `vedette lost-writes` shows them and puts them back."
          runbook_url: docs/runbooks/VedetteWritesDropped.md
      - alert: VedetteKeyCountDrop
        expr: max by (cluster) (vedette_findings{job="vedette", severity="warning", code="KEY_COUNT_DROP"}) > 0
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: most keys of the last backup are gone"
          description: "Nothing but a command deletes so many before their time: a `FLUSHALL`, a script, an application that was pointed at the wrong server. The backup that has them is kept until somebody lets it go; `vedette status` names it."
          runbook_url: docs/runbooks/VedetteKeyCountDrop.md
      - alert: VedetteBackupFailed
        expr: max by (cluster) (vedette_findings{job="vedette", code=~"BACKUP_FAILED|PRUNE_FAILED|ARCHIVE_BEHIND|DRILL_FAILED"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: backups, their archive or the drill of a restore fail"
          description: More than was meant to be would be lost, should the data have to come back now. `vedette status` says why; `vedette backup` makes one at once, `vedette backup archive` adds to the archive.
          runbook_url: docs/runbooks/VedetteBackupFailed.md
      - alert: VedetteBackupOld
        expr: time() - max by (cluster) (vedette_backup_last_success_timestamp_seconds{job="vedette"}) > 2 * max by (cluster) (vedette_backup_period_seconds{job="vedette"})
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }} has no good backup of late"
          description: "The last one is older than two periods of the schedule, or there is no schedule and nobody makes any. What is deleted by mistake is gone: replicas delete it, too. `vedette backup` makes one at once, `backup.schedule` in `vedette.yaml` all others."
          runbook_url: docs/runbooks/VedetteBackupOld.md
      - alert: VedetteMemoryLow
        expr: |-
          max by (cluster) (vedette_host_memory_available_bytes{job="vedette"}
            / vedette_host_memory_total_bytes{job="vedette"}) < 0.1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: the machine of {{ $labels.cluster }} has {{ $value | humanizePercentage }} of its memory left
          description: Once nothing is left the kernel ends the largest process, which is often the master, and before that saves fail. `vedette ps` has what each process takes; another program may be the cause.
          runbook_url: docs/runbooks/VedetteMemoryLow.md
      - alert: VedetteCertificateExpires
        expr: max by (cluster, node) (vedette_findings{job="vedette", code="CERTIFICATE_EXPIRES"}) > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: the certificate of {{ $labels.node }} of {{ $labels.cluster }} runs out soon
          description: "Once it has, nobody connects any more: clients, replicas, Sentinels. `vedette certs renew` makes new ones while everything runs."
          runbook_url: docs/runbooks/VedetteCertificateExpires.md
      - alert: VedetteAlertsUndelivered
        expr: max by (cluster) (vedette_findings{job="vedette", code="ALERTS_UNDELIVERED"}) > 0
        labels:
          severity: warning
        annotations:
          summary: alerts of {{ $labels.cluster }} do not reach all who are to get them
          description: Alertmanager could not hand over a message. `vedette status` says to whom and why; `vedette alerts --test` tries all ways.
          runbook_url: docs/runbooks/VedetteAlertsUndelivered.md
      - alert: VedetteSupervisorDown
        expr: up{job="vedette"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: the supervisor of {{ $labels.cluster }} does not answer
          description: "The cluster goes on by itself: Sentinel fails over at its own pace, but nobody restarts what ends. `vedette up` starts it."
          runbook_url: docs/runbooks/VedetteSupervisorDown.md
      - alert: VedetteFindingError
        expr: max by (cluster, code, node) (vedette_findings{job="vedette", severity="error"}) > 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.code }} {{ $labels.node }}"
          description: The supervisor judges the cluster unwell. `vedette status` has the finding in words and what to do.
          runbook_url: docs/runbooks/VedetteFindingError.md
      - alert: VedetteNodeStopped
        expr: max by (cluster, node) (vedette_node_desired_up{job="vedette"}) == 0
        for: 1m
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.node }} of {{ $labels.cluster }} was stopped on request"
          description: Nobody is paged for it, and nothing starts it again but `vedette start NODE`, or `vedette up`. Until then the cluster survives less.
          runbook_url: docs/runbooks/VedetteNodeStopped.md
      - alert: VedetteMasterMoved
        expr: max by (cluster, from, to) (time() - vedette_last_master_change_timestamp_seconds{job="vedette", kind="switchover"}) < 600
        labels:
          severity: info
        annotations:
          summary: the master of {{ $labels.cluster }} was moved on request, from {{ $labels.from }} to {{ $labels.to }}
          description: A switchover, or somebody stopped the master by name. `vedette history` tells who asked, and of all moves.
          runbook_url: docs/runbooks/VedetteMasterMoved.md
  - name: vedette-test
    rules:
      - alert: VedetteTest
        expr: vedette_test_alert{job="vedette"} == 1
        labels:
          severity: info
        annotations:
          summary: "a test: alerts of {{ $labels.cluster }} reach you"
          description: Somebody has typed `vedette alerts --test`. Nothing is wrong.
