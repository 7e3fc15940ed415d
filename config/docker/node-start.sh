#!/bin/sh
# Starts one Redis or Sentinel process. Vedette starts every node through this script.
#
#   sh node-start.sh NODE_DIR
#
# NODE_DIR contains the working copy of the configuration, `secret` (the password, if authentication is enabled) and
# `start.env` (the uppercase variables used below; a Docker container has them in its environment instead). The script
# rebuilds the working copy (lib/rebuild-config.sh), and replaces itself with the server (exec), so its PID is the server's PID.
#
# A Redis node goes through safe start (docs/decisions/safe-start.md). It queries the Sentinels for the master, and then
# does one of the following:
#   - If another node is the master, it starts as a replica, with replica-priority 0 until its first sync completes.
#     The AOF has no replication offset, so Sentinel cannot distinguish an up-to-date replica from an empty one.
#     After a clean stop, the replica loads its RDB file instead if that allows a partial resync (lib/rdb-start.sh).
#   - If this node is the master and no other node can have newer data (lib/file-evidence.sh), it starts fenced:
#     min-replicas-to-write exceeds any possible number of replicas, so every write fails with NOREPLICAS. The fence is
#     lifted if, at least a second after the server is up, the Sentinels still report this node as master and no
#     failover is in progress.
#   - Otherwise it does not start the server. It writes the reason to WAIT_FILE and retries.
# A node of a standby asks no Sentinel, and always starts as a replica (lib/standby.sh).
#
# The script never promotes a replica; only Sentinel does. It needs only a POSIX shell, awk and redis-cli, so it also
# runs in images without Node.js.
#
# Each subprocess costs milliseconds of CPU time, and all nodes on a host may start at once. The script therefore uses
# shell builtins for small files, and batches commands into one redis-cli call.
#
# The functions are in assets/lib. The local and Docker runtimes install a copy of this script with those files inlined.
# A function declares its own variables with `local`, on a line without assignments: `local a=$(...)` hides the exit
# status. Assign each before reading it, because dash keeps the outer value, whereas bash and BusyBox unset it.
# All other variables are global, so search all the files before you reuse a name. "Sets" in a comment lists the results
# that other functions read.
set -u

# Redis and Sentinel rewrite their configuration, which contains passwords, with mode 0644 minus the umask.
umask 077

node_dir=$1
# shellcheck source=/dev/null
[ ! -e "$node_dir/start.env" ] || . "$node_dir/start.env"
# Load the current addresses of the other nodes, which may have changed since this container was created.
# shellcheck source=/dev/null
[ ! -s "${PEERS_FILE:-}" ] || . "$PEERS_FILE"
secret_file=${SECRET_FILE:-$node_dir/secret}
clean_stop_file=${CLEAN_STOP_FILE:-$node_dir/clean-stop}
saved_stop_file=$clean_stop_file.saved

# --- assets/lib/common.sh ---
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
script_version=b2683f97e602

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

# --- assets/lib/process.sh ---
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

# --- assets/lib/redis-cli.sh ---
# Sends commands to Redis nodes and Sentinels, and keeps the password from untrusted listeners.
#
# Reads: node_dir, secret_file, REDIS_CLI, CLI_USER, TLS_CA, TLS_CERT, TLS_KEY, LOCAL_HOST, PORT, SINGLE_HOST,
#        SEPARATE_HOSTS, IN_POD, ADDRESS, KERNEL_NET, MIN_REPLICAS, MIN_REPLICAS_MAX_LAG, FENCE, HOLD_FILE
# Sets:  query_timeout (which callers may change), trusted_uids, local_addresses, trusted_listeners,
#        foreign_listeners

# The limit for each redis-cli call in seconds, so that an unresponsive server cannot block the script.
query_timeout=2
timeout_command=$(command -v timeout)

# From Redis 8.12, redis-cli also verifies the address that it dials, which a certificate for pods or for a renewal need not list.
# Like the nodes' replication, the scripts verify only the CA. Earlier versions reject this option.
cli_tls_option=''
if [ -n "${TLS_CA:-}" ] && "${REDIS_CLI:-false}" --no-verify-hostname --version >/dev/null 2>&1; then cli_tls_option=--no-verify-hostname; fi

proc_net=${KERNEL_NET:-/proc/net}
trusted_uids='' # empty while the listener check is disabled
scans_each_query='' # if set, query_server calls scan_listeners itself

# enable_listener_check: makes query_server connect to a local address only if the listener belongs to root, to this
# user, to SERVER_UID or to the owner of the node directory. Any local user can listen on the port of a stopped node and would receive
# the password. TLS does not replace this check, because redis-cli accepts every certificate that the CA has issued.
# Does nothing without a password, or on a system other than Linux. Exits with 1 if Linux hides its socket table.
enable_listener_check() {
  [ -s "$secret_file" ] || return 0
  if [ ! -r "$proc_net/tcp" ]; then
    [ "$(uname)" = Linux ] || return 0
    log_event fatal "cannot read $proc_net/tcp, which shows whether a local port may receive the password; make it readable for user $(id -u)"
    exit 1
  fi
  # shellcheck disable=SC2012 # stat differs between platforms
  trusted_uids=" 0 $(id -u) ${SERVER_UID:-0} $(ls -ldn "$node_dir" | awk '{ print $3 }') "
  # shellcheck disable=SC2046,SC2005 # echo joins the lines with spaces
  local_addresses=" $(echo $(awk '$1 == "|--" { address = $2 } /host LOCAL/ { print address }' "$proc_net/fib_trie" 2>/dev/null)) "
}

# scan_listeners: sets `trusted_listeners` and `foreign_listeners` to the "HOST:PORT" of each listening socket that a
# trusted user or another user owns. Runs once per poll, not per query, because it starts a subprocess. The kernel prints
# addresses in the CPU's byte order, so each IPv4 address is listed in both orders.
scan_listeners() {
  [ -n "$trusted_uids" ] || return 0
  trusted_listeners=$(awk -v owners="$trusted_uids" '
    function number(hex, n, i) {
      for (i = 1; i <= length(hex); i++) n = n * 16 + index("0123456789ABCDEF", substr(hex, i, 1)) - 1
      return n
    }
    function byte(at) { return number(substr($2, at, 2)) }
    function add_listener() {
      split($2, end, ":")
      port = number(end[2])
      if (length(end[1]) > 8) entry = sprintf("%s:%d ", end[1] ~ /^0*$/ ? "::" : end[1] ~ /^0*(01000000|00000001)$/ ? "::1" : "-", port)
      else entry = sprintf("%d.%d.%d.%d:%d %d.%d.%d.%d:%d ", byte(7), byte(5), byte(3), byte(1), port, byte(1), byte(3), byte(5), byte(7), port)
      if (index(owners, " " $8 " ")) trusted = trusted entry
      else foreign = foreign entry
    }
    BEGIN {
      # Linux lists all listening sockets before the first connection.
      for (table = 1; table < ARGC; table++)
        while ((getline <ARGV[table]) > 0 && ($1 == "sl" || $4 == "0A")) if ($4 == "0A") add_listener()
      print " " trusted "| " foreign
    }' "$proc_net/tcp" "$proc_net/tcp6" 2>/dev/null)
  foreign_listeners=${trusted_listeners#*|} trusted_listeners=${trusted_listeners%|*}
}

# is_local_name HOST: succeeds if a host name or IPv6 address stands for this host: all nodes share the host, the node
# binds to it, or it is the address of this plain host. Containers and pods may share an announced address.
is_local_name() {
  if [ -n "${SINGLE_HOST:-}" ] || [ "$1" = "${LOCAL_HOST:-}" ]; then return 0; fi
  [ -n "${SEPARATE_HOSTS:-}" ] && [ -z "${IN_POD:-}" ] && [ "${ADDRESS:-}" = "$1 ${PORT:-}" ]
}

# is_trusted_listener HOST PORT: succeeds if the password may be sent to this address. Call scan_listeners first.
is_trusted_listener() {
  local wildcard listener
  [ -n "$trusted_uids" ] || return 0
  wildcard=0.0.0.0
  case $1 in
    localhost)
      case $foreign_listeners in *" ::1:$2 "* | *" :::$2 "*) return 1 ;; esac # redis-cli may prefer IPv6
      set -- 127.0.0.1 "$2"
      ;;
    ::1) wildcard=:: ;; # Redis listens with IPV6_V6ONLY, so :: covers IPv6 addresses only
    127.*) ;;
    *)
      case $local_addresses in
        *" $1 "*) ;;
        *)
          is_local_name "$1" || return 0
          # The name may stand for any address of this host, so no other user may listen on the port. The exceptions are
          # 127.0.0.1 and ::1, where an unrelated Redis listens by default.
          for listener in $foreign_listeners; do
            case $listener in 127.0.0.1:* | 1.0.0.127:* | ::1:*) ;; *":$2") return 1 ;; esac
          done
          case $trusted_listeners in *":$2 "*) return 0 ;; *) return 1 ;; esac
          ;;
      esac
      ;;
  esac
  case $trusted_listeners in *" $1:$2 "* | *" $wildcard:$2 "*) ;; *) return 1 ;; esac
}

# query_server HOST PORT [COMMAND...]: runs a command with redis-cli and prints the reply. Prints nothing if the
# listener is untrusted or unreachable. Without COMMAND, reads one command per line from stdin. The password is passed
# in the environment.
# Call this function only in a subshell: it replaces the shell with redis-cli.
query_server() {
  local query_host query_port
  [ -z "$scans_each_query" ] || scan_listeners
  is_trusted_listener "$1" "$2" || return 1
  query_host=$1 query_port=$2
  shift 2
  if [ -n "${TLS_CA:-}" ]; then set -- --tls ${cli_tls_option:+"$cli_tls_option"} --cacert "$TLS_CA" --cert "$TLS_CERT" --key "$TLS_KEY" "$@"; fi
  if [ -n "${CLI_USER:-}" ]; then set -- --user "$CLI_USER" "$@"; fi
  if [ -s "$secret_file" ]; then
    IFS= read -r REDISCLI_AUTH <"$secret_file" # reread each time, because the password can be rotated
    export REDISCLI_AUTH
    set -- --no-auth-warning "$@"
  fi
  if [ -n "${prints_errors:-}" ]; then exec 2>&1; else exec 2>/dev/null; fi
  # Close descriptor 4, or BusyBox's `timeout` would keep the command pipe of connect_to_leader open.
  exec ${timeout_command:+"$timeout_command" "$query_timeout"} "$REDIS_CLI" -h "$query_host" -p "$query_port" "$@" 4>&-
}

# query_self [COMMAND...]: runs query_server against this node. Call it only in a subshell.
query_self() { query_server "${LOCAL_HOST:-127.0.0.1}" "$PORT" "$@"; }

# await_self [COMMAND...]: like query_self, but waits up to 30 s. A loop that only watches the server uses it, because each
# attempt that it gives up costs an overloaded server another TLS handshake. Call it only in a subshell.
await_self() { query_timeout=30 && query_self "$@"; }

# How long a kept connection lasts, in seconds. That bounds a wait for its reply, and its successor has the current password and
# certificate.
KEPT_SECONDS=60
has_kept_connection=''

# run_kept_client: replaces the shell with the redis-cli of keep_connection. Call it only in a subshell.
run_kept_client() { query_timeout=$KEPT_SECONDS prints_errors=yes && query_self; }

# keep_connection: starts a redis-cli that stays connected to this node for query_kept_info, because a process and a TLS handshake
# cost several times as much as the query. Call it just after the server has replied, which shows that it owns its port. Does
# nothing if the file system has no FIFOs. Uses descriptors 7 and 8; redis-cli exits when they are closed.
keep_connection() {
  local fifo_dir reply_line
  fifo_dir=$node_dir/kept-connection
  rm -rf "$fifo_dir"
  { mkdir "$fifo_dir" && mkfifo "$fifo_dir/in" "$fifo_dir/out"; } 2>/dev/null || return 0
  run_kept_client <"$fifo_dir/in" >"$fifo_dir/out" &
  exec 7<>"$fifo_dir/in" 8<"$fifo_dir/out" # 7 is read-write, to avoid SIGPIPE after redis-cli exits
  rm -rf "$fifo_dir"
  has_kept_connection=yes carriage_return=$(printf '\r') reply_line=''
  # The name tells a password rotation and an upgrade that this is not an application (see isInternalClientName).
  echo 'CLIENT SETNAME vedette-observer' >&7
  read -r reply_line <&8
  [ "$reply_line" = OK ] || close_kept_connection
}

# close_kept_connection: makes the kept redis-cli exit.
close_kept_connection() {
  has_kept_connection=''
  exec 7>&- 8<&-
}

# query_kept_info SECTIONS: sets `info` to the reply to INFO on the kept connection, or fails. Closes that connection after any
# error, because redis-cli would reconnect without the listener check.
query_kept_info() {
  local reply_line
  [ -n "$has_kept_connection" ] || return 1
  reply_line=''
  echo "INFO $1" >&7
  IFS= read -r info <&8
  case $info in '# '*)
    # Each line of INFO ends with a carriage return, so the next reply or error marks its end.
    echo 'ECHO end' >&7
    while IFS= read -r reply_line <&8; do
      case $reply_line in *"$carriage_return") info=$info$nl$reply_line ;; ?*) break ;; esac
    done
    ;;
  esac
  [ "$reply_line" != end ] || return 0
  close_kept_connection
  return 1
}

# send_to_self COMMAND...: sends each argument to this node as one command, using a single redis-cli, and prints the
# replies. Use one CONFIG SET per setting: multiple settings require Redis 7.
send_to_self() { printf '%s\n' "$@" | query_self; }

# lift_fence [COMMAND...]: restores the configured min-replicas settings, and then sends the additional commands. Fails
# unless the server replies OK to each. In a cluster that another one has replaced, it sets the fence instead (docs/decisions/takeover.md).
# shellcheck disable=SC2120 # node-runner.sh passes no commands
lift_fence() {
  if [ -e "$HOLD_FILE-fence" ]; then
    set -- 'CONFIG SET min-replicas-max-lag 10' "CONFIG SET min-replicas-to-write $FENCE" "$@"
  else
    set -- "CONFIG SET min-replicas-max-lag $MIN_REPLICAS_MAX_LAG" "CONFIG SET min-replicas-to-write $MIN_REPLICAS" "$@"
  fi
  [ "$(send_to_self "$@" | grep -cx OK)" -eq $# ]
}

# --- assets/lib/sentinels.sh ---
# Queries the Sentinels for the master and counts their votes.
#
# Reads: MASTER_NAME, SENTINELS, SENTINEL_COUNT, QUORUM, MAJORITY, ADDRESS
# Sets:  the results listed at poll_sentinels

sentinel_hangs=no # yes while a Sentinel is known to be unresponsive
reported_master='' # tally_votes reads the previous result, also in the first poll

# The commands sent to each Sentinel. The order matters: poll_sentinels finds the reply to SENTINEL MASTER and reads the
# ID and address from the lines before it. A Sentinel that does not know the master ends with an error instead, and is
# not counted.
sentinel_queries="SENTINEL MYID
SENTINEL GET-MASTER-ADDR-BY-NAME $MASTER_NAME
SENTINEL MASTER $MASTER_NAME"

# query_sentinels_serially: prints the replies of all Sentinels, using one redis-cli that connects to each in turn.
# Starting a process costs more than the queries, and starting nodes poll five times per second.
# Returns the exit code of `timeout` (124) if a Sentinel hangs or its host is down. Call it only in a subshell.
query_sentinels_serially() {
  local first_sentinel batch sentinel_host sentinel_port
  first_sentinel='' batch=''
  while read -r sentinel_host sentinel_port; do
    [ -n "$sentinel_host" ] && is_trusted_listener "$sentinel_host" "$sentinel_port" || continue
    if [ -z "$first_sentinel" ]; then first_sentinel="$sentinel_host $sentinel_port"; else batch="$batch${nl}connect $sentinel_host $sentinel_port$nl"; fi
    batch="$batch$sentinel_queries"
  done <<SENTINELS
$SENTINELS
SENTINELS
  # shellcheck disable=SC2086 # a host and a port
  [ -z "$first_sentinel" ] || query_server $first_sentinel <<QUERIES
$batch
QUERIES
}

# query_sentinels_in_parallel: prints the replies of all Sentinels, using one redis-cli for each, so that an
# unresponsive Sentinel does not block the others.
query_sentinels_in_parallel() {
  local sentinel_host sentinel_port
  while read -r sentinel_host sentinel_port; do
    [ -z "$sentinel_host" ] || {
      reply=$(query_server "$sentinel_host" "$sentinel_port" <<QUERIES
$sentinel_queries
QUERIES
      )
      [ -z "$reply" ] || printf '%s\n' "$reply"
    } &
  done <<SENTINELS
$SENTINELS
SENTINELS
  wait
}

# read_field NAME: sets `value` to the line that follows NAME in `master_fields`. Uses parameter expansion, because
# `read` consumes its input one byte at a time.
read_field() {
  value=${master_fields#*"$nl$1$nl"}
  value=${value%%"$nl"*}
}

# poll_sentinels: queries all Sentinels for the master. Sets:
#   reply_count         the number of Sentinels that replied
#   sentinel_ids        their IDs
#   epoch               the highest config epoch, or -1 without a reply
#   latest_epoch_count  the number of Sentinels at that epoch
#   candidates          the master that each of them reports, as "HOST PORT;HOST PORT;..."
#   reported_master     the most frequent candidate, as "HOST PORT"
#   votes               the number of Sentinels that report it at that epoch
#   failover_pending    yes if a failover is in progress and no replica has been promoted yet
#   failover_finishing  yes if a failover has promoted a replica and is waiting for it and its replicas
#   master_down         yes if a Sentinel reports o_down, or a quorum reports s_down
#   voter_count         the number of Sentinels that would soon fail over if the master stays down. It excludes those with
#                       a down-after of a minute or more, as during a pause, and those that have already marked the master
#                       as down for three failover timeouts.
#   has_replicas        yes if a Sentinel knows a replica, which shows that a master has run before
#   password_rejected   yes if a Sentinel rejected this node's password
#   sentinel_hangs      yes from a timeout until all Sentinels reply again
# shellcheck disable=SC2034 # node-runner.sh reads only some of the results
poll_sentinels() {
  local sdown_count reply_marker before reply_port reply_host reply_id promoted
  reply_count=0 epoch=-1 candidates='' latest_epoch_count=0 failover_pending=no failover_finishing=no sdown_count=0 master_down=no voter_count=0 has_replicas=no sentinel_ids=''
  scan_listeners
  if [ "$sentinel_hangs" = no ]; then
    remaining=$(query_sentinels_serially)
    [ $? -lt 124 ] || sentinel_hangs=yes # timeout exits with 124, or 143 on BusyBox
  fi
  [ "$sentinel_hangs" = no ] || remaining=$(query_sentinels_in_parallel)
  case $remaining in *NOAUTH*) password_rejected=yes ;; *) password_rejected=no ;; esac
  # Each Sentinel's output has its ID, the host and port that it gives to clients, and then the reply to SENTINEL
  # MASTER, with field names and values on alternate lines.
  reply_marker="${nl}name$nl$MASTER_NAME${nl}ip$nl"
  remaining=$nl$remaining$nl
  while :; do
    case $remaining in *"$reply_marker"*) ;; *) break ;; esac
    before=${remaining%%"$reply_marker"*} remaining=${remaining#*"$reply_marker"}
    master_fields="${nl}ip$nl$remaining"
    reply_port=${before##*"$nl"} before=${before%"$nl"*}
    reply_host=${before##*"$nl"} before=${before%"$nl"*}
    reply_id=${before##*"$nl"}
    reply_count=$((reply_count + 1)) sentinel_ids="$sentinel_ids $reply_id"
    # During a failover, SENTINEL MASTER still shows the old address. If clients get a different address, the new master
    # has already been promoted.
    promoted=no
    read_field ip
    [ "$value" = "$reply_host" ] || promoted=yes
    read_field port
    [ "$value" = "$reply_port" ] || promoted=yes
    read_field flags
    case ",$value,$promoted" in
      *,failover_in_progress,*yes) failover_finishing=yes ;;
      *,failover_in_progress,*) failover_pending=yes ;;
    esac
    case ",$value," in *,o_down,*) master_down=yes ;; esac
    case ",$value," in
      *,s_down,*) sdown_count=$((sdown_count + 1)) && read_field s-down-time && down_ms=$value ;;
      *) down_ms=0 ;;
    esac
    read_field failover-timeout
    if [ "$down_ms" -lt $((3 * value)) ]; then
      read_field down-after-milliseconds
      [ "$value" -ge 60000 ] || voter_count=$((voter_count + 1))
    fi
    read_field num-slaves
    [ "$value" = 0 ] || has_replicas=yes
    read_field config-epoch
    if [ "$value" -gt "$epoch" ]; then epoch=$value candidates='' latest_epoch_count=0; fi
    if [ "$value" -eq "$epoch" ]; then candidates="$candidates$reply_host $reply_port;" latest_epoch_count=$((latest_epoch_count + 1)); fi
  done
  [ "$reply_count" -lt "$SENTINEL_COUNT" ] || sentinel_hangs=no # all replied, so the delay was temporary
  # One Sentinel that cannot reach the master cannot start a failover, but a quorum can.
  if [ "$sdown_count" -ge "$QUORUM" ]; then master_down=yes; fi
  tally_votes
}

