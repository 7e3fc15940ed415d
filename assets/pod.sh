#!/bin/sh
# Runs the server in a Kubernetes pod, and implements the pod's probes and its preStop hook.
#
#   sh pod.sh NODE_DIR serve|started|ready|switchover|pid
#   sh pod.sh NODE_DIR stop TERM|KILL SECONDS
#   sh pod.sh NODE_DIR hold "UNTIL REASON"
#
# serve      The container's main process. If the server exits by itself, the container exits too, and Kubernetes
#            restarts it and reports the cause.
# started    Succeeds if the server replies, even if it is loading or busy.
# ready      Succeeds if the Redis node is a master, or a replica in sync. A rolling update replaces the next pod once
#            this one is ready, so the node must have its data by then. `serve` runs this check itself and maintains the
#            file `ready` for Kubernetes. A kubelet exec costs ten times as much as the check, and more than everything
#            else in an idle cluster.
# switchover Switches over before a Kubernetes node is drained or the pod is replaced. A master pauses writes, waits for
#            its replicas to catch up and requests a failover, so the new master has every acknowledged write. A failure
#            costs a few seconds but no data: the node still stops, and the Sentinels fail over by themselves.
# pid        Prints the server's PID if it is running.
# stop       Stops the server but keeps the container and its volume available, for example for a restore. The server
#            starts again when the file `stopped` is deleted.
# hold       Takes a restart hold.
#
# The uppercase settings come from NODE_DIR/start.env. POSIX sh has no local variables, so every variable is global.
# "Sets" in a function's comment lists the results that other functions read. Temporary variables are not listed: search
# the file before you reuse a name.
set -u

node_dir=$1
# shellcheck source=/dev/null
. "$node_dir/start.env"
query_timeout=3 # seconds

# query_server HOST PORT [COMMAND...]: runs a command with redis-cli and prints the reply. Without COMMAND, reads one
# command per line from stdin. Gives up after `query_timeout` seconds. Exports REDISCLI_AUTH.
# Closes descriptor 4, or BusyBox's `timeout` would keep the command pipe of connect_to_leader open.
query_server() {
  query_host=$1 query_port=$2
  shift 2
  if [ -s "$node_dir/secret" ]; then
    IFS= read -r REDISCLI_AUTH <"$node_dir/secret" # reread each time, because the password can be rotated
    export REDISCLI_AUTH
  fi
  timeout "$query_timeout" "$REDIS_CLI" -h "$query_host" -p "$query_port" ${CLI_USER:+--user "$CLI_USER"} \
    ${TLS_CA:+--tls --cacert "$TLS_CA" --cert "$TLS_CERT" --key "$TLS_KEY"} "$@" 2>/dev/null 4>&-
}
# query_self [COMMAND...]: runs query_server against this node.
query_self() { query_server "${LOCAL_HOST:-127.0.0.1}" "$PORT" "$@"; }
# log_message TEXT...: writes a line to the server's stdout, which is the pod's log.
log_message() { printf '%s vedette[%s]: %s\n' "$(LC_ALL=C date '+%d %b %Y %H:%M:%S')" "$NODE" "$*" >"/proc/$(cut -d' ' -f1 "$PID_FILE")/fd/1"; }

# is_started: succeeds if the server replies to PING, even with a LOADING, BUSY or MASTERDOWN error.
is_started() {
  [ ! -e "$stopped_file" ] || return 0 # the server was stopped on purpose
  case $(query_self PING) in PONG | LOADING* | BUSY* | MASTERDOWN*) ;; *) return 1 ;; esac
}

# check_ready: succeeds if the node is a master, or a replica in sync. On a master, it also runs the isolation check
# (check_isolation) and returns its status. On a replica, it cleans up after an earlier isolation.
# Sets `info` to the reply to INFO replication.
check_ready() {
  info=$(query_self INFO replication)
  case $info in
    *role:master*) check_isolation "$info" ;;
    *master_link_status:up*)
      [ ! -d "$preserved_dir" ] || publish_preserved_aof
      [ ! -e "$isolated_file" ] || lift_fence
      ;;
    *) return 1 ;;
  esac
}

# --- Server lifecycle ------------------------------------------------------------------------------------------

stopped_file=$node_dir/stopped
ready_file=$node_dir/ready
leaving_file=$node_dir/leaving

# terminate_server PID: sends SIGTERM every second until the server exits. Redis refuses to shut down while it writes
# its initial AOF, as it does after every full resync, and does not retry (finishShutdown in the Redis source).
terminate_server() {
  while kill -TERM "$1" 2>/dev/null; do sleep 1; done
}

