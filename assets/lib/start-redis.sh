# The start decision: starts a Redis node as a replica or as a fenced master, or waits and reports why.
#
# Reads: node_dir, secret_file, clean_stop_file, saved_stop_file, NODE, ADDRESS, REDIS_NODES, SENTINEL_COUNT, MAJORITY,
#        CONF, WAIT_FILE, FORCE_FILE, PRIORITY, FENCE, MIN_REPLICAS, MIN_REPLICAS_MAX_LAG, RESTART_GRACE,
#        EXTERNAL_MASTER, TRUST_CONFIGURED_MASTER, IN_POD, EPHEMERAL_STORAGE, hold_reason, ignored_rdb_reason, loss_reason,
#        QUORUM, APPEND_ONLY, SEPARATE_HOSTS, aof_options, held_dir, and the results of poll_sentinels and file-evidence.sh
# Sets:  server_pid and server_identity, for finish_start

# State of wait_with_reason.
last_reason='' wait_count=0
# wait_with_reason REASON [TOKEN]: sleeps before the next start attempt, for 0.2 s at first and 0.5 s after 100 attempts.
# When REASON changes, logs it and writes it to WAIT_FILE for `vedette status`. TOKEN is that of log_event.
# Sets `last_reason` and `wait_count`.
wait_with_reason() {
  local wait_token
  if [ "$1" != "$last_reason" ]; then
    last_reason=$1
    wait_token=${2:-waiting}
    log_event "$wait_token" "$1"
    # Make the file world-readable: outside the container, the cluster's owner reads it as a different user.
    write_file "$WAIT_FILE" "[$wait_token] $1" && chmod 644 "$WAIT_FILE"
  fi
  wait_count=$((wait_count + 1))
  if [ "$wait_count" -lt 100 ]; then sleep 0.2; else sleep 0.5; fi
}

# wait_after_record_failure: reports that record_start failed, and sleeps before the next attempt.
wait_after_record_failure() { wait_with_reason "cannot write the start records to $node_dir and $DATA_DIR: is the disk full or failing, or is a directory not writable?"; }

# query_peer NAME HOST PORT: prints "NAME KEY_COUNT ROLE REPLICA_PRIORITY OFFSET REPLICATION_ID" for another Redis node.
# Prints nothing if that node is unreachable or still loading.
# OFFSET is slave_repl_offset: 1 for a replica that loaded its AOF, and 0 for a master. master_repl_offset is no position after a
# start, because Redis 8 estimates it from the size of the AOF (updateReplOffsetAndResetEndOffset in the Redis source).
query_peer() {
  query_server "$2" "$3" INFO </dev/null | awk -F: -v name="$1" '
    { sub(/\r$/, "") }
    $1 == "loading" { loading = $2 }
    $1 == "role" { role = $2 }
    $1 == "slave_priority" { priority = $2 }
    $1 == "slave_repl_offset" { offset = $2 }
    $1 == "master_replid" { id = $2 }
    $1 ~ /^db[0-9]+$/ { split($2, part, /[=,]/); keys += part[2] }
    END { if (loading == "0") print name, keys + 0, role, priority + 0, (offset == "" ? 0 : offset), id }'
}

# query_all_peers: runs query_peer for all other Redis nodes in parallel.
query_all_peers() {
  local peer_name peer_host peer_port
  scan_listeners
  while read -r peer_name peer_host peer_port; do
    [ -z "$peer_name" ] || [ "$peer_name" = "$NODE" ] || query_peer "$peer_name" "$peer_host" "$peer_port" &
  done <<NODES
$REDIS_NODES
NODES
  wait
}

