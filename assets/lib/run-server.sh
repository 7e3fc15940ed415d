# Runs and stops the server in a pod, and checks whether it has started and is ready.
#
# Reads: node_dir, CONF, KIND, PID_FILE, WAIT_FILE, DATA_DIR, IN_POD, MOUNTED_TLS_DIR, TLS_CA, TLS_CERT, TLS_KEY, owner_pid, starting_file
# Sets:  leaving_file

stopped_file=$node_dir/stopped
failed_file=$node_dir/failed
ready_file=$node_dir/ready
leaving_file=$node_dir/leaving
saved_stop_file=$node_dir/clean-stop.saved
ARCHIVE_WAIT=20

# is_started: succeeds if the server replies to PING, even with a LOADING, BUSY or MASTERDOWN error.
is_started() {
  # A new container would not help a server that is stopped or waiting, and would interrupt a repair.
  if [ -e "$stopped_file" ] || [ -e "$failed_file" ] || [ -e "${WAIT_FILE:-}" ]; then return 0; fi
  case $(query_self PING) in PONG | LOADING* | BUSY* | MASTERDOWN*) ;; *) return 1 ;; esac
}

# check_ready [QUERY_FUNCTION]: succeeds if the node is a master, or a replica in sync that has rewritten its AOF after a start from the
# RDB file. A standby's node needs only the source's data, because its link times out while the source is idle or lost.
# Sets `ready_info` to the server's reply.
check_ready() {
  ready_info=$("${1:-query_self}" INFO replication)
  case $ready_info in
    *role:master*) ;;
    *master_link_status:up*) [ ! -e "$rdb_start_file" ] || is_aof_complete ;;
    *master_sync_in_progress:0*) is_fed_by_archive "${ready_info#*master_replid:}" ;;
    *) return 1 ;;
  esac
}

# copy_tls_files: copies the pod's mounted certificate files to TLS_CA, TLS_CERT and TLS_KEY, which the scripts connect with.
# Kubernetes replaces the mounted files at any time, possibly with those of a root CA that no running server trusts.
# Sets `copied_certificates`.
copy_tls_files() {
  local tls_file
  [ -n "${MOUNTED_TLS_DIR:-}" ] || return 0
  copied_certificates=$(print_mounted_certificates)
  for tls_file in "$TLS_CA" "$TLS_CERT" "$TLS_KEY"; do
    (umask 077 && cat "$MOUNTED_TLS_DIR/${tls_file##*/}" >"$tls_file.tmp") && mv -f "$tls_file.tmp" "$tls_file" || copied_certificates=''
  done
}

# print_mounted_certificates: prints the mounted CA and certificate.
print_mounted_certificates() { cat "$MOUNTED_TLS_DIR/${TLS_CA##*/}" "$MOUNTED_TLS_DIR/${TLS_CERT##*/}"; }

