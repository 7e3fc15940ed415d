#!/bin/sh
# Runs the server of a pod, answers what Kubernetes asks of it, and does what has to be done before the pod ends.
#
#   sh pod.sh NODE_DIR serve|started|ready|hand-over|lives
#   sh pod.sh NODE_DIR end TERM|KILL SECONDS
#   sh pod.sh NODE_DIR hold "UNTIL REASON"
#
# `serve` is the container's own process. When the server ends by itself, so does the container, and Kubernetes begins a new one and tells
# why. After `end` the container stays, with the node's disk in it: whoever has stopped a node may put other data there. The node starts again when
# the file `stopped` is gone.
#
# `started`: it answers, be it that it loads its data or is busy. `ready`: a data node takes part, as master or as a replica in sync. The next
# pod is replaced when this one is ready, so that must not come before its data. `serve` looks itself, and leaves a file `ready` for Kubernetes: a
# command that the kubelet has run in a container costs the machine ten times what the look does, and more than all else that an idle
# cluster does together.
#
# `hand-over`, before a machine is drained or a pod replaced: a master takes no more writes, waits until its replicas have all of them,
# and asks the Sentinels for a failover. What was acknowledged is in the next master then. Whatever goes wrong costs some seconds and no
# data: this node ends all the same, and the Sentinels find out by themselves.
set -u

node_dir=$1
# shellcheck source=/dev/null
. "$node_dir/start.env"
query_timeout=3 # s

query_server() { # ask HOST PORT COMMAND...
  query_host=$1 query_port=$2
  shift 2
  if [ -s "$node_dir/secret" ]; then
    IFS= read -r REDISCLI_AUTH <"$node_dir/secret" # each time: it may have been changed since
    export REDISCLI_AUTH
  fi
  timeout "$query_timeout" "$REDIS_CLI" -h "$query_host" -p "$query_port" ${CLI_USER:+--user "$CLI_USER"} \
    ${TLS_CA:+--tls --cacert "$TLS_CA" --cert "$TLS_CERT" --key "$TLS_KEY"} "$@" 2>/dev/null 4>&- # or busybox's timeout keeps `open_lines` open
}
query_self() { query_server "${LOCAL_HOST:-127.0.0.1}" "$PORT" "$@"; }
# To the log of the server.
log_message() { printf '%s vedette[%s]: %s\n' "$(LC_ALL=C date '+%d %b %Y %H:%M:%S')" "$NODE" "$*" >"/proc/$(cut -d' ' -f1 "$PID_FILE")/fd/1"; }

is_started() {
  [ ! -e "$stopped_file" ] || return 0 # it is meant to say nothing
  case $(query_self PING) in PONG | LOADING* | BUSY* | MASTERDOWN*) ;; *) return 1 ;; esac
}

check_ready() {
  info=$(query_self INFO replication)
  case $info in
    *role:master*) guard "$info" ;;
    *master_link_status:up*)
      [ ! -d "$preserved_dir" ] || publish_preserved_aof
      [ ! -e "$isolated_file" ] || lift_fence
      ;;
    *) return 1 ;;
  esac
}

# ------------------------------------------------------------------------------------------------------- its life

stopped_file=$node_dir/stopped
ready_file=$node_dir/ready
leaving_file=$node_dir/leaving

# remind PID: tells a server to end until it has. It refuses while it writes its first append-only file, as after each full copy, and does not
# come back to it (finishShutdown).
terminate_server() {
  while kill -TERM "$1" 2>/dev/null; do sleep 1; done
}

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
    # A signal ends the wait, not the server.
    while wait "$server_pid"; exit_code=$?; kill -0 "$server_pid" 2>/dev/null; do :; done
    server_pid=''
    # Nothing else ends with 0 than a server that was told to, and has saved what it had.
    if [ "$exit_code" -eq 0 ] && [ "$KIND" = redis ]; then : >"$node_dir/clean-stop"; fi
    [ -e "$stopped_file" ] || exit "$exit_code"
  done
}

