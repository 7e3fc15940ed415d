# Logging, file operations and the restart hold.
#
# Reads: node_dir, NODE, DATA_DIR, HOLD_FILE, WAIT_FILE
# Sets:  nl (a newline), starting_file, rdb_start_file, hold_reason

nl='
'

# log_message TEXT...: prints a log line with a timestamp and the node name.
log_message() { printf '%s vedette[%s]: %s\n' "$(LC_ALL=C date '+%d %b %Y %H:%M:%S')" "$NODE" "$*"; }

# log_event TOKEN MESSAGE: logs a line that Vedette acts on. It reads only TOKEN, which must be listed in
# src/runtimes/shared/logs/script-events.ts.
log_event() { log_message "[$1] $2"; }

# Exists from just before a Redis server starts until it has loaded its data. No client can write to the log in that time
# (redis.log), so Vedette believes a logged startup error only while this file exists (src/engine/log-reasons.ts).
starting_file=${WAIT_FILE:+$WAIT_FILE.starting}

# mark_starting: creates `starting_file`. Call it only after a log_event, which separates the earlier lines.
mark_starting() { [ -z "$starting_file" ] || true 2>/dev/null >"$starting_file"; }

# run_or_exit MESSAGE COMMAND...: runs COMMAND in a subshell. If it fails, logs MESSAGE with the system's error text, and
# exits with 1. Vedette suggests a fix based on that text (src/cluster/advice/failure-cause.ts), so it must be in English.
run_or_exit() {
  # shellcheck disable=SC2030 # LC_ALL is meant for the subshell only
  error=$(shift && export LC_ALL=C && "$@" 2>&1) && return
  error=${error%%"$nl"*}
  log_event fatal "$1${error:+: ${error##*: }}"
  exit 1
}

# read_clock: sets `now` to the uptime in centiseconds. Without /proc/uptime it uses the wall clock, in the same unit
# but with a resolution of one second.
read_clock() {
  if read -r now _ 2>/dev/null </proc/uptime; then now=${now%.*}${now#*.}; else now=$(date +%s)00; fi
  # In the first second of uptime, which a container can also see, the leading 0 would make the number octal.
  case $now in 0*) now=$((1$now - 1000)) ;; esac
}

# commit_files FILE...: renames each FILE.tmp.PID to FILE. Syncs the files first, because a power failure could
# otherwise leave an empty file under the new name.
commit_files() {
  local staged
  (
    for staged; do
      shift
      set -- "$@" "$staged.tmp.$$"
    done
    exec sync "$@"
  ) || return 1
  for staged; do mv -f "$staged.tmp.$$" "$staged" || return 1; done
}

# replace_file FILE: replaces FILE with stdin, atomically. Even after a power failure, FILE has either the old or the
# new content.
replace_file() {
  cat >"$1.tmp.$$" && commit_files "$1"
}

# stage_file FILE LINE...: writes the lines to FILE.tmp.PID. Fails if the result is empty, because some shells do not
# report a full disk.
stage_file() {
  local staged
  staged=$1
  shift
  printf '%s\n' "$@" >"$staged.tmp.$$" && [ -s "$staged.tmp.$$" ]
}

# write_file FILE LINE...: replaces FILE atomically without syncing it. Use it only for files that may be lost in a
# power failure.
write_file() { stage_file "$@" && mv -f "$1.tmp.$$" "$1"; }

# remove_files FILE...: deletes the files. Starts rm only for files that exist.
remove_files() {
  local old_file
  for old_file; do [ ! -e "$old_file" ] || rm -f "$old_file"; done
}

# readStandaloneScript replaces this value with a checksum of the script (src/runtimes/control-plane/package-files.ts).
script_version=source

# write_heartbeat NAME: touches the file that shows that the background script NAME works, and which version it is. The
# supervisor reports a file that stops changing (src/features/lifecycle/node-scripts-task.ts). Needs no subprocess and no free
# space, and does nothing until the observer has created the directory.
write_heartbeat() {
  local heartbeat_file
  heartbeat_file=${DATA_DIR:-}/held/current/$1.$script_version
  [ -e "$heartbeat_file" ] || remove_files "${heartbeat_file%.*}".* 2>/dev/null
  true 2>/dev/null >"$heartbeat_file"
}

# Exists from a start from the RDB file (rdb-start.sh) until the server has rewritten its AOF.
rdb_start_file=$node_dir/rdb-start

# is_hold_active: succeeds if a restart hold is active. A process that requests a failover takes the hold first, so that this node
# cannot start as master in the meantime. HOLD_FILE contains "EXPIRY REASON", with the expiry in Unix seconds.
# Sets `hold_reason`.
# shellcheck disable=SC2034 # only node-start.sh reads hold_reason
is_hold_active() {
  local hold_until hold_remaining
  [ -s "$HOLD_FILE" ] || return 1
  hold_until=0
  read -r hold_until hold_reason <"$HOLD_FILE"
  # No hold is taken for an hour or more. Such an expiry means that the clock has been set back, so ignore it.
  hold_remaining=$((${hold_until:-0} - $(date +%s)))
  [ "$hold_remaining" -gt 0 ] && [ "$hold_remaining" -lt 3600 ]
}
