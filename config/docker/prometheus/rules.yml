# Generated from vedette.yaml. Edit that file instead of this one. See docs/guides/monitoring.md for details.

groups:
  - name: redis-alerts
    interval: 5s
    rules:
      - record: redis:is_master
        expr: |-
          max by (cluster, namespace, instance) (redis_instance_info{job="redis", role="master", cluster="mymaster"})
          or max by (cluster, namespace, instance) (redis_instance_info{job="redis", role="slave", cluster="mymaster"}) * 0
      - record: redis:node_up
        expr: |-
          (redis_up{job=~"redis|redis-sentinel", cluster="mymaster"} == 0) + on (cluster, namespace, instance) group_left ()
            max by (cluster, namespace, instance) (label_replace(vedette_node_full{job="vedette", cluster="mymaster"}, "instance", "$1", "node", "(.+)"))
          or redis_up{job=~"redis|redis-sentinel", cluster="mymaster"}
          or (up{job=~"redis|redis-sentinel", cluster="mymaster"} == 0) + on (cluster, namespace, instance) group_left ()
            max by (cluster, namespace, instance) (label_replace(vedette_node_up{job="vedette", cluster="mymaster"}, "instance", "$1", "node", "(.+)"))
          or (up{job=~"redis|redis-sentinel", cluster="mymaster"} == 0 and scrape_duration_seconds{job=~"redis|redis-sentinel", cluster="mymaster"} > 4.5)
      - record: cluster:redis_standby:bool
        expr: |-
          min by (cluster, namespace) (vedette_standby{job="vedette", cluster="mymaster"})
          or 0 * max by (cluster, namespace) (redis:is_master{cluster="mymaster"} == 1)
          or (max by (cluster, namespace) (last_over_time(cluster:redis_standby:bool{cluster="mymaster"}[1d])) and on (cluster, namespace) up{job="redis", cluster="mymaster"})
      - record: cluster:redis_standby:max15m
        expr: max_over_time(cluster:redis_standby:bool{cluster="mymaster"}[15m])
      - record: cluster:redis_write_failure:info
        expr: |-
          group by (cluster, namespace, node, cause) (vedette_write_failure{job="vedette", cluster="mymaster"}
          or label_replace((label_replace(irate(redis_errors_total{job="redis", err="OOM", cluster="mymaster"}[1m]) > 0, "cause", "maxmemory", "", ""))
          and on (cluster, namespace, instance) redis:is_master{cluster="mymaster"} == 1, "node", "$1", "instance", "(.+)")
          or ((label_replace((label_replace(redis_memory_used_bytes{job="redis", cluster="mymaster"} - redis_mem_not_counted_for_eviction_bytes{cluster="mymaster"} > (redis_memory_max_bytes{cluster="mymaster"} > 0) and on (cluster, namespace, instance) redis_instance_info{maxmemory_policy="noeviction", cluster="mymaster"}, "cause", "maxmemory", "", "")
          or label_replace(irate(redis_errors_total{job="redis", err="NOREPLICAS", cluster="mymaster"}[1m]) > 0, "cause", "min-replicas", "", "")
          or label_replace(irate(redis_errors_total{job="redis", err="MISCONF", cluster="mymaster"}[1m]) > 0 or redis_aof_last_write_status{job="redis", cluster="mymaster"} == 0, "cause", "persistence", "", ""))
          and on (cluster, namespace, instance) redis:is_master{cluster="mymaster"} == 1, "node", "$1", "instance", "(.+)")
          or label_replace(group by (cluster, namespace) (up{job="redis", cluster="mymaster"})
          unless on (cluster, namespace) redis:is_master{cluster="mymaster"} == 1
          unless on (cluster, namespace) (up{job="redis", cluster="mymaster"} == 0 and on (cluster, namespace) redis_sentinel_master_status{job="redis-sentinel", cluster="mymaster"} == 1)
          unless on (cluster, namespace) vedette_available{job="vedette", check="writes", cluster="mymaster"} == 1, "cause", "no-master", "", ""))
          unless on (cluster, namespace) vedette_available{job="vedette", check="writes", cluster="mymaster"}))
      - record: cluster:redis_masters:count
        expr: sum by (cluster, namespace) (redis:is_master{cluster="mymaster"})
      - record: cluster:redis_replicas:desired
        expr: |-
          (sum by (cluster, namespace) (max by (cluster, namespace, node) (vedette_node_desired_up{job="vedette", kind="redis", cluster="mymaster"}))
            or count by (cluster, namespace) (up{job="redis", cluster="mymaster"})) - 1
      - record: cluster:redis_sentinels:desired
        expr: |-
          (sum by (cluster, namespace) (max by (cluster, namespace, node) (vedette_node_desired_up{job="vedette", kind="sentinel", cluster="mymaster"}))
            or count by (cluster, namespace) (up{job="redis-sentinel", cluster="mymaster"}))
      - record: redis:replication_lag_bytes
        expr: |-
          clamp_min(redis_master_repl_offset{job="redis", cluster="mymaster"} - on (cluster, namespace, instance) group_right ()
            redis_connected_slave_offset_bytes{job="redis", cluster="mymaster"}, 0)
      - record: redis:replication_lag_seconds
        expr: redis_connected_slave_lag_seconds{job="redis", cluster="mymaster"}
      - record: redis:memory_used:ratio
        expr: redis_memory_used_bytes{job="redis", cluster="mymaster"} / (redis_memory_max_bytes{job="redis", cluster="mymaster"} > 0)
      - record: redis:client_keyspace_hits:total
        expr: |-
          redis_keyspace_hits_total{job="redis", cluster="mymaster"} - ignoring (cmd) 2 * redis_commands_total{job="redis", cmd="memory|usage", cluster="mymaster"}
          or redis_keyspace_hits_total{job="redis", cluster="mymaster"}
      - record: redis:keyspace_lookups:rate5m
        expr: (rate(redis:client_keyspace_hits:total{job="redis", cluster="mymaster"}[5m]) unless resets(redis:client_keyspace_hits:total{job="redis", cluster="mymaster"}[5m]) > resets(redis_keyspace_hits_total{job="redis", cluster="mymaster"}[5m])) + rate(redis_keyspace_misses_total{job="redis", cluster="mymaster"}[5m])
      - record: redis:keyspace_hits:ratio_rate5m
        expr: (rate(redis:client_keyspace_hits:total{job="redis", cluster="mymaster"}[5m]) unless resets(redis:client_keyspace_hits:total{job="redis", cluster="mymaster"}[5m]) > resets(redis_keyspace_hits_total{job="redis", cluster="mymaster"}[5m])) / (redis:keyspace_lookups:rate5m{cluster="mymaster"} > 0)
      - record: cluster:redis_keyspace_hits:ratio_rate5m
        expr: sum by (cluster, namespace) ((rate(redis:client_keyspace_hits:total{job="redis", cluster="mymaster"}[5m]) unless resets(redis:client_keyspace_hits:total{job="redis", cluster="mymaster"}[5m]) > resets(redis_keyspace_hits_total{job="redis", cluster="mymaster"}[5m]))) / (sum by (cluster, namespace) (redis:keyspace_lookups:rate5m{cluster="mymaster"}) > 0)
      - record: redis:client_commands:rate1m
        expr: |-
          (rate(redis_commands_processed_total{job="redis", cluster="mymaster"}[1m]) and on (cluster, namespace, instance) redis:is_master{cluster="mymaster"} == 1)
          or (sum by (cluster, namespace, instance, job) (rate(redis_commands_total{job="redis", cmd!~"append|bitfield|bitop|blmove|blmpop|blpop|brpop|brpoplpush|bzmpop|bzpopmax|bzpopmin|copy|decr|decrby|del|expire|expireat|flushall|flushdb|function\\|delete|function\\|flush|function\\|load|function\\|restore|geoadd|georadius|georadiusbymember|geosearchstore|getdel|getex|getset|hdel|hincrby|hincrbyfloat|hmset|hset|hsetnx|incr|incrby|incrbyfloat|linsert|lmove|lmpop|lpop|lpush|lpushx|lrem|lset|ltrim|migrate|move|mset|msetnx|persist|pexpire|pexpireat|pfadd|pfdebug|pfmerge|psetex|rename|renamenx|restore|restore-asking|rpop|rpoplpush|rpush|rpushx|sadd|sdiffstore|set|setbit|setex|setnx|setrange|sinterstore|smove|sort|spop|srem|sunionstore|swapdb|unlink|xack|xadd|xautoclaim|xclaim|xdel|xgroup\\|create|xgroup\\|createconsumer|xgroup\\|delconsumer|xgroup\\|destroy|xgroup\\|setid|xreadgroup|xsetid|xtrim|zadd|zdiffstore|zincrby|zinterstore|zmpop|zpopmax|zpopmin|zrangestore|zrem|zremrangebylex|zremrangebyrank|zremrangebyscore|zunionstore|ardel|ardelrange|arinsert|armset|arring|arseek|arset|cluster\\|flushslot|delex|delifeq|hexpire|hexpireat|hgetdel|hgetex|hpersist|hpexpire|hpexpireat|hsetex|increx|msetex|trimslots|vadd|vrem|vsetattr|xackdel|xcfgset|xdelex|xidmprecord|xnack|bless\\|clear|bless\\|set|blmovem|bzmove|himport\\|set|lmovem|phdel|phmset|phpathdel|phset|saddex|sexpire|sexpireat|spersist|spexpire|spexpireat|zmove|zmovemember|multi|exec|select|ping|replconf|replconf\\|getack|publish|spublish|script\\|flush|memory\\|usage|eval_ro|role|scan|type|pttl|hrandfield|hpttl", cluster="mymaster"}[1m]))
            and on (cluster, namespace, instance) redis:is_master{cluster="mymaster"} == 0)
      - record: cluster:redis_client_commands:rate1m
        expr: sum by (cluster, namespace) (redis:client_commands:rate1m{cluster="mymaster"})
      - alert: RedisWritesFailing
        expr: |-
          (group by (cluster, namespace) (cluster:redis_write_failure:info{cluster="mymaster"})
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisWritesFailing", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_available{job="vedette", check="writes", cluster="mymaster"} or redis:is_master{cluster="mymaster"} == 1)))
          unless on (cluster, namespace) cluster:redis_standby:bool{cluster="mymaster"} == 1
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: 'Writes to {{ $labels.cluster }} are failing{{ with printf "cluster:redis_write_failure:info{cluster=%q, namespace=%q}" $labels.cluster $labels.namespace | query }}{{ $node := . | first | label "node" }}{{ $cause := . | first | label "cause" }}: {{ if eq $cause "no-master" }}no node is master{{ end }}{{ if eq $cause "down" }}the master {{ $node }} is down{{ end }}{{ if eq $cause "unresponsive" }}the master {{ $node }} is not responding{{ with printf "vedette_master_condition{cluster=%q, namespace=%q, node=%q, condition=%q}" $labels.cluster $labels.namespace $node "busy" | query }}{{ with . | first | label "command" }}; the top command is {{ . }}{{ end }}{{ with . | first | label "cause" }}; the top cause is {{ . }}{{ end }}{{ with . | first | label "client" }}; the likely client is {{ . }}{{ end }}{{ end }}{{ end }}{{ if eq $cause "maxmemory" }}{{ $node }} has reached maxmemory{{ range printf "redis_memory_max_bytes{cluster=%q, namespace=%q, instance=%q} > 0" $labels.cluster $labels.namespace $node | query }} ({{ .Value | humanize1024 }}B){{ end }}{{ range $index, $each := printf "vedette_memory_culprit_bytes{cluster=%q, namespace=%q}" $labels.cluster $labels.namespace | query | sortByLabel "rank" }}{{ if $index }}, and {{ else }}; {{ end }}{{ with label "grew_in" $each }}{{ label "culprit" $each }} grew by {{ humanize1024 $each.Value }}B in {{ . }}{{ else }}{{ humanize1024 $each.Value }}B in {{ label "culprit" $each }}{{ end }}{{ end }}{{ end }}{{ if eq $cause "min-replicas" }}{{ $node }} has fewer replicas in sync than min-replicas-to-write requires{{ end }}{{ if eq $cause "persistence" }}{{ $node }} cannot write to disk{{ end }}{{ if eq $cause "read-only" }}{{ $node }} has become a replica{{ end }}{{ if eq $cause "loading" }}{{ $node }} is still loading its data set{{ end }}{{ if eq $cause "busy" }}{{ $node }} is busy running a script{{ end }}{{ if eq $cause "replaced" }}another cluster has replaced this one, so its clients must move there{{ end }}{{ end }}'
          description: The master rejects writes or does not respond, and no failover has restored them. Run `vedette status` to see the cause and how to fix it.
          runbook_url: http://127.0.0.1:9092/user/runbooks/master-down.md
      - alert: RedisEndpointFailing
        expr: |-
          (group by (cluster, namespace, node) (vedette_endpoint_failure{job="vedette", cluster="mymaster"})
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisEndpointFailing", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_available{job="vedette", check="endpoints", cluster="mymaster"})))
          unless on (cluster, namespace) cluster:redis_standby:bool{cluster="mymaster"} == 1
        for: 10s
        labels:
          severity: critical
        annotations:
          summary: 'Some clients of {{ $labels.cluster }} cannot write{{ with printf "vedette_endpoint_failure{cluster=%q, namespace=%q}" $labels.cluster $labels.namespace | query }}: {{ . | first | label "kind" }} {{ . | first | label "address" }} {{ if eq (. | first | label "cause") "maxclients" }}has reached maxclients{{ if not $labels.node }}{{ with printf "vedette_node_full{cluster=%q, namespace=%q}" $labels.cluster $labels.namespace | query }}{{ with . | first | label "client" }}; the largest client is {{ . }}{{ end }}{{ end }}{{ end }}{{ else }}does not serve them{{ end }}{{ end }}{{ with printf "vedette_master_condition{cluster=%q, namespace=%q, node=%q, condition=%q}" $labels.cluster $labels.namespace $labels.node "clients" | query }}{{ with . | first | label "command" }}; the top command is {{ . }}{{ end }}{{ with . | first | label "cause" }}; the top cause is {{ . }}{{ end }}{{ with . | first | label "client" }}; the largest client is {{ . }}{{ end }}{{ end }}'
          description: The master is running, but clients cannot reach it at one of their addresses. Run `vedette status` to see which addresses fail, and why.
          runbook_url: http://127.0.0.1:9092/user/runbooks/master-down.md#one-address-fails
      - alert: RedisNoMaster
        expr: |-
          (group by (cluster, namespace) (up{job="redis", cluster="mymaster"})
          unless on (cluster, namespace) redis:is_master{cluster="mymaster"} == 1
          unless on (cluster, namespace) (up{job="redis", cluster="mymaster"} == 0 and on (cluster, namespace) redis_sentinel_master_status{job="redis-sentinel", cluster="mymaster"} == 1)
          unless on (cluster, namespace) vedette_available{job="vedette", check="writes", cluster="mymaster"} == 1)
          unless on (cluster, namespace) cluster:redis_standby:bool{cluster="mymaster"} == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }} has no master and does not accept writes"
          description: No reachable node reports the master role, and the Sentinels have not promoted a replica. Run `vedette status` to see what prevents the failover.
          runbook_url: http://127.0.0.1:9092/user/runbooks/master-down.md
      - alert: RedisMultipleMasters
        expr: |-
          count by (cluster, namespace) (redis_instance_info{job="redis", role="master", cluster="mymaster"}) > 1
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisMultipleMasters", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (redis:is_master{cluster="mymaster"}))
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }} has {{ $value }} masters: writes to all but one of them will be lost"
          description: More than one node has reported the master role for longer than a failover takes. The Sentinels demote the old master as soon as they can reach it. Run `vedette sentinel-status`.
          runbook_url: http://127.0.0.1:9092/user/runbooks/split-brain.md
      - alert: RedisSentinelQuorumLost
        expr: |-
          (max by (cluster, namespace) (redis_sentinel_master_ckquorum_status{job="redis-sentinel", cluster="mymaster"}) == 0
          or (sum by (cluster, namespace) (redis:node_up{job="redis-sentinel", cluster="mymaster"}) < 2
            unless on (cluster, namespace) redis_sentinel_master_ckquorum_status{job="redis-sentinel", cluster="mymaster"} == 1)
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisSentinelQuorumLost", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (redis:node_up{job="redis-sentinel", cluster="mymaster"})))
          unless on (cluster, namespace) cluster:redis_standby:bool{cluster="mymaster"} == 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "failover of {{ $labels.cluster }} is unavailable: the Sentinels have lost quorum"
          description: Too few Sentinels can reach each other. The master keeps serving clients, but if it fails, the Sentinels cannot promote a replica. Run `vedette status` to see which Sentinels to start or restart.
          runbook_url: http://127.0.0.1:9092/user/runbooks/no-quorum.md
      - alert: RedisSentinelsDisagree
        expr: |-
          count by (cluster, namespace) (count by (cluster, namespace, master_address) (redis_sentinel_master_status{job="redis-sentinel", cluster="mymaster"})) > 1
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisSentinelsDisagree", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (redis_sentinel_master_status{job="redis-sentinel", cluster="mymaster"}))
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: the Sentinels of {{ $labels.cluster }} report {{ $value }} different masters
          description: Clients that query different Sentinels write to different nodes. This is normal for a short time during a master change. If it persists, run `vedette sentinel-status`.
          runbook_url: http://127.0.0.1:9092/user/runbooks/split-brain.md
      - alert: RedisPersistenceFailing
        expr: |-
          redis_rdb_last_bgsave_status{job="redis", cluster="mymaster"} == 0
          or redis_aof_last_write_status{job="redis", cluster="mymaster"} == 0
          or redis_aof_last_bgrewrite_status{job="redis", cluster="mymaster"} == 0
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisPersistenceFailing", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1))
        for: 30s
        labels:
          severity: critical
          node: "{{ $labels.instance }}"
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} cannot write to disk"
          description: The last RDB save, AOF rewrite or AOF write failed, so a restart would lose the data that was not persisted. A master rejects writes after a failed AOF write and, by default, after a failed RDB save, but not after a failed AOF rewrite. Check for a full disk, then run `vedette logs NODE`.
          runbook_url: http://127.0.0.1:9092/user/runbooks/disk-full.md
      - alert: RedisHostDown
        expr: |-
          (group by (cluster, namespace, host) (up{job="vedette", host!="", cluster="mymaster"} == 0
          and on (cluster, namespace, host) redis:node_up{job="redis-sentinel", cluster="mymaster"} == 0)
          or on (cluster, namespace, host) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisHostDown", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, host) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, host) (redis:node_up{job="redis-sentinel", cluster="mymaster"})))
          unless on (cluster, namespace) cluster:redis_standby:bool{cluster="mymaster"} == 1
        for: 45s
        labels:
          severity: warning
        annotations:
          summary: host {{ $labels.host }} of {{ $labels.cluster }} is not responding
          description: The host is down or cut off from the network. If it ran the master, a replica should have been promoted. Run `vedette status`, and bring the host back or replace it before a second host fails.
          runbook_url: http://127.0.0.1:9092/user/runbooks/replace-a-host.md
      - alert: RedisNodeDown
        expr: |-
          redis:node_up{job="redis", cluster="mymaster"} == 0
          unless on (cluster, namespace, instance) label_replace(vedette_node_desired_up{job="vedette", cluster="mymaster"} == 0, "instance", "$1", "node", "(.+)")
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisNodeDown", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis:node_up{cluster="mymaster"}))
        for: 1m
        labels:
          severity: warning
          node: "{{ $labels.instance }}"
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} is not responding"
          description: The node is down, frozen or unreachable. If the node was the master, a replica should have been promoted. Run `vedette status`. The supervisor keeps trying to restart a node that exits repeatedly; run `vedette start NODE` to retry immediately.
          runbook_url: http://127.0.0.1:9092/user/runbooks/node-down.md
      - alert: RedisSentinelDown
        expr: |-
          (redis:node_up{job="redis-sentinel", cluster="mymaster"} == 0
          unless on (cluster, namespace, instance) label_replace(vedette_node_desired_up{job="vedette", cluster="mymaster"} == 0, "instance", "$1", "node", "(.+)")
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisSentinelDown", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis:node_up{cluster="mymaster"})))
          unless on (cluster, namespace) cluster:redis_standby:bool{cluster="mymaster"} == 1
        for: 1m
        labels:
          severity: warning
          node: "{{ $labels.instance }}"
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} is not responding"
          description: One fewer Sentinel is available for the failover quorum. Run `vedette status` and follow its advice before a second Sentinel fails.
          runbook_url: http://127.0.0.1:9092/user/runbooks/no-quorum.md
      - alert: RedisExporterDown
        expr: |-
          up{job=~"redis|redis-sentinel", cluster="mymaster"} == 0 unless on (cluster, namespace, instance) redis:node_up{cluster="mymaster"} == 0
          unless on (cluster, namespace, host) up{job="vedette", host!="", cluster="mymaster"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: the exporter of {{ $labels.instance }} ({{ $labels.cluster }}) is not responding
          description: The node's metrics are missing until its exporter is back. Check `vedette status`, and run `vedette up` to start the missing processes.
          runbook_url: http://127.0.0.1:9092/user/runbooks/monitoring-down.md
      - alert: RedisReplicaLinkDown
        expr: |-
          (redis_master_link_up{job="redis", cluster="mymaster"} == 0
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisReplicaLinkDown", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1)))
          unless on (cluster, namespace) cluster:redis_standby:bool{cluster="mymaster"} == 1
        for: 1m
        labels:
          severity: warning
          node: "{{ $labels.instance }}"
        annotations:
          summary: replica {{ $labels.instance }} of {{ $labels.cluster }} is disconnected from its master
          description: The replica serves stale data and cannot be promoted. Run `vedette logs NODE` to see why it does not sync. Common causes are a wrong password, a network problem, a full disk, or a replication backlog on the master that is too small.
          runbook_url: http://127.0.0.1:9092/user/runbooks/replica-not-syncing.md
      - alert: RedisReplicasMissing
        expr: |-
          (redis_connected_slaves{job="redis", cluster="mymaster"} < on (cluster, namespace) group_left () cluster:redis_replicas:desired{cluster="mymaster"})
          and on (cluster, namespace, instance) redis:is_master{cluster="mymaster"} == 1
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisReplicasMissing", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: the master of {{ $labels.cluster }} has only {{ $value }} connected replicas
          description: Fewer replicas are connected to the master than should be running. A disconnected replica has no measurable lag, so this alert fires instead of the replication lag alert.
          runbook_url: http://127.0.0.1:9092/user/runbooks/replica-not-syncing.md
      - alert: RedisReplicationLag
        expr: |-
          redis:replication_lag_bytes{cluster="mymaster"} > 10000000
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisReplicationLag", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1))
        for: 2m
        labels:
          severity: warning
          node: "{{ $labels.replica }}"
        annotations:
          summary: "{{ $labels.replica }} of {{ $labels.cluster }} is {{ $value | humanize1024 }}B behind its master"
          description: If the master fails now, this much data could be lost. Writes arrive faster than the network or the replica's disk can handle them.
          runbook_url: http://127.0.0.1:9092/user/runbooks/replica-not-syncing.md#a-replica-lags
      - alert: RedisReplicaUnresponsive
        expr: |-
          redis:replication_lag_seconds{cluster="mymaster"} > 10
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisReplicaUnresponsive", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1))
        for: 1m
        labels:
          severity: warning
          node: "{{ $labels.replica }}"
        annotations:
          summary: "{{ $labels.replica }} of {{ $labels.cluster }} has not acknowledged replication for {{ $value | humanizeDuration }}"
          description: The replica is connected but sends no acknowledgments. Either it is blocked (swapping, a slow disk, a long-running script) or the network is dropping packets.
          runbook_url: http://127.0.0.1:9092/user/runbooks/replica-not-syncing.md#a-replica-lags
      - alert: RedisFullResyncs
        expr: |-
          (increase(redis_replica_resyncs_full{job="redis", cluster="mymaster"}[15m]) > 2 * 3
          and redis_replica_resyncs_full{job="redis", cluster="mymaster"} > 2 * 3
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisFullResyncs", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1)))
          unless on (cluster, namespace) cluster:redis_standby:max15m{cluster="mymaster"} == 1
        labels:
          severity: warning
        annotations:
          summary: replicas of {{ $labels.instance }} ({{ $labels.cluster }}) repeatedly need a full resync
          description: Replicas lose their connection to the master, and the writes they missed are no longer in the replication backlog. Increase `repl-backlog-size`. If the log mentions the output buffer limit, also increase `client-output-buffer-limit replica`.
          runbook_url: http://127.0.0.1:9092/user/runbooks/replica-not-syncing.md#replicas-resync-repeatedly
      - alert: RedisReplicaLinkFlapping
        expr: |-
          (increase(redis_replica_partial_resync_accepted{job="redis", cluster="mymaster"}[15m]) > 2 * 3
          unless on (cluster, namespace) resets(redis_uptime_in_seconds{job="redis", cluster="mymaster"}[15m]) > 0
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisReplicaLinkFlapping", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1)))
          unless on (cluster, namespace) cluster:redis_standby:max15m{cluster="mymaster"} == 1
        labels:
          severity: warning
        annotations:
          summary: replicas of {{ $labels.instance }} ({{ $labels.cluster }}) repeatedly lose their replication link
          description: The replicas catch up each time, so status checks show no problem, but a failover during a disconnect loses writes. The network or a host is failing intermittently. The replicas' logs show when the link was lost.
          runbook_url: http://127.0.0.1:9092/user/runbooks/replica-not-syncing.md#replicas-resync-repeatedly
      - alert: RedisSentinelPeersLost
        expr: |-
          redis_sentinel_master_ok_sentinels{job="redis-sentinel", cluster="mymaster"}
          < on (cluster, namespace) group_left () cluster:redis_sentinels:desired{cluster="mymaster"}
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisSentinelPeersLost", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} can reach only {{ $value }} Sentinels"
          description: The count includes this Sentinel. The other Sentinels are down, or this one cannot reach them. Run `vedette sentinel-status`.
          runbook_url: http://127.0.0.1:9092/user/runbooks/no-quorum.md
      - alert: RedisMemoryHigh
        expr: |-
          redis:memory_used:ratio{cluster="mymaster"} > 0.9
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisMemoryHigh", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.cluster }} is using {{ $value | humanizePercentage }} of maxmemory{{ range $index, $each := printf "vedette_memory_culprit_bytes{cluster=%q, namespace=%q}" $labels.cluster $labels.namespace | query | sortByLabel "rank" }}{{ if $index }}, and {{ else }}; {{ end }}{{ with label "grew_in" $each }}{{ label "culprit" $each }} grew by {{ humanize1024 $each.Value }}B in {{ . }}{{ else }}{{ humanize1024 $each.Value }}B in {{ label "culprit" $each }}{{ end }}{{ end }}'
          description: At maxmemory, the node evicts keys or rejects writes, depending on `maxmemory-policy`. Run `vedette top` to see what uses the memory, and what to do.
          runbook_url: http://127.0.0.1:9092/user/runbooks/memory-full.md
      - alert: RedisMemoryFillingUp
        expr: |-
          min by (cluster, namespace) (vedette_memory_until_full_seconds{job="vedette", cluster="mymaster"}) < 14400
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisMemoryFillingUp", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"}))
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: the memory of {{ $labels.cluster }} will be full in {{ $value | humanizeDuration }}{{ range $index, $each := printf "vedette_memory_culprit_bytes{cluster=%q, namespace=%q}" $labels.cluster $labels.namespace | query | sortByLabel "rank" }}{{ if $index }}, and {{ else }}; {{ end }}{{ with label "grew_in" $each }}{{ label "culprit" $each }} grew by {{ humanize1024 $each.Value }}B in {{ . }}{{ else }}{{ humanize1024 $each.Value }}B in {{ label "culprit" $each }}{{ end }}{{ end }}
          description: The master's memory grows steadily. At maxmemory, it evicts keys or rejects writes, depending on `maxmemory-policy`. Run `vedette top` to see what grows, and what to do.
          runbook_url: http://127.0.0.1:9092/user/runbooks/memory-full.md
      - alert: RedisEvicting
        expr: |-
          rate(redis_evicted_keys_total{job="redis", cluster="mymaster"}[5m]) > 0
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisEvicting", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.cluster }} is evicting {{ $value | humanize }} keys per second{{ range $index, $each := printf "vedette_memory_culprit_bytes{cluster=%q, namespace=%q}" $labels.cluster $labels.namespace | query | sortByLabel "rank" }}{{ if $index }}, and {{ else }}; {{ end }}{{ with label "grew_in" $each }}{{ label "culprit" $each }} grew by {{ humanize1024 $each.Value }}B in {{ . }}{{ else }}{{ humanize1024 $each.Value }}B in {{ label "culprit" $each }}{{ end }}{{ end }}'
          description: "The node has reached maxmemory and is evicting keys. For a data store, this is data loss: run `vedette top` to see what uses the memory. For a cache, it is expected: set `profile: cache`, which disables this alert."
          runbook_url: http://127.0.0.1:9092/user/runbooks/memory-full.md
      - alert: RedisLowHitRate
        expr: |-
          redis:keyspace_hits:ratio_rate5m{cluster="mymaster"} < 0.8 and redis:keyspace_lookups:rate5m{cluster="mymaster"} > 10
          unless on (cluster, namespace, instance) redis_instance_info{maxmemory_policy="noeviction", cluster="mymaster"}
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisLowHitRate", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1))
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} has a hit rate of {{ $value | humanizePercentage }}"
          description: "The cache is too small, or the requested keys expire too early or were never stored. The alert is ignored at 10 or fewer lookups per second, and on a node that never evicts keys, as with `profile: store`."
          runbook_url: http://127.0.0.1:9092/user/runbooks/memory-full.md#the-hit-rate-is-low
      - alert: RedisMainThreadBusy
        expr: |-
          group by (cluster, namespace, node) (vedette_master_condition{job="vedette", condition="busy", cluster="mymaster"})
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisMainThreadBusy", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"}))
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: the main thread of {{ $labels.node }} in {{ $labels.cluster }} stays busy{{ with printf "vedette_master_condition{cluster=%q, namespace=%q, node=%q, condition=%q}" $labels.cluster $labels.namespace $labels.node "busy" | query }}{{ with . | first | label "command" }}; the top command is {{ . }}{{ end }}{{ with . | first | label "cause" }}; the top cause is {{ . }}{{ end }}{{ with . | first | label "client" }}; the likely client is {{ . }}{{ end }}{{ end }}
          description: The master runs one command at a time and has almost no capacity left, so all clients wait. A failover does not help. Run `vedette status` to see the cause and how to find its client.
          runbook_url: http://127.0.0.1:9092/user/runbooks/overload.md
      - alert: RedisLatencyHigh
        expr: |-
          group by (cluster, namespace, node) (vedette_master_condition{job="vedette", condition="latency", cluster="mymaster"})
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisLatencyHigh", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"}))
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: requests to {{ $labels.node }} in {{ $labels.cluster }} are slow{{ with printf "vedette_master_condition{cluster=%q, namespace=%q, node=%q, condition=%q}" $labels.cluster $labels.namespace $labels.node "latency" | query }}{{ with . | first | label "command" }}; the top command is {{ . }}{{ end }}{{ with . | first | label "cause" }}; the top cause is {{ . }}{{ end }}{{ with . | first | label "client" }}; the likely client is {{ . }}{{ end }}{{ end }}
          description: Requests wait behind other work on the master's main thread. Run `vedette status` to see the cause and how to find its client.
          runbook_url: http://127.0.0.1:9092/user/runbooks/overload.md
      - alert: RedisClientsHigh
        expr: |-
          max by (cluster, namespace, instance) (redis_connected_clients{job="redis", cluster="mymaster"})
          / max by (cluster, namespace, instance) (redis_config_maxclients{job="redis", cluster="mymaster"} or label_replace(vedette_max_clients{job="vedette", cluster="mymaster"}, "instance", "$1", "node", "(.+)")) > 0.8
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisClientsHigh", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1))
        for: 5m
        labels:
          severity: warning
          node: "{{ $labels.instance }}"
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.cluster }} is using {{ $value | humanizePercentage }} of maxclients{{ with printf "vedette_master_condition{cluster=%q, namespace=%q, node=%q, condition=%q}" $labels.cluster $labels.namespace $labels.instance "clients" | query }}{{ with . | first | label "command" }}; the top command is {{ . }}{{ end }}{{ with . | first | label "cause" }}; the top cause is {{ . }}{{ end }}{{ with . | first | label "client" }}; the largest client is {{ . }}{{ end }}{{ end }}'
          description: At maxclients, the node rejects new connections, including those from Sentinels. A client may be leaking connections, or connection pools may be too large.
          runbook_url: http://127.0.0.1:9092/user/runbooks/overload.md
      - alert: RedisClientsRejected
        expr: |-
          increase(redis_rejected_connections_total{job="redis", cluster="mymaster"}[5m]) > 0
          or on (cluster, namespace, instance) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisClientsRejected", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, instance) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, instance) (redis_up{cluster="mymaster"} == 1))
        labels:
          severity: warning
          node: "{{ $labels.instance }}"
        annotations:
          summary: '{{ $labels.instance }} of {{ $labels.cluster }} has recently rejected connections{{ with printf "vedette_master_condition{cluster=%q, namespace=%q, node=%q, condition=%q}" $labels.cluster $labels.namespace $labels.instance "clients" | query }}{{ with . | first | label "command" }}; the top command is {{ . }}{{ end }}{{ with . | first | label "cause" }}; the top cause is {{ . }}{{ end }}{{ with . | first | label "client" }}; the largest client is {{ . }}{{ end }}{{ end }}'
          description: The node has reached maxclients. Run `vedette status` to see which clients hold the connections. While no connection slot is free, the exporter is also rejected, and the supervisor reports CLIENT_LIMIT_REACHED instead.
          runbook_url: http://127.0.0.1:9092/user/runbooks/overload.md
      - alert: RedisFailoverHappened
        expr: |-
          max by (cluster, namespace) (sum by (cluster, namespace, host) (increase(vedette_failovers_total{job="vedette", cluster="mymaster"}[10m]))) > 0
          or max by (cluster, namespace) (time() - vedette_last_master_change_timestamp_seconds{job="vedette", kind="failover", cluster="mymaster"}) < 600
          or (max by (cluster, namespace) (changes(redis_sentinel_master_config_epoch{job="redis-sentinel", cluster="mymaster"}[10m])) > 0
            or count by (cluster, namespace) (count by (cluster, namespace, master_address) (count_over_time(redis_sentinel_master_status{job="redis-sentinel", cluster="mymaster"}[10m]))) > 1)
            unless on (cluster, namespace) up{job="vedette", cluster="mymaster"} == 1
        for: 30s
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.cluster }} had an unplanned failover"
          description: The previous master failed and the Sentinels promoted a replica. No action is needed to restore service. Run `vedette history` to find the cause.
          runbook_url: http://127.0.0.1:9092/user/runbooks/failovers.md
      - alert: RedisFailoverStorm
        expr: |-
          round(max by (cluster, namespace) (sum by (cluster, namespace, host) (increase(vedette_failovers_total{job="vedette", cluster="mymaster"}[1h])))) >= 3
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="RedisFailoverStorm", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"}))
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }} has failed over {{ $value }} times"
          description: Each failover briefly interrupts clients and can lose writes. The hosts may be overloaded, the network may be unstable, or the Sentinel down-after timeout may be too short for this environment.
          runbook_url: http://127.0.0.1:9092/user/runbooks/failovers.md
      - alert: RedisNodeRestarted
        expr: |-
          redis_uptime_in_seconds{cluster="mymaster"} < 300
          and redis_uptime_in_seconds{cluster="mymaster"} < max_over_time(redis_uptime_in_seconds{cluster="mymaster"}[1h])
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.instance }} of {{ $labels.cluster }} was restarted"
          description: The node's process exited and was started again. Run `vedette history` to see why it exited and what started it.
          runbook_url: http://127.0.0.1:9092/user/runbooks/node-down.md
      - alert: VedetteWritesDropped
        expr: |-
          max by (cluster, namespace, id, kind, node, amount) (vedette_incident{job="vedette", kind="lost-writes", cluster="mymaster"}) > 0
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="VedetteWritesDropped", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"}))
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }} lost writes that {{ $labels.node }} had{{ with $labels.amount }}: {{ . }}{{ end }}"
          description: The node had writes that the new master never received. Run `vedette history --incidents` for the command that examines them. Not every write can be recovered. The alert fires until you acknowledge the incident.
          runbook_url: http://127.0.0.1:9092/user/runbooks/lost-data.md
      - alert: VedetteKeyCountDrop
        expr: |-
          max by (cluster, namespace, id, amount) (vedette_incident{job="vedette", kind="mass-deletion", cluster="mymaster"}) > 0
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="VedetteKeyCountDrop", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"}))
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.amount }} disappeared since the last backup"
          description: Most keys of a database were deleted before they expired. Likely causes are a `FLUSHALL`, a script, or an application that connected to the wrong server. Run `vedette history --incidents` for the command that recovers them. The backup that has the keys is pinned until you acknowledge the incident.
          runbook_url: http://127.0.0.1:9092/user/runbooks/lost-data.md
      - alert: VedetteBackupFailed
        expr: |-
          (max by (cluster, namespace) (vedette_findings{job="vedette", code=~"BACKUP_FAILED|BACKUP_MISSING|PRUNE_FAILED|CREDENTIALS_NOT_SAVED|ARCHIVE_BEHIND|DRILL_FAILED", cluster="mymaster"} > 0 or vedette_incident{job="vedette", kind="archive-damage", cluster="mymaster"} > 0)
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="VedetteBackupFailed", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"})))
          unless on (cluster, namespace) cluster:redis_standby:bool{cluster="mymaster"} == 1
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }}: a backup, pruning, archiving or a restore test is failing, or the newest backup or a file of the archive is missing or damaged"
          description: A restore now could lose more data than planned. Run `vedette status` to see the cause. Run `vedette backup` to create a backup now, or `vedette backup archive` to update the archive.
          runbook_url: http://127.0.0.1:9092/user/runbooks/backup-failed.md
      - alert: VedetteBackupOld
        expr: |-
          (time() - max by (cluster, namespace) (vedette_backup_last_success_timestamp_seconds{job="vedette", cluster="mymaster"}) > 2 * max by (cluster, namespace) (vedette_backup_period_seconds{job="vedette", cluster="mymaster"})
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="VedetteBackupOld", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"})))
          unless on (cluster, namespace) cluster:redis_standby:bool{cluster="mymaster"} == 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }} has no recent successful backup"
          description: The last backup is older than two schedule periods, or there is no schedule and no recent manual backup. Data that is deleted by mistake cannot be recovered from replicas, because they delete it too. Run `vedette backup` to create a backup now, and set `backup.schedule` in `vedette.yaml` for regular backups.
          runbook_url: http://127.0.0.1:9092/user/runbooks/backup-failed.md
      - alert: VedetteStandbyBehind
        expr: |-
          group by (cluster, namespace) (vedette_findings{job="vedette", code=~"STANDBY_.*|SOURCE_NOT_ARCHIVING", severity!="info", cluster="mymaster"} > 0
          or (cluster:redis_standby:bool{cluster="mymaster"} == 1 unless on (cluster, namespace) vedette_standby{job="vedette", cluster="mymaster"}))
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: the standby {{ $labels.cluster }} is not ready to take over, or its source has stopped archiving
          description: A promotion now could lose the source's recent writes, lock out its clients, or be refused. Run `vedette status` to see the cause, and the time up to which the standby is complete.
          runbook_url: http://127.0.0.1:9092/user/runbooks/standby-behind.md
      - alert: VedetteMemoryLow
        expr: |-
          min by (cluster, namespace, host) (vedette_host_memory_available_bytes{job="vedette", cluster="mymaster"}
            / vedette_host_memory_total_bytes{job="vedette", cluster="mymaster"}) < 0.1
          or on (cluster, namespace, host) (NaN * group without (alertname, alertstate) (ALERTS{alertname="VedetteMemoryLow", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace, host) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace, host) (up{job="vedette", cluster="mymaster"} == 1))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: the host {{ with $labels.host }}{{ . }} {{ end }}of {{ $labels.cluster }} has only {{ $value | humanizePercentage }} of its memory available
          description: When memory runs out, saves fail and then the kernel kills the largest process, which is often the master. Run `top -o %MEM` on the host to see the memory usage of each process. The cause may be a process outside the cluster.
          runbook_url: http://127.0.0.1:9092/user/runbooks/memory-full.md#the-host-is-out-of-memory
      - alert: VedetteCertificateExpires
        expr: |-
          max by (cluster, namespace, node) (vedette_findings{job="vedette", code=~"CERTIFICATE_EXPIRES|CERTIFICATE_RENEWAL_FAILED", cluster="mymaster"}) > 0
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="VedetteCertificateExpires", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"}))
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: "{{ with $labels.node }}the certificate of {{ . }} in {{ $labels.cluster }} expires soon{{ else }}the certificates of {{ $labels.cluster }} were not renewed{{ end }}"
          description: After a certificate expires, clients, replicas and Sentinels can no longer connect. Run `vedette status` for the cause, and `vedette certs renew` to renew the certificates while the cluster is running.
          runbook_url: http://127.0.0.1:9092/user/runbooks/rotate-secrets.md#a-certificate-expires
      - alert: VedetteAlertsUndelivered
        expr: |-
          max by (cluster, namespace) (vedette_findings{job="vedette", code="ALERTS_UNDELIVERED", cluster="mymaster"}) > 0
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="VedetteAlertsUndelivered", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"}))
        labels:
          severity: warning
        annotations:
          summary: alerts for {{ $labels.cluster }} are not reaching all receivers
          description: Alertmanager could not deliver a notification. Run `vedette status` to see the receiver and the error, and `vedette alerts --test` to test all receivers.
          runbook_url: http://127.0.0.1:9092/user/runbooks/monitoring-down.md
      - alert: VedetteSupervisorDown
        expr: up{job="vedette", cluster="mymaster"} == 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: the supervisor of {{ $labels.cluster }}{{ with $labels.host }} on {{ . }}{{ end }} is not responding
          description: The cluster keeps running and Sentinel still performs failovers with its own timing, but processes that exit are not restarted. Run `vedette up` to start the supervisor.
          runbook_url: http://127.0.0.1:9092/user/runbooks/monitoring-down.md
      - alert: VedetteFindingError
        expr: |-
          max by (cluster, namespace, code, node) (vedette_findings{job="vedette", severity="error", cluster="mymaster"}) > 0
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="VedetteFindingError", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"}))
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }}: {{ $labels.code }} {{ $labels.node }}"
          description: The supervisor reports a finding with severity error. Run `vedette status` to see the details and how to fix it.
          runbook_url: http://127.0.0.1:9092/user/runbooks/README.md
      - alert: VedetteLossUnknown
        expr: |-
          max by (cluster, namespace, id) (vedette_incident_notice{job="vedette", cluster="mymaster"}) > 0
          or on (cluster, namespace) (NaN * group without (alertname, alertstate) (ALERTS{alertname="VedetteLossUnknown", alertstate="firing", cluster="mymaster"})
            and on (cluster, namespace) up{job=~"redis|redis-sentinel|vedette", cluster="mymaster"} unless on (cluster, namespace) (vedette_node_desired_up{job="vedette", cluster="mymaster"}))
        for: 30s
        labels:
          severity: info
        annotations:
          summary: '{{ $labels.cluster }}: {{ with printf "vedette_incident_notice{cluster=%q, namespace=%q, id=%q}" $labels.cluster $labels.namespace $labels.id | query }}{{ . | first | label "text" }}{{ else }}it is unknown whether writes were lost{{ end }}'
          description: Nothing proves a loss, or rules one out. Run `vedette history --incidents` for the current evidence. This notification is sent once, and needs no acknowledgment.
          runbook_url: http://127.0.0.1:9092/user/runbooks/lost-data.md
      - alert: VedetteNodeStopped
        expr: |-
          (max by (cluster, namespace, node) (vedette_node_desired_up{job="vedette", cluster="mymaster"}) == 0)
          unless on (cluster, namespace) cluster:redis_standby:bool{cluster="mymaster"} == 1
        for: 1m
        labels:
          severity: info
        annotations:
          summary: "{{ $labels.node }} in {{ $labels.cluster }} was stopped by an operator"
          description: This alert does not page. The node stays stopped until you run `vedette start NODE` or `vedette up`. Until then, the cluster tolerates fewer failures.
          runbook_url: http://127.0.0.1:9092/user/runbooks/failovers.md#planned-events
      - alert: VedetteMasterMoved
        expr: max by (cluster, namespace, from, to) (time() - vedette_last_master_change_timestamp_seconds{job="vedette", kind="switchover", cluster="mymaster"}) < 600
        labels:
          severity: info
        annotations:
          summary: an operator moved the master of {{ $labels.cluster }} from {{ $labels.from }} to {{ $labels.to }}
          description: An operator ran a switchover or stopped the master node. Run `vedette history` to see all master changes and who requested them.
          runbook_url: http://127.0.0.1:9092/user/runbooks/failovers.md#planned-events
  - name: vedette-test
    rules:
      - alert: VedetteTest
        expr: vedette_test_alert{job="vedette", cluster="mymaster"} == 1
        labels:
          severity: info
        annotations:
          summary: "test alert for {{ $labels.cluster }}: alert delivery works"
          description: An operator ran `vedette alerts --test`. No action is required.
          runbook_url: http://127.0.0.1:9092/user/runbooks/README.md