# tally_votes: sets `reported_master` to the most frequent address in `candidates`, and `votes` to its count. In a tie
# the previous result wins, so the result does not depend on the order of the replies.
tally_votes() {
  local before count uncounted
  votes=0 before=$reported_master reported_master='' remaining=$candidates
  while [ -n "$remaining" ]; do
    candidate=${remaining%%;*} remaining=${remaining#*;} count=0 uncounted=$candidates
    while [ -n "$uncounted" ]; do
      [ "${uncounted%%;*}" != "$candidate" ] || count=$((count + 1))
      uncounted=${uncounted#*;}
    done
    if [ "$count" -gt "$votes" ] || { [ "$count" -eq "$votes" ] && [ "$candidate" = "$before" ]; }; then
      votes=$count reported_master=$candidate
    fi
  done
}

# is_confirmed_master: succeeds if, in the last poll, a majority of the Sentinels reported this node as master at the
# highest config epoch, and no failover was in progress or about to start.
is_confirmed_master() {
  [ "$reported_master" = "$ADDRESS" ] && [ "$votes" -ge "$MAJORITY" ] && [ "$failover_pending$failover_finishing$master_down" = nonono ]
}

# --- assets/lib/rebuild-config.sh ---
# Builds a server's configuration before each start, from CONF.rendered and the state in CONF.
#
# CONF is untrusted. Redis and Sentinel write some values to it without escaping them, such as the run ID in a hello message
# (rewriteConfigSentinelOption in the Redis source), so a client can add any line. See docs/decisions/rebuild-configuration.md.
#
# Reads: CONF, KIND, MASTER_NAME, START_DOWN_AFTER, REDIS_SERVER, TLS_CA, nl
# Sets:  nothing that other files read

# Functions that select the state. `word` holds the words of the current line, without quotes.
# shellcheck disable=SC2016 # awk code
state_functions='
function is_integer(text, digits) { return text ~ /^[0-9]+$/ && length(text) <= digits }
function is_port(text) { return is_integer(text, 5) && text + 0 <= 65535 }
function is_run_id(text) { return text ~ /^[0-9a-f]+$/ && length(text) == 40 }
function is_ipv4(text, part, i) {
  if (split(text, part, ".") != 4) return 0
  for (i = 1; i <= 4; i++) if (part[i] !~ /^(0|[1-9][0-9]*)$/ || part[i] + 0 > 255) return 0
  return 1
}
function is_ipv6(text, part, count, i, groups, gaps) {
  sub(/%[A-Za-z0-9_.-]+$/, "", text)
  gaps = gsub(/::/, ":0:", text)
  if (gaps) { sub(/^:0/, "0", text); sub(/0:$/, "0", text) }
  groups = count = split(text, part, ":")
  if (is_ipv4(part[count])) { count--; groups++ }
  for (i = 1; i <= count; i++) if (part[i] !~ /^[0-9a-fA-F]+$/ || length(part[i]) > 4) return 0
  return gaps == 1 ? groups <= 8 : gaps == 0 && groups == 8
}
function is_address(host, port, allows_names) {
  if (!is_port(port) || length(host) > 255) return 0
  return is_ipv4(host) || is_ipv6(host) || (allows_names && host ~ /^[A-Za-z0-9_][A-Za-z0-9_.-]*$/)
}
# A server keeps each directive in its place when it rewrites the file, and the values that a client can choose come last.
# The first value is therefore the one that the server wrote.
function keep_first(key, value) {
  if (key in state) return 0
  state[key] = value
  return 1
}
function keep_redis_state(count) {
  if (word[1] == "appendonly") return count == 2 && word[2] ~ /^(yes|no)$/ && keep_first("appendonly", word[2])
  if (word[1] != "replicaof" && word[1] != "slaveof") return 0
  # Without this line, safe start would assume that the node last ran as master.
  state["replicaof"] = "unknown.invalid 1"
  if (count != 3 || !is_address(word[2], word[3], 1)) return 0
  state["replicaof"] = word[2] " " word[3]
  return 1
}
function keep_sentinel_state(count, option, address) {
  option = word[2]
  address = word[4] " " word[5]
  if (word[1] != "sentinel") return 0
  if (option == "myid") return count == 3 && is_run_id(word[3]) && keep_first(option, word[3])
  if (option == "current-epoch") return count == 3 && is_integer(word[3], 20) && keep_first(option, word[3])
  if (word[3] "" != master_name) return 0
  if (option ~ /^(config|leader)-epoch$/) return count == 4 && is_integer(word[4], 20) && keep_first(option, word[4])
  # A failover pause raises this value.
  if (option == "down-after-milliseconds") return count == 4 && is_integer(word[4], 15) && keep_first(option, word[4])
  if (option == "monitor") return count == 6 && is_address(word[4], word[5], 1) && keep_first(option, address)
  # A Sentinel refuses to start with a duplicate, or with a host name unless it resolves host names.
  if (option ~ /^known-(replica|slave)$/) {
    if (count != 5 || !is_address(word[4], word[5], resolves_names) || !keep_first("replica " address)) return 0
    known_nodes = known_nodes "sentinel known-replica " master_name " " address "\n"
    return 1
  }
  if (option != "known-sentinel" || count != 6 || !is_address(word[4], word[5], resolves_names)) return 0
  if (!is_run_id(word[6]) || !keep_first("sentinel " word[6])) return 0
  known_nodes = known_nodes "sentinel known-sentinel " master_name " " address " " word[6] "\n"
  return 1
}
# Prints every epoch, even 0, so that each has its place before the known nodes.
function print_sentinel_state() {
  if ("myid" in state) print "sentinel myid", state["myid"]
  print "sentinel current-epoch", ("current-epoch" in state) ? state["current-epoch"] : 0
  print "sentinel config-epoch", master_name, ("config-epoch" in state) ? state["config-epoch"] : 0
  print "sentinel leader-epoch", master_name, ("leader-epoch" in state) ? state["leader-epoch"] : 0
  printf "%s", known_nodes
}
# SENTINEL SET persists a down-after that is safe only with shortened ping periods, but SENTINEL DEBUG does not persist
# the periods. With the default period of 1 s, the Sentinel would mark a healthy new master as down and fail over again.
function choose_down_after(rendered, value) {
  value = ("down-after-milliseconds" in state) ? state["down-after-milliseconds"] : rendered
  return value + 0 < min_down_after + 0 ? min_down_after : value
}'

# Functions that decide whether a dropped line is worth logging. They do not affect the new configuration.
# shellcheck disable=SC2016 # awk code
report_functions='
function get_directive(name) {
  name = tolower(word[1] == "sentinel" ? word[1] " " word[2] : word[1])
  # Valkey writes its own names.
  sub(/primary/, "master", name)
  sub(/^commandlog-execution-slower-than$/, "slowlog-log-slower-than", name)
  sub(/^commandlog-slow-execution-max-len$/, "slowlog-max-len", name)
  gsub(/_/, "-", name) # as in server_cpulist
  return name == "user" ? name " " word[2] : name
}
function normalize_value(text, base) {
  text = tolower(text)
  if (text !~ /^[0-9]+([kmg]?b|[kmg])$/) return text == "slave" ? "replica" : text
  base = text ~ /b$/ ? 1024 : 1000
  return sprintf("%.0f", int(text) * (text ~ /k/ ? base : text ~ /m/ ? base * base : text ~ /g/ ? base * base * base : 1))
}
function expect_values(directive, text, value, i) {
  expected[directive]
  for (i = split(text, value, " "); i > 0; i--) expected[directive, normalize_value(value[i])]
}
# Returns true if the line only repeats the rendered file, a default or a temporary setting in the notation of the server.
function is_expected(count, directive, is_first, i) {
  directive = get_directive()
  is_first = !(directive in seen)
  seen[directive]
  if (directive ~ /^(replica-priority|min-replicas-(to-write|max-lag)|repl-ping-replica-period|shutdown-on-sigterm)$/) return is_first
  if (directive == "user default" && !(directive in expected))
    return is_first && word[count] == "+@all" && (line ~ / nopass /) != ("requirepass" in expected)
  if (!(directive in expected)) return 0
  # The server resolves, reorders or escapes these values. A Sentinel cannot update its requirepass.
  if (directive ~ /^(dir|logfile|maxclients|notify-keyspace-events)$/ || (kind directive) == "sentinelrequirepass") return is_first
  if (word[2] ~ "^/proc/self/fd/9/tls-[a-z-]*$") return is_first # see server-user.sh
  if (word[1] == "user" && !is_first) return 0
  for (i = 2; i <= count; i++) {
    # The server also rewrites the permissions of a user, so compare only the ways to authenticate.
    if (word[1] == "user" && word[i] !~ /^(on|nopass|[#>].*)$/) continue
    if (!((directive, normalize_value(word[i])) in expected)) return 0
  }
  return 1
}
# Returns the line in printable ASCII, without the arguments that may be secret.
function describe_line(count, part, text, i, character, escaped, trimmed) {
  # With the default separator, BusyBox would also split at a carriage return, which the log must show.
  trimmed = line
  gsub("^[ \t\v\f]+|[ \t\v\f]+$", "", trimmed)
  count = split(trimmed, part, "[ \t\v\f]+")
  for (i = 1; i <= count && length(text) < 200; i++) {
    text = text (i > 1 ? " " : "") part[i]
    if (i < count && (tolower(word[i]) ~ /pass|auth|secret|token|rename-command/ || (i == 2 && tolower(word[1]) ~ /^(user|loadmodule)$/))) {
      text = text " (redacted)"
      break
    }
  }
  for (i = 1; i <= length(text) && i <= 200; i++) {
    character = substr(text, i, 1)
    escaped = escaped (character ~ /[ -~]/ && character != "\\" && character != "\"" ? character : sprintf("\\x%02x", byte[character]))
  }
  return "\"" escaped (length(text) > 200 ? "..." : "") "\""
}'

# verifies_hostnames: succeeds for a Sentinel with TLS of Redis 8.12 or later, whose release candidates have the version 8.11. By
# default, it takes a node for down if the certificate lacks its address (see cli_tls_option). Earlier versions reject the setting.
verifies_hostnames() {
  [ "$KIND" = sentinel ] && [ -n "${TLS_CA:-}" ] || return 1
  case $("$REDIS_SERVER" --version 2>/dev/null) in
    'Redis server v='[0-7].* | 'Redis server v=8.'[0-9].* | 'Redis server v=8.10.'*) return 1 ;;
    'Redis server v='*) return 0 ;;
    *) return 1 ;;
  esac
}

# print_rebuilt_config: prints a message for each dropped line, the line `--`, and the new configuration. Fails if a file cannot
# be read, and with 3 if a Sentinel's file names no valid master.
print_rebuilt_config() {
  LC_ALL=C CONF=$CONF awk -v kind="$KIND" -v master_name="$MASTER_NAME" -v min_down_after="${START_DOWN_AFTER:-1500}" \
    -v verifies_hostnames="$(! verifies_hostnames || echo yes)" \
    "$state_functions$report_functions"'
    function split_line(text) {
      text = line
      gsub(/["\r]/, "", text)
      return split(text, word, " ")
    }
    BEGIN {
      for (i = 1; i < 256; i++) byte[sprintf("%c", i)] = i
      master_name = master_name ""
      while ((status = (getline line <(ENVIRON["CONF"] ".rendered"))) > 0) {
        rendered_lines[++rendered_count] = line
        count = split_line()
        for (i = 2; i <= count; i++) expect_values(get_directive(), word[i])
        if (get_directive() == "sentinel resolve-hostnames") resolves_names = tolower(word[3]) == "yes"
      }
      if (status < 0) exit 1
      expect_values("latency-tracking-info-percentiles", "50 99 99.9")
      expect_values("client-output-buffer-limit", "normal replica pubsub 0 256mb 64mb 32mb 8mb 60")
      expect_values("sentinel resolve-hostnames", "resolve-hostnames no")
      expect_values("sentinel announce-hostnames", "announce-hostnames no")
      if ("sentinel tls-verify-hostnames" in expected) verifies_hostnames = ""
      expect_values("sentinel tls-verify-hostnames", "tls-verify-hostnames no")
      expect_values("save", "")

      while ((status = (getline line <(ENVIRON["CONF"]))) > 0) {
        # Vedette records the addresses of the nodes in the first lines (address-rewrite.ts).
        if (!is_past_addresses && line ~ /^# [A-Za-z0-9_.-]+ is at [A-Za-z0-9_.:%-]+ [0-9]+$/) {
          addresses = addresses line "\n"
          continue
        }
        is_past_addresses = 1
        count = split_line()
        if (count == 0 || word[1] ~ /^#/ || (kind == "redis" ? keep_redis_state(count) : keep_sentinel_state(count))) continue
        if (!is_expected(count) && ++dropped_count <= 20) print "dropped a line that vedette.yaml does not set: " describe_line()
      }
      if (status < 0) exit 1
      if (kind == "sentinel" && !("monitor" in state)) exit 3
      if (dropped_count > 20) print "dropped " (dropped_count - 20) " more lines"

      print "--"
      printf "%s", addresses
      for (i = 1; i <= rendered_count; i++) {
        line = rendered_lines[i]
        split_line()
        directive = get_directive()
        if (directive == "sentinel monitor") print directive, master_name, state["monitor"], word[6]
        else if (directive == "sentinel down-after-milliseconds") print directive, master_name, choose_down_after(word[4])
        else if (directive != "replicaof" && !(directive == "appendonly" && directive in state)) print line
      }
      if (verifies_hostnames) print "sentinel tls-verify-hostnames no"
      if (kind == "sentinel") print_sentinel_state()
      if ("appendonly" in state) print "appendonly", state["appendonly"]
      if ("replicaof" in state) print "replicaof", state["replicaof"]
    }'
}

# rebuild_config: replaces CONF in one step, so that a crash leaves the state in either the old or the new file, and logs the
# dropped lines. Fails like print_rebuilt_config, or if CONF cannot be written.
rebuild_config() {
  local rebuilt_config
  rebuilt_config=$nl$(print_rebuilt_config) || return
  printf '%s\n' "${rebuilt_config#*"$nl--$nl"}" | replace_file "$CONF" || { rm -f "$CONF.tmp.$$"; return 1; }
  printf '%s\n' "${rebuilt_config%%"$nl--$nl"*}" | while read -r dropped_line; do
    [ -z "$dropped_line" ] || log_message "${CONF##*/}: $dropped_line"
  done
}

# --- assets/lib/server-user.sh ---
# Runs the server as an unprivileged user when root starts a local cluster. See docs/decisions/root-drops-privileges.md.
#
# Reads: node_dir, SERVER_UID, REDIS_SERVER, CONF, KIND, DATA_DIR, AOF_DIR, AOF_FILE, RDB_FILE, TLS_CA, UNIX_SOCKET
# Sets:  nothing that other files read

# The server's name for node_dir. The user may have no right to search the directories above it, such as /root.
server_node_dir=/proc/self/fd/9

# prepare_server_user: gives the server's files to SERVER_UID, and replaces the paths in CONF with ones that this user can
# open. Does nothing without SERVER_UID. Call it after the last change to those files.
prepare_server_user() {
  local work_dir server_file
  [ -n "${SERVER_UID:-}" ] || return 0
  work_dir=${DATA_DIR:-$node_dir}
  # The comment keeps the real directory for Vedette (restoreDirDirective), until the server rewrites the file.
  set -- -e '\|^dir \./$|!s|^dir .*|# &\ndir ./|' -e 's|^logfile .*|logfile ""|'
  [ -z "${TLS_CA:-}" ] || set -- "$@" -e "s#^\(tls-\(cert\|key\|ca-cert\)-file\) .*#\1 $server_node_dir/\1#"
  sed "$@" "$CONF" >"$CONF.tmp.$$" && commit_files "$CONF" || return 1
  set -- "$CONF"
  [ -z "${TLS_CA:-}" ] || set -- "$@" "$node_dir"/tls-*-file
  if [ "$KIND" = redis ]; then
    for server_file in "$DATA_DIR/$AOF_DIR" "$DATA_DIR/$AOF_FILE" "$DATA_DIR/$RDB_FILE"; do
      [ ! -e "$server_file" ] || set -- "$@" "$server_file"
    done
  fi
  # The server could not remove a socket that it had left while it ran as root.
  [ ! -S "${UNIX_SOCKET:-}" ] || rm -f "$UNIX_SOCKET"
  # With the sticky bit, the server can add files, but not replace those of root, such as start.env.
  chown -hR "$SERVER_UID:$SERVER_UID" "$@" && chgrp "$SERVER_UID" "$node_dir" "$work_dir" && chmod 1770 "$node_dir" "$work_dir"
}

# exec_server ARGS...: replaces this shell with the server. ARGS are additional server options.
exec_server() {
  [ -n "${SERVER_UID:-}" ] || exec "$REDIS_SERVER" "$CONF" "$@"
  cd "${DATA_DIR:-$node_dir}" || exit 1
  exec setpriv --reuid "$SERVER_UID" --regid "$SERVER_UID" --clear-groups --no-new-privs \
    "$REDIS_SERVER" "$server_node_dir/${CONF##*/}" "$@" 9<"$node_dir"
}

# --- assets/lib/node-data.sh ---
# A Redis node's files: the records of its last start, and the state of its data.
#
# Reads: node_dir, clean_stop_file, CONF, FORCE_FILE, DATA_DIR, AOF_DIR, AOF_FILE, RDB_FILE, MAJORITY,
#        SEPARATE_HOSTS, IN_POD, boot_id, saved_stop_file, installed_file, starting_file, last_seen_file, and the
#        results of poll_sentinels
# Sets:  APPEND_ONLY, ignored_rdb_reason

# read_configured_master: prints the "HOST PORT" of the last `replicaof` line in CONF. The output is empty if the node
# is configured as a master.
read_configured_master() {
  # shellcheck disable=SC2016 # $ addresses sed's last line
  sed -n -e 's/"//g' -e '/^replicaof /{s///;h;}' -e '/^slaveof /{s///;h;}' -e '${x;p;}' "$CONF"
}

# record_start ROLE "HOST PORT" EPOCH: writes the role (master, replica or forced) to CONF, and saves what the next
# start compares against: "EPOCH ROLE HOST PORT" in `started`, and the Sentinel IDs in `sentinels`. See also record_boot.
# Fails if a write fails. The server must not start then, because the old configuration may have a different role.
record_start() {
  local line
  if [ "$1" = replica ]; then line="replicaof $2"; else line=''; fi
  # cat reports a failed write. The status of the group would hide it, and a truncated configuration would replace the complete one.
  # shellcheck disable=SC2086 # sentinel_ids is a list of words
  [ -r "$CONF" ] && { [ "$1" = replica ] || record_restart; } &&
    { grep -v -e '^replicaof ' -e '^slaveof ' "$CONF"; [ -z "$line" ] || printf '%s\n' "$line"; } | cat >"$CONF.tmp.$$" &&
    stage_file "$node_dir/started" "$3 $1 $2" &&
    stage_file "$node_dir/sentinels" $sentinel_ids &&
    commit_files "$CONF" "$node_dir/started" "$node_dir/sentinels" && record_boot
}

# record_boot: saves the host's boot ID for lost_unsynced_writes. Call it last before the server starts, because it
# erases the evidence of a power cut.
record_boot() {
  { read -r last_boot_id <"$node_dir/boot-id"; } 2>/dev/null && [ "$last_boot_id" = "$boot_id" ] ||
    { stage_file "$node_dir/boot-id" "$boot_id" && commit_files "$node_dir/boot-id"; }
}

# sync_directories: makes renames and deletions durable before the server starts. A force or clean-stop file that
# reappeared after a power failure would apply to the next start. Fails on any error except EINVAL, which means that the
# file system cannot sync directories at all. Redis ignores that error too (fsyncFileDir).
sync_directories() {
  local sync_errors
  sync_errors=$(LC_ALL=C sync "$node_dir" "$DATA_DIR" "${FORCE_FILE%/*}" "${clean_stop_file%/*}" 2>&1) ||
    ! printf '%s\n' "$sync_errors" | grep -qv 'Invalid argument$'
}

# has_known_sentinels: succeeds if a majority of the Sentinels have replied with an ID that this node recorded at its
# last start. A Sentinel that has lost its state restarts with a new ID.
has_known_sentinels() {
  local known_count known_ids id
  [ -s "$node_dir/sentinels" ] || return 1
  known_count=0 known_ids=' '
  while read -r id; do known_ids="$known_ids$id "; done <"$node_dir/sentinels"
  for id in $sentinel_ids; do
    case $known_ids in *" $id "*) known_count=$((known_count + 1)) ;; esac
  done
  [ "$known_count" -ge "$MAJORITY" ]
}

# read_min_epoch: prints the lowest config epoch that the Sentinels can have unless they have lost their state. This is the
# epoch of the node's last start, plus 1 if the role or master in CONF has changed since, which indicates a failover.
# Prints 0 if the node has never started, and nothing if the start record is empty or corrupt.
read_min_epoch() {
  local start_epoch role start_master
  [ -e "$node_dir/started" ] || { echo 0; return; }
  read -r start_epoch role start_master <"$node_dir/started" || return # fails without the final newline
  case $start_epoch in '' | *[!0-9]* | 0?*) return ;; esac
  now=$(read_configured_master)
  case $role in
    master) [ -z "$now" ] && echo "$start_epoch" || echo $((start_epoch + 1)) ;;
    # The Sentinels did not elect a forced master, so its demotion does not imply a later epoch.
    forced) echo "$start_epoch" ;;
    replica) [ "$now" = "$start_master" ] && echo "$start_epoch" || echo $((start_epoch + 1)) ;;
  esac
}

