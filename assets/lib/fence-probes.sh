# Probes the Sentinels and the data nodes for the isolation fence, and decides from their replies whether this node is
# isolated. See docs/decisions/isolation-fence.md.
#
# Reads: SENTINELS, REDIS_NODES, ADDRESS, LOCAL_HOST, PORT, MASTER_NAME, MAJORITY, QUORUM, FENCE_DOWN_AFTER,
#        FENCE_MIN_DOWN_AFTER, now_ms, proc_net
# Sets:  down_after, probe_interval, fence_not_before (all in ms), sentinel_keys, peer_keys
#
# Each probe has a key: `self`, sN for a Sentinel or nN for another data node. Its state is in the variables
# FIELD_KEY: `pid`, `target`, `started`, `heard` (the time of its last valid reply), and for a Sentinel `due` and
# `down_after`.

down_after=0 sentinel_keys='' peer_keys='' table_read_at=-3000 retransmitting_ports=''

# run_probe KEY HOST PORT COMMAND: repeats COMMAND every `probe_interval` on one connection, and prints each reply as one
# line that ends with KEY. Starting a redis-cli for each query would cost far more CPU time, and would be slow on a busy
# host. Reconnects at most once per second. Runs in the background until SIGTERM.
run_probe() {
  local pause_pid
  timeout_command='' # update_probes replaces a connection that hangs
  sleep 1 &
  trap 'kill -KILL $!; exit' TERM
  while :; do
    pause_pid=$!
    query_server "$2" "$3" -d ' ' -D " $1$nl" -i "0.$probe_interval" <<COMMANDS &
CLIENT SETNAME vedette-fence
2000000000 $4
COMMANDS
    wait $!
    # A failover closes these connections. Do not compete with it for CPU time.
    sleep "0.$probe_interval" &
    wait $! "$pause_pid"
    sleep 1 &
  done
}

# stop_probes KEY...: stops those of the probes that are running.
stop_probes() {
  local stopped_key probe_pid
  for stopped_key; do
    eval "probe_pid=\${pid_$stopped_key:-} pid_$stopped_key='' target_$stopped_key=''"
    [ -z "$probe_pid" ] || { kill "$probe_pid" && wait "$probe_pid"; } 2>/dev/null
  done
}

# is_retransmitting PORT: succeeds if TCP is repeating a packet to this port on any host, or if that is unknown. Reads the
# socket table at most every 3 s. Column 7 counts the retransmissions, and timer 04 runs if a packet cannot even be sent.
is_retransmitting() {
  if [ $((now_ms - table_read_at)) -ge 3000 ]; then
    table_read_at=$now_ms
    retransmitting_ports=$(awk '$6 ~ /^04/ || $7 ~ /^0+[1-9A-F]/ { sub(/.*:/, "", $3); print $3 }' "$proc_net"/tcp* 2>/dev/null) ||
      retransmitting_ports=unknown
  fi
  case $retransmitting_ports in '') return 1 ;; unknown | *"$(printf %04X "$1")"*) ;; *) return 1 ;; esac
}

# ensure_probe KEY HOST PORT COMMAND: starts the probe, which writes to descriptor 3. Restarts it if its settings have
# changed, or after 3 s without a reply if packets are lost: TCP can take minutes to resume a connection after a partition.
# Otherwise the server or this host is slow, and a new process and TLS handshake would add to that, so it waits 30 s.
ensure_probe() {
  local target started heard silence
  target='' started=0 heard=0
  eval "target=\${target_$1:-} started=\${started_$1:-0} heard=\${heard_$1:-0}"
  silence=$((now_ms - (heard > started ? heard : started)))
  if [ "$target" = "$2 $3 $probe_interval" ] && [ "$silence" -lt 30000 ]; then
    [ "$silence" -ge 3000 ] && [ "$1" != self ] && is_retransmitting "$3" || return 0
  fi
  stop_probes "$1"
  run_probe "$@" >&3 2>/dev/null &
  eval "pid_$1=\$! target_$1=\"\$2 \$3 \$probe_interval\" started_$1=\$now_ms"
}

# update_fence_timing: sets `down_after` to the lowest value that the configuration or any Sentinel has, and derives
# `probe_interval`. A pod keeps its configuration until it is replaced, so only the Sentinels can report a new value in
# time. Mirrors getFenceTiming in src/config/settings/fence-timing.ts.
update_fence_timing() {
  local lowest
  lowest=$FENCE_DOWN_AFTER
  for key in $sentinel_keys; do
    eval "value=\${down_after_$key:-$lowest}"
    lowest=$((value < lowest ? value : lowest))
  done
  [ "$lowest" -ne "$down_after" ] || return 0
  # The probes restart with the new interval, and need time to connect.
  # shellcheck disable=SC2034 # isolation-fence.sh reads fence_not_before
  down_after=$lowest probe_interval=$((lowest / 10)) fence_not_before=$((now_ms + lowest / 2))
}

