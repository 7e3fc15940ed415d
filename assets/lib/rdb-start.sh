# Starts a replica from the RDB file that it saved at shutdown, so that it needs only a partial resync. Redis reads the
# replication ID and offset from an RDB file, but not from an AOF (loadDataFromDisk in the Redis source). The server
# therefore starts with `appendonly no`, which leaves the AOF untouched, and finish_start enables the AOF again.
# Any node also starts this way if its AOF is outdated and its RDB file is newer. See docs/decisions/restart-from-rdb.md.
#
# Reads: clean_stop_file, rdb_start_file, starting_file, temp_aof_file, CONF, DATA_DIR, APPEND_ONLY, AOF_DIR, RDB_FILE, reported_master
# Sets:  aof_options, prefers_rdb

# The server options that disable the AOF. Empty unless the server starts from its RDB file and has yet to enable its AOF.
aof_options=''

# read_rdb_header FILE BYTES: prints the first BYTES of an RDB file, without the binary characters.
read_rdb_header() { head -c "$2" "$1" 2>/dev/null | LC_ALL=C tr -cd 'A-Za-z0-9(-'; }

# has_current_rdb: succeeds if the RDB file can replace the AOF: it was written after the AOF, and in the format of the
# AOF's base file. Vedette checks only the base file before it starts another server version.
has_current_rdb() {
  local rdb_format file
  rdb_format=$(read_rdb_header "$DATA_DIR/$RDB_FILE" 9)
  # Ignore the manifest, which Redis 8 updates after it has saved the RDB file.
  for file in "$DATA_DIR/$AOF_DIR"/*.rdb "$DATA_DIR/$AOF_DIR"/*.aof "$temp_aof_file"; do
    # shellcheck disable=SC3013 # dash and BusyBox support -nt
    if [ "$file" -nt "$DATA_DIR/$RDB_FILE" ]; then return 1; fi
  done
  for file in "$DATA_DIR/$AOF_DIR"/*.base.rdb; do
    [ -n "$rdb_format" ] && [ "$(read_rdb_header "$file" 9)" = "$rdb_format" ] || return 1
  done
}

# is_rdb_in_master_history: succeeds if the RDB file has the current or the previous replication ID of `reported_master`, or on a
# standby, one of the feeder.
is_rdb_in_master_history() {
  local rdb_header repl_id
  rdb_header=$(read_rdb_header "$DATA_DIR/$RDB_FILE" 512)
  if is_standby; then is_fed_by_archive "${rdb_header#*"repl-id("}"; return; fi
  # shellcheck disable=SC2086 # a host and a port
  for repl_id in $(query_server $reported_master INFO </dev/null | sed -n 's/^master_replid2\{0,1\}:\([0-9a-f]\{40\}\).*/\1/p'); do
    case $rdb_header in *"repl-id($repl_id"*) return 0 ;; esac # "(" is the length prefix, 40
  done
  return 1
}

# can_start_from_rdb: succeeds if this node stopped cleanly as a replica, and its RDB file allows a partial resync with
# `reported_master`. Every start removes the clean-stop file, so an RDB file that fails to load is tried only once.
can_start_from_rdb() {
  [ "$APPEND_ONLY" = yes ] && [ -e "$clean_stop_file" ] && is_aof_configured && [ -n "$(read_configured_master)" ] &&
    has_data && has_current_rdb && is_rdb_in_master_history
}

# prefer_newer_rdb: sets `prefers_rdb` if the AOF is known to be outdated and the RDB file was written after it, as by a full
# resync or while the AOF was disabled. Redis would ignore that file, and overwrite it later. A replica that has just failed
# to load its RDB file returns to its AOF. Call it before recover_from_rdb_start.
prefer_newer_rdb() {
  local file
  prefers_rdb=''
  [ "$APPEND_ONLY" = yes ] && [ -s "$DATA_DIR/$RDB_FILE" ] && [ ! -e "$installed_file" ] && ! is_aof_complete || return 0
  [ -e "$temp_aof_file" ] || [ "${recorded_state:-}" = outdated ] || return 0
  if [ -e "$rdb_start_file" ] && [ -e "$starting_file" ] && [ -n "$(read_configured_master)" ] && has_data; then return 0; fi
  for file in "$DATA_DIR/$AOF_DIR/$AOF_FILE".*.base.* "$DATA_DIR/$AOF_DIR/$AOF_FILE".*.incr.aof; do
    # shellcheck disable=SC3013 # dash and BusyBox support -nt
    if [ -s "$file" ] && [ "$file" -nt "$DATA_DIR/$RDB_FILE" ] && ! is_orphaned_aof "$file"; then return 0; fi
  done
  prefers_rdb=yes
}

# choose_data_file ROLE: sets `aof_options` for a start. Before a start from the RDB file, it creates `rdb_start_file` (see
# recover_from_rdb_start). If that fails, a node with a complete AOF starts from it; otherwise this function fails.
choose_data_file() {
  aof_options=''
  [ -n "$prefers_rdb" ] || { [ "$1" = replica ] && can_start_from_rdb; } || return 0
  { stage_file "$rdb_start_file" "$RDB_FILE" && commit_files "$rdb_start_file"; } || { [ -z "$prefers_rdb" ]; return; }
  aof_options='--appendonly no'
  if [ -n "$prefers_rdb" ]; then
    log_message "loads $RDB_FILE, which is newer than its outdated AOF; the AOF is disabled until the node is in sync or is the master"
  else
    log_message "loads $RDB_FILE for a partial resync; the AOF is disabled until the node is in sync"
  fi
}

# recover_from_rdb_start: cleans up if the server exited before finish_rdb_start was done. A CONFIG REWRITE, which Sentinel
# sends with every role change, may have saved `appendonly no`. Fails if CONF cannot be written.
recover_from_rdb_start() {
  aof_options=''
  [ -e "$rdb_start_file" ] || return 0
  if [ "$APPEND_ONLY" = yes ] && ! is_aof_configured; then
    [ -r "$CONF" ] && { grep -vi '^appendonly ' "$CONF"; echo 'appendonly yes'; } | replace_file "$CONF" || return 1
  fi
  rm -f "$rdb_start_file"
}

# enable_aof: enables the AOF of a server that started from its RDB file, which starts an AOF rewrite. Clears `aof_options`
# on success, so that later calls do nothing.
enable_aof() {
  [ -n "$aof_options" ] || return 0
  [ "$(query_self CONFIG SET appendonly yes </dev/null)" = OK ] || return 1
  is_aof_configured || [ "$(query_self CONFIG REWRITE </dev/null)" = OK ] || return 1
  aof_options=''
}

# is_aof_settled: succeeds if the server's AOF has all its data, or if an operator has disabled the AOF again. After a
# failed rewrite, Redis schedules another one (backgroundRewriteDoneHandler). During a full resync, INFO reports the AOF
# as disabled although the setting is `yes`.
is_aof_settled() {
  case $(query_self INFO </dev/null) in
    *aof_enabled:1*aof_rewrite_in_progress:0*aof_rewrite_scheduled:0*) ;;
    *aof_enabled:0*) [ "$(query_self CONFIG GET appendonly </dev/null)" = "appendonly${nl}no" ] ;;
    *) return 1 ;;
  esac
}

# finish_rdb_start: retries enable_aof until it succeeds, waits for the AOF rewrite, and removes `rdb_start_file`. Call it
# once the server is in sync or is the master.
finish_rdb_start() {
  while [ -e "$rdb_start_file" ] && is_server_alive; do
    scan_listeners
    if enable_aof && is_aof_settled; then rm -f "$rdb_start_file"; else sleep 1; fi
  done
}