# read_aof_setting: sets APPEND_ONLY to "yes" if the node has an AOF or is meant to have one, and otherwise to "no". The node's
# own files decide, because it applies a change in vedette.yaml only while it runs.
read_aof_setting() {
  if grep -qi '^appendonly "\{0,1\}yes' "$CONF" "$CONF.rendered"; then APPEND_ONLY=yes; else APPEND_ONLY=no; fi
}

# loads_aof: succeeds if the server will load its AOF, and not its RDB file. See prefer_newer_rdb.
loads_aof() { [ "$APPEND_ONLY" = yes ] && [ -z "${prefers_rdb:-}" ]; }

# has_data: succeeds if DATA_DIR contains data that Redis will load at startup.
has_data() {
  local file
  loads_aof || { [ -s "$DATA_DIR/$RDB_FILE" ]; return; }
  # With `appendonly yes`, Redis loads only the AOF and ignores the RDB file. The AOF is a single file before Redis 7, and
  # a directory since then. The temporary file of an unfinished first rewrite is not part of it.
  for file in "$DATA_DIR/$AOF_DIR/$AOF_FILE".*; do [ ! -e "$file" ] || return 0; done
  [ -s "$DATA_DIR/$AOF_FILE" ]
}

# has_lost_data_dir: succeeds if the node has run with a data directory, and DATA_DIR now has neither its ID nor any data. An
# operation that empties the directory deletes `last_seen_file` first.
has_lost_data_dir() { [ -e "$last_seen_file" ] && [ ! -e "$DATA_DIR/vedette-data-id" ] && ! has_data; }

# is_data_disk_missing: succeeds if the node has lost a data directory that is separate from its own directory, and may
# therefore be on a disk that is not mounted. Must match `isDataDirMissing` in src/runtimes/local/local-records.ts.
is_data_disk_missing() {
  case $DATA_DIR/ in "$node_dir"/*) return 1 ;; esac
  case $node_dir in "$DATA_DIR"/*) return 1 ;; esac
  has_lost_data_dir
}

# has_lost_volatile_data: succeeds if the node has no persistence, and did not save its data when it last stopped. An RDB file is
# then left over from an earlier restart, resync or backup. A restore resets the record `sentinels` along with the data.
has_lost_volatile_data() {
  [ "$APPEND_ONLY" = no ] && [ -s "$node_dir/sentinels" ] && [ -e "$DATA_DIR/vedette-data-id" ] || return 1
  [ ! -e "$saved_stop_file" ] && [ ! -e "$installed_file" ] || return 1
  # The last `save` line decides, because `save ""` clears the earlier save points.
  awk '$1 == "save" { is_off = $2 == "\"\"" } $1 == "shutdown-on-sigterm" && /[ "]save/ { saves = 1 } END { exit !is_off || saves }' "$CONF"
}

# has_only_ignored_rdb: succeeds if the node's only data is an RDB file that Redis will ignore because the AOF is
# enabled. Sets `ignored_rdb_reason` to a message that explains this.
has_only_ignored_rdb() {
  ignored_rdb_reason="its only data is in $RDB_FILE, which Redis ignores when appendonly is enabled, so the node would start empty; disable appendonly, start the cluster, then enable it again while the cluster is running"
  [ "$APPEND_ONLY" = yes ] && ! has_data && [ -s "$DATA_DIR/$RDB_FILE" ]
}

# syncs_every_write: succeeds if CONF makes the server sync each write to disk before it replies.
syncs_every_write() {
  [ "$APPEND_ONLY" = yes ] && grep -qi '^appendfsync "\{0,1\}always' "$CONF" &&
    ! grep -qi '^no-appendfsync-on-rewrite "\{0,1\}yes' "$CONF"
}

# lost_unsynced_writes: succeeds if the node's host has booted again without a clean stop of the node, as after a power
# cut, and the node's last writes may not have been on disk.
# On a single host, an orderly shutdown may stop the server without Vedette. The server then saves after its last write.
lost_unsynced_writes() {
  [ -e "$node_dir/boot-id" ] && [ ! -e "$clean_stop_file" ] || return 1
  read -r last_boot_id <"$node_dir/boot-id"
  [ "$last_boot_id" != "$boot_id" ] && ! syncs_every_write || return 1
  # shellcheck disable=SC3013 # dash and BusyBox support -nt
  [ -n "${SEPARATE_HOSTS:-}" ] || { read_manifest && [ ! -e "$aof_incr" ]; } || [ ! -e "$DATA_DIR/$RDB_FILE" ] ||
    [ "$aof_incr" -nt "$DATA_DIR/$RDB_FILE" ]
}

# may_lack_last_writes: succeeds if even current files may lack the node's last acknowledged writes. With
# `appendfsync everysec`, Redis replies up to 2 s before it writes to the AOF if a sync is running (flushAppendOnlyFile
# in the Redis source), so a crash of the process alone can lose them too.
may_lack_last_writes() { [ ! -e "$clean_stop_file" ] && [ ! -e "$installed_file" ] && ! syncs_every_write; }

# record_restart: leaves a marker for src/features/lost-writes/restart-markers.ts if this node was master before, and no failover has
# replaced it. Fails if a power cut cannot be recorded. Call hold_files_for_start first. TIME is in Unix seconds.
#   power-cut.REPLICATION_ID.BOOT_ID  it has lost its unsynced writes
#   clean.REPLICATION_ID.TIME         it stopped cleanly, and has all its writes
#   crash.REPLICATION_ID.TIME         it crashed, and its files are complete
#   unsaved.REPLICATION_ID.TIME       it crashed, and there is no such evidence
record_restart() {
  [ -z "$(read_configured_master)" ] || return 0
  if loads_aof; then read_label aof; else read_label rdb; fi
  # A master that first saved at its shutdown had no file to label.
  if ! loads_aof && [ "$label_id $label_end" = '- exited' ] && [ ! -e "$installed_file" ]; then read_rdb_position && label_id=$rdb_repl_id; fi
  if lost_unsynced_writes; then
    write_restart_marker "power-cut.$label_id.${last_boot_id:-unknown}"
  elif [ -e "$clean_stop_file" ] && [ "$label_end" = exited ] && [ "$label_id" != - ]; then
    write_restart_marker "clean.$label_id.$(date +%s)" || true
  elif [ -e "$clean_stop_file" ] || [ -e "$starting_file" ] || [ -e "$installed_file" ] || [ ! -s "$node_dir/sentinels" ]; then
    return 0 # no crash of a server that has accepted writes; a restore resets `sentinels`
  elif [ "$label_end" = exited ] && { read_last_seen || syncs_every_write; }; then
    write_restart_marker "crash.$label_id.$(date +%s)" || true
  else
    write_restart_marker "unsaved.$label_id.$(date +%s)" || true
  fi
}

# write_restart_marker NAME: creates a marker durably.
write_restart_marker() {
  mkdir -p "$DATA_DIR/held/restarts" && true >"$DATA_DIR/held/restarts/$1" && sync "$DATA_DIR/held/restarts/$1"
}

# assign_data_id: writes a new ID to `vedette-data-id` if the node has no data or no ID. The ID keeps records about an
# earlier data set from being applied to the node after a wipe.
assign_data_id() {
  local name
  if ! has_data || [ ! -s "$DATA_DIR/vedette-data-id" ]; then
    read -r name 2>/dev/null </proc/sys/kernel/random/uuid || name=$(date +%s)-$$
    stage_file "$DATA_DIR/vedette-data-id" "$name" && commit_files "$DATA_DIR/vedette-data-id"
  fi
}

# --- assets/lib/file-evidence.sh ---
# Evidence that a node's files are as new as its memory was. Redis does not record this: its AOF silently stays behind
# during a full resync and the rewrite that follows it, while the AOF is disabled, and while writes to it fail.
#
# watch_files observes the running server and keeps two records, which has_current_files evaluates at the next start:
#   aof_state_file  "current BASE" or "outdated BASE", where BASE is the sequence number of the AOF's base file. It is
#                   synced to disk, and moves with the data. "unsynced" follows if a later rewrite is no evidence.
#   last_seen_file  "BOOT_ID DATA_ID BASE AOF_BYTES SERVING_AT REPLICATION_ID ACTIVE_AT" of the last observation. The two
#                   times (Unix seconds) say when the server last had its data loaded, and when it was last a master or a
#                   replica in sync. The file is not synced. It stays outside the data directory, to detect files that were
#                   replaced with an older copy.
# No observation can show that an RDB file has the last writes. That takes a third record, from the process that stops the server:
#   saved_stop_file The server has exited after a SIGTERM, and was configured to save first (will_save_on_sigterm).
# See docs/decisions/safe-start.md.
#
# Reads: node_dir, clean_stop_file, saved_stop_file, boot_id, CONF, DATA_DIR, APPEND_ONLY, AOF_DIR, AOF_FILE, RDB_FILE,
#        aof_options
# Sets:  installed_file, and the results listed at each function
# shellcheck disable=SC2034,SC2154 # node-runner.sh uses only some of the functions

aof_state_file=${DATA_DIR:-}/vedette-aof-state
last_seen_file=$node_dir/last-seen
# A restore writes this file next to the data that it installs (src/features/restore/data-files.ts).
installed_file=${DATA_DIR:-}/vedette-installed
# Redis appends to this file instead of the AOF until the first rewrite after a full resync or after
# `CONFIG SET appendonly yes` has completed (openNewIncrAofForAppend in the Redis source).
temp_aof_file=${DATA_DIR:-}/${AOF_DIR:-}/temp-${AOF_FILE:-}.incr

# is_number TEXT: succeeds if TEXT consists of digits.
is_number() { case $1 in '' | *[!0-9]*) return 1 ;; esac; }

# is_aof_configured: succeeds if CONF enables the AOF.
is_aof_configured() { grep -qi '^appendonly "\{0,1\}yes' "$CONF"; }

# will_save_on_sigterm: succeeds if the next start loads the RDB file, and the running server confirms that it exits on
# SIGTERM only after it has saved that file. With `force`, it would exit even if the save failed.
will_save_on_sigterm() {
  ! is_aof_configured || return 1
  case $(send_to_self 'CONFIG GET save' 'CONFIG GET shutdown-on-sigterm') in
    *nosave* | *force*) return 1 ;;
    "save$nl"[0-9]*"${nl}shutdown-on-sigterm$nl"* | *"shutdown-on-sigterm$nl"*save*) ;;
    *) return 1 ;;
  esac
}

# read_manifest: sets `aof_base` to the sequence number of the AOF's base file, which every completed rewrite increases
# (0 without one), and `aof_incr` to the path of the incremental file that Redis appends to (empty without one). Sets
# `aof_parts` to the files that Redis loads, such as "2.base 3.incr". `aof_files` has their names, and `aof_manifest` their
# lines in the manifest, each followed by a newline.
read_manifest() {
  local manifest_line sequence aof_name
  aof_base=0 aof_incr='' aof_parts='' aof_files='' aof_manifest=''
  [ -r "$DATA_DIR/$AOF_DIR/$AOF_FILE.manifest" ] || return 0
  while read -r manifest_line; do
    sequence=${manifest_line##* seq }
    sequence=${sequence%% *}
    is_number "$sequence" || continue
    case $manifest_line in
      *' type b'*) aof_base=$sequence aof_parts="$aof_parts $sequence.base" ;;
      *' type i'*) aof_incr=$DATA_DIR/$AOF_DIR/$AOF_FILE.$sequence.incr.aof aof_parts="$aof_parts $sequence.incr" ;;
      *) continue ;;
    esac
    aof_name=${manifest_line#file } && aof_name=${aof_name%% seq *} && aof_name=${aof_name#\"}
    aof_files=$aof_files${aof_name%\"}$nl aof_manifest=$aof_manifest$manifest_line$nl
  done <"$DATA_DIR/$AOF_DIR/$AOF_FILE.manifest"
}

# is_orphaned_aof FILE: succeeds if the manifest lists other files but not this one, which Redis therefore does not load. A crash
# during a rewrite can leave such a file. Call read_manifest first.
is_orphaned_aof() {
  local aof_part
  for aof_part in $aof_parts; do case $1 in *."$aof_part".???) return 1 ;; esac; done
  [ -n "$aof_parts" ]
}

# read_rdb_position [FILE]: sets `rdb_time` (Unix seconds), `rdb_repl_id` and `rdb_offset` from the auxiliary fields at the
# start of an RDB file (rdbSaveInfoAuxFields in the Redis source). A missing field is "-". Sets `rdb_content` to "empty" if
# the file ends after those fields. FILE defaults to the node's RDB file.
# shellcheck disable=SC2120 # node-runner.sh passes no file
read_rdb_position() {
  read -r rdb_time rdb_repl_id rdb_offset rdb_content <<FIELDS
$(head -c 512 "${1:-$DATA_DIR/$RDB_FILE}" 2>/dev/null | od -An -v -tu1 | awk '
  function read_string(size, text, i) {
    size = byte[at++]
    if (size >= 192 && size <= 194) { # a little-endian integer of 1, 2 or 4 bytes
      size = size == 194 ? 4 : size - 191
      for (i = size - 1; i >= 0; i--) text = text * 256 + byte[at + i]
      text = sprintf("%.0f", text)
    } else if (size < 64) for (i = 0; i < size; i++) text = text sprintf("%c", byte[at + i] + 0)
    else size = count # a long or compressed string, which these fields never are
    at += size
    return text
  }
  function field(name) { return aux[name] ~ /^[0-9a-f]+$/ ? aux[name] : "-" }
  { for (i = 1; i <= NF; i++) byte[count++] = $i + 0 }
  END {
    for (at = 9; byte[at++] == 250; ) { key = read_string(); aux[key] = read_string() }
    print field("ctime"), field("repl-id"), field("repl-offset"), byte[at - 1] == 255 ? "empty" : "-"
  }')
FIELDS
}

# read_last_seen: sets `seen_boot_id`, `seen_base`, `seen_bytes`, `seen_serving_at`, `seen_repl_id` and `seen_active_at` from
# the last observation. Fails if that record is missing or damaged, or describes another data set.
read_last_seen() {
  local seen_data_id data_id
  read -r seen_boot_id seen_data_id seen_base seen_bytes seen_serving_at seen_repl_id seen_active_at 2>/dev/null <"$last_seen_file" &&
    read -r data_id 2>/dev/null <"$DATA_DIR/vedette-data-id" && [ "$seen_data_id" = "$data_id" ] &&
    is_number "$seen_base" && is_number "$seen_bytes" && is_number "$seen_serving_at" && is_number "$seen_active_at" && return 0
  seen_boot_id='' seen_repl_id='' seen_active_at=0
  return 1
}

# is_aof_complete: succeeds if the server was appending to its AOF at the last observation, or has completed a rewrite
# since. A rewrite with the AOF disabled leaves no incremental file. Sets the results of read_manifest.
is_aof_complete() {
  local recorded_base
  read_manifest
  [ ! -e "$temp_aof_file" ] && read -r recorded_state recorded_base recorded_flag 2>/dev/null <"$aof_state_file" &&
    is_number "$recorded_base" || return 1
  if [ "$aof_base" -eq "$recorded_base" ]; then
    [ "$recorded_state" = current ]
  else
    [ "$aof_base" -gt "$recorded_base" ] && [ -n "$aof_incr" ]
  fi
}

# measure_aof: sets `aof_bytes` to the total size of the AOF files that Redis loads. Call read_manifest first.
measure_aof() {
  local aof_part
  aof_bytes=0
  set --
  for aof_part in $aof_parts; do set -- "$@" "$DATA_DIR/$AOF_DIR/$AOF_FILE.$aof_part".???; done
  [ $# -gt 0 ] || return 0
  # shellcheck disable=SC2012 # stat differs between platforms, and BusyBox's wc reads the whole file
  aof_bytes=$(LS_BLOCK_SIZE=1 ls -lnL "$@" 2>/dev/null | awk '{ bytes += $5 } END { printf "%.0f", bytes }')
}

# has_aof_shrunk: succeeds if the AOF is older or shorter than at the last observation. A power cut may remove its last
# bytes, which lost_unsynced_writes covers. Call read_manifest first.
has_aof_shrunk() {
  read_last_seen && [ "$aof_base" -le "$seen_base" ] || return 1
  [ "$aof_base" -eq "$seen_base" ] || return 0
  [ "$seen_boot_id" = "$boot_id" ] || [ -e "$clean_stop_file" ] || return 1
  measure_aof
  [ "$aof_bytes" -lt "$seen_bytes" ]
}

# has_unfinished_save: succeeds if a save began after the RDB file was written, and has left its temporary file (rdbSave in the
# Redis source).
has_unfinished_save() {
  local temp_rdb
  for temp_rdb in "$DATA_DIR"/temp-*.rdb; do
    # shellcheck disable=SC3013 # dash and BusyBox support -nt
    if [ -e "$temp_rdb" ] && ! [ "$DATA_DIR/$RDB_FILE" -nt "$temp_rdb" ]; then return 0; fi
  done
  return 1
}

# has_current_files: succeeds if there is evidence that the node's files lack at most the writes that Redis had not yet
# written or synced (see may_lack_last_writes). Otherwise sets `loss_reason`. A node with `appendonly no` in CONF
# loads its RDB file, whatever the state of its AOF.
has_current_files() {
  [ ! -e "$installed_file" ] || return 0
  if [ "$APPEND_ONLY" = yes ] && is_aof_configured; then
    loss_reason='its AOF was being rebuilt, disabled or failing when it stopped'
    [ -e "$aof_state_file" ] || loss_reason='there is no record that its AOF was current when it stopped'
    is_aof_complete && [ -z "$recorded_flag" ] || return 1
    loss_reason='its AOF is older or shorter than when it stopped'
    ! has_aof_shrunk
  else
    loss_reason='it did not shut down cleanly and appendonly is disabled'
    [ -e "$clean_stop_file" ] || return 1
    loss_reason='its RDB file may be older than its last writes'
    [ -e "$saved_stop_file" ] || return 1
    # The server may have been killed before or during that save.
    ! has_unfinished_save || return 1
    read_rdb_position
    read_last_seen && is_number "$rdb_time" && [ "$rdb_time" -ge "$seen_serving_at" ]
  fi
}

# record_aof_state STATE "BASE [unsynced]": saves the state of the AOF durably, unless it is unchanged. If that fails, as on a full
# disk, it deletes the record, because no evidence is safer than wrong evidence.
record_aof_state() {
  recorded_line=''
  if read -r recorded_line 2>/dev/null <"$aof_state_file" && [ "$recorded_line" = "$1 $2" ]; then return 0; fi
  { stage_file "$aof_state_file" "$1 $2" && commit_files "$aof_state_file"; } 2>/dev/null || rm -f "$aof_state_file" "$aof_state_file.tmp.$$"
}

# record_observation AOF_BYTES: writes `last_seen_file`. Overwrites it in place, which needs no subprocess.
record_observation() {
  local data_id
  read -r data_id 2>/dev/null <"$DATA_DIR/vedette-data-id" || return 0
  { printf '%s\n' "$boot_id $data_id $aof_base $1 $serving_at $own_repl_id $active_at" >"$last_seen_file"; } 2>/dev/null
}

# reset_evidence ROLE: replaces the evidence of the previous run before the server starts. A master's files define the
# data from now on. A replica's AOF is outdated until it is rewritten after the sync; the empty base file that Redis
# creates at its first start does not count as a rewrite. A rewrite before the sync would not repair files that are
# already outdated, so only an observation of the server in sync makes those current. The caller must sync DATA_DIR.
reset_evidence() {
  read_manifest
  if [ -n "$aof_options" ]; then
    record_aof_state outdated "$aof_base"
  elif [ "$1" != replica ] && [ "$APPEND_ONLY" = yes ]; then
    record_aof_state current "$aof_base"
  elif [ "$APPEND_ONLY" = yes ] && has_data && ! has_current_files; then
    record_aof_state outdated "$aof_base unsynced"
  else
    record_aof_state outdated $((aof_base > 0 ? aof_base : 1))
  fi
  remove_files "$temp_aof_file" "$installed_file"
  read_last_seen
  serving_at=0 own_repl_id=- active_at=$seen_active_at
  [ "$APPEND_ONLY" = yes ] || { read_rdb_position && is_number "$rdb_time" && serving_at=$rdb_time; }
  record_observation 0
}

# parse_info: sets `aof_size`, `server_time` (Unix seconds), `own_repl_id`, `previous_repl_id`, `own_offset`, `own_master`
# ("HOST PORT") and `own_keys` (those without a TTL) from `info`. Sets `active_role` to "master", to "replica" for a
# replica in sync, or to an empty string.
parse_info() {
  local field key_count volatile_count
  aof_size=0 server_time=0 own_repl_id=- previous_repl_id='' own_offset=0 own_master='' own_keys=0 active_role=''
  case $info in
    *"${nl}loading:1"* | *master_sync_in_progress:1*) ;;
    *role:master*) active_role=master ;;
    *master_link_status:up*) active_role=replica ;;
  esac
  for field in $info; do
    field=${field%?} # the carriage return
    case $field in
      aof_current_size:*) aof_size=${field#*:} ;;
      server_time_usec:*) field=${field#*:} && server_time=${field%??????} ;;
      master_replid:*) own_repl_id=${field#*:} ;;
      master_replid2:*) previous_repl_id=${field#*:} ;;
      master_repl_offset:*) own_offset=${field#*:} ;;
      master_host:* | master_port:*) own_master="$own_master${own_master:+ }${field#*:}" ;;
      db[0-9]*:keys=*,expires=*)
        key_count=${field#*keys=} volatile_count=${field#*,expires=}
        key_count=${key_count%%,*} volatile_count=${volatile_count%%,*}
        if is_number "$key_count" && is_number "$volatile_count"; then own_keys=$((own_keys + key_count - volatile_count)); fi
        ;;
    esac
  done
}

# is_appending_to_truncated_aof: succeeds if the server may be appending to a file from which it removed an incomplete last
# command while loading, or if it does not reply. If that command was part of a transaction, its MULTI stays in the file, and the
# next load discards all later writes as an unfinished transaction (loadSingleAppendOnlyFile in the Redis source).
# `aof_current_size` still includes the removed bytes, which reveals the truncation. `aof_rewrites` increases once a rewrite has
# opened a new file (rewriteAppendOnlyFileBackground), so later writes are safe even if that rewrite never completes.
# Sets `size_info` to the server's reply to INFO.
is_appending_to_truncated_aof() {
  local reported_bytes last_bytes
  reported_bytes=''
  # Measure the files first, so that a write in between cannot hide the difference. It can fake one, and even a fenced master
  # writes when keys expire. A needless rewrite could leave a gap in the archive, so measure again while the size changes.
  for _ in 1 2 3 4 5 6 7 8; do
    read_manifest
    measure_aof
    size_info=$(query_self INFO server persistence </dev/null)
    case $size_info in *aof_rewrites:[1-9]*) return 1 ;; *aof_enabled:*) ;; *) return 0 ;; esac
    last_bytes=$reported_bytes
    reported_bytes=$(printf '%s\n' "$size_info" | sed -n 's/^aof_current_size:\([0-9]*\).*/\1/p')
    [ "$aof_bytes" -lt "${reported_bytes:-0}" ] || return 1
    [ "$reported_bytes" != "$last_bytes" ] || break
  done
  return 0
}

