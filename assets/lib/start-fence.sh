# Reverts the restrictions of safe start on a running server: the fence of a master, and replica-priority 0 of a replica.
# src/supervisor/startup-repairs.ts is the fallback if this process dies.
#
# Reads: server_pid, server_identity, ADDRESS, MAJORITY, PRIORITY, SENTINEL_COUNT, SEPARATE_HOSTS, and the results of
#        poll_sentinels
# Sets:  nothing that other files read, because finish_start runs in a subshell

# is_server_alive: succeeds if the process with `server_pid` and `server_identity` is still running. Overwrites
# `identity`.
is_server_alive() { kill -0 "$server_pid" 2>/dev/null && read_identity "$server_pid" && [ "$identity" = "$server_identity" ]; }

# read_own_state: sets `state` from this node's INFO: "master", "slave up" (a replica in sync) or "slave". `state` is
# empty while the server is loading or unreachable. Deletes `starting_file` once the server runs client commands.
read_own_state() {
  state=''
  scan_listeners
  # Match each field with its leading newline, because one name can be the suffix of another (async_loading).
  info="
$(await_self INFO)"
  case $info in
    *"
loading:0"*) remove_files "$starting_file"; finish_load ;;
    "${nl}BUSY"*) remove_files "$starting_file"; return ;;
    *) return ;;
  esac
  case $info in
    *"
role:master"*) state=master ;;
    *"
role:slave"*) state=slave ;;
  esac
  case $info in
    *"
master_sync_in_progress:1"*) ;;
    *"
master_link_status:up"*) state="$state up" ;;
  esac
}

# finish_start: runs in the background after the server starts. Lifts the fence once the Sentinels confirm the node as master,
# or restores replica-priority once the node has synced as a replica. If the Sentinels have moved the master, it makes
# the node a replica of the new one.
# The supervisor makes the same changes, so the node recovers even if this process dies. Runs in a subshell.
finish_start() {
  local confirmations confirmed_since poll_count synced_priority can_persist polled_at stable_period
  trap '' HUP
  sentinel_hangs=no
  confirmations=0 confirmed_since=0 poll_count=0
  sleep 0.1 # give the server time to start
  while is_server_alive; do
    read_own_state
    resync_if_diverged
    # Enable the AOF before the node becomes eligible for promotion, or at once if it has been promoted without a sync.
    case $state in 'slave up' | master) enable_aof ;; esac
    case $state in
      'slave up')
        # The node started as a replica, or was demoted while fenced. Restore both min-replicas and the priority.
        if has_diverged; then synced_priority=0; else synced_priority=$PRIORITY; fi
        if lift_fence "CONFIG SET replica-priority $synced_priority"; then
          log_message "in sync with the master; replica-priority set to $synced_priority"
          return
        fi
        ;;
      master)
        if rewrite_truncated_aof; then can_persist=yes; else can_persist=no; fi
        read_clock
        polled_at=$now
        poll_sentinels
        if is_confirmed_master && ! is_hold_active; then
          if [ "$confirmations" -eq 0 ]; then read_clock; confirmed_since=$now; fi
          confirmations=$((confirmations + 1))
          # Require 1.2 s of confirmation, because a forced failover takes up to 1 s to become visible. Measure elapsed
          # time, because polls are slow on a busy host and clients are waiting.
          # Require 5 s if a Sentinel times out. It may be partitioned from this node only, and be running a failover.
          # The other Sentinels learn of that from its next hello message (every 2 s) after it has seen the new master.
          if [ "$sentinel_hangs" = no ]; then stable_period=120; else stable_period=500; fi
          # Between hosts, a partition can also make a query fail immediately ("No route to host").
          if [ -n "${SEPARATE_HOSTS:-}" ] && [ "$reply_count" -lt "$SENTINEL_COUNT" ]; then stable_period=500; fi
          if [ "$confirmations" -ge 3 ] && [ $((polled_at - confirmed_since)) -ge "$stable_period" ] &&
            [ "$can_persist" = yes ] && lift_fence; then
            log_message "confirmed as master at config epoch $epoch; accepting writes"
            return
          fi
        else
          confirmations=0
          if [ -n "$reported_master" ] && [ "$reported_master" != "$ADDRESS" ] && [ "$votes" -ge "$MAJORITY" ] && [ "$failover_pending" = no ] && is_trusted_master "$reported_master"; then
            log_message "the master changed to $reported_master while this node was starting; replicating from the new master"
            send_to_self "REPLICAOF $reported_master" 'CONFIG SET replica-priority 0' 'CONFIG REWRITE' >/dev/null
          fi
        fi
        ;;
    esac
    # Poll less often after 50 attempts, for example while the master is down. Three polls 0.6 s apart span the
    # confirmation period.
    poll_count=$((poll_count + 1))
    if [ "$confirmations" -gt 0 ]; then sleep 0.6; elif [ "$poll_count" -lt 50 ]; then sleep 0.4; else sleep 1; fi
  done
}

# finish_forced_start: lifts the fence of a forced master as soon as its AOF can take writes, without asking the Sentinels.
# Runs in a subshell.
finish_forced_start() {
  local poll_count
  trap '' HUP
  poll_count=0
  while is_server_alive; do
    read_own_state
    case $state in
      master) rewrite_truncated_aof && lift_fence && return ;;
      slave*) finish_start; return ;;
    esac
    poll_count=$((poll_count + 1))
    if [ "$poll_count" -lt 50 ]; then sleep 0.1; else sleep 1; fi
  done
}
