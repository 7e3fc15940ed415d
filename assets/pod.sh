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
patience=3 # s

ask() { # ask HOST PORT COMMAND...
  ask_host=$1 ask_port=$2
  shift 2
  if [ -s "$node_dir/secret" ]; then
    IFS= read -r REDISCLI_AUTH <"$node_dir/secret" # each time: it may have been changed since
    export REDISCLI_AUTH
  fi
  timeout "$patience" "$REDIS_CLI" -h "$ask_host" -p "$ask_port" ${CLI_USER:+--user "$CLI_USER"} \
    ${TLS_CA:+--tls --cacert "$TLS_CA" --cert "$TLS_CERT" --key "$TLS_KEY"} "$@" 2>/dev/null 4>&- # or busybox's timeout keeps `open_lines` open
}
ask_self() { ask "${LOCAL_HOST:-127.0.0.1}" "$PORT" "$@"; }
# To the log of the server.
say() { printf '%s vedette[%s]: %s\n' "$(LC_ALL=C date '+%d %b %Y %H:%M:%S')" "$NODE" "$*" >"/proc/$(cut -d' ' -f1 "$PID_FILE")/fd/1"; }

started() {
  [ ! -e "$stopped" ] || return 0 # it is meant to say nothing
  case $(ask_self PING) in PONG | LOADING* | BUSY* | MASTERDOWN*) ;; *) return 1 ;; esac
}

ready() {
  info=$(ask_self INFO replication)
  case $info in
    *role:master*) guard "$info" ;;
    *master_link_status:up*)
      [ ! -d "$last_writes" ] || hand_in_writes
      [ ! -e "$cut_off" ] || lift
      ;;
    *) return 1 ;;
  esac
}

# ------------------------------------------------------------------------------------------------------- its life

stopped=$node_dir/stopped
is_ready=$node_dir/ready
leaving=$node_dir/leaving

# remind PID: tells a server to end until it has. It refuses while it writes its first append-only file, as after each full copy, and does not
# come back to it (finishShutdown).
remind() {
  while kill -TERM "$1" 2>/dev/null; do sleep 1; done
}

serve() {
  ending='' server=''
  rm -f "$leaving"
  trap 'ending=yes; [ -z "$server" ] || { remind "$server" & }' TERM INT
  while :; do
    while [ -e "$stopped" ] && [ -z "$ending" ]; do
      sleep 0.2 &
      wait $!
    done
    [ -z "$ending" ] || exit 0
    sh "${0%/*}/node-start.sh" "$node_dir" &
    server=$!
    [ "$KIND" != redis ] || watch "$server" &
    # A signal ends the wait, not the server.
    while wait "$server"; code=$?; kill -0 "$server" 2>/dev/null; do :; done
    server=''
    # Nothing else ends with 0 than a server that was told to, and has saved what it had.
    if [ "$code" -eq 0 ] && [ "$KIND" = redis ]; then : >"$node_dir/clean-stop"; fi
    [ -e "$stopped" ] || exit "$code"
  done
}

# watch PID: looks at a data node for as long as it lives. A master more often: it has to find out that it is cut off before others promote
# another one.
watch() {
  rm -f "$is_ready" "$cut_off" # a server that starts has a fence of its own, which is not to be lifted for what the one before it saw
  while kill -0 "$1" 2>/dev/null; do
    pause=1
    if ready; then
      [ -e "$is_ready" ] || : >"$is_ready"
      case $info in *role:master*) ;; *) pause=3 ;; esac
    elif [ -e "$is_ready" ]; then
      rm -f "$is_ready"
    fi
    sleep "$pause"
  done
  rm -f "$is_ready"
}