# rewrite_truncated_aof: requests an AOF rewrite if the server is appending to a truncated file. Fails until new writes are
# safe, and does nothing afterward. Call it once the server has loaded its data.
rewrite_truncated_aof() {
  local rewrite_reply
  [ -z "${is_aof_safe:-}" ] || return 0
  if is_appending_to_truncated_aof; then
    case $size_info in *aof_enabled:*) ;; *) return 1 ;; esac
    rewrite_reply=$(query_self BGREWRITEAOF </dev/null)
    [ "$rewrite_reply" = "${last_rewrite_reply-none}" ] ||
      log_message "its AOF may have ended with an incomplete command, and needs a rewrite; BGREWRITEAOF: ${rewrite_reply:-no reply}"
    last_rewrite_reply=$rewrite_reply
    ! is_appending_to_truncated_aof || return 1
  fi
  is_aof_safe=yes
}

# correct_aof_size: subtracts from `aof_size` the bytes that the server removed while loading. It counts them until a rewrite
# completes, so has_aof_shrunk would distrust intact files. Only the first call measures the files.
correct_aof_size() {
  if [ -z "${measured_base:-}" ]; then
    measure_aof
    measured_base=$aof_base removed_bytes=$((aof_size > aof_bytes ? aof_size - aof_bytes : 0))
  fi
  [ "$aof_base" -ne "$measured_base" ] || aof_size=$((aof_size > removed_bytes ? aof_size - removed_bytes : 0))
}

# observe_files ROLE: updates both records from `info`, the server's reply to INFO. An ordinary rewrite leaves the AOF
# complete, so it changes no evidence. Neither does a broken link, so that a promoted replica keeps its evidence.
observe_files() {
  local observed_bytes observed_base
  read_manifest
  parse_info
  observed_state='' observed_bytes=0
  case $info in
    *aof_enabled:0* | *aof_rewrite_scheduled:1* | *aof_last_write_status:err* | *master_sync_in_progress:1*) observed_state=outdated ;;
    *aof_rewrite_in_progress:1*) [ ! -e "$temp_aof_file" ] || observed_state=outdated ;;
    *"${nl}loading:1"*) ;;
    *role:master* | *master_link_status:up*) observed_state=current && correct_aof_size && observed_bytes=$aof_size ;;
  esac
  # A replica that was promoted by hand before its first sync has no fence that keeps writes out of a truncated AOF.
  case $1:$observed_state:$info in
    replica:current:*role:master*) rewrite_truncated_aof || [ -z "${last_rewrite_reply+set}" ] || observed_state=outdated ;;
  esac
  if [ -n "$observed_state" ]; then
    [ "$observed_state" = outdated ] && read -r _ _ recorded_flag 2>/dev/null <"$aof_state_file" || recorded_flag=''
    observed_base=$aof_base${recorded_flag:+ $recorded_flag}
    record_aof_state "$observed_state" "$observed_base"
    [ "$recorded_line" = "$observed_state $observed_base" ] || sync_directories || remove_files "$aof_state_file"
  fi
  case $info in *"${nl}loading:1"*) ;; *) serving_at=$server_time ;; esac
  case $info in *role:master* | *master_link_status:up*) active_at=$server_time ;; esac
  record_observation "$observed_bytes"
}

# run_observer ROLE: runs watch_files until the server exits, and restarts it if it dies. Runs in the background.
run_observer() {
  trap '' HUP
  [ -d "$held_dir" ] || mkdir -p "$held_dir" 2>/dev/null
  write_heartbeat observer
  while (watch_files "$1"); is_server_alive; do sleep 0.2; done
}

# watch_files ROLE: observes the server's files until it exits: every 3 s on a replica in sync, and otherwise every second. A
# server that does not reply keeps its evidence. ROLE is that of exec_redis.
watch_files() {
  local interval sections queried_parts
  info='' interval=1 sections='server persistence replication stats keyspace'
  while sleep_and_link "$interval" && is_server_alive; do
    check_held_files
    trust_own_rewrite
    # A scan is expensive, and a server that has replied keeps its port.
    [ -n "$info" ] || { enable_listener_check; scan_listeners; }
    interval=1 queried_parts=$aof_parts
    # shellcheck disable=SC2086 # one argument for each section
    query_kept_info "$sections" || { is_server_alive || return; info=$(await_self INFO $sections </dev/null); }
    case $info in *aof_enabled:*) is_server_alive || return ;; *) info='' && continue ;; esac
    [ -n "$has_kept_connection" ] || keep_connection
    withdraw_if_diverged
    observe_files "$1"
    update_position "$queried_parts"
    update_held_files aof
    update_held_files rdb
    update_archive_links
    write_heartbeat observer
    case $info in *master_link_status:up*) [ "$observed_state" != current ] || is_replaced aof || interval=3 ;; esac
  done
}

# --- assets/lib/damaged-files.sh ---
# Tells what a crash can leave in a node's files from damage. Repairs the former, and keeps a master from loading the latter.
#
# Reads: clean_stop_file, starting_file, CONF, DATA_DIR, APPEND_ONLY, and the results of file-evidence.sh
# Sets:  load_options

# Exists from a start after a clean stop until the server has loaded its AOF, so that it outlasts a failed attempt.
intact_aof_file=${DATA_DIR:-}/vedette-aof-intact
load_options=''

# measure_without_null_tail FILE: prints the size that FILE has without its trailing null bytes.
measure_without_null_tail() {
  local tail_end tail_start data_bytes
  tail_end=$(($(wc -c <"$1")))
  while [ "$tail_end" -gt 0 ]; do
    tail_start=$((tail_end > 65536 ? tail_end - 65536 : 0))
    data_bytes=$(tail -c "+$((tail_start + 1))" "$1" | head -c $((tail_end - tail_start)) | od -An -v -tu1 |
      awk -v size=$((tail_end - tail_start)) '
        { for (i = 1; i <= NF; i++) { count++; if ($i != 0) last = count } }
        END { if (count == size) print last + 0 }')
    is_number "$data_bytes" || return 1
    tail_end=$((tail_start + data_bytes))
    [ "$data_bytes" -eq 0 ] || break
  done
  echo "$tail_end"
}

# remove_null_tail: removes the null bytes that a power cut can leave at the end of the AOF, where the file system had
# extended the file but not yet written the data. Redis would refuse to load the file. No complete command ends with a
# null byte, and Redis itself drops an incomplete last command (aof-load-truncated).
# Fails if the repair cannot be written.
remove_null_tail() {
  local repaired_bytes
  [ "$APPEND_ONLY" = yes ] || return 0
  read_manifest
  [ -s "$aof_incr" ] || return 0
  case $(tail -c 1 "$aof_incr" | od -An -tu1) in *[1-9]* | '') return 0 ;; esac
  repaired_bytes=$(measure_without_null_tail "$aof_incr") || return 1
  head -c "$repaired_bytes" "$aof_incr" >"$aof_incr.tmp.$$" && [ "$(($(wc -c <"$aof_incr.tmp.$$")))" -eq "$repaired_bytes" ] &&
    touch -r "$aof_incr" "$aof_incr.tmp.$$" && commit_files "$aof_incr" || { rm -f "$aof_incr.tmp.$$"; return 1; }
  log_message "removed null bytes from the end of ${aof_incr##*/}"
}

# choose_load_options ROLE: sets `load_options`, so that a master refuses an AOF that seems to end within a command although it
# was closed cleanly. One wrong digit in a length has that effect, and Redis would cut off everything after it
# (loadSingleAppendOnlyFile in the Redis source). A replica may do so, because it takes the master's data anyway.
# After an unfinished rewrite, an earlier file may still end with the MULTI of a crash; see is_appending_to_truncated_aof.
# Fails if `intact_aof_file` cannot be written.
choose_load_options() {
  load_options=''
  loads_aof && ! grep -qi '^aof-load-truncated "\{0,1\}no' "$CONF" || return 0
  if [ -e "$clean_stop_file" ] && [ ! -e "$starting_file" ] && has_current_files; then
    case $aof_parts in *incr*incr*) ;; *) true 2>/dev/null >"$intact_aof_file" || return 1 ;; esac
  fi
  [ "$1" = replica ] || [ ! -e "$intact_aof_file" ] || load_options='--aof-load-truncated no'
}

# finish_load: reverts choose_load_options. Call it once the server has loaded its data, and before it accepts writes.
finish_load() {
  [ -z "$load_options" ] || [ "$(query_self CONFIG SET aof-load-truncated yes </dev/null)" != OK ] || load_options=''
  [ ! -e "$intact_aof_file" ] || { rm -f "$intact_aof_file" && sync_directories; }
}