# is_covered_by_rdb REPLICATION_ID OFFSET: succeeds if this node's RDB file has all the data of a node at that position.
# Offsets 0 and 1 are no position; see query_peer. Without an AOF, a node with another ID has missed the history in which this
# node last ran. With one, another ID shows nothing, because every start from an AOF creates one.
is_covered_by_rdb() {
  [ "$rdb_repl_id" != - ] && is_number "$rdb_offset" && is_number "$2" && [ "$2" -gt 1 ] && [ "$2" -le "$rdb_offset" ] &&
    { [ "$1" = "$rdb_repl_id" ] || { [ "$APPEND_ONLY" = no ] && [ "$rdb_repl_id" = "$seen_repl_id" ]; }; }
}

# poll_peers: queries the other Redis nodes. Sets:
#   peer_count       the number of other nodes
#   peer_replies     the number that replied and have finished loading
#   peer_with_data   "NAME has N keys" for a node that has keys, or empty
#   newer_peer       a node with keys that may be newer than this node's files, or empty
#   promotable_peer  a replica with keys and a nonzero priority (it has synced since it started), or empty
poll_peers() {
  local peer_name peer_keys peer_role peer_priority peer_offset peer_repl_id
  peer_count=$(printf '%s\n' "$REDIS_NODES" | awk -v own="$NODE" '$1 != "" && $1 != own { n++ } END { print n + 0 }')
  peer_replies=0 peer_with_data='' newer_peer='' promotable_peer='' rdb_repl_id=-
  loads_aof || { read_rdb_position; read_last_seen; }
  # Sort the replies, so that the reason for a wait names the same node each time, and is logged once.
  while read -r peer_name peer_keys peer_role peer_priority peer_offset peer_repl_id; do
    [ -n "$peer_name" ] || continue
    peer_replies=$((peer_replies + 1))
    [ "$peer_keys" -gt 0 ] || continue
    peer_with_data="$peer_name has $peer_keys keys"
    is_covered_by_rdb "$peer_repl_id" "$peer_offset" || newer_peer=$peer_name
    [ "$peer_role" != slave ] || [ "$peer_priority" -eq 0 ] || promotable_peer=$peer_name
  done <<REPLIES
$(query_all_peers | sort)
REPLIES
}

# has_node_majority: succeeds if this node and the peers that replied to poll_peers are a majority of the Redis nodes.
has_node_majority() { [ $(((peer_replies + 1) * 2)) -gt $((peer_count + 1)) ]; }

# find_peer_with_data: succeeds if poll_peers found a node with data that this node may lack. Sets `data_peer_address`
# to its "HOST PORT".
find_peer_with_data() {
  local data_peer_name
  data_peer_name=${peer_with_data%% *}
  data_peer_name=${data_peer_name:-$promotable_peer}
  data_peer_address=$(printf '%s\n' "$REDIS_NODES" | awk -v name="$data_peer_name" 'name != "" && $1 == name { print $2, $3 }')
  [ -n "$data_peer_address" ]
}

# is_cluster_node "HOST PORT": succeeds if that is the address of a Redis node of this cluster.
is_cluster_node() {
  case $REDIS_NODES$nl in *" $1$nl"*) ;; *) return 1 ;; esac
}

# is_trusted_master "HOST PORT": succeeds if this node may replicate from that address, which involves sending it the
# password. The Sentinels' report is not enough: they treat any server that replicates from the master as a replica, and
# may have promoted it.
is_trusted_master() {
  [ -s "$secret_file" ] || return 0
  if is_cluster_node "$1"; then return 0; fi
  # The external master of `vedette adopt` (EXTERNAL_MASTER) also has the cluster's users. A container does not receive EXTERNAL_MASTER.
  # With TRUST_CONFIGURED_MASTER, it trusts the master that it already replicated from.
  [ "$1" = "${EXTERNAL_MASTER:-}" ] || { [ -n "${TRUST_CONFIGURED_MASTER:-}" ] && [ "$1" = "$(read_configured_master)" ]; }
}

