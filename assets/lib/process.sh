# Process identity and the PID file. A PID file contains "PID IDENTITY BOOT_ID", which src/state/process-identity.ts
# also reads.
#
# Reads: PID_FILE
# Sets:  boot_id, identity, owner_pid

read -r boot_id 2>/dev/null </proc/sys/kernel/random/boot_id || boot_id=none

# read_identity PID: sets `identity` to the start time of the process, which distinguishes it from a later process with
# the same PID. `identity` is empty if the process has exited. A zombie counts as exited, although `kill -0` still finds
# it. Starts no subprocess on Linux.
read_identity() {
  local stat
  identity=''
  if [ -r "/proc/$1/stat" ]; then
    stat=''
    read -r stat 2>/dev/null <"/proc/$1/stat"
    # shellcheck disable=SC2086 # split the fields after the command name, which may contain any character
    set -- ${stat##*') '}
    case ${1:-X} in
      Z | X) ;;
      *) identity=${20:-} ;;
    esac
  elif [ ! -r /proc/self/stat ]; then
    identity=$(LC_ALL=C ps -o lstart= -p "$1" 2>/dev/null | awk '{ $1 = $1; gsub(/ /, "_"); print }')
  fi
}

# is_owner_alive FILE: succeeds if the process recorded in the PID file FILE is still running. Does not use `kill -0`,
# which fails for another user's process.
# Sets `owner_pid`, `owner_identity` and `owner_boot_id`, and overwrites `identity`.
is_owner_alive() {
  owner_pid='' owner_identity='' owner_boot_id=''
  read -r owner_pid owner_identity owner_boot_id 2>/dev/null <"$1"
  [ -n "$owner_identity" ] && [ "$owner_boot_id" = "$boot_id" ] && read_identity "$owner_pid" && [ "$identity" = "$owner_identity" ]
}

# is_stale_pid_file FILE: succeeds if the recorded process has exited, or if FILE is blank (written on a full disk). A
# missing file is not stale, because another process may be creating it right now.
# Sets the same variables as is_owner_alive.
is_stale_pid_file() {
  ! is_owner_alive "$1" && { [ -n "$owner_pid" ] || { [ -e "$1" ] && ! grep -q '[^[:space:]]' "$1" 2>/dev/null; }; }
}

# acquire_pid_file: creates PID_FILE ("PID IDENTITY BOOT_ID"), so that only one instance of the node runs. Exits with 0
# if the node is already running, and with 1 if the file cannot be written.
# The file is created with link(2), which fails if it exists, so only one of two concurrent starts wins. A second lock,
# PID_FILE.clear, protects the removal of a stale file. Without it, the slower process could delete the file that the
# faster one has just created.
# shellcheck disable=SC2153 # PID_FILE comes from the environment
acquire_pid_file() {
  read_identity $$
  printf '%s %s %s\n' "$$" "$identity" "$boot_id" >"$PID_FILE.$$" || {
    log_event fatal "cannot write $PID_FILE.$$"
    rm -f "$PID_FILE.$$"
    exit 1
  }
  until ln "$PID_FILE.$$" "$PID_FILE" 2>/dev/null; do
    if is_owner_alive "$PID_FILE"; then
      rm -f "$PID_FILE.$$"
      log_message "already running as pid $owner_pid"
      exit 0
    elif ln "$PID_FILE.$$" "$PID_FILE.clear" 2>/dev/null; then
      if is_stale_pid_file "$PID_FILE"; then rm -f "$PID_FILE"; fi
      rm -f "$PID_FILE.clear"
    elif is_stale_pid_file "$PID_FILE.clear"; then
      rm -f "$PID_FILE.clear"
    fi
  done
  rm -f "$PID_FILE.$$"
}