# run_server: runs node-start.sh and exits with the server's exit code. While the file `stopped` exists, it waits
# instead, and then starts the server again.
# Sets `server_pid`. The trap for SIGTERM and SIGINT sets `terminating`.
run_server() {
  terminating='' server_pid=''
  rm -f "$leaving_file"
  trap 'terminating=yes; [ -z "$server_pid" ] || { terminate_server "$server_pid" & }' TERM INT
  while :; do
    while [ -e "$stopped_file" ] && [ -z "$terminating" ]; do
      sleep 0.2 &
      wait $!
    done
    [ -z "$terminating" ] || exit 0
    sh "${0%/*}/node-start.sh" "$node_dir" &
    server_pid=$!
    [ "$KIND" != redis ] || watch_server "$server_pid" &
    # A signal interrupts `wait`, so repeat it until the server has exited.
    while wait "$server_pid"; exit_code=$?; kill -0 "$server_pid" 2>/dev/null; do :; done
    server_pid=''
    # Exit code 0 means that the server shut down on request and saved its data.
    if [ "$exit_code" -eq 0 ] && [ "$KIND" = redis ]; then : >"$node_dir/clean-stop"; fi
    [ -e "$stopped_file" ] || exit "$exit_code"
  done
}

# watch_server PID: runs check_ready until the Redis process exits, and maintains the file `ready`. Checks a synced
# replica every 3 s, and otherwise every second: a master must detect its isolation before the Sentinels promote another
# node. Runs in the background.
watch_server() {
  rm -f "$ready_file" "$isolated_file" # a leftover marker would lift the new server's startup fence
  while kill -0 "$1" 2>/dev/null; do
    interval=1
    if check_ready; then
      [ -e "$ready_file" ] || : >"$ready_file"
      case $info in *role:master*) ;; *) interval=3 ;; esac
    elif [ -e "$ready_file" ]; then
      rm -f "$ready_file"
    fi
    sleep "$interval"
  done
  rm -f "$ready_file"
}