# is_master_removed: succeeds if the reported master is neither a node of this cluster nor running. Helm and GitOps tools
# can remove the master's pod from a stopped cluster, and the remaining nodes may lack its last writes.
is_master_removed() {
  [ -n "${IN_POD:-}" ] && ! is_cluster_node "$reported_master" || return 1
  [ "$master_down" = no ] || return 0
  # Sentinels that have just started do not report it as down yet.
  # shellcheck disable=SC2086 # a host and a port
  is_trusted_master "$reported_master" && [ -z "$(query_server $reported_master PING </dev/null)" ]
}

# has_same_history "HOST PORT": succeeds if that server is the master that this node was last seen replicating from, and has
# kept running since.
has_same_history() {
  read_last_seen && is_trusted_master "$1" || return 1
  # shellcheck disable=SC2086 # a host and a port
  case $(query_server $1 INFO </dev/null) in *role:master*"master_replid:$seen_repl_id"*) ;; *) return 1 ;; esac
}

# is_master_unchanged: succeeds if the reported master has kept that role since this node last replicated from it. Another role
# in CONF then stems from a failover that Sentinel aborted, because this node died as it was promoted.
is_master_unchanged() { has_same_history "$reported_master"; }

# is_last_resort_master: succeeds if all Sentinels at the highest epoch report this node as master, and no other Redis
# node replies. The node may then start without a majority: Sentinels exchange their configuration through the Redis
# nodes, so they cannot converge until one is up.
# May call poll_peers, which sets its variables.
is_last_resort_master() {
  [ "$reported_master" = "$ADDRESS" ] && [ "$votes" -eq "$latest_epoch_count" ] && poll_peers && [ "$peer_replies" -eq 0 ]
}

# is_bootstrapping: succeeds if the cluster is bootstrapping, that is, `vedette up` has just found that no node has data. The
# first master then need not wait for the other nodes to confirm that they are empty. The file `bootstrap` contains the
# time at which this expires, in Unix seconds.
is_bootstrapping() {
  [ "$epoch" -eq 0 ] && [ "$has_replicas" = no ] && [ -s "$node_dir/bootstrap" ] || return 1
  read -r bootstrap_until <"$node_dir/bootstrap"
  [ "${bootstrap_until:-0}" -gt "$(date +%s)" ] && ! has_data && ! has_only_ignored_rdb
}

# has_suspect_sentinels: succeeds if the Sentinels may have lost their state: they are at config epoch 0, and this node
# does not recognize a majority of them.
has_suspect_sentinels() { [ "$epoch" -eq 0 ] && ! has_known_sentinels; }

# can_sentinels_fail_over: succeeds if the Sentinels can be expected to replace a master that stays down.
can_sentinels_fail_over() {
  [ "$failover_finishing" = no ] && [ "$voter_count" -ge "$MAJORITY" ] && [ "$voter_count" -ge "$QUORUM" ]
}

