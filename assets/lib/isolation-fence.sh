# Fences a master that is isolated by a network partition.
#
# Reads: node_dir, ADDRESS, REDIS_NODES, SENTINEL_COUNT, MAJORITY, FENCE, and the results of poll_sentinels
#        and of fence-probes.sh
# Sets:  now_ms

# A master that is partitioned together with some clients would keep accepting their writes, and a failover on the other
# side would discard them. The fence only rejects writes. The Sentinels still decide which node is master.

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

# guard_master PID: fences the Redis process PID whenever it is an isolated master, until it exits. Also runs on a replica,
# so that the probes are connected when it is promoted. Runs in the background.
guard_master() {
  while kill -0 "$1" 2>/dev/null; do
    while sleep 1 && echo second; do :; done 2>/dev/null | read_probes "$1"
  done
}

# read_probes PID: handles the lines on stdin, which must be a pipe, until the process PID exits. The probes and
# start_confirmation write to the same pipe. Runs in a subshell.
read_probes() {
  local line
  exec 3>/proc/self/fd/0
  trap 'stop_probes self $sentinel_keys $peer_keys' EXIT
  own_role='' owns_fence='' isolated_since='' fence_not_before=0 confirmation='' lift_not_before=0
  while read -r line && kill -0 "$1" 2>/dev/null; do
    read_clock_ms
    handle_probe_line "$line"
  done
}

# read_clock_ms: sets `now_ms` to the uptime.
read_clock_ms() { read_clock && now_ms=$((now * 10)); }

# handle_probe_line LINE: acts on a probe's reply, on the result of start_confirmation, or on the line `second`.
handle_probe_line() {
  case $1 in
    second)
      # `vedette up` rewrites the file when hosts or settings change.
      # shellcheck source=/dev/null
      [ ! -s "$node_dir/start.env" ] || . "$node_dir/start.env"
      update_probes
      write_heartbeat fence
      ;;
    confirmed | unconfirmed)
      if [ "$1 $confirmation $owns_fence" = 'confirmed running yes' ] && ! is_isolated; then end_isolation; fi
      confirmation='' lift_not_before=$((now_ms + 1000))
      ;;
    *)
      record_reply "$1"
      if [ -n "$role" ]; then
        own_role=$role
        check_isolation
      elif [ -n "$isolated_since" ] && ! is_isolated; then
        isolated_since='' # two stalls in a row are not one isolation
      fi
      ;;
  esac
}

# check_isolation: fences this master once it has been isolated for two probe intervals, and starts to lift the fence when
# the isolation ends. Call it for each reply of this node's server. After a stall of the server or the host, all replies
# are overdue, and the two intervals give them time to arrive.
check_isolation() {
  if [ "$own_role" != master ]; then
    isolated_since=''
    [ -z "$owns_fence" ] || [ "$now_ms" -lt "$lift_not_before" ] || end_isolation
  elif is_isolated; then
    isolated_since=${isolated_since:-$now_ms} confirmation=${confirmation:+void}
    # The replies arrive once per interval, with jitter.
    [ $((now_ms - isolated_since)) -lt $((probe_interval * 3 / 2)) ] || [ "$now_ms" -lt "$fence_not_before" ] || set_fence
  else
    isolated_since=''
    [ -z "$owns_fence" ] || [ -n "$confirmation" ] || [ "$now_ms" -lt "$lift_not_before" ] || start_confirmation
  fi
}

# set_fence: makes this master reject writes and disconnects its clients. The caller repeats it after a
# failure, and otherwise once per second, because another process may reset the setting.
# Sets `owns_fence`, unless safe start or a switchover has already fenced the node: they have their own conditions for
# lifting it.
set_fence() {
  local reply outcome
  reply=$(send_to_self 'CONFIG GET min-replicas-to-write' "CONFIG SET min-replicas-to-write $FENCE" 'CONFIG SET min-replicas-max-lag 10')
  # Count from the end of the command. If it is slow, each line that has queued up would otherwise repeat it.
  read_clock_ms
  case $reply in
    *"${nl}OK${nl}OK") fence_not_before=$((now_ms + 1000)) outcome='rejecting writes because this master is isolated' ;;
    *) fence_not_before=$((now_ms + probe_interval)) outcome='this master is isolated, but has not confirmed that it rejects writes; retrying' ;;
  esac
  case $owns_fence$reply in yes* | "min-replicas-to-write$nl$FENCE$nl"*) return 0 ;; esac
  owns_fence=yes
  # End each WAIT for an earlier write. A replica could acknowledge it after another one has been promoted.
  send_to_self 'CLIENT KILL TYPE normal' >/dev/null
  log_to_server "$outcome: it is in contact with $contact_count of $SENTINEL_COUNT Sentinels and $replica_count of $peer_count replicas"
}

# start_confirmation: asks the Sentinels in the background whether this node is still the master, and writes the answer
# to descriptor 3. The answer is void if the node is isolated again in the meantime, because a failover may have begun.
start_confirmation() {
  confirmation=running
  (
    if is_master_after_isolation "$(await_self INFO replication)" && ! is_hold_active; then echo confirmed; else echo unconfirmed; fi >&3 &
  )
}

# end_isolation: lifts the fence. After a failure, `owns_fence` stays set, so that check_isolation tries again.
end_isolation() {
  lift_fence || { read_clock_ms && lift_not_before=$((now_ms + 1000)); return 0; }
  owns_fence='' fence_not_before=0
  log_to_server 'no longer isolated; restored the min-replicas settings'
}

# poll_sentinels_within SECONDS: runs poll_sentinels with a timeout of SECONDS. The queries run in parallel, because each
# unreachable Sentinel takes the full timeout.
poll_sentinels_within() {
  local default_timeout
  default_timeout=$query_timeout query_timeout=$1 sentinel_hangs=yes
  poll_sentinels
  query_timeout=$default_timeout
}
