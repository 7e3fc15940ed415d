# The preStop hooks of pods. Kubernetes terminates several pods at once during a scale-down or an uninstall, and a pod
# cannot tell whether it will return. The master role must therefore move only to a pod that is not terminating.
#
# Reads: leaving_file, ADDRESS, MASTER_NAME, SENTINELS, SENTINEL_COUNT, REDIS_NODES, MAJORITY, TERMINATING_CLIENT_NAME,
#        and the results of poll_sentinels
# Sets:  nothing that other files read

# How long a terminating master waits for a successor (s). The pod's grace period is at least twice as long.
SUCCESSOR_TIMEOUT=60
# How long it waits without a majority of the Sentinels (s), which usually means that the whole cluster is stopping.
SENTINEL_TIMEOUT=5
# How long a terminating replica waits for the Sentinels to poll it (s). They poll at least every 10 s.
WITHDRAWAL_TIMEOUT=15

# list_promotable_replicas: prints the "HOST PORT" of each replica that at least one Sentinel could promote, according
# to its last poll (sentinelSelectSlave in the Redis source).
list_promotable_replicas() {
  local sentinel_host sentinel_port
  while read -r sentinel_host sentinel_port; do
    [ -z "$sentinel_host" ] || {
      (query_timeout=1 && query_server "$sentinel_host" "$sentinel_port" SENTINEL REPLICAS "$MASTER_NAME" </dev/null) | awk '
        NR % 2 { name = $0; next }
        { field[name] = $0 }
        name == "slave-priority" && $0 > 0 && field["runid"] != "" && field["flags"] !~ /s_down|disconnected/ { print field["ip"], field["port"] }'
    } &
  done <<SENTINELS
$SENTINELS
SENTINELS
  wait
}

# has_successor: succeeds if a failover that is requested now would promote a replica that is not terminating. Call
# poll_sentinels first.
has_successor() {
  local promotable peer_address
  # A Sentinel that has just lost its state would lead the failover with an outdated config epoch.
  is_confirmed_master && [ "$latest_epoch_count" -eq "$reply_count" ] || return 1
  promotable=$nl$(list_promotable_replicas)$nl
  [ "$promotable" != "$nl$nl" ] || return 1
  # Ask the replicas too, because the Sentinels notice a new priority only at their next poll.
  while read -r _ peer_address; do
    case $promotable in *"$nl$peer_address$nl"*) ;; *) continue ;; esac
    # shellcheck disable=SC2086 # a host and a port
    case $(query_timeout=1 && query_server $peer_address INFO replication </dev/null) in *slave_priority:0*) return 1 ;; esac
  done <<NODES
$REDIS_NODES
NODES
}

# can_be_promoted: succeeds if a Sentinel could select this node, or may have selected it already.
can_be_promoted() {
  case $nl$(list_promotable_replicas)$nl in *"$nl$ADDRESS$nl"*) return 0 ;; esac
  poll_sentinels_within 1
  [ "$failover_pending" = yes ]
}

# leave_cluster: prepares a data node for the end of its pod. The node first makes itself ineligible for promotion.
# A replica then waits until the Sentinels know that. If they have promoted it in the meantime, it continues as a master.
# A master keeps serving until it has a successor, which may be a pod that is being replaced, and then switches over.
leave_cluster() {
  local leaving_since majority_seen_at is_withdrawn is_wait_logged waited
  # A single node has no replica to wait for, but a scale-up may have added one since this pod started.
  [ "$(printf '%s\n' "$REDIS_NODES" | grep -c .)" -gt 1 ] || { switch_over; return; }
  true >"$leaving_file"
  leaving_since=$(date +%s) majority_seen_at=0 is_withdrawn='' is_wait_logged=''
  while :; do
    waited=$(($(date +%s) - leaving_since))
    # Set the priority each time, because the end of a first sync or of a switchover restores it.
    case $(send_to_self 'CONFIG SET replica-priority 0' 'INFO replication') in
      *role:master*)
        poll_sentinels_within 1
        [ "$reply_count" -lt "$MAJORITY" ] || majority_seen_at=$waited
        if [ $((waited - majority_seen_at)) -ge "$SENTINEL_TIMEOUT" ]; then
          log_to_server "shutting down without a switchover: only $reply_count of $SENTINEL_COUNT Sentinels are responding"
          return
        fi
        if has_successor || [ "$waited" -ge "$SUCCESSOR_TIMEOUT" ]; then break; fi
        [ -n "$is_wait_logged" ] || log_to_server "delaying the shutdown for up to $SUCCESSOR_TIMEOUT s, until a replica can take over"
        is_wait_logged=yes is_withdrawn=''
        ;;
      *role:slave*)
        [ -z "$is_withdrawn" ] && [ "$waited" -lt "$WITHDRAWAL_TIMEOUT" ] || return 0
        # Check the role once more, because a promotion may have completed during these queries.
        can_be_promoted || { is_withdrawn=yes && continue; }
        ;;
      *) return 0 ;; # the server is not running
    esac
    sleep 0.3
  done
  switch_over
}

# finish_leading_failover: delays the end of a Sentinel's pod. A master on the same Kubernetes node needs the Sentinel
# for its switchover, so it stays for 3 s, and for up to 5 s more while it leads a failover. If it exited between
# promoting a replica and recording that, the promoted node would refuse to start under the outdated config epoch.
finish_leading_failover() {
  # Mark this Sentinel as terminating, for probe_sentinels. Repeating the command keeps the named connection open after
  # the hook returns, for 30 s or until the server exits.
  (query_timeout=30 && query_self -r 30 -i 1 CLIENT SETNAME "$TERMINATING_CLIENT_NAME") </dev/null >/dev/null 2>&1 &
  sleep 3
  limit_retries 25 15
  while :; do
    case $(query_self SENTINEL MASTER "$MASTER_NAME") in *failover_in_progress*) await_retry 0.2 || break ;; *) break ;; esac
  done
}