# can_start_as_master: succeeds if it is safe for this node, which the Sentinels report as master, to start in that
# role. Sets `reason` to the cause of a refusal, or to an empty string, and `reason_token` for wait_with_reason.
# May also set the variables of poll_peers.
can_start_as_master() {
  local configured_master evidence
  reason='' reason_token=''
  if is_hold_active; then
    reason_token=waiting:restart-hold
    reason="a restart hold prevents it from starting as master: $hold_reason"
    return 1
  fi
  configured_master=$(read_configured_master)
  # On a new ephemeral volume, `replicaof` comes from the template and says nothing about an earlier role.
  if [ -n "${EPHEMERAL_STORAGE:-}" ] && [ ! -e "$node_dir/started" ]; then configured_master=''; fi
  # A Sentinel that is finishing a failover has seen this node as master, so an outdated `replicaof` in CONF does not
  # count.
  if [ -n "$configured_master" ] && [ "$failover_finishing" = no ]; then
    reason="the Sentinels report it as master, but it last ran as a replica of $configured_master; the Sentinels may have lost their state"
    return 1
  fi
  if is_bootstrapping; then return 0; fi
  peer_count=0 peer_replies=0 peer_with_data='' newer_peer='' promotable_peer=''
  evidence=outdated
  if has_current_files; then evidence=current; fi
  # Query the peers only if a check below needs them. Connecting to a container or host that does not exist yet times
  # out instead of being refused, which would delay the master.
  if ! has_data || [ "$evidence" = outdated ] || may_lack_last_writes || has_suspect_sentinels; then poll_peers; fi
  if ! has_data; then
    if [ -n "$peer_with_data" ] && has_lost_volatile_data; then
      reason_token=waiting:empty-data
      reason="it is empty because persistence is disabled, so ${peer_with_data%% *} may have newer writes; the Sentinels must promote a node that has the data"
    elif [ -n "$peer_with_data" ]; then
      reason_token=waiting:empty-data
      reason="its data directory is empty but $peer_with_data, and starting as master would erase the data on every replica; the Sentinels must promote a node that has the data"
    elif has_only_ignored_rdb; then
      reason=$ignored_rdb_reason
    elif [ "$epoch" -gt 0 ] && [ -z "${EPHEMERAL_STORAGE:-}" ] && ! has_lost_volatile_data; then
      # A persistent volume may come back, whereas ephemeral data is gone once all nodes are empty.
      reason_token=waiting:empty-data
      reason="its data directory is empty, but config epoch $epoch shows that the cluster had data before"
    elif [ "$peer_replies" -lt "$peer_count" ]; then
      reason_token=waiting:empty-data
      reason="its data directory is empty, and $((peer_count - peer_replies)) of $peer_count other nodes have not yet confirmed that they are empty too"
    elif [ -z "${EPHEMERAL_STORAGE:-}" ] && [ ! -e "$DATA_DIR/vedette-data-id" ] && { has_lost_data_dir || [ "$has_replicas" = yes ]; }; then
      # Config epoch 0 shows only that there has been no failover.
      reason_token=waiting:empty-data
      reason="its data directory $DATA_DIR is empty, but the cluster has run before"
    fi
  elif [ "$evidence" = outdated ] && [ -n "$newer_peer" ]; then
    # The files may lack any number of writes, so even a node that has restarted too may have newer data.
    reason_token=waiting:outdated-files
    reason="$loss_reason, so $newer_peer may have newer writes"
  elif [ "$evidence" = outdated ] && [ "$peer_replies" -lt "$peer_count" ]; then
    reason="$loss_reason, and only $peer_replies of $peer_count other nodes are up to show whether they have newer writes"
  elif [ -n "${SEPARATE_HOSTS:-}" ] && [ -n "$promotable_peer" ] && lost_unsynced_writes; then
    reason="its host lost power or crashed, so $promotable_peer may have newer writes"
  elif [ -n "$promotable_peer" ] && may_lack_last_writes && can_sentinels_fail_over; then
    reason="it did not shut down cleanly, so $promotable_peer may have newer writes"
  elif [ -n "${SEPARATE_HOSTS:-}" ] && lost_unsynced_writes && [ "$votes" -ge "$MAJORITY" ] && ! has_node_majority; then
    # While the Sentinels disagree, the other nodes wait for this one; see is_last_resort_master.
    reason="its host lost power or crashed, and only $peer_replies of $peer_count other nodes are up to show whether they have newer writes"
  elif has_suspect_sentinels && ! has_node_majority; then
    # Unknown Sentinels at epoch 0 may have lost their state. Nodes that have been through a failover refuse to start
    # under such Sentinels, so a running majority of the nodes shows that there was no failover.
    reason="the Sentinels report no past failover (config epoch 0) but their IDs have changed since this node last started, and only $peer_replies of $peer_count other nodes are up to confirm that no failover happened"
  fi
  [ -z "$reason" ]
}

