# The preStop hook: moves the master role to a replica before the pod stops. Sentinel selects the replica.
# The supervisor propagates the promotion to the other Sentinels and replicas. If it is not running, the failover's
# leader does so at its next INFO poll, up to 1 s later. This node accepts no writes in the meantime: it stays paused
# until it is a replica.
#
# Reads: node_dir, leaving_file, MASTER_NAME, SENTINELS, REDIS_NODES, DATA_DIR, HOLD_FILE
# Sets:  nothing that other files read

# The duration of each CLIENT PAUSE (ms). It must be longer than any step before the pause is renewed or ended.
PAUSE_MS=15000

# parse_replicas INFO: reads the replicas from the reply to INFO replication.
# Sets `replica_count` (online replicas) and `role_queries`, a redis-cli script that prints the address and ROLE of
# each. The script omits replicas with a lag above 2 s, which could use up the timeout, and unmanaged replicas, which
# must not receive the password.
parse_replicas() {
  replica_count=$(printf '%s\n' "$1" | grep -c '^slave[0-9]*:.*state=online')
  role_queries=$(printf '%s\n%s\n' "$REDIS_NODES" "$1" | awk -F '[ ,=]' '
    NF == 3 { managed[$2 " " $3] }
    /^slave[0-9]+:.*state=online/ && ($2 " " $4) in managed && $10 + 0 <= 2 { print "connect", $2, $4; print "ECHO node," $2 "," $4; print "ROLE" }')
}

# pause_writes: starts or renews the write pause, and sets `lagging_count` to the number of replicas behind the master's
# offset. Queries the replicas directly, because they report their offset only once per second, and a paused master does
# not request it (beforeSleep in the Redis source).
pause_writes() {
  lagging_count=$(send_to_self "CLIENT PAUSE $PAUSE_MS WRITE" 'INFO replication' "$role_queries" | awk -F '[,=]' -v replicas="$replica_count" '
    sub(/^master_repl_offset:/, "") { offset = $0 }
    /^slave[0-9]+:.*state=online/ { offsets[$2 " " $4] = $8 }
    $1 == "node" { address = $2 " " $3 }
    $0 == "connected" { getline; offsets[address] = $0 }
    END { for (address in offsets) if (offsets[address] + 0 < offset + 0) lagging++; print offset == "" ? replicas : lagging + 0 }')
}

# probe_sentinels: sets `reachable_sentinels` and `unreachable_sentinels` (one "HOST PORT" per line), so that an
# unreachable Sentinel does not prolong the write pause.
# The lists are in reverse order, because clients query the Sentinels in order and the failover's leader may be the last
# to report the new master. The timeout is only 1 s, because a Sentinel on the same Kubernetes node keeps running for
# just 3 s.
probe_sentinels() {
  reachable_sentinels='' unreachable_sentinels=''
  while read -r sentinel_host sentinel_port; do
    if [ -n "$sentinel_host" ] && (query_timeout=1 && query_server "$sentinel_host" "$sentinel_port" SENTINEL MYID) </dev/null >/dev/null; then
      reachable_sentinels="$sentinel_host $sentinel_port$nl$reachable_sentinels"
    else
      unreachable_sentinels="$sentinel_host $sentinel_port$nl$unreachable_sentinels"
    fi
  done <<SENTINELS
$SENTINELS
SENTINELS
}

# request_failover: sends SENTINEL FAILOVER to each Sentinel in turn, the reachable ones first. Succeeds as soon as one
# starts a failover or reports one in progress.
request_failover() {
  while read -r sentinel_host sentinel_port; do
    [ -n "$sentinel_host" ] || continue
    case $(query_server "$sentinel_host" "$sentinel_port" SENTINEL FAILOVER "$MASTER_NAME") in OK | *INPROG*) return 0 ;; esac
  done <<SENTINELS
$reachable_sentinels$unreachable_sentinels
SENTINELS
  return 1
}

# find_successor: renews the write pause, and succeeds if one of the replicas has become master. Sets `successor` to its
# "HOST PORT".
find_successor() {
  successor=$(send_to_self "CLIENT PAUSE $PAUSE_MS WRITE" "$role_queries" | awk -F, '$1 == "node" { address = $2 " " $3; getline; if ($1 == "master") { print address; exit } }')
  [ -n "$successor" ]
}

# should_switch_over: succeeds if this node is still the master after any running switchover has finished. Waits up to
# about 10 s for the restart hold of that switchover. Sets `info` to the reply to INFO replication.
# Two concurrent failover requests could get the same config epoch. This function creates `leaving` and then checks for
# a hold, and set_restart_hold does the reverse, so at least one of them detects the other.
should_switch_over() {
  : >"$leaving_file"
  tries=0
  while info=$(query_self INFO replication); do
    case $info in *role:master*) ;; *) break ;; esac
    # Limit the wait, because a switchover that was killed leaves its hold behind.
    is_hold_active && [ "$tries" -lt 50 ] || return 0
    tries=$((tries + 1))
    sleep 0.2
  done
  return 1
}