# remove_temporary_files: deletes what an interrupted save, rewrite or resync has left, which Redis never does. Call it after
# the last has_current_files of a start, which reads them as evidence.
remove_temporary_files() { remove_files "$DATA_DIR"/temp-[0-9]*.rdb "$DATA_DIR"/temp-rewriteaof-*.aof; }

# --- assets/lib/aof-base.sh ---
# Keeps Valkey from executing commands that another server has appended to the RDB data of a full resync.
#
# Valkey 9.1 keeps the file that it has received as the base file of its AOF (restartAOFWithSyncRdb in the Valkey source). At
# the next start, it executes whatever follows the RDB data, without any access control (loadSingleAppendOnlyFile).
# Redis writes its own base file. See docs/decisions/received-base-file.md.
#
# Reads: REDIS_SERVER, DATA_DIR, AOF_DIR, aof_options, and the results of file-evidence.sh
# Sets:  is_valkey

# A hard link to the file that is known to end with its RDB data. Unlike a name or an inode number, no later file can match it.
trusted_base_link=${DATA_DIR:-}/held/trusted-base
is_valkey=''

# find_aof_base: sets `aof_base_file` to the path of the AOF's base file. Fails unless there is one in RDB format. Call
# read_manifest first.
find_aof_base() {
  aof_base_file=$DATA_DIR/$AOF_DIR/${aof_files%%"$nl"*}
  case $aof_base_file in *.base.rdb) [ -s "$aof_base_file" ] ;; *) return 1 ;; esac
}

# is_trusted_base FILE: succeeds if FILE needs no check.
# shellcheck disable=SC3013 # dash and BusyBox support -ef
is_trusted_base() { [ "$1" -ef "$trusted_base_link" ]; }

# trust_base FILE: records that FILE needs no check. A failure only causes one more check.
trust_base() { is_trusted_base "$1" || { mkdir -p "${trusted_base_link%/*}" && ln -f "$1" "$trusted_base_link"; } 2>/dev/null || true; }

# trust_own_rewrite: records the file of a running AOF rewrite, which becomes the next base file (rewriteAppendOnlyFile in the
# Valkey source). A rewrite that ends between two calls goes unnoticed, but its file is quick to check. Call read_manifest first.
trust_own_rewrite() {
  [ -n "$is_valkey" ] || return 0
  set -- "$DATA_DIR"/temp-rewriteaof-*.aof
  if [ -e "$1" ]; then
    trust_base "$1"
  elif ! { find_aof_base && is_trusted_base "$aof_base_file"; }; then
    remove_files "$trusted_base_link" # frees the disk space of a replaced file
  fi
}

# measure_rdb_data FILE: prints the size of the RDB data at the start of FILE, in bytes, or else why it is unknown. The checker
# quotes parts of the file, so a result counts only if it is the only one and the last "[offset" line, and the exit succeeds.
measure_rdb_data() {
  local checker
  checker=${REDIS_SERVER%server}check-rdb
  # Vedette reads the progress from the files that a process has open below its working directory.
  { cd "$DATA_DIR" && LC_ALL=C "$checker" "$1" 2>&1; printf '\nexit %s\n' "$?"; } | LC_ALL=C tr -cd '\n -~' | awk '
    /^\[offset / { size = "" }
    /^\[offset [0-9]+\] \\o\/ RDB looks OK/ { results++; size = $2; sub(/\]/, "", size) }
    previous == "--- RDB ERROR DETECTED ---" { error = $0; sub(/^\[offset [0-9]+\] /, "", error) }
    { previous = $0 }
    END {
      if ($0 == "exit 0" && results == 1 && size != "") print size
      else if ($0 == "exit 0") print "its RDB metadata imitates the result of the check"
      else if (error != "") print "invalid RDB data: " substr(error, 1, 200)
      else print "the checker ended with code " $2
    }'
}

# check_aof_base: makes sure that the base file which Valkey is about to load has nothing after its RDB data. Removes any such
# bytes, which were never part of the data set. Exits with 1 if the file cannot be checked or repaired, as the server
# would for a damaged file. Call choose_data_file first.
check_aof_base() {
  local base_format data_bytes extra_bytes
  case $("$REDIS_SERVER" --version 2>/dev/null) in 'Valkey '*) is_valkey=yes ;; *) return 0 ;; esac
  read_manifest
  loads_aof && [ -z "$aof_options" ] && find_aof_base && ! is_trusted_base "$aof_base_file" || return 0
  # A restore has checked the file that it installed. No server has run since, because every start removes the marker.
  if [ -e "$installed_file" ]; then trust_base "$aof_base_file" && return 0; fi
  remove_files "$WAIT_FILE"
  # For a compressed file, the checker's offsets are those of the uncompressed data.
  base_format=$(read_rdb_header "$aof_base_file" 9)
  case $base_format in
    REDIS[0-9][0-9][0-9][0-9] | VALKEY[0-9][0-9][0-9]) data_bytes=$(measure_rdb_data "$aof_base_file") ;;
    *) data_bytes='its format is unknown: it is damaged, or rdbcompression was neither yes nor no' ;;
  esac
  case $data_bytes in
    'the checker '*) log_event fatal "cannot check ${aof_base_file##*/} with ${REDIS_SERVER%server}check-rdb: $data_bytes" && exit 1 ;;
    *[!0-9]* | '') log_event fatal:data "cannot load ${aof_base_file##*/}: $data_bytes" && exit 1 ;;
  esac
  extra_bytes=$(($(measure_file "$aof_base_file") - data_bytes))
  if [ "$extra_bytes" -lt 0 ]; then
    log_event fatal:data "cannot load ${aof_base_file##*/}: the checker has read more than its $((data_bytes + extra_bytes)) bytes"
    exit 1
  elif [ "$extra_bytes" -gt 0 ]; then
    case $base_format in
      REDIS000[0-9] | REDIS001[0-7] | VALKEY08[01]) ;; # RDB_VERSIONS in version-compatibility.ts
      *) log_event fatal "cannot check ${aof_base_file##*/}: its format $base_format is unknown, and $extra_bytes bytes follow its data; upgrade Vedette" && exit 1 ;;
    esac
    run_or_exit "cannot remove $extra_bytes bytes from the end of $aof_base_file" truncate_file "$aof_base_file" "$data_bytes"
    log_message "removed $extra_bytes bytes after the RDB data in ${aof_base_file##*/}, which it would have executed as commands; a master has sent them in a full resync"
  fi
  trust_base "$aof_base_file"
}

# measure_file FILE: prints the size of FILE in bytes.
# shellcheck disable=SC2012 # see measure_aof
measure_file() { LS_BLOCK_SIZE=1 ls -lnL "$1" | awk '{ print $5 }'; }

# truncate_file FILE BYTES: shortens FILE in place, and so also its held links. Keeps its modification time, which is evidence.
truncate_file() {
  touch -r "$1" "$1.tmp.$$" && dd if=/dev/null of="$1" bs=1 seek="$2" 2>/dev/null && touch -r "$1.tmp.$$" "$1" && rm -f "$1.tmp.$$" &&
    sync "$1"
}

# --- assets/lib/archive-links.sh ---
# Holds a node's AOF files until the archive has them. Redis deletes them after each rewrite, which a busy node does many times
# between two archive runs. Every node holds its files, so that any of them can continue the archive.
# See docs/decisions/archive-chains.md. src/data/archive/write/held-files.ts reads and releases the links.
#
# An archive run creates DATA_DIR/held/archive. Without that directory, these functions do nothing. Below it:
#   NAME            a hard link to a base file or an incremental file
#   BASE-INCR.info  the server's INFO at a time when it was appending to these files. BASE is the sequence number of a base
#                   file, and INCR that of the first incremental file after it.
#   low-on-space    exists while the incremental files use more than half of the space that they may use
#
# Reads: DATA_DIR, AOF_DIR, AOF_FILE, info, and the results of file-evidence.sh

archive_dir=${DATA_DIR:-}/held/archive
# The number of checks that follow each other at a short interval, because the node has just rewritten its AOF.
fast_checks_left=0
# The base file at the last check, the result of measure_archive_links, and "yes" if the AOF was off at the last observation.
linked_base='' archive_space='' is_aof_off=''

# clear_archive_links: releases all files. The archive then cannot continue from this node's earlier files.
clear_archive_links() { remove_files "$archive_dir"/* 2>/dev/null; }

# check_archive_links_at_start ROLE: releases all files unless the new process loads them as master, and the labels show how the
# last process came to them. A base without a label may be from a full resync, unless the node was master at the previous one.
# Call read_manifest and choose_data_file first.
check_archive_links_at_start() {
  if [ "$1" = replica ] || [ -n "$aof_options" ]; then clear_archive_links; return 0; fi
  set -- "$archive_dir/$aof_base"-*.info
  [ -e "$1" ] || grep -qs '^role:master' "$archive_dir/$((aof_base - 1))"-*.info || clear_archive_links
}

# link_for_archive: links the files that the manifest lists. Starts no subprocess unless there is a new one.
link_for_archive() {
  local unlinked_files aof_name aof_path has_new_file
  [ -d "$archive_dir" ] || return 0
  linked_base='' has_new_file=''
  # The writes that the server accepts while its AOF is off are in none of the files.
  if [ -n "$is_aof_off" ] || [ -e "$temp_aof_file" ]; then clear_archive_links; return 0; fi
  read_manifest
  unlinked_files=$aof_files
  while [ -n "$unlinked_files" ]; do
    aof_name=${unlinked_files%%"$nl"*} unlinked_files=${unlinked_files#*"$nl"}
    aof_path=$DATA_DIR/$AOF_DIR/$aof_name
    # shellcheck disable=SC3013 # dash and BusyBox support -ef
    if [ ! -e "$archive_dir/$aof_name" ]; then
      ln "$aof_path" "$archive_dir/" 2>/dev/null && has_new_file=yes
    elif ! [ "$aof_path" -ef "$archive_dir/$aof_name" ] && [ -e "$aof_path" ]; then
      clear_archive_links # the data was copied or replaced
      return 0
    fi
  done
  linked_base=$aof_base
  [ -z "$has_new_file" ] || fast_checks_left=100
}

# measure_archive_links: sets `archive_space` to "unused", "ok", "low", "full" or "critical". The files that only the links keep
# on disk must leave as much space free as they use, and room for a full resync. Without room for a rewrite, they are critical.
# Space that cannot be measured counts as full. du counts a file only under the first directory that has it.
measure_archive_links() {
  archive_space=$({ du -sk "$DATA_DIR/$AOF_DIR" "$archive_dir"; df -Pk "$archive_dir"; } 2>/dev/null | awk '
    NR == 1 { live = $1 } NR == 2 { held = $1 } NR == 4 { free = $4 }
    END {
      available = free + held
      limit = available - 2 * live
      if (limit > available / 2) limit = available / 2
      print (NR != 4 ? "full" : held < 256 ? "unused" : free < live ? "critical" : held > limit ? "full" : held > limit / 2 ? "low" : "ok")
    }') || archive_space=full
}

# is_listed FILE: succeeds if the manifest lists a file of this name. Call read_manifest first.
is_listed() { case $nl$aof_files in *"$nl${1##*/}$nl"*) ;; *) return 1 ;; esac; }

# release_newest_increment: releases the newest of the replaced incremental files. Fails if there is none. The last one stays
# until space is critical, because even an archive that is on time needs it after a rewrite.
release_newest_increment() {
  local held_file
  set --
  for held_file in "$archive_dir"/*.incr.aof; do [ ! -e "$held_file" ] || is_listed "$held_file" || set -- "$@" "$held_file"; done
  [ $# -gt 1 ] || [ "$# $archive_space" = '1 critical' ] || return 1
  # shellcheck disable=SC2012 # the names contain no newline
  held_file=$(ls -t "$@" 2>/dev/null | head -n 1)
  [ -n "$held_file" ] && rm -f "$held_file" && log_message "releases ${held_file##*/} before the archive has it, to keep disk space free"
}

# release_bases [KEEP_OLDEST]: releases the replaced base files, and measures the space again.
release_bases() {
  local held_file oldest_file
  oldest_file=''
  # shellcheck disable=SC2012 # the names contain no newline
  [ $# -eq 0 ] || oldest_file=$(ls -tr "$archive_dir/$AOF_FILE".*.base.* 2>/dev/null | head -n 1)
  for held_file in "$archive_dir/$AOF_FILE".*.base.*; do
    [ "$held_file" = "$oldest_file" ] || is_listed "$held_file" || remove_files "$held_file"
  done
  measure_archive_links
}

# limit_archive_links: bounds the disk space of the links. Base files go first, because only a new chain needs one, and the oldest
# last, because it leaves no gap. The newest incremental files follow, because only the oldest ones can continue the archive.
limit_archive_links() {
  [ -d "$archive_dir" ] && { [ "$archive_space" != unused ] || [ "$fast_checks_left" -gt 0 ]; } || return 0
  measure_archive_links
  case $archive_space in low | full | critical) release_bases keep-oldest ;; esac
  case $archive_space in full | critical) release_bases ;; esac
  case $archive_space in
    low | full | critical) true 2>/dev/null >"$archive_dir/low-on-space" ;;
    *) remove_files "$archive_dir/low-on-space" ;;
  esac
  while { [ "$archive_space" = full ] || [ "$archive_space" = critical ]; } && release_newest_increment; do measure_archive_links; done
}

# sleep_and_link SECONDS: sleeps, and meanwhile links new files: every second, and five times as often after a rewrite.
sleep_and_link() {
  local ticks_left
  [ -d "$archive_dir" ] || { sleep "$1"; return; }
  ticks_left=$(($1 * 5))
  while [ "$ticks_left" -gt 0 ]; do
    if [ "$fast_checks_left" -gt 0 ]; then
      fast_checks_left=$((fast_checks_left - 1)) ticks_left=$((ticks_left - 1))
      sleep 0.2
    else
      ticks_left=$((ticks_left - 5))
      sleep 1
    fi || return 1
    link_for_archive
  done
}

# update_archive_links: applies the last observation. Saves it for a base file that was current both before and after it. Call
# link_for_archive before the query, and observe_files after it.
update_archive_links() {
  local info_file
  case $info in *aof_enabled:0*) is_aof_off=yes && clear_archive_links ;; *) is_aof_off='' ;; esac
  # shellcheck disable=SC2086 # such as "2.base 3.incr"
  set -- $aof_parts
  if [ "$observed_state $linked_base" = "current $aof_base" ] && [ $# -ge 2 ]; then
    info_file=$archive_dir/$aof_base-${2%.incr}.info
    [ -e "$info_file" ] || write_file "$info_file" "$info" 2>/dev/null
  fi
  limit_archive_links
}

# --- assets/lib/safety-copies.sh ---
# Safety copies. A node always holds hard links to its current files, labeled with their replication ID. When Redis replaces
# the files, the links are released if the server still has that ID, and otherwise become a safety copy.
# See docs/decisions/safety-copies.md. src/data/copies/stored-copies.ts reads the copies, and the supervisor expires them.
#
# Below DATA_DIR/held:
#   current/aof/, current/rdb/  the links. The RDB file is held only while the AOF does not have the data.
#   current/KIND.label          "REPLICATION_ID OFFSET KEYS ROLE END". KEYS counts those without a TTL. END is "running" while
#                               the process continues that history, and otherwise "exited", "outdated" or "power-cut".
#   current/SCRIPT.VERSION      the heartbeat of a background script; see write_heartbeat
#   copies/TIME/                a safety copy, named after the Unix time in seconds
#   copies/TIME.label           its label, and a second line from estimate_loss. That line is "replaced-by restore" or
#                               "replaced-by rollback" in the copies that src/features/restore/displaced-data.ts creates.
#   copies/TIME.dropped         the label of a copy that limit_copies has deleted
#
# Reads: DATA_DIR, AOF_FILE, RDB_FILE, APPEND_ONLY, aof_options, clean_stop_file, info, and the results of file-evidence.sh
# Sets:  held_dir

held_dir=${DATA_DIR:-}/held/current
copies_dir=${DATA_DIR:-}/held/copies
max_copies=3

# read_label KIND: sets `label_id`, `label_offset`, `label_keys`, `label_role` and `label_end`. Without held files, or if the
# label is missing or damaged, the ID is "-", which no server continues.
read_label() {
  [ -d "$held_dir/$1" ] && read -r label_id label_offset label_keys label_role label_end 2>/dev/null <"$held_dir/$1.label" && [ -n "$label_end" ] &&
    is_number "$label_offset" && is_number "$label_keys" || label_id=- label_offset=0 label_keys=0 label_role=replica label_end=running
}

# write_label KIND: saves the results of read_label. Overwrites the file in place, which needs no subprocess and no free space.
write_label() {
  { printf '%-100s\n' "$label_id $label_offset $label_keys $label_role $label_end" 1<>"$held_dir/$1.label"; } 2>/dev/null
}

# is_replaced KIND: succeeds if the held files are no longer those of the server. Call read_manifest first.
is_replaced() {
  local first_file
  if [ "$1" = aof ]; then first_file=$DATA_DIR/$AOF_DIR/${aof_files%%"$nl"*}; else first_file=$DATA_DIR/$RDB_FILE; fi
  # shellcheck disable=SC3013 # dash and BusyBox support -ef
  [ -d "$held_dir/$1" ] && ! [ "$first_file" -ef "$held_dir/$1/${first_file##*/}" ]
}

