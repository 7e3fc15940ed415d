{{- /* Generated from src/render/kubernetes. To regenerate, run: npx vitest run --project unit chart -u. */}}
{{- $v := include "vedette.values" . | fromJson }}
{{- if $v.alertmanagerConfig }}
---
apiVersion: "monitoring.coreos.com/v1alpha1"
kind: "AlertmanagerConfig"
metadata:
  name: "{{ $v.name }}-inhibit-rules"
  labels:
    {{- with $v.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
    app.kubernetes.io/name: "vedette"
    app.kubernetes.io/instance: "{{ $v.name }}"
    app.kubernetes.io/managed-by: "{{ $.Release.Service }}"
spec:
  inhibitRules:
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisWritesFailing"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisNoMaster|RedisSentinelQuorumLost|RedisPersistenceFailing|RedisMemoryHigh"
      equal:
        - "cluster"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisWritesFailing|RedisNoMaster"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisHostDown|RedisNodeDown|RedisReplicaLinkDown|RedisReplicasMissing|RedisReplicationLag|RedisReplicaUnresponsive|RedisSentinelDown|RedisSentinelPeersLost|RedisExporterDown|VedetteSupervisorDown"
      equal:
        - "cluster"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisWritesFailing|RedisNoMaster"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "VedetteFindingError"
        - name: "code"
          matchType: "=~"
          value: "NODE_UNREACHABLE|NODE_CRASH_LOOP|MASTER_DOWN|NO_QUORUM|NO_MASTER|SENTINELS_UNRESPONSIVE|SAVE_FAILING|AOF_FAILING|ALL_DOWN|NOT_STARTED|MASTER_IS_REPLICA|MASTER_FENCED|TOO_FEW_REPLICAS|NODE_LOADING|MEMORY_HIGH|TRACKING_TABLE_LARGE"
      equal:
        - "cluster"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisSentinelQuorumLost"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisSentinelDown"
      equal:
        - "cluster"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisSentinelQuorumLost"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "VedetteFindingError"
        - name: "code"
          matchType: "=~"
          value: "NO_QUORUM|NO_MASTER|SENTINELS_UNRESPONSIVE"
      equal:
        - "cluster"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisSentinelQuorumLost|RedisSentinelDown"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisSentinelPeersLost"
      equal:
        - "cluster"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisHostDown"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisNodeDown|RedisSentinelDown|VedetteSupervisorDown"
      equal:
        - "cluster"
        - "host"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisHostDown|RedisWritesFailing|RedisNoMaster"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "VedetteFindingError"
        - name: "code"
          matchType: "=~"
          value: "HOST_UNREACHABLE"
      equal:
        - "cluster"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisNodeDown|RedisSentinelDown"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "VedetteFindingError"
        - name: "code"
          matchType: "=~"
          value: "NODE_UNREACHABLE|NODE_CRASH_LOOP|MASTER_DOWN|NODE_AUTH|SENTINEL_AUTH|CLIENT_LIMIT_REACHED"
      equal:
        - "cluster"
        - "node"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisNodeDown"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisReplicationLag|RedisReplicaUnresponsive"
      equal:
        - "cluster"
        - "node"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisNodeDown|RedisReplicaLinkDown"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisReplicasMissing"
      equal:
        - "cluster"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisPersistenceFailing"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "VedetteFindingError"
        - name: "code"
          matchType: "=~"
          value: "SAVE_FAILING|AOF_FAILING"
      equal:
        - "cluster"
        - "node"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisPersistenceFailing"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisReplicaLinkDown"
      equal:
        - "cluster"
        - "node"
    - sourceMatch:
        - name: "alertname"
          matchType: "=~"
          value: "RedisMultipleMasters"
      targetMatch:
        - name: "alertname"
          matchType: "=~"
          value: "VedetteFindingError"
        - name: "code"
          matchType: "=~"
          value: "TWO_MASTERS|STALE_MASTER"
      equal:
        - "cluster"
{{- end }}
