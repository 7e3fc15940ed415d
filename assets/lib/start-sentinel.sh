# Starts a Sentinel and, in Docker, suspends it on request.
#
# Reads: REDIS_SERVER, CONF, PID_FILE, MASTER_NAME, START_DOWN_AFTER, SUSPEND_FILE, boot_id
# Sets:  nothing that other files read

# raise_down_after: raises down-after-milliseconds in CONF to at least START_DOWN_AFTER (ms).
# A running Sentinel may have a lower value that is safe only with shortened ping periods. SENTINEL SET persists that
# value, but SENTINEL DEBUG does not persist the periods. With the default ping period of 1 s, the restarted Sentinel
# would mark a healthy new master as down and fail over again.
raise_down_after() {
  min_down_after=${START_DOWN_AFTER:-1500}
  awk -v least="$min_down_after" -v name="$MASTER_NAME" '
    { for (i = 1; i <= 3; i++) { word[i] = $i; gsub(/"/, "", word[i]) } }
    tolower(word[1]) == "sentinel" && tolower(word[2]) == "down-after-milliseconds" && word[3] == name && $4 + 0 < least {
      $4 = least
      short = 1
    }
    { print }
    END { exit short ? 0 : 3 }' "$CONF" >"$CONF.tmp.$$"
  case $? in
    0) commit_files "$CONF" ;;
    3) rm -f "$CONF.tmp.$$" ;; # no change is needed; BusyBox and bash return 1 for a failed redirection
    *) false ;;
  esac || {
    rm -f "$CONF.tmp.$$"
    return 1
  }
}

# start_sentinel: starts the Sentinel. Never returns.
# With SUSPEND_FILE set (in Docker), this shell stays as the parent, so that the Sentinel can restart without its
# container. A container restart takes about 0.5 s, during which the Sentinel cannot take part in a failover. SIGHUP
# stops the Sentinel until `wait_while_suspended` returns. SIGTERM and SIGINT stop it and exit.
# Sets `server_pid`. The traps set `suspending` (SIGHUP) and `terminating` (SIGTERM or SIGINT).
start_sentinel() {
  run_or_exit "cannot read or write $CONF" raise_down_after
  [ -n "${SUSPEND_FILE:-}" ] || exec "$REDIS_SERVER" "$CONF" --sentinel
  remove_files "$SUSPEND_FILE" "$SUSPEND_FILE.rendered" "$SUSPEND_FILE.next" "$SUSPEND_FILE.next.rendered"
  server_pid='' terminating='' suspending=''
  trap 'terminating=yes; [ -z "$server_pid" ] || kill -TERM "$server_pid"' TERM INT
  trap 'suspending=yes; [ -z "$server_pid" ] || kill -TERM "$server_pid"' HUP
  while :; do
    "$REDIS_SERVER" "$CONF" --sentinel &
    server_pid=$!
    read_identity "$server_pid"
    write_file "$PID_FILE" "$server_pid $identity $boot_id"
    # Handle a signal that arrived while `server_pid` was empty.
    [ -z "$terminating$suspending" ] || kill -TERM "$server_pid"
    # A signal interrupts `wait`, so repeat it until the server has exited.
    while wait "$server_pid"; exit_code=$?; kill -0 "$server_pid" 2>/dev/null; do :; done
    server_pid=''
    [ -n "$suspending" ] && [ -z "$terminating" ] || exit "$exit_code"
    wait_while_suspended
    suspending=''
    run_or_exit "cannot read or write $CONF" raise_down_after
  done
}

# wait_while_suspended: waits while the Sentinel is temporarily stopped, and lets Vedette update its configuration.
# Copies CONF to SUSPEND_FILE, world-readable because the cluster's owner is a different user. When Vedette deletes
# SUSPEND_FILE, installs SUSPEND_FILE.next as CONF if it exists. CONF.rendered is exchanged in the same way. Exits if a
# shutdown is requested or CONF cannot be written.
wait_while_suspended() {
  (umask 022 && cat "$CONF.rendered" >"$SUSPEND_FILE.rendered" && cat "$CONF" >"$SUSPEND_FILE.now" && mv -f "$SUSPEND_FILE.now" "$SUSPEND_FILE")
  while [ -e "$SUSPEND_FILE" ] && [ -z "$terminating" ]; do
    sleep 0.02 &
    wait $!
  done
  [ -z "$terminating" ] || exit 0
  for suffix in '' .rendered; do
    [ ! -s "$SUSPEND_FILE.next$suffix" ] || run_or_exit "cannot write $CONF" install_next_config "$suffix"
  done
  remove_files "$SUSPEND_FILE.rendered" "$SUSPEND_FILE.next" "$SUSPEND_FILE.next.rendered"
}

# install_next_config SUFFIX: replaces CONF with SUSPEND_FILE.next, each with SUFFIX appended.
install_next_config() { replace_file "$CONF$1" <"$SUSPEND_FILE.next$1"; }