# hold_files KIND: links the files that are not held yet. Does nothing if the node has no such files. Fails if a link cannot
# be made. Call read_manifest first, and only unless is_replaced.
hold_files() {
  local unlinked_files aof_name aof_path
  if [ "$1" = rdb ]; then
    [ -d "$held_dir/rdb" ] || [ ! -s "$DATA_DIR/$RDB_FILE" ] ||
      { mkdir -p "$held_dir/rdb" && ln "$DATA_DIR/$RDB_FILE" "$held_dir/rdb/" || { rmdir "$held_dir/rdb"; false; }; }
    return
  fi
  if [ -z "$aof_files" ] || { [ -d "$held_dir/aof" ] && [ "$aof_manifest" = "${held_manifest:-}" ]; }; then return 0; fi
  mkdir -p "$held_dir/aof" || return 1
  unlinked_files=$aof_files
  while [ -n "$unlinked_files" ]; do
    aof_name=${unlinked_files%%"$nl"*} unlinked_files=${unlinked_files#*"$nl"}
    aof_path=$DATA_DIR/$AOF_DIR/$aof_name
    # shellcheck disable=SC3013 # dash and BusyBox support -ef
    [ ! -e "$aof_path" ] || [ "$aof_path" -ef "$held_dir/aof/$aof_name" ] || ln -f "$aof_path" "$held_dir/aof/" || return 1
  done
  # The server may have changed its own manifest in the meantime.
  [ "$(cat "$held_dir/aof/$AOF_FILE.manifest" 2>/dev/null)" = "${aof_manifest%"$nl"}" ] ||
    write_file "$held_dir/aof/$AOF_FILE.manifest" "${aof_manifest%"$nl"}" || return 1
  held_manifest=$aof_manifest
}

# hold_unlisted_files: links the parts of the AOF that the manifest omits, as after a crash in a rewrite, or if the manifest is lost.
hold_unlisted_files() {
  local aof_path
  for aof_path in "$DATA_DIR/$AOF_DIR/$AOF_FILE".[0-9]*; do
    [ ! -s "$aof_path" ] || [ -e "$held_dir/aof/${aof_path##*/}" ] || { mkdir -p "$held_dir/aof" && ln "$aof_path" "$held_dir/aof/"; } || return 1
  done
}

# has_held_data KIND: succeeds unless the held files are known to contain no key.
has_held_data() {
  local held_file
  for held_file in "$held_dir/$1"/*; do
    case $held_file in *.manifest) continue ;; esac
    [ -s "$held_file" ] || continue
    read_rdb_position "$held_file"
    [ "$rdb_content" = empty ] && [ "$rdb_time" != - ] || return 0
  done
  return 1
}

# estimate_loss MASTER_INFO: prints "IS_AHEAD MISSING_KEYS AHEAD_BYTES", which compares the label with the master that has replaced the
# held files. IS_AHEAD is "yes", "no", or "unknown" without a master that has loaded its data. A running node that the master's
# backlog covers needs a full resync only if it is ahead (masterTryPartialResynchronization in the Redis source), so that also
# counts if the label is a few seconds old.
estimate_loss() {
  printf '%s\n' "$1" | awk -F '[:=,]' -v id="$label_id" -v offset="$label_offset" -v keys="$label_keys" -v end="$label_end" '
    { sub(/\r$/, ""); field[$1] = $2 "" }
    $1 ~ /^db[0-9]+$/ { master_keys += $3 - $5 }
    END {
      if (field["master_replid2"] == id "") {
        is_covered = end == "running" && offset + 1 >= field["repl_backlog_first_byte_offset"] + 0
        if (offset + 0 >= field["second_repl_offset"] + 0) bytes = offset + 1 - field["second_repl_offset"]
        is_ahead = is_covered || bytes > 0
        is_behind = !is_ahead
      }
      if (!is_behind && field["loading"] == "0" && field["master_replid"] != id "" && keys + 0 > master_keys) missing = keys - master_keys
      printf "%s %.0f %.0f\n", is_ahead ? "yes" : field["loading"] == "0" ? "no" : "unknown", missing, bytes
    }'
}

# keep_safety_copy KIND MASTER_INFO: turns the held files into a safety copy. MASTER_INFO is empty if no master is known. After
# a failure, the files stay held. Call read_label first.
keep_safety_copy() {
  local copy_time
  if is_fed_by_archive "$label_id"; then rm -rf "${held_dir:?}/$1"; return; fi # another node keeps that data through a reload
  # Even the empty AOF of a master shows `vedette lost-writes` that nothing was lost.
  [ "$1 $label_role" = 'aof master' ] || has_held_data "$1" || { rm -rf "${held_dir:?}/$1"; return; }
  copy_time=$(date +%s)
  while [ -e "$copies_dir/$copy_time.label" ] || [ -e "$copies_dir/$copy_time.dropped" ]; do copy_time=$((copy_time + 1)); done
  new_copy=$copies_dir/$copy_time
  mkdir -p "$copies_dir" &&
    stage_file "$new_copy.label" "$label_id $label_offset $label_keys $label_role $label_end" "$(estimate_loss "$2")" &&
    commit_files "$new_copy.label" && mv "$held_dir/$1" "$new_copy" ||
    { rm -f "$new_copy.label" "$new_copy.label.tmp.$$"; return 1; }
  sync "$new_copy"/* "$new_copy" "$copies_dir" "$held_dir" "$DATA_DIR/held" 2>/dev/null
  log_message "keeps its previous files as a safety copy in $new_copy"
  limit_copies
}

# has_room_for_resync: succeeds unless the disk is known to have less free space than twice the size of `new_copy`. A full
# resync writes an RDB file and a new AOF.
has_room_for_resync() {
  { du -sk "$new_copy" && df -Pk "$new_copy"; } 2>/dev/null | awk 'NR == 1 { size = $1 } NR == 3 && $4 < 2 * size { exit 1 }'
}

# rank_copy LABEL_FILE: prints how likely the copy is to have lost writes, from 0 to 3. Applications delete keys all the time, so
# a few more keys count least. A damaged label ranks highest, and
# a copy that no master was compared with may be the last one.
rank_copy() {
  awk 'NR == 1 { keys = $3; role = $4 } NR == 2 { is_ahead = $1; missing = $2 }
    END {
      if (is_ahead !~ /^(no|unknown)$/ || (missing >= 10 && missing * 100 >= keys)) print 3
      else if (role != "replica" || is_ahead == "unknown") print 2
      else if (missing > 0) print 1
      else print 0
    }' "$1" 2>/dev/null || echo 3
}

# limit_copies: deletes copies while there are more than `max_copies`, or the disk is too full. Takes the copy with the least
# sign of a loss, and among those the latest, so that a crash loop keeps the data from before the loop. `new_copy` goes instead of
# a copy of a higher rank, unless a master wrote it: only the supervisor can tell whether that one has lost writes. The copies
# of a restore or rollback do not count, because the operator was told how long they stay.
limit_copies() {
  local lowest_rank copy_label copy_rank
  has_room_for_resync || clear_archive_links # other nodes hold those writes too
  while true; do
    set --
    for copy_label in "$copies_dir"/*.label; do grep -qs '^replaced-by ' "$copy_label" || set -- "$@" "$copy_label"; done
    [ $# -gt 1 ] && { [ $# -gt "$max_copies" ] || ! has_room_for_resync; } || break
    lowest_rank=3
    for copy_label; do
      [ "$copy_label" != "$new_copy.label" ] || continue
      copy_rank=$(rank_copy "$copy_label")
      [ "$copy_rank" -gt "$lowest_rank" ] || lowest_rank=$copy_rank dropped_copy=${copy_label%.label}
    done
    if [ "$label_role" != master ] && [ "$(rank_copy "$new_copy.label")" -lt "$lowest_rank" ]; then dropped_copy=$new_copy; fi
    log_message "deletes the safety copy $dropped_copy early, to limit their disk space"
    rm -rf "$dropped_copy" && mv "$dropped_copy.label" "$dropped_copy.dropped" || break
  done
  return 0
}

# close_labels: records in the labels how the last process ended, so that the next one does not count as their continuation.
# The role in CONF can be newer than the last observation, but does not apply to files that a demoted master had stopped writing to.
# Call read_manifest first.
close_labels() {
  local held_kind
  for held_kind in aof rdb; do
    read_label "$held_kind"
    [ -d "$held_dir/$held_kind" ] && [ "$label_end" = running ] || continue
    label_end=outdated
    if lost_unsynced_writes; then
      label_end=power-cut
    elif { [ "$held_kind" = rdb ] || { loads_aof && is_aof_configured; }; } && has_current_files; then
      label_end=exited
    fi
    if [ -z "$(read_configured_master)" ]; then
      label_role=master
    elif [ "$label_end" != outdated ] && ! is_replaced "$held_kind"; then
      label_role=replica
    fi
    write_label "$held_kind"
  done
}

# hold_files_for_start: holds the files that the server is about to load or replace. Fails if it cannot. Call it
# before record_start changes CONF.
hold_files_for_start() {
  local held_kind newest_kind copied_file
  read_manifest
  held_manifest=''
  link_for_archive
  close_labels
  for held_kind in aof rdb; do
    read_label "$held_kind"
    if is_replaced "$held_kind"; then
      # The last process replaced them after its last observation. Only an RDB file shows that it continued their history.
      read_rdb_position
      if [ "$held_kind $rdb_repl_id" = "rdb $label_id" ] && [ "$label_id" != - ]; then rm -rf "${held_dir:?}/rdb"; else keep_safety_copy "$held_kind" ''; fi || return 1
      label_end=running && write_label "$held_kind" # close_labels must assess the new files too
    fi
  done
  [ "$APPEND_ONLY" != yes ] || { hold_files aof && hold_unlisted_files; } || return 1
  newest_kind=aof
  if ! loads_aof || has_only_ignored_rdb; then newest_kind=rdb && hold_files rdb || return 1; fi
  close_labels
  # The server was rebuilding its AOF. This file has its last writes, and reset_evidence deletes it.
  [ -s "$temp_aof_file" ] || return 0
  for copied_file in "$copies_dir"/*/"${temp_aof_file##*/}"; do
    # shellcheck disable=SC3013 # dash and BusyBox support -ef
    if [ "$copied_file" -ef "$temp_aof_file" ]; then return 0; fi # an earlier attempt to start
  done
  read_label "$newest_kind"
  mkdir -p "$held_dir/$newest_kind" && ln -f "$temp_aof_file" "$held_dir/$newest_kind/" &&
    keep_safety_copy "$newest_kind" '' && hold_files "$newest_kind"
}

# label_rdb_start: lets a server that starts from its RDB file continue the history of the held files. It takes over the
# replication ID of an RDB file, but not that of an AOF (loadDataFromDisk in the Redis source). Call choose_data_file first.
label_rdb_start() {
  local held_kind
  if ! loads_aof; then held_kind=rdb; elif [ -n "$aof_options" ]; then held_kind=aof; else return 0; fi
  read_label "$held_kind"
  [ "$held_kind" = rdb ] || [ "$label_end" = exited ] || return 0 # an outdated AOF may be from another history
  read_rdb_position
  is_number "$rdb_offset" || return 0
  if [ "$label_end" = exited ] && [ -e "$clean_stop_file" ] && [ ! -e "$installed_file" ]; then record_final_position 2>/dev/null; fi
  label_id=$rdb_repl_id label_offset=$rdb_offset label_end=running && write_label "$held_kind"
}

# record_final_position: creates the marker held/final/REPLICATION_ID.OFFSET for an RDB file that has the last write before a clean
# stop. After a partial resync there is no safety copy, so only this shows that a replaced master was not ahead.
record_final_position() {
  rm -rf "$DATA_DIR/held/final" && mkdir -p "$DATA_DIR/held/final" && true >"$DATA_DIR/held/final/$rdb_repl_id.$rdb_offset"
}

# set_aside_stale_rdb: turns a leftover RDB file into a safety copy, because loading it would bring back deleted keys and old
# values. A server that failed to start has not changed the data in its file. Fails if the file cannot be kept.
set_aside_stale_rdb() {
  [ -f "$DATA_DIR/$RDB_FILE" ] && [ ! -e "$starting_file" ] && has_lost_volatile_data || return 0
  read_manifest
  close_labels
  read_label rdb
  { ! is_replaced rdb || keep_safety_copy rdb ''; } && hold_files rdb && keep_safety_copy rdb '' && rm -f "$DATA_DIR/$RDB_FILE" || return 1
  log_message "starts empty, because persistence is disabled and it did not save when it stopped; its $RDB_FILE is older"
}

# check_held_files: links new parts of the AOF, and lists the replaced files in `replaced_kinds`. Call it before each query
# of the server: it needs no reply, and only a later reply describes the data that has replaced the files.
check_held_files() {
  read_manifest
  replaced_kinds=''
  if is_replaced aof; then replaced_kinds=aof; else hold_files aof 2>/dev/null; fi
  if is_replaced rdb; then replaced_kinds="$replaced_kinds rdb"; fi
}

# has_continued: succeeds if the running server continues the history in the label. A promotion or a partial resync keeps the
# previous ID as master_replid2, and a full resync clears it (readSyncBulkPayload in the Redis source).
has_continued() { [ "$label_end" = running ] && { [ "$label_id" = "$own_repl_id" ] || [ "$label_id" = "$previous_repl_id" ]; }; }

# is_writing_to KIND: succeeds if the held files are still those that the server persists its data in. No resync has then
# happened, although the ID may have changed, as it does when a master starts or gains its first replica.
is_writing_to() {
  if [ "$1" = aof ]; then [ "$observed_state" = current ]; else [ "$active_role" = master ]; fi && ! is_replaced "$1"
}

# has_started_from_held_files: succeeds if the server is a master that has never been a replica, and so has loaded the held files.
# It may rewrite them before its first observation; see rewrite_truncated_aof. It loads an RDB file instead of an outdated AOF.
has_started_from_held_files() {
  case $active_role:$label_end:$previous_repl_id in master:outdated:* | master:*:*[!0]*) return 1 ;; master:*) ;; *) return 1 ;; esac
}

# is_superseded KIND: succeeds if check_held_files found the files replaced. A current AOF also replaces the RDB file.
is_superseded() { case $replaced_kinds in *"$1"*) ;; *) [ "$1 $observed_state" = 'rdb current' ] ;; esac; }

# follow_server: sets the results of read_label to the server's position at the last observation.
follow_server() { label_id=$own_repl_id label_offset=$own_offset label_keys=$own_keys label_role=$active_role label_end=running; }

# query_own_master: prints the INFO of the master whose data this node has, which may be the node itself.
query_own_master() {
  [ "$active_role" = replica ] || { printf '%s\n' "$info"; return; }
  scan_listeners
  # shellcheck disable=SC2086 # a host and a port
  ! is_trusted_master "$own_master" || query_server $own_master INFO </dev/null
}

# update_without_master KIND: the part of update_held_files for a replica that is not in sync. Its ID proves nothing, because a
# full resync changes that only when it succeeds, so no files are released. New ones must still be held before the resync.
update_without_master() {
  case $info in *"${nl}loading:1"*) return 0 ;; esac
  [ -d "$held_dir/$1" ] || return 0
  [ "$own_keys" -le "$label_keys" ] || label_keys=$own_keys
  # A resync that fails to load empties the server, which keeps its ID. A promotion would rewrite the AOF from that empty state.
  if [ "$label_end $own_keys" = 'running 0' ] && [ "$label_keys" -gt 0 ]; then label_end=outdated; fi
  [ "$label_end $label_id" != "running $own_repl_id" ] || label_offset=$own_offset
  if is_superseded "$1"; then { keep_safety_copy "$1" '' && hold_files "$1"; } 2>/dev/null; fi
  write_label "$1"
}

# update_held_files KIND: applies the rule to the last observation. Call check_held_files and observe_files first.
update_held_files() {
  read_label "$1"
  [ -n "$active_role" ] || { update_without_master "$1"; return; }
  if [ ! -d "$held_dir/$1" ] || has_continued || is_writing_to "$1" || has_started_from_held_files; then follow_server; fi
  if [ -d "$held_dir/$1" ] && is_superseded "$1"; then
    if has_continued; then rm -rf "${held_dir:?}/$1"; else keep_safety_copy "$1" "$(query_own_master)"; fi 2>/dev/null || return 0
    # The new AOF may itself be from before the resync.
    if [ "$1" = rdb ] || [ "$observed_state" = current ]; then follow_server; fi
  fi
  case $1:$info in aof:* | *aof_enabled:0*) is_replaced "$1" || hold_files "$1" 2>/dev/null ;; esac
  [ ! -d "$held_dir/$1" ] || write_label "$1"
}

# --- assets/lib/positions.sh ---
# Records how far a node's files reach in each replication history. A copy of a directory has its own evidence (file-evidence.sh), so
# only the records of the other nodes can show that it is old. src/cluster/failover/reverted-master-decision.ts compares them.
#
# Below DATA_DIR/held/current:
#   position   "REPLICATION_ID ROLE OFFSET TIME WRITTEN_AT PARTS BYTES GROWTH" of the running server's last observation. PARTS and BYTES
#              are the AOF's files and their size at OFFSET, or "-". GROWTH lists "OFFSET:BYTES" for the last intervals in which the AOF
#              grew, newest first, and WRITTEN_AT is the end of the newest. Times are in Unix seconds.
#   histories  the earlier positions, newest first. The first two end with TAIL, the bytes by which the AOF grew after the last
#              observation, or "-". The others have only ROLE and the start of the ID, because Vedette reads 1 KB of the file.
#
# Reads: held_dir, info, and the results of file-evidence.sh

position_file=$held_dir/position
histories_file=$held_dir/histories

# read_position: sets `at_id`, `at_role`, `at_offset`, `at_time`, `at_written`, `at_parts`, `at_bytes` and `at_growth`. Fails if the
# record is missing or damaged.
read_position() {
  read -r at_id at_role at_offset at_time at_written at_parts at_bytes at_growth 2>/dev/null <"$position_file" &&
    [ -n "$at_growth" ] && is_number "$at_offset" && is_number "$at_bytes"
}

# join_aof_parts: sets `joined_parts` to `aof_parts` as one word. Call read_manifest first.
join_aof_parts() {
  local aof_part
  joined_parts=''
  for aof_part in $aof_parts; do joined_parts=$joined_parts${joined_parts:+,}$aof_part; done
}

# end_position TAIL: moves the results of read_position to `histories_file`. The caller must sync held_dir.
end_position() {
  { echo "$at_id $at_role $at_offset $at_time $at_written $at_parts $at_bytes $at_growth $1"; cat "$histories_file"; } |
    awk 'NR <= 2 { print } NR > 2 && NR <= 24 { print substr($1, 1, 8), $2 }' | replace_file "$histories_file" || rm -f "$histories_file.tmp.$$"
  rm -f "$position_file"
}

# end_position_at_start: ends the position of the last process, before the next one changes the files. Call read_manifest first.
end_position_at_start() {
  local tail_bytes
  read_position || return 0
  tail_bytes=-
  join_aof_parts
  if [ "$at_parts" = "$joined_parts" ]; then measure_aof && tail_bytes=$((aof_bytes - at_bytes)); fi
  { end_position "$tail_bytes" && sync "$held_dir"; } 2>/dev/null
}