# lives: is the process of the pid file still there? Sets pid. A pid alone may be another's by now.
lives() {
  pid='' identity='' stat=''
  { read -r pid identity _ <"$PID_FILE" && read -r stat <"/proc/$pid/stat"; } 2>/dev/null || return 1
  # shellcheck disable=SC2086 # its words, from the third on: before them is a name that may hold anything
  set -- ${stat##*') '}
  [ "$1" != Z ] && [ "${20}" = "$identity" ]
}

# end SIGNAL SECONDS: prints already, gone, or living. The time begins anew for as long as it comes further with saving.
end() {
  : >"$stopped"
  if ! lives; then
    echo already
    return
  fi
  kill "-$1" "$pid"
  [ "$1" = KILL ] || kill -CONT "$pid" # one that is frozen sees the signal only once it goes on
  left=$(($2 * 10)) saved=''
  while lives; do
    if [ "$left" -le 0 ]; then
      echo living
      return
    fi
    left=$((left - 1))
    [ $((left % 10)) -ne 1 ] || kill "-$1" "$pid" 2>/dev/null # as `remind` does
    if now=$(ls -l "${DATA_DIR:-}"/temp-* 2>/dev/null) && [ "$now" != "$saved" ]; then saved=$now left=$(($2 * 10)); fi
    sleep 0.1
  done
  echo gone
}

# ---------------------------------------------------------------------------------------------------- a machine that is cut off

# A master that is cut off together with clients would go on taking their writes, and a failover on the other side throws them away. It only refuses
# writes: who is master stays the Sentinels' business.
cut_off=$node_dir/cut-off
last_writes=${DATA_DIR:-}/held/cut-off

# heard INFO SECONDS: have most of its replicas answered so lately? They do each second. Sets others and hearing.
heard() {
  others=$(($(printf '%s\n' "$REDIS_NODES" | grep -c .) - 1))
  hearing=$(printf '%s\n' "$1" | awk -F 'lag=' -v most="$2" '/^slave[0-9]+:.*state=online/ && $2 + 0 <= most { n++ } END { print n + 0 }')
  [ "$others" -eq 0 ] || [ $((hearing * 2)) -gt "$others" ]
}

# guard INFO: most of its replicas hear it, or a majority of the Sentinels answers, or it takes no writes. Replicas alone do not tell, for one
# may be on the same machine; nor do Sentinels, which may all be starting anew while nothing is wrong.
guard() {
  if [ -e "$cut_off" ]; then
    # Within reach again it may have been replaced: then it waits until it is told. Replicas would follow the other one.
    if heard "$1" 2 || { count_sentinels 2 && [ "$votes" -ge "$MAJORITY" ]; }; then lift; fi
    return
  fi
  # Its replicas follow it still, and so get all that it took.
  if [ -d "$last_writes" ] && heard "$1" 1; then rm -rf "$last_writes"; fi
  # Two seconds until replicas are missed, one until the next look, and these: it is closed before the others' five of down-after are over.
  if heard "$1" 1 || { count_sentinels 1.5 && [ "$answers" -ge "$MAJORITY" ]; }; then return; fi
  # On a machine that is very busy nobody answers in that time either, and nothing is wrong.
  if heard "$(ask_self INFO replication)" 2; then return; fi
  : >"$cut_off"
  tell_self 'CONFIG SET min-replicas-max-lag 10' "CONFIG SET min-replicas-to-write $FENCE" >/dev/null
  keep_writes
  say "takes no writes: $hearing of $others replicas and $answers of $SENTINEL_COUNT Sentinels are within reach"
}

# keep_writes: gives its append-only files second names. Within reach again it is told to copy its successor, sooner than a steward gets a hand
# into this pod, and what clients on this side have written would be gone without a trace.
keep_writes() {
  [ -d "$DATA_DIR/$AOF_DIR" ] || return 0
  rm -rf "$last_writes"
  (umask 077 && mkdir -p "$last_writes") && ln "$DATA_DIR/$AOF_DIR"/* "$last_writes" ||
    say 'cannot set its files aside: if it is replaced, what it wrote last is lost'
}

# hand_in_writes: puts them where `vedette lost-writes` reads, under the config epoch before that of its successor (remains.ts).
hand_in_writes() {
  epoch=$(
    printf '%s\n' "$SENTINELS" | while read -r s_host s_port; do
      [ -z "$s_host" ] || ask "$s_host" "$s_port" SENTINEL MASTER "$MASTER_NAME" </dev/null
    done | awk '$0 == "config-epoch" { getline; if ($0 + 0 > most) most = $0 + 0 } END { print most - 1 }'
  )
  kept=$DATA_DIR/held/lost-writes
  [ "$epoch" -ge 0 ] && (umask 077 && mkdir -p "$kept") || return 0
  for file in "$last_writes"/*; do
    [ ! -f "$file" ] || { rm -f "$kept/$epoch.${file##*/}" && mv "$file" "$kept/$epoch.${file##*/}"; } || return 0
  done
  rm -rf "$last_writes"
}

lift() {
  tell_self "CONFIG SET min-replicas-max-lag $MIN_REPLICAS_MAX_LAG" "CONFIG SET min-replicas-to-write $MIN_REPLICAS" >/dev/null && rm -f "$cut_off"
  say 'is within reach again'
}

# count_sentinels SECONDS: sets answers, and votes: how many name this node master. Side by side, for those out of reach say nothing.
count_sentinels() {
  patience=$1
  said=$(
    while read -r s_host s_port; do
      [ -z "$s_host" ] || ask "$s_host" "$s_port" SENTINEL GET-MASTER-ADDR-BY-NAME "$MASTER_NAME" | tr '\n' ' ' | sed 's/$/\n/' &
    done <<SENTINELS
$SENTINELS
SENTINELS
    wait
  )
  answers=$(printf '%s\n' "$said" | grep -c .)
  votes=$(printf '%s\n' "$said" | grep -c "^$ADDRESS *\$")
  patience=3
}

# ------------------------------------------------------------------------------------------------------------- before the end

# How long clients are kept waiting after this has last said so: ms. Longer than any step that follows.
PAUSE=15000
NEWLINE='
'

# tell_self COMMAND...: several through one redis-cli, for each process that is started costs clients a moment here.
tell_self() { printf '%s\n' "$@" | ask_self; }

# note_replicas INFO: sets replicas, how many there are, and roll_call: has those say who they are and what, through one redis-cli. Without
# the silent, each of which would cost all our patience, and without strangers, who would be told the password.
note_replicas() {
  replicas=$(printf '%s\n' "$1" | grep -c '^slave[0-9]*:.*state=online')
  roll_call=$(printf '%s\n%s\n' "$REDIS_NODES" "$1" | awk -F '[ ,=]' '
    NF == 3 { ours[$2 " " $3] }
    /^slave[0-9]+:.*state=online/ && ($2 " " $4) in ours && $10 + 0 <= 2 { print "connect", $2, $4; print "ECHO node," $2 "," $4; print "ROLE" }')
}

# pause_writes: sets lacking, how many replicas have not all that was written. They are asked: by themselves they tell once a second, and a
# master that is paused does not ask them (beforeSleep).
pause_writes() {
  lacking=$(tell_self "CLIENT PAUSE $PAUSE WRITE" 'INFO replication' "$roll_call" | awk -F '[,=]' -v replicas="$replicas" '
    sub(/^master_repl_offset:/, "") { offset = $0 }
    /^slave[0-9]+:.*state=online/ { has[$2 " " $4] = $8 }
    $1 == "node" { at = $2 " " $3 }
    $0 == "connected" { getline; has[at] = $0 }
    END { for (at in has) if (has[at] + 0 < offset + 0) lacking++; print offset == "" ? replicas : lacking + 0 }')
}

# note_sentinels: sets to_ask, those that answer, the last one first: clients ask in order, and the one that leads is the last to tell of the new
# master. That one is leader, "host port", with leader_id. Little patience for the silent: a Sentinel on the same machine lingers for 3 s.
note_sentinels() {
  to_ask='' silent='' leader=''
  while read -r s_host s_port; do
    if [ -n "$s_host" ] && id=$(patience=1 && ask "$s_host" "$s_port" SENTINEL MYID </dev/null); then
      leader="$s_host $s_port" leader_id=$id
      to_ask=$leader$NEWLINE$to_ask
    else
      silent="$s_host $s_port$NEWLINE$silent"
    fi
  done <<SENTINELS
$SENTINELS
SENTINELS
}

# fails_over: has one of the Sentinels begun a failover, or somebody asked for it before?
fails_over() {
  while read -r s_host s_port; do
    [ -n "$s_host" ] || continue
    case $(ask "$s_host" "$s_port" SENTINEL FAILOVER "$MASTER_NAME") in OK | *INPROG*) return 0 ;; esac
  done <<SENTINELS
$to_ask$silent
SENTINELS
  return 1
}

# open_lines: to the leader, before clients wait: on a machine that is drained each process that is started then costs them 0.05 to 0.2 s. Its events
# come on descriptor 3; a redis-cli takes commands on 4 and answers on 5. Both end by themselves, so that no `read` waits for good.
open_lines() {
  lines=$node_dir/lines
  rm -rf "$lines"
  [ -n "$leader" ] && mkdir "$lines" && mkfifo "$lines/events" "$lines/in" "$lines/out" || return 1
  (patience=4 && ask "${leader% *}" "${leader#* }" PSUBSCRIBE '*') >"$lines/events" 2>/dev/null </dev/null &
  (patience=4 && ask "${leader% *}" "${leader#* }") <"$lines/in" >"$lines/out" 2>/dev/null &
  exec 3<"$lines/events" 4<>"$lines/in" 5<"$lines/out" # 4 both ways: to write when it has ended is no SIGPIPE
  rm -rf "$lines"
  read -r word <&3 && [ "$word" = psubscribe ]
}

# note_followers INFO: sets them, "host port" of each replica. Fails with one that `spread` cannot tell: a stranger, or one that is silent.
note_followers() {
  followers=$(printf '%s\n' "$REDIS_NODES" "$1" | awk -F '[ ,=]' '
    NF == 3 { ours[$2 " " $3] }
    /^slave[0-9]+:/ { if (!(($2 " " $4) in ours) || $10 + 0 > 2) exit 1; print $2, $4 }')
}

# leader_promotes: follows it until it has told a replica to be master. Sets chosen, "host port", and epoch, which is in none of its replies before
# the switch: sentinelStartFailover tells `+new-epoch` right before `+try-failover`.
leader_promotes() {
  channel='' entered='' epoch=''
  while read -r word _ c_host c_port _ <&3; do
    case $channel in
      +new-epoch) entered=$word ;;
      +try-failover) epoch=$entered ;;
      +failover-state-wait-promotion) chosen="$c_host $c_port" && [ -n "$epoch" ]; return ;;
      -failover-abort-*) break ;;
    esac
    channel=$word
  done
  return 1
}