# watch PID: looks at a data node for as long as it lives. A master more often: it has to find out that it is cut off before others promote
# another one.
watch_server() {
  rm -f "$ready_file" "$isolated_file" # a server that starts has a fence of its own, which is not to be lifted for what the one before it saw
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

# lives: is the process of the pid file still there? Sets pid. A pid alone may be another's by now.
is_server_alive() {
  pid='' identity='' stat=''
  { read -r pid identity _ <"$PID_FILE" && read -r stat <"/proc/$pid/stat"; } 2>/dev/null || return 1
  # shellcheck disable=SC2086 # its words, from the third on: before them is a name that may hold anything
  set -- ${stat##*') '}
  [ "$1" != Z ] && [ "${20}" = "$identity" ]
}

# end SIGNAL SECONDS: prints already, gone, or living. The time begins anew for as long as it comes further with saving.
stop_server() {
  : >"$stopped_file"
  if ! is_server_alive; then
    echo already
    return
  fi
  kill "-$1" "$pid"
  [ "$1" = KILL ] || kill -CONT "$pid" # one that is frozen sees the signal only once it goes on
  ticks_left=$(($2 * 10)) last_listing=''
  while is_server_alive; do
    if [ "$ticks_left" -le 0 ]; then
      echo living
      return
    fi
    ticks_left=$((ticks_left - 1))
    [ $((ticks_left % 10)) -ne 1 ] || kill "-$1" "$pid" 2>/dev/null # as `remind` does
    if listing=$(ls -l "${DATA_DIR:-}"/temp-* 2>/dev/null) && [ "$listing" != "$last_listing" ]; then last_listing=$listing ticks_left=$(($2 * 10)); fi
    sleep 0.1
  done
  echo gone
}

# ---------------------------------------------------------------------------------------------------- a machine that is cut off

# A master that is cut off together with clients would go on taking their writes, and a failover on the other side throws them away. It only refuses
# writes: who is master stays the Sentinels' business.
isolated_file=$node_dir/cut-off
preserved_dir=${DATA_DIR:-}/held/cut-off

# heard INFO SECONDS: have most of its replicas answered so lately? They do each second. Sets others and hearing.
has_replica_majority() {
  peer_count=$(($(printf '%s\n' "$REDIS_NODES" | grep -c .) - 1))
  acked_count=$(printf '%s\n' "$1" | awk -F 'lag=' -v most="$2" '/^slave[0-9]+:.*state=online/ && $2 + 0 <= most { n++ } END { print n + 0 }')
  [ "$peer_count" -eq 0 ] || [ $((acked_count * 2)) -gt "$peer_count" ]
}

# guard INFO: most of its replicas hear it, or a majority of the Sentinels answers, or it takes no writes. Replicas alone do not tell, for one
# may be on the same machine; nor do Sentinels, which may all be starting anew while nothing is wrong.
guard() {
  if [ -e "$isolated_file" ]; then
    # Within reach again it may have been replaced: then it waits until it is told. Replicas would follow the other one.
    if has_replica_majority "$1" 2 || { poll_sentinels 2 && [ "$votes" -ge "$MAJORITY" ]; }; then lift_fence; fi
    return
  fi
  # Its replicas follow it still, and so get all that it took.
  if [ -d "$preserved_dir" ] && has_replica_majority "$1" 1; then rm -rf "$preserved_dir"; fi
  # Two seconds until replicas are missed, one until the next look, and these: it is closed before the others' five of down-after are over.
  if has_replica_majority "$1" 1 || { poll_sentinels 1.5 && [ "$reply_count" -ge "$MAJORITY" ]; }; then return; fi
  # On a machine that is very busy nobody answers in that time either, and nothing is wrong.
  if has_replica_majority "$(query_self INFO replication)" 2; then return; fi
  : >"$isolated_file"
  send_to_self 'CONFIG SET min-replicas-max-lag 10' "CONFIG SET min-replicas-to-write $FENCE" >/dev/null
  preserve_aof
  log_message "takes no writes: $acked_count of $peer_count replicas and $reply_count of $SENTINEL_COUNT Sentinels are within reach"
}

# keep_writes: gives its append-only files second names. Within reach again it is told to copy its successor, sooner than a steward gets a hand
# into this pod, and what clients on this side have written would be gone without a trace.
preserve_aof() {
  [ -d "$DATA_DIR/$AOF_DIR" ] || return 0
  rm -rf "$preserved_dir"
  (umask 077 && mkdir -p "$preserved_dir") && ln "$DATA_DIR/$AOF_DIR"/* "$preserved_dir" ||
    log_message 'cannot set its files aside: if it is replaced, what it wrote last is lost'
}

# hand_in_writes: puts them where `vedette lost-writes` reads, under the config epoch before that of its successor (remains.ts).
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

lift_fence() {
  send_to_self "CONFIG SET min-replicas-max-lag $MIN_REPLICAS_MAX_LAG" "CONFIG SET min-replicas-to-write $MIN_REPLICAS" >/dev/null && rm -f "$isolated_file"
  log_message 'is within reach again'
}

# count_sentinels SECONDS: sets answers, and votes: how many name this node master. Side by side, for those out of reach say nothing.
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

# ------------------------------------------------------------------------------------------------------------- before the end

# How long clients are kept waiting after this has last said so: ms. Longer than any step that follows.
PAUSE_MS=15000
NEWLINE='
'

# tell_self COMMAND...: several through one redis-cli, for each process that is started costs clients a moment here.
send_to_self() { printf '%s\n' "$@" | query_self; }

# note_replicas INFO: sets replicas, how many there are, and roll_call: has those say who they are and what, through one redis-cli. Without
# the silent, each of which would cost all our patience, and without strangers, who would be told the password.
parse_replicas() {
  replica_count=$(printf '%s\n' "$1" | grep -c '^slave[0-9]*:.*state=online')
  role_queries=$(printf '%s\n%s\n' "$REDIS_NODES" "$1" | awk -F '[ ,=]' '
    NF == 3 { managed[$2 " " $3] }
    /^slave[0-9]+:.*state=online/ && ($2 " " $4) in managed && $10 + 0 <= 2 { print "connect", $2, $4; print "ECHO node," $2 "," $4; print "ROLE" }')
}

# pause_writes: sets lacking, how many replicas have not all that was written. They are asked: by themselves they tell once a second, and a
# master that is paused does not ask them (beforeSleep).
pause_writes() {
  lagging_count=$(send_to_self "CLIENT PAUSE $PAUSE_MS WRITE" 'INFO replication' "$role_queries" | awk -F '[,=]' -v replicas="$replica_count" '
    sub(/^master_repl_offset:/, "") { offset = $0 }
    /^slave[0-9]+:.*state=online/ { offsets[$2 " " $4] = $8 }
    $1 == "node" { address = $2 " " $3 }
    $0 == "connected" { getline; offsets[address] = $0 }
    END { for (address in offsets) if (offsets[address] + 0 < offset + 0) lagging++; print offset == "" ? replicas : lagging + 0 }')
}

# note_sentinels: sets to_ask, those that answer, the last one first: clients ask in order, and the one that leads is the last to tell of the new
# master. That one is leader, "host port", with leader_id. Little patience for the silent: a Sentinel on the same machine lingers for 3 s.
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

# fails_over: has one of the Sentinels begun a failover, or somebody asked for it before?
request_failover() {
  while read -r sentinel_host sentinel_port; do
    [ -n "$sentinel_host" ] || continue
    case $(query_server "$sentinel_host" "$sentinel_port" SENTINEL FAILOVER "$MASTER_NAME") in OK | *INPROG*) return 0 ;; esac
  done <<SENTINELS
$reachable_sentinels$unreachable_sentinels
SENTINELS
  return 1
}

# open_lines: to the leader, before clients wait: on a machine that is drained each process that is started then costs them 0.05 to 0.2 s. Its events
# come on descriptor 3; a redis-cli takes commands on 4 and answers on 5. Both end by themselves, so that no `read` waits for good.
connect_to_leader() {
  fifo_dir=$node_dir/lines
  rm -rf "$fifo_dir"
  [ -n "$leader" ] && mkdir "$fifo_dir" && mkfifo "$fifo_dir/events" "$fifo_dir/in" "$fifo_dir/out" || return 1
  (query_timeout=4 && query_server "${leader% *}" "${leader#* }" PSUBSCRIBE '*') >"$fifo_dir/events" 2>/dev/null </dev/null &
  (query_timeout=4 && query_server "${leader% *}" "${leader#* }") <"$fifo_dir/in" >"$fifo_dir/out" 2>/dev/null &
  exec 3<"$fifo_dir/events" 4<>"$fifo_dir/in" 5<"$fifo_dir/out" # 4 both ways: to write when it has ended is no SIGPIPE
  rm -rf "$fifo_dir"
  read -r word <&3 && [ "$word" = psubscribe ]
}

# note_followers INFO: sets them, "host port" of each replica. Fails with one that `spread` cannot tell: a stranger, or one that is silent.
list_replica_addresses() {
  replica_addresses=$(printf '%s\n' "$REDIS_NODES" "$1" | awk -F '[ ,=]' '
    NF == 3 { managed[$2 " " $3] }
    /^slave[0-9]+:/ { if (!(($2 " " $4) in managed) || $10 + 0 > 2) exit 1; print $2, $4 }')
}

# leader_promotes: follows it until it has told a replica to be master. Sets chosen, "host port", and epoch, which is in none of its replies before
# the switch: sentinelStartFailover tells `+new-epoch` right before `+try-failover`.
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

# chosen_obeys: waits until it answers as master. One question is always ahead, for the promotion ends the connection and may swallow one.
await_master_role() {
  case $NEWLINE$replica_addresses$NEWLINE in *"$NEWLINE$candidate$NEWLINE"*) ;; *) return 1 ;; esac # a stranger would be told the password
  printf '%s\n' "connect $candidate" ROLE ROLE >&4
  while read -r word <&5; do
    case $word in master) return 0 ;; slave) echo ROLE >&4 ;; esac
  done
  return 1
}

# at_each PLACES BUT COMMAND: has redis-cli give it at each "host port" but one.
print_for_each() {
  while read -r target; do
    [ -z "$target" ] || [ "$target" = "$2" ] || printf '%s\n' "connect $target" "$3"
  done <<PLACES
$1
PLACES
}

# spread: tells replicas and Sentinels what the leader has decided, as it will itself up to a second later (spread.ts). The steward would, but it may
# be leaving the same machine. Replicas first: a leader that hears its own decision back does not point them any more.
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

# promoted: sets successor, "host port" of another node that is master by now.
find_successor() {
  successor=$(send_to_self "CLIENT PAUSE $PAUSE_MS WRITE" "$role_queries" | awk -F, '$1 == "node" { address = $2 " " $3; getline; if ($1 == "master") { print address; exit } }')
  [ -n "$successor" ]
}

# is_left_to_us: is this the master, once no switchover moves it? Sets info. Two failovers that are asked for at once may get one config
# epoch. We write `leaving` and then look for a hold, a switchover does it the other way round: one of the two sees the other.
should_switch_over() {
  : >"$leaving_file"
  tries=0
  while info=$(query_self INFO replication); do
    case $info in *role:master*) ;; *) break ;; esac
    hold_until=0
    [ ! -s "$HOLD_FILE" ] || read -r hold_until _ <"$HOLD_FILE"
    # One that was killed leaves its hold.
    [ "$hold_until" -gt "$(date +%s)" ] && [ "$tries" -lt 50 ] || return 0
    tries=$((tries + 1))
    sleep 0.2
  done
  return 1
}

# await_successor: sets it, by asking the replicas.
await_successor() {
  tries=0
  until find_successor; do
    tries=$((tries + 1))
    [ "$tries" -le 100 ] || return 1
    sleep 0.05
  done
}

# follow SUCCESSOR: clients that wait are sent away: they have written nothing, and find the new master at once. The pause ends only for a replica:
# the steward or a Sentinel may end this connection, and redis-cli goes on without the command that it had sent.
demote_self() {
  case $(send_to_self "REPLICAOF $1" 'CLIENT KILL TYPE normal' 'CONFIG REWRITE' ROLE) in *slave*) query_self CLIENT UNPAUSE >/dev/null ;; esac
}

switch_over() {
  should_switch_over || return 0
  parse_replicas "$info"
  [ "$replica_count" -gt 0 ] || return 0 # nobody to hand over to
  prior_lost_writes=$(ls "$DATA_DIR/held/lost-writes" 2>/dev/null)
  probe_sentinels
  propagate='' reply=''
  if [ "${SPREAD_DECISION:-on}" = on ] && list_replica_addresses "$info" && connect_to_leader; then propagate=yes; fi
  tries=0
  while pause_writes && [ "$lagging_count" -gt 0 ] && [ "$tries" -lt 40 ]; do
    tries=$((tries + 1))
    sleep 0.05
    parse_replicas "$(query_self INFO replication)" # one may have fallen silent
  done
  if [ -n "$propagate" ]; then echo "SENTINEL FAILOVER $MASTER_NAME" >&4 && read -r reply <&5; fi
  case $reply in
    OK | *INPROG*) ;;
    *) request_failover || { log_message 'ends as master: no Sentinel begins a failover'; return; } ;;
  esac
  if [ "$reply" = OK ] && await_promotion && await_master_role; then
    successor=$candidate
  elif await_successor; then
    propagate=''
  else
    log_message 'ends as master: the Sentinels have promoted no other node in time'
    return
  fi
  # Whatever is set aside of this node's files from now on has nothing that its successor lacks: the next start of the pod throws it away.
  [ "$lagging_count" -gt 0 ] || printf '%s\n' "$prior_lost_writes" >"$node_dir/handed-over"
  [ -z "$propagate" ] || propagate_decision
  demote_self "$successor"
  log_message "has handed over to $successor"
}

# hold LINE: keeps it from starting as master, for whoever is about to move the master; refused while it hands over by itself.
set_restart_hold() {
  # Atomically: the start script reads an empty file as no hold.
  { printf '%s\n' "$1" >"$HOLD_FILE.$$" && mv -f "$HOLD_FILE.$$" "$HOLD_FILE"; } || exit 1
  [ -e "$leaving_file" ] || return 0
  rm -f "$HOLD_FILE"
  echo 'its pod ends, and hands the master over by itself' >&2
  exit 1
}

case $2 in
  hold) set_restart_hold "$3" ;;
  serve) run_server ;;
  end) stop_server "$3" "$4" ;;
  lives) ! is_server_alive || echo "$pid" ;;
  started) is_started ;;
  ready) check_ready ;;
  hand-over) switch_over ;;
esac
