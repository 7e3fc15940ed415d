# Fences a master that is isolated by a network partition, and preserves its AOF.
#
# Reads: node_dir, REDIS_NODES, SENTINEL_COUNT, MAJORITY, FENCE, DATA_DIR, AOF_DIR, and the results of
#        poll_sentinels
# Sets:  isolated_file, preserved_dir

# A master that is partitioned together with some clients would keep accepting their writes, and a failover on the other
# side would discard them. The fence only rejects writes. The Sentinels still decide which node is master.
isolated_file=$node_dir/cut-off
preserved_dir=${DATA_DIR:-}/held/cut-off

# has_replica_majority INFO SECONDS: succeeds if a majority of the replicas have acknowledged within SECONDS, or if the
# cluster has no replicas. Replicas acknowledge once per second. INFO is the reply to INFO replication.
# Sets `peer_count` (the other Redis nodes) and `acked_count`.
has_replica_majority() {
  peer_count=$(($(printf '%s\n' "$REDIS_NODES" | grep -c .) - 1))
  acked_count=$(printf '%s\n' "$1" | awk -F 'lag=' -v most="$2" '/^slave[0-9]+:.*state=online/ && $2 + 0 <= most { n++ } END { print n + 0 }')
  [ "$peer_count" -eq 0 ] || [ $((acked_count * 2)) -gt "$peer_count" ]
}

# is_master_after_isolation INFO: succeeds if no failover has replaced this node during the partition. Otherwise the node
# stays fenced until it is demoted. INFO is the reply to INFO replication.
# The replicas decide only without a majority of the Sentinels, because they reconnect to the old master until a
# failover reconfigures them.
is_master_after_isolation() {
  poll_sentinels_within 2
  if [ "$reply_count" -ge "$MAJORITY" ]; then
    is_confirmed_master
  else
    [ "${reported_master:-$ADDRESS}" = "$ADDRESS" ] && [ "$failover_pending$failover_finishing" = nono ] && has_replica_majority "$1" 2
  fi
}

# check_isolation INFO: fences this master if it can reach neither a majority of its replicas nor a majority of the Sentinels, and
# lifts the fence when the isolation ends. INFO is the reply to INFO replication.
# Neither signal is enough alone: a replica may be on the same Kubernetes node, and all Sentinels may be restarting
# while the master is healthy.
check_isolation() {
  if [ -e "$isolated_file" ]; then
    if is_master_after_isolation "$1"; then end_isolation; fi
    return
  fi
  # The replicas still replicate from this node and receive all its writes, so the preserved AOF is not needed.
  if [ -d "$preserved_dir" ] && has_replica_majority "$1" 1; then rm -rf "$preserved_dir"; fi
  # Detection takes 2 s for the replica lag, 1 s until the next check and 1.5 s for this query. The fence is therefore
  # in place before the Sentinels' down-after of 5 s expires.
  if has_replica_majority "$1" 1 || { poll_sentinels_within 1.5 && [ "$reply_count" -ge "$MAJORITY" ]; }; then return; fi
  # Check the replicas again, because the queries can also time out on a healthy but overloaded host.
  if has_replica_majority "$(query_self INFO replication)" 2; then return; fi
  true >"$isolated_file" # unlike `:`, `true` does not end the shell if the disk is full
  send_to_self 'CONFIG SET min-replicas-max-lag 10' "CONFIG SET min-replicas-to-write $FENCE" >/dev/null
  preserve_isolated_aof
  log_to_server "rejecting writes because this master is isolated: only $acked_count of $peer_count replicas and $reply_count of $SENTINEL_COUNT Sentinels are reachable"
}

# preserve_isolated_aof: hard-links the AOF files into `preserved_dir`. After the partition, the node may resync from the
# new master before the supervisor can reach this pod, which would destroy the only copy of the unreplicated writes.
preserve_isolated_aof() {
  [ -d "$DATA_DIR/$AOF_DIR" ] || return 0
  rm -rf "$preserved_dir"
  link_aof_files "$preserved_dir" '' ||
    log_to_server 'cannot preserve the AOF files: if another node is promoted, the unreplicated writes of this node will be lost'
}

# publish_preserved_aof: moves the preserved AOF files to `held/lost-writes`, where `vedette lost-writes` reads them.
# Prefixes their names with the new master's config epoch minus 1. On failure, leaves the remaining files for the next
# check.
publish_preserved_aof() {
  poll_sentinels_within 3
  epoch=$((epoch - 1))
  lost_writes_dir=$DATA_DIR/held/lost-writes
  [ "$epoch" -ge 0 ] && (umask 077 && mkdir -p "$lost_writes_dir") || return 0
  for file in "$preserved_dir"/*; do
    [ ! -f "$file" ] || { rm -f "$lost_writes_dir/$epoch.${file##*/}" && mv "$file" "$lost_writes_dir/$epoch.${file##*/}"; } || return 0
  done
  rm -rf "$preserved_dir"
}

# end_isolation: lifts the fence and removes the isolation marker.
end_isolation() {
  lift_fence && rm -f "$isolated_file"
  log_to_server 'no longer isolated; restored the min-replicas settings'
}

# poll_sentinels_within SECONDS: runs poll_sentinels with a timeout of SECONDS. The queries run in parallel, because each
# unreachable Sentinel takes the full timeout.
poll_sentinels_within() {
  default_timeout=$query_timeout query_timeout=$1 sentinel_hangs=yes
  poll_sentinels
  query_timeout=$default_timeout
}