# follow_tls_files: copies the mounted files if they have changed, once the server accepts them or while it waits to start.
follow_tls_files() {
  [ -n "${MOUNTED_TLS_DIR:-}" ] && [ "$(print_mounted_certificates)" != "$copied_certificates" ] || return 0
  if [ -e "$WAIT_FILE" ] || (
    TLS_CA=$MOUNTED_TLS_DIR/${TLS_CA##*/} TLS_CERT=$MOUNTED_TLS_DIR/${TLS_CERT##*/} TLS_KEY=$MOUNTED_TLS_DIR/${TLS_KEY##*/}
    [ "$(query_self PING)" = PONG ]
  ); then copy_tls_files; fi
}

# terminate_server PID: sends SIGTERM every second until the server exits. Redis refuses to shut down while it writes
# its initial AOF, as it does after every full resync, and does not retry (finishShutdown in the Redis source).
terminate_server() {
  while kill -TERM "$1" 2>/dev/null; do sleep 1; done
}

# begin_termination: handles SIGTERM and SIGINT. Sets `terminating`, and `is_saving` if the server will save before it exits.
begin_termination() {
  local was_terminating
  was_terminating=$terminating terminating=yes
  [ -n "$server_pid" ] || return 0
  if [ -z "$was_terminating" ] && [ "$KIND" = redis ] && will_save_on_sigterm; then is_saving=yes; fi
  terminate_server "$server_pid" &
}

# should_retry_in_container EXIT_CODE: succeeds if the pod's container must outlive a server that exited with this code.
# Repairs run in the container, which CrashLoopBackOff would take away. A killed server (137) needs no repair, and only
# Kubernetes can report that it exceeded its memory limit.
should_retry_in_container() { [ -n "${IN_POD:-}" ] && [ -z "$terminating" ] && [ "$1" -ne 0 ] && [ "$1" -ne 137 ]; }

# wait_before_retry EXIT_CODE SECONDS: waits after a server has run for SECONDS and failed. The delay doubles from 1 s up
# to 60 s, because a server that is loading looks alive to the Sentinels. As in Kubernetes, a run of ten minutes resets
# it. `vedette start` ends the wait by deleting the file `failed`.
# Sets `retry_delay`.
wait_before_retry() {
  local token phase seconds_left
  [ "$2" -lt 600 ] || retry_delay=1
  rm -f "$ready_file"
  true >"$failed_file"
  if [ -e "$starting_file" ]; then token=server-failed:startup phase=' during startup'; else token=server-failed phase=''; fi
  log_event "$token" "it failed with exit code $1$phase, and the next attempt is in $retry_delay s"
  seconds_left=$retry_delay
  while [ -z "$terminating" ] && [ ! -e "$stopped_file" ] && [ "$seconds_left" -gt 0 ]; do
    sleep 1 &
    wait $!
    seconds_left=$((seconds_left - 1))
    [ -e "$failed_file" ] || break
  done
  rm -f "$failed_file"
  retry_delay=$((retry_delay < 30 ? retry_delay * 2 : 60))
}

# wait_while_stopped: waits until the file `stopped` is deleted or the runner is terminating.
wait_while_stopped() {
  [ -e "$stopped_file" ] || return 0
  [ -z "${IN_POD:-}" ] || log_event server-stopped 'it was stopped on request'
  retry_delay=1
  while [ -e "$stopped_file" ] && [ -z "$terminating" ]; do
    sleep 0.2 &
    wait $!
  done
}

# run_server: runs node-start.sh and exits with the server's exit code. It starts the server again instead if it was
# stopped on request, or if it failed in a pod.
# Sets `server_pid`.
run_server() {
  local started_at exit_code
  terminating='' is_saving='' server_pid='' retry_delay=1
  rm -f "$leaving_file"
  # These files outlive a container, and the next container assigns the same PIDs again.
  [ -z "${IN_POD:-}" ] || rm -f "$PID_FILE" "$PID_FILE".* "$ready_file" "$failed_file"
  trap begin_termination TERM INT
  while :; do
    wait_while_stopped
    started_at=$(date +%s)
    [ -z "$terminating" ] || exit 0
    copy_tls_files
    sh "${0%/*}/node-start.sh" "$node_dir" &
    server_pid=$!
    [ "$KIND" != redis ] || [ -z "${IN_POD:-}" ] || watch_server "$server_pid" &
    [ "$KIND" != redis ] || guard_master "$server_pid" &
    # A signal interrupts `wait`, so repeat it until the server has exited.
    while wait "$server_pid"; exit_code=$?; kill -0 "$server_pid" 2>/dev/null; do :; done
    server_pid=''
    # Exit code 0 means that the server shut down on request and flushed its AOF. It may not have saved its RDB file.
    if [ "$exit_code" -eq 0 ] && [ "$KIND" = redis ]; then
      : >"$node_dir/clean-stop"
      [ -z "$is_saving" ] || : >"$saved_stop_file"
    fi
    [ ! -e "$stopped_file" ] || continue
    should_retry_in_container "$exit_code" || exit "$exit_code"
    wait_before_retry "$exit_code" $(($(date +%s) - started_at))
  done
}

# has_archive_moved_on: fails for the first ARCHIVE_WAIT calls on a replica with point-in-time recovery, which come a second apart.
# Each restart replaces a replica's AOF, so the archive needs time to change its source before Kubernetes stops the next pod.
has_archive_moved_on() {
  case $ready_info in *role:master*) archive_wait=0 ;; esac
  [ "$archive_wait" -gt 0 ] && [ -d "$DATA_DIR/held/archive" ] || return 0
  archive_wait=$((archive_wait - 1))
  return 1
}

# watch_server PID: runs check_ready until the Redis process exits, and maintains the file `ready` for Kubernetes.
# Checks a ready node every 3 s, and otherwise every second. Runs in the background.
watch_server() {
  local interval ready_query
  rm -f "$ready_file"
  archive_wait=$ARCHIVE_WAIT
  while kill -0 "$1" 2>/dev/null; do
    interval=1
    # `vedette up` rewrites the file when hosts are added or removed.
    # shellcheck source=/dev/null
    [ ! -s "$node_dir/start.env" ] || . "$node_dir/start.env"
    follow_tls_files
    # A server that hangs must lose its readiness soon. After that, there is no hurry.
    if [ -e "$ready_file" ]; then ready_query=query_self; else ready_query=await_self; fi
    if check_ready "$ready_query" && { [ -e "$ready_file" ] || has_archive_moved_on; }; then
      [ -e "$ready_file" ] || true >"$ready_file"
      interval=3
    elif [ -e "$ready_file" ]; then
      rm -f "$ready_file"
    fi
    write_heartbeat readiness
    sleep "$interval"
  done
  rm -f "$ready_file"
}

# stop_server SIGNAL SECONDS: creates the file `stopped`, signals the server and waits for it to exit. The timeout of
# SECONDS restarts whenever a save makes progress.
# Prints `not-running`, `exited` or `timeout`.
stop_server() {
  local ticks_left last_listing listing
  : >"$stopped_file"
  if ! is_owner_alive "$PID_FILE"; then
    echo not-running
    return
  fi
  is_saving=''
  if [ "$1" != KILL ] && [ "$KIND" = redis ] && will_save_on_sigterm; then is_saving=yes; fi
  kill "-$1" "$owner_pid"
  [ "$1" = KILL ] || kill -CONT "$owner_pid" # a stopped process handles the signal only after SIGCONT
  ticks_left=$(($2 * 10)) last_listing=''
  while is_owner_alive "$PID_FILE"; do
    if [ "$ticks_left" -le 0 ]; then
      echo timeout
      return
    fi
    ticks_left=$((ticks_left - 1))
    # Repeat every second (see terminate_server), unless that would repeat a failed save, which blocks the clients.
    [ $((ticks_left % 10)) -ne 1 ] || [ -n "$is_saving" ] || kill "-$1" "$owner_pid" 2>/dev/null
    if listing=$(ls -l "${DATA_DIR:-}"/temp-* 2>/dev/null) && [ "$listing" != "$last_listing" ]; then last_listing=$listing ticks_left=$(($2 * 10)); fi
    sleep 0.1
  done
  [ -z "$is_saving" ] || : >"$saved_stop_file"
  echo exited
}