# exec_redis ROLE "HOST PORT" EPOCH ARGS...: records the start, runs finish_start and run_observer in the background, and
# replaces this shell with the server. ARGS are additional server options. Returns only if the start cannot be recorded,
# and exits if that happens after the records of the last stop are gone.
# Sets `server_pid` and `server_identity` for the background processes.
exec_redis() {
  local role master_address start_epoch
  role=$1 master_address=$2 start_epoch=$3
  shift 3
  [ -d "$DATA_DIR" ] || mkdir -p "$DATA_DIR"
  # A master continues with its files, and its observer tries again.
  [ "$role" = replica ] || hold_files_for_start || log_message "cannot hold its files in $held_dir"
  # The first sync finds a failing disk while the records of the last stop still exist.
  { sync_directories && choose_data_file "$role" && choose_load_options "$role" && check_aof_base && record_start "$role" "$master_address" "$start_epoch" && prepare_server_user; } ||
    { wait_after_record_failure; return; }
  label_rdb_start
  read_manifest
  check_archive_links_at_start "$role"
  end_position_at_start
  assign_data_id
  reset_evidence "$role"
  remove_files "$WAIT_FILE" "$FORCE_FILE" "$saved_stop_file" "$clean_stop_file" "$node_dir/bootstrap"
  remove_temporary_files
  sync_directories || { wait_after_record_failure; exit 1; }
  mark_starting
  read_identity $$
  server_pid=$$ server_identity=$identity
  # Fork twice. The server would never reap a direct child, which would remain a zombie.
  (
    run_observer "$role" &
    {
      if [ "$role" = forced ]; then finish_forced_start; else finish_start; fi
      finish_rdb_start
    } &
  )
  # shellcheck disable=SC2086 # options with a value each
  exec_server "$@" $aof_options $load_options
}

# start_as_replica "HOST PORT" MESSAGE: protects the node's files from the full resync, logs MESSAGE, and starts the node as a
# replica of that address. Returns only if the node must wait.
start_as_replica() {
  if ! hold_files_for_start && ! { [ "$1" = "$(read_configured_master)" ] && has_same_history "$1"; }; then
    wait_with_reason "it may have writes that the master lacks, and cannot keep its files in $held_dir through a full resync; free up disk space or make that directory writable, or run vedette reinit $NODE to discard the files"
    return
  fi
  log_event starting "$2"
  exec_redis replica "$1" "$epoch" --replica-priority 0 --min-replicas-to-write "$MIN_REPLICAS" --min-replicas-max-lag "$MIN_REPLICAS_MAX_LAG"
}

