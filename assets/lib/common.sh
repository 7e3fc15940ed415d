# Logging, file operations, the AOF files and the restart hold.
#
# Reads: node_dir, NODE, DATA_DIR, AOF_DIR, AOF_FILE, HOLD_FILE, WAIT_FILE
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
# exits with 1. Vedette suggests a fix based on that text (src/cluster/failure-cause.ts), so it must be in English.
run_or_exit() {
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
  staged=$1
  shift
  printf '%s\n' "$@" >"$staged.tmp.$$" && [ -s "$staged.tmp.$$" ]
}

# write_file FILE LINE...: replaces FILE atomically without syncing it. Use it only for files that may be lost in a
# power failure.
write_file() { stage_file "$@" && mv -f "$1.tmp.$$" "$1"; }

# remove_files FILE...: deletes the files. Starts rm only for files that exist.
remove_files() {
  for old_file; do [ ! -e "$old_file" ] || rm -f "$old_file"; done
}

# has_files DIR: succeeds if DIR contains an entry that is not hidden.
has_files() {
  for dir_entry in "$1"/*; do [ ! -e "$dir_entry" ] || return 0; done
  return 1
}

# sync_held_dir DIR: makes the links in a directory below `held/` survive a power cut, even if the directory is new.
# Fails if that is not certain.
sync_held_dir() { sync "$1" "${1%/*}" "$DATA_DIR/held" "$DATA_DIR"; }

# has_every_increment SET DIR [SUFFIX]: succeeds if DIR has incremental AOF files, and each is hard-linked to a path that starts with
# SET. Every rewrite and full resync opens a new incremental file (openNewIncrAofForAppend in the Redis source).
# The exception is a resync during a first rewrite, which reuses the temporary file.
# With SUFFIX, it checks only the files whose names end with it.
has_every_increment() {
  for increment in "$2"/*.incr*"${3:-}"; do
    # shellcheck disable=SC3013 # dash and BusyBox support -ef
    for set_file in "$1"*; do if [ "$increment" -ef "$set_file" ]; then continue 2; fi; done
    return 1
  done
}

# has_complete_set PREFIX: succeeds if `held/lost-writes` has a manifest with that prefix.
has_complete_set() { [ -e "$DATA_DIR/held/lost-writes/$1.$AOF_FILE.manifest" ]; }

# choose_unknown_prefix: sets `set_prefix` to `unknown-TIME`, which no file in `held/lost-writes` has yet.
choose_unknown_prefix() {
  set_time=$(date +%s)
  while set -- "$DATA_DIR/held/lost-writes/unknown-$set_time".* && [ -e "$1" ]; do set_time=$((set_time + 1)); done
  set_prefix=unknown-$set_time
}

# can_extend_set PREFIX DIR: succeeds if the AOF files in DIR can join the set with that prefix in `held/lost-writes`. They
# may replace only its manifest, and may add incremental files only to an incomplete set.
can_extend_set() {
  for file in "$2"/*; do
    case $file in *.manifest) continue ;; esac
    set_file=$DATA_DIR/held/lost-writes/$1.${file##*/}
    # shellcheck disable=SC3013 # dash and BusyBox support -ef
    [ ! -e "$set_file" ] || [ "$file" -ef "$set_file" ] || return 1
  done
  ! has_complete_set "$1" || has_every_increment "$DATA_DIR/held/lost-writes/$1." "$2"
}

# choose_set_prefix DIR EPOCH: sets `set_prefix`, the prefix in `held/lost-writes` for the AOF files in DIR. It is EPOCH,
# unless that is -1 (unknown) or names a set of other files. An aborted failover or an outdated Sentinel can give a node
# the same epoch before and after a resync.
choose_set_prefix() {
  set_prefix=$2
  [ "$2" -ge 0 ] && can_extend_set "$2" "$1" || choose_unknown_prefix
}

# link_aof_files DIR PREFIX: hard-links the node's AOF files into DIR, with PREFIX before each name, so that they survive
# a full resync. Fails if any file cannot be linked. The manifest sorts after the files that it lists, so it is linked
# last. It marks the set as complete, so it is skipped after a failure.
link_aof_files() {
  link_status=0
  for file in "$DATA_DIR/$AOF_DIR"/*; do
    case $link_status$file in 1*.manifest) continue ;; esac
    # The supervisor may create the same link concurrently, so a separate rm and ln could fail.
    [ ! -f "$file" ] || { (umask 077 && mkdir -p "$1") && ln -f "$file" "$1/$2${file##*/}"; } || link_status=1
  done
  return "$link_status"
}

# Exists from a start from the RDB file (rdb-start.sh) until the server has rewritten its AOF.
rdb_start_file=$node_dir/rdb-start

# is_hold_active: succeeds if a restart hold is active. A process that requests a failover takes the hold first, so that this node
# cannot start as master in the meantime. HOLD_FILE contains "EXPIRY REASON", with the expiry in Unix seconds.
# Sets `hold_reason`.
# shellcheck disable=SC2034 # only node-start.sh reads hold_reason
is_hold_active() {
  [ -s "$HOLD_FILE" ] || return 1
  hold_until=0
  read -r hold_until hold_reason <"$HOLD_FILE"
  # No hold is taken for an hour or more. Such an expiry means that the clock has been set back, so ignore it.
  hold_remaining=$((${hold_until:-0} - $(date +%s)))
  [ "$hold_remaining" -gt 0 ] && [ "$hold_remaining" -lt 3600 ]
}