# is_server_alive: succeeds if the process in PID_FILE is running. Also compares the start time, because the PID may
# have been reused. Sets `pid`.
is_server_alive() {
  pid='' identity='' stat=''
  { read -r pid identity _ <"$PID_FILE" && read -r stat <"/proc/$pid/stat"; } 2>/dev/null || return 1
  # shellcheck disable=SC2086 # split the fields after the command name, which may contain any character
  set -- ${stat##*') '}
  [ "$1" != Z ] && [ "${20}" = "$identity" ]
}

# stop_server SIGNAL SECONDS: creates the file `stopped`, signals the server and waits for it to exit. The timeout of
# SECONDS restarts whenever a save makes progress.
# Prints `not-running`, `exited` or `timeout`.
stop_server() {
  : >"$stopped_file"
  if ! is_server_alive; then
    echo not-running
    return
  fi
  kill "-$1" "$pid"
  [ "$1" = KILL ] || kill -CONT "$pid" # a stopped process handles the signal only after SIGCONT
  ticks_left=$(($2 * 10)) last_listing=''
  while is_server_alive; do
    if [ "$ticks_left" -le 0 ]; then
      echo timeout
      return
    fi
    ticks_left=$((ticks_left - 1))
    [ $((ticks_left % 10)) -ne 1 ] || kill "-$1" "$pid" 2>/dev/null # repeat every second; see terminate_server
    if listing=$(ls -l "${DATA_DIR:-}"/temp-* 2>/dev/null) && [ "$listing" != "$last_listing" ]; then last_listing=$listing ticks_left=$(($2 * 10)); fi
    sleep 0.1
  done
  echo exited
}

# --- Fencing of an isolated master -----------------------------------------------------------------------------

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

# check_isolation INFO: fences this master if it can reach neither a majority of its replicas nor a majority of the Sentinels, and
# lifts the fence when the isolation ends. INFO is the reply to INFO replication.
# Neither signal is enough alone: a replica may be on the same Kubernetes node, and all Sentinels may be restarting
# while the master is healthy.
check_isolation() {
  if [ -e "$isolated_file" ]; then
    # A failover may have replaced this node during the partition. Lift the fence only if the replicas or the Sentinels
    # still treat it as master. Otherwise it stays fenced until it is demoted.
    if has_replica_majority "$1" 2 || { poll_sentinels 2 && [ "$votes" -ge "$MAJORITY" ]; }; then lift_fence; fi
    return
  fi
  # The replicas still replicate from this node and receive all its writes, so the preserved AOF is not needed.
  if [ -d "$preserved_dir" ] && has_replica_majority "$1" 1; then rm -rf "$preserved_dir"; fi
  # Detection takes 2 s for the replica lag, 1 s until the next check and 1.5 s for this query. The fence is therefore
  # in place before the Sentinels' down-after of 5 s expires.
  if has_replica_majority "$1" 1 || { poll_sentinels 1.5 && [ "$reply_count" -ge "$MAJORITY" ]; }; then return; fi
  # Check the replicas again, because the queries can also time out on a healthy but overloaded host.
  if has_replica_majority "$(query_self INFO replication)" 2; then return; fi
  : >"$isolated_file"
  send_to_self 'CONFIG SET min-replicas-max-lag 10' "CONFIG SET min-replicas-to-write $FENCE" >/dev/null
  preserve_aof
  log_message "rejecting writes because this master is isolated: only $acked_count of $peer_count replicas and $reply_count of $SENTINEL_COUNT Sentinels are reachable"
}

# preserve_aof: hard-links the AOF files into `preserved_dir`. After the partition, the node may resync from the new
# master before the supervisor can reach this pod, which would destroy the only copy of the unreplicated writes.
preserve_aof() {
  [ -d "$DATA_DIR/$AOF_DIR" ] || return 0
  rm -rf "$preserved_dir"
  (umask 077 && mkdir -p "$preserved_dir") && ln "$DATA_DIR/$AOF_DIR"/* "$preserved_dir" ||
    log_message 'cannot preserve the AOF files: if another node is promoted, the unreplicated writes of this node will be lost'
}

# publish_preserved_aof: moves the preserved AOF files to `held/lost-writes`, where `vedette lost-writes` reads them.
# Prefixes their names with the new master's config epoch minus 1. On failure, leaves the remaining files for the next
# check.
publish_preserved_aof() {
  epoch=$(
    printf '%s\n' "$SENTINELS" | while read -r sentinel_host sentinel_port; do
      [ -z "$sentinel_host" ] || query_server "$sentinel_host" "$sentinel_port" SENTINEL MASTER "$MASTER_NAME" </dev/null
    done | awk '$0 == "config-epoch" { getline; if ($0 + 0 > most) most = $0 + 0 } END { print most - 1 }'
  )
  lost_writes_dir=$DATA_DIR/held/lost-writes
  [ "$epoch" -ge 0 ] && (umask 077 && mkdir -p "$lost_writes_dir") || return 0
  for file in "$preserved_dir"/*; do
    [ ! -f "$file" ] || { rm -f "$lost_writes_dir/$epoch.${file##*/}" && mv "$file" "$lost_writes_dir/$epoch.${file##*/}"; } || return 0
  done
  rm -rf "$preserved_dir"
}

# lift_fence: restores the configured min-replicas settings and removes the isolation marker.
lift_fence() {
  send_to_self "CONFIG SET min-replicas-max-lag $MIN_REPLICAS_MAX_LAG" "CONFIG SET min-replicas-to-write $MIN_REPLICAS" >/dev/null && rm -f "$isolated_file"
  log_message 'no longer isolated; restored the min-replicas settings'
}

# poll_sentinels SECONDS: queries all Sentinels for the master, with a timeout of SECONDS. The queries run in parallel,
# because each unreachable Sentinel takes the full timeout.
# Sets `reply_count` and `votes` (the Sentinels that report this node as master), and resets `query_timeout` to 3.
poll_sentinels() {
  query_timeout=$1
  replies=$(
    while read -r sentinel_host sentinel_port; do
      [ -z "$sentinel_host" ] || query_server "$sentinel_host" "$sentinel_port" SENTINEL GET-MASTER-ADDR-BY-NAME "$MASTER_NAME" | tr '\n' ' ' | sed 's/$/\n/' &
    done <<SENTINELS
$SENTINELS
SENTINELS
    wait
  )
  reply_count=$(printf '%s\n' "$replies" | grep -c .)
  votes=$(printf '%s\n' "$replies" | grep -c "^$ADDRESS *\$")
  query_timeout=3
}

# --- Switchover on shutdown ------------------------------------------------------------------------------------

# The duration of each CLIENT PAUSE (ms). It must be longer than any step before the pause is renewed or ended.
PAUSE_MS=15000
NEWLINE='
'

# send_to_self COMMAND...: sends each argument to this node as one command, and prints the replies. Uses a single
# redis-cli, because every new process prolongs the write pause.
send_to_self() { printf '%s\n' "$@" | query_self; }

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

# probe_sentinels: finds the reachable Sentinels and selects one to lead the failover.
# Sets `reachable_sentinels` and `unreachable_sentinels` (one "HOST PORT" per line, in reverse order), `leader`
# ("HOST PORT") and `leader_id`.
# The leader is the last reachable Sentinel, because clients query the Sentinels in order and the leader is the last to
# report the new master. The timeout is only 1 s, because a Sentinel on the same Kubernetes node keeps running for just
# 3 s.
probe_sentinels() {
  reachable_sentinels='' unreachable_sentinels='' leader=''
  while read -r sentinel_host sentinel_port; do
    if [ -n "$sentinel_host" ] && id=$(query_timeout=1 && query_server "$sentinel_host" "$sentinel_port" SENTINEL MYID </dev/null); then
      leader="$sentinel_host $sentinel_port" leader_id=$id
      reachable_sentinels=$leader$NEWLINE$reachable_sentinels
    else
      unreachable_sentinels="$sentinel_host $sentinel_port$NEWLINE$unreachable_sentinels"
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

# connect_to_leader: opens two connections to the leader. Descriptor 3 receives its events. Descriptor 4 sends commands
# to a redis-cli, and descriptor 5 receives the replies. Both connections time out after 4 s, so no `read` blocks
# forever.
# Call it before pausing writes: on a Kubernetes node that is being drained, starting a process takes 0.05 to 0.2 s.
connect_to_leader() {
  fifo_dir=$node_dir/lines
  rm -rf "$fifo_dir"
  [ -n "$leader" ] && mkdir "$fifo_dir" && mkfifo "$fifo_dir/events" "$fifo_dir/in" "$fifo_dir/out" || return 1
  (query_timeout=4 && query_server "${leader% *}" "${leader#* }" PSUBSCRIBE '*') >"$fifo_dir/events" 2>/dev/null </dev/null &
  (query_timeout=4 && query_server "${leader% *}" "${leader#* }") <"$fifo_dir/in" >"$fifo_dir/out" 2>/dev/null &
  exec 3<"$fifo_dir/events" 4<>"$fifo_dir/in" 5<"$fifo_dir/out" # 4 is read-write, to avoid SIGPIPE after redis-cli exits
  rm -rf "$fifo_dir"
  read -r word <&3 && [ "$word" = psubscribe ]
}

# list_replica_addresses INFO: sets `replica_addresses` to the "HOST PORT" of each replica in the reply to INFO
# replication. Fails if propagate_decision could not reconfigure one of them, because it is unmanaged or its lag is
# above 2 s.
list_replica_addresses() {
  replica_addresses=$(printf '%s\n' "$REDIS_NODES" "$1" | awk -F '[ ,=]' '
    NF == 3 { managed[$2 " " $3] }
    /^slave[0-9]+:/ { if (!(($2 " " $4) in managed) || $10 + 0 > 2) exit 1; print $2, $4 }')
}

# await_promotion: reads the leader's events until it has sent the promotion command to a replica. Fails if the failover
# is aborted or the connection closes.
# Sets `candidate` ("HOST PORT") and `epoch`. No Sentinel reply contains the new epoch before the switch, but
# sentinelStartFailover in the Redis source emits `+new-epoch` immediately before `+try-failover`.
await_promotion() {
  channel='' new_epoch='' epoch=''
  while read -r word _ candidate_host candidate_port _ <&3; do
    case $channel in
      +new-epoch) new_epoch=$word ;;
      +try-failover) epoch=$new_epoch ;;
      +failover-state-wait-promotion) candidate="$candidate_host $candidate_port" && [ -n "$epoch" ]; return ;;
      -failover-abort-*) break ;;
    esac
    channel=$word
  done
  return 1
}

