# Fences a master that is isolated by a network partition, and preserves its AOF.
#
# Reads: node_dir, ADDRESS, REDIS_NODES, SENTINEL_COUNT, MAJORITY, FENCE, DATA_DIR, AOF_DIR, and the results of poll_sentinels
#        and of fence-probes.sh
# Sets:  preserved_dir, now_ms

# A master that is partitioned together with some clients would keep accepting their writes, and a failover on the other
# side would discard them. The fence only rejects writes. The Sentinels still decide which node is master.
preserved_dir=${DATA_DIR:-}/held/cut-off
# Exists until the node is seen as a replica. After that, a resync may have left the preserved files as the only copy.
still_master_file=$preserved_dir/.still-master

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
      if [ "$own_role$owns_fence$isolated_since" = master ] && should_release_preserved_aof; then release_preserved_aof; fi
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
    record_demotion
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

# set_fence: makes this master reject writes, preserves its AOF, and disconnects its clients. The caller repeats it after a
# failure, and otherwise once per second, because another process may reset the setting.
# Sets `owns_fence`, unless safe start or a switchover has already fenced the node: they have their own conditions for
# lifting it.
set_fence() {
  reply=$(send_to_self 'CONFIG GET min-replicas-to-write' "CONFIG SET min-replicas-to-write $FENCE" 'CONFIG SET min-replicas-max-lag 10')
  # Count from the end of the command. If it is slow, each line that has queued up would otherwise repeat it.
  read_clock_ms
  case $reply in
    *"${nl}OK${nl}OK") fence_not_before=$((now_ms + 1000)) outcome='rejecting writes because this master is isolated' ;;
    *) fence_not_before=$((now_ms + probe_interval)) outcome='this master is isolated, but has not confirmed that it rejects writes; retrying' ;;
  esac
  case $owns_fence$reply in yes* | "min-replicas-to-write$nl$FENCE$nl"*) return 0 ;; esac
  owns_fence=yes
  preserve_isolated_aof
  # End each WAIT for an earlier write. A replica could acknowledge it after another one has been promoted.
  send_to_self 'CLIENT KILL TYPE normal' >/dev/null
  log_to_server "$outcome: it is in contact with $contact_count of $SENTINEL_COUNT Sentinels and $replica_count of $peer_count replicas"
}

# start_confirmation: asks the Sentinels in the background whether this node is still the master, and writes the answer
# to descriptor 3. The answer is void if the node is isolated again in the meantime, because a failover may have begun.
start_confirmation() {
  confirmation=running
  (
    if is_master_after_isolation "$(query_self INFO replication)" && ! is_hold_active; then echo confirmed; else echo unconfirmed; fi >&3 &
  )
}

# preserve_isolated_aof: hard-links the AOF files into `preserved_dir`. After the partition, the node may resync from the
# new master before the supervisor can reach this pod, which would destroy the only copy of the unreplicated writes.
preserve_isolated_aof() {
  [ -d "$DATA_DIR/$AOF_DIR" ] || return 0
  release_preserved_aof && {
    # The marker comes first, because it stops publish_preserved_aof. The links do not depend on it.
    (umask 077 && mkdir -p "$preserved_dir" && true >"$still_master_file")
    link_aof_files "$preserved_dir" ''
  } || log_to_server 'cannot preserve the AOF files: if another node is promoted, the unreplicated writes of this node will be lost'
  sync_in_background "$preserved_dir"
}

# sync_in_background DIR: syncs a directory with preserved files. A stalled disk must not stop the probes.
sync_in_background() {
  ({ sync_held_dir "$1" || log_to_server 'cannot sync the preserved AOF files: a power cut may remove them'; } &)
}

# record_demotion: keeps release_preserved_aof from deleting the files. Call it whenever the node is seen as a replica.
record_demotion() {
  [ -e "$still_master_file" ] || return 0
  rm -f "$still_master_file"
  (sync "$preserved_dir" 2>/dev/null &) # fails if the files have been published in the meantime
}

# is_preserved_aof_current: succeeds if the node has remained master, and still appends to the preserved files. The marker
# alone does not prove that: a demotion can go unseen, and record_demotion can fail.
is_preserved_aof_current() { [ -e "$still_master_file" ] && has_every_increment "$preserved_dir/" "$DATA_DIR/$AOF_DIR"; }

# should_release_preserved_aof: succeeds if this node is a master with preserved files that belong to no coming failover:
# either its replicas receive all its writes again, or the files are from before a demotion or a rewrite.
should_release_preserved_aof() {
  [ -d "$preserved_dir" ] || return 1
  own_info=$(query_self INFO replication)
  case $own_info in *role:master*) ;; *) return 1 ;; esac
  ! is_preserved_aof_current || has_replica_majority "$own_info" 1
}

# release_preserved_aof: removes `preserved_dir` from a master. Deletes its files only if they are current.
# Otherwise they may be from before a resync, and their epoch is unknown. Fails if files remain.
release_preserved_aof() {
  [ -d "$preserved_dir" ] || return 0
  if is_preserved_aof_current; then
    rm -rf "$preserved_dir"
  else
    choose_unknown_prefix
    move_preserved_aof "$set_prefix" && sync_in_background "$lost_writes_dir" && rm -f "$still_master_file" &&
      rmdir "$preserved_dir"
  fi
}

# move_preserved_aof PREFIX: moves each preserved file to `held/lost-writes/PREFIX.FILE`, and stops at the first failure.
# Sets `lost_writes_dir`.
move_preserved_aof() {
  lost_writes_dir=$DATA_DIR/held/lost-writes
  (umask 077 && mkdir -p "$lost_writes_dir") || return 1
  for file in "$preserved_dir"/*; do
    [ ! -f "$file" ] || { rm -f "$lost_writes_dir/$1.${file##*/}" && mv "$file" "$lost_writes_dir/$1.${file##*/}"; } || return 1
  done
}

# publish_preserved_aof: moves the preserved AOF files to `held/lost-writes`, where `vedette lost-writes` reads them.
# Prefixes their names with the new master's config epoch minus 1. On failure, leaves the remaining files for the next
# check. Call record_demotion first.
publish_preserved_aof() {
  poll_sentinels_within 3
  [ ! -e "$still_master_file" ] || return 0 # the files are from an isolation that began during the poll
  # An outdated Sentinel still reports this node. An earlier epoch would assign the files to an earlier failover.
  [ "$reported_master" = "$ADDRESS" ] || epoch=$((epoch - 1))
  choose_set_prefix "$preserved_dir" "$epoch"
  [ "$epoch" -ge 0 ] && move_preserved_aof "$set_prefix" && sync_held_dir "$lost_writes_dir" || return 0
  rmdir "$preserved_dir" 2>/dev/null || : # a new isolation may have added files during the sync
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
  default_timeout=$query_timeout query_timeout=$1 sentinel_hangs=yes
  poll_sentinels
  query_timeout=$default_timeout
}