# chosen_obeys: waits until it answers as master. One question is always ahead, for the promotion ends the connection and may swallow one.
chosen_obeys() {
  case $NEWLINE$followers$NEWLINE in *"$NEWLINE$chosen$NEWLINE"*) ;; *) return 1 ;; esac # a stranger would be told the password
  printf '%s\n' "connect $chosen" ROLE ROLE >&4
  while read -r word <&5; do
    case $word in master) return 0 ;; slave) echo ROLE >&4 ;; esac
  done
  return 1
}

# at_each PLACES BUT COMMAND: has redis-cli give it at each "host port" but one.
at_each() {
  while read -r place; do
    [ -z "$place" ] || [ "$place" = "$2" ] || printf '%s\n' "connect $place" "$3"
  done <<PLACES
$1
PLACES
}

# spread: tells replicas and Sentinels what the leader has decided, as it will itself up to a second later (spread.ts). The steward would, but it may
# be leaving the same machine. Replicas first: a leader that hears its own decision back does not point them any more.
spread() {
  hello="${leader% *},${leader#* },$leader_id,$epoch,$MASTER_NAME,${chosen% *},${chosen#* },$epoch"
  {
    printf '%s\n' "connect ${LOCAL_HOST:-127.0.0.1} $PORT" "REPLICAOF $chosen" 'CLIENT KILL TYPE normal'
    at_each "$followers" "$chosen" "REPLICAOF $chosen"
    at_each "$to_ask" "$leader" "PUBLISH __sentinel__:hello $hello"
    at_each "$followers" "$chosen" 'CONFIG REWRITE'
  } >&4
  exec 4>&-
  while read -r _ <&5; do :; done
}