# await_successor: calls find_successor until it succeeds, which sets `successor`. Fails after 100 retries, 50 ms apart.
await_successor() {
  tries=0
  until find_successor; do
    tries=$((tries + 1))
    [ "$tries" -le 100 ] || return 1
    sleep 0.05
  done
}

# demote_self "HOST PORT": makes this node a replica of that address and disconnects the paused clients. Their pending
# writes have not run, and they reconnect to the new master immediately.
# Ends the pause only if ROLE confirms the demotion: the supervisor or a Sentinel may kill this connection, and
# redis-cli then skips the command that it was sending.
demote_self() {
  case $(send_to_self "REPLICAOF $1" 'CLIENT KILL TYPE normal' 'CONFIG REWRITE' ROLE) in *slave*) send_to_self 'CLIENT UNPAUSE' >/dev/null ;; esac
}

# switch_over: moves the master role to a replica before the pod stops. Pauses writes, waits up to about 2 s for the
# replicas to catch up, requests a failover and demotes this node. Does nothing unless this node is a master with an
# online replica. If the failover fails, logs that and returns.
switch_over() {
  should_switch_over || return 0
  parse_replicas "$info"
  [ "$replica_count" -gt 0 ] || return 0 # no replica to promote
  prior_lost_writes=$(ls "$DATA_DIR/held/lost-writes" 2>/dev/null)
  probe_sentinels
  tries=0
  while pause_writes && [ "$lagging_count" -gt 0 ] && [ "$tries" -lt 40 ]; do
    tries=$((tries + 1))
    sleep 0.05
    parse_replicas "$(query_self INFO replication)" # a replica may have become unreachable
  done
  if ! request_failover; then
    log_to_pod 'shutting down without a switchover: no Sentinel started a failover'
    return
  fi
  if ! await_successor; then
    log_to_pod 'shutting down without a switchover: the Sentinels did not promote another node in time'
    return
  fi
  # If all replicas caught up, AOF files preserved from now on contain no lost writes. Record the files that existed
  # before, so that the pod's next start can delete the others.
  [ "$lagging_count" -gt 0 ] || printf '%s\n' "$prior_lost_writes" >"$node_dir/handed-over"
  demote_self "$successor"
  log_to_pod "switchover completed; the new master is $successor"
}

# set_restart_hold "UNTIL REASON": writes HOLD_FILE, which keeps this node from starting as master until UNTIL (Unix
# seconds). A process takes the hold before it moves the master. Exits with 1 if the write fails or the pod has begun
# its own switchover.
set_restart_hold() {
  # Write atomically, because is_hold_active treats an empty file as no hold.
  write_file "$HOLD_FILE" "$1" || exit 1
  [ -e "$leaving_file" ] || return 0
  rm -f "$HOLD_FILE"
  echo 'the pod is terminating and has already started its own switchover' >&2
  exit 1
}