# update_position PARTS: applies the last observation. PARTS is `aof_parts` from before the query. Starts a subprocess only for a
# new history, which it syncs to disk: after a power cut, a master's earlier history would look like a reverted disk. Call
# observe_files first.
update_position() {
  local is_new buffered_bytes total_bytes
  case $info in *"${nl}loading:1"*) return 0 ;; esac
  is_new=''
  if ! read_position || [ "$at_id" != "$own_repl_id" ]; then
    # A replica that has lost its link keeps its history. One that has not synced yet has none.
    [ -n "$active_role" ] || return 0
    ! read_position || end_position - 2>/dev/null
    is_new=yes at_written=0 at_parts=- at_bytes=0 at_growth=-
  fi
  # The offset includes the writes that Redis has not yet appended.
  buffered_bytes=${info#*aof_buffer_length:} && buffered_bytes=${buffered_bytes%%[!0-9]*}
  total_bytes=$((aof_size + ${buffered_bytes:-0}))
  # At its first start, Redis creates an empty base file and does not count it (aofOpenIfNeededOnServerStart in the Redis source).
  case $aof_base:$info in
    1:*"${nl}aof_base_size:0"*)
      [ -n "${first_base_bytes:-}" ] || first_base_bytes=$(measure_file "$DATA_DIR/$AOF_DIR/${aof_files%%"$nl"*}" 2>/dev/null)
      total_bytes=$((total_bytes + ${first_base_bytes:-0}))
      ;;
  esac
  join_aof_parts
  # Without a link, observe_files has not corrected `aof_size`.
  if [ "$observed_state" = outdated ] || [ "$1" != "$aof_parts" ] || [ -z "$joined_parts" ]; then
    joined_parts=-
  elif [ -z "$observed_state" ] && [ "${removed_bytes:-0}" -gt 0 ]; then
    return 0
  elif [ "${at_parts%%,*}" = "${joined_parts%%,*}" ] && [ "$total_bytes" -gt "$at_bytes" ]; then
    at_growth=$at_offset:$((total_bytes - at_bytes)),${at_growth#-} at_written=$server_time
    at_growth=${at_growth%,}
    while [ "${#at_growth}" -gt 160 ]; do at_growth=${at_growth%,*}; done
  fi
  {
    # Writes in place, so that a kill cannot leave the file empty. Only its first line counts.
    printf '%s\n' "$own_repl_id ${active_role:-$at_role} $own_offset $server_time $at_written $joined_parts $total_bytes $at_growth" 1<>"$position_file"
    [ -z "$is_new" ] || sync "$position_file" "$held_dir"
  } 2>/dev/null
}

# --- assets/lib/rdb-start.sh ---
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

# --- assets/lib/divergence.sh ---
# Keeps a replica that has rejected a replicated command from being promoted. Such a replica advances its offset anyway,
# and only increments `unexpected_error_replies` (afterErrorReply in the Redis source). A restart or CONFIG RESETSTAT resets
# that counter and keeps the wrong data, so `diverged_file` records it next to the data, with the server's run ID.
# src/cluster/failover/divergence.ts has the same rule, and src/engine/earlier-divergence.ts reads the file.
#
# Reads: info, state, DATA_DIR
# Sets:  state

diverged_file=${DATA_DIR:-}/vedette-diverged

# has_diverged: succeeds if `info` is the INFO of a replica that has rejected a replicated command.
has_diverged() {
  case $info in *role:slave*) ;; *) return 1 ;; esac
  case $info in *unexpected_error_replies:[1-9]*) ;; *) return 1 ;; esac
}

# withdraw_if_diverged: sets replica-priority 0 on a replica that has diverged, and creates `diverged_file`. A reset of the counter
# counts only on a master, whose data the operator has then chosen to keep.
withdraw_if_diverged() {
  local run_id marked_run_id
  has_diverged || [ -e "$diverged_file" ] || return 0
  case $info in
    *role:slave*) ;;
    *unexpected_error_replies:0*) remove_files "$diverged_file" && return 0 ;;
    *) return 0 ;;
  esac
  case $info in *slave_priority:0*) ;; *) send_to_self 'CONFIG SET replica-priority 0' >/dev/null ;; esac
  run_id=${info#*run_id:} && run_id=${run_id%%[!0-9a-f]*} marked_run_id=''
  read -r marked_run_id 2>/dev/null <"$diverged_file"
  has_diverged && [ "$marked_run_id" != "${run_id:--}" ] || return 0
  log_message 'has rejected a replicated command, and is not eligible for promotion'
  write_file "$diverged_file" "${run_id:--}" && sync_directories
}

# resync_if_diverged: forces a full resync of a replica that has started with `diverged_file`, and deletes that file once the
# node is in sync again or is the master. Call read_own_state first. `state` is not "slave up" until then.
resync_if_diverged() {
  [ -e "$diverged_file" ] || return 0
  case $state:${is_resync_forced:-} in
    master:* | 'slave up:yes') remove_files "$diverged_file" ;;
    slave*:)
      state=slave
      parse_info
      # The node gets a replication ID that its master does not know. In a transaction, no client sees it as a master.
      [ "$(send_to_self MULTI 'CONFIG SET replica-priority 0' 'REPLICAOF NO ONE' "REPLICAOF $own_master" EXEC | grep -cx OK)" -eq 4 ] || return 0
      is_resync_forced=yes
      log_message 'requests a full resync, because it had rejected a replicated command before this start'
      ;;
  esac
}

# --- assets/lib/start-fence.sh ---
# Reverts the restrictions of safe start on a running server: the fence of a master, and replica-priority 0 of a replica.
# src/supervisor/startup-repairs.ts is the fallback if this process dies.
#
# Reads: server_pid, server_identity, ADDRESS, MAJORITY, PRIORITY, SENTINEL_COUNT, SEPARATE_HOSTS, and the results of
#        poll_sentinels
# Sets:  nothing that other files read, because finish_start runs in a subshell

# is_server_alive: succeeds if the process with `server_pid` and `server_identity` is still running. Overwrites
# `identity`.
is_server_alive() { kill -0 "$server_pid" 2>/dev/null && read_identity "$server_pid" && [ "$identity" = "$server_identity" ]; }

# read_own_state: sets `state` from this node's INFO: "master", "slave up" (a replica in sync) or "slave". `state` is
# empty while the server is loading or unreachable. Deletes `starting_file` once the server runs client commands.
read_own_state() {
  state=''
  scan_listeners
  # Match each field with its leading newline, because one name can be the suffix of another (async_loading).
  info="
$(await_self INFO)"
  case $info in
    *"
loading:0"*) remove_files "$starting_file"; finish_load ;;
    "${nl}BUSY"*) remove_files "$starting_file"; return ;;
    *) return ;;
  esac
  case $info in
    *"
role:master"*) state=master ;;
    *"
role:slave"*) state=slave ;;
  esac
  case $info in
    *"
master_sync_in_progress:1"*) ;;
    *"
master_link_status:up"*) state="$state up" ;;
  esac
}

# finish_start: runs in the background after the server starts. Lifts the fence once the Sentinels confirm the node as master,
# or restores replica-priority once the node has synced as a replica. If the Sentinels have moved the master, it makes
# the node a replica of the new one.
# The supervisor makes the same changes, so the node recovers even if this process dies. Runs in a subshell.
finish_start() {
  local confirmations confirmed_since poll_count synced_priority can_persist polled_at stable_period
  trap '' HUP
  sentinel_hangs=no
  confirmations=0 confirmed_since=0 poll_count=0
  sleep 0.1 # give the server time to start
  while is_server_alive; do
    read_own_state
    resync_if_diverged
    # Enable the AOF before the node becomes eligible for promotion, or at once if it has been promoted without a sync.
    case $state in 'slave up' | master) enable_aof ;; esac
    case $state in
      'slave up')
        # The node started as a replica, or was demoted while fenced. Restore both min-replicas and the priority.
        if has_diverged; then synced_priority=0; else synced_priority=$PRIORITY; fi
        if lift_fence "CONFIG SET replica-priority $synced_priority"; then
          log_message "in sync with the master; replica-priority set to $synced_priority"
          return
        fi
        ;;
      master)
        if rewrite_truncated_aof; then can_persist=yes; else can_persist=no; fi
        read_clock
        polled_at=$now
        poll_sentinels
        if is_confirmed_master && ! is_hold_active; then
          if [ "$confirmations" -eq 0 ]; then read_clock; confirmed_since=$now; fi
          confirmations=$((confirmations + 1))
          # Require 1.2 s of confirmation, because a forced failover takes up to 1 s to become visible. Measure elapsed
          # time, because polls are slow on a busy host and clients are waiting.
          # Require 5 s if a Sentinel times out. It may be partitioned from this node only, and be running a failover.
          # The other Sentinels learn of that from its next hello message (every 2 s) after it has seen the new master.
          if [ "$sentinel_hangs" = no ]; then stable_period=120; else stable_period=500; fi
          # Between hosts, a partition can also make a query fail immediately ("No route to host").
          if [ -n "${SEPARATE_HOSTS:-}" ] && [ "$reply_count" -lt "$SENTINEL_COUNT" ]; then stable_period=500; fi
          if [ "$confirmations" -ge 3 ] && [ $((polled_at - confirmed_since)) -ge "$stable_period" ] &&
            [ "$can_persist" = yes ] && lift_fence; then
            log_message "confirmed as master at config epoch $epoch; accepting writes"
            return
          fi
        else
          confirmations=0
          if [ -n "$reported_master" ] && [ "$reported_master" != "$ADDRESS" ] && [ "$votes" -ge "$MAJORITY" ] && [ "$failover_pending" = no ] && is_trusted_master "$reported_master"; then
            log_message "the master changed to $reported_master while this node was starting; replicating from the new master"
            send_to_self "REPLICAOF $reported_master" 'CONFIG SET replica-priority 0' 'CONFIG REWRITE' >/dev/null
          fi
        fi
        ;;
    esac
    # Poll less often after 50 attempts, for example while the master is down. Three polls 0.6 s apart span the
    # confirmation period.
    poll_count=$((poll_count + 1))
    if [ "$confirmations" -gt 0 ]; then sleep 0.6; elif [ "$poll_count" -lt 50 ]; then sleep 0.4; else sleep 1; fi
  done
}

# finish_forced_start: lifts the fence of a forced master as soon as its AOF can take writes, without asking the Sentinels.
# Runs in a subshell.
finish_forced_start() {
  local poll_count
  trap '' HUP
  poll_count=0
  while is_server_alive; do
    read_own_state
    case $state in
      master) rewrite_truncated_aof && lift_fence && return ;;
      slave*) finish_start; return ;;
    esac
    poll_count=$((poll_count + 1))
    if [ "$poll_count" -lt 50 ]; then sleep 0.1; else sleep 1; fi
  done
}

# --- assets/lib/standby.sh ---
# The start of a standby's servers. No process may promote its nodes. See docs/decisions/standby.md.
#
# Reads: node_dir, CONF, MASTER_NAME
# Sets:  the results of poll_sentinels that a start records

# is_standby: succeeds if `vedette up` has marked the node, and no promotion has released it.
is_standby() {
  local standby_state
  read -r standby_state _ 2>/dev/null <"$node_dir/standby" && [ "$standby_state" = following ]
}

# is_fed_by_archive REPLICATION_ID: succeeds on a standby if the feeder has issued that ID (replication-id.ts).
is_fed_by_archive() { case $1 in ba5efeed*) is_standby ;; *) return 1 ;; esac; }

# start_parked: starts a data node as a replica of port 0, on which nothing can listen. It keeps its data until the feeder
# gives it a master. Returns only if the node must wait.
start_parked() {
  reported_master='127.0.0.1 0' epoch=0 sentinel_ids=''
  start_as_replica "$reported_master" 'starts as a node of a standby, and waits for the supervisor to feed it'
}

# use_idle_config: makes CONF a copy that monitors no master. Fails if that cannot be written.
use_idle_config() {
  awk -v name="$MASTER_NAME" '!($1 == "sentinel" && $3 == name)' "$CONF" | replace_file "$CONF.idle" && CONF=$CONF.idle
}

# --- assets/lib/start-redis.sh ---
# The start decision: starts a Redis node as a replica or as a fenced master, or waits and reports why.
#
# Reads: node_dir, secret_file, clean_stop_file, saved_stop_file, NODE, ADDRESS, REDIS_NODES, SENTINEL_COUNT, MAJORITY,
#        CONF, WAIT_FILE, FORCE_FILE, PRIORITY, FENCE, MIN_REPLICAS, MIN_REPLICAS_MAX_LAG, RESTART_GRACE,
#        EXTERNAL_MASTER, TRUST_CONFIGURED_MASTER, IN_POD, EPHEMERAL_STORAGE, hold_reason, ignored_rdb_reason, loss_reason,
#        QUORUM, APPEND_ONLY, SEPARATE_HOSTS, aof_options, held_dir, and the results of poll_sentinels and file-evidence.sh
# Sets:  server_pid and server_identity, for finish_start

# State of wait_with_reason.
last_reason='' wait_count=0
# wait_with_reason REASON [TOKEN]: sleeps before the next start attempt, for 0.2 s at first and 0.5 s after 100 attempts.
# When REASON changes, logs it and writes it to WAIT_FILE for `vedette status`. TOKEN is that of log_event.
# Sets `last_reason` and `wait_count`.
wait_with_reason() {
  local wait_token
  if [ "$1" != "$last_reason" ]; then
    last_reason=$1
    wait_token=${2:-waiting}
    log_event "$wait_token" "$1"
    # Make the file world-readable: outside the container, the cluster's owner reads it as a different user.
    write_file "$WAIT_FILE" "[$wait_token] $1" && chmod 644 "$WAIT_FILE"
  fi
  wait_count=$((wait_count + 1))
  if [ "$wait_count" -lt 100 ]; then sleep 0.2; else sleep 0.5; fi
}

# wait_after_record_failure: reports that record_start failed, and sleeps before the next attempt.
wait_after_record_failure() { wait_with_reason "cannot write the start records to $node_dir and $DATA_DIR: is the disk full or failing, or is a directory not writable?"; }

# query_peer NAME HOST PORT: prints "NAME KEY_COUNT ROLE REPLICA_PRIORITY OFFSET REPLICATION_ID" for another Redis node.
# Prints nothing if that node is unreachable or still loading.
# OFFSET is slave_repl_offset: 1 for a replica that loaded its AOF, and 0 for a master. master_repl_offset is no position after a
# start, because Redis 8 estimates it from the size of the AOF (updateReplOffsetAndResetEndOffset in the Redis source).
query_peer() {
  query_server "$2" "$3" INFO </dev/null | awk -F: -v name="$1" '
    { sub(/\r$/, "") }
    $1 == "loading" { loading = $2 }
    $1 == "role" { role = $2 }
    $1 == "slave_priority" { priority = $2 }
    $1 == "slave_repl_offset" { offset = $2 }
    $1 == "master_replid" { id = $2 }
    $1 ~ /^db[0-9]+$/ { split($2, part, /[=,]/); keys += part[2] }
    END { if (loading == "0") print name, keys + 0, role, priority + 0, (offset == "" ? 0 : offset), id }'
}

# query_all_peers: runs query_peer for all other Redis nodes in parallel.
query_all_peers() {
  local peer_name peer_host peer_port
  scan_listeners
  while read -r peer_name peer_host peer_port; do
    [ -z "$peer_name" ] || [ "$peer_name" = "$NODE" ] || query_peer "$peer_name" "$peer_host" "$peer_port" &
  done <<NODES
$REDIS_NODES
NODES
  wait
}

# is_covered_by_rdb REPLICATION_ID OFFSET: succeeds if this node's RDB file has all the data of a node at that position.
# Offsets 0 and 1 are no position; see query_peer. Without an AOF, a node with another ID has missed the history in which this
# node last ran. With one, another ID shows nothing, because every start from an AOF creates one.
is_covered_by_rdb() {
  [ "$rdb_repl_id" != - ] && is_number "$rdb_offset" && is_number "$2" && [ "$2" -gt 1 ] && [ "$2" -le "$rdb_offset" ] &&
    { [ "$1" = "$rdb_repl_id" ] || { [ "$APPEND_ONLY" = no ] && [ "$rdb_repl_id" = "$seen_repl_id" ]; }; }
}

# poll_peers: queries the other Redis nodes. Sets:
#   peer_count       the number of other nodes
#   peer_replies     the number that replied and have finished loading
#   peer_with_data   "NAME has N keys" for a node that has keys, or empty
#   newer_peer       a node with keys that may be newer than this node's files, or empty
#   promotable_peer  a replica with keys and a nonzero priority (it has synced since it started), or empty
poll_peers() {
  local peer_name peer_keys peer_role peer_priority peer_offset peer_repl_id
  peer_count=$(printf '%s\n' "$REDIS_NODES" | awk -v own="$NODE" '$1 != "" && $1 != own { n++ } END { print n + 0 }')
  peer_replies=0 peer_with_data='' newer_peer='' promotable_peer='' rdb_repl_id=-
  loads_aof || { read_rdb_position; read_last_seen; }
  # Sort the replies, so that the reason for a wait names the same node each time, and is logged once.
  while read -r peer_name peer_keys peer_role peer_priority peer_offset peer_repl_id; do
    [ -n "$peer_name" ] || continue
    peer_replies=$((peer_replies + 1))
    [ "$peer_keys" -gt 0 ] || continue
    peer_with_data="$peer_name has $peer_keys keys"
    is_covered_by_rdb "$peer_repl_id" "$peer_offset" || newer_peer=$peer_name
    [ "$peer_role" != slave ] || [ "$peer_priority" -eq 0 ] || promotable_peer=$peer_name
  done <<REPLIES
$(query_all_peers | sort)
REPLIES
}

# has_node_majority: succeeds if this node and the peers that replied to poll_peers are a majority of the Redis nodes.
has_node_majority() { [ $(((peer_replies + 1) * 2)) -gt $((peer_count + 1)) ]; }

# find_peer_with_data: succeeds if poll_peers found a node with data that this node may lack. Sets `data_peer_address`
# to its "HOST PORT".
find_peer_with_data() {
  local data_peer_name
  data_peer_name=${peer_with_data%% *}
  data_peer_name=${data_peer_name:-$promotable_peer}
  data_peer_address=$(printf '%s\n' "$REDIS_NODES" | awk -v name="$data_peer_name" 'name != "" && $1 == name { print $2, $3 }')
  [ -n "$data_peer_address" ]
}

# is_cluster_node "HOST PORT": succeeds if that is the address of a Redis node of this cluster.
is_cluster_node() {
  case $REDIS_NODES$nl in *" $1$nl"*) ;; *) return 1 ;; esac
}

# is_trusted_master "HOST PORT": succeeds if this node may replicate from that address, which involves sending it the
# password. The Sentinels' report is not enough: they treat any server that replicates from the master as a replica, and
# may have promoted it.
is_trusted_master() {
  [ -s "$secret_file" ] || return 0
  if is_cluster_node "$1"; then return 0; fi
  # The external master of `vedette adopt` (EXTERNAL_MASTER) also has the cluster's users. A container does not receive EXTERNAL_MASTER.
  # With TRUST_CONFIGURED_MASTER, it trusts the master that it already replicated from.
  [ "$1" = "${EXTERNAL_MASTER:-}" ] || { [ -n "${TRUST_CONFIGURED_MASTER:-}" ] && [ "$1" = "$(read_configured_master)" ]; }
}