# start_redis: polls the Sentinels until the node can start safely, and then starts it as a replica or as a fenced
# master. If FORCE_FILE exists (--force-master), starts it as master regardless of the Sentinels. Never
# returns.
start_redis() {
  local restart_grace fence_options min_epoch
  remove_files "$WAIT_FILE"
  until rebuild_config; do wait_after_record_failure; done
  read_aof_setting
  # Even a replica waits: it would fill the disk below the mount point, and the returning disk would hide its files.
  while is_data_disk_missing && [ ! -e "$FORCE_FILE" ]; do
    wait_with_reason "its data directory $DATA_DIR is missing or empty, although the node has run before; is its disk mounted?" waiting:missing-data-dir
  done
  until set_aside_stale_rdb; do wait_after_record_failure; done
  restart_grace=${RESTART_GRACE:-}
  # shellcheck disable=SC2153 # FENCE comes from the environment
  fence_options="--min-replicas-to-write $FENCE --min-replicas-max-lag 10"
  until remove_null_tail; do
    wait_with_reason "its AOF ends with null bytes, and a repaired copy cannot be written to $DATA_DIR/$AOF_DIR: is the disk full?"
  done
  prefer_newer_rdb
  while :; do
    recover_from_rdb_start || { wait_after_record_failure; continue; }
    if is_standby; then
      start_parked
      continue
    elif [ -e "$FORCE_FILE" ] && has_only_ignored_rdb; then
      wait_with_reason "$ignored_rdb_reason"
      continue
    elif [ -e "$FORCE_FILE" ]; then
      poll_sentinels
      if [ "$epoch" -lt 0 ]; then epoch=$(read_min_epoch); fi
      log_event starting 'starts as master without confirmation from the Sentinels (--force-master)'
      # shellcheck disable=SC2086 # two options with a value each
      exec_redis forced '' "${epoch:-0}" --replica-priority "$PRIORITY" $fence_options
      continue
    fi
    poll_sentinels
    min_epoch=$(read_min_epoch)
    if [ "$reply_count" -lt "$MAJORITY" ] && [ "$password_rejected" = yes ]; then
      wait_with_reason "the Sentinels reject this node's password" waiting:password-rejected
    elif [ "$reply_count" -lt "$MAJORITY" ]; then
      wait_with_reason "only $reply_count of $SENTINEL_COUNT Sentinels are responding; $MAJORITY are required to identify the master"
    elif [ "$votes" -lt "$MAJORITY" ] && ! is_last_resort_master; then
      wait_with_reason "the Sentinels do not agree on the master yet (config epoch $epoch: $votes of $SENTINEL_COUNT report $reported_master)"
    elif [ -z "$min_epoch" ] && [ "$reported_master" != "$(read_configured_master)" ]; then
      wait_with_reason "its start record $node_dir/started is empty or corrupt, so it cannot check whether the Sentinels have lost their state; if $reported_master has the newest data, delete that file or run vedette up --force-master with that node"
    elif [ -n "$min_epoch" ] && [ "$epoch" -lt "$min_epoch" ] && [ "$reported_master" != "$(read_configured_master)" ] && ! is_master_unchanged; then
      wait_with_reason "the Sentinels are at config epoch $epoch, but this node has already seen epoch $min_epoch; the Sentinels have lost their state or aborted a failover, and their view may be older than this node's data"
    elif is_master_removed; then
      wait_with_reason "the master $reported_master is not running and is no longer a node of this cluster, and this node may lack its last writes; restore the previous number of replicas" waiting:master-removed
    elif ! is_trusted_master "$reported_master"; then
      wait_with_reason "the Sentinels report $reported_master as master, but that address is not a node of this cluster; replicating from it would disclose the password"
    elif [ "$reported_master" != "$ADDRESS" ]; then
      # The failover has replaced this node. The owner of a hold cannot release it while this host is down.
      [ "$votes" -lt "$MAJORITY" ] || remove_files "$HOLD_FILE"
      start_as_replica "$reported_master" "starts as a replica of $reported_master (config epoch $epoch); not eligible for promotion until it is in sync"
    elif [ "$failover_pending" = yes ]; then
      wait_with_reason 'a failover is in progress, and the Sentinels have not reported the new master yet'
    elif can_start_as_master && [ -n "$restart_grace" ]; then
      # Docker restarts a dead master within 0.5 s. Wait once for RESTART_GRACE seconds and check again, so that the
      # supervisor has time to take a restart hold and request a failover.
      sleep "$restart_grace"
      restart_grace=''
    elif [ -z "$reason" ]; then
      log_event starting "starts as master (config epoch $epoch); writes are rejected until the Sentinels confirm it as master"
      # shellcheck disable=SC2086 # two options with a value each
      exec_redis master '' "$epoch" --replica-priority "$PRIORITY" $fence_options
    elif [ "$failover_finishing" = yes ] && find_peer_with_data; then
      # The Sentinel that leads the failover accepts no new failover request until this node is up. Starting as a
      # replica is safe: the Sentinels see that the node is not a master, and promote one that has the data.
      start_as_replica "$data_peer_address" "$reason; starting as a replica of $data_peer_address so that the Sentinels can fail over"
    else
      wait_with_reason "$reason" "$reason_token"
    fi
  done
}