# promoted: sets successor, "host port" of another node that is master by now.
promoted() {
  successor=$(tell_self "CLIENT PAUSE $PAUSE WRITE" "$roll_call" | awk -F, '$1 == "node" { at = $2 " " $3; getline; if ($1 == "master") { print at; exit } }')
  [ -n "$successor" ]
}

# is_left_to_us: is this the master, once no switchover moves it? Sets info. Two failovers that are asked for at once may get one config
# epoch. We write `leaving` and then look for a hold, a switchover does it the other way round: one of the two sees the other.
is_left_to_us() {
  : >"$leaving"
  tries=0
  while info=$(ask_self INFO replication); do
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
  until promoted; do
    tries=$((tries + 1))
    [ "$tries" -le 100 ] || return 1
    sleep 0.05
  done
}

# follow SUCCESSOR: clients that wait are sent away: they have written nothing, and find the new master at once. The pause ends only for a replica:
# the steward or a Sentinel may end this connection, and redis-cli goes on without the command that it had sent.
follow() {
  case $(tell_self "REPLICAOF $1" 'CLIENT KILL TYPE normal' 'CONFIG REWRITE' ROLE) in *slave*) ask_self CLIENT UNPAUSE >/dev/null ;; esac
}

hand_over() {
  is_left_to_us || return 0
  note_replicas "$info"
  [ "$replicas" -gt 0 ] || return 0 # nobody to hand over to
  held=$(ls "$DATA_DIR/held/lost-writes" 2>/dev/null)
  note_sentinels
  spreads='' answer=''
  if [ "${SPREAD_DECISION:-on}" = on ] && note_followers "$info" && open_lines; then spreads=yes; fi
  tries=0
  while pause_writes && [ "$lacking" -gt 0 ] && [ "$tries" -lt 40 ]; do
    tries=$((tries + 1))
    sleep 0.05
    note_replicas "$(ask_self INFO replication)" # one may have fallen silent
  done
  if [ -n "$spreads" ]; then echo "SENTINEL FAILOVER $MASTER_NAME" >&4 && read -r answer <&5; fi
  case $answer in
    OK | *INPROG*) ;;
    *) fails_over || { say 'ends as master: no Sentinel begins a failover'; return; } ;;
  esac
  if [ "$answer" = OK ] && leader_promotes && chosen_obeys; then
    successor=$chosen
  elif await_successor; then
    spreads=''
  else
    say 'ends as master: the Sentinels have promoted no other node in time'
    return
  fi
  # Whatever is set aside of this node's files from now on has nothing that its successor lacks: the next start of the pod throws it away.
  [ "$lacking" -gt 0 ] || printf '%s\n' "$held" >"$node_dir/handed-over"
  [ -z "$spreads" ] || spread
  follow "$successor"
  say "has handed over to $successor"
}

# hold LINE: keeps it from starting as master, for whoever is about to move the master; refused while it hands over by itself.
hold() {
  # Atomically: the start script reads an empty file as no hold.
  { printf '%s\n' "$1" >"$HOLD_FILE.$$" && mv -f "$HOLD_FILE.$$" "$HOLD_FILE"; } || exit 1
  [ -e "$leaving" ] || return 0
  rm -f "$HOLD_FILE"
  echo 'its pod ends, and hands the master over by itself' >&2
  exit 1
}

case $2 in
  hold) hold "$3" ;;
  serve) serve ;;
  end) end "$3" "$4" ;;
  lives) ! lives || echo "$pid" ;;
  started) started ;;
  ready) ready ;;
  hand-over) hand_over ;;
esac