# is_master_removed: succeeds if the reported master is neither a node of this cluster nor running. Helm and GitOps tools
# can remove the master's pod from a stopped cluster, and the remaining nodes may lack its last writes.
is_master_removed() {
  [ -n "${IN_POD:-}" ] && ! is_cluster_node "$reported_master" || return 1
  [ "$master_down" = no ] || return 0
  # Sentinels that have just started do not report it as down yet.
  # shellcheck disable=SC2086 # a host and a port
  is_trusted_master "$reported_master" && [ -z "$(query_server $reported_master PING </dev/null)" ]
}

# has_same_history "HOST PORT": succeeds if that server is the master that this node was last seen replicating from, and has
# kept running since.
has_same_history() {
  read_last_seen && is_trusted_master "$1" || return 1
  # shellcheck disable=SC2086 # a host and a port
  case $(query_server $1 INFO </dev/null) in *role:master*"master_replid:$seen_repl_id"*) ;; *) return 1 ;; esac
}

# is_master_unchanged: succeeds if the reported master has kept that role since this node last replicated from it. Another role
# in CONF then stems from a failover that Sentinel aborted, because this node died as it was promoted.
is_master_unchanged() { has_same_history "$reported_master"; }

# is_last_resort_master: succeeds if all Sentinels at the highest epoch report this node as master, and no other Redis
# node replies. The node may then start without a majority: Sentinels exchange their configuration through the Redis
# nodes, so they cannot converge until one is up.
# May call poll_peers, which sets its variables.
is_last_resort_master() {
  [ "$reported_master" = "$ADDRESS" ] && [ "$votes" -eq "$latest_epoch_count" ] && poll_peers && [ "$peer_replies" -eq 0 ]
}

# is_bootstrapping: succeeds if the cluster is bootstrapping, that is, `vedette up` has just found that no node has data. The
# first master then need not wait for the other nodes to confirm that they are empty. The file `bootstrap` contains the
# time at which this expires, in Unix seconds.
is_bootstrapping() {
  [ "$epoch" -eq 0 ] && [ "$has_replicas" = no ] && [ -s "$node_dir/bootstrap" ] || return 1
  read -r bootstrap_until <"$node_dir/bootstrap"
  [ "${bootstrap_until:-0}" -gt "$(date +%s)" ] && ! has_data && ! has_only_ignored_rdb
}

# has_suspect_sentinels: succeeds if the Sentinels may have lost their state: they are at config epoch 0, and this node
# does not recognize a majority of them.
has_suspect_sentinels() { [ "$epoch" -eq 0 ] && ! has_known_sentinels; }

# can_sentinels_fail_over: succeeds if the Sentinels can be expected to replace a master that stays down.
can_sentinels_fail_over() {
  [ "$failover_finishing" = no ] && [ "$voter_count" -ge "$MAJORITY" ] && [ "$voter_count" -ge "$QUORUM" ]
}

# can_start_as_master: succeeds if it is safe for this node, which the Sentinels report as master, to start in that
# role. Sets `reason` to the cause of a refusal, or to an empty string, and `reason_token` for wait_with_reason.
# May also set the variables of poll_peers.
can_start_as_master() {
  local configured_master evidence
  reason='' reason_token=''
  if is_hold_active; then
    reason_token=waiting:restart-hold
    reason="a restart hold prevents it from starting as master: $hold_reason"
    return 1
  fi
  configured_master=$(read_configured_master)
  # On a new ephemeral volume, `replicaof` comes from the template and says nothing about an earlier role.
  if [ -n "${EPHEMERAL_STORAGE:-}" ] && [ ! -e "$node_dir/started" ]; then configured_master=''; fi
  # A Sentinel that is finishing a failover has seen this node as master, so an outdated `replicaof` in CONF does not
  # count.
  if [ -n "$configured_master" ] && [ "$failover_finishing" = no ]; then
    reason="the Sentinels report it as master, but it last ran as a replica of $configured_master; the Sentinels may have lost their state"
    return 1
  fi
  if is_bootstrapping; then return 0; fi
  peer_count=0 peer_replies=0 peer_with_data='' newer_peer='' promotable_peer=''
  evidence=outdated
  if has_current_files; then evidence=current; fi
  # Query the peers only if a check below needs them. Connecting to a container or host that does not exist yet times
  # out instead of being refused, which would delay the master.
  if ! has_data || [ "$evidence" = outdated ] || may_lack_last_writes || has_suspect_sentinels; then poll_peers; fi
  if ! has_data; then
    if [ -n "$peer_with_data" ] && has_lost_volatile_data; then
      reason_token=waiting:empty-data
      reason="it is empty because persistence is disabled, so ${peer_with_data%% *} may have newer writes; the Sentinels must promote a node that has the data"
    elif [ -n "$peer_with_data" ]; then
      reason_token=waiting:empty-data
      reason="its data directory is empty but $peer_with_data, and starting as master would erase the data on every replica; the Sentinels must promote a node that has the data"
    elif has_only_ignored_rdb; then
      reason=$ignored_rdb_reason
    elif [ "$epoch" -gt 0 ] && [ -z "${EPHEMERAL_STORAGE:-}" ] && ! has_lost_volatile_data; then
      # A persistent volume may come back, whereas ephemeral data is gone once all nodes are empty.
      reason_token=waiting:empty-data
      reason="its data directory is empty, but config epoch $epoch shows that the cluster had data before"
    elif [ "$peer_replies" -lt "$peer_count" ]; then
      reason_token=waiting:empty-data
      reason="its data directory is empty, and $((peer_count - peer_replies)) of $peer_count other nodes have not yet confirmed that they are empty too"
    elif [ -z "${EPHEMERAL_STORAGE:-}" ] && [ ! -e "$DATA_DIR/vedette-data-id" ] && { has_lost_data_dir || [ "$has_replicas" = yes ]; }; then
      # Config epoch 0 shows only that there has been no failover.
      reason_token=waiting:empty-data
      reason="its data directory $DATA_DIR is empty, but the cluster has run before"
    fi
  elif [ "$evidence" = outdated ] && [ -n "$newer_peer" ]; then
    # The files may lack any number of writes, so even a node that has restarted too may have newer data.
    reason_token=waiting:outdated-files
    reason="$loss_reason, so $newer_peer may have newer writes"
  elif [ "$evidence" = outdated ] && [ "$peer_replies" -lt "$peer_count" ]; then
    reason="$loss_reason, and only $peer_replies of $peer_count other nodes are up to show whether they have newer writes"
  elif [ -n "${SEPARATE_HOSTS:-}" ] && [ -n "$promotable_peer" ] && lost_unsynced_writes; then
    reason="its host lost power or crashed, so $promotable_peer may have newer writes"
  elif [ -n "$promotable_peer" ] && may_lack_last_writes && can_sentinels_fail_over; then
    reason="it did not shut down cleanly, so $promotable_peer may have newer writes"
  elif [ -n "${SEPARATE_HOSTS:-}" ] && lost_unsynced_writes && [ "$votes" -ge "$MAJORITY" ] && ! has_node_majority; then
    # While the Sentinels disagree, the other nodes wait for this one; see is_last_resort_master.
    reason="its host lost power or crashed, and only $peer_replies of $peer_count other nodes are up to show whether they have newer writes"
  elif has_suspect_sentinels && ! has_node_majority; then
    # Unknown Sentinels at epoch 0 may have lost their state. Nodes that have been through a failover refuse to start
    # under such Sentinels, so a running majority of the nodes shows that there was no failover.
    reason="the Sentinels report no past failover (config epoch 0) but their IDs have changed since this node last started, and only $peer_replies of $peer_count other nodes are up to confirm that no failover happened"
  fi
  [ -z "$reason" ]
}

# exec_redis ROLE "HOST PORT" EPOCH ARGS...: records the start, runs finish_start and run_observer in the background, and
# replaces this shell with the server. ARGS are additional server options. Returns only if the start cannot be recorded,
# and exits if that happens after the records of the last stop are gone.
# Sets `server_pid` and `server_identity` for the background processes.
exec_redis() {
  local role master_address start_epoch
  role=$1 master_address=$2 start_epoch=$3
  shift 3
  [ -d "$DATA_DIR" ] || mkdir -p "$DATA_DIR"
  # A master continues with its files, and its observer tries again.
  [ "$role" = replica ] || hold_files_for_start || log_message "cannot hold its files in $held_dir"
  # The first sync finds a failing disk while the records of the last stop still exist.
  { sync_directories && choose_data_file "$role" && choose_load_options "$role" && check_aof_base && record_start "$role" "$master_address" "$start_epoch" && prepare_server_user; } ||
    { wait_after_record_failure; return; }
  label_rdb_start
  read_manifest
  check_archive_links_at_start "$role"
  end_position_at_start
  assign_data_id
  reset_evidence "$role"
  remove_files "$WAIT_FILE" "$FORCE_FILE" "$saved_stop_file" "$clean_stop_file" "$node_dir/bootstrap"
  remove_temporary_files
  sync_directories || { wait_after_record_failure; exit 1; }
  mark_starting
  read_identity $$
  server_pid=$$ server_identity=$identity
  # Fork twice. The server would never reap a direct child, which would remain a zombie.
  (
    run_observer "$role" &
    {
      if [ "$role" = forced ]; then finish_forced_start; else finish_start; fi
      finish_rdb_start
    } &
  )
  # shellcheck disable=SC2086 # options with a value each
  exec_server "$@" $aof_options $load_options
}

# start_as_replica "HOST PORT" MESSAGE: protects the node's files from the full resync, logs MESSAGE, and starts the node as a
# replica of that address. Returns only if the node must wait.
start_as_replica() {
  if ! hold_files_for_start && ! { [ "$1" = "$(read_configured_master)" ] && has_same_history "$1"; }; then
    wait_with_reason "it may have writes that the master lacks, and cannot keep its files in $held_dir through a full resync; free up disk space or make that directory writable, or run vedette reinit $NODE to discard the files"
    return
  fi
  log_event starting "$2"
  exec_redis replica "$1" "$epoch" --replica-priority 0 --min-replicas-to-write "$MIN_REPLICAS" --min-replicas-max-lag "$MIN_REPLICAS_MAX_LAG"
}

# start_redis: polls the Sentinels until the node can start safely, and then starts it as a replica or as a fenced
# master. If FORCE_FILE exists (--force-master), starts it as master regardless of the Sentinels. Never
# returns.
start_redis() {
  local restart_grace fence_options min_epoch
  remove_files "$WAIT_FILE"
  until rebuild_config; do wait_after_record_failure; done
  read_aof_setting
  # Even a replica waits: it would fill the disk below the mount point, and the returning disk would hide its files.
  while is_data_disk_missing && [ ! -e "$FORCE_FILE" ]; do
    wait_with_reason "its data directory $DATA_DIR is missing or empty, although the node has run before; is its disk mounted?" waiting:missing-data-dir
  done
  until set_aside_stale_rdb; do wait_after_record_failure; done
  restart_grace=${RESTART_GRACE:-}
  # shellcheck disable=SC2153 # FENCE comes from the environment
  fence_options="--min-replicas-to-write $FENCE --min-replicas-max-lag 10"
  until remove_null_tail; do
    wait_with_reason "its AOF ends with null bytes, and a repaired copy cannot be written to $DATA_DIR/$AOF_DIR: is the disk full?"
  done
  prefer_newer_rdb
  while :; do
    recover_from_rdb_start || { wait_after_record_failure; continue; }
    if is_standby; then
      start_parked
      continue
    elif [ -e "$FORCE_FILE" ] && has_only_ignored_rdb; then
      wait_with_reason "$ignored_rdb_reason"
      continue
    elif [ -e "$FORCE_FILE" ]; then
      poll_sentinels
      if [ "$epoch" -lt 0 ]; then epoch=$(read_min_epoch); fi
      log_event starting 'starts as master without confirmation from the Sentinels (--force-master)'
      # shellcheck disable=SC2086 # two options with a value each
      exec_redis forced '' "${epoch:-0}" --replica-priority "$PRIORITY" $fence_options
      continue
    fi
    poll_sentinels
    min_epoch=$(read_min_epoch)
    if [ "$reply_count" -lt "$MAJORITY" ] && [ "$password_rejected" = yes ]; then
      wait_with_reason "the Sentinels reject this node's password" waiting:password-rejected
    elif [ "$reply_count" -lt "$MAJORITY" ]; then
      wait_with_reason "only $reply_count of $SENTINEL_COUNT Sentinels are responding; $MAJORITY are required to identify the master"
    elif [ "$votes" -lt "$MAJORITY" ] && ! is_last_resort_master; then
      wait_with_reason "the Sentinels do not agree on the master yet (config epoch $epoch: $votes of $SENTINEL_COUNT report $reported_master)"
    elif [ -z "$min_epoch" ] && [ "$reported_master" != "$(read_configured_master)" ]; then
      wait_with_reason "its start record $node_dir/started is empty or corrupt, so it cannot check whether the Sentinels have lost their state; if $reported_master has the newest data, delete that file or run vedette up --force-master with that node"
    elif [ -n "$min_epoch" ] && [ "$epoch" -lt "$min_epoch" ] && [ "$reported_master" != "$(read_configured_master)" ] && ! is_master_unchanged; then
      wait_with_reason "the Sentinels are at config epoch $epoch, but this node has already seen epoch $min_epoch; the Sentinels have lost their state or aborted a failover, and their view may be older than this node's data"
    elif is_master_removed; then
      wait_with_reason "the master $reported_master is not running and is no longer a node of this cluster, and this node may lack its last writes; restore the previous number of replicas" waiting:master-removed
    elif ! is_trusted_master "$reported_master"; then
      wait_with_reason "the Sentinels report $reported_master as master, but that address is not a node of this cluster; replicating from it would disclose the password"
    elif [ "$reported_master" != "$ADDRESS" ]; then
      # The failover has replaced this node. The owner of a hold cannot release it while this host is down.
      [ "$votes" -lt "$MAJORITY" ] || remove_files "$HOLD_FILE"
      start_as_replica "$reported_master" "starts as a replica of $reported_master (config epoch $epoch); not eligible for promotion until it is in sync"
    elif [ "$failover_pending" = yes ]; then
      wait_with_reason 'a failover is in progress, and the Sentinels have not reported the new master yet'
    elif can_start_as_master && [ -n "$restart_grace" ]; then
      # Docker restarts a dead master within 0.5 s. Wait once for RESTART_GRACE seconds and check again, so that the
      # supervisor has time to take a restart hold and request a failover.
      sleep "$restart_grace"
      restart_grace=''
    elif [ -z "$reason" ]; then
      log_event starting "starts as master (config epoch $epoch); writes are rejected until the Sentinels confirm it as master"
      # shellcheck disable=SC2086 # two options with a value each
      exec_redis master '' "$epoch" --replica-priority "$PRIORITY" $fence_options
    elif [ "$failover_finishing" = yes ] && find_peer_with_data; then
      # The Sentinel that leads the failover accepts no new failover request until this node is up. Starting as a
      # replica is safe: the Sentinels see that the node is not a master, and promote one that has the data.
      start_as_replica "$data_peer_address" "$reason; starting as a replica of $data_peer_address so that the Sentinels can fail over"
    else
      wait_with_reason "$reason" "$reason_token"
    fi
  done
}

# --- assets/lib/start-sentinel.sh ---
# Starts a Sentinel.
#
# Reads: CONF, MASTER_NAME, nl
# Sets:  nothing that other files read

# start_sentinel: rebuilds the configuration and starts the Sentinel. Never returns.
start_sentinel() {
  # The error text must be in English; see run_or_exit.
  # shellcheck disable=SC2030,SC2031 # LC_ALL is meant for the subshell only
  { error=$(export LC_ALL=C && { rebuild_config && prepare_server_user; } 2>&1 >&3); } 3>&1
  case $? in
    0)
      if ! is_standby || { use_idle_config && prepare_server_user; }; then exec_server --sentinel; fi
      log_event fatal "cannot write $CONF.idle"
      ;;
    # The rendered file names the initial master, which may have been replaced long ago.
    3) log_event fatal "$CONF does not name the master of $MASTER_NAME; run vedette up to regenerate it" ;;
    *) error=${error%%"$nl"*} && log_event fatal "cannot read or write $CONF${error:+: ${error##*: }}" ;;
  esac
  exit 1
}


# create_working_config: creates CONF.rendered and CONF from TEMPLATE if one is missing or empty, as in a container
# started with Compose alone. Exits with 1 on failure. Only `vedette up` applies later template changes.
create_working_config() {
  if { [ -s "$CONF" ] && [ -s "$CONF.rendered" ]; } || [ -z "${TEMPLATE:-}" ]; then return 0; fi
  if ! [ -r "$TEMPLATE" ]; then
    log_event fatal "cannot read $TEMPLATE: user $(id -u) needs read access to the file and execute access to its directory"
    exit 1
  fi
  run_or_exit "cannot write $CONF" install_template
}

# install_template: writes the rendered TEMPLATE to CONF.rendered, and to CONF unless that has state.
install_template() {
  mkdir -p "$node_dir" && render_template | replace_file "$CONF.rendered" &&
    { [ -s "$CONF" ] || replace_file "$CONF" <"$CONF.rendered"; }
}

# render_template: prints TEMPLATE, followed by USERS_FILE if it is set, or else by the password directives.
render_template() {
  local password
  cat "$TEMPLATE"
  if [ -n "${USERS_FILE:-}" ]; then
    cat "$USERS_FILE"
    return
  fi
  [ -s "$secret_file" ] || return 0
  password=$(cat "$secret_file")
  case $KIND in
    redis) printf 'requirepass %s\nmasterauth %s\n' "$password" "$password" ;;
    sentinel)
      printf 'requirepass %s\nsentinel sentinel-pass %s\nsentinel auth-pass %s %s\n' \
        "$password" "$password" "$MASTER_NAME" "$password"
      ;;
  esac
}

enable_listener_check
acquire_pid_file
# stop_server creates this file and then reads the PID file, so a stop cannot miss a retry that is just starting.
if [ -n "${IN_POD:-}" ] && [ -e "$node_dir/stopped" ]; then exit 1; fi
trap mark_starting EXIT # the script exits only after it has logged an error
create_working_config
# Without the first file the node has lost its role, and without the second its port and its password.
for file in "$CONF" "$CONF.rendered"; do
  [ ! -s "$file" ] || continue
  log_event fatal "$file is missing or empty; run vedette up to regenerate it"
  exit 1
done
case $KIND in
  sentinel) start_sentinel ;;
  redis) start_redis ;;
esac