# update_probes: makes the probes match the current settings.
update_probes() {
  local previous_keys
  update_fence_timing
  previous_keys="$sentinel_keys $peer_keys" sentinel_keys='' peer_keys=''
  ensure_probe self "${LOCAL_HOST:-127.0.0.1}" "$PORT" ROLE
  # shellcheck disable=SC2086 # a host and a port for each Sentinel
  set -- $SENTINELS
  while [ $# -gt 0 ]; do
    ensure_probe "s$#" "$1" "$2" "SENTINEL MASTER $MASTER_NAME"
    sentinel_keys="$sentinel_keys s$#"
    shift 2
  done
  # shellcheck disable=SC2086 # an ID, a host and a port for each node
  set -- $REDIS_NODES
  while [ $# -gt 0 ]; do
    [ "$2 $3" = "$ADDRESS" ] || { ensure_probe "n$#" "$2" "$3" ROLE; peer_keys="$peer_keys n$#"; }
    shift 3
  done
  for key in $previous_keys; do
    case "$sentinel_keys$peer_keys " in *" $key "*) ;; *) stop_probes "$key" ;; esac
  done
}

# record_sentinel_reply KEY FIELD...: records a reply to SENTINEL MASTER. Sets `due_KEY` to the time at which half of
# that Sentinel's down-after will have passed, unless this node answers its PING.
record_sentinel_reply() {
  local monitored flags waited last_reply reported field
  key=$1 monitored="${5:-} ${7:-}" flags='' waited='' last_reply='' reported=''
  shift
  field=''
  for value; do
    case $field in
      flags) flags=$value ;;
      last-ping-sent) waited=$value ;;
      last-ok-ping-reply) last_reply=$value ;;
      down-after-milliseconds) reported=$value && break ;;
    esac
    field=$value
  done
  # The same elapsed time as in sentinelCheckSubjectivelyDown.
  case $waited,$flags in 0,*disconnected*) waited=$last_reply ;; esac
  # After a promotion, the Sentinels report on the previous master until they switch.
  [ "$monitored" = "$ADDRESS" ] || waited=0
  for value in "$waited" "$reported"; do
    case $value in '' | 0?* | *[!0-9]*) return 0 ;; esac
  done
  reported=$((reported > FENCE_MIN_DOWN_AFTER ? reported : FENCE_MIN_DOWN_AFTER))
  eval "heard_$key=$now_ms due_$key=$((now_ms - waited + reported / 2)) down_after_$key=$reported"
  [ "$reported" -ge "$down_after" ] || update_probes
}

# record_reply LINE: records a line from a probe. Sets `role` to master or slave if the line is from this node, and
# empties it otherwise.
record_reply() {
  role=''
  set -f
  # shellcheck disable=SC2086 # split the reply into its fields
  set -- $1
  set +f
  for key; do :; done
  case $key in *[!a-z0-9]*) return 0 ;; esac # the key becomes part of a variable name
  case ${1:-}:$key in
    master:self | slave:self) role=$1 && eval "heard_$key=$now_ms" ;;
    slave:n*) eval "heard_$key=$now_ms" ;;
    master:n*) eval "started_$key=$now_ms" ;; # not a replica, but the connection works
    name:s*) record_sentinel_reply "$key" "$@" ;;
  esac
}

# is_isolated: succeeds if the Sentinels may soon replace this node, if it is the master.
# A Sentinel is in contact if it has replied within half of down-after, and has not waited that long for this node. If
# too many are silent, they may only be restarting. They cannot be on the other side of a partition with a replica to
# promote as long as all replicas reply.
# Sets `contact_count`, `waiting_count` (the Sentinels that reply but cannot reach this node), `replica_count` (the
# replicas that reply) and `peer_count`.
is_isolated() {
  local heard due
  contact_count=0 waiting_count=0 replica_count=0 peer_count=0 heard=0 due=0
  for key in $sentinel_keys $peer_keys; do
    case $key in n*) peer_count=$((peer_count + 1)) ;; esac
    eval "heard=\${heard_$key:-0} due=\${due_$key:-0}"
    [ "$heard" -gt 0 ] && [ $((now_ms - heard)) -le $((down_after / 2)) ] || continue
    case $key in
      n*) replica_count=$((replica_count + 1)) ;;
      *) if [ "$now_ms" -le "$due" ]; then contact_count=$((contact_count + 1)); else waiting_count=$((waiting_count + 1)); fi ;;
    esac
  done
  [ "$peer_count" -gt 0 ] || return 1 # no other node can be promoted
  [ "$waiting_count" -lt "$QUORUM" ] || return 0
  [ "$contact_count" -lt "$MAJORITY" ] && { [ "$waiting_count" -gt 0 ] || [ "$replica_count" -lt "$peer_count" ]; }
}