# await_master_role: waits until `candidate` reports the master role. Keeps one extra ROLE command queued, because the
# promotion closes the connection and one command may be lost.
await_master_role() {
  case $NEWLINE$replica_addresses$NEWLINE in *"$NEWLINE$candidate$NEWLINE"*) ;; *) return 1 ;; esac # never send the password to an unknown server
  printf '%s\n' "connect $candidate" ROLE ROLE >&4
  while read -r word <&5; do
    case $word in master) return 0 ;; slave) echo ROLE >&4 ;; esac
  done
  return 1
}

# print_for_each ADDRESSES EXCLUDED COMMAND: prints a redis-cli script that runs COMMAND at each address except
# EXCLUDED. ADDRESSES has one "HOST PORT" per line.
print_for_each() {
  while read -r target; do
    [ -z "$target" ] || [ "$target" = "$2" ] || printf '%s\n' "connect $target" "$3"
  done <<ADDRESSES
$1
ADDRESSES
}

# propagate_decision: points this node, the replicas and the other Sentinels to `candidate`, up to a second before the
# leader would. The supervisor normally does this, but it may be shutting down on the same Kubernetes node. Closes
# descriptor 4.
# The replicas come first, because a leader that receives its own decision from another Sentinel stops reconfiguring
# them.
propagate_decision() {
  hello="${leader% *},${leader#* },$leader_id,$epoch,$MASTER_NAME,${candidate% *},${candidate#* },$epoch"
  {
    printf '%s\n' "connect ${LOCAL_HOST:-127.0.0.1} $PORT" "REPLICAOF $candidate" 'CLIENT KILL TYPE normal'
    print_for_each "$replica_addresses" "$candidate" "REPLICAOF $candidate"
    print_for_each "$reachable_sentinels" "$leader" "PUBLISH __sentinel__:hello $hello"
    print_for_each "$replica_addresses" "$candidate" 'CONFIG REWRITE'
  } >&4
  exec 4>&-
  while read -r _ <&5; do :; done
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
    hold_until=0
    [ ! -s "$HOLD_FILE" ] || read -r hold_until _ <"$HOLD_FILE"
    # Limit the wait, because a switchover that was killed leaves its hold behind.
    [ "$hold_until" -gt "$(date +%s)" ] && [ "$tries" -lt 50 ] || return 0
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
  case $(send_to_self "REPLICAOF $1" 'CLIENT KILL TYPE normal' 'CONFIG REWRITE' ROLE) in *slave*) query_self CLIENT UNPAUSE >/dev/null ;; esac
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
  propagate='' reply=''
  if [ "${FAILOVER_PROPAGATE:-on}" = on ] && list_replica_addresses "$info" && connect_to_leader; then propagate=yes; fi
  tries=0
  while pause_writes && [ "$lagging_count" -gt 0 ] && [ "$tries" -lt 40 ]; do
    tries=$((tries + 1))
    sleep 0.05
    parse_replicas "$(query_self INFO replication)" # a replica may have become unreachable
  done
  if [ -n "$propagate" ]; then echo "SENTINEL FAILOVER $MASTER_NAME" >&4 && read -r reply <&5; fi
  case $reply in
    OK | *INPROG*) ;;
    *) request_failover || { log_message 'shutting down without a switchover: no Sentinel started a failover'; return; } ;;
  esac
  if [ "$reply" = OK ] && await_promotion && await_master_role; then
    successor=$candidate
  elif await_successor; then
    propagate=''
  else
    log_message 'shutting down without a switchover: the Sentinels did not promote another node in time'
    return
  fi
  # If all replicas caught up, AOF files preserved from now on contain no lost writes. Record the files that existed
  # before, so that the pod's next start can delete the others.
  [ "$lagging_count" -gt 0 ] || printf '%s\n' "$prior_lost_writes" >"$node_dir/handed-over"
  [ -z "$propagate" ] || propagate_decision
  demote_self "$successor"
  log_message "switchover completed; the new master is $successor"
}

# set_restart_hold "UNTIL REASON": writes HOLD_FILE, which keeps this node from starting as master until UNTIL (Unix
# seconds). A process takes the hold before it moves the master. Exits with 1 if the write fails or the pod has begun
# its own switchover.
set_restart_hold() {
  # Write atomically, because node-start.sh treats an empty file as no hold.
  { printf '%s\n' "$1" >"$HOLD_FILE.$$" && mv -f "$HOLD_FILE.$$" "$HOLD_FILE"; } || exit 1
  [ -e "$leaving_file" ] || return 0
  rm -f "$HOLD_FILE"
  echo 'the pod is terminating and has already started its own switchover' >&2
  exit 1
}

case $2 in
  hold) set_restart_hold "$3" ;;
  serve) run_server ;;
  stop) stop_server "$3" "$4" ;;
  pid) ! is_server_alive || echo "$pid" ;;
  started) is_started ;;
  ready) check_ready ;;
  switchover) switch_over ;;
esac
